import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkEntries } from '../../src/doctor/log-entries.ts'
import { checkSchemas } from '../../src/doctor/schemas.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { journalKey, journalPrefix, schemaLogKey } from '../../storage/paths.ts'
import { SchemaLog } from '../../storage/schemas/schema-log.ts'
import { freshStore, removeStore } from '../support/broker.ts'

test('damaged entries and gaps are named, but not what a trim has taken', async t => {
  const path = await freshStore()
  t.after(() => removeStore(path))
  const store = await openStore(path, realEnv)
  for (const version of [2, 5, 6, 9]) await store.put(journalKey(version), [Buffer.from(version === 6 ? '{"a' : '{}')])
  const findings = await checkEntries(store, { id: 'log', subject: 'store', prefix: journalPrefix, format: 'json', floor: async () => 5 })
  assert.deepEqual(
    findings.map(({ message }) => message.split('. ')[0]),
    [`${journalKey(6)} is damaged`, `${journalKey(7)} is missing, along with the next entry`],
  )
})

test('an entry that is still JSON after a changed byte is named', async () => {
  const store = await openStore('memory:', realEnv)
  const journal = await Journal.open(store, realEnv)
  const topic = { id: 'a', name: 'orders', partitions: 1, configs: {}, location: 'topics/orders', createdMs: 0, internal: false }
  await journal.append(() => [{ type: 'topic-created', topic }])
  const key = journalKey(journal.state.version)
  await store.put(key, [
    Buffer.from(
      Buffer.from((await store.get(key))!)
        .toString()
        .replace('"partitions":1', '"partitions":3'),
    ),
  ])
  const [finding] = await checkEntries(store, { id: 'log', subject: 'store', prefix: journalPrefix, format: 'json' })
  assert.ok(finding?.message.startsWith(`${key} is damaged`))
  await assert.rejects(Journal.open(store, realEnv), /fails its checksum/)
})

test('a repair gives up lost entries of the schema registry, and their ids', async () => {
  const store = await openStore('memory:', realEnv)
  const register = (id: number) => {
    const schema = { id, guid: `${id}`, type: 'AVRO', text: '"int"', references: [], hash: `${id}`, normalHash: `${id}` }
    const entry = { v: 1, commitId: `${id}`, change: { kind: 'registered', subject: `s${id}`, version: 1, id, schema } }
    return store.put(schemaLogKey(id), [Buffer.from(JSON.stringify(entry))])
  }
  await Promise.all([register(1), register(3), store.put(schemaLogKey(4), [Buffer.from('{')])])
  assert.match((await checkSchemas(store, realEnv, false))[0]!.advice!, /--repair/)
  const repaired = await checkSchemas(store, realEnv, true)
  assert.match(repaired.map(({ message }) => message).join('\n'), /2\.json was missing.* had id 2,.*\n.*4\.json was damaged.* had id 4,/)
  const log = new SchemaLog(store, realEnv, { isReadOnly: true, warn: assert.fail })
  const state = await log.current()
  log.close()
  assert.deepEqual([[...state.subjects.keys()], state.freeId()], [['s1', 's3'], 5])
})
