/** A restart that would turn security off is refused, `bayou config` says so before, and the HTTP port shows no more than the Kafka port. */
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Gauge, Registry } from 'prom-client'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { runCli } from '../../src/cli/program.ts'
import { isHttpClosed } from '../../src/config/http-access.ts'
import { loadConfig } from '../../src/config/load.ts'
import { statusRoutes } from '../../src/http/plain-routes.ts'
import { absentSecurity, securityMark } from '../../src/metadata/absent-security.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import { output } from '../cli/support.ts'
import { newFolder } from '../declarations/support.ts'
import { eventually } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { PASSWORD, createAcls, logIn } from './support.ts'

const authorizer = '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const sasl = ['--listeners=SASL_PLAINTEXT://127.0.0.1:0', '--sasl-enabled-mechanisms=PLAIN', `--sasl-users=admin:${PASSWORD}`]
const secured = [...sasl, authorizer, '--super-users=User:admin']

/** Returns the exit code and the error output. */
async function bayou(...args: string[]): Promise<string> {
  let errors = ''
  const host = { environment: {}, out() {}, error: (text: string) => (errors += text), serve: async () => 0, addUser: async () => 0 }
  return `${await runCli(args, host as never)} ${errors}`
}

const load = (flags: Record<string, string>) => loadConfig({ flags, environment: {} })

test('a restart without the authorizer or the listeners is refused, unless a setting turns them off', async t => {
  const store = newFolder(t)
  const start = (args: readonly string[]) => startEmbeddedBroker({ store, args })
  const first = await start(secured)
  const admin = await logIn(first.address, 'admin')
  await createAcls(admin, ['TOPIC:LITERAL:salaries ALLOW READ * User:ann'])
  admin.close()
  await first.stop()

  assert.equal(await bayou('config', '--store', store, ...secured, '--http-auth=basic'), '0 ')
  assert.match(await bayou('config', '--store', store), /^2 bayou: listeners is not set.*\nbayou: authorizer.class.name is not set.*\n$/)
  await assert.rejects(start(sasl), /authorizer.class.name is not set/)
  await assert.rejects(start([authorizer]), /listeners is not set/)
  await (await start(secured)).stop()

  await (await start(['--listeners=PLAINTEXT://127.0.0.1:0', '--authorizer-class-name='])).stop()
  // The ACLs are still in the store, but no authentication is remembered.
  assert.match(await bayou('config', '--store', store), /^2 bayou: authorizer.class.name is not set.*\n$/)
})

test('a restored cluster needs the security of its original, and a restored topic changes none', async t => {
  const [store, target, restored, open] = [newFolder(t), newFolder(t), newFolder(t), newFolder(t)]
  const first = await startEmbeddedBroker({ store, args: secured })
  const admin = await logIn(first.address, 'admin')
  await createTopic(admin, { name: 'salaries' })
  admin.close()
  await first.stop()
  await output({}, `backup create ${target} --store ${store}`)
  await output({}, `backup restore ${target} --store ${restored}`)

  const refusal = /listeners is not set.*\n.*authorizer.class.name is not set/
  assert.match(await bayou('config', '--store', restored), refusal)
  await assert.rejects(startEmbeddedBroker({ store: restored }), refusal)
  await (await startEmbeddedBroker({ store: restored, args: secured })).stop()

  await (await startEmbeddedBroker({ store: open })).stop()
  for (const to of [restored, open]) await output({}, `backup restore ${target} --store ${to} --topic salaries --as copy`)
  assert.match(await bayou('config', '--store', restored), refusal)
  assert.equal(await bayou('config', '--store', open), '0 ')
})

test('what the last start had decides, also if it was an earlier release', () => {
  const absent = (last: object, flags: Record<string, string>): string[] => {
    const state = { resources: new Map(), incarnations: new Map([[1, { host: {}, endpoints: [], ...last }]]) }
    return absentSecurity(state as never, load(flags)).map(({ setting }) => setting)
  }
  const tls = { '--listeners': 'SSL://h:1' }
  const mutual = { host: securityMark(load({ ...tls, '--ssl-client-auth': 'required' }).config) }
  assert.deepEqual(absent(mutual, tls), ['ssl.client.auth'])
  assert.deepEqual(absent(mutual, {}), ['listeners'])
  for (const flags of [{ '--ssl-client-auth': 'none' }, { '--listener-name': '{"ssl.ssl.client.auth":"required"}' }])
    assert.deepEqual(absent(mutual, { ...tls, ...flags }), [])
  assert.deepEqual(absent(mutual, { '--listeners': 'SASL_SSL://h:1' }), [])
  const both = { '--listeners': 'A://h:1,B://h:2', '--listener-security-protocol-map': 'A:SSL,B:SSL' }
  const onlyA = { ...both, '--listener-name': '{"a.ssl.client.auth":"required"}' }
  const after = (flags: Record<string, string>) => ({ host: securityMark(load(flags).config) })
  const twice = after({ ...onlyA, '--ssl-client-auth': 'required' })
  assert.deepEqual(absent(twice, onlyA), ['ssl.client.auth'])
  assert.deepEqual(absent(twice, { ...onlyA, '--ssl-client-auth': 'none' }), [])
  assert.deepEqual(absent(twice, { ...both, '--listener-name': '{"a.ssl.client.auth":"required","b.ssl.client.auth":"none"}' }), [])
  assert.deepEqual(absent(after(onlyA), onlyA), [])
  const beside = { ...after(onlyA), endpoints: [{ name: 'A' }, { name: 'B' }] }
  assert.deepEqual(absent(beside, { ...both, '--listener-security-protocol-map': 'A:SASL_SSL,B:SSL' }), [])
  for (const flags of [both, tls]) assert.deepEqual(absent(beside, flags), ['ssl.client.auth'])
  assert.deepEqual(absent({ host: { secured: 'authorizer.class.name' } }, {}), ['authorizer.class.name'])
  assert.deepEqual(absent({ endpoints: [{ name: 'SASL_SSL' }] }, {}), ['listeners'])
  assert.deepEqual(absent({ endpoints: [{ name: 'PLAINTEXT' }] }, {}), [])
})

test('bayou config reports all problems at once, and nothing without settings', async t => {
  const folder = newFolder(t)
  const [store, file] = [join(folder, 'store'), join(folder, 'file')]
  assert.equal(await bayou('config', '--store', store), '0 ')
  assert.equal(existsSync(store), false)
  writeFileSync(file, 'topics: [{ name: a, partitions: twelve }]')
  const wrong = [authorizer, '--sasl-users=a:b', '--acls=TOPIC:PREFIXED:pii-* DENY READ * User:a', `--declarations-file=${file}`]
  assert.match(
    await bayou('config', '--store', store, ...wrong),
    /^2 bayou: sasl.users: .*\n.*would deny nothing.*\n.*no list under acls.*\n$/,
  )
  assert.match(await bayou('config', '--store', store, ...sasl), /^0 bayou: note: .*Set http.auth/)
})

test('an unused setting stops a broker, but no other command', async () => {
  assert.match(await bayou('serve', '--http-token=0123456789abcdef'), /^2 bayou: http.token: .*http.auth/)
  assert.equal(await bayou('users', 'add', 'ann', '--password=x', '--store=memory:', '--http-token=0123456789abcdef'), '0 ')
})

test('the HTTP port is closed if its clients would have to authenticate on the Kafka port', () => {
  const isClosed = (listeners: string, more = {}): boolean => isHttpClosed(load({ '--listeners': listeners, ...more }).config)
  const [mixed, network] = ['SASL_SSL://h:1,PLAINTEXT://127.0.0.1:2', { '--http': '0.0.0.0:3' }]
  assert.ok(isClosed('SASL_SSL://h:1', { '--http-api': 'write' }))
  assert.ok(isClosed('SSL://h:1', { '--ssl-client-auth': 'required' }))
  assert.ok(isClosed(mixed, network))
  assert.ok(!isClosed(mixed))
  assert.ok(!isClosed('SASL_SSL://h:1', { '--http-auth': 'none' }))
  assert.ok(!isClosed('SASL_SSL://h:1,PLAINTEXT://h:2', network))
  assert.ok(!isClosed('PLAINTEXT://127.0.0.1:2', network))
})

/** Returns the paths that show the name of a topic to a client without a password. */
async function pathsWithNames(t: TestContext, args: readonly string[]): Promise<string[]> {
  const broker = await startEmbeddedBroker({ store: 'memory:', args })
  t.after(() => broker.stop())
  const client = args[0]?.startsWith(sasl[0]!) ? await logIn(broker.address, 'admin') : await RawClient.connect(broker.address)
  t.after(() => client.close())
  await produceOk(client, await createTopic(client, { name: 'layoffs' }), batchOf(['a']))
  const textOf = async (path: string): Promise<string> => await (await fetch(broker.http + path)).text()
  assert.match(await textOf('/health/ready'), /"ready"/)
  assert.match(await textOf('/metrics'), /^bayou_ready 1$/m)
  const paths = ['/metrics', '/v1/topics', '/api/v1/topics', '/api/v1/overview', '/iceberg/v1/namespaces/topics/tables']
  const texts = await Promise.all(paths.map(textOf))
  return paths.filter((_, at) => texts[at]!.includes('layoffs'))
}

test('without http.auth, the port shows names only to clients that could learn them from Kafka', async t => {
  assert.deepEqual(await pathsWithNames(t, secured), [])
  assert.deepEqual(await pathsWithNames(t, [...sasl, '--http-metrics-public']), ['/metrics'])
  const beside = [`${sasl[0]},PLAINTEXT://127.0.0.1:0`, ...secured.slice(1)]
  assert.deepEqual(await pathsWithNames(t, beside), [])
  for (const args of [[], [...sasl, '--http-auth=none'], [authorizer, '--super-users=User:ANONYMOUS']])
    assert.deepEqual((await pathsWithNames(t, args)).slice(0, 3), ['/metrics', '/v1/topics', '/api/v1/topics'], args.join())
})

test('without http.auth, the right to describe the cluster shows no denied topic or group', async t => {
  const denials = ['TOPIC:LITERAL:layoffs', 'GROUP:LITERAL:hr"', `GROUP:LITERAL:hr${'x'.repeat(300)}`]
  const broker = await startEmbeddedBroker({ store: 'memory:', args: [authorizer, '--allow-everyone-if-no-acl-found=true'] })
  t.after(() => broker.stop())
  const client = await RawClient.connect(broker.address)
  t.after(() => client.close())
  const names = ['layoffs', 'orders']
  for (const name of names) await produceOk(client, await createTopic(client, { name }), batchOf(['a']))
  const topics = names.map(name => ({ name, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }))
  for (const groupId of ['shop', 'hr"', `hr${'x'.repeat(300)}`])
    await eventually('a commit', async () => {
      const committed = await client.send(OffsetCommit, 8, { groupId, topics })
      return committed.topics[0]!.partitions[0]!.errorCode === 0
    })
  await createAcls(
    client,
    denials.map(resource => `${resource} DENY ALL * User:ANONYMOUS`),
  )
  const textOf = async (path: string): Promise<string> => await (await fetch(broker.http + path)).text()
  await eventually('the lag', async () => (await textOf('/metrics')).includes('lag_records{group="shop",topic="orders"} 1'))
  for (const path of ['/metrics', '/v1/topics', '/api/v1/overview', '/api/v1/groups'])
    assert.deepEqual((await textOf(path)).match(/.*(layoffs|"hr).*/g), null, path)
})

test('metrics without names hide every group, and keep the series on which the alerts of backups and links rely', async () => {
  const registry = new Registry()
  const gauge = (name: string, labels: Record<string, string>): void =>
    new Gauge({ name, help: 'help', labelNames: Object.keys(labels), registers: [registry] }).set(labels, 1)
  for (const [at, group] of ['hr', 'hr\r', 'h\u2028r', 'h\nr"'].entries()) gauge(`bayou_lag_${at}`, { group, topic: 'layoffs' })
  gauge('bayou_backup_age_seconds', { target: 's3://backups/hr' })
  gauge('bayou_link_problems', { link: 'old' })
  const { config } = load({ '--listeners': 'SASL_PLAINTEXT://127.0.0.1:1' })
  const route = statusRoutes({} as never, registry, config).find(({ key }) => key === 'GET /metrics')!
  const { body } = (await route.answer({} as never, undefined)) as { body: string }
  assert.deepEqual(body.match(/^bayou_[^\n]*/gm), ['bayou_backup_age_seconds{target=""} 1', 'bayou_link_problems{link="old"} 1'])
})
