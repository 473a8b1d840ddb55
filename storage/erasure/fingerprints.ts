/** Stores fingerprints (keyed hashes) of erased keys and records, so that a restore can find them even if their offsets differ (ADR 27). */
import { appendedAppId } from '../delta/app-ids.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { identityOf } from '../current/debezium/database-keys.ts'
import { keyFingerprint, keyPrefix, keyRules } from './keyed-hashes.ts'
import type { KeyRuleName } from './keyed-hashes.ts'
import { countOf, intersection, positionsBetween } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { fingerprintsKey, fingerprintsPrefix } from '../paths.ts'
import { eachInSteps, runInSlices } from '../tasks/time-slices.ts'
import type { TopicId } from '../types.ts'
import { encodeDocument, fieldsOf } from './documents.ts'
import type { ErasureName, ErasureOrder } from './documents.ts'
import { filesAt, searchFiles } from './search.ts'
import type { SearchDependencies } from './search.ts'

export interface Fingerprints {
  /** The key of the hashes. A topic's erasures share it as long as any of them has fingerprints, so that one search serves all. */
  readonly secret: string
  /** The fingerprints of the keys under every key rule (way of comparing keys), because the restored topic decides which rule applies. */
  readonly keys: Readonly<Record<KeyRuleName, readonly string[]>>
  readonly records: readonly string[]
}

/** What an erasure has selected in a version of its table. */
export interface Selected {
  readonly state: TableState
  readonly positions: Positions
  /** Absent if the erasure selects by a condition. */
  readonly keys?: readonly Uint8Array[] | undefined
}

/** Limited because the stored object is parsed in one turn of the event loop. */
export const RECORD_FINGERPRINTS_MAX = 100_000

/** The warning in the response and the receipt of an erasure whose fingerprints are omitted. */
export const OMITTED_GAP =
  `Rows that another program has appended, if an earlier backup is restored: a condition leaves fingerprints of at most ${RECORD_FINGERPRINTS_MAX} ` +
  'records that may be such rows. Divide it into smaller erasures, or repeat it after a restore.'

export function omitsFingerprints(topicId: TopicId, { state, positions, keys }: Selected): boolean {
  return keys === undefined && countOf(mayBeAppended(topicId, state, positions)) > RECORD_FINGERPRINTS_MAX
}

/**
 * Writes the fingerprints of an erasure, if it needs any. Returns the value for the field `fingerprints` of its `ErasureOrder`. Throws
 * StoreError, FileGoneError, and the errors of files that cannot be read.
 */
export async function leaveFingerprints(
  name: ErasureName,
  selected: Selected,
  deps: SearchDependencies & { readonly env: Env },
): Promise<NonNullable<ErasureOrder['fingerprints']>> {
  const { store, env } = deps
  const { state, positions, keys } = selected
  const movable = keys === undefined ? mayBeAppended(name.topicId, state, positions) : new Map()
  if (keys === undefined && movable.size === 0) return 'unneeded'
  if (omitsFingerprints(name.topicId, selected)) return 'omitted'
  const secret = (await secretOf(store, name.topicId)) ?? env.uuid()
  const byRule = { bytes: [] as string[], values: [] as string[], valuesWithIds: [] as string[] }
  const hashKey = (key: Uint8Array): void => {
    for (const [ruleName, rule] of Object.entries(keyRules))
      byRule[ruleName as KeyRuleName].push(keyFingerprint(keyPrefix(secret, rule), identityOf(Buffer.from(key), rule)))
  }
  await runInSlices(env.clock, eachInSteps(keys ?? [], hashKey))
  const found = await searchFiles({ ...state, files: filesAt(state, movable) }, { positions: movable, secret }, deps)
  const fingerprints: Fingerprints = { secret, keys: byRule, records: [...new Set(found.fingerprints)] }
  await store.put(fingerprintsKey(name), encodeDocument(fingerprints))
  return 'written'
}

/** Returns null if there are none. Throws StoreError. */
export function readFingerprints(store: ObjectStore, name: ErasureName): Promise<Fingerprints | null> {
  return fingerprintsAt(store, fingerprintsKey(name))
}

/**
 * Returns the positions that may hold rows appended by another program, which lie below the last hand-over. Only such rows can have other
 * offsets in a restored topic.
 */
function mayBeAppended(topicId: TopicId, { txns }: TableState, positions: Positions): Positions {
  const length = positions.keys().reduce((count, partition) => Math.max(count, partition + 1), 0)
  const ends = Array.from({ length }, (_, partition) => txns.get(appendedAppId(topicId, partition)) ?? 0)
  return intersection(positions, positionsBetween([], ends))
}

async function secretOf(store: ObjectStore, topicId: TopicId): Promise<string | undefined> {
  const [first] = await store.list(`${fingerprintsPrefix}${topicId}.`, { limit: 1 })
  return first && (await fingerprintsAt(store, first.key))?.secret
}

async function fingerprintsAt(store: ObjectStore, key: string): Promise<Fingerprints | null> {
  const bytes = await provingAbsence(store).get(key)
  if (bytes === null) return null
  const fields = fieldsOf(bytes, key)
  const keys = fields.object('keys')
  return {
    secret: fields.string('secret'),
    keys: { bytes: keys.stringList('bytes'), values: keys.stringList('values'), valuesWithIds: keys.stringList('valuesWithIds') },
    records: fields.stringList('records'),
  }
}
