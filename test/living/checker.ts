/** What a table and its topic must contain after a job. Every row has a unique id, and a note that updates change. All checks throw. */
import assert from 'node:assert/strict'
import type { AppendVariant, Operation } from './cases.ts'

export interface Row {
  readonly id: string
  /** Null for a tombstone. */
  readonly note: string | null
}

export interface PlacedRow extends Row {
  readonly partition: number
  readonly offset: number
}

export interface Job {
  readonly name: Exclude<Operation, AppendVariant>
  /** The rows that it writes or deletes; for a RESTORE those of `version`. */
  readonly rows: readonly Row[]
  readonly version?: number
  /** The column that it adds. */
  readonly column?: string
  /** For an append: each row has a commit of its own. */
  readonly isFrequent?: boolean
  /** For an append: further columns, with a value for each row. */
  readonly more?: Readonly<Record<string, readonly (number | null)[]>>
}

export const idOf = ({ id }: Row): string => id
export const contentOf = ({ id, note }: Row): string => `${id}=${note}`
export const placeOf = ({ id, partition, offset }: PlacedRow): string => `${id}@${partition}/${offset}`

/** Whether the job removes all rows that it finds, so that records which are produced meanwhile may stay or go. */
export function replacesAll(name: Operation): boolean {
  return name === 'overwrite' || name === 'RESTORE'
}

/** The rows whose `key` none of `others` has. */
export function without<T extends Row>(rows: readonly T[], others: readonly Row[], key: (row: Row) => string = idOf): T[] {
  const keys = new Set(others.map(key))
  return rows.filter(row => !keys.has(key(row)))
}

/** The rows of a table after a job. */
export function applied(rows: readonly Row[], job: Job): readonly Row[] {
  if (replacesAll(job.name)) return job.rows
  return [...without(rows, job.rows), ...(job.name === 'DELETE' ? [] : job.rows)]
}

/** The records that a change of an attached table causes. */
export function changesBetween(before: readonly Row[], after: readonly Row[]): Row[] {
  return [...without(after, before, contentOf), ...without(before, after).map(({ id }) => ({ id, note: null }))]
}

/** `found` has each of `required` once, each of `allowed` at most once, and nothing else. */
export function assertOnce(what: string, found: readonly string[], required: readonly string[], allowed: readonly string[] = []): void {
  const seen = new Set<string>()
  const known = new Set([...required, ...allowed])
  const faults = Object.entries({
    twice: found.filter(item => seen.size === seen.add(item).size),
    missing: required.filter(item => !seen.has(item)),
    unexpected: found.filter(item => !known.has(item)),
  }).flatMap(([fault, items]) => (items.length === 0 ? [] : `${items.length} ${fault} (${items.slice(0, 5).join(' ')})`))
  assert.ok(faults.length === 0, `${what}: ${faults.join(', ')}`)
}

/** Offsets ascend in each partition. */
export function assertAscending(what: string, records: readonly PlacedRow[]): void {
  const last = new Map<number, number>()
  for (const record of records) {
    assert.ok(record.offset > (last.get(record.partition) ?? -1), `${what}: ${placeOf(record)} is out of order`)
    last.set(record.partition, record.offset)
  }
}
