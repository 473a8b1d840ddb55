/** `bayou doctor --verify` on a store with each kind of object, and on replicas of it in which one part lags. */
import assert from 'node:assert/strict'
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { TableUpkeep } from '../../storage/delta/upkeep.ts'
import { writeSnapshot as writeJournalSnapshot } from '../../storage/journal/snapshots.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { SchemaLog } from '../../storage/schemas/schema-log.ts'
import { recordsOf, variablesOf } from '../backup/support.ts'
import { output } from '../cli/support.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { shareThreads } from './shared-threads.ts'

shareThreads()
const work = mkdtempSync(join(tmpdir(), 'bayou-objects-'))
/** The store at two times. */
const [early, late] = [join(work, 'early'), join(work, 'late')]
const settings = [
  '--num-partitions=4',
  '--table-flush-interval-ms',
  '50',
  '--attach-allow',
  join(work, 'lake'),
  '--offsets-topic-num-partitions',
  '1',
]
const checkpoints = new InlineCheckpointEngine()
const on = (broker: TestBroker, line: string, input = '') => output(variablesOf(broker), line, { input })
const keysIn = (path: string, pattern: string) => globSync(pattern, { cwd: path }).toSorted()
/** The first checkpoint of the second broker. Later ones replace it. */
let firstCheckpoint: { key: string; bytes: Buffer }
after(() => rmSync(work, { recursive: true }))

/** Deletes the first file of a table, as another program does that writes change data. */
async function deleteRows(path: string, location: string): Promise<void> {
  const store = await openStore(path, realEnv)
  const { snapshot } = await loadTable(store, realEnv.clock, location, checkpoints)
  const [file, timestamp] = [[...snapshot.allFiles()][0]!, Date.now()]
  const changes = { path: '_change_data/cdc-1.parquet', size: file.objectBytes, partitionValues: {} }
  await store.put(`${location}/${changes.path}`, [(await store.get(`${location}/${file.path}`))!])
  const commit = encodeCommit({
    commitInfo: { timestamp, operation: 'DELETE' },
    metadata: { ...snapshot.metadata, configuration: { ...snapshot.metadata.configuration, 'delta.enableChangeDataFeed': 'true' } },
    removes: [{ path: file.path, dataChange: true, deletionTimestamp: timestamp }],
    cdc: [changes],
  })
  await store.put(deltaCommitKey(location, snapshot.version + 1), [commit])
}

before(async () => {
  await using stack = new AsyncDisposableStack()
  const serve = async (store: string) => stack.adopt(await startTestBroker({ store, args: settings }), broker => broker.kill())
  const flushed = async (broker: TestBroker, topic: string, input: string) => {
    const files = keysIn(broker.store, `topics/${topic}/data/*`).length
    await on(broker, `produce ${topic} -K = -p 0`, input)
    await eventually('a flush', () => keysIn(broker.store, `topics/${topic}/data/*`).length > files)
  }
  const lake = await serve(join(work, 'lake'))
  await flushed(lake, 'clicks', 'a=1\n')

  const first = await serve(late)
  await on(first, 'topics create users --config bayou.value.format=json --config bayou.current.table=true')
  await on(first, `attach ${join(work, 'lake/topics/clicks')} --key offset`)
  for (const topic of ['orders', 'events']) await flushed(first, topic, 'a=1\n')
  const change = (op: string, id: number) =>
    `${id}=${JSON.stringify({ before: { id }, after: op === 'd' ? null : { id }, source: { connector: 'postgresql', lsn: id }, op })}\n`
  await flushed(first, 'users', change('c', 1) + change('d', 2))
  await eventually('notes', () => keysIn(late, 'current/users/_bayou_notes/*').length > 0)
  await flushed(lake, 'clicks', 'a=2\n')
  await lake.stop()
  await eventually('both rows', async () => (await recordsOf(first, 'clicks')).length === 2)
  await deleteRows(join(work, 'lake'), 'topics/clicks')
  await eventually('the key of a tombstone', async () => {
    await on(first, 'consume clicks --until-end')
    return keysIn(late, 'attached/*/offsets/*').length > 0
  })
  await on(first, 'groups reset billing --topic orders --to latest')
  assert.equal((await fetch(`${first.http}/iceberg/v1/namespaces/topics/tables/orders`)).status, 200)
  await first.stop()
  cpSync(late, early, { recursive: true })

  const second = await serve(late)
  const earlier = keysIn(early, 'lanes/*/*/checkpoints/*')
  const key = keysIn(late, 'lanes/*/*/checkpoints/*').find(one => !earlier.includes(one))!
  firstCheckpoint = { key, bytes: readFileSync(join(late, key)) }
  await flushed(second, 'orders', 'a=2\n')
  await flushed(second, 'fresh', 'a=1\n')
  await second.stop()
  const store = await openStore(late, realEnv)
  await deleteRows(late, 'topics/events')
  const table = new DeltaTable(store, realEnv, 'topics/events', { checkpoints })
  await table.load()
  await new TableUpkeep(store, realEnv, table, checkpoints).checkpoint()
  const journal = stack.adopt(await Journal.open(store, realEnv), one => one.close())
  await writeJournalSnapshot(store, journal.state)
  const schemas = new SchemaLog(store, realEnv, { isReadOnly: false, warn: assert.fail, snapshotEvery: 2 })
  for (const mode of ['READONLY', 'READWRITE'] as const)
    await schemas.write(() => ({ change: { kind: 'mode-set', subject: null, mode }, result: null }))
  await eventually('a snapshot of the schemas', () => keysIn(late, 'meta/schemas/snapshots/*').length > 0)
  schemas.close()
})

let copies = 0
function copyOf(original: string): string {
  const path = join(work, `copy-${++copies}`)
  cpSync(original, path, { recursive: true })
  return path
}

async function problemsOf(path: string, files: 'verify' | 'repair' = 'verify'): Promise<string> {
  const findings = await examineStore(path, realEnv, () => undefined, { files })
  const problems = findings.filter(({ id, severity }) => !/latency|store\.kind/.test(id) && ['error', 'warning'].includes(severity))
  return problems.map(({ severity, subject, message }) => `${severity} ${subject}: ${message}`).join('\n')
}

/** Of each pattern, the last object is harmed, and must be named. */
async function assertFound(patterns: readonly string[], harm: (file: string) => void): Promise<string> {
  const path = copyOf(late)
  const keys = patterns.map(pattern => keysIn(path, pattern).at(-1) ?? assert.fail(`there is no ${pattern}`))
  for (const key of keys) harm(join(path, key))
  const problems = await problemsOf(path)
  assert.deepEqual(
    keys.filter(key => !problems.includes(key)),
    [],
    problems,
  )
  return path
}

const cut = (file: string) => truncateSync(file, statSync(file).size >> 1)
const named = [
  'topics/orders/data/*',
  'topics/orders/_iceberg/*.avro',
  'topics/events/_change_data/*',
  'topics/events/_delta_log/*.checkpoint.parquet',
  'current/users/_bayou_notes/*',
  'attached/*/offsets/*',
]

test('a whole store has no findings', async () => assert.deepEqual([await problemsOf(early), await problemsOf(late)], ['', '']))

test('each missing object that another one names is found', async () => {
  await assertFound(named, rmSync)
  await assertFound(['attached/*/log/*01.json'], rmSync)
})

test('each damaged object is found, and a repair deletes those that are written again', async () => {
  await assertFound([...named, 'lanes/*/*/checkpoints/*'], cut)
  await assertFound(['attached/*/log/*', 'current/users/_delta_log/*.json', 'topics/events/_delta_log/_last_checkpoint'], cut)
  const path = await assertFound(['meta/snapshots/*', 'meta/schemas/snapshots/*', 'topics/orders/_iceberg/v*'], cut)
  await problemsOf(path, 'repair')
  assert.equal(await problemsOf(path), '')
})

test('a lost file of a current-state table costs its keys', async () => {
  const path = copyOf(late)
  rmSync(join(path, 'current/users/data'), { recursive: true })
  assert.match(await problemsOf(path), /^error current state of users: .* is missing\. The file contained the current rows for 1 key\.$/)
})

/** The store `late`, in which these folders are as in `early`. */
function replica(...lagging: string[]): string {
  const path = copyOf(late)
  for (const folder of lagging) {
    rmSync(join(path, folder), { recursive: true })
    if (keysIn(early, folder).length > 0) cpSync(join(early, folder), join(path, folder), { recursive: true })
  }
  return path
}

test('a replica in which a table lags, or is missing', async () => {
  const problems = await problemsOf(replica('topics/orders/_delta_log', 'topics/fresh'))
  assert.match(problems, /^error topic orders: Offsets 1 to 1 of partition 0 were flushed, but .* has copies of the newest/m)
  assert.match(problems, /^error topic fresh: Offsets 0 to 0 of partition 0 were flushed, but/m)
})

test('a replica in which the journal lags', async () => {
  assert.match(
    await problemsOf(replica('meta')),
    /^error store: meta\/journal\/\d+\.json and all later entries of the metadata journal are missing: lanes\//m,
  )
  assert.match(await problemsOf(replica('meta', 'lanes')), /^error topic fresh: .* the journal does not contain this topic/m)
})

test('a replica in which the write-ahead log, or the schema registry, lags', async () => {
  const path = copyOf(early)
  cpSync(join(late, 'topics/orders'), join(path, 'topics/orders'), { recursive: true })
  cpSync(join(late, 'meta/schemas/snapshots'), join(path, 'meta/schemas/snapshots'), { recursive: true })
  const problems = await problemsOf(path)
  assert.match(problems, /^error topic orders: The end offset of partition 0 is 2 in the table, but only 1 in the write-ahead log/m)
  assert.match(problems, /^error store: meta\/schemas\/log\/\d+\.json is missing, although/m)
})

test('a broker on a replica whose write-ahead log lags assigns no offset that a table has', async t => {
  const path = copyOf(early)
  cpSync(join(late, 'topics/orders'), join(path, 'topics/orders'), { recursive: true })
  const broker = await startTestBroker({ store: path, args: settings })
  t.after(() => broker.kill())
  await on(broker, 'produce orders -p 0', '3\n')
  assert.deepEqual(
    (await recordsOf(broker, 'orders')).map(({ value }) => value),
    ['1', '2', '3'],
  )
})

test('a start on a replica whose journal lags says so, if it meets the first checkpoint of a lost lane', async () => {
  const store = replica('meta')
  writeFileSync(join(store, firstCheckpoint.key), firstCheckpoint.bytes)
  await assert.rejects(startTestBroker({ store }), /the newest entries of the journal are missing/)
})
