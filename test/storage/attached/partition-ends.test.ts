/** Each partition of an attached topic ends behind its last record, so consumers reach the end without a control record. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attributes, isControl } from '../../../protocol/records/batch.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { AttachedLog } from '../../../storage/attached/attached-log.ts'
import { attachedNoticesOf } from '../../../storage/attached/attached-notices.ts'
import { AttachedReads } from '../../../storage/attached/attached-reads.ts'
import type { AttachedTable } from '../../../storage/attached/attached-table.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { partitionOfKey } from '../../../storage/parquet/foreign/partitioner.ts'
import { offsetLogKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { RowTable } from './row-table.ts'
import { attachedTable, parquet, source, topic } from './support.ts'
import { ChunkCache } from '../../../storage/partition/chunk-cache.ts'

/** A key of each of the first three of four partitions. */
const [a, b, c] = [0, 1, 2].map(partition => 'abcdefghijklmnop'.split('').find(key => partitionOfKey(Buffer.from(key), 4) === partition)!)
const rowsOf = (key: string, count: number): string[] => Array.from({ length: count }, (_, n) => `${key}${n}`)

class World {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  readonly faults = new FaultyStore(this.store, this.env)
  readonly rows = new RowTable(this.store)
  table!: AttachedTable

  async start(count = 4, more = {}, key: string | null = 'k'): Promise<AttachedLog[]> {
    const table = attachedTable(this.faults, this.env, { key }, { partitions: count, matchRowsMax: 100_000, ...more })
    this.table = table
    await table.open()
    await table.poll()
    const reads = new AttachedReads({ store: this.faults, parquet, cache: new ChunkCache(0) })
    return Array.from({ length: count }, (_, number) => new AttachedLog(table, reads, { number, count }, 2, () => 250))
  }
}

function scenario(name: string, body: (world: World) => Promise<void>): void {
  test(name, () => {
    const world = new World()
    return world.env.run(world.rows.create().then(() => body(world)))
  })
}

async function endsOf(logs: readonly AttachedLog[]): Promise<number[]> {
  assert.equal(await logs[0]!.refresh(), true)
  return logs.map(log => log.highWatermark)
}

/** The offsets that a consumer gets up to the end; `control` for a control record. */
async function consumed(log: AttachedLog): Promise<unknown[]> {
  const found: unknown[] = []
  for (let fromOffset = 0; fromOffset < log.highWatermark;) {
    const outcome = await log.read({ fromOffset, maxBytes: 1e6, atLeastOne: true, isolation: 'readUncommitted' })
    assert.ok(outcome.kind === 'records')
    for (const batch of outcome.chunks) {
      for (const { offset } of recordsOf(batch)) {
        found.push(isControl(attributes(batch, 0)) ? 'control' : offset)
        fromOffset = offset + 1
      }
    }
  }
  return found
}

scenario('the ends follow appends, rewrites and tombstones, and are the same after a restart', async world => {
  await world.rows.append(`${b}1`, `${a}2`, `${b}3`, `${c}4`)
  const logs = await world.start()
  assert.deepEqual(await endsOf(logs), [2, 3, 4, 0])
  await world.rows.append(`${a}5`)
  await world.rows.optimize()
  assert.deepEqual(await endsOf(logs), [5, 3, 4, 0])
  await world.rows.become([await world.rows.without(world.rows.files[0]!, [`${c}4`])], 'DELETE')
  assert.deepEqual(await endsOf(logs), [5, 3, 6, 0])
  assert.deepEqual(await Promise.all(logs.map(consumed)), [[1, 4], [0, 2], [5], []])
  assert.deepEqual(await endsOf(await world.start()), [5, 3, 6, 0])
  assert.deepEqual([logs[1]!.placeOf(6), logs[1]!.placeOf(7)], ['end', 'beyondEnd'])
})

scenario('a snapshot of the offset log keeps the ends', async world => {
  await world.rows.append(`${b}1`)
  const logs = await world.start()
  for (let n = 0; n < 100; n++) await world.rows.commit({}).then(() => endsOf(logs))
  await world.store.delete([offsetLogKey(topic.location, 1)])
  assert.deepEqual(await endsOf(await world.start()), [0, 1, 0, 0])
})

scenario('a partition is found far before the end, and its gaps need no control record on a slow store', async world => {
  await world.rows.append(`${b}0`, `${c}0`)
  for (let n = 0; n < 70; n++) await world.rows.append(...rowsOf(a!, 16))
  await world.rows.append(`${b}1`)
  const logs = await world.start()
  assert.deepEqual(await endsOf(logs), [1122, 1123, 2, 0])
  world.faults.rules = [{ prefix: `${source}/day`, delayMs: [2500, 2500] }]
  assert.deepEqual(await consumed(logs[1]!), [0, 1122])
})

scenario('the search for ends is limited, and no record is left behind an end', async world => {
  await world.rows.append(`${b}0`, ...rowsOf(a!, 1100))
  const logs = await world.start(4, { matchRowsMax: 1000 })
  assert.deepEqual(await endsOf(logs), [1101, 77, 77, 77])
  assert.deepEqual(await consumed(logs[1]!), [0, 'control'])
})

scenario('the status names the partitions whose consumers got a control record, until these have a new row', async world => {
  await world.rows.append(`${b}0`, ...rowsOf(a!, 1100))
  const logs = await world.start(4, { matchRowsMax: 1000 })
  const notices = (): string => world.table.notices.map(({ severity, text }) => `${severity}: ${text}`).join('\n')
  await consumed(logs[0]!)
  assert.equal(notices(), '')
  await consumed(logs[2]!)
  await consumed(logs[1]!)
  assert.match(
    notices(),
    /^info: the last offset of partitions 1, 2 is a control record, so kafkajs consumer groups show lag.*; set autoCommitInterval in these consumers$/,
  )
  await world.rows.append(`${b}1`)
  await endsOf(logs)
  assert.match(notices(), /offset of partition 2 is a control record, so/)
})

test('the status tells of a table with so many files that its offsets delay other clients', () => {
  assert.deepEqual(attachedNoticesOf(99_999, []), [])
  assert.match(attachedNoticesOf(300_000, [])[0]!.text, /^the table has 300000 files.*delays the other clients.*; .*OPTIMIZE/)
})

scenario('rows that share old offsets after a rewrite move the ends', async world => {
  await world.rows.append(`${b}1`, `${a}2`)
  const logs = await world.start(4, { acceptedVersion: () => 100 })
  await world.rows.optimize()
  await world.rows.vacuum()
  await endsOf(logs)
  assert.deepEqual(await consumed(logs[1]!), [1])
})

scenario('a topic without a key ends before rows that a deletion vector has', async world => {
  await world.rows.become([await world.rows.without(await world.rows.file(['a1', 'a2', 'a3']), ['a3'])])
  assert.deepEqual(await endsOf(await world.start(2, {}, null)), [2, 0])
})

scenario('entries without the ends of partitions keep all of them at the end of the table', async world => {
  await world.rows.append(`${b}1`, `${a}2`)
  await world.start(1)
  assert.doesNotMatch(Buffer.from((await world.store.get(offsetLogKey(topic.location, 1)))!).toString(), /partitionEnds/)
  await world.rows.append(`${c}3`)
  assert.deepEqual(await endsOf(await world.start()), [2, 2, 3, 2])
})

scenario('the end includes a commit that came after a running look had begun', async world => {
  const [log] = await world.start(1)
  const get = world.store.get.bind(world.store)
  world.store.get = (...args) => get(...args).then(bytes => world.env.clock.sleep(100).then(() => bytes))
  const earlier = log!.refresh()
  await world.env.clock.sleep(50)
  await world.rows.append('a1')
  assert.deepEqual([await log!.refresh(), log!.highWatermark, await earlier], [true, 1, true])
})

scenario('the end is not named while new rows wait for their offsets', async world => {
  const logs = await world.start()
  await world.rows.append(`${a}1`)
  world.faults.rules = [{ prefix: `${source}/day`, delayMs: [12_000, 12_000] }]
  assert.equal(await logs[0]!.refresh(), false)
  await world.env.clock.sleep(40_000)
  assert.deepEqual(await endsOf(logs), [1, 0, 0, 0])
})

for (const [how, rule] of Object.entries({ fails: { failBefore: 1 }, hangs: { delayMs: [30_000, 30_000] as const } })) {
  scenario(`the end is not named while the store of the table ${how}`, async world => {
    const logs = await world.start()
    await world.rows.append(`${a}1`)
    world.faults.rules = [{ prefix: source, ...rule }]
    assert.deepEqual([await logs[0]!.refresh(), await logs[0]!.refresh()], [false, false])
    world.faults.rules = []
    await world.env.clock.sleep(30_000)
    assert.deepEqual(await endsOf(logs), [1, 0, 0, 0])
  })
}
