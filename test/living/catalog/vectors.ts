/** Deletes rows by a deletion vector, as Spark does, on any store. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { deletionVectorKey } from '../../../storage/delta/deletion-vector.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../../storage/delta/load.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { deletionVectorFile, deletionVectorOf } from '../../storage/delta/support.ts'
import { realClock } from '../../support/env.ts'

const features = ['deletionVectors']
const protocol = { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: features, writerFeatures: features }

/** Deletes the first row of the newest file that has no vector. Returns the version of the commit. */
export async function deleteByVector(store: ObjectStore, location: string): Promise<number> {
  for (;;) {
    const { snapshot } = await loadTable(store, realClock, location, new InlineCheckpointEngine())
    const file = [...snapshot.allFiles()]
      .filter(({ deletionVector, records }) => deletionVector === null && (records ?? 0) > 0)
      .toSorted((a, b) => a.modifiedMs - b.modifiedMs)
      .at(-1)
    assert.ok(file !== undefined, 'all files have vectors')
    const { path, objectBytes: size, partitionValues, records } = file
    const data = deletionVectorOf([0])
    const pathOrInlineDv = Array.from({ length: 20 }, () => randomInt(10)).join('')
    const deletionVector = { storageType: 'u', pathOrInlineDv, offset: 1, sizeInBytes: data.length, cardinality: 1 }
    await store.put(deletionVectorKey(location, deletionVector)!, [deletionVectorFile(data)])
    const stats = JSON.stringify({ numRecords: records })
    const commit = encodeCommit({
      commitInfo: { operation: 'DELETE' },
      ...(snapshot.protocol.minReaderVersion < 3 && { protocol }),
      removes: [{ path, dataChange: true, deletionTimestamp: Date.now() }],
      adds: [{ path, size, partitionValues, modificationTime: Date.now(), dataChange: true, stats, deletionVector }],
    })
    if ((await store.putIfAbsent(deltaCommitKey(location, snapshot.version + 1), [commit])).kind === 'created') return snapshot.version + 1
  }
}
