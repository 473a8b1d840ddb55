/** `bayou doctor --verify` on copies of one store, each with another kind of damage. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { cp, glob, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import type { TestContext } from 'node:test'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import { footerOf } from '../../storage/parquet/format/footer.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { apiAt } from '../admin/support.ts'
import { deleteByVector } from '../living/catalog/vectors.ts'
import { TopicClient } from '../readers/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { shareThreads } from './shared-threads.ts'

shareThreads()
const later = { ...realEnv, clock: { ...realEnv.clock, now: () => Date.now() + 3_600_000 } }
let original = ''

async function filesOf(path: string, topic: string): Promise<string[]> {
  const commits = (await Array.fromAsync(glob(`${path}/topics/${topic}/_delta_log/*.json`))).toSorted()
  const lines = (await Promise.all(commits.map(file => readFile(file, 'utf8')))).join('\n').split('\n')
  return lines.filter(line => line.startsWith('{"add"')).map(line => join(path, 'topics', topic, JSON.parse(line).add.path))
}

async function problemsOf(path: string, files: 'verify' | 'repair' = 'verify'): Promise<string[]> {
  const findings = await examineStore(path, later, () => undefined, { files })
  const problems = findings.filter(({ id, severity }) => /^(table|lane)\.|journal|schemas/.test(id) && severity !== 'ok')
  return problems.map(({ severity, subject, message }) => `${severity} ${subject}: ${message}`)
}

async function copy(t: TestContext): Promise<string> {
  const path = await freshStore()
  t.after(() => removeStore(path))
  await cp(original, path, { recursive: true, preserveTimestamps: true })
  return path
}

async function flip(file: string, at: (bytes: Buffer) => number): Promise<void> {
  const bytes = await readFile(file)
  bytes[at(bytes)]! ^= 1
  await writeFile(file, bytes)
}

async function segmentWith(path: string, value: string): Promise<string> {
  for await (const file of glob(`${path}/lanes/*/*/0*`)) if ((await readFile(file)).includes(value)) return file
  return assert.fail(`no segment has ${value}`)
}

before(async () => {
  original = await freshStore()
  const broker = await startTestBroker({
    store: original,
    args: ['--table-flush-interval-ms', '50', '--lane-checkpoint-interval-ms', '600000'],
  })
  const client = await TopicClient.connect(broker)
  const send = (topic: string, value: Buffer) => client.produce(topic, 0, [{ timestamp: Date.now(), key: null, value }])
  await client.create('orders', 1, { 'bayou.value.format': 'bytes' })
  await client.create('slow', 1)
  for (let count = 1; count <= 3; count++) {
    await send('orders', Buffer.concat([randomBytes(4000), Buffer.alloc(4000)]))
    await eventually('a flush', async () => (await filesOf(original, 'orders')).length === count)
  }
  // The ids of the two groups have the same hash, and so the same partition.
  for (const [at, group] of ['Aa', 'BB', 'Aa', 'BB', 'BB'].entries()) {
    await apiAt(broker.http).call('POST /groups/:group/reset', { group, topic: 'orders', to: { offset: at % 3 } })
    await eventually('a flush of offsets', async () => (await filesOf(original, '__consumer_offsets')).length > at)
  }
  for (const value of ['first', 'second', 'third', 'fourth', 'fifth']) await send('slow', Buffer.from(`the ${value}`))
  assert.deepEqual(await problemsOf(original), [], 'beside a running broker')
  client.close()
  await broker.kill()
  // As if the kill had come before its first flush.
  await rm(join(original, 'topics/slow'), { recursive: true, force: true })
})
after(() => removeStore(original))

test('one changed bit in a page is found, and a repair gives up only that file', async t => {
  const path = await copy(t)
  const [, second] = await filesOf(path, 'orders')
  await flip(second!, bytes => footerOf(bytes).rowGroups[0]!.chunks.find(({ column }) => column === 'value')!.start + 2000)
  const damaged = /topic orders: .* is damaged: a page of the column value .* offsets 1 to 1 of partition 0\.$/
  assert.match((await problemsOf(path)).join('\n'), new RegExp(`^error ${damaged.source}`))
  assert.match((await problemsOf(path, 'repair')).join('\n'), new RegExp(`^warning ${damaged.source}`))
  assert.deepEqual(await problemsOf(path), [])
})

test('a deletion vector that is damaged or missing costs its file', async t => {
  const path = await copy(t)
  await deleteByVector(await openExistingStore(path, realEnv, {}), 'topics/orders')
  assert.deepEqual(await problemsOf(path), [])
  const [vector] = await Array.fromAsync(glob(`${path}/topics/orders/deletion_vector_*`))
  const lost = /^error topic orders: .* has lost its deletion vector.* The file contained 1 record[^\n]*$/
  await flip(vector, () => 10)
  assert.match((await problemsOf(path)).join('\n'), lost)
  await rm(vector)
  assert.match((await problemsOf(path)).join('\n'), lost)
})

test('a lost file of committed offsets names the groups without a later commit', async t => {
  const path = await copy(t)
  const files = await filesOf(path, '__consumer_offsets')
  await rm(files[1]!)
  assert.match((await problemsOf(path)).join('\n'), /Every known consumer group has committed newer offsets/)
  await rm(files[2]!)
  assert.match((await problemsOf(path))[1]!, /may fall back to an earlier committed offset: Aa\./)
})

test('damaged and missing segments cost the records that are not in a table', async t => {
  const path = await copy(t)
  await flip(await segmentWith(path, 'the fourth'), bytes => bytes.indexOf('the fourth'))
  await rm(await segmentWith(path, 'the second'))
  const [segment, gap, batch, ...rest] = await problemsOf(path)
  assert.match(segment!, /^error write-ahead log lanes\/.* is missing/)
  assert.match(gap!, /^error topic slow: Offsets 1 to 1 of partition 0 .* their write-ahead log segment is lost/)
  assert.match(batch!, /^error topic slow: Offsets 3 to 3 of partition 0 .* have changed/)
  assert.deepEqual(rest, [])
})

test('a Delta log that has lost a commit, or all', async t => {
  const path = await copy(t)
  await rm(join(path, deltaCommitKey('topics/orders', 1)))
  assert.match((await problemsOf(path)).join('\n'), /^error topic orders: The Delta log cannot be read: .*version 1 is missing/)
  await rm(join(path, 'topics/orders/_delta_log'), { recursive: true })
  assert.deepEqual(await problemsOf(path), ['error topic orders: The table has data files, but its Delta log is missing.'])
})
