/** Files that several partitions share, as a snapshot shows them and as they are chosen for merging. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AddFile } from '../../../storage/delta/actions.ts'
import { planArrangement, planMerge, quietTable } from '../../../storage/delta/merge-plan.ts'
import { tableProtocol, topicMetadata } from '../../../storage/delta/schema.ts'
import { Snapshot } from '../../../storage/delta/snapshot.ts'
import type { TableFile } from '../../../storage/delta/snapshot.ts'
import { encodeStats } from '../../../storage/delta/stats.ts'
import { encodeSlices, slicesKey } from '../../../storage/parquet/file-slices.ts'
import type { FileSlice } from '../../../storage/parquet/file-slices.ts'
import { sharedFilePath } from '../../../storage/paths.ts'
import { sharedLayout } from '../../../storage/table-layout.ts'
import { topicId } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const MB = 1024 * 1024
const empty = { adds: [], removes: [], txns: [], sidecars: [] }
let files = 0

function sliceOf(partition: number, firstOffset: number, rows = 10): FileSlice {
  const timestamps = { minMs: 1000 + partition, maxMs: 2000 + partition }
  return { partition, rows, firstOffset, lastOffset: firstOffset + rows - 1, payloadBytes: rows * 100, nullValues: 0, timestamps }
}

function addOf(slices: readonly FileSlice[], size = 1000, told: readonly FileSlice[] = slices): AddFile {
  const stats = encodeStats({
    numRecords: slices.reduce((sum, { rows }) => sum + rows, 0),
    minOffset: Math.min(...slices.map(({ firstOffset }) => firstOffset)),
    maxOffset: Math.max(...slices.map(({ lastOffset }) => lastOffset)),
    partitions: { min: slices[0]!.partition, max: slices.at(-1)!.partition },
  })
  const path = sharedFilePath(String(files++).padStart(22, 'x'))
  return {
    path,
    partitionValues: {},
    size,
    modificationTime: files,
    dataChange: true,
    stats,
    ...(told.length > 0 && { tags: { [slicesKey]: encodeSlices(told) } }),
  }
}

function snapshotOf(adds: readonly AddFile[]): Snapshot {
  const snapshot = new Snapshot()
  snapshot.apply(0, { ...empty, protocol: tableProtocol, metadata: topicMetadata({ topicId, layout: sharedLayout }, 1) })
  snapshot.apply(1, { ...empty, adds })
  return snapshot
}

test('each partition has its own part of a shared file, and all of them go with it', () => {
  const shared = addOf([sliceOf(0, 100), sliceOf(3, 7, 30)])
  const own = addOf([sliceOf(3, 37)])
  const snapshot = snapshotOf([shared, own])
  assert.deepEqual(
    snapshot.files(3).map(({ first, last, records, isShared }) => [first, last, records, isShared]),
    [
      [7, 36, 30, true],
      [37, 46, 10, false],
    ],
  )
  assert.deepEqual(
    snapshot.files(0).map(({ bytes, objectBytes, maxTimestampMs }) => [bytes, objectBytes, maxTimestampMs]),
    [[250, 1000, 2000]],
  )
  assert.deepEqual([snapshot.fileCount, snapshot.bytes, snapshot.greatestOwnOffset(0)], [2, 2000, 109])
  snapshot.apply(2, { ...empty, removes: [{ path: shared.path, dataChange: false }] })
  assert.deepEqual([snapshot.partitions(), snapshot.files(3).length, snapshot.bytes], [[3], 1, 1000])
})

for (const [small, large] of [
  [[0], [0]],
  [[0], [0, 1]],
  [[0, 1], [1]],
  [
    [0, 1],
    [0, 1],
  ],
  [
    [0, 1],
    [2, 3],
  ],
] as const)
  test(`small files of the partitions ${small.join()} are not merged across a large one that has any of them: ${large.join()}`, () => {
    const fileAt = (at: number, partitions: readonly number[], size?: number): AddFile =>
      addOf(
        partitions.map(one => sliceOf(one, 10 * at)),
        size,
      )
    const adds = Array.from({ length: 8 }, (_, at) => (at === 2 ? fileAt(at, large, 100 * MB) : fileAt(at, small)))
    const snapshot = snapshotOf(adds)
    const mergedPaths = (): string[] | undefined =>
      (small.length === 1 ? planMerge(snapshot, 0, quietTable) : planArrangement(snapshot, quietTable))?.files.map(({ path }) => path)
    const paths = adds.map(({ path }) => path)
    assert.deepEqual(mergedPaths(), large[0] === 2 ? paths.toSpliced(2, 1) : paths.slice(3))
    snapshot.apply(2, { ...empty, removes: [{ path: paths[2]!, dataChange: true }] })
    assert.deepEqual(mergedPaths(), paths.toSpliced(2, 1))
  })

test('a shared file without slices may hold any offset until it was looked at', () => {
  const slices = [sliceOf(2, 0), sliceOf(5, 50)]
  const bare = addOf(slices, 1000, [])
  const wrong = addOf(slices, 1000, slices.slice(1))
  const snapshot = snapshotOf([bare, wrong])
  assert.deepEqual(
    [1, 2, 4, 6].map(partition => snapshot.unlocated(partition).length),
    [0, 2, 2, 0],
  )
  for (const { path } of snapshot.unlocated()) snapshot.provideRange(path, { kind: 'known', first: 0, last: 59 }, { slices })
  assert.deepEqual([snapshot.unlocated().length, snapshot.files(4).length, snapshot.files(5)[0]!.first], [0, 0, 50])
  const anew = snapshotOf([bare])
  anew.provideFrom(snapshot)
  assert.equal(anew.filesForOffset(5, 55).covering.length, 1, 'what was found in a file is not forgotten')
})

test('shared files grow, and then become files of ever smaller blocks of partitions', () => {
  const every = Array.from({ length: 300 }, (_, partition) => partition)
  const filesOf = (count: number, partitions: readonly number[], size: number): AddFile[] =>
    Array.from({ length: count }, (_, i) =>
      addOf(
        partitions.map(partition => sliceOf(partition, i * 10)),
        size,
      ),
    )
  const planOf = (adds: readonly AddFile[]) => {
    const plan = planArrangement(snapshotOf(adds))
    return plan === null ? null : [plan.files.length, plan.blockPartitions]
  }
  assert.equal(planOf(filesOf(20, every, 10_000)), null, 'too few')
  assert.deepEqual(planOf(filesOf(40, every, 10_000)), [40, Infinity])
  assert.deepEqual(planOf(filesOf(40, every, MB)), [40, 256], 'partitions 0 to 255, and the others')
  assert.deepEqual(planOf(filesOf(2, every.slice(0, 256), 20 * MB)), [2, 16], 'these would never become eight times as large')
  assert.deepEqual(planOf(filesOf(40, [32, 47], MB)), [40, 1])
  assert.equal(planOf([...filesOf(20, [0, 1], 10_000), ...filesOf(20, [16, 17], 10_000)]), null, 'files of different blocks stay apart')
  const own = snapshotOf([...filesOf(40, [7], 10_000), ...filesOf(3, [7, 8], 10_000)])
  assert.deepEqual([planArrangement(own), planMerge(own, 7)?.files.length], [null, 40])
})

test('every look-up sees the slices of all live files, whatever was added, removed and looked up before', async () => {
  const partitionOf = fc.nat(4)
  const slicesOf = fc
    .uniqueArray(fc.tuple(partitionOf, fc.nat(60), fc.integer({ min: 1, max: 20 })), { minLength: 1, selector: ([partition]) => partition })
    .map(all => all.toSorted(([a], [b]) => a - b).map(([partition, first, rows]) => sliceOf(partition, first, rows)))
  const lookUps = ['files', 'filesFrom', 'filesForOffset', 'greatest', 'partitions', 'unshared', 'slicesOf'] as const
  const step = fc.oneof(
    // 130 files are more than may stay packed.
    fc.record({ kind: fc.constant('add'), slices: slicesOf, count: fc.constantFrom(1, 1, 1, 1, 2, 130), isTold: fc.boolean() }),
    fc.record({ kind: fc.constantFrom('remove', 'add again'), pick: fc.nat() }),
    fc.record({ kind: fc.constantFrom(...lookUps), partition: partitionOf, offset: fc.nat(80), pick: fc.nat() }),
  )
  const shown = (found: Iterable<TableFile>): string[] =>
    Array.from(found, file => `${file.path} ${file.partition} ${file.first}-${file.last}`)
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
      const snapshot = snapshotOf([])
      const live: { add: AddFile; slices: readonly FileSlice[] }[] = []
      const put = (file: (typeof live)[number]): void => {
        snapshot.apply(snapshot.version + 1, { ...empty, adds: [file.add] })
        snapshot.provideRange(file.add.path, { kind: 'known', first: 0, last: 80 }, { slices: file.slices })
      }
      for (const next of steps) {
        if (next.kind === 'add') {
          for (let i = 0; i < next.count; i++) {
            live.push({ add: addOf(next.slices, 1000, next.isTold ? next.slices : []), slices: next.slices })
            put(live.at(-1)!)
          }
          continue
        }
        const picked = live[next.pick % live.length]
        if (!('partition' in next)) {
          if (picked === undefined) continue
          if (next.kind === 'add again') put(picked)
          else {
            live.splice(live.indexOf(picked), 1)
            snapshot.apply(snapshot.version + 1, { ...empty, removes: [{ path: picked.add.path, dataChange: false }] })
          }
          continue
        }
        const { partition, offset } = next
        const all = live.flatMap(({ add: { path }, slices }) => slices.map(slice => ({ ...slice, path, isShared: slices.length > 1 })))
        const own = all
          .filter(slice => slice.partition === partition)
          .sort((a, b) => a.firstOffset - b.firstOffset || (a.path < b.path ? -1 : 1))
        const where = (isWanted: (slice: (typeof all)[number]) => boolean, among = own): string[] =>
          among.filter(isWanted).map(slice => `${slice.path} ${slice.partition} ${slice.firstOffset}-${slice.lastOffset}`)
        switch (next.kind) {
          case 'files':
            assert.deepEqual(
              shown(snapshot.files(partition)),
              where(() => true),
            )
            break
          case 'filesFrom':
            assert.deepEqual(
              shown(snapshot.filesFrom(partition, offset)),
              where(slice => slice.lastOffset >= offset),
            )
            break
          case 'filesForOffset': {
            const { covering, next: after } = snapshot.filesForOffset(partition, offset)
            assert.deepEqual(
              shown(covering),
              where(slice => slice.firstOffset <= offset && slice.lastOffset >= offset),
            )
            assert.equal(shown(after === undefined ? [] : [after])[0], where(slice => slice.firstOffset > offset)[0])
            break
          }
          case 'greatest':
            assert.equal(snapshot.greatestOwnOffset(partition), Math.max(-1, ...own.map(({ lastOffset }) => lastOffset)))
            break
          case 'partitions':
            assert.deepEqual(new Set(snapshot.partitions()), new Set(all.map(slice => slice.partition)))
            break
          case 'unshared':
            assert.deepEqual(
              shown(snapshot.mergeCandidates(partition)),
              where(slice => !slice.isShared),
            )
            assert.ok(own.filter(({ isShared }) => !isShared).length < 2 || snapshot.partitionsToMerge().includes(partition))
            break
          case 'slicesOf': {
            if (picked === undefined || picked.slices.length === 1) break
            const file = snapshot.file(picked.add.path)!
            assert.deepEqual(snapshot.fileSlices(file), picked.slices)
            assert.deepEqual(snapshot.partitionSpan(file), { first: picked.slices[0]!.partition, last: picked.slices.at(-1)!.partition })
            assert.deepEqual(
              shown(snapshot.slicesOf(file)),
              where(slice => slice.path === file.path, all),
            )
          }
        }
      }
      assert.deepEqual([snapshot.fileCount, snapshot.bytes], [live.length, 1000 * live.length])
    }),
    { numRuns: 150 },
  )
})
