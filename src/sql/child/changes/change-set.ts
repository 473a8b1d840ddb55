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
import { BORROWED, LARGE, LONG, NULL, asItIs, fold } from '../../../../storage/current/fold.ts'
import type { Folded } from '../../../../storage/current/fold.ts'
import { ForgottenDeletes } from '../../../../storage/current/forgotten-deletes.ts'
import { ChangeReader, FILE_PLACES } from '../../../../storage/current/read-changes.ts'
import { newestReinsert } from '../../../../storage/current/reinserts.ts'
import { withNumbers } from '../../../../storage/current/table-format.ts'
import type { Facts, RowFlaw } from '../../../../storage/current/table-format.ts'
import { WIDTH } from '../../../../storage/current/debezium/moments.ts'
import type { ChangesToFold, ChangesToRead, ChangesToSetAside, FileChanges } from '../../changes/calls.ts'
import type { FoldedChanges, ReadChanges, SetAsideChanges } from '../../changes/calls.ts'
import { asideOf, changedOf, flawsColumn, forgottenOf, keyColumn, keysOf, messageColumns, momentColumns } from '../../changes/columns.ts'
import { namesOf, noteColumns, placeColumn, rangeColumn, rankColumn, storedColumns } from '../../changes/columns.ts'
import { identifier, literal } from '../../sql-text.ts'
import { localReader } from './local-reader.ts'
import { Plan } from './plan.ts'
import { RowAppender } from './row-appender.ts'

/** The `place` numbers at which notes and stored rows begin. They cannot collide with those of records: a step has far fewer files. */
const [NOTES, STORED] = [100_000 * FILE_PLACES, 100_001 * FILE_PLACES]
/** Maximum number of deletes in the notes. `ForgottenDeletes` stands in for older ones. */
const DELETES_MAX = 20_000
/** If more changes than this would wait, none does: the topic is assumed to lack their earlier changes for good. */
const WAITING_MAX = 50_000
/** The smallest row group that DuckDB writes. Small groups help because a step reads only some rows of a set-aside file. */
const ROW_GROUP_ROWS = 2048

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
  /** The keys of the step and their changes, both indexed by rank. */
  #keys: string[] = []
  #byKey: Change[][] = []
  /** The rank of the first key of each file, and the number of keys. */
  #starts: number[] = []
  /** The waiting changes that were read from the notes. */
  readonly #waiting = new Set<Change>()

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
    const count = changes.values().reduce((sum, same) => sum + same.length, 0)
    await this.#readNotes(keyColumn.name, `${state} = 'waiting'`, (change, key) => {
      const identity = Buffer.from((key as DuckDBBlobValue).bytes).toString('latin1')
      if (changes.has(identity)) changes.get(identity)!.push(change)
      else changes.set(identity, [change])
      this.#waiting.add(change)
    })
    const keys = (this.#keys = [...changes.keys()].sort())
    this.#facts = reader.finish()
    this.#byKey = keys.map(key => changes.get(key)!)
    this.#starts = startsOf(keys, fileKeys)
    await this.#createKeys(keys)
    const [leftOut, moves] = [new Set<string>(), { has: false }]
    for (const same of this.#byKey)
      for (const { flaws, link, kind } of same) {
        for (const flaw of flaws) if (flaw.startsWith('left:') || flaw.startsWith(NULL)) leftOut.add(flaw.slice(flaw.indexOf(':') + 1))
        moves.has ||= link !== null && kind !== 'row'
      }
    const touched = [...fileKeys.keys()].filter(file => this.#starts[file]! < this.#starts[file + 1]!)
    const [seen, declared] = [reader.seen(), reader.scales.schemas]
    return { facts: this.#facts, signs, seen, declared, touched, changes: count, leftOut: [...leftOut], hasMoves: moves.has }
  }

  async setAside(input: ChangesToSetAside): Promise<SetAsideChanges> {
    const { columns, path, ranges } = input
    const keys = this.#keys
    const starts = typeof ranges === 'number' ? evenStarts(keys, ranges) : ranges
    const firsts = startsOf(keys, starts)
    const byKey = this.#byKey.map(changes => changes.filter(change => !this.#waiting.has(change)))
    const waiting = byKey.flatMap((changes, key) => changes.map(change => ({ key, change })))
    const counts = starts.map((_, at) => byKey.slice(firsts[at], firsts[at + 1]).reduce((sum, changes) => sum + changes.length, 0))
    await this.#gather({ ...input, stored: null }, { rows: [], deletes: [], waiting }, true)
    const filled = counts.flatMap((count, at) => (count === 0 ? [] : `(${firsts[at]}, ${at})`))
    const rows = `${this.#tables.changed} ASOF JOIN (VALUES ${filled.join(', ')}) r (first, ${rangeColumn.name}) ON ${rankColumn} >= r.first`
    const select = `SELECT ${namesOf([...columns, ...storedColumns, ...noteColumns, rangeColumn])} FROM ${rows} ORDER BY ${rankColumn}`
    const options = `FORMAT parquet, ROW_GROUP_SIZE ${ROW_GROUP_ROWS}, DICTIONARY_SIZE_LIMIT 0, WRITE_BLOOM_FILTER false`
    await this.#connection.run(`COPY (${select}) TO ${literal(path)} (${options})`)
    // The waiting changes are not set aside: they stay in the notes.
    this.#waiting.clear()
    this.#byKey = byKey.map(() => [])
    return { starts, counts }
  }

  async fold(input: ChangesToFold): Promise<FoldedChanges> {
    const { stored, notes } = input
    const byKey = this.#byKey
    const hadRows = new Uint32Array(byKey.length)
    const moved: Change[] = []
    const ofStored = `${rankColumn}, ${STORED} + ${placeColumn}::DOUBLE, 'row', 'stored', NULL, NULL, 0::DOUBLE`
    if (stored !== null)
      await this.#changesIn(`SELECT ${momentValues}, ${flawsColumn.name}, ${ofStored} FROM ${stored}`, (change, rank) => {
        byKey[rank as number]!.push(change)
        hadRows[rank as number]!++
      })
    const forgotten = new ForgottenDeletes()
    const isNeeded = `${state} = 'moved' OR ${state} = 'deleted' AND (${rankColumn} IS NOT NULL OR ${keyColumn.name} IS NULL)`
    await this.#readNotes(rankColumn, isNeeded, (change, rank) => {
      if (rank !== null) byKey[rank as number]!.push(change)
      else if (change.link !== null) moved.push(change)
      else forgotten.add(change.moment)
    })
    for (const [column, earlier] of input.earlierNames) leaveOutTogether(byKey, column, earlier)
    const tables = new SourceTables(this.#facts)
    const options = { tables, moved, forgotten, waitsSinceMs: input.waitsSinceMs ?? Infinity }
    let folded = fold(byKey, options)
    if (folded.waiting.length > WAITING_MAX) folded = fold(byKey, { ...options, waitsSinceMs: Infinity })
    const hasNews = notes?.hasDeletes === true && this.#waiting.size + folded.deletes.length + folded.waiting.length > 0
    const writesNotes = notes !== undefined && (hasNews || (notes.isDue && this.#input.notes !== null))
    await this.#gather(input, folded, writesNotes)
    if (writesNotes) await this.#writeNotes(input)
    const reinsert = newestReinsert(this.#facts.reinsert, byKey, tables)
    this.#byKey = []
    this.#waiting.clear()
    const flaws = new Set<RowFlaw>()
    for (const rows of folded.rows) for (const row of rows ?? []) for (const flaw of row.flaws) flaws.add(flaw)
    const waitsFromMs = folded.waiting.reduce<number | null>((least, { change }) => Math.min(least ?? Infinity, change.seenMs), null)
    return {
      files: this.#fileChanges(folded, hadRows),
      flaws: [...flaws].filter(flaw => ![LARGE, LONG, BORROWED].some(mark => flaw.startsWith(mark))),
      reinsert,
      tables: this.#facts.tables && tables.all,
      hasWrittenNotes: writesNotes,
      waitsFromMs,
    }
  }

  async drop(): Promise<void> {
    await this.#connection.run(
      [...Object.values(this.#tables), asideOf(this.#input.id)].map(table => `DROP TABLE IF EXISTS ${table}`).join(';'),
    )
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
  async #gather(
    { columns, records, stored }: Pick<ChangesToFold, 'columns' | 'records' | 'stored'>,
    { rows, deletes, waiting }: Folded,
    hasNotes: boolean,
  ): Promise<void> {
    const plan = await Plan.create(this.#connection, this.#input.id, hasNotes)
    for (const [rank, own] of rows.entries()) {
      if (own?.length === 0) plan.add(rank, undefined, null)
      else if (own !== undefined) for (const row of own) plan.add(rank, row.change, row)
    }
    let moves = 0
    for (const { key, change, row } of hasNotes ? deletes : [])
      if (row !== null && ++moves <= DELETES_MAX) plan.add(key, change, row, 'moved')
      else plan.add(key, change, null, 'deleted')
    for (const { key, change } of hasNotes ? waiting : []) plan.add(key, change, change.place < 0 ? null : asItIs(change), 'waiting')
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

  #fileChanges({ rows }: Folded, hadRows: Uint32Array): FileChanges[] {
    return this.#starts.slice(1).flatMap((end, file) => {
      const first = this.#starts[file]!
      let [count, growth] = [0, 0]
      for (let rank = first; rank < end; rank++) {
        if (rows[rank] === undefined) continue
        count++
        growth += rows[rank]!.length - hadRows[rank]!
      }
      return count === 0 ? [] : [{ file, first, end, growth }]
    })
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
