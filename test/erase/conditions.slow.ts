/** The condition of an erasure must select the records that it names, and no others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { apiAt, newTopic, produce, refused } from '../admin/support.ts'
import { useBroker } from '../api/support.ts'
import { eventually } from '../support/broker.ts'

const subject = useBroker()

test('a condition sees the fields of messages, and no names of the statement around it', async () => {
  const api = apiAt(subject.broker.http)
  const [topic, without] = [await newTopic(api), await newTopic(api)]
  await produce(api, topic, ['{"p":1,"o":1}', '{"p":1,"o":2}', '{"p":0,"o":0}'])
  await produce(api, without, ['{"n":1}'])
  for (const where of ['p = 0', 'o = 0']) {
    const { partitions } = await api.call('POST /topics/:topic/erasures/preview', { topic, where })
    assert.deepEqual(partitions, [{ partition: 0, records: 1, firstOffset: 2, lastOffset: 2 }])
    await refused(api.call('POST /topics/:topic/erasures/preview', { topic: without, where }), 400, 'INVALID_SQL')
  }
  await assert.rejects(api.call('POST /topics/:topic/erasures/preview', { topic, where: 'o' }), /must be a boolean expression/)
})

// The row claims the offset of a record.
for (const keepsTable of [false, true])
  test(`a condition that matches a row without an offset of its own is refused (bayou.current.table=${keepsTable})`, async t => {
    const api = apiAt(subject.broker.http)
    const store = await openStore(subject.broker.store, realEnv)
    t.after(() => store.close())
    const snapshotOf = async (location: string) => (await loadTable(store, realEnv.clock, location, new InlineCheckpointEngine())).snapshot
    const source = await newTopic(api)
    // In a compacted topic, an appended row without a key gets no offset.
    const topic = await newTopic(api, 1, { 'cleanup.policy': 'compact', 'bayou.current.table': String(keepsTable) })
    const preview = (name: string, where: string) => api.call('POST /topics/:topic/erasures/preview', { topic: name, where })
    await produce(api, source, ['secret'])
    await api.call('POST /topics/:topic/records', { topic, records: [{ key: 'bob', value: 'other' }] })
    for (const name of [source, topic]) await preview(name, 'true')
    if (keepsTable) await eventually('an upsert', async () => (await store.list(`current/${topic}/data/`)).length > 0, 120_000)

    const [file] = (await snapshotOf(`topics/${source}`)).allFiles()
    const bytes = (await store.get(`topics/${source}/${file!.key}`))!
    const path = 'part-00000-copied.parquet'
    await store.put(`topics/${topic}/${path}`, [bytes])
    const adds = [{ path, size: bytes.length, partitionValues: {}, modificationTime: Date.now(), dataChange: true }]
    const commit = encodeCommit({ commitInfo: { operation: 'WRITE', operationParameters: { mode: 'Append' } }, adds })
    await eventually('a commit', async () => {
      const { version } = await snapshotOf(`topics/${topic}`)
      return (await store.putIfAbsent(deltaCommitKey(`topics/${topic}`, version + 1), [commit])).kind === 'created'
    })

    await refused(preview(topic, "decode(value) = 'secret'"), 409, 'ERASURE_REFUSED', /another program has appended/)
    assert.equal((await preview(topic, "decode(value) = 'other'")).records, 1)
  })

test('a condition finds a value of another type in a list, and is refused until it searches messages that are no objects', async () => {
  const api = apiAt(subject.broker.http)
  const topic = await newTopic(api)
  const preview = (where: string) => api.call('POST /topics/:topic/erasures/preview', { topic, where })
  await produce(api, topic, ['{"email":"a","people":[{"id":1},{"id":2}]}', '{"email":"b","people":[{"id":3},{"id":"guest"}]}'])
  assert.equal((await preview("list_contains([one.id::VARCHAR FOR one IN people], 'guest')")).records, 1)
  assert.equal((await preview("email = 'a'")).records, 1)
  await produce(api, topic, ['[{"email":"a"}]', 'mail from "a"'])
  await refused(preview("email = 'a'"), 422, 'INCOMPLETE', /may be in a message that is no JSON object, as at partition 0, offset 2/)
  await refused(preview(`email = 'a' AND {value: 1}.value > 0`), 422, 'INCOMPLETE', /no JSON object/)
  await refused(preview(`email = 'a' AND contains(decode(value, 'replace'), 'a')`), 422, 'INCOMPLETE', /no JSON object/)
  await refused(preview(`email IN (SELECT decode(value) FROM (SELECT 'a'::BLOB AS value))`), 422, 'INCOMPLETE', /no JSON object/)
  await refused(preview(`email = 'a' OR 'a' IN [decode(h.value) FOR h IN headers]`), 422, 'INCOMPLETE', /no JSON object/)
  assert.equal((await preview(`email = 'b' AND decode(value) > '' OR contains(decode(value), '"a"')`)).records, 4)
  assert.equal((await preview(`email = 'a' OR contains(decode("${topic}".value), '"a"')`)).records, 3)
  const search = `(email = 'a' OR contains(decode(value, 'replace'), '"a"'))`
  await refused(preview(`len(people) > 0 AND ${search}`), 422, 'INCOMPLETE', /no JSON object/)
  assert.equal((await preview(`"timestamp" > '2020-01-01' AND ${search}`)).records, 3)
  assert.equal((await preview(`"offset" < 3 AND (email = 'a' OR contains(decode(value, 'replace'), '"a"'))`)).records, 2)
  assert.equal((await preview(`email = 'a' OR contains(decode(value, 'replace'), '"a"')`)).records, 3)
})

test('a condition sees the last value of a repeated field, or the erasure is refused', async () => {
  const api = apiAt(subject.broker.http)
  const preview = (topic: string, where: string) => api.call('POST /topics/:topic/erasures/preview', { topic, where })
  for (const format of ['auto', 'bytes']) {
    const topic = await newTopic(api, 1, { 'bayou.value.format': format })
    await produce(api, topic, ['{"user":"anonymous","user":"u1"}', '{"user":"u1","user":"u2"}'])
    assert.deepEqual((await preview(topic, `"user" = 'u1'`)).partitions, [{ partition: 0, records: 1, firstOffset: 0, lastOffset: 0 }])
    await refused(preview(topic, `(decode(value) ->> 'user') = 'u1'`), 422, 'INCOMPLETE', /take the first value of a repeated field/)
  }
})
