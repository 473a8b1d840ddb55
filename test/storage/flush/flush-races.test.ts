/** The flusher alone, in virtual time: when it flushes, and what it does if other writers change the same table meanwhile (P4). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { computeCrc, CRC_AT } from '../../../protocol/records/batch.ts'
import { writeInt32 } from '../../../protocol/records/integers.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { DataFiles } from '../../../storage/flush/data-files.ts'
import { FlushQueue, FlushSchedule } from '../../../storage/flush/flush-schedule.ts'
import type { FlushScheduleDependencies } from '../../../storage/flush/flush-schedule.ts'
import type { FlushedShard } from '../../../storage/flush/table-position.ts'
import { TypedEncoding } from '../../../storage/flush/typed-encoding.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { StoreOperation } from '../../../storage/objects/object-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { StoredPartitionLog } from '../../../storage/partition/log.ts'
import { Scope } from '../../../storage/tasks/scope.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import { seededRandom } from '../../support/env.ts'
import { flush, location, topicId } from '../delta/support.ts'
import { TestHost, append, batchOf, config, openLog } from '../partition/support.ts'

class World {
  readonly host = new TestHost()
  readonly env = this.host.env
  gate: (operation: StoreOperation, key: string) => Promise<void> | void = () => undefined
  afterGate: (operation: StoreOperation, key: string) => Promise<void> | void = () => undefined
  readonly store = new MemoryStore({
    clock: this.env.clock,
    before: (operation, key) => this.gate(operation, key),
    after: (operation, key) => this.afterGate(operation, key),
  })
  readonly parquet = new InlineParquet()
  duringEncode: (() => Promise<void>) | null = null
  readonly logs: StoredPartitionLog[] = [openLog(this.host)]
  readonly table = this.openTable()
  readonly troubles: string[] = []
  readonly quarantined: string[] = []
  /** As the journal says: no other broker has taken over. */
  isOwner = true
  readonly commits: { readonly rows: number; readonly atMs: number }[] = []
  readonly process = new Scope(this.env.clock)
  readonly topic: FlushedShard = {
    id: topicId,
    topicId,
    isSplit: false,
    name: 'orders',
    config: { ...config, flushIntervalMs: 1000, flushBytes: 100_000 },
    logs: this.logs,
    table: this.table,
    scope: this.process.child(),
    encoding: new TypedEncoding(
      { name: 'orders', config, table: this.table },
      {
        encode: async request => {
          const disturb = this.duringEncode
          this.duringEncode = null
          await disturb?.()
          return await this.parquet.encode(request)
        },
      },
    ),
    isStillLed: async () => this.isOwner,
    committed: () => assert.ok(this.logs.length > 0 && this.table.isLoaded),
    heldBack: () => undefined,
    ensureTable: async () => {
      if (!this.table.isLoaded) await this.table.create({ topicId }, this.env.uuid())
    },
  }
  readonly dependencies = this.openDependencies()
  readonly flusher = new FlushSchedule(this.topic, this.dependencies)

  openTable(): DeltaTable {
    return new DeltaTable(this.store, this.env, location, { checkpoints: new InlineCheckpointEngine(), commitTimeoutMs: 200 })
  }

  openDependencies(): FlushScheduleDependencies {
    const dependencies = {
      env: this.env,
      store: this.store,
      readLane: refs => this.host.readLane(refs),
      shardsOf: () => assert.fail('the topic is not split'),
      options: { parquetCompression: 'none', topicsAtOnce: 1, retryMs: 300 },
      observer: {
        flushed: (_topic, { rows }) => this.commits.push({ rows, atMs: this.env.nowMs }),
        trouble: (_topic, message) => this.troubles.push(message),
        quarantined: (_topic, partition, baseOffset, _reason, key) => this.quarantined.push(`${partition}@${baseOffset} ${key}`),
      },
    }
    return { ...dependencies, files: new DataFiles(dependencies), slots: new Slots(1), queue: new FlushQueue() }
  }

  /** Makes one batch per text durable and tells the flusher. */
  async produce(texts: readonly string[]): Promise<void> {
    for (const text of texts) assert.equal(append(this.logs[0]!, batchOf([text])).kind, 'appended')
    await this.host.settle()
    this.flusher.touch()
  }

  async flushed(): Promise<void> {
    while (this.logs.some(log => log.unflushedBytes > 0)) await this.env.clock.sleep(5)
  }

  /** Makes so much durable in three partitions that files are written ahead. A commit takes about 20 batches. */
  async backlog(batches: number): Promise<void> {
    for (let p = this.logs.length; p < 3; p++) this.logs.push(new StoredPartitionLog(this.host, topicId, p, 3, config))
    for (let i = 0; i < batches; i++) assert.equal(append(this.logs[i % 3]!, batchOf(['x'.repeat(2500)])).kind, 'appended')
    await this.host.settle()
    this.flusher.touch()
  }

  /** Data files in the store that the table does not have. */
  async orphans(): Promise<string[]> {
    const paths = (await this.store.list(`${location}/partition=`)).map(({ key }) => key.slice(location.length + 1))
    return paths.filter(path => !this.table.snapshot.hasFile(path))
  }

  /** First and last offset of each file, by the table as the store has it. */
  async files(): Promise<[number, number][]> {
    const table = this.openTable()
    await table.load()
    return [...table.snapshot.filesFrom(0, 0)].map(({ first, last }) => [first, last])
  }
}

function inWorld(name: string, body: (world: World) => Promise<void>): void {
  test(name, () => {
    const world = new World()
    return world.env.run(body(world))
  })
}

inWorld('a burst shares a file, what comes later waits for its interval, and many bytes do not wait', async world => {
  await world.produce(['a'])
  await world.env.clock.sleep(10)
  await world.produce(['b', 'c'])
  await world.flushed()
  assert.deepEqual(
    world.commits.map(({ rows }) => rows),
    [3],
  )
  assert.ok(world.commits[0]!.atMs < 100)
  await world.produce(['d'])
  await world.flushed()
  assert.ok(world.commits[1]!.atMs >= 800 && world.commits[1]!.atMs < 1100, 'a pause lets it be a quarter of a second ahead')
  await world.produce(['e'])
  await world.flushed()
  assert.ok(world.commits[2]!.atMs >= world.commits[1]!.atMs + 990)
  await world.produce(Array.from({ length: 20 }, () => 'x'.repeat(4000)))
  await world.env.clock.sleep(20)
  assert.ok(world.commits.length >= 4, 'table.flush.bytes')
  await world.flushed()
  assert.equal(world.table.snapshot.txn(flushAppId(topicId, 0)), 25)
  await world.env.clock.sleep(100_000)
  const { length } = world.commits
  await world.env.clock.sleep(100_000)
  assert.equal(world.commits.length, length, 'an idle topic costs nothing')
})

inWorld('what comes once in each interval is flushed soon, also after hiccups of the store', async world => {
  const waitsMs: number[] = []
  for (let n = 0; n < 40; n++) {
    const atMs = n * 1000
    await world.env.clock.sleep(atMs - world.env.nowMs)
    if (n === 10 || n === 11) world.duringEncode = () => world.env.clock.sleep(1150)
    await world.produce([String(n)])
    await world.env.clock.sleep(900)
    waitsMs.push((world.commits.at(-1)?.atMs ?? Infinity) - atMs)
  }
  await world.flushed()
  assert.equal(
    world.commits.reduce((sum, { rows }) => sum + rows, 0),
    40,
  )
  for (const [n, waitMs] of waitsMs.entries()) if (n < 10 || n > 14) assert.ok(waitMs < 150, `${n}: ${waitsMs.join(' ')}`)
  assert.ok(world.commits.length <= 41)
})

inWorld('of a thousand topics that wake up at once a few are flushed soon and the others share the interval', async world => {
  const begunMs = new Map<string, number>()
  const topics = Array.from({ length: 1000 }, (_, n): FlushedShard => {
    const id = String(n)
    const ensureTable = async (): Promise<void> => {
      begunMs.set(id, begunMs.get(id) ?? world.env.nowMs)
      throw new Error('this is when the flush begins, and enough')
    }
    return { ...world.topic, id, logs: [openLog(world.host)], ensureTable }
  })
  for (const {
    logs: [log],
  } of topics)
    append(log!, batchOf(['a']))
  await world.host.settle()
  for (const topic of topics) new FlushSchedule(topic, world.dependencies).touch()
  await world.env.clock.sleep(1000)
  const begun = [...begunMs.values()]
  assert.equal(begun.length, 1000)
  const early = begun.filter(atMs => atMs <= 55).length
  assert.ok(early >= 8 && early <= 32, `${early} at once`)
  for (let from = 50; from < 1000; from += 95) {
    const share = begun.filter(atMs => atMs > from && atMs <= from + 95).length
    assert.ok(share >= 60 && share <= 140, `${share} from ${from} ms on`)
  }
})

inWorld('rows of a predecessor that commits during a flush are not written a second time', async world => {
  await world.produce(['a', 'b'])
  await world.env.clock.sleep(0)
  // The predecessor has the same two batches; and somebody reads the table, so that its commit is known before ours is built.
  world.duringEncode = async () => {
    const other = world.openTable()
    await other.load()
    const encoded = await world.parquet.encode({
      batches: Array.from({ length: 2 }, (_, i) => world.logs[0]!.flushRun(1_000_000)!.batches.bytes(i)!),
      fromOffset: 0,
      endOffset: 2,
      compression: 'none',
    })
    await world.store.put(`${location}/partition=0/theirs.parquet`, [joinBody(encoded.parquet!)])
    const outcome = await other.commit({
      commitId: 'theirs',
      operation: 'STREAMING UPDATE',
      removes: [],
      txns: [{ appId: flushAppId(topicId, 0), from: null, to: 1 }],
      adds: [
        {
          path: 'partition=0/theirs.parquet',
          partitionValues: { partition: '0' },
          size: joinBody(encoded.parquet!).length,
          modificationTime: 1,
          dataChange: true,
          stats: JSON.stringify({ numRecords: 1, minValues: { offset: 0 }, maxValues: { offset: 0 }, nullCount: { offset: 0 } }),
        },
      ],
    })
    assert.equal(outcome.kind, 'committed')
    await world.table.poll()
  }
  await world.flushed()
  assert.deepEqual(await world.files(), [
    [0, 0],
    [1, 1],
  ])
  assert.equal(world.table.snapshot.txn(flushAppId(topicId, 0)), 2)
})

inWorld('a commit whose reply is lost is settled, and its rows are there once', async world => {
  let lost = 0
  world.afterGate = (operation, key) => {
    if (operation === 'putIfAbsent' && key.endsWith('1.json') && lost++ < 2) throw new StoreError('timeout', 'lost')
  }
  await world.produce(['a', 'b'])
  await world.flushed()
  assert.deepEqual(await world.files(), [[0, 1]])
  assert.equal(world.table.snapshot.version, 1)
})

inWorld('nothing is released before the files of the commit were found in the store, however long that takes', async world => {
  let failures = 0
  world.gate = (operation, key) => {
    if (operation === 'head' && key.endsWith('.parquet') && failures++ < 4) throw new StoreError('unavailable', 'no')
  }
  await world.produce(['a'])
  while (failures < 3) await world.env.clock.sleep(1)
  assert.equal(world.logs[0]!.flushedOffset, 0)
  assert.equal(world.host.released.length, 0)
  await world.flushed()
  assert.equal(world.host.released.length, 1)
  assert.ok(
    world.troubles.some(message => message.includes('looked at again')),
    world.troubles.join(),
  )
})

inWorld('a batch that nobody can decode is set aside, and does not hold up the others', async world => {
  const [log] = world.logs
  append(log!, batchOf(['a']))
  // Past the checks of an append, as a version with weaker ones would have let it.
  assert.equal(append(log!, batchOf(['b'], { codec: 1 })).kind, 'appended')
  const { bytes } = world.host.submitted[1]!
  bytes.fill(0, 75)
  writeInt32(bytes, CRC_AT, computeCrc(bytes, 0))
  append(log!, batchOf(['c']))
  await world.host.settle()
  world.flusher.touch()
  await world.flushed()
  assert.deepEqual(world.quarantined, [`0@1 quarantine/${topicId}/0/1`])
  assert.deepEqual(await world.store.get(`quarantine/${topicId}/0/1`), new Uint8Array(bytes))
  assert.equal(log!.flushedOffset, 3)
  assert.equal(world.commits[0]!.rows, 2)
})

inWorld('batches whose segment is gone are found in the table of whoever flushed them', async world => {
  const small = new TestHost(0)
  const log = openLog(small)
  world.logs[0] = log
  append(log, batchOf(['a']))
  await small.settle()
  small.cache.trim()
  await world.topic.ensureTable()
  const other = world.openTable()
  await other.load()
  await other.commit({
    commitId: 'theirs',
    operation: 'STREAMING UPDATE',
    adds: [],
    removes: [],
    txns: [{ appId: flushAppId(topicId, 0), from: null, to: 1 }],
  })
  // The lane of `world.host` has no such segment.
  world.flusher.touch()
  await world.flushed()
  assert.equal(log.flushedOffset, 1)
  assert.deepEqual(await world.files(), [])
})

inWorld('a broker that was replaced while it slept sets nothing aside: its successor has collected the segments', async world => {
  const small = new TestHost(0)
  const log = openLog(small)
  world.logs[0] = log
  append(log, batchOf(['a']))
  await small.settle()
  small.cache.trim()
  world.isOwner = false
  world.flusher.touch()
  await world.env.clock.sleep(10_000)
  assert.ok(world.troubles.length > 3, 'it has tried')
  assert.deepEqual(world.quarantined, [])
  assert.equal(log.flushedOffset, 0)

  world.isOwner = true
  await world.flushed()
  assert.equal(world.quarantined.length, 1, 'without a successor the batch is lost, and that is told')
})

inWorld('a table that holds more than was ever written here is not touched', async world => {
  await world.topic.ensureTable()
  await world.table.commit({
    commitId: 'theirs',
    operation: 'STREAMING UPDATE',
    adds: [],
    removes: [],
    txns: [{ appId: flushAppId(topicId, 0), from: null, to: 50 }],
  })
  await world.produce(['a'])
  await world.env.clock.sleep(5000)
  assert.equal(world.logs[0]!.flushedOffset, 0)
  assert.equal(world.table.snapshot.version, 1)
  assert.ok(world.troubles.some(message => message.includes('taken over')))
})

inWorld('a deleted topic is not flushed any more', async world => {
  await world.produce(['a'])
  world.duringEncode = async () => {
    world.topic.scope.cancel()
  }
  await world.env.clock.sleep(5000)
  assert.deepEqual(world.commits, [])
  assert.equal(world.table.snapshot.version, 0)
})

inWorld('a drain flushes what no flush was planned for, in as many commits as it takes', async world => {
  for (let i = 0; i < 30; i++) append(world.logs[0]!, batchOf(['x'.repeat(4000)]))
  await world.host.settle()
  await world.flusher.drain()
  assert.equal(world.logs[0]!.flushedOffset, 30)
  assert.ok(world.commits.length >= 3)
})

for (const end of ['the topic', 'the process'] as const) {
  test(`when ${end} is closed, no file is on its way, and none that was written ahead is left`, async () => {
    for (let atMs = 25; atMs < 500; atMs += 50) {
      const world = new World()
      const work = async (): Promise<void> => {
        let writing = 0
        world.gate = operation => (operation === 'put' ? world.env.clock.sleep(100 + 20 * writing++) : undefined)
        world.afterGate = operation => void (operation === 'put' && writing--)
        await world.backlog(120)
        await world.env.clock.sleep(atMs)
        await (end === 'the topic' ? world.topic.scope : world.process).close()
        assert.deepEqual({ atMs, writing, orphans: await world.orphans() }, { atMs, writing: 0, orphans: [] })
      }
      await world.env.run(work())
    }
  })
}

inWorld('a flush that fails at one file waits for the others, and deletes them', async world => {
  let writing = 0
  world.gate = async (operation, key) => {
    if (operation !== 'put') return
    if (key.includes('partition=1')) throw new StoreError('unavailable', 'no')
    writing++
    await world.env.clock.sleep(100)
    writing--
  }
  await world.backlog(3)
  while (world.troubles.length === 0) await world.env.clock.sleep(5)
  assert.deepEqual({ writing, orphans: await world.orphans() }, { writing: 0, orphans: [] })
})

inWorld('rows that another broker commits while a flush waits for files written ahead are not written a second time', async world => {
  let puts = 0
  world.gate = async operation => {
    // The fourth file is the first one of the second commit.
    if (operation !== 'put' || ++puts !== 4) return
    await world.env.clock.sleep(100)
    const other = world.openTable()
    await other.load()
    const from = other.snapshot.txn(flushAppId(topicId, 0))!
    assert.equal((await other.commit(flush(0, from, from + 1, world.env.uuid()))).kind, 'committed')
    await world.table.poll()
  }
  await world.backlog(60)
  await world.flushed()
  const files = await world.files()
  assert.deepEqual(
    files.map(([first]) => first),
    [0, ...files.slice(0, -1).map(([, last]) => last + 1)],
  )
})

test('files that are written ahead put each row into the table once, although writes fail and another broker flushes too', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const world = new World()
    const random = seededRandom(seed)
    const other = world.openTable()
    const flushElsewhere = async (): Promise<void> => {
      const { partition, durableEnd } = world.logs[Math.floor(random() * 3)]!
      const appId = flushAppId(topicId, partition)
      await other.poll()
      const from = other.snapshot.txn(appId) ?? 0
      if (from < durableEnd) await other.commit(flush(partition, from, from + 1, world.env.uuid()))
      if (random() < 0.5) await world.table.poll()
    }
    const work = async (): Promise<void> => {
      await world.topic.ensureTable()
      await other.load()
      world.gate = async (operation, key) => {
        await world.env.clock.sleep(random() * (operation === 'put' ? 100 : 10))
        if (operation === 'put' && key.includes('partition=') && random() < 0.05) throw new StoreError('unavailable', 'no')
      }
      await world.backlog(150)
      for (let round = 0; round < 10; round++) {
        await world.env.clock.sleep(random() * 200)
        await (random() < 0.4 ? flushElsewhere() : world.backlog(1 + Math.floor(random() * 20)))
      }
      await world.flushed()
      await world.process.close()
      await world.table.poll()
      for (const { partition, durableEnd } of world.logs) {
        const offsets = world.table.snapshot
          .files(partition)
          .flatMap(({ first, records }) => Array.from({ length: records! }, (_, i) => first + i))
        assert.deepEqual(offsets, [...Array(durableEnd).keys()], `seed ${seed}`)
      }
      assert.deepEqual(await world.orphans(), [], `seed ${seed}`)
    }
    await world.env.run(work())
  }
})
