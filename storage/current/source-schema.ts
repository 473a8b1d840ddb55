/**
 * Tracks the key and the columns of a database table through its change events, which are the only evidence of an ALTER TABLE. The *form*
 * of a key is how it is encoded, and that of a row is its list of columns. A *moment* says when and where a change was made, such as its
 * timestamp and its position in the database's log.
 */
import { crc32 } from 'node:zlib'
import { avroKindOf } from './debezium/column-kinds.ts'
import { connectors } from './debezium/connectors.ts'
import type { Connector } from './debezium/connectors.ts'
import type { SeenKey } from './debezium/key-forms.ts'
import { TIMESTAMP, compare, revived, tableOf } from './debezium/moments.ts'
import type { Moment } from './debezium/moments.ts'
import { isDocument } from './debezium/row-forms.ts'
import type { RowFields, SeenRow } from './debezium/row-forms.ts'
import { SourceTables, isRouted } from './debezium/source-tables.ts'
import type { SourceFacts } from './debezium/source-tables.ts'
import { conversionDatedBack, conversionsBetween, hasNewerTypes, sinceOf } from './source-types.ts'
import type { ColumnTypes, Conversion } from './source-types.ts'
import type { SchemaLayouts } from '../schemas/schema-layouts.ts'
import { nameOf } from '../values/auto/readings.ts'
import { resolved } from '../values/layout/layout.ts'
import type { Layout, LayoutField, LayoutType } from '../values/layout/layout.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'

export interface SourceSchema {
  /** The form of the newest keys. */
  readonly key?: KeyForm | undefined
  /** The form of the newest rows of one table. */
  readonly row?: RowForm | undefined
  /** The same for the other tables. `columns` and `kinds` are omitted if both equal those of `row`. */
  readonly otherRows?: readonly (Omit<RowForm, 'columns'> & Partial<RowForm>)[] | undefined
  readonly drops?: readonly Drop[] | undefined
  readonly additions?: readonly Addition[] | undefined
  readonly conversions?: readonly Conversion[] | undefined
  /** The oldest first. */
  readonly renames?: readonly Rename[] | undefined
}

interface KeyForm {
  /** A number that is equal for keys that can be compared by their values. */
  readonly form: number
  /** The timestamp of the first record with this form. */
  readonly timestampMs: number
  /** Whether the topic has had another key form. */
  readonly isChanged: boolean
}

interface RowForm extends ColumnTypes {
  readonly columns: readonly string[]
  /** The moment of the first change with this form. */
  readonly moment: Moment
  readonly isChanged: boolean
}

/** A column disappeared as others appeared in its place. Dropping the last column and adding one looks the same. */
export interface Rename {
  readonly from: string
  /** The candidates for the new name. */
  readonly to: readonly string[]
  /** The timestamp of the first record without the old column. */
  readonly timestampMs: number
  /** The timestamp of the first record that has a column with the old name again. */
  readonly reusedMs?: number | undefined
  /** The id of its table, in a topic with several. */
  readonly table?: number | undefined
}

/** A column disappeared from the rows. If its name comes back, the events do not tell what older rows have in it. */
export interface Drop extends Pick<Rename, 'timestampMs' | 'table'> {
  readonly column: string
  readonly isBack: boolean
  /** Set if only the column's new position suggests the drop, and the database can move columns. */
  readonly mayBeMoved?: true | undefined
}

/** A column was added with a default, or as NOT NULL. The database gave older rows a value, but its log has no change for that. */
export interface Addition extends Pick<Rename, 'table'> {
  readonly column: string
  /** The timestamp of the first record with the column. */
  readonly timestampMs: number
}

type Alterations = { readonly renames: readonly Rename[]; readonly drops: readonly Drop[]; readonly additions: readonly Addition[] }

/** `filled`: the columns that have a default or cannot be null, as far as that is known. */
type SeenForm = Omit<RowForm, 'isChanged'> & { readonly filled?: readonly string[] }

export interface SeenForms {
  readonly keys: readonly SeenKey[]
  readonly rows: readonly SeenRow[]
  /** The new schema ids in keys, if the records are no changes of a database. */
  readonly keyIds: readonly number[]
}

export type Layouts = Pick<SchemaLayouts, 'byRef' | 'subjectsOf'>

interface FollowedSchema {
  readonly schema: SourceSchema
  /** Whether keys have the id of a schema that Debezium has made for them. */
  readonly keysHaveIds: boolean
  /** Whether the registry did not answer, so that a change may be missing. */
  readonly isDoubtful: boolean
}

/**
 * Updates `known`, the result for earlier records, with the forms of new ones. `columnOf` returns the column of a field. Rejects if
 * `registry.byRef` does.
 */
export async function followSchema(
  known: SourceSchema & Pick<SourceFacts, 'tables'>,
  { keys, rows }: SeenForms,
  registry: Layouts,
  columnOf: (field: string) => string = field => field,
): Promise<FollowedSchema> {
  const rowRefs = rows.flatMap(({ form }) => (typeof form === 'object' ? [] : form))
  const refs = new Set([...keys.flatMap(key => ('schema' in key ? key.schema : [])), ...rowRefs])
  const found = new Map(await Promise.all(Array.from(refs, async ref => [ref, (await registry.byRef(ref)).schema] as const)))
  const layoutsOf = (ref: SchemaRef): Layout[] => [found.get(ref)!].filter(schema => typeof schema !== 'string')
  // A number from Kafka Connect's `LongConverter` can look like the schema id of another table's key. Rows whose schema was renamed do not
  // reveal their table.
  const keyNames = rowRefs
    .flatMap(layoutsOf)
    .flatMap(layout => /^(.*\.)(?:Envelope|Value)$/.exec(nameOf(layout) ?? '')?.[1]!.concat('Key') ?? [])
  const isKey = (layout: Layout): boolean =>
    keyNames.length > 0 ? keyNames.includes(nameOf(layout) ?? '') : /\bKey$/.test(nameOf(layout) ?? '')
  const registered = keys.flatMap(key =>
    ('schema' in key ? layoutsOf(key.schema).filter(isKey) : []).map(layout => ({ ...key, form: keyFormOf(layout) })),
  )
  const forms = rows.flatMap(({ form, moment, held = [] }) =>
    (typeof form === 'object' ? [form] : layoutsOf(form).map(fieldsIn))
      .filter(({ names }) => names.length > 0)
      .map(({ names, filled, kinds }) => ({
        columns: names.map(columnOf),
        filled: [...filled, ...held].map(columnOf),
        kinds,
        moment: revived(moment),
      })),
  )
  return {
    schema: { key: newestKey(known.key, [...keys.filter(key => 'form' in key), ...registered]), ...followTables(known, forms) },
    keysHaveIds: registered.length > 0,
    isDoubtful: found.values().some(schema => schema === 'registry'),
  }
}

/** Returns when the key last changed, or -Infinity. Older rows have a different key. */
export function keyChangeMs({ key }: SourceSchema): number {
  return key?.isChanged === true ? key.timestampMs : -Infinity
}

/** The columns in which older rows may have the values of this one. */
export function earlierNamesOf(column: string, { renames = [] }: SourceSchema): string[] {
  const names = [column]
  for (const { from, to, reusedMs } of renames.toReversed())
    if (reusedMs === undefined && to.some(name => names.includes(name))) names.push(from)
  return names.slice(1)
}

/** Returns the columns that the database has dropped from all tables of the topic. */
export function droppedColumnsOf(facts: SourceSchema & SourceFacts): Set<string> {
  const { row, otherRows = [], drops = [] } = facts
  if (row === undefined || drops.length === 0) return new Set()
  const tables = new SourceTables(facts)
  const forms = [row, ...otherRows].filter(({ moment }) => !tables.isRouted || tables.idOf(tableOf(moment)) === tableOf(moment))
  const present = new Set(forms.flatMap(({ columns = row.columns }) => columns))
  return new Set(drops.flatMap(({ column, isBack }) => (isBack || present.has(column) ? [] : column)))
}

function newestKey(known: KeyForm | undefined, seen: readonly Omit<KeyForm, 'isChanged'>[]): KeyForm | undefined {
  let newest = known
  for (const { form, timestampMs } of seen.toSorted((a, b) => a.timestampMs - b.timestampMs)) {
    const isSame = form === newest?.form
    const start = newest === undefined || isSame === timestampMs < newest.timestampMs ? { form, timestampMs } : newest
    newest = { ...start, isChanged: newest !== undefined && (newest.isChanged || !isSame) }
  }
  return newest
}

/** The tables of a topic are altered one after the other, so each has columns of its own. */
function followTables(known: SourceSchema & Pick<SourceFacts, 'tables'>, seen: readonly SeenForm[]): SourceSchema {
  const hasSeveral = isRouted(known)
  const idOf = ({ moment }: Pick<RowForm, 'moment'>): number => (hasSeveral ? tableOf(moment) : 0)
  const whole = (other: NonNullable<SourceSchema['otherRows']>[number]): RowForm =>
    other.columns === undefined ? { ...other, columns: known.row!.columns, kinds: known.row!.kinds } : { ...other, columns: other.columns }
  const before = known.row === undefined ? [] : [known.row, ...(known.otherRows ?? []).map(whole)]
  const rows = new Map(before.map(row => [idOf(row), row]))
  const byId = new Map(known.tables?.map(table => [table.id, table]))
  let altered: Alterations = { renames: known.renames ?? [], drops: known.drops ?? [], additions: known.additions ?? [] }
  let conversions = known.conversions ?? []
  for (const [id, forms] of Map.groupBy(seen, idOf)) {
    if (hasSeveral && !byId.has(id)) continue
    const connector = connectors.get(byId.get(tableOf(forms[0]!.moment))?.connector ?? '')
    const last = rows.get(id)
    // Earlier changes come from partitions that lag, or are sent again.
    const news = last?.isChanged === true ? forms.filter(({ moment }) => compare(moment, last.moment) > 0) : forms
    const isOfTable = ({ table = id }: Conversion): boolean => table === id
    conversions = conversions.map(one => (isOfTable(one) ? conversionDatedBack(one, forms) : one))
    let row: RowForm | undefined
    const inOrder: SeenForm[] = [...(last === undefined ? [] : [last]), ...news].sort((a, b) => compare(a.moment, b.moment))
    for (const { filled = [], ...next } of inOrder) {
      if (row === undefined) row = { isChanged: false, ...next }
      const converted = conversionsBetween(row, next, connector).map(one => ({ ...one, table: id || undefined }))
      const stays = (one: Conversion): boolean =>
        !isOfTable(one) || (next.columns.includes(one.column) && !converted.some(({ column }) => column === one.column))
      if (converted.length > 0 || !isEqual(row.columns, next.columns)) conversions = [...conversions.filter(stays), ...converted]
      if (isEqual(row.columns, next.columns)) {
        if (hasNewerTypes(row, next) && !isEqual(row.kinds ?? [], next.kinds!))
          row = { ...row, kinds: next.kinds, kindsSince: sinceOf(next) }
        continue
      }
      const when = { timestampMs: next.moment[TIMESTAMP]!, table: id || undefined }
      altered = afterAlter(altered, row.columns, { names: next.columns, filled }, when, connector)
      row = { ...next, isChanged: true }
    }
    altered = { ...altered, additions: altered.additions.map(one => ((one.table ?? id) === id ? datedBack(one, forms) : one)) }
    rows.set(id, row!)
  }
  const [row, ...others] = rows.values()
  const otherRows = others.map(({ columns, kinds = [], ...other }) =>
    isEqual(columns, row!.columns) && isEqual(kinds, row!.kinds ?? []) ? other : { ...other, columns, kinds },
  )
  const { renames, drops, additions } = altered
  return {
    row,
    otherRows: unlessEmpty(otherRows),
    renames: unlessEmpty(renames),
    drops: unlessEmpty(drops),
    additions: unlessEmpty(additions),
    conversions: unlessEmpty(conversions),
  }
}

/** Moves the time of an addition back if a lagging partition has an earlier record with the column. */
function datedBack(addition: Addition, forms: readonly SeenForm[]): Addition {
  const times = forms.flatMap(({ columns, moment }) => (columns.includes(addition.column) ? moment[TIMESTAMP]! : []))
  return { ...addition, timestampMs: Math.min(addition.timestampMs, ...times) }
}

function afterAlter(
  known: Alterations,
  before: readonly string[],
  { names: after, filled }: RowFields,
  when: Pick<Rename, 'timestampMs' | 'table'>,
  connector: Connector | undefined,
): Alterations {
  const [had, has] = [new Set(before), new Set(after)]
  const isOfTable = ({ table }: Pick<Rename, 'table'>): boolean => table === undefined || table === when.table
  const [gone, added] = [before.filter(name => !has.has(name)), after.filter(name => !had.has(name))]
  const inPlace = replacedIn(before, after).filter(({ from }) => !has.has(from))
  const unexplained = gone.filter(name => !inPlace.some(({ from }) => from === name))
  // One statement of MySQL can rename a column and move it.
  const others = connector?.keepsColumnOrder === true ? [] : added.filter(name => !inPlace.some(({ to }) => to.includes(name)))
  const renames = [...inPlace, ...(others.length === 0 ? [] : unexplained.map(from => ({ from, to: others })))]
  const moved = connector?.keepsColumnOrder === true ? movedIn(before, after) : []
  const doubtful = connector === undefined || connector.keepsColumnOrder === true ? [] : movedLastIn(before, after)
  const dropped = [...(others.length === 0 ? unexplained : []), ...moved, ...doubtful]
  // Fields that begin with two underscores are added by a Kafka Connect transform, and are no columns of the database.
  const defaulted = added.filter(name => filled.includes(name) && !name.startsWith('__') && !renames.some(({ to }) => to.includes(name)))
  return {
    additions: [
      ...known.additions.filter(addition => !isOfTable(addition) || !gone.includes(addition.column)),
      ...defaulted.map(column => ({ column, ...when })),
    ],
    renames: [...known.renames, ...renames.map(rename => ({ ...rename, ...when }))].map(rename =>
      has.has(rename.from) && isOfTable(rename) ? { reusedMs: when.timestampMs, ...rename } : rename,
    ),
    drops: [
      ...known.drops.filter(drop => !(isOfTable(drop) && dropped.includes(drop.column))),
      ...dropped.map(column => ({ column, isBack: false, mayBeMoved: doubtful.includes(column) || undefined, ...when })),
    ].map(drop => (has.has(drop.column) && isOfTable(drop) ? { ...drop, isBack: true } : drop)),
  }
}

/** Finds possible renames: a renamed column keeps its position between the others. */
function replacedIn(before: readonly string[], after: readonly string[]): Pick<Rename, 'from' | 'to'>[] {
  const places = new Map(before.map((name, at) => [name, at]))
  const renames: Pick<Rename, 'from' | 'to'>[] = []
  let [next, added]: [number, string[]] = [0, []]
  for (const name of [...after, null]) {
    const at = name === null ? before.length : places.get(name)
    if (at === undefined) added.push(name!)
    if (at === undefined || at < next) continue
    const gone = added.length === 0 ? [] : before.slice(next, at)
    renames.push(...gone.map((from, index) => ({ from, to: gone.length === added.length ? [added[index]!] : added })))
    ;[next, added] = [at + 1, []]
  }
  return renames
}

/**
 * Returns the columns that were dropped and added again with no change event in between. Columns are added at the end, so these are all
 * from the first one that is out of order.
 */
function movedIn(before: readonly string[], after: readonly string[]): string[] {
  const places = new Map(before.map((name, at) => [name, at]))
  const kept = after.filter(name => places.has(name))
  const first = kept.findIndex((name, at) => at > 0 && places.get(name)! < places.get(kept[at - 1]!)!)
  return first < 0 ? [] : kept.slice(first)
}

/**
 * Returns the column that moved to the end, if exactly one did. If it passed only one other column, that one may have moved forward
 * instead, so nothing is returned.
 */
function movedLastIn(before: readonly string[], after: readonly string[]): string[] {
  const moved = movedIn(before, after)
  return moved.length === 1 && before.slice(before.indexOf(moved[0]!) + 1).filter(name => after.includes(name)).length > 1 ? moved : []
}

function isEqual(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at])
}

function unlessEmpty<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}

/** Returns a checksum of how a key is encoded. Avro and Protobuf write INT and BIGINT alike, with or without a default. */
export function keyFormOf(layout: Layout): number {
  const encodingOf = (type: LayoutType): unknown => {
    const inline = resolved(type, layout)
    if (typeof inline === 'string') return inline.replace(/^(long|int64|int32)$/, 'int')
    return inline[0] === 'union' ? inline[1].map(([name]) => name === 'null') : inline[0] === 'decimal' ? inline : inline[0]
  }
  return crc32(JSON.stringify(membersOf(layout.root, layout).map(([name, type]) => [name, encodingOf(type)])))
}

function fieldsIn(layout: Layout): RowFields {
  const after = afterIn(layout)
  const row = after?.[1] ?? layout.root
  const fields = membersOf(row, layout)
  const names = fields.map(([name]) => name)
  const index = branchesOf(row, layout).find(branch => typeof branch === 'number')
  const isFilled = ([name, type]: LayoutField): boolean =>
    layout.defaults?.[`${index} ${name}`] !== undefined || !branchesOf(type, layout).includes('null')
  const filled = layout.format === 'avro' ? fields.filter(isFilled).map(([name]) => name) : []
  return { names: after === undefined && isDocument(names) ? [] : names, filled, kinds: kindsIn(layout.declared ?? layout) }
}

function kindsIn(layout: Layout): string[] | undefined {
  if (layout.format !== 'avro') return undefined
  return membersOf(afterIn(layout)?.[1] ?? layout.root, layout).map(([, type]) => avroKindOf(type, layout))
}

/** Undefined unless the schema is that of an envelope. */
function afterIn(layout: Layout): LayoutField | undefined {
  const members = membersOf(layout.root, layout)
  return members.some(([name]) => name === 'op') ? members.find(([name]) => name === 'after') : undefined
}

function branchesOf(type: LayoutType, layout: Layout): LayoutType[] {
  const inline = resolved(type, layout)
  return typeof inline !== 'string' && inline[0] === 'union' ? inline[1].map(([, branch]) => branch) : [type]
}

/** Returns the fields of a record type, which may be nullable. */
function membersOf(type: LayoutType, layout: Layout): readonly LayoutField[] {
  const inline = resolved(type, layout)
  if (typeof inline === 'string') return []
  return inline[0] === 'union' ? inline[1].flatMap(([, branch]) => membersOf(branch, layout)) : inline[0] === 'record' ? inline[1] : []
}
