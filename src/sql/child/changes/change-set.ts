/**
 * The changes that one step, a portion of a topic's records, makes to its current-state table. JavaScript decides which of them count, from
 * their keys and moments. Only DuckDB touches their values.
 * - A *moment* says when and where a change was made, and orders the changes.
 * - The *notes* are a file that remembers recent deletes, and changes that wait for an earlier one, between upserts.
 * - The *rank* of a key is its index among the sorted keys of the step.
 * - A *place* is a number that says where the values of a change are: the index of a file times `FILE_PLACES`, plus the position of a row.
 * - A large upsert *sets aside* its changes in scratch files that are sorted by key, and reads them back by key range.
 */
import { readFile } from 'node:fs/promises'
import type { DuckDBBlobValue, DuckDBConnection } from '@duckdb/node-api'
import type { Change } from '../../../../storage/current/change.ts'
import { SourceTables } from '../../../../storage/current/debezium/source-tables.ts'
import { BORROWED, LARGE, LONG, fold } from '../../../../storage/current/fold.ts'
import { ForgottenDeletes } from '../../../../storage/current/forgotten-deletes.ts'
import { ChangeReader, FILE_PLACES } from '../../../../storage/current/read-changes.ts'
import { newestReinsert } from '../../../../storage/current/reinserts.ts'
import { StepChanges } from '../../../../storage/current/step-changes.ts'
import { withNumbers } from '../../../../storage/current/table-format.ts'
import type { Facts, RowFlaw } from '../../../../storage/current/table-format.ts'
import { WIDTH } from '../../../../storage/current/debezium/moments.ts'
import type { ChangesToFold, ChangesToRead, ChangesToSetAside } from '../../changes/calls.ts'
import type { FoldedChanges, ReadChanges, SetAsideChanges } from '../../changes/calls.ts'
import { asideOf, changedOf, flawsColumn, forgottenOf, keyColumn, keysOf, messageColumns, momentColumns } from '../../changes/columns.ts'
import { namesOf, noteColumns, placeColumn, rangeColumn, rankColumn, storedColumns } from '../../changes/columns.ts'
import { identifier, literal } from '../../sql-text.ts'
import { localReader } from './local-reader.ts'
import { DELETES_MAX, Plan } from './plan.ts'
import { RowAppender } from './row-appender.ts'

/** The `place` numbers at which notes and stored rows begin. They cannot collide with those of records: a step has far fewer files. */
const [NOTES, STORED] = [100_000 * FILE_PLACES, 100_001 * FILE_PLACES]
/** If more changes than this would wait, none does: the topic is assumed to lack their earlier changes for good. */
const WAITING_MAX = 50_000
/** The smallest row group that DuckDB writes. Small groups help because a step reads only some rows of a set-aside file. */
const ROW_GROUP_ROWS = 2048
/** If keys do not depend on each other, this many are folded at a time, so that their objects are short-lived. */
const FOLDED_KEYS = 512

const [state, kind, link, mark, seenMs] = noteColumns.map(({ name }) => name) as [string, string, string, string, string]
/** The moment columns in the form that `#changesIn` reads. */
const momentValues = momentColumns.map(({ name }) => `coalesce(${name}::DOUBLE, 'NaN')`).join(', ')
const noFlaws: readonly RowFlaw[] = []

export class ChangeSet {
  readonly #connection: DuckDBConnection
  readonly #input: ChangesToRead
  readonly #tables: {
    readonly keys: string
    readonly changed: string
    readonly plan: string
    readonly carried: string
    readonly donors: string
  }
  #facts: Facts
  /** The keys of the step, by rank. */
  #keys: string[] = []
  /** The changes of the records, followed by the waiting ones from the notes. */
  #changes = new StepChanges()
  /** The rank of the first key of each file, and the number of keys. */
  #starts: number[] = []
  /** The number of waiting changes that were read from the notes. */
  #waiting = 0

  constructor(connection: DuckDBConnection, input: ChangesToRead) {
    const { id } = input
    this.#connection = connection
    this.#input = input
    this.#facts = withNumbers(input.options.facts)
    const [plan, carried, donors] = ['plan', 'carried', 'donors'].map(name => identifier(`${id} ${name}`)) as [string, string, string]
    this.#tables = { keys: keysOf(id), changed: changedOf(id), plan, carried, donors }
  }

  async read(): Promise<ReadChanges> {
    const { files, options, fileKeys } = this.#input
    const reader = new ChangeReader({ ...options, facts: this.#facts })
    for (const [index, { path, vectorPath, partition }] of files.entries()) {
      await using file = await localReader(path, vectorPath === undefined ? undefined : await readFile(vectorPath))
      await reader.read(file, index, partition)
    }
    const { changes, signs } = reader
    const { count } = changes
    await this.#readNotes(keyColumn.name, `${state} = 'waiting'`, (change, key) =>
      changes.add(Buffer.from((key as DuckDBBlobValue).bytes).toString('latin1'), change),
    )
    this.#facts = reader.finish()
    this.#changes = changes
    this.#waiting = changes.count - count
    const keys = (this.#keys = changes.sort())
    this.#starts = startsOf(keys, fileKeys)
    await this.#createKeys(keys)
    const touched = [...fileKeys.keys()].filter(file => this.#starts[file]! < this.#starts[file + 1]!)
    const [seen, declared] = [reader.seen(), reader.scales.schemas]
    return { facts: this.#facts, signs, seen, declared, touched, changes: count, leftOut: [...changes.leftOut], hasMoves: changes.hasMoves }
  }

  async setAside(input: ChangesToSetAside): Promise<SetAsideChanges> {
    const { columns, path, ranges } = input
    const keys = this.#keys
    const starts = typeof ranges === 'number' ? evenStarts(keys, ranges) : ranges
    const firsts = startsOf(keys, starts)
    const plan = await Plan.create(this.#connection, this.#input.id, true)
    // The waiting changes are not set aside: they stay in the notes.
    const ofRecords = this.#changes.count - this.#waiting
    const counts = starts.map((_, at) => {
      const before = plan.lines
      for (let rank = firsts[at]!; rank < firsts[at + 1]!; rank++)
        for (const change of this.#changes.of(rank, ofRecords)) plan.addWaiting(rank, change)
      return plan.lines - before
    })
    await this.#gather(plan, { ...input, stored: null })
    const filled = counts.flatMap((count, at) => (count === 0 ? [] : `(${firsts[at]}, ${at})`))
    const rows = `${this.#tables.changed} ASOF JOIN (VALUES ${filled.join(', ')}) r (first, ${rangeColumn.name}) ON ${rankColumn} >= r.first`
    const select = `SELECT ${namesOf([...columns, ...storedColumns, ...noteColumns, rangeColumn])} FROM ${rows} ORDER BY ${rankColumn}`
    const options = `FORMAT parquet, ROW_GROUP_SIZE ${ROW_GROUP_ROWS}, DICTIONARY_SIZE_LIMIT 0, WRITE_BLOOM_FILTER false`
    await this.#connection.run(`COPY (${select}) TO ${literal(path)} (${options})`)
    this.#clear()
    return { starts, counts }
  }

  async fold(input: ChangesToFold): Promise<FoldedChanges> {
    const { stored, notes } = input
    const [changes, keys] = [this.#changes, this.#keys.length]
    /** By rank: the stored rows and the noted deletes. */
    const earlier = new Map<number, Change[]>()
    const moved: Change[] = []
    const ofStored = `${rankColumn}, ${STORED} + ${placeColumn}::DOUBLE, 'row', 'stored', NULL, NULL, 0::DOUBLE`
    if (stored !== null)
      await this.#changesIn(`SELECT ${momentValues}, ${flawsColumn.name}, ${ofStored} FROM ${stored}`, (change, rank) =>
        earlier.getOrInsert(rank as number, []).push(change),
      )
    const forgotten = new ForgottenDeletes()
    const isNeeded = `${state} = 'moved' OR ${state} = 'deleted' AND (${rankColumn} IS NOT NULL OR ${keyColumn.name} IS NULL)`
    await this.#readNotes(rankColumn, isNeeded, (change, rank) => {
      if (rank !== null) earlier.getOrInsert(rank as number, []).push(change)
      else if (change.link !== null) moved.push(change)
      else forgotten.add(change.moment)
    })
    const tables = new SourceTables(this.#facts)
    // Only a change of a key, a left-out value or the rename of a table makes the row of one key depend on the changes of others.
    const areApart = !changes.hasMoves && changes.leftOut.size === 0 && !tables.isRouted
    const options = { tables, moved: areApart ? [] : moved, forgotten, waitsSinceMs: input.waitsSinceMs ?? Infinity }
    const areNotesDue = notes?.isDue === true && this.#input.notes !== null
    const mayHaveNews = notes?.hasDeletes === true && (this.#waiting + changes.leftOut.size > 0 || changes.hasRemovals)
    const plan = await Plan.create(this.#connection, this.#input.id, areNotesDue || mayHaveNews)
    const flaws = new Set<RowFlaw>()
    /** By the index of the file. */
    const growths = new Map<number, number>()
    let [reinsert, waitsFromMs, file] = [newestReinsert(this.#facts.reinsert, [], tables), Infinity, 0]
    for (let first = 0, end = 0; first < keys; first = end) {
      end = areApart ? Math.min(keys, first + FOLDED_KEYS) : keys
      const byKey: Change[][] = []
      for (let rank = first; rank < end; rank++)
        byKey.push(earlier.has(rank) ? changes.of(rank).concat(earlier.get(rank)!) : changes.of(rank))
      for (const [column, names] of input.earlierNames) leaveOutTogether(byKey, column, names)
      let folded = fold(byKey, options)
      if (folded.waiting.length > WAITING_MAX) folded = fold(byKey, { ...options, waitsSinceMs: Infinity })
      plan.addFolded(first, folded)
      reinsert = newestReinsert(reinsert, byKey, tables)
      for (const { change } of folded.waiting) waitsFromMs = Math.min(waitsFromMs, change.seenMs)
      folded.rows.forEach((rows, at) => {
        if (rows === undefined) return
        while (first + at >= this.#starts[file + 1]!) file++
        const hadRows = earlier.get(first + at)?.filter(({ origin }) => origin === 'stored').length ?? 0
        growths.set(file, (growths.get(file) ?? 0) + rows.length - hadRows)
        for (const row of rows) for (const flaw of row.flaws) flaws.add(flaw)
      })
    }
    const writesNotes = areNotesDue || (mayHaveNews && this.#waiting + plan.notes > 0)
    this.#clear()
    await this.#gather(plan, input)
    if (writesNotes) await this.#writeNotes(input)
    return {
      files: Array.from(growths, ([at, growth]) => ({ file: at, first: this.#starts[at]!, end: this.#starts[at + 1]!, growth })),
      flaws: [...flaws].filter(flaw => ![LARGE, LONG, BORROWED].some(mark => flaw.startsWith(mark))),
      reinsert,
      tables: this.#facts.tables && tables.all,
      isInOrder: plan.isInOrder,
      hasWrittenNotes: writesNotes,
      waitsFromMs: waitsFromMs === Infinity ? null : waitsFromMs,
    }
  }

  async drop(): Promise<void> {
    await this.#connection.run(
      [...Object.values(this.#tables), asideOf(this.#input.id)].map(table => `DROP TABLE IF EXISTS ${table}`).join(';'),
    )
  }

  #clear(): void {
    this.#changes = new StepChanges()
    this.#waiting = 0
  }

  async #createKeys(keys: readonly string[]): Promise<void> {
    const rows = await RowAppender.create(this.#connection, `${this.#input.id} keys`, { [rankColumn]: 'INTEGER', [keyColumn.name]: 'BLOB' })
    keys.forEach((key, rank) => {
      rows.number(rank)
      rows.text(key)
    })
    rows.close()
  }

  async #readNotes(key: string, condition: string, take: (change: Change, key: unknown) => void): Promise<void> {
    const { notes } = this.#input
    if (notes === null) return
    const place = `CASE WHEN ${state} = 'moved' OR ${kind} = 'row' THEN ${NOTES} + ${placeColumn} ELSE -1 END::DOUBLE`
    const values = `${key}, ${place}, ${kind}, if(${state} = 'waiting', 'new', 'noted'), ${link}, ${mark}, ${seenMs}`
    const from = key === rankColumn ? `${notes} LEFT JOIN ${this.#tables.keys} USING (${keyColumn.name})` : notes
    await this.#changesIn(`SELECT ${momentValues}, ${flawsColumn.name}, ${values} FROM ${from} WHERE ${condition}`, take)
  }

  async #changesIn(sql: string, take: (change: Change, key: unknown) => void): Promise<void> {
    const result = await this.#connection.run(sql)
    for await (const chunk of result) {
      const columns = chunk.getColumns() as unknown[][]
      const numbers = columns.slice(0, WIDTH) as number[][]
      const [flaws, keys, places, kinds, origins, links, marks, seen] = columns.slice(WIDTH) as [
        (string | null)[],
        unknown[],
        number[],
        Change['kind'][],
        Change['origin'][],
        (string | null)[],
        (string | null)[],
        number[],
      ]
      for (let row = 0; row < chunk.rowCount; row++) {
        const change: Change = {
          place: places[row]!,
          moment: numbers.map(column => column[row]!),
          kind: kinds[row]!,
          origin: marks[row] === 'again' ? 'again' : origins[row]!,
          isInsert: marks[row] === 'insert',
          isOfSnapshot: marks[row] === 'snapshot',
          flaws: flaws[row] === null ? noFlaws : (JSON.parse(flaws[row]!) as RowFlaw[]),
          link: links[row] ?? null,
          seenMs: seen[row]!,
          previous: undefined,
        }
        take(change, keys[row])
      }
    }
  }

  /** Creates the table `changed`. Until the notes are written, it also holds the new notes, as rows whose `state` is set. */
  async #gather(plan: Plan, { columns, records, stored }: Pick<ChangesToFold, 'columns' | 'records' | 'stored'>): Promise<void> {
    const { notes } = this.#input
    const valued = [...columns, ...messageColumns]
    const sources = [
      ...(records === null ? [] : [`SELECT ${placeColumn}, ${namesOf(valued)} FROM ${records}`]),
      ...(notes === null ? [] : [`SELECT ${NOTES} + ${placeColumn}, ${namesOf(valued)} FROM ${notes}`]),
      ...(stored === null ? [] : [`SELECT ${STORED} + ${placeColumn}, ${namesOf(valued)} FROM ${stored}`]),
    ]
    await plan.gather(valued, sources)
  }

  async #writeNotes({ columns, notes }: ChangesToFold): Promise<void> {
    const { path, sinceMs } = notes!
    const { changed } = this.#tables
    const names = namesOf([...columns, ...storedColumns, ...noteColumns])
    const old = this.#input.notes === null ? '' : `UNION ALL SELECT ${names} FROM ${this.#input.notes} WHERE ${state} <> 'waiting'`
    const all = `(SELECT ${names} FROM ${changed} WHERE ${state} IS NOT NULL ${old})`
    const [deletes, isRecent] = [`FROM ${all} WHERE ${state} <> 'waiting'`, `(${seenMs} >= ${sinceMs} AND ${keyColumn.name} IS NOT NULL)`]
    // The delete of a key change (`moved`) needs its note most: the matching insert may be in a later range of keys.
    const recent = `${deletes} AND ${isRecent} ORDER BY ${seenMs} DESC, ${state} = 'deleted', ${momentColumns[2].name} DESC, ${momentColumns[1].name} DESC`
    const moments = `SELECT ${namesOf(momentColumns)}, ${seenMs}`
    const forgotten = forgottenOf(`((${moments} ${recent} OFFSET ${DELETES_MAX}) UNION ALL ${moments} ${deletes} AND NOT ${isRecent})`)
    const kept = `FROM ((${recent} LIMIT ${DELETES_MAX}) UNION ALL FROM ${all} WHERE ${state} = 'waiting') UNION ALL BY NAME (${forgotten})`
    await this.#connection.run(`COPY (${kept}) TO ${literal(path)} (FORMAT parquet); DELETE FROM ${changed} WHERE ${state} IS NOT NULL`)
  }
}

function leaveOutTogether(byKey: readonly Change[][], column: string, others: readonly string[]): void {
  const more = others.map(name => `left:${name}` as const)
  for (const changes of byKey)
    for (const change of changes)
      if (change.origin === 'new' && change.flaws.includes(`left:${column}`)) change.flaws = [...new Set([...change.flaws, ...more])]
}

/** Returns the least keys of ranges with about as many keys each, in hex. */
function evenStarts(keys: readonly string[], ranges: number): string[] {
  const firsts = new Set(Array.from({ length: ranges }, (_, at) => keys[Math.floor((at * keys.length) / ranges)]!))
  return Array.from(firsts, key => Buffer.from(key, 'latin1').toString('hex'))
}

/** Returns the rank of the first key of each file, then the number of keys. The first file also takes the keys below its least key. */
function startsOf(keys: readonly string[], fileKeys: readonly string[]): number[] {
  let rank = 0
  const starts = fileKeys.slice(1).map(hex => {
    const least = Buffer.from(hex, 'hex').toString('latin1')
    while (rank < keys.length && keys[rank]! < least) rank++
    return rank
  })
  return [0, ...starts, keys.length]
}
