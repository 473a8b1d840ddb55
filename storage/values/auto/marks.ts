/**
 * Marks say how the rows of a data file were typed, so that the Delta log shows which files need a backfill. A file that is made from other
 * files has the marks of all of them. docs/internals/FORMATS.md ("Marks") has the list.
 */
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { LeafType } from '../leaf-column.ts'
import type { SchemaRef } from '../schema/schema-ids.ts'
import { ownerOf, typeAt } from '../value-fields.ts'
import type { ColumnPath, ValueField } from '../value-fields.ts'
import type { RecordFormats } from '../value-formats.ts'

/** The key for marks in the key-value metadata of a footer and in the tags of an add action. It is also the name of a table property. */
export const typingKey = 'bayou.typing'
/** Some rows are JSON, whose columns no schema states. */
export const jsonMark = 'json'
/** Some columns may have values that other programs wrote. */
export const foreignMark = 'foreign'
/** Some rows were not typed with `auto`. */
export const untypedMark = 'format=none'
/** The file's other marks say which values lack a column. Release 0.3.0 wrote neither those marks nor this one. */
export const countedMark = 'counted'
/** Some rows are from a file without `countedMark`. */
export const uncountedMark = 'uncounted'
/** The file has only some rows of its source files, so the rows that its `lacks:` marks refer to may be gone. */
export const thinnedMark = 'thinned'
/** Some rows are from a typed file of another program, which does not say which values lack a column. */
export const unmarkedMark = 'unmarked'
/** Some fields have no column because the topic's columns were fixed. The file is stale if the table expects `notFixed`. */
export const fixedMark = 'fixed=yes'
export const notFixed: Readonly<Record<string, string>> = { fixed: 'no' }
/** The key of the mark `subject=unknown`: some values had no schema id, and the topic's subject had no version. */
export const subjectKey = 'subject'

/** Maximum number of schemas that a table keeps track of. */
export const schemasMax = 1000
/** Maximum number of `emptyMark`s per file, and the number of their buckets. */
const emptiesMax = 256
/** Maximum number of marks per file. Further ones are left out. */
const marksMax = schemasMax + emptiesMax + 256

export type RecordPart = 'value' | 'key'

export interface Wish {
  readonly path: ColumnPath
  readonly type: LeafType
}

export function shortHash(data: unknown): string {
  return hash('sha256', JSON.stringify(data), 'base64url').slice(0, 11)
}

/** Hashes the format configs of a topic. Configs that yield the same rows have the same hash. */
export function formatHash(config: (RecordFormats & { readonly columnsMax: number }) | undefined): string {
  if (config === undefined) return 'bytes'
  const { format, keyFormat, jsonHints = [], subject, message, columnsMax } = config
  return shortHash([format, keyFormat, jsonHints, subject, message, columnsMax])
}

export function formatMarks(options: RecordFormats & { readonly columnsMax: number; readonly epoch?: number }): string[] {
  return [`format=${formatHash(options)}`, `epoch=${options.epoch ?? 0}`]
}

/** Returns the mark key for a schema of values or keys. `message` is the index of a Protobuf message among the types of its layout. */
export function schemaKey(part: RecordPart, ref: SchemaRef, message?: number): string {
  return `${part[0]}:${ref}${message === undefined ? '' : `:${message}`}`
}

/** The key of the mark for an id that the registry lacked. The mark has the value `unknown`. */
export function unknownKey(ref: SchemaRef): string {
  return `u:${ref}`
}

/** The counterpart of `schemaKey` and `unknownKey`; null for other keys. `part` is null for an unknown id. */
export function parsedSchemaKey(
  key: string,
): { readonly part: RecordPart | null; readonly ref: SchemaRef; readonly message?: number } | null {
  const [, kind, ref, message] = /^([vku]):([\da-f-]+)(?::(\d+))?$/.exec(key) ?? []
  if (ref === undefined) return null
  const part = kind === 'v' ? 'value' : kind === 'k' ? 'key' : null
  return { part, ref: /^\d+$/.test(ref) ? Number(ref) : ref, ...(message !== undefined && { message: Number(message) }) }
}

/** Returns the schemas of values that these marks name, each once. */
export function valueSchemasIn(marks: readonly string[]): SchemaRef[] {
  const keys = marks.flatMap(mark => parsedSchemaKey(partsOf(mark)[0]) ?? [])
  return [...new Set(keys.flatMap(({ part, ref }) => (part === 'value' ? ref : [])))]
}

/** Returns the mark that says that a table column needs the wider type `type` for some rows of the file. */
export function wishMark(path: ColumnPath, type: LeafType): string {
  return `wish:${pathText(path)}=${type}`
}

/** Whether some rows were typed with `auto` by a release that did not say which values lack a column. */
export function isUncounted(text: string): boolean {
  const marks = ` ${text} `
  return marks.includes(` ${uncountedMark} `) || (marks.includes(' epoch=') && !marks.includes(` ${countedMark} `))
}

/**
 * Returns the mark for a *gap*: the object at `path` had a field for which no column was left. The mark's value is the object's number of
 * columns at that time. If that number changes, the field may have a column.
 */
export function gapMark(path: ColumnPath, columns: readonly ValueField[]): string {
  const type = typeAt(columns, path)
  return `gap:${pathText(path)}=${typeof type === 'object' ? type.length : 0}`
}

/**
 * Returns the mark for a field of the object at `path` that was `[]` or `{}` and had no column. That is a gap too, but only the columns in
 * the field's bucket count. The name itself may be personal data.
 */
export function emptyMark(path: ColumnPath, field: string, columns: readonly ValueField[]): string {
  return bucketMark(path, bucketOf(field), columns)
}

function bucketMark(path: ColumnPath, bucket: number, columns: readonly ValueField[]): string {
  const type = typeAt(columns, path)
  const inBucket = typeof type === 'object' ? type.filter(column => bucketOf(ownerOf(column) ?? column.name) === bucket) : []
  return `empty:${pathText(path)}:${bucket}=${inBucket.length}`
}

function bucketOf(field: string): number {
  return crc32(field.toLowerCase()) % emptiesMax
}

/** Whether a mark or its key is that of a gap. */
export function isGap(mark: string): boolean {
  return mark.startsWith('gap:') || mark.startsWith('empty:')
}

/** Returns the key of each gap among `marks` (marks or their keys), with the value that it should have for these columns. */
export function expectedGaps(marks: Iterable<string>, columns: readonly ValueField[]): Record<string, string> {
  const expected = [...marks].filter(isGap).map(mark => {
    const [, path, bucket] = partsOf(mark)[0].split(':') as [string, string, string?]
    return bucket === undefined ? gapMark(parsedPath(path), columns) : bucketMark(parsedPath(path), Number(bucket), columns)
  })
  return Object.fromEntries(expected.map(partsOf))
}

/** Returns the mark which says that the object at `path` has ids as keys. */
export function idsMark(path: ColumnPath): string {
  return `ids:${pathText(path)}`
}

/** The paths of the `idsMark`s among `marks`. */
export function idMapsIn(marks: Iterable<string>): ColumnPath[] {
  return [...marks].filter(mark => mark.startsWith('ids:')).map(mark => parsedPath(mark.slice('ids:'.length)))
}

export function pathText(path: ColumnPath): string {
  return path.map(name => encodeURIComponent(name.toWellFormed())).join('/')
}

export function parsedPath(text: string): ColumnPath {
  return text === '' ? [] : text.split('/').map(name => new URLSearchParams(`n=${name}`).get('n')!)
}

/** Returns null for other marks. */
export function parsedWish(mark: string): Wish | null {
  const [, path, type] = /^wish:(\S+)=(double|long|string|timestamp|decimal\(38,(?:[12]?\d|3[0-8])\))$/.exec(mark) ?? []
  return path === undefined ? null : { path: parsedPath(path), type: type as LeafType }
}

/** The key and the value of a mark. */
export function partsOf(mark: string): readonly [key: string, value: string] {
  const at = mark.indexOf('=')
  return at < 0 ? [mark, ''] : [mark.slice(0, at), mark.slice(at + 1)]
}

export function printMarks(marks: Iterable<string>): string {
  const rankOf = (mark: string): number => (mark.startsWith('u:') ? 3 : /^[vk]:/.test(mark) ? 2 : mark.startsWith('wish:') ? 1 : 0)
  let empties = 0
  const kept = [...new Set(marks)].filter(mark => !mark.startsWith('empty:') || ++empties <= emptiesMax)
  const sorted = kept.sort((a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : 1))
  const unknown = sorted.findIndex(mark => rankOf(mark) === 3)
  return sorted.slice(0, Math.min(marksMax, unknown < 0 ? Infinity : unknown + unknownMax)).join(' ')
}

/** Maximum number of unknown schema ids in a file's marks. Arbitrary bytes can look like any id. */
export const unknownMax = 16

export function parseMarks(text: string | undefined): string[] {
  return text === undefined || text === '' ? [] : text.split(' ')
}
