/** Commits of ours that a writer without conditional writes replaces later (P4). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AddFile, Commit } from '../../../storage/delta/actions.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import type { TableChange } from '../../../storage/delta/change.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { REPLACEABLE_MS } from '../../../storage/delta/recent-commits.ts'
import type { CommitCopy } from '../../../storage/delta/recent-commits.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import type { TableOptions } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { SimulatedEnv } from '../../support/env.ts'
import { addOf, flush, location, removeOf, topicId } from './support.ts'

class World {
  readonly env = new SimulatedEnv(1)
  requests = 0
  readonly store = new MemoryStore({ clock: this.env.clock, before: () => void this.requests++ })
  readonly warnings: string[] = []
  readonly options: TableOptions = { checkpoints: new InlineCheckpointEngine(), warn: message => this.warnings.push(message) }

  open(options: Partial<TableOptions> = {}): DeltaTable {
    return new DeltaTable(this.store, this.env, location, { ...this.options, ...options })
  }

  async created(options: Partial<TableOptions> = {}): Promise<DeltaTable> {
    const table = this.open(options)
    await table.create({ topicId }, 'create')
    return table
  }

  /** Writes the files of the change and commits it. */
  async commit(table: DeltaTable, change: TableChange): Promise<void> {
    for (const { path } of change.adds) await this.store.put(`${location}/${path}`, [new Uint8Array(1)])
    assert.equal((await table.commit(change)).kind, 'committed')
  }

  /** As a log store that writes without a condition. */
  async replace(version: number, commit: Partial<Commit> = {}): Promise<void> {
    const body = encodeCommit({ commitInfo: { timestamp: 1, operation: 'WRITE', engineInfo: 'Spark' }, ...commit })
    await this.store.put(deltaCommitKey(location, version), [body])
  }

  /** First and last offsets of the files of partition 0, as the store has them. */
  async ranges(): Promise<[number, number][]> {
    return (await this.open().load()).files(0).map(({ first, last }) => [first, last])
  }
}

function inWorld(name: string, body: (world: World) => Promise<void>): void {
  test(name, () => {
    const world = new World()
    return world.env.run(body(world))
  })
}

inWorld('a replaced flush is committed again by the next one', async world => {
  const table = await world.created()
  await world.commit(table, flush(0, 0, 5, 'a'))
  await world.commit(table, flush(0, 5, 9, 'b'))
  await world.env.clock.sleep(2000)
  await world.replace(1, { adds: [addOf(1, 0, 0, 'theirs')] })
  await world.commit(table, flush(0, 9, 12, 'c'))
  assert.deepEqual(await world.ranges(), [
    [0, 4],
    [5, 8],
    [9, 11],
  ])
  assert.equal(table.snapshot.files(1).length, 1, 'what the other writer added is known')
  assert.ok(world.warnings.some(message => message.includes('commit 1 was replaced by Spark')))
})

inWorld('a table at rest looks back until nobody can replace its commits any more, and then costs nothing', async world => {
  const table = await world.created()
  await world.commit(table, flush(0, 0, 5, 'a'))
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  await world.env.clock.sleep(REPLACEABLE_MS - 3000)
  await world.replace(1)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [[0, 4]])
  assert.equal(table.recentCommits.length, 1, 'the new commit can be replaced, too')
  await world.env.clock.sleep(REPLACEABLE_MS)
  await table.checkRecentCommits()
  assert.equal(table.recentCommits.length, 0)
  world.requests = 0
  await table.checkRecentCommits()
  assert.equal(world.requests, 0)
})

inWorld('a replaced flush whose file was merged since is not added a second time', async world => {
  const table = await world.created()
  const [a, b] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b')]
  await world.commit(table, a)
  await world.commit(table, b)
  const merge: TableChange = {
    commitId: 'merge',
    operation: 'OPTIMIZE',
    adds: [addOf(0, 0, 8, 'merged', false)],
    removes: [...a.adds, ...b.adds].map(add => removeOf(add)),
    txns: [],
  }
  await world.commit(table, merge)
  await world.replace(2)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [[0, 8]])
  assert.equal((await world.open().load()).txn(`bayou/${topicId}/0`), 9)
  // The merge itself: its inputs are back, and go again.
  await world.replace(3)
  await world.env.clock.sleep(REPLACEABLE_MS)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [[0, 8]])
})

inWorld('a merge that was replaced by one of the same files is given up', async world => {
  const table = await world.created()
  const a = flush(0, 0, 5, 'a')
  await world.commit(table, a)
  await world.commit(table, {
    commitId: 'merge',
    operation: 'OPTIMIZE',
    adds: [addOf(0, 0, 4, 'ours', false)],
    removes: a.adds.map(add => removeOf(add)),
    txns: [],
  })
  await world.replace(2, { removes: a.adds.map(add => removeOf(add)), adds: [addOf(0, 0, 4, 'theirs', false)] })
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(
    table.snapshot.files(0).map(({ path }) => path.includes('theirs')),
    [true],
  )
  assert.deepEqual(await world.ranges(), [[0, 4]])
})

inWorld('a commit that was replaced by one that suspends the table is readable, and is committed when that is taken back', async world => {
  const table = await world.created()
  await world.commit(table, flush(0, 0, 5, 'a'))
  const { metadata } = table.snapshot
  const constraint = { ...metadata, configuration: { ...metadata.configuration, 'delta.constraints.positive': 'offset >= 0' } }
  await world.replace(1, { metadata: constraint })
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.equal(table.snapshot.files(0).length, 1)
  assert.notEqual(table.suspended, null)
  assert.deepEqual(await world.ranges(), [])
  await world.replace(2, { metadata })
  await table.poll()
  assert.deepEqual(await world.ranges(), [[0, 4]])
})

inWorld('files of a replaced commit that are gone are written again, or left out with a loud word', async world => {
  const written: string[] = []
  const restoreFile = async (path: string): Promise<boolean> => {
    if (path.includes('partition=1')) return false
    written.push(path)
    await world.store.put(`${location}/${path}`, [new Uint8Array(1)])
    return true
  }
  const table = await world.created({ owner: { restoreFile } })
  const [a, b] = [flush(0, 0, 5, 'a'), flush(1, 0, 5, 'b')]
  await world.commit(table, a)
  await world.commit(table, b)
  await world.store.delete([...a.adds, ...b.adds].map(({ path }) => `${location}/${path}`))
  await world.replace(1)
  await world.replace(2)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(written, [a.adds[0]!.path])
  assert.deepEqual(await world.ranges(), [[0, 4]])
  assert.equal(table.snapshot.files(1).length, 0)
  assert.ok(world.warnings.some(message => message.startsWith('records are lost')))
})

inWorld('a successor knows of the replaced commits of a broker that died: from the copies, and the last one from the log', async world => {
  const kept: CommitCopy[] = []
  const table = await world.created({ owner: { keepCopies: async copies => void kept.push(...copies) } })
  await world.commit(table, flush(0, 0, 5, 'a'))
  await world.commit(table, flush(0, 5, 9, 'b'))
  await world.commit(table, flush(0, 9, 12, 'c'))
  assert.deepEqual(
    kept.map(({ commitId }) => commitId),
    ['a', 'b'],
  )
  await world.replace(1)
  const successor = world.open()
  successor.recent.adopt(kept)
  await successor.load()
  assert.deepEqual(await world.ranges(), [
    [0, 4],
    [5, 8],
    [9, 11],
  ])
  await world.replace(3)
  await world.env.clock.sleep(2000)
  await successor.checkRecentCommits()
  assert.equal((await world.ranges()).length, 3)
})

inWorld('commits to a log that was deleted are not made again in the new log, but its own are', async world => {
  const kept: CommitCopy[] = []
  const options: Partial<TableOptions> = { owner: { keepCopies: async copies => void kept.push(...copies) } }
  const table = await world.created(options)
  for (let i = 0; i < 4; i++) await world.commit(table, flush(0, 5 * i, 5 * i + 5, `old${i}`))
  await world.store.delete((await world.store.list(`${location}/`)).map(({ key }) => key))
  const second = world.open(options)
  second.recent.adopt(kept)
  await second.create({ topicId }, 'again')
  await world.commit(second, flush(0, 0, 2, 'a'))
  await world.commit(second, flush(0, 2, 4, 'b'))
  await world.replace(1)
  const third = world.open()
  third.recent.adopt(kept)
  await third.load()
  await world.commit(third, flush(0, 4, 20, 'c'))
  assert.deepEqual(await world.ranges(), [
    [0, 1],
    [2, 3],
    [4, 19],
  ])
})

inWorld('of two brokers that repeat a commit, the slower one watches what the other has written', async world => {
  const first = await world.created()
  await world.commit(first, flush(0, 0, 5, 'a'))
  // Its writes take longer, so that it finds the version taken.
  const slow = new Proxy(world.store, {
    get: (target, name) => {
      if (name !== 'putIfAbsent') return Reflect.get(target, name).bind(target) as unknown
      return async (...request: Parameters<MemoryStore['putIfAbsent']>) => {
        await world.env.clock.sleep(500)
        return await target.putIfAbsent(...request)
      }
    },
  })
  const second = new DeltaTable(slow, world.env, location, world.options)
  second.recent.adopt(first.recentCommits)
  await world.replace(1)
  await world.env.clock.sleep(2000)
  const loading = second.load()
  await world.env.clock.sleep(100)
  await first.checkRecentCommits()
  await loading
  assert.deepEqual(await world.ranges(), [[0, 4]])
  // The first broker is gone by now.
  await world.replace(2)
  await world.env.clock.sleep(2000)
  await second.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [[0, 4]])
})

inWorld('copies are durable before the next commit is written', async world => {
  let fails = true
  const table = await world.created({
    owner: {
      keepCopies: async () => {
        if (fails) throw new Error('the lane is over')
      },
    },
  })
  await world.commit(table, flush(0, 0, 5, 'a'))
  await assert.rejects(table.commit(flush(0, 5, 9, 'b')), /the lane is over/)
  assert.equal(await world.store.get(deltaCommitKey(location, 2)), null)
  fails = false
  await world.commit(table, flush(0, 5, 9, 'b'))
})

/** Merges files without a change of data. */
function merge(inputs: readonly AddFile[], first: number, last: number, name: string): TableChange {
  const removes = inputs.map(add => removeOf(add))
  return { commitId: name, operation: 'OPTIMIZE', adds: [addOf(0, first, last, name, false)], removes, txns: [] }
}

const actionsOf = ({ adds, removes }: TableChange): Partial<Commit> => ({ adds, removes })

inWorld('a merge of files that the winner of an earlier version has merged as well is undone', async world => {
  const table = await world.created()
  const [a, b, c] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c')]
  await world.commit(table, a)
  await world.commit(table, b)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  // Another program merges a and b, and overwrites version 3 with that after our flush, and before our merge, of which it knows nothing.
  await world.commit(table, c)
  await world.replace(3, actionsOf(merge([...a.adds, ...b.adds], 0, 8, 'theirs')))
  await world.commit(table, merge([...a.adds, ...b.adds, ...c.adds], 0, 11, 'ours'))
  assert.deepEqual(await world.ranges(), [
    [0, 11],
    [0, 8],
  ])
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [
    [0, 8],
    [9, 11],
  ])
  assert.equal((await world.open().load()).txn(`bayou/${topicId}/0`), 12)
})

inWorld('merges of void merges are undone with them, and what else they took is back', async world => {
  const table = await world.created()
  const [a, b, c, d] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c'), flush(0, 12, 15, 'd')]
  for (const change of [a, b]) await world.commit(table, change)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  const first = merge([...a.adds, ...b.adds], 0, 8, 'first')
  await world.commit(table, first)
  await world.replace(3, actionsOf(merge(a.adds, 0, 4, 'theirs')))
  await world.commit(table, c)
  await world.commit(table, d)
  await world.commit(table, merge([...first.adds, ...c.adds], 0, 11, 'second'))
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [
    [0, 4],
    [5, 8],
    [9, 11],
    [12, 14],
  ])
})

inWorld('a file of a second replaced commit comes back with its statistics when the merge that took it is undone', async world => {
  const table = await world.created()
  const [a, b, c, d] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c'), flush(0, 12, 15, 'd')]
  for (const change of [a, b, c, d]) await world.commit(table, change)
  await world.commit(table, merge([...a.adds, ...b.adds, ...d.adds], 0, 14, 'ours'))
  await world.replace(3)
  await world.replace(4, actionsOf(merge(a.adds, 0, 4, 'theirs')))
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [
    [0, 4],
    [5, 8],
    [9, 11],
    [12, 14],
  ])
})

inWorld('of two replaced commits, the second is a merge that another program has made as well: no row is there twice', async world => {
  const table = await world.created()
  const [a, b, c, d] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c'), flush(0, 12, 15, 'd')]
  for (const change of [a, b, c, d]) await world.commit(table, change)
  const first = merge([...a.adds, ...b.adds], 0, 8, 'first')
  await world.commit(table, first)
  await world.commit(table, merge([...first.adds, ...c.adds], 0, 11, 'second'))
  await world.replace(4)
  await world.replace(5, actionsOf(merge([...a.adds, ...b.adds, ...c.adds], 0, 11, 'theirs')))
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [
    [0, 11],
    [12, 14],
  ])
  assert.ok(table.snapshot.files(0)[0]!.path.includes('theirs'))
})

inWorld('a merge that was undone and is replaced after that is not made again', async world => {
  const table = await world.created()
  const [a, b, c, d] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c'), flush(0, 12, 15, 'd')]
  for (const change of [a, b, c, d]) await world.commit(table, change)
  await world.commit(table, merge([...a.adds, ...b.adds, ...c.adds], 0, 11, 'ours'))
  await world.replace(4, actionsOf(merge([...a.adds, ...b.adds], 0, 8, 'theirs')))
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  const ranges = [
    [0, 8],
    [9, 11],
    [12, 14],
  ]
  assert.deepEqual(await world.ranges(), ranges)
  await world.replace(5)
  await world.env.clock.sleep(REPLACEABLE_MS)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), ranges)
})

inWorld('a process that finds a merge repeated after its result was merged loses no rows', async world => {
  const copies: CommitCopy[] = []
  const table = await world.created({ owner: { keepCopies: async some => void copies.push(...some) } })
  const [a, b, c] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c')]
  for (const change of [a, b]) await world.commit(table, change)
  const first = merge([...a.adds, ...b.adds], 0, 8, 'first')
  await world.commit(table, first)
  await world.commit(table, c)
  await world.commit(table, merge([...first.adds, ...c.adds], 0, 11, 'second'))
  await world.replace(3)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  assert.deepEqual(await world.ranges(), [[0, 11]])
  const next = world.open()
  next.recent.adopt(copies)
  await next.load()
  assert.deepEqual(await world.ranges(), [[0, 11]])
})

inWorld('a process that finds a repeated commit in the log does not undo what was merged from it', async world => {
  const copies: CommitCopy[] = []
  const table = await world.created({ owner: { keepCopies: async some => void copies.push(...some) } })
  const [a, b, c] = [flush(0, 0, 5, 'a'), flush(0, 5, 9, 'b'), flush(0, 9, 12, 'c')]
  for (const change of [a, b]) await world.commit(table, change)
  const first = merge([...a.adds, ...b.adds], 0, 8, 'first')
  await world.commit(table, first)
  await world.commit(table, c)
  await world.replace(3)
  await world.env.clock.sleep(2000)
  await table.checkRecentCommits()
  await world.commit(table, merge([...first.adds, ...c.adds], 0, 11, 'second'))
  const next = world.open()
  next.recent.adopt(copies)
  await next.load()
  assert.deepEqual(await world.ranges(), [[0, 11]])
})

for (const hasRecords of [false, true]) {
  const when = hasRecords ? 'after the first flush' : 'before the first flush'
  inWorld(`a table that another program replaces by its own ${when} is restored`, async world => {
    const table = await world.created()
    assert.equal(table.recentCommits.length, 0, 'a new table is in no checkpoint of the lane')
    const { metadata, protocol } = table.snapshot
    if (hasRecords) await world.commit(table, flush(0, 0, 5, 'a'))
    const schemaString = '{"type":"struct","fields":[{"name":"x","type":"long","nullable":true,"metadata":{}}]}'
    const theirs = { ...metadata, id: 'theirs', name: 'theirs', schemaString, partitionColumns: [], configuration: {} }
    const add = { path: 'part-0.parquet', partitionValues: {}, size: 1, modificationTime: 1, dataChange: true }
    await world.replace(0, { protocol, metadata: theirs, adds: [add] })
    await world.env.clock.sleep(2000)
    await world.commit(table, hasRecords ? flush(0, 5, 9, 'b') : flush(0, 0, 9, 'b'))
    const seen = await world.open().load()
    assert.equal(seen.metadata.schemaString, metadata.schemaString)
    assert.equal(seen.metadata.id, metadata.id)
    assert.deepEqual(
      seen.files(0).map(({ first, last }) => [first, last]),
      hasRecords
        ? [
            [0, 4],
            [5, 8],
          ]
        : [[0, 8]],
    )
    assert.equal(seen.fileCount, hasRecords ? 2 : 1)
    assert.ok(world.warnings.some(message => message.includes('replaced the table of a topic')))
  })
}
