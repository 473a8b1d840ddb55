/** Messages with a schema are printed as in release 0.8.0, and their recursive parts are decoded. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { deserialize } from 'node:v8'
import { examplesOf } from '../../src/derive/admin/examples.ts'
import { retypedWarnings } from '../../src/derive/admin/query-types.ts'
import { planOf, planText } from '../../src/sql/derive/plan.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { bytesOf, record } from '../storage/values/layouts/support.ts'
import { avroCase, connectCase, outputOf, protobufCase } from './documents/generated.ts'
import * as release from './in-process.ts'

const { compiled, register, subjects } = release
/** Registers a schema, and returns a function that puts its id in front of bytes, which may be given in hex. */
const writerOf = (schema: string | object) => {
  const prefix = typeof schema === 'string' ? register('PROTOBUF', schema) : register('AVRO', JSON.stringify(schema))
  return (...parts: (string | Buffer)[]) => Buffer.concat([prefix, ...parts.map(part => (typeof part === 'string' ? bytesOf(part) : part))])
}
const field = (number: number, content: Buffer) => {
  const length = content.length < 128 ? [content.length] : [(content.length % 128) + 128, content.length >> 7]
  return Buffer.concat([Buffer.of(8 * number + 2, ...length), content])
}

/**
 * For the seeds 0 to 11, the start of the SHA-256 of what `outputOf` returns with the `in-process.ts` of release 0.8.0, after two
 * corrections: a union of one type follows a promotion, and a merged Protobuf message has each key of a map once.
 */
const digests = [
  [avroCase, '79464683 896f9460 59dfb48d 7e90ab4e adfed4c8 ded0e953 41627f37 9f3468dd 881d6560 004e921d c10b0782 b84420fa'],
  [protobufCase, 'a864d66f d5ebdd6d 736f4b29 42018f37 fb94fab1 1af3407a db131f11 5a16d0b9 e674f858 31722c66 1f00998e 1321734f'],
  [connectCase, '604b0664 fd052e03 a062a775 8395dd5e 7e3f426a 97db9be3 1c38d812 75c5d030 fd767c58 aeafe8a9 ba863d1f daeb90a0'],
]

test('documents of messages with a schema', async t => {
  const job = await jobInProcess(t)

  for (const [make, recorded] of digests)
    await t.test(`${make.name}: the rows and failures are those of release 0.8.0`, async () => {
      for (const [seed, digest] of recorded.split(' ').entries()) {
        const output = await outputOf(make(seed), release, job)
        assert.equal(hash('sha256', JSON.stringify(output)).slice(0, 8), digest, `seed ${seed}: ${output.join('\n').slice(0, 2000)}`)
      }
    })

  const chains = {
    AVRO: [record('Link', { id: 'int', next: ['null', 'Link'] }), links => Buffer.from(`${'0202'.repeat(links - 1)}0200`, 'hex')],
    PROTOBUF: [
      'syntax = "proto3"; message Link { int32 id = 1; Link next = 2; }',
      links => Array.from({ length: links - 1 }).reduce(inner => Buffer.concat([Buffer.of(8, 1), field(2, inner)]), Buffer.of(8, 1)),
    ],
  }
  for (const [type, [schema, chainOf]] of Object.entries(chains))
    await t.test(`${type}: a message of 500 levels is decoded, and a deeper one fails with the reason`, async () => {
      const prefix = register(type, type === 'AVRO' ? JSON.stringify(schema) : schema)
      // The short chains come first, so that the encoder has seen many values without the field.
      const lengths = [...Array.from({ length: 40 }, () => 1), 3, 500, 501]
      const values = lengths.map(links => Buffer.concat([prefix, chainOf(links)]))
      const chain = (links: number) => `${'{"id":1,"next":'.repeat(links)}null${'}'.repeat(links)}`
      for (const list of ['id, next', '* REPLACE (1 AS id)', 'id, coalesce(next, NULL) AS next']) {
        const { run } = await compiled(job, `SELECT ${list} FROM t WHERE id > 0`, { t: [values[40]] })
        const { values: rows, failures } = await run(values)
        // An expression gets the part alone, which has one level less.
        const done = list.includes('coalesce') ? rows.length : 42
        assert.deepEqual(rows, lengths.slice(0, Math.max(42, done)).map(chain), list)
        assert.deepEqual(
          failures.map(({ kind, detail }) => `${kind}: ${detail}`),
          done === 42 ? ['unreadable: It is nested more than 500 levels deep, or has too many items.'] : [],
        )
      }
      const { run } = await compiled(job, "SELECT next.next.id AS third FROM t WHERE (next ->> '$.next.id') = '1'", { t: [values[40]] })
      assert.deepEqual((await run(values.slice(0, 42))).values, ['{"third":1}', '{"third":1}'])
    })

  await t.test('an empty message is an empty object, a group an object, and an empty date null', async () => {
    const text = `syntax = "proto2"; import "google/type/date.proto";
      message M { optional Ping ping = 1; repeated group Part = 2 { optional int32 n = 3; } repeated google.type.Date days = 4; } message Ping {}`
    const prefix = register('PROTOBUF', text)
    const values = ['0a00 13180714 1314 2200', '2203 08ea0f'].map(hex =>
      Buffer.concat([prefix, Buffer.from(hex.replaceAll(' ', ''), 'hex')]),
    )
    const { values: rows, failed } = await (await compiled(job, 'SELECT ping, part, days FROM t', { t: values })).run()
    assert.deepEqual([rows, failed], [['{"ping":{},"part":[{"n":7},{"n":null}],"days":[null]}'], ['1 type days']])
  })

  const resultOf = async (sql: string, values: Buffer[], read = planOf) => {
    const { values: rows, failed, notes } = await (await compiled(job, sql, { t: values.slice(0, 1) }, read)).run(values)
    return { rows, failed, leftOut: notes.fields }
  }

  await t.test('a value that begins like a negative id fails alone', async () => {
    const avro = writerOf(record('Small', { id: 'int' }))
    const { rows, failed } = await resultOf('SELECT id FROM t', [avro('02'), bytesOf('00 ff010203 0405'), avro('04')])
    assert.deepEqual([rows, failed], [['{"id":1}', '{"id":2}'], ['1 schema']])
  })

  await t.test("the topic's subject wins over the id of another subject, which counts if only it fits", async () => {
    const own = writerOf(record('Own', { head: { type: 'fixed', name: 'Head', size: 6 }, id: 'int' }))
    const foreign = writerOf(record('Foreign', { id: 'int', text: 'string' }))
    subjects.set('own', own().readInt32BE(1)).set('foreign', foreign().readInt32BE(1))
    const withSubject = (stored: { plan: string }) => {
      const plan = planOf(stored)
      return { ...plan, sources: [{ ...plan.sources[0], configs: { 'bayou.value.subject': 'own' } }] }
    }
    const values = [own('000000000000 02'), foreign('04 00'), foreign('06 02 78')]
    for (const list of ['id', 'id + 0 AS id']) {
      const { rows, failed } = await resultOf(`SELECT ${list} FROM t`, values, withSubject)
      assert.deepEqual([rows, failed], [['{"id":1}', '{"id":0}', '{"id":3}'], []], list)
    }
  })

  await t.test('a star leaves out the fields that are added to an empty or recursive part, or that replace bytes', async () => {
    const schemaOf = (more: string, blob: string) => `syntax = "proto3";
      message M { int32 id = 1; Login login = 2; ${blob} blob = 3; Node node = 4; } message Login { ${more} }
      message Node { map<string, Node> named = 1; repeated Node kids = 2; ${more} }`
    const [before, after] = [writerOf(schemaOf('', 'bytes')), writerOf(schemaOf('string email = 9;', 'Login'))]
    const email = field(9, Buffer.from('secret'))
    const node = field(2, field(2, field(1, Buffer.concat([field(1, Buffer.from('k')), field(2, email)]))))
    const later = after(field(2, email), field(3, email), field(4, node))
    const { rows, leftOut } = await resultOf('SELECT * EXCLUDE (id) FROM t', [before('1200'), later])
    const tree = { named: {}, kids: [{ named: {}, kids: [{ named: { k: { named: {}, kids: [] } }, kids: [] }] }] }
    assert.deepEqual(rows.map(JSON.parse), [
      { login: {}, blob: '', node: null },
      { login: {}, blob: {}, node: tree },
    ])
    assert.deepEqual(leftOut.slice(0, 2), ['login.email', 'blob.email'])

    const linkOf = (more: object) => record('Chain', { id: 'int', meta: record('Meta', more), next: ['null', 'int', 'Chain'] })
    const avro = [writerOf(linkOf({}))('02 00'), writerOf(linkOf({ email: 'string' }))('02 0278 04 04 0278 02 06')]
    const linked = await resultOf('SELECT * EXCLUDE (id) FROM t', avro)
    assert.equal(linked.rows[1], '{"meta":{},"next":{"int":null,"Chain":{"id":2,"meta":{},"next":{"int":3,"Chain":null}}}}')
  })

  await t.test('a step of a star gets the members of its own fields, and not the schemas of the query', async t => {
    const others = Array.from({ length: 300 }, (_, at) => `message Other${at} { string part = 1; }`).join(' ')
    const versions = ['', 'int32 n = 2;'].map(more =>
      writerOf(`syntax = "proto3"; message M { int32 id = 1; Node node = 2; } message Node { Node next = 1; ${more} } ${others}`),
    )
    const { run } = await compiled(job, 'SELECT * EXCLUDE (id) FROM t', { t: versions.map(write => write('1200')) })
    const calls = t.mock.method(job, 'derive')
    assert.deepEqual((await run([versions[1]('1204 0a02 1007')])).values, ['{"node":{"next":{"next":null,"n":7},"n":0}}'])
    const { known } = deserialize(Buffer.from(calls.mock.calls.at(-1).arguments[1].options, 'base64'))
    assert.deepEqual([[...known.keys()], [...known.get('node').keys()]], [['node'], ['next', 'n']])
    assert.equal(known.get('node').get('next'), known.get('node'))
  })

  await t.test('Protobuf that is not valid for its schema fails, whichever fields the query takes', async () => {
    const proto = writerOf(`syntax = "proto2"; message M { optional int32 id = 1; optional Part part = 2; required int32 must = 3; }
      message Part { optional int32 n = 1; optional Part2 inner = 2; } message Part2 { required int32 must = 1; }`)
    // A text in place of a message, and messages without their required fields.
    const values = [proto('0801 1800'), proto('1800', field(2, Buffer.from('heartbeat'))), proto('0801'), proto('1800 1202 1200')]
    for (const sql of ['SELECT id + 0 AS id FROM t', 'SELECT * FROM t WHERE id > 0', 'SELECT id FROM t', 'SELECT part.n FROM t'])
      assert.deepEqual((await resultOf(sql, values)).failed, ['1 unreadable', '2 unreadable', '3 unreadable'], sql)
  })

  await t.test('a time that no column can hold fails its record if an expression reads it from an unnested list', async () => {
    const proto = writerOf(`syntax = "proto3"; import "google/protobuf/timestamp.proto";
      message M { repeated Item items = 1; } message Item { int32 n = 1; google.protobuf.Timestamp at = 2; }`)
    const values = ['0801', '08 8080f9c0c1c48203'].map(seconds => proto(field(1, field(2, bytesOf(seconds)))))
    const of = (list: string) => resultOf(`SELECT ${list} FROM t, unnest(items) u(i)`, values)
    assert.deepEqual(await of('year(i.at) AS y'), { rows: ['{"y":1970}'], failed: ['1 type items'], leftOut: [] })
    assert.deepEqual((await of('i.n + 1 AS n')).failed, [])
  })

  await t.test('such a time in a recursive part does not fail a query that only asks whether the part is there', async () => {
    const proto = writerOf(`syntax = "proto3"; import "google/protobuf/timestamp.proto";
      message M { int32 id = 1; google.protobuf.Timestamp at = 2; M child = 3; }`)
    const value = proto('0801', field(3, field(2, bytesOf('08 8080f9c0c1c48203'))))
    assert.deepEqual((await resultOf('SELECT id FROM t WHERE child IS NOT NULL', [value])).rows, ['{"id":1}'])
  })

  await t.test('the lists of Protobuf and the unions of Avro add no level, as in a table', async () => {
    const proto = writerOf('syntax = "proto3"; message Tree { repeated Tree kids = 1; repeated int32 n = 2; }')
    const avro = writerOf(record('Either', { kids: ['int', 'Either'] }))
    const treeOf = (levels: number) => proto(Array.from({ length: levels - 1 }).reduce(inner => field(1, inner), bytesOf('1001')))
    for (const valueOf of [treeOf, (levels: number) => avro(`${'02'.repeat(levels - 1)}0002`)])
      for (const list of ['kids', "kids, kids ->> '$.x' AS x", '*, 1 AS one']) {
        const { rows, failed } = await resultOf(`SELECT ${list} FROM t`, [2, 500, 502].map(valueOf))
        assert.deepEqual([rows[1].split('"kids"').length - 1, failed], [500, ['2 unreadable']], list)
      }
  })

  await t.test('a plan of release 0.8.0, which has copied recursive and empty parts as Base64, is not upgraded', async () => {
    const value = writerOf('syntax = "proto3"; message M { int32 id = 1; Ping ping = 2; M child = 3; } message Ping {}')('1200 1a020802')
    const ofRelease080 = { compiler: undefined, isChecked: undefined, mergesUnions: undefined }
    const outcomeOf = async (list: string) => await (await compiled(job, `SELECT ${list} FROM t`, { t: [value] })).upgrade(ofRelease080)
    for (const list of ['ping', 'child', '* EXCLUDE (id)']) assert.match(await outcomeOf(list), /Base64/, list)
    assert.equal((await outcomeOf('id')).compiler, 1)
  })

  await t.test('a plan whose expressions have got a recursive part in another form is not upgraded', async () => {
    const value = writerOf('syntax = "proto3"; message M { int32 id = 1; M child = 3; }')('1a020802')
    for (const [item, marks] of [
      ['child::VARCHAR', { isChecked: undefined, isDecoded: undefined }],
      ['md5(child)', { isChecked: true, isDecoded: true }],
    ] as const) {
      const { plan, upgrade } = await compiled(job, `SELECT ${item} AS x FROM t`, { t: [value] })
      const sources = plan.sources.map(one => ({ ...one, fields: [{ ...one.fields[0], isDecoded: marks.isDecoded }] }))
      const release = { compiler: undefined, mergesUnions: undefined, isChecked: marks.isChecked }
      assert.match(await upgrade({ ...release, sources }), /in another way/, item)
      assert.equal((await upgrade(release)).compiler, 1, item)
    }
  })

  await t.test('a plan of release 0.10.0, which has read declared defaults of Protobuf as NULL, is not upgraded', async () => {
    const value =
      writerOf(`syntax = "proto2"; message Order { optional int32 id = 1; optional int32 n = 2 [default = 7]; optional Box box = 3; }
      message Box { optional int32 size = 1; optional Box inner = 2; optional Lid lid = 3; } message Lid { optional bool open = 1 [default = false]; }`)
    const queryOf = (rest: string) => compiled(job, `SELECT ${rest}`, { t: [value('0801 1a00')] })
    for (const rest of ['n FROM t', 'id FROM t WHERE n IS NULL', 'box FROM t', "box ->> 'lid' AS lid FROM t", 'box.inner FROM t']) {
      assert.match(await (await queryOf(rest)).upgrade({ compiler: undefined }), /declared default/, rest)
      assert.equal((await (await queryOf(rest)).upgrade()).compiler, 1, rest)
    }
    for (const rest of ['* FROM t', 'id, box.size FROM t', '* EXCLUDE (n, box) FROM t'])
      assert.equal((await (await queryOf(rest)).upgrade({ compiler: undefined })).compiler, 1, rest)
  })

  await t.test('a small message whose absent fields would fill the memory fails alone', async () => {
    const kinds = Array.from({ length: 100 }, (_, at) => `int32 ${'kind'.repeat(50)}${at} = ${at + 2};`)
    const proto = writerOf(`syntax = "proto3"; message Wide { repeated Wide kids = 1; oneof kind { ${kinds.join(' ')} } }`)
    const values = [1, 2000, 2].map(kids => proto('0a00'.repeat(kids)))
    const { rows, failed } = await resultOf('SELECT kids FROM t', values)
    assert.deepEqual([rows.map(row => JSON.parse(row).kids.length), failed], [[1, 2], ['1 unreadable']])
    assert.deepEqual((await resultOf('SELECT len(kids) AS n FROM t', values)).rows, ['{"n":1}', '{"n":2000}', '{"n":2}'])
    const { run } = await compiled(job, "SELECT kids ->> '$[#-1].kids' AS last FROM t", { t: values.slice(0, 1) })
    // The first has 20 MB as JSON.
    const { values: lasts, failures } = await run([proto('0a00'.repeat(950)), values[1]])
    assert.deepEqual([lasts, failures.length], [['{"last":"[]"}'], 1])
    assert.match(failures[0].detail, /^Its JSON, .* is too large\. .*sql\.memory\.bytes/)
  })

  const nested = writerOf('syntax = "proto3"; message M { int32 id = 1; M child = 2; Ping ping = 3; } message Ping {}')(
    '0801 12020802 1a00',
  )

  await t.test('a topic that copies such parts has its other fields before it has rows', async () => {
    for (const more of ['', ' WHERE octet_length(child) > 0']) {
      const { plan } = await compiled(job, `SELECT id, child, ping FROM t${more}`, { t: [nested] })
      const batch = Buffer.from(examplesOf({ derivation: { plan: planText(plan) } }) ?? '')
      assert.ok(batch.includes('{"id":1,"child":null,"ping":null}'), more)
    }
  })

  await t.test('a query gets the bytes of a recursive part unless it parses or prints it', async () => {
    for (const [list, row] of [
      ['child AS value', '\b\u0002'],
      ['to_base64(child) AS bytes, ping', '{"bytes":"CAI=","ping":{}}'],
      ['to_json(child) AS value', '{"id":2,"child":null,"ping":null}'],
      ['child.id::JSON AS value', '2'],
      ['octet_length(child) AS json_size', '{"json_size":2}'],
      ["to_base64(child) AS bytes, id ->> '$' AS id", '{"bytes":"CAI=","id":"1"}'],
      ["concat('x', to_base64(child)) AS bytes", '{"bytes":"xCAI="}'],
      ["child::BLOB AS bytes, ping::BLOB = '' AS empty", '{"bytes":"CAI=","empty":true}'],
      ['hex(child) AS bytes, "offset"::VARCHAR AS at', '{"bytes":"0802","at":"0"}'],
      ["concat('x', hex(child)) AS bytes", '{"bytes":"x0802"}'],
      ["json_object('c', to_base64(child)) AS value", '{"c":"CAI="}'],
      ["octet_length(child) AS n, id::VARCHAR::JSON AS doc, doc ->> '$' AS id", '{"n":2,"doc":1,"id":"1"}'],
      ["hex(child) AS bytes, concat(id, '-', bytes) AS name", '{"bytes":"0802","name":"1-0802"}'],
      ["hex(child) AS bytes, list_transform([id], lambda x: concat('n', x)) AS names", '{"bytes":"0802","names":["n1"]}'],
      ['concat(hex(child), (child IS NULL)::VARCHAR) AS value', '0802false'],
      ["hex(child) AS bytes, value::VARCHAR = '' AS empty", '{"bytes":"0802","empty":false}'],
      ["to_base64(child) AS bytes, key ->> 'id' AS id", '{"bytes":"CAI=","id":null}'],
      ["hex(child) AS bytes, {'n': id, 'c': ping}::STRUCT(n BIGINT) AS x", '{"bytes":"0802","x":{"n":1}}'],
      [
        "base64(child) AS bytes, id::JSON AS doc, doc ->> '$' AS id, concat(key, id) AS name",
        '{"bytes":"CAI=","doc":1,"id":"1","name":"1"}',
      ],
      ["contains(child::VARIANT::VARCHAR, 'ping') AS has", '{"has":true}'],
      ["concat('x', child) AS value", 'x{"id":2,"child":null,"ping":null}'],
      ["format('{}', child) AS value", '{"id":2,"child":null,"ping":null}'],
      ["list_transform([child], lambda x: x ->> 'id') AS value", '["2"]'],
      ["to_json({'c': child}) AS value", '{"c":{"id":2,"child":null,"ping":null}}'],
      ['child::VARCHAR AS value', '{"id":2,"child":null,"ping":null}'],
      ['coalesce(child, NULL) AS child', '{"child":{"id":2,"child":null,"ping":null}}'],
    ])
      assert.deepEqual((await resultOf(`SELECT ${list} FROM t`, [nested])).rows, [row], list)
    const { rows } = await (await compiled(job, 'SELECT id, child AS key FROM t', { t: [nested] })).run()
    assert.equal(rows[0].key, '\b\u0002')
    const { rows: members } = await resultOf('SELECT j.key AS value FROM t, json_each(child) j', [nested])
    assert.deepEqual(members, ['id', 'child', 'ping'])
  })

  await t.test('a part is told from the plain fields beside it, and from one of its name', async () => {
    const proto = writerOf(`syntax = "proto3"; message M { string name = 1; W w = 2; }
      message W { string info = 1; W name = 2; }`)
    const value = proto(field(2, Buffer.concat([field(1, Buffer.from('{"a":1}')), field(2, field(1, Buffer.from('x')))])))
    for (const [list, row] of [
      ["w.name ->> 'info' AS value", 'x'],
      ["hex(w.name) AS bytes, w.info ->> 'a' AS a", '{"bytes":"0A0178","a":"1"}'],
    ])
      assert.deepEqual((await resultOf(`SELECT ${list} FROM t`, [value])).rows, [row], list)
  })

  await t.test('alter warns if an expression or a copy gets JSON in place of bytes', async () => {
    for (const list of ['child::VARCHAR AS text', 'child']) {
      const { plan } = await compiled(job, `SELECT ${list} FROM t`, { t: [nested] })
      const sources = [{ id: 'id', name: 't' }]
      const warningsAfter = (text: string) => retypedWarnings({ derivation: { plan: text, sources } }, { plan, sources })
      assert.match(warningsAfter(planText(plan).replaceAll(',"isDecoded":true', '')).join(), /child of t as json, no longer as binary/)
      assert.deepEqual(warningsAfter(planText(plan)), [])
    }
  })
})
