/** What consumers of an attached table get when another program rewrites, replaces or damages it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AttachedTable } from '../../../storage/attached/attached-table.ts'
import { tableAddress } from '../../../storage/attached/table-address.ts'
import type { Commit } from '../../../storage/delta/actions.ts'
import { noticesOfIncidents } from '../../../storage/maintenance/notices.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { SimEnv, SimProcess } from '../../simulation/sim-env.ts'
import { RowTable, consume, liveRows, metadataOf } from './row-table.ts'
import { attachedTable, fileOf, source, topic } from './support.ts'
import { seedRange } from '../../support/seeds.ts'

interface Stage {
  readonly env: SimEnv
  readonly store: MemoryStore
  readonly rows: RowTable
  /** Starts a broker. */
  readonly start: (through?: ObjectStore) => Promise<AttachedTable>
  /** The records that a broker serves after its start, separated by spaces. */
  readonly records: (fromOffset?: number) => Promise<string>
  readonly acceptedVersion: () => number
  /** Asserts that the topic stops for this reason, and follows its advice. */
  readonly accept: (reason: RegExp, table?: AttachedTable) => Promise<void>
}

/** Runs a test on a table whose rows `a0 b1 c2` have offsets. */
function staged<T>(run: (stage: Stage) => Promise<T>, seed = 1): Promise<T> {
  const env = new SimEnv(seed)
  const store = new MemoryStore({ clock: env.clock })
  const rows = new RowTable(store)
  let accepted = -1
  const acceptedVersion = (): number => accepted
  const accept = async (reason: RegExp, given?: AttachedTable): Promise<void> => {
    const table = given ?? (await start())
    const { end } = table
    await assert.rejects(table.poll(), ({ message }: Error) => {
      accepted = Number(/has stopped.*bayou\.attach\.accept\.version=(\d+)$/.exec(message)![1])
      return reason.test(message)
    })
    assert.equal(table.end, end)
  }
  const start = async (through: ObjectStore = store): Promise<AttachedTable> => {
    const table = attachedTable(through, env, { key: 'k' }, { acceptedVersion })
    await table.open()
    return table
  }
  const records = async (fromOffset = 0): Promise<string> => (await consume(store, await start(), fromOffset)).join(' ')
  const all = async (): Promise<T> => {
    await rows.create()
    await rows.append('a0', 'b1', 'c2')
    await (await start()).poll()
    return await run({ env, store, rows, start, records, acceptedVersion, accept })
  }
  return env.run(all(), 30 * 86_400_000)
}

test('a partitioned table that is optimised while no broker runs repeats no row', () =>
  staged(async ({ rows, records }) => {
    await rows.append('d3', 'e4')
    await rows.optimize()
    assert.equal(await records(), '0:a0 1:b1 2:c2 3:d3 4:e4')
  }))

test('a key gets a tombstone when its last row is deleted, and not when its row is updated', () =>
  staged(async ({ rows, records }) => {
    await rows.append('a3')
    await rows.become([rows.files[1]!, await rows.file(['b4'])], 'MERGE')
    assert.equal(await records(), '3:a3 4:b4 5:c-')
    await rows.become([], 'DELETE')
    assert.equal(await records(), '5:c- 6:a- 7:b-')
  }))

test('with deletion vectors moved rows keep their offsets, and restored rows are new records', () =>
  staged(async ({ rows, records }) => {
    const before = rows.files
    await rows.become([await rows.without(before[0]!, ['a0', 'b1']), await rows.file(['b1'])], 'MERGE')
    assert.equal(await records(), '1:b1 2:c2 3:a-')
    await rows.become(before, 'RESTORE')
    assert.equal(await records(), '1:b1 2:c2 3:a- 4:a0')
  }))

test('a VACUUM without retention stops the topic; once accepted, optimised rows do not come again, and those of an overwrite are not lost', () =>
  staged(async ({ rows, start, records, accept }) => {
    await rows.optimize()
    await rows.optimize()
    await rows.vacuum()
    await accept(/files are deleted or damaged/)
    assert.equal(await records(3), '')
    assert.match((await start()).map.incidents[0]!.text, /cannot be compared: .*files are deleted or damaged/)
    await rows.become([await rows.file(['x7', 'y8'])])
    await rows.vacuum()
    await accept(/files are deleted or damaged/)
    assert.equal(await records(3), '3:x7 4:y8')
  }))

test('a rewrite is compared in up to four passes, and a larger one stops the topic, which tells of it for a week once it is accepted', () =>
  staged(async ({ env, store, rows, start, acceptedVersion, accept }) => {
    const reasons: unknown[] = []
    const table = attachedTable(
      store,
      env,
      { key: 'k' },
      { matchRowsMax: 1, acceptedVersion, warn: (_, { reason }) => void reasons.push(reason) },
    )
    const incidents = async (): Promise<string> =>
      noticesOfIncidents((await start()).map.incidents, env.clock.now())
        .map(({ text }) => text)
        .join('\n')
    await table.open()
    await rows.append('d3')
    await rows.optimize()
    assert.deepEqual(await consume(store, table), ['0:a0', '1:b1', '2:c2', '3:d3'])
    await rows.become([await rows.file(['c2', 'e4']), await rows.file(['a0', 'd3'])], 'MERGE')
    assert.deepEqual(await consume(store, table), ['0:a0', '2:c2', '3:d3', '4:e4', '5:b-'])
    assert.deepEqual([reasons, await incidents()], [[], ''])
    await rows.append('f5')
    await table.poll()
    await rows.optimize()
    await accept(/attach.match.rows.max/, table)
    assert.equal((await consume(store, table, 7)).length, 5)
    assert.match(reasons.join(), /attach.match.rows.max/)
    // So many entries lead to a snapshot.
    for (let n = 0; n < 100; n++) await rows.commit({}).then(() => table.poll())
    assert.match(await incidents(), /^\S+Z: rewritten rows .* cannot be compared: .*version: 6, .*fromOffset: 0, toOffset: 6\); [^\n]*$/)
    await env.clock.sleep(7 * 86_400_000)
    assert.equal(await incidents(), '')
  }))

test('a key that has a row in the oldest file of a large table gets no tombstone', () =>
  staged(async ({ env, store, rows }) => {
    const table = attachedTable(store, env, { key: 'k' }, { matchRowsMax: 2 })
    await table.open()
    await rows.append('d3', 'e4', 'f5')
    await rows.append('a6', 'g7')
    await rows.become(rows.files.slice(0, 2), 'DELETE')
    assert.deepEqual(await consume(store, table, 6), ['8:g-'])
  }))

for (const how of ['deleted', 'damaged']) {
  test(`if a file that may have the key is ${how}, the topic stops, and goes on without the tombstone if that is accepted`, () =>
    staged(async ({ store, rows, start, accept }) => {
      await rows.append('a3', 'd4')
      const table = await start()
      await table.poll()
      const { path, size } = rows.files[0]!.add
      await (how === 'deleted' ? store.delete([`${source}/${path}`]) : store.put(`${source}/${path}`, [Buffer.alloc(size)]))
      await rows.become([rows.files[0]!, await rows.file(['d4'])], 'MERGE')
      await accept(/get no tombstone/, table)
      assert.deepEqual(await consume(store, table, 3), ['4:d4'])
      assert.match(table.map.incidents[0]!.text, /get no tombstone: a file that may have them cannot be read \(version: 3/)
    }))
}

test('rows from before the first version stay out of the topic, also if they were optimised since', () =>
  staged(async ({ env, store, rows }) => {
    await rows.append('d3')
    await rows.optimize()
    const own = new MemoryStore({ clock: env.clock })
    const table = attachedTable(store, env, { key: 'k', fromVersion: 2 }, { store: own })
    await table.open()
    assert.deepEqual(await consume(own, table), ['0:d3'])
  }))

test('the key survives RENAME COLUMN', () =>
  staged(async ({ rows, records }) => {
    await rows.commit({ metadata: metadataOf('first', 'renamed') })
    await rows.optimize()
    assert.equal(await records(), '0:a0 1:b1 2:c2')
  }))

for (const commits of [1, 3]) {
  test(`a table that is deleted and created again with ${commits} commits continues the topic, unless keys would lack tombstones`, () =>
    staged(async ({ env, store, start, accept }) => {
      const [table, keyless] = [await start(), attachedTable(store, env, {}, { store: new MemoryStore({ clock: env.clock }) })]
      await keyless.open()
      await Promise.all([table.poll(), keyless.poll()])
      await store.delete((await store.list(source)).map(({ key }) => key))
      const rows = new RowTable(store, 'second')
      await rows.create()
      for (let n = 0; n < commits; n++) await rows.append(`x${n}`)
      await env.clock.sleep(60_000)
      await keyless.poll()
      assert.equal(keyless.end, 3 + commits)
      await accept(/cannot be compared/, table)
      assert.deepEqual(await consume(store, table), ['3:x0', '4:x1', '5:x2'].slice(0, commits))
    }))
}

const refused: readonly (readonly [Partial<Commit>, RegExp])[] = [
  [{ protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: ['future'] } }, /feature "future"/],
  [{ metadata: metadataOf('first', 'k', 'geometry') }, /"n" has the type geometry/],
  [{ metadata: metadataOf('first', 'k', { type: 'struct', fields: [null] }) }, /field without a name/],
  [{ adds: [fileOf('../../topics/secret/data', 1)] }, /outside of the table/],
  [{ adds: [{ ...fileOf('negative', 1), size: -1 }] }, /impossible size/],
]
for (const [commit, reason] of refused) {
  test(`a commit that cannot be read stops the topic until it is undone: ${reason.source}`, () =>
    staged(async ({ rows, start, records }) => {
      await rows.commit(commit)
      const table = await start()
      await table.tryPoll(1000)
      assert.match(table.trouble ?? '', reason)
      await rows.create()
      await rows.commit({ removes: commit.adds ?? [] })
      await rows.append('d3')
      assert.equal(await records(), '0:a0 1:b1 2:c2 3:d3')
    }))
}

test('an impossible number of rows in the log is replaced by that of the file', () =>
  staged(async ({ rows, records }) => {
    await rows.commit({ adds: [{ ...(await rows.file(['d3'])).add, stats: `{"numRecords":${Number.MAX_SAFE_INTEGER}}` }] })
    await rows.append('e4')
    assert.equal(await records(3), '3:d3 4:e4')
  }))

test('old tombstones, and offsets of files that have left the table, are deleted', () =>
  staged(async ({ env, store, rows, start, records }) => {
    await rows.optimize()
    await rows.become([await rows.file(['c2', 'a0'])], 'DELETE')
    const table = await start()
    await table.poll()
    await env.clock.sleep(8 * 86_400_000)
    for (let n = 0; n < 100; n++) await rows.commit({}).then(() => table.poll())
    assert.equal((await store.list(`${topic.location}/offsets/`)).length, 1)
    assert.equal(await records(), '0:a0 2:c2')
  }))

test('a broker that dies after any of its requests leaves the same records', async () => {
  for (let calls = 1, hasDied = true; hasDied; calls++) {
    hasDied = await staged(async ({ store, rows, start, records }) => {
      await rows.become([await rows.file(['d3', 'c2', 'a0'])], 'MERGE')
      const death = Promise.withResolvers<boolean>()
      let left = calls
      const mortal = new Proxy(store, {
        get:
          (target, name) =>
          async (...args: unknown[]) => {
            const result: unknown = left-- > 0 ? await Reflect.apply(Reflect.get(target, name) as () => unknown, target, args) : null
            return left > 0 ? result : await new Promise(() => death.resolve(true))
          },
      })
      const died = await Promise.race([
        death.promise,
        start(mortal)
          .then(table => table.poll())
          .then(() => false),
      ])
      assert.equal(await records(), '0:a0 2:c2 3:d3 4:b-', `after ${calls} requests`)
      return died
    })
  }
})

for (const [how, fault] of Object.entries({ asleep: {}, 'without a reply': { loseReply: 1 }, 'ahead of its write': { landLate: 1 } })) {
  test(`a broker that is ${how} at each step of an entry changes nothing that its successor has served`, async () => {
    for (let step = 0, hasStopped = true; hasStopped; step++) {
      hasStopped = await staged(async ({ env, store, rows, start, records }) => {
        const [old, faulty] = [new SimProcess(env), new FaultyStore(store, env)]
        const table = await start(old.store(faulty))
        await rows.become([await rows.file(['d3', 'c2', 'a0'])], 'MERGE')
        const stopped = new Promise<boolean>(resolve => old.whenStopped(() => resolve(true)))
        old.pauseAfter(step)
        const looked = table.poll().then(
          () => false,
          () => false,
        )
        faulty.rules = [
          { prefix: `${topic.location}/log/`, operations: ['putIfAbsent'], lateMs: [5000, 5000], untilMs: env.nowMs + 1, ...fault },
        ]
        const isStopped = await Promise.race([stopped, looked])
        if (!isStopped) assert.equal(faulty.counts.loseReply + faulty.counts.landLate > 0, how !== 'asleep')
        await rows.append('e4')
        const served = await records()
        assert.match(served, /^0:a0 2:c2 3:d3 (4:b- 5:e4|4:e4 5:b-)$/, `step ${step}`)
        old.disarm()
        old.resume()
        await Promise.all([looked, faulty.landed()])
        assert.deepEqual([await records(), (await consume(store, table, 0)).join(' ')], [served, served], `step ${step}`)
        return isStopped
      })
    }
  })
}

for (const seed of seedRange(4)) {
  test(`beside random rewrites and two failing brokers, consumers get each row once and end with the table (seed ${seed})`, () =>
    staged(async ({ env, store, rows, start, records }) => {
      const state = { isWriting: true }
      const write = async (): Promise<void> => {
        for (let n = 3; n < 20; n++) {
          const key = 'abcdefgh'[env.below(8)]!
          const file = rows.files.find(one => liveRows([one]).some(row => row.startsWith(key)))
          const files = rows.files.filter(other => other !== file)
          if (file !== undefined) {
            const { gone = [], kept = [] } = Object.groupBy(liveRows([file]), row => (row.startsWith(key) ? 'gone' : 'kept'))
            if (env.below(2) === 0) files.push(await rows.without(file, gone))
            else if (kept.length > 0) files.push(await rows.file(kept))
          }
          if (env.below(3) > 0) files.push(await rows.file([`${key}${n}`]))
          await rows.become(files, 'MERGE')
          if (env.below(4) === 0 && liveRows(files).length > 0) await rows.optimize()
          await env.clock.sleep(env.below(600))
        }
        state.isWriting = false
      }
      const read = async (): Promise<string[]> => {
        const seen: string[] = []
        const position = (): number => Number.parseInt(seen.at(-1) ?? '-1') + 1
        const faulty = new FaultyStore(store, env, [
          { operations: ['put', 'putIfAbsent'], loseReply: 0.1, landLate: 0.1 },
          { failBefore: 0.02, delayMs: [0, 10] },
        ])
        let table: AttachedTable | null = null
        while (state.isWriting) {
          if (table === null || env.below(5) === 0) table = await start(faulty).catch(() => null)
          if (table !== null) seen.push(...(await consume(faulty, table, position()).catch(() => [])))
          await env.clock.sleep(env.below(600))
        }
        return [...seen, ...(await consume(store, await start(), position()))]
      }
      const [, ...consumers] = await Promise.all([write(), read(), read()])
      const known = new Map<number, string>()
      for (const seen of [...consumers, (await records()).split(' ')]) {
        for (const record of seen) {
          assert.equal(record, known.get(Number.parseInt(record)) ?? record, 'an offset has two records')
          known.set(Number.parseInt(record), record)
        }
        const messages = seen.map(record => record.split(':')[1]!)
        const values = messages.filter(message => !message.endsWith('-'))
        assert.equal(new Set(values).size, values.length, `a row came twice: ${seen.join(' ')}`)
        const latest = [...new Map(messages.map(message => [message[0], message])).values()].filter(message => !message.endsWith('-'))
        assert.deepEqual(latest.toSorted(), liveRows(rows.files).toSorted())
      }
    }, seed))
}

test('tables are read only below the allowed folders, which share one store each', () => {
  const of = (address: string) => tableAddress(address, 's3://own/bayou', ['s3://lake/open'], ['/data/tables'])
  assert.deepEqual(of('s3://lake/open/a/b'), { kind: 'other', store: 's3://lake/open', location: 'a/b' })
  assert.deepEqual(of('s3://lake/open'), { kind: 'other', store: 's3://lake', location: 'open' })
  assert.deepEqual(of('file:///data/tables/a'), { kind: 'other', store: '/data/tables', location: 'a' })
  for (const address of ['s3://lake/opened', 's3://lake/open/../secret', '../secret', '/data/tables/../secret', 's3://own/other'])
    assert.equal(of(address).kind, 'refused', address)
})
