/**
 * Applies the changes of some keys to their rows in a current-state table. It sees no values: it only decides from which change each column
 * is taken.
 *
 * A *left-out value* is a large value that Debezium does not send when an update leaves it unchanged, so it must be taken from an earlier
 * change. A *link* pairs the delete and the insert that Debezium sends when the key of a row changes. The table's *notes* remember deletes
 * and waiting changes between upserts.
 */
import type { Change } from './change.ts'
import { OFFSET, PARTITION, POSITION, TIMESTAMP, compare, compareInTopic, tableOf } from './debezium/moments.ts'
import type { SourceTables } from './debezium/source-tables.ts'
import type { ForgottenDeletes } from './forgotten-deletes.ts'
import { noteSuccessors, rowsOf } from './rows-of-key.ts'
import type { RowFlaw } from './table-format.ts'

/** A row that takes its columns from `change`, except for the `carried` ones. */
export interface Row {
  readonly change: Change
  readonly carried: readonly (readonly [column: string, from: Change])[]
  readonly flaws: readonly RowFlaw[]
}

export interface FoldOptions {
  /** The fold adds to these what the keys reveal, such as renames. */
  readonly tables: SourceTables
  /** Deletes of other keys that the notes keep with their rows, because an insert under a new key may need the values. */
  readonly moved: readonly Change[]
  readonly forgotten?: ForgottenDeletes
  /** A change that was seen after this time waits for the change that has its left-out values. */
  readonly waitsSinceMs: number
}

export interface Folded {
  /** By key: the rows that replace all its stored ones, or undefined if the table stays as it is. */
  readonly rows: (readonly Row[] | undefined)[]
  /** The new deletes, to be saved in the table's notes. `row` is the deleted row, which an insert under another key may still need. */
  readonly deletes: { readonly key: number; readonly change: Change; readonly row: Row | null }[]
  /** Changes to be folded again in a later step. */
  readonly waiting: { readonly key: number; readonly change: Change }[]
}

/**
 * Where a left-out value comes from. `missing`: the change with the value may still arrive. `lost`: the table already has the placeholder.
 */
type Source = Change | 'missing' | 'lost'

export const LEFT = 'left:'
export const [BORROWED, LARGE, LONG, NULL, KEPT, NULLED] = ['borrowed:', 'large:', 'long:', 'null:', 'kept:', 'nulled:'] as const
const nothing: readonly never[] = []

/** `byKey`: the changes of each key in any order, including its stored rows. The arrays are sorted in place. */
export function fold(byKey: readonly Change[][], { tables, moved, forgotten, waitsSinceMs }: FoldOptions): Folded {
  for (const changes of tables.isRouted ? byKey : nothing) noteSuccessors(changes, tables)
  const divided = tables.isRouted ? byKey.map(changes => rowsOf(changes, tables)) : null
  const byRow = divided?.flat() ?? byKey
  const links = new Links()
  for (const change of moved) links.add(change)
  const winners = byRow.map(changes => winnerOf(changes, links, tables))
  const isLive = ({ kind, moment }: Change): boolean => kind === 'row' && !tables.isTruncated(moment)
  const rows = winners.map(winner => (winner !== undefined && isLive(winner) ? links.rowOf(winner) : null))
  const isWaiting = (row: ResolvedRow | null): boolean => row !== null && row.isMissing && row.change.seenMs > waitsSinceMs
  const anyWaits = rows.some(isWaiting)
  const folded: Folded = { rows: [], deletes: [], waiting: [] }
  const isPatient = ({ origin, seenMs }: Change): boolean => origin !== 'new' || seenMs > waitsSinceMs
  const deletedBy = (change: Change): ResolvedRow | null =>
    change.link !== null && (anyWaits || !links.hasInsert(change)) ? links.rowOf(change) : null
  /** Returns the new row, null if the stored one is gone, and undefined if nothing changes. */
  const foldRow = (key: number, changes: readonly Change[], row: ResolvedRow | null): Row | null | undefined => {
    let stored = 0
    for (const { origin } of changes) if (origin === 'stored') stored++
    const deletes = changes.some(isNewRemoval) ? changes.filter(isNewRemoval) : nothing
    const deleted = deletes === nothing ? nothing : deletes.map(deletedBy)
    // The first change that has to wait limits the wait, so that a key with constant updates gets its row.
    if ((isWaiting(row) || deleted.some(isWaiting)) && changes.every(isPatient)) {
      for (const change of changes) if (change.origin === 'new') folded.waiting.push({ key, change })
      return undefined
    }
    for (let at = 0; at < deletes.length; at++) folded.deletes.push({ key, change: deletes[at]!, row: deleted[at]! })
    const whole = row && withLateValues(row, changes)
    const isRepeat = whole && forgotten?.isRepeat(whole.change, changes, tables)
    if (whole === null || isRepeat === 'yes') return stored > 0 ? null : undefined
    if (isRepeat === 'maybe') return { ...whole, flaws: [...new Set([...whole.flaws, 'repeat' as const])] }
    return whole.change.origin === 'stored' && whole.carried.length === 0 && stored === 1 ? undefined : whole
  }
  for (let key = 0, at = 0; key < byKey.length; key++) {
    const own = divided?.[key]
    if (own === undefined || own.length === 1) {
      const row = foldRow(key, byRow[at]!, rows[at++]!)
      folded.rows.push(row === null ? nothing : row && [row])
      continue
    }
    const outcomes = own.map(changes => foldRow(key, changes, rows[at++]!))
    const unchanged = (changes: readonly Change[]): Row[] => changes.filter(({ origin }) => origin === 'stored').map(asItIs)
    const isSame = outcomes.every(row => row === undefined)
    folded.rows.push(isSame ? undefined : outcomes.flatMap((row, index) => (row === undefined ? unchanged(own[index]!) : (row ?? []))))
  }
  return folded
}

function isNewRemoval({ kind, origin }: Change): boolean {
  return kind !== 'row' && origin === 'new'
}

export function asItIs(change: Change): Row {
  return { change, carried: nothing, flaws: change.flaws }
}

/**
 * Takes left-out values from changes that arrive late. A key moves to another partition if its schema changes or partitions are added, and
 * its last changes in the old partition can be upserted after newer ones.
 */
function withLateValues(row: Row, changes: readonly Change[]): Row {
  const stored = row.flaws.length === 0 ? undefined : changes.find(({ origin }) => origin === 'stored')
  if (stored === undefined) return row
  const isLate = ({ origin, kind, moment }: Change): boolean =>
    origin === 'new' && kind === 'row' && moment[PARTITION] !== stored.moment[PARTITION] && compare(moment, stored.moment) < 0
  const carried = new Map(row.carried)
  for (const flaw of stored.flaws.filter(flaw => flaw.startsWith(BORROWED))) {
    const column = flaw.slice(BORROWED.length)
    const late = changes.findLast(
      change => isLate(change) && !change.flaws.includes(`${LEFT}${column}`) && !change.flaws.includes(`${NULL}${column}`),
    )
    if (late !== undefined && (carried.get(column) ?? row.change) === stored) carried.set(column, late)
  }
  return { ...row, carried: [...carried] }
}

/** Chains the changes that count, each to the one before it, and returns the last. Removes the tombstones that only repeat a delete. */
function winnerOf(changes: Change[], links: Links, tables: SourceTables): Change | undefined {
  if (changes.length > 1) {
    changes.sort(({ moment: a }, { moment: b }) => a[PARTITION]! - b[PARTITION]! || a[OFFSET]! - b[OFFSET]!)
    dropRepeatedDeletes(changes)
    if (changes[0]!.moment[PARTITION] !== changes.at(-1)!.moment[PARTITION])
      changes.sort(({ moment: a }, { moment: b }) => compareInTopic(a, b) || compare(a, b))
  }
  // A key has two stored rows if they were upserted before the rename of their table was detected.
  let last = changes.findLast(({ origin }) => origin === 'stored')
  if (last === undefined)
    for (const change of changes)
      if (change.origin === 'noted' && (last === undefined || compare(change.moment, last.moment) > 0)) last = change
  for (const change of changes) {
    links.add(change)
    if (change.origin === 'stored' || change.origin === 'noted') continue
    const order = last === undefined ? 1 : compare(change.moment, last.moment)
    const isSame = last !== undefined && order === 0 && change.moment[PARTITION] === last.moment[PARTITION]
    const counts = isSame ? last!.origin === 'stored' : change.origin === 'new' && (order > 0 || (order === 0 && change.kind !== 'row'))
    if (!counts) continue
    if (change.isOfSnapshot && Number.isNaN(change.moment[POSITION]) && last?.kind === 'row')
      tables.noteReread(tableOf(change.moment), { rowMs: last.moment[TIMESTAMP]!, readMs: change.moment[TIMESTAMP]! })
    change.previous = last
    last = change
  }
  return last
}

/** Drops tombstones that directly follow a delete. A tombstone has no position, so after a resent delete it would remove a newer row. */
function dropRepeatedDeletes(changes: Change[]): void {
  let [kept, before] = [1, changes[0]!]
  for (const change of changes.slice(1)) {
    const isRepeated = change.kind === 'tombstone' && before.kind === 'delete' && before.moment[PARTITION] === change.moment[PARTITION]
    if (!isRepeated) changes[kept++] = change
    before = change
  }
  changes.length = kept
}

interface ResolvedRow extends Row {
  readonly isMissing: boolean
}

/** Follows left-out values back to the change that has them, also across changes of the key. */
class Links {
  readonly #deletes = new Map<string, Change[]>()
  readonly #inserts = new Set<string>()

  add(change: Change): void {
    const { link, kind } = change
    if (link === null) return
    if (kind === 'row') this.#inserts.add(link)
    else if (this.#deletes.has(link)) this.#deletes.get(link)!.push(change)
    else this.#deletes.set(link, [change])
  }

  hasInsert({ link }: Change): boolean {
    return this.#inserts.has(link!)
  }

  /** Resolves the row after `last`. For a delete, returns the row that it deleted, or null if that is unknown. */
  rowOf(last: Change): ResolvedRow | null {
    const change = withValues(last)
    if (change === undefined) return null
    if (change.flaws.length === 0 || change.origin === 'stored') return { change, carried: nothing, flaws: change.flaws, isMissing: false }
    const carried: (readonly [column: string, from: Change])[] = []
    const flaws: RowFlaw[] = []
    let isMissing = false
    for (const flaw of change.flaws) {
      const isNull = flaw.startsWith(NULL)
      const source = isNull || flaw.startsWith(LEFT) ? this.#sourceOf(change, flaw) : 'lost'
      const column = flaw.slice(flaw.indexOf(':') + 1)
      // The row under the old key may still be on its way.
      const isAwaited = source === 'missing' && (!isNull || followsMove(change))
      isMissing ||= isAwaited
      const had = (mark: string): boolean => typeof source !== 'string' && source.flaws.includes(`${mark}${column}` as RowFlaw)
      if (isNull && !had(LARGE)) {
        if (isAwaited || had(LONG) || had(NULLED)) flaws.push(`${NULLED}${column}`)
        continue
      }
      if (isNull) flaws.push(`${LARGE}${column}`, `${KEPT}${column}`)
      if (typeof source === 'string') flaws.push(flaw)
      else carried.push([column, source])
    }
    for (const [column, from] of change.link === null ? carried : nothing) {
      const borrowed = `${BORROWED}${column}` as const
      if (from.moment[PARTITION] !== change.moment[PARTITION] || from.flaws.includes(borrowed)) flaws.push(borrowed)
    }
    return { change, carried, flaws, isMissing }
  }

  #sourceOf(start: Change, flaw: RowFlaw): Source {
    // Changes without positions can be linked in a circle.
    let moves: Set<Change> | undefined
    for (let change = start; change.flaws.includes(flaw);) {
      const { previous, link, origin } = change
      if (origin === 'stored' || origin === 'noted') return 'lost'
      const own = previous?.kind === 'row' ? previous : undefined
      // A resent insert finds its values in its own row. The old key may have another row by now.
      const isRepeat =
        own !== undefined && (own.moment[POSITION] === change.moment[POSITION] || compareInTopic(own.moment, change.moment) === 0)
      let next = own
      if (link !== null && !(isRepeat && !own.flaws.includes(flaw))) {
        if ((moves ??= new Set()).has(change)) return 'lost'
        moves.add(change)
        next = this.#deletedBy(change) ?? (isRepeat ? own : undefined)
      }
      if (next === undefined) return 'missing'
      if (!next.flaws.includes(flaw)) return next
      change = next
    }
    return start
  }

  /**
   * Returns the row that the delete linked to this insert has deleted. If the connector's positions do not identify the pair, the link is
   * the old key, and the delete is the last one before the insert.
   */
  #deletedBy({ link, moment }: Change): Change | undefined {
    const isBefore = (other: Change): boolean => link!.startsWith('@') || other.moment[TIMESTAMP]! <= moment[TIMESTAMP]!
    const deletes = (this.#deletes.get(link!) ?? []).filter(other => isBefore(other) && withValues(other) !== undefined)
    return withValues(deletes.at(-1))
  }
}

function followsMove(last: Change): boolean {
  let change: Change | undefined = last
  while (change?.link === null) change = change.previous
  return change?.kind === 'row'
}

/** The change itself, or the row that a delete has deleted. A delete that is sent again follows its first copy. */
function withValues(change: Change | undefined): Change | undefined {
  let found = change
  while (found !== undefined && found.place < 0) found = found.link === change!.link ? found.previous : undefined
  return found
}
