/**
 * Reads the records of one step of an upsert (a part of the backlog that fits into memory) from the files of a topic's table, as changes of
 * keys for its current-state table. Keys and tombstones are those of compaction, unless the records are the changes of a database.
 */
import { readFooter } from '../parquet/byte-source.ts'
import type { RangeReader } from '../parquet/byte-source.ts'
import { ChangeEvents, scalarAt } from './debezium/change-events.ts'
import type { ChangeEvent, EnvelopePath } from './debezium/change-events.ts'
import {
  NEW_KEY,
  OLD_KEY,
  hasSchemaId,
  hasSignOfDatabase,
  headerAt,
  identityOf,
  keyAt,
  keySchemaOf,
  valueIn,
} from './debezium/database-keys.ts'
import { DeclaredScales } from './debezium/declared-scales.ts'
import { DeletedRows } from '../parquet/deleted-rows.ts'
import { partitionRange, topicFooter } from '../parquet/format/footer.ts'
import type { ParquetFooter, RowGroup } from '../parquet/format/footer.ts'
import { KeyForms } from './debezium/key-forms.ts'
import { LargeLists } from './debezium/large-lists.ts'
import type { Size } from './debezium/large-lists.ts'
import { TIMESTAMP, newMoment, setMoment, tableOf } from './debezium/moments.ts'
import { hasPosition } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { RowForms } from './debezium/row-forms.ts'
import { RowGroupReader, spansOf } from '../parquet/row-group-reader.ts'
import { isTombstone, offsetAt, partitionAt } from '../parquet/row-view.ts'
import type { RowView } from '../parquet/row-view.ts'
import { SourceNotes } from './debezium/source-notes.ts'
import { SourceTables } from './debezium/source-tables.ts'
import { isInKeyStruct } from '../values/value-fields.ts'
import type { BacklogStep } from './backlog.ts'
import type { Change } from './change.ts'
import { KEY_IDS_MAX, idOfKey, withFirstId } from './key-ids.ts'
import type { SeenForms } from './source-schema.ts'
import { StepChanges } from './step-changes.ts'
import type { Facts, RowFlaw } from './table-format.ts'

export interface ChangeOptions extends Pick<BacklogStep, 'ranges' | 'isLast'> {
  readonly facts: Facts
  readonly envelopes: readonly EnvelopePath[]
  /** The columns of the database for which Debezium may send null in place of a large value. */
  readonly lists: readonly string[]
  /** The columns of the current-state table that come from the topic. */
  readonly columns: readonly string[]
  /** By partition: records below this offset are already upserted, and are read again only for their new columns. */
  readonly upserted: readonly (readonly [partition: number, below: number])[]
  /** The `Positions` of upserted records that are applied once more, because an erasure has removed the newer ones of their keys. */
  readonly revived?: readonly (readonly [partition: number, bounds: readonly number[]])[] | undefined
  readonly nowMs: number
}

/** `Change.place` says where the values of a change are: the index of a file times this, plus the position of a row in that file. */
export const FILE_PLACES = 2 ** 32

const COLUMNS: ReadonlySet<string> = new Set(['partition', 'offset', 'timestamp', 'key', 'value', 'headers'])
const noFlaws: readonly RowFlaw[] = []

export class ChangeReader {
  readonly changes = new StepChanges()
  /** What the records reveal about their keys, regardless of the stored facts. */
  readonly signs = { isDatabase: false, keysHaveIds: false }
  readonly scales = new DeclaredScales()
  readonly #options: ChangeOptions
  readonly #ranges: ReadonlyMap<number, readonly [number, number, number]>
  readonly #upserted: ReadonlyMap<number, number>
  readonly #revived: Positions
  readonly #columns: ReadonlySet<string>
  /** The list columns for which Debezium has sent its placeholder for an unchanged value. A null in them is a real null. */
  readonly #withPlaceholders: Set<string>
  readonly #source = new SourceNotes()
  /** For each tombstone, its index in `changes` and the schema of its key. */
  readonly #tombstones: [index: number, keySchema: number][] = []
  readonly #keyForms = new KeyForms()
  readonly #keyIds = new Set<number>()
  readonly #rowForms = new RowForms()

  constructor(options: ChangeOptions) {
    this.#options = options
    this.#ranges = new Map(options.ranges.map(range => [range[0], range]))
    this.#upserted = new Map(options.upserted)
    this.#revived = new Map(options.revived)
    this.#columns = new Set(options.columns)
    this.#withPlaceholders = new Set(options.facts.withPlaceholders)
  }

  /** `partition`: the file's partition if the table is partitioned, else -1. Throws ParquetFormatError and UnsupportedColumnError. */
  async read(file: RangeReader, index: number, partition: number): Promise<void> {
    const footer = await readFooter(file, topicFooter)
    const rows = footer.rowGroups.reduce((sum, group) => sum + group.rows, 0)
    const deleted = file.deletionVector === undefined ? null : new DeletedRows(file.deletionVector, rows)
    let groupStart = 0
    for (const group of footer.rowGroups) {
      const reader = new RowGroupReader(file, footer, group, { isNarrow: false, asStored: true })
      for (const span of this.#mayHaveRows(footer, group, partition) ? spansOf(group) : [])
        await reader.read(COLUMNS, span, true, (view, first) => this.#note(view, groupStart + first, { index, partition, deleted }))
      reader.drop()
      groupStart += group.rows
    }
  }

  seen(): SeenForms {
    return { keys: this.#keyForms.seen(), rows: this.#rowForms.seen(), keyIds: [...this.#keyIds] }
  }

  /**
   * Call after the last `read`. Returns the facts after these records, except those that follow from `seen` and from applying the changes
   * to their rows (`fold.ts`).
   */
  finish(): Facts {
    const { facts: known } = this.#options
    if (!known.isDatabase) return known
    const facts = { ...known, ...this.#source.after(known) }
    const tables = new SourceTables(facts)
    for (const [index, keySchema] of this.#tombstones) this.changes.setTable(index, tables.tableOfTombstone(keySchema))
    const truncates = facts.truncates.filter(truncate => !known.truncates.includes(truncate))
    const lostMs = known.lostBeforeMs ?? Infinity
    // A snapshot that begins with the oldest record may have lost its start.
    const isWhole = (id: number): boolean =>
      ((id === 0 ? facts : tables.get(id)!).snapshot?.timestampMs ?? -Infinity) > lostMs ||
      facts.truncates.some(truncate => truncate[TIMESTAMP]! >= lostMs && (id === 0 || [0, id].includes(tables.idOf(tableOf(truncate)))))
    const isNews = truncates.length > 0 || facts.snapshot?.position !== known.snapshot?.position
    const ids = tables.isRouted ? tables.all.map(({ id }) => tables.idOf(id)) : [0]
    const mixesTables = known.tables === undefined || known.mixesTables === true
    return {
      ...facts,
      withPlaceholders: this.#withPlaceholders.size === 0 ? undefined : [...this.#withPlaceholders],
      lostBeforeMs: isNews && ids.every(isWhole) ? undefined : known.lostBeforeMs,
      mixesTables: (mixesTables && !truncates.some(truncate => tableOf(truncate) === 0)) || undefined,
    }
  }

  #mayHaveRows(footer: ParquetFooter, group: RowGroup, partition: number): boolean {
    const partitions = partition >= 0 ? { min: partition, max: partition } : partitionRange(footer, group)
    if (partitions === null || partitions.min !== partitions.max || group.offsets === null) return true
    const range = this.#ranges.get(partitions.min)
    return range === undefined ? this.#options.isLast : group.offsets.max >= range[1] && group.offsets.min < range[2]
  }

  /** Adds the changes in the rows of `view` to `changes`. `first`: the position of the view's first row in its file. */
  #note(view: RowView, first: number, file: { index: number; partition: number; deleted: DeletedRows | null }): void {
    const { facts, envelopes, isLast, nowMs } = this.#options
    const isFlat = facts.shape === 'flattened'
    const open = isFlat || facts.shape === 'envelopes' ? this.#options.lists.filter(name => !facts.withPlaceholders?.includes(name)) : []
    const [events, lists] = [new ChangeEvents(view, envelopes), new LargeLists(view, open, isFlat)]
    for (let row = 0; row < view.rows; row++) {
      const offset = offsetAt(view, row) ?? -1
      const partition = file.partition >= 0 ? file.partition : (partitionAt(view, row) ?? -1)
      const range = this.#ranges.get(partition)
      const isInStep = range === undefined ? isLast && offset >= 0 && partition >= 0 : offset >= range[1] && offset < range[2]
      if (!isInStep || file.deleted?.has(first + row) === true) continue
      const key = keyAt(view, row)
      const found = events.at(row)
      this.signs.isDatabase ||= found !== undefined || hasSignOfDatabase(view, row)
      this.signs.keysHaveIds ||= key !== null && hasSchemaId(key, view, row)
      const id = key === null || facts.isDatabase || this.#keyIds.size === KEY_IDS_MAX ? -1 : idOfKey(key)
      if (id > 0 && (facts.keyIds ?? facts.comparedKeyIds)?.[id] === undefined) this.#keyIds.add(id)
      const event = facts.isDatabase ? found : undefined
      const moment = setMoment(newMoment(), view, { row, partition, offset }, event)
      const origin = offset < (this.#upserted.get(partition) ?? 0) && !hasPosition(this.#revived, partition, offset) ? 'again' : 'new'
      if (event !== undefined && origin === 'new')
        this.#source.note(event, moment, key, key === null ? 0 : keySchemaOf(key, facts.keysHaveIds), view, row)
      else if (event !== undefined && event.kind !== 'truncate') this.#source.noteTable(event.table, moment)
      if (key === null || event?.kind === 'truncate') continue
      const isDelete = event === undefined ? facts.isDatabase && events.hasNullPayload(row) : event.kind === 'delete'
      const kind = isDelete ? 'delete' : event === undefined && isTombstone(view, row) ? 'tombstone' : 'row'
      if (facts.isDatabase && event === undefined && kind === 'row' && events.isNoChange(row)) continue
      if (facts.isDatabase && kind === 'tombstone') this.#tombstones.push([this.changes.count, keySchemaOf(key, facts.keysHaveIds)])
      if (facts.isDatabase && origin === 'new') {
        this.#keyForms.note(key, view, row, moment[TIMESTAMP]!)
        if (kind === 'row') this.#rowForms.note(view, row, moment)
      }
      const link = facts.isDatabase ? linkAt(view, row, kind, event) : null
      let flaws = kind === 'row' ? this.#flawsAt(view, row, events, event) : noFlaws
      if (flaws.length > 0) for (const name of open) if (flaws.includes(`left:${name}`)) this.#withPlaceholders.add(name)
      if (kind === 'row') flaws = withLists(flaws, lists.largeAt(row, event), lists.nullAt(row, event, link !== null))
      // The stored row may have the value that the message left out, which cannot be carried over into a value stored as bytes.
      if (origin === 'again' && facts.shape === 'records' && flaws.some(flaw => flaw.startsWith('bytes:'))) continue
      const place = kind === 'row' ? file.index * FILE_PLACES + first + row : -1
      const [isInsert, isOfSnapshot] = [event?.isInsert === true, event?.isOfSnapshot === true]
      const change: Change = { place, moment, kind, origin, isInsert, isOfSnapshot, flaws, link, seenMs: nowMs, previous: undefined }
      this.changes.add(identityOf(withFirstId(key, facts.keyIds), facts), change)
    }
    this.#rowForms.endView()
  }

  #flawsAt(view: RowView, row: number, events: ChangeEvents, event: ChangeEvent | undefined): readonly RowFlaw[] {
    const { columns, facts } = this.#options
    // Flattened changes may have no other sign of their origin than the placeholder.
    if (!facts.isDatabase) return leftFlaws(events.leftOutColumnsAt(row))
    if (facts.shape === 'documents' && event?.lacksRow === true) return ['patch', ...columns.map(name => `left:${name}` as const)]
    if (event !== undefined && events.lacksRowAt(row, event)) return ['patch']
    const [leftOut, schema] = [events.leftOutAt(row), this.scales.at(view, row)]
    if (leftOut.length === 0 && schema === undefined) return noFlaws
    const hasColumn = (name: string): boolean => facts.shape !== 'records' && this.#columns.has(name)
    const left = Array.from(new Set(leftOut), (name): RowFlaw => `${hasColumn(name) ? 'left' : 'bytes'}:${name}`)
    return [...left, ...(schema?.unscaled ?? []).map(name => `scale:${name}` as const)]
  }
}

function leftFlaws(columns: readonly string[]): readonly RowFlaw[] {
  return columns.length === 0 ? noFlaws : columns.map(name => `left:${name}` as const)
}

function withLists(flaws: readonly RowFlaw[], large: readonly (readonly [Size, string])[], nulls: readonly string[]): readonly RowFlaw[] {
  if (large.length + nulls.length === 0) return flaws
  return [...flaws, ...large.map(([size, name]) => `${size}:${name}` as const), ...nulls.map(name => `null:${name}` as const)]
}

/** Debezium sends a change of a key as a delete and an insert at one position, each with the other key in a header. */
function linkAt(view: RowView, row: number, kind: Change['kind'], event: ChangeEvent | undefined): string | null {
  const other = headerAt(view, row, kind === 'row' ? OLD_KEY : NEW_KEY)
  if (other === null) return null
  if (event?.connector.hasExactPositions === true && !Number.isNaN(event.position)) return `@${event.position}`
  if (kind === 'row') return other.toString()
  const key = keyAt(view, row)!
  const fields = (view.typed?.leaves ?? []).filter(({ path, repeats }) => isInKeyStruct(path) && repeats === null)
  const { start, end } = valueIn(key, false)
  if (key[start] === '{'.charCodeAt(0)) return key.toString('utf8', start, end)
  return JSON.stringify(Object.fromEntries(fields.map(leaf => [leaf.path.at(-1), scalarAt(leaf, view.typed!.from + row)])))
}
