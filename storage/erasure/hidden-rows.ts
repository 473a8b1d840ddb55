/**
 * The Parquet jobs of `deletes.ts`. The first lists erased records with their keys, and the second looks for rows of these keys that stay.
 * The list travels between them as JSON text, so that the main thread does not handle its entries.
 */
import { ChangeEvents } from '../current/debezium/change-events.ts'
import type { EnvelopePath } from '../current/debezium/change-events.ts'
import { hasSchemaId, hasSignOfDatabase, identityOf, keyAt } from '../current/debezium/database-keys.ts'
import { withFirstId } from '../current/key-ids.ts'
import type { KeyIds } from '../current/table-format.ts'
import type { RangeReader } from '../parquet/byte-source.ts'
import { everyRow, openFile } from '../parquet/ordered-rows.ts'
import { hasPosition, positionsOf } from '../parquet/positions.ts'
import type { Positions, Run } from '../parquet/positions.ts'
import { isTombstone, offsetAt, partitionAt, timestampMsAt } from '../parquet/row-view.ts'
import type { RowView } from '../parquet/row-view.ts'
import { everyRecord } from './find-rows.ts'
import { keyRules, nameOfRule } from './keyed-hashes.ts'
import type { KeyRuleName } from './keyed-hashes.ts'

interface Search {
  /** The erased records. */
  readonly positions: Positions
  /** The partition of all rows, if the file has no partition column. */
  readonly partition: number | null
  readonly keyIds?: KeyIds | undefined
}

export interface ListOptions extends Search {
  readonly envelopes: readonly EnvelopePath[]
  /** Which records that delete nothing are listed too. `changes`: those of a database. */
  readonly writes: 'none' | 'changes' | 'all'
  /** The list has at most `limit` records, after the first `skip`. */
  readonly skip: number
  readonly limit: number
}

export interface HiddenOptions extends Search {
  readonly lists: readonly string[]
  /** Whether `older` is collected. It can have many rows for each listed record. */
  readonly withOlder: boolean
}

export interface HiddenInFile {
  /** The rows that stay before a listed record of their key. */
  readonly older: Positions
  /** The listed tombstones, delete events of a database, and other records whose key has an older row that stays. */
  readonly tombstones: Positions
  readonly events: Positions
  readonly writes: Positions
  /** The listed records after which a record of their key stays; for a delete, in its partition. */
  readonly followed: Positions
}

type Listed = readonly [rule: KeyRuleName, identity: string, partition: number, offset: number, timeMs: number, kind: Kind]
type Kind = 'tombstone' | 'event' | 'write'

/** One key in one partition: its last listed record, and the bounds of its rows that stay. */
class History {
  lastListed = -1
  listedMs = -Infinity
  first = Infinity
  last = -1
  oldestMs = Infinity
  newestMs = -Infinity
}

const columns = new Set(['partition', 'offset', 'timestamp', 'key'] as const)

/** Throws ParquetFormatError, UnsupportedColumnError, and the errors of the reader. */
export async function listErased(reader: RangeReader, options: ListOptions): Promise<{ readonly list: string; readonly count: number }> {
  const { positions, envelopes, writes, keyIds, skip, limit } = options
  const listed: Listed[] = []
  let seen = 0
  let last: { readonly view: RowView; readonly events: ChangeEvents } | undefined
  await everyRecord(await openFile(reader), true, (view, row) => {
    const partition = partitionAt(view, row) ?? options.partition ?? -1
    const offset = offsetAt(view, row) ?? -1
    const key = listed.length < limit && hasPosition(positions, partition, offset) ? keyAt(view, row) : null
    if (key === null) return
    if (last?.view !== view) last = { view, events: new ChangeEvents(view, envelopes) }
    const event = last.events.at(row)
    const isDatabase = envelopes.length > 0 || event !== undefined || hasSignOfDatabase(view, row)
    const isDelete = event === undefined ? isDatabase && last.events.hasNullPayload(row) : event.kind === 'delete'
    const kind = isTombstone(view, row) ? 'tombstone' : isDelete ? 'event' : 'write'
    if ((kind === 'write' && writes !== 'all' && !(writes === 'changes' && isDatabase)) || seen++ < skip) return
    const rule = nameOfRule({ isDatabase, keysHaveIds: hasSchemaId(key, view, row) })
    listed.push([rule, identityOf(withFirstId(key, keyIds), keyRules[rule]), partition, offset, timestampMsAt(view, row), kind])
  })
  return { list: JSON.stringify(listed), count: listed.length }
}

/** As in the current state, offsets order a partition, and timestamps order the records of different ones. Throws as `listErased`. */
export async function findHidden(
  reader: RangeReader,
  { lists, positions, withOlder, keyIds, partition: ofFile }: HiddenOptions,
): Promise<HiddenInFile> {
  const listed = lists.flatMap(list => JSON.parse(list) as Listed[])
  const rules = new Set(listed.map(([rule]) => rule))
  const keys = new Map(listed.map(([rule, identity]) => [`${rule} ${identity}`, new Map<number, History>()]))
  const historyOf = (rule: KeyRuleName, identity: string, partition: number): History | undefined => {
    const partitions = keys.get(`${rule} ${identity}`)
    if (partitions?.has(partition) === false) partitions.set(partition, new History())
    return partitions?.get(partition)
  }
  for (const [rule, identity, partition, offset, timeMs] of listed) {
    const history = historyOf(rule, identity, partition)!
    history.lastListed = Math.max(history.lastListed, offset)
    history.listedMs = Math.max(history.listedMs, timeMs)
  }
  const older: Run[] = []
  await everyRow(await openFile(reader), columns, (view, row) => {
    const partition = partitionAt(view, row) ?? ofFile
    const offset = offsetAt(view, row)
    const key = keyAt(view, row)
    if (key === null || partition === null || offset === null || hasPosition(positions, partition, offset)) return
    for (const rule of rules) {
      const identity = identityOf(withFirstId(key, keyIds), keyRules[rule])
      const history = historyOf(rule, identity, partition)
      if (history === undefined) continue
      const timeMs = timestampMsAt(view, row)
      history.first = Math.min(history.first, offset)
      history.last = Math.max(history.last, offset)
      history.oldestMs = Math.min(history.oldestMs, timeMs)
      history.newestMs = Math.max(history.newestMs, timeMs)
      const precedes = (other: History): boolean => (other === history ? offset < other.lastListed : timeMs <= other.listedMs)
      if (withOlder && keys.get(`${rule} ${identity}`)!.values().some(precedes)) older.push({ partition, first: offset, last: offset })
    }
  })
  const hides = ([rule, identity, partition, offset, timeMs]: Listed): boolean =>
    Array.from(keys.get(`${rule} ${identity}`)!).some(([other, { first, oldestMs }]) =>
      other === partition ? first < offset : oldestMs <= timeMs,
    )
  const isFollowed = ([rule, identity, partition, offset, timeMs, kind]: Listed): boolean =>
    Array.from(keys.get(`${rule} ${identity}`)!).some(([other, { last, newestMs }]) =>
      other === partition ? last > offset : kind === 'write' && newestMs > timeMs,
    )
  const those = (kind: Kind | null, test: (one: Listed) => boolean): Positions =>
    positionsOf(
      listed.filter(one => one[5] === (kind ?? one[5]) && test(one)).map(([, , partition, first]) => ({ partition, first, last: first })),
    )
  return {
    older: positionsOf(older),
    tombstones: those('tombstone', hides),
    events: those('event', hides),
    writes: those('write', hides),
    followed: those(null, isFollowed),
  }
}
