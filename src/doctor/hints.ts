/**
 * Finds damaged snapshots and other small objects that Bayou silently skips. No other object refers to them, so a missing one cannot be
 * detected.
 */
import { atOnce } from '../../storage/tasks/at-once.ts'
import { listAll } from '../../storage/backup/objects.ts'
import type { Env } from '../../storage/env.ts'
import { decodeSnapshot } from '../../storage/journal/state.ts'
import { damagedCheckpoints } from '../../storage/lane/checkpoint-store.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { backupNotePrefix, journalBasePrefix, journalSnapshotPrefix, schemaSnapshotPrefix } from '../../storage/paths.ts'
import { stateSnapshotPrefix, tablePlacesKey } from '../../storage/paths.ts'
import { decodeSnapshot as decodeSchemas } from '../../storage/schemas/snapshots.ts'
import { soundHeader } from '../internal-topics/snapshot.ts'
import type { Finding } from './finding.ts'

const OBJECTS_AT_ONCE = 8

interface Kind {
  readonly prefix: string
  /** Returns null or throws if the object is damaged. */
  readonly decode: (bytes: Uint8Array, env: Env) => unknown
  readonly cost: string
  /** Set if a repair must keep the object, because it has a meaning even when damaged. */
  readonly stays?: true
}

const json = (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes))
const slowerStart = 'No data is lost, but startup takes longer.'

const kinds: readonly Kind[] = [
  { prefix: journalSnapshotPrefix, decode: decodeSnapshot, cost: slowerStart },
  {
    prefix: journalBasePrefix,
    decode: decodeSnapshot,
    cost: 'This has no effect as long as another snapshot or base snapshot of the metadata journal is intact.',
    stays: true,
  },
  { prefix: schemaSnapshotPrefix, decode: (bytes, { clock }) => decodeSchemas(bytes, clock), cost: slowerStart },
  { prefix: stateSnapshotPrefix, decode: soundHeader, cost: slowerStart },
  { prefix: tablePlacesKey, decode: json, cost: 'Until a broker next starts, programs that read this file may not find some tables.' },
  { prefix: backupNotePrefix, decode: json, cost: 'Erasure receipts will not list that backup.', stays: true },
  { prefix: 'meta/erasures/', decode: json, cost: 'Restoring a backup may bring back the records that this erasure removed.', stays: true },
]

export interface HintCheck {
  readonly store: ObjectStore
  readonly env: Env
  readonly state: JournalState
  readonly withRepair: boolean
}

/** Reports the damaged objects. A repair deletes those that Bayou writes again. Throws StoreError. */
export async function checkHints({ store, env, state, withRepair }: HintCheck): Promise<Finding[]> {
  const findings: Finding[] = []
  const about = { id: 'store.object', severity: 'warning', subject: 'store' } as const
  for (const { prefix, decode, cost, stays } of kinds)
    await atOnce(OBJECTS_AT_ONCE, await listAll(store, prefix), async ({ key }) => {
      const bytes = await store.get(key)
      if (bytes === null || (await isIntact(() => decode(bytes, env)))) return
      if (withRepair && stays !== true) await store.delete([key])
      const advice =
        stays === true
          ? 'Restore the object from a backup if you have one.'
          : withRepair
            ? 'The damaged object was deleted.'
            : 'Add --repair to delete the damaged object.'
      findings.push({ ...about, message: `${key} is damaged. ${cost}`, advice })
    })
  for (const lane of state.incarnations.values())
    for (const key of await damagedCheckpoints(store, lane))
      findings.push({
        ...about,
        message: `${key} is damaged. This has no effect as long as another checkpoint of the same write-ahead log is intact.`,
        advice: null,
      })
  return findings
}

async function isIntact(decode: () => unknown): Promise<boolean> {
  try {
    return (await decode()) !== null
  } catch {
    return false
  }
}
