/** `bayou schemas`, and a broker that uses the registry of another as an external one. */
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { login, startCluster, urlOf } from '../admin/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { createAuthority } from '../support/certificates.ts'
import { RestClient, record } from './support.ts'
import type { Answer } from './support.ts'

const start = async (flags: Record<string, string> = {}) => (await startCluster(1, flags)).brokers[0]!
const folder = await mkdtemp(join(tmpdir(), 'bayou-schemas-'))
after(() => rm(folder, { recursive: true }))
async function file(name: string, content: string | Buffer): Promise<string> {
  await writeFile(join(folder, name), content)
  return join(folder, name)
}

const sourceUrl = urlOf(await start({ '--http-auth': 'basic', '--sasl-users': 'key:the-secret' }))
const source = new RestClient(sourceUrl, login('key', 'the-secret'))
const onSource = { BAYOU_URL: sourceUrl, BAYOU_USER: 'key', BAYOU_PASSWORD: 'the-secret' }
const a = { name: 'a', type: 'int' }

test('register, list, show and diff', async () => {
  const first = await file('Money.AVSC', Buffer.from(`\uFEFF${record('Money', a)}\r\n`, 'utf16le'))
  assert.equal(await output(onSource, `schemas register money ${first}`), 'The schema is version 1 of money, with the id 1.\n')
  const wrong = { input: record('Money', { ...a, type: 'string' }) }
  const checked = await bayou(onSource, 'schemas register money - --type avro --dry-run', wrong)
  assert.deepEqual([checked.code, /not compatible.*\n.*at \/a/.test(checked.out)], [1, true])
  await fails(bayou(onSource, 'schemas register money - --type avro', wrong), 1, /incompatible/)
  await fails(bayou(onSource, 'schemas register money -', wrong), 2, /--type/)
  await fails(bayou(onSource, `schemas register money ${folder}/none.avsc`), 2, /cannot read the schema/)
  await fails(bayou(onSource, 'schemas diff money'), 1, /no version before 1/)
  await output(onSource, 'schemas register money - --type avro', { input: record('Money', { name: 'b', type: 'long', aliases: ['a'] }) })
  await output(onSource, 'schemas register cart - --type avro --reference Money=money:1', { input: '["null", "Money"]' })
  await output(onSource, `schemas register event ${await file('event.proto', 'syntax = "proto3"; message M {}')}`)

  assert.match(
    await output(onSource, 'schemas'),
    /^SUBJECT +VERSION +ID +TYPE\ncart +1 +3 +AVRO\nevent +1 +4 +PROTOBUF\nmoney +2 +2 +AVRO\n$/,
  )
  assert.equal(JSON.parse(await output(onSource, 'schemas list money --json')).schemas.length, 2)
  assert.deepEqual(JSON.parse(await output(onSource, 'schemas show money --version 1')), JSON.parse(record('Money', a)))
  assert.equal(await output(onSource, 'schemas show --id 4'), 'syntax = "proto3";\n\nmessage M {\n}\n')
  assert.match(
    await output(onSource, 'schemas diff money'),
    /^--- version 1, id 1\n\+\+\+ version 2, id 2\n@@\n[^]*\n- +"type": "int"\n\+ +"name": "b",\n/,
  )
  await fails(bayou(onSource, 'schemas list none'), 1, /not found.*\nRun bayou schemas list/)
})

test('an import keeps ids, versions, deletions and levels, and can be repeated', async () => {
  await source.ok('DELETE /subjects/money/versions/2')
  await source.ok('PUT /config/cart', { compatibility: 'FULL' })
  const url = urlOf(await start())
  const target = new RestClient(url)
  const line = `schemas import ${sourceUrl} --source-user key --json`
  const run = async () => JSON.parse(await output({ BAYOU_URL: url }, line, { input: 'the-secret\n' }))
  await fails(bayou({ BAYOU_URL: url }, line, { input: 'wrong\n' }), 1, /refused the credentials/)
  assert.deepEqual(await run(), { subjects: 3, versions: 4, added: 4, problems: [], mode: 'READWRITE' })
  await source.register('late', '"int"', { metadata: { properties: { a: 'b' } } })
  assert.deepEqual([(await run()).added, (await run()).added], [1, 0])
  for (const path of ['/schemas?deleted=true', '/config/cart', '/mode'])
    assert.deepEqual(await target.ok(`GET ${path}`), await source.ok(`GET ${path}`))
  assert.equal((await target.register('new', '"long"')).id, 6)
})

test('an import names what conflicts or depends on that, and copies the rest', async () => {
  const url = urlOf(await start())
  const target = new RestClient(url)
  await target.register('money', record('Money'))
  const { code, out } = await bayou({ BAYOU_URL: url }, ['schemas', 'import', sourceUrl.replace('//', '//key:the-secret@')])
  assert.match(out, /Added 3[^]*money +1 +Overwrite new schema with id 1.*\ncart +1 +It refers to version 1 of money/)
  assert.deepEqual([code, out.includes('secret'), await target.ok('GET /mode')], [1, false, { mode: 'READWRITE' }])
})

test('with an external registry, the port reads from there and the routes are off', async () => {
  const flags = { '--schema-registry-url': `${sourceUrl}/`, '--schema-registry-user': 'key' }
  const broker = await start({ ...flags, '--schema-registry-password': 'the-secret' })
  const { schemas } = broker.services
  const { id, guid, schema: text }: Answer = await source.ok('GET /subjects/cart/versions/1')
  const expected = { id, guid, type: 'AVRO', text, dependencies: [{ name: 'Money', text: record('Money', a) }] }
  assert.deepEqual(await Promise.all([schemas.byId(id), schemas.byGuid(guid), schemas.latest('cart')]), [expected, expected, expected])
  assert.deepEqual([await schemas.byId(99), await schemas.latest('none')], [null, null])
  await new RestClient(urlOf(broker)).refused(40301, 'GET /subjects', undefined, /schema\.registry\.url/)
  assert.match(await (await fetch(`${urlOf(broker)}/metrics`)).text(), /bayou_schema_lookups_total\{outcome="unknown"\} 2/)
  assert.match(
    await (await source.send('GET /metrics')).text(),
    /requests_total\{route="POST \/subjects\/:subject\/versions",status="409"\} 1[^]*\nbayou_schemas 5\n/,
  )
  await assert.rejects((await start(flags)).services.schemas.byId(id), /refused the credentials/)
  await assert.rejects((await start({ '--schema-registry-url': `${urlOf(broker)}/other` })).services.schemas.byId(id), /status 404/)
})

test('an external registry with TLS needs its authority', async () => {
  const authority = await createAuthority()
  const server = await authority.issue([{ shortName: 'CN', value: 'registry' }])
  const secured = await start({ '--http-tls': 'true', '--ssl-keystore-key': server.key, '--ssl-keystore-certificate-chain': server.cert })
  const flags = { '--schema-registry-url': urlOf(secured).replace('http:', 'https:') }
  await assert.rejects((await start(flags)).services.schemas.byId(1), /certificate/)
  const trusting = await start({ ...flags, '--schema-registry-ca': await file('ca.pem', authority.cert) })
  assert.equal(await trusting.services.schemas.byId(1), null)
  await assert.rejects(start({ ...flags, '--schema-registry-ca': await file('empty.pem', '') }), /schema\.registry\.ca cannot be used/)
})

test('a JSON property cannot become required, although it has a default', async () => {
  const properties = { a: { type: 'string', default: '' } }
  const [optional, required] = [JSON.stringify({ properties }), JSON.stringify({ properties, required: ['a'] })]
  const run = (input: string, flag = '') => bayou(onSource, `schemas register defaults - --type json${flag}`, { input })
  assert.equal((await run(optional)).error, '')
  for (const flag of [' --dry-run', '']) {
    const { code, out, error } = await run(required, flag)
    assert.equal(code, 1)
    assert.match(out + error, /cannot read version 1: at \/a, only the reader requires/)
  }
})

test('register takes what show --json has printed, and refuses a file in Latin-1', async () => {
  const env = { BAYOU_URL: urlOf(await start()) }
  const register = async (line: string, input: string) => JSON.parse(await output(env, `schemas register ${line} --json`, { input })).id
  await register('money - --type avro', record('Money', a))
  const ids = [
    await register('strict - --type json', '{"type":"object","required":["id"]}'),
    await register('cart - --type avro --reference Money=money', '["null", "Money"]'),
    await register('event - --type protobuf', 'syntax = "proto3"; message M {}'),
  ]
  for (const id of ids) assert.equal(await register(`copy${id} -`, await output(env, `schemas show --id ${id} --json`)), id)
  const saved = await output(env, 'schemas show strict --json')
  assert.equal(await register('again - --type json', saved), ids[0])
  await fails(bayou(env, 'schemas register other - --type avro', { input: saved }), 2, /type JSON, but --type is AVRO/)
  const unfolded = (text: string) => JSON.stringify({ ...JSON.parse(text), schema: JSON.parse(JSON.parse(text).schema) })
  for (const id of ids.slice(0, 2))
    assert.equal(await register(`unfolded${id} -`, unfolded(await output(env, `schemas show --id ${id} --json`))), id)
  await register('digits -', '{"schemaType":"JSON","schema":{"maximum":9223372036854775807}}')
  assert.match(await output(env, 'schemas show digits'), /"maximum": ?9223372036854775807/)
  const huge = '{"schemaType":"JSON","schema":{"maximum":1e400}}'
  await fails(bayou(env, 'schemas register huge -', { input: huge }), 1, /^bayou: Invalid schema: .*1e400 is too large\n$/)
  await register('keyword - --type json', '{"schema":"mine","type":"string"}')
  assert.equal(JSON.parse(await output(env, 'schemas show keyword')).type, 'string')

  const latin = await file('latin.proto', Buffer.from('// © José\nsyntax = "proto3"; message M {}', 'latin1'))
  await fails(bayou(env, `schemas register latin ${latin}`), 2, /not valid UTF-8: save it as UTF-8/)
})
