/** Messages with a schema are printed as in release 0.8.0, and their recursive parts are decoded. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { jobInProcess } from '../sql/in-process.ts'
import { record } from '../storage/values/layouts/support.ts'
import { avroCase, connectCase, outputOf, protobufCase } from './documents/generated.ts'
import * as release from './in-process.ts'

const { compiled, register } = release
const field = (number: number, content: Buffer) => {
  const length = content.length < 128 ? [content.length] : [(content.length % 128) + 128, content.length >> 7]
  return Buffer.concat([Buffer.of(8 * number + 2, ...length), content])
}

/** For the seeds 0 to 11, the start of the SHA-256 of what `outputOf` returns with the `in-process.ts` of release 0.8.0. */
const digests = [
  [avroCase, '79464683 896f9460 59dfb48d 34a87476 adfed4c8 ded0e953 41627f37 9f3468dd 881d6560 004e921d c10b0782 b84420fa'],
  [protobufCase, 'f7105730 80284adb 80bf678b 70db1e4e 4485d890 1af3407a 8687600c 24b3c53c 05b5501c 31722c66 1f00998e 1321734f'],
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
  for (const [type, [schema, bytesOf]] of Object.entries(chains))
    await t.test(`${type}: a message of 500 levels is decoded, and a deeper one fails with the reason`, async () => {
      const prefix = register(type, type === 'AVRO' ? JSON.stringify(schema) : schema)
      // The short chains come first, so that the encoder has seen many values without the field.
      const lengths = [...Array.from({ length: 40 }, () => 1), 3, 500, 501]
      const values = lengths.map(links => Buffer.concat([prefix, bytesOf(links)]))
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
})
