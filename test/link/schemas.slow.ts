/** A link copies the schema registry of its source, which is another Bayou behind a proxy that tests can make fail. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { TestContext } from 'node:test'
import { freePort } from '../../scripts/minio.ts'
import { urlOf } from '../admin/support.ts'
import { fails } from '../cli/support.ts'
import { RestClient, record } from '../schemas/support.ts'
import { serve } from '../stores/mocks/mock-server.ts'
import { eventually } from '../support/broker.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { startBayou } from './start-bayou.ts'
import type { Target } from './support.ts'

const total = { name: 'total', type: 'int' }
const order = record('Order', total)
const other = record('Other', { name: 'weight', type: 'int' })

async function start(t: TestContext, count: number, more: Readonly<Record<string, string>> = {}) {
  const [cluster, side] = await startBayou(t, count, more)
  const url = urlOf(cluster.brokers.at(-1)!)
  return { side, url, registry: new RestClient(url) }
}

async function scene(t: TestContext, { brokers = 1, tls = undefined as { cert: string; key: string } | undefined } = {}) {
  const folder = await folderWith(t, {})
  const from = await start(t, 1)
  const to = await start(t, brokers, { '--table-value-format': 'schema', '--link-config-dir': folder })
  const proxy = await serve(async ({ path, query }) => {
    const response = await fetch(`${from.url}${path}?${query.toString()}`)
    return [response.status, await response.text()]
  }, tls)
  t.after(() => proxy.close())
  await from.side.create('orders')
  const options = ['--bootstrap', from.side.address, '--topics', 'orders']
  const schemas = (fits: (status: Awaited<ReturnType<Target['status']>>) => boolean) =>
    eventually('the schemas', async () => fits(await to.side.status('prod')))
  return { from, to, proxy, folder, options, schemas, withRegistry: [...options, '--schema-registry', proxy.endpoint] }
}

/** An Avro record with small numbers. */
function valueOf(ref: number | string, ...numbers: number[]) {
  const prefix = typeof ref === 'number' ? `00${ref.toString(16).padStart(8, '0')}` : `01${ref.replaceAll('-', '')}`
  return { value: Buffer.concat([Buffer.from(prefix, 'hex'), Buffer.from(numbers.map(number => 2 * number))]) }
}

// Few at a time: a broker waits only 3 s for its source, and all share one event loop.
describe('the schemas of a link', { concurrency: 3 }, () => {
  it('keep their ids, GUIDs, versions, references, deletions and levels, until the promotion hands the ids over', async t => {
    const { from, to, proxy, withRegistry, schemas } = await scene(t)
    await from.registry.ok('PUT /mode', { mode: 'IMPORT' })
    await from.registry.register('z/money', record('Money', total), {
      id: 100_001,
      version: 3,
      guid: '00000000-0000-4000-8000-000000000001',
    })
    await from.registry.ok('PUT /mode', { mode: 'READWRITE' })
    await from.registry.ok('PUT /config/orders-value', { compatibility: 'NONE' })
    const references = [{ name: 'Money', subject: 'z/money', version: 3 }]
    await from.registry.register('orders-value', record('Order', { name: 'price', type: 'Money' }), { references })
    await from.registry.register('orders-value', order, { metadata: { properties: { owner: 'sales' } } })
    await from.registry.register('proto', 'syntax = "proto3"; message A { map<string, int32> a = 1; }', { schemaType: 'PROTOBUF' })
    await from.registry.register('json', '{"type":"object"}', { schemaType: 'JSON' })
    await from.registry.ok('DELETE /subjects/orders-value/versions/1')
    await from.registry.ok('DELETE /subjects/z%2Fmoney')
    const assertSame = async () => {
      for (const request of ['GET /schemas?deleted=true', 'GET /config/orders-value?defaultToGlobal=true'])
        assert.deepEqual(await to.registry.ok(request), await from.registry.ok(request))
    }
    assert.match(await to.side.ok(['link', 'check', ...withRegistry]), /Schemas:? +4 subjects at http/)
    assert.deepEqual(await to.registry.ok('GET /subjects'), [])
    await to.side.ok(['link', 'create', 'prod', ...withRegistry])
    await schemas(({ copiedSchemas }) => copiedSchemas !== null)
    assert.match(await to.side.ok('link status prod'), /5 versions in 4 subjects at http/)
    await assertSame()

    assert.equal((await to.registry.register('json', '{"type":"object"}', { schemaType: 'JSON' })).id, 100_005)
    await to.registry.refused(42205, 'POST /subjects/new/versions', { schema: other }, /Register new schemas at http.*link prod/)
    await from.registry.register('new', other)
    await eventually('the new subject', async () => (await to.registry.ok<string[]>('GET /subjects')).includes('new'))
    await from.registry.ok('DELETE /config/orders-value')
    await from.registry.ok('DELETE /subjects/json')
    await to.side.ok('link resume prod')
    await eventually('the changes', () =>
      assertSame().then(
        () => true,
        () => false,
      ),
    )

    // The link has not heard of this id when the source is lost.
    proxy.rule = () => [503]
    const unheard = await from.registry.register('last', '"long"')
    await to.side.ok('link promote prod --all --force')
    assert.ok((await to.registry.register('own', '"int"')).id > unheard.id + 1000)
    await fails(to.side.run('link delete prod'), 1, /schemas are not copied: .*status 503.*\nUse --force/)
    proxy.rule = () => undefined
    await eventually('the deletion', async () => (await to.side.run('link delete prod')).code === 0)
    assert.equal((await to.registry.ok(`GET /schemas/ids/${unheard.id}`)).schema, '"long"')
  })

  it('arrive with the first record or consumer that needs them, while the coordinator cannot list them', async t => {
    const { from, to, proxy, withRegistry } = await scene(t, { brokers: 2 })
    await to.side.ok(['link', 'create', 'prod', ...withRegistry])
    // The ids do not follow the highest one that the link knows.
    await from.registry.ok('PUT /mode', { mode: 'IMPORT' })
    proxy.rule = ({ path }) => (path === '/subjects' ? [401] : undefined)
    await from.registry.register('money', record('Money', total), { id: 10 })
    const references = [{ name: 'Money', subject: 'money', version: 1 }]
    await from.registry.register('orders-value', record('Order', total, { name: 'tax', type: 'Money' }), { id: 20, references })
    const { guid } = await from.registry.register('orders-value', order, { id: 30 })
    await from.registry.register('asked', other, { id: 40 })
    await from.side.send('orders', valueOf(20, 20, 7), valueOf(guid, 22), valueOf(99, 1))
    await to.side.caughtUp(from.side, 'orders')
    const sums = ['sql', '--csv', 'SELECT sum(total), sum(tax.total), count(*) FROM orders']
    assert.match(
      (await to.side.run(sums)).error,
      /A message of orders cannot be read, because its schema is unknown, as at partition 0, offset 2/,
    )
    assert.match(await to.side.ok([...sums, '--allow-incomplete']), /^42,7,3\r?$/m)
    assert.equal((await to.registry.ok('GET /schemas/ids/40')).schema, other)
    await to.registry.refused(40403, 'GET /schemas/ids/99')
    proxy.rule = () => [503]
    await to.registry.refused(50002, 'GET /schemas/ids/99', undefined, /the link prod copies cannot be asked/)
    assert.equal((await to.registry.ok('GET /schemas/ids/40')).schema, other)
  })

  it('hold up a promotion until all were listed, and are not asked for by a link that is cut off', async t => {
    const { from, to, proxy, withRegistry, schemas } = await scene(t)
    await from.registry.register('orders-value', order)
    // The check of the new link lists the subjects, too.
    proxy.rule = ({ path }) => (path.startsWith('/config') ? [503] : undefined)
    await to.side.ok(['link', 'create', 'prod', ...withRegistry, '--no-forward'])
    await fails(to.side.run('link promote prod --all --yes'), 1, /has not copied all schemas yet/)
    proxy.rule = () => undefined
    await schemas(({ copiedSchemas }) => copiedSchemas !== null)

    await to.side.ok('link pause prod')
    proxy.rule = () => [503]
    await to.registry.refused(40403, 'GET /schemas/ids/99')
  })

  it('are not linked if an id is taken here, and stop the mirrors if that happens later', async t => {
    const { from, to, options, withRegistry } = await scene(t)
    await Promise.all([from, to].map(({ registry }) => registry.register('orders-value', order)))
    await to.registry.register('own', other)
    assert.match(await to.side.ok(['link', 'check', ...withRegistry]), /warning .*1 of the schemas here/)
    await to.side.ok(['link', 'create', 'prod', ...withRegistry])
    await fails(
      to.side.run(['link', 'create', 'second', ...options, '--schema-registry', from.url]),
      1,
      /the link prod copies the registry/,
    )
    await from.registry.register('theirs', '"string"')
    const taken = /the schema id 2 stands for another schema here/
    await to.side.mirror('prod', 'orders', ({ state, problem }) => state === 'stopped' && taken.test(problem!))
    assert.match((await to.side.status('prod')).problem!, taken)
    assert.equal((await to.registry.ok('GET /schemas/ids/2')).schema, other)

    await to.side.ok(['link', 'alter', 'prod', '--schema-registry', ''])
    await to.side.ok('link restart prod orders')
    await from.side.send('orders', 'a')
    await to.side.equals(from.side, 'orders')
    assert.equal((await to.side.status('prod')).problem, null)
    await fails(to.side.run(['link', 'alter', 'prod', ...withRegistry]), 1, taken)
    await to.side.ok('link delete prod --force')
    const checked = await to.side.run(['link', 'check', ...withRegistry])
    assert.deepEqual([checked.code, taken.test(checked.out)], [1, true])
    await fails(to.side.run(['link', 'create', 'prod', ...withRegistry]), 1, taken)
    await fails(to.side.run(['link', 'create', 'prod', ...options, '--schema-registry', to.url]), 1, /is the one of this cluster/)
    await fails(
      to.side.run(['link', 'create', 'prod', ...options, '--schema-registry', 'http://a:b@127.0.0.1:1']),
      2,
      /put credentials in the --command-config file/,
    )
  })

  it('say what is not copied, and are whole again when it is mended', async t => {
    const { from, to, proxy, withRegistry, schemas } = await scene(t)
    await from.registry.register('orders-value', order)
    proxy.rule = ({ path, query }) => {
      if (path === '/subjects') return [200, query.get('offset') === '0' ? '[":.dev:a","orders-value"]' : '[]']
      return path === '/config' ? [200, '{"compatibilityLevel":"FULL","compatibilityGroup":"major"}'] : undefined
    }
    await to.side.ok(['link', 'create', 'prod', ...withRegistry])
    await schemas(({ copiedSchemas }) => copiedSchemas !== null)
    const { code, error } = await to.side.run('link status prod')
    assert.equal(code, 0)
    assert.match(error, /compatibilityGroup is not supported.*:\.dev:a is not copied.*Contexts/s)
    const purge = async ({ registry }: typeof from) => {
      for (const query of ['', '?permanent=true']) await registry.ok(`DELETE /subjects/orders-value${query}`)
    }
    await purge(from)
    const { id } = await from.registry.register('orders-value', other)
    await schemas(({ problem }) => /version 1 of the subject orders-value is not copied: .*has the id 1, not 2/.test(problem ?? ''))
    await purge(to)
    await to.side.ok('link resume prod')
    await schemas(({ problem }) => problem === null)
    assert.equal((await to.registry.ok('GET /subjects/orders-value/versions/1')).id, id)
  })

  it('are read with the address, the authority and the credentials of client.properties', async t => {
    const authority = await createAuthority()
    const { from, to, proxy, folder, options, schemas } = await scene(t, {
      tls: await authority.issue([{ shortName: 'CN', value: 'registry' }]),
    })
    const issuer = await serve(({ headers }) =>
      headers.authorization === `Basic ${btoa('key:s:3')}` ? [200, '{"access_token":"t0k"}'] : [401],
    )
    t.after(() => issuer.close())
    await from.registry.register('orders-value', order)
    await writeFile(join(folder, 'ca.pem'), authority.cert)
    const urls = `http://127.0.0.1:${await freePort()},${proxy.endpoint}`
    const write = (...lines: string[]) =>
      writeFile(
        join(folder, 'client.properties'),
        [`schema.registry.url=${urls}/`, 'schema.registry.ssl.truststore.location=ca.pem', ...lines].join('\n'),
      )
    let wanted = `Basic ${btoa('key:s:3')}`
    proxy.rule = ({ headers }) => (`${headers.authorization}${String(headers['target-sr-cluster'] ?? '')}` === wanted ? undefined : [401])
    const withFile = [...options, '--command-config', 'client.properties']
    const check = () => to.side.run(['link', 'check', ...withFile])
    for (const lines of [
      ['basic.auth.credentials.source=USER_INFO', 'basic.auth.user.info=key:s:3'],
      ['basic.auth.credentials.source=SASL_INHERIT', 'sasl.jaas.config=x.Y required username="key" password="s:3";'],
      [`schema.registry.url=${proxy.endpoint.replace('//', '//key:s%3A3@')}`],
    ]) {
      await write(...lines)
      assert.match((await check()).out, /1 subject at [^@]*$/)
    }
    const sent: unknown[] = []
    const stranger = await serve(({ headers }) => (sent.push(headers.authorization), [401]))
    t.after(() => stranger.close())
    const elsewhere = await to.side.run(['link', 'check', ...withFile, '--schema-registry', stranger.endpoint])
    assert.match(elsewhere.out, /error .*only to the addresses in its schema.registry.url/)
    assert.deepEqual(sent, [])
    await write('schema.registry.url=https://127.0.0.1:1/secret@127.0.0.1')
    await fails(check(), 1, /^(?!.*secret).*must have the form/s)
    await write('bearer.auth.credentials.source=CUSTOM')
    assert.match((await check()).out, /error .*bearer.auth.credentials.source is CUSTOM/)
    await write('schema.registry.basic.auth.user.info=key:wrong')
    await fails(to.side.run(['link', 'create', 'prod', ...withFile]), 1, /has refused the credentials/)
    await write('schema.registry.basic.auth.user.info=key:s:3')
    await to.side.ok(['link', 'create', 'prod', ...withFile])
    assert.equal((await to.side.status('prod')).schemaRegistry, urls)

    wanted = 'Bearer t0klsrc-1'
    await schemas(({ problem }) => /has refused the credentials/.test(problem ?? ''))
    const bearer = {
      'credentials.source': 'OAUTHBEARER',
      'issuer.endpoint.url': issuer.endpoint,
      'client.id': 'key',
      'client.secret': 's:3',
      'logical.cluster': 'lsrc-1',
    }
    await write(...Object.entries(bearer).map(([name, value]) => `bearer.auth.${name}=${value}`))
    await to.side.ok('link resume prod')
    await schemas(({ problem }) => problem === null)
  })
})
