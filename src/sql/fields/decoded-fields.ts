/** Decodes messages that are stored as bytes into the columns that their table lacks, for one query. */
import type { Metadata } from '../../../storage/delta/actions.ts'
import { asBytesReasons, isUnread } from '../../../storage/values/as-bytes-reasons.ts'
import type { AsBytesReason } from '../../../storage/values/as-bytes-reasons.ts'
import type { MissedField, MissReason } from '../../../storage/values/missed-fields.ts'
import { declaredColumnsMax } from '../../../storage/values/schema-growth.ts'
import { schemaColumn } from '../../../storage/values/value-fields.ts'
import type { Scope } from '../calls.ts'
import type { Job } from '../job.ts'
import { identifier } from '../sql-text.ts'
import { typedField, typedValue } from '../sql-types.ts'
import { fieldsOf } from '../tables.ts'
import { isKeyStruct, isOwnName, keyOfFields, leavesOf, messageColumns, valueAt } from './columns.ts'
import type { Column, ColumnPlace } from './columns.ts'
import { decodeRows, decodedId, rowId } from './decoded-rows.ts'
import type { DecodedRows } from './decoded-rows.ts'
import { fieldNamed, joinedColumns } from './further-columns.ts'
import type { FurtherColumns } from './further-columns.ts'
import { bytesColumn, fieldsUnder, headerColumn } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'

export interface Decoding {
  /** A SQL relation with some of the view's rows. */
  readonly from: string
  readonly scope: Scope
  readonly limit?: number | undefined
  /** The paths of the wanted fields; null for all. */
  readonly paths: readonly (readonly string[])[] | null
  readonly watched: readonly ColumnPlace[]
}

export interface DecodedFields extends FurtherColumns, Pick<Decoding, 'scope' | 'paths'> {
  /** Null if no row has been decoded. */
  readonly metadata: Metadata | null
  readonly rowCount: number
  /** The values that have no column even now. */
  readonly missed: readonly MissedField[]
  /** Why some messages could not be read, unless they are malformed. */
  readonly unread: readonly AsBytesReason[]
}

/** The further columns of the first attempt. An object with ids as keys would take any number, and becomes JSON when it meets the limit. */
const FIRST_COLUMNS = 800

/** SQL conditions for the rows that have been decoded, and for those of them whose columns do not reproduce the message. */
export const [isDecoded, isStillBytes] = [`${identifier('bayou decoded')} IS NOT NULL`, identifier('bayou decoded')]
/** The id of the schema that a decoded message has. */
export const decodedSchema = identifier('bayou decoded schema')

export const unreadTexts: Partial<Record<AsBytesReason, string>> = {
  'no-id': 'it has another format',
  'unknown-schema': 'its schema is unknown',
  registry: 'the schema registry does not answer',
  'bad-schema': 'its schema cannot be used',
  limit: 'it is too large',
}
export const missTexts: Readonly<Record<MissReason, string>> = {
  limit: `beyond the limit of ${declaredColumnsMax} columns`,
  map: 'under too many different keys',
  ids: 'under ids as keys',
  name: 'with a name that no column can have',
  type: 'of another type',
  number: 'that its column would round',
  repeated: 'that repeats its field',
  message: 'that cannot be read',
}

/** The columns of `before` stay, so that a statement that has bound with them still does. Null stands for those of the topic's table. */
export async function decodedFieldsOf(
  job: Job,
  view: TopicView,
  { from: stored, scope, limit, paths, watched }: Decoding,
  before: Metadata | null,
  services: FieldServices,
): Promise<DecodedFields> {
  const { topic, values, roots, table } = view
  const from = `(SELECT ${rowId} AS id, ${bytesColumn} AS bytes, ${headerColumn} AS header FROM ${stored} WHERE octet_length(${bytesColumn}) > 0)`
  const hasFormat = values !== undefined && values.format !== 'bytes'
  const config = hasFormat ? values : view.auto
  // On a topic of bytes, `payload` is a field like any other.
  const keepsEnvelopes = config.format === 'auto' && (hasFormat || !paths?.some(([name]) => /^(payload|schema)$/i.test(name!)))
  const metadata = before ?? (hasFormat || messageColumns(table.fields).length > 0 ? (table.state?.metadata ?? null) : null)
  const decodeWith = (columnsMax: number): Promise<DecodedRows> =>
    decodeRows(
      job,
      { from, limit, scope, picked: paths === null ? undefined : { paths, keepsEnvelopes }, watched },
      { topic, config: { ...config, columnsMax }, table: metadata },
      services,
    )
  const known = metadata === null ? 0 : leavesOf(messageColumns(fieldsOf(metadata))).length
  const first = await decodeWith(Math.min(known + FIRST_COLUMNS, declaredColumnsMax))
  const decoded = first.missed.some(({ reason }) => reason === 'limit') ? await decodeWith(declaredColumnsMax) : first
  const all = joinedColumns([], fieldsUnder(roots.toReversed(), decoded.fields))
  const isOfRecord = (field: (typeof all)[number]): boolean => view.hasRecords && (isOwnName(field.name) || isKeyStruct(field))
  const shown = all.filter(field => !isOfRecord(field) && view.dropped?.has(field.name) !== true)
  const positions = new Map(shown.map(({ name }, at) => [name, at]))
  const aliasOf = (name: string): string => identifier(`bayou decoded ${positions.get(name)}`)
  const underRoots = roots.map(root => fieldsUnder([root], decoded.fields))
  const items = shown.map(field => {
    const places = roots.filter((_, at) => fieldNamed(underRoots[at]!, field.name) !== undefined)
    return `${typedValue(field, `coalesce(${places.map(root => valueAt([...root, field.name])).join(', ')})`)} AS ${aliasOf(field.name)}`
  })
  const schema = decoded.fields.some(({ name }) => name === schemaColumn) ? valueAt([schemaColumn, 'id']) : 'NULL'
  const own = [`${decodedId} AS "bayou decoded id"`, `"value" IS NOT NULL AS ${isStillBytes}`, `${schema} AS ${decodedSchema}`]
  const readsAll = config.format === 'auto'
  const isMalformed = (reason: AsBytesReason): boolean => reason === 'malformed' || (reason === 'no-id' && readsAll)
  return {
    scope,
    paths,
    metadata: decoded.rowCount === 0 ? before : decoded.metadata,
    rowCount: decoded.rowCount,
    missed: decoded.missed.filter(({ reason }) => reason !== 'message'),
    unread: asBytesReasons.filter(reason => isUnread(reason) && !isMalformed(reason) && (decoded.asBytes[reason] ?? 0) > 0),
    columns: shown.map(typedField),
    valueOf: aliasOf,
    addTo: rows =>
      `(SELECT * FROM ${rows} LEFT JOIN (SELECT ${[...own, ...items].join(', ')} FROM ${decoded.rows}) ON "bayou decoded id" = ${rowId})`,
    fillsLists: true,
  }
}

/** Returns where messages have the field of a view's column: in each of its roots. */
export function placesOf({ roots }: TopicView, { names, fields, steps }: Column): ColumnPlace[] {
  return roots.map(root => ({ fields: [...root, ...fields.slice(-names.length)], steps }))
}

/** Returns the path by which a column's field is picked from a message. The nanoseconds of a time belong to its field. */
export function pathOf({ fields }: ColumnPlace): string[] {
  return fields.map(name => name.replace(/(:timestamp)?:nanos$/, ''))
}

export function hasDecoded({ paths }: DecodedFields, column: ColumnPlace): boolean {
  const own = `${keyOfFields(pathOf(column))} `
  return paths?.some(path => own.startsWith(`${keyOfFields(path)} `)) ?? true
}
