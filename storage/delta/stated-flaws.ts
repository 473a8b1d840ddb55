/**
 * The flaws of columns: their codes, their texts, and the table properties that store both. Only codes are compared, so a text can be
 * reworded (ADR 30).
 */
import { crc32 } from 'node:zlib'
import { jsonOrUndefined } from '../json/json-or-undefined.ts'
import { oldFlaw } from '../old-formats/sentences.ts'
import { lackMark, parsedLack } from '../values/lack-marks.ts'
import type { Lack, LackReason } from '../values/lack-marks.ts'
import { declaredColumnsMax } from '../values/schema-growth.ts'
import type { Metadata } from './actions.ts'
import { columnFlawsProperty, flawsIn, namesOf, withFlawsIn } from './flaws.ts'

export interface ColumnFlaw {
  /** A mark of `lack-marks.ts`, or `untypedCode`. Empty for a stored line whose meaning is unknown. */
  readonly code: string
  /** The problem, a semicolon, and the remedy. */
  readonly text: string
}

/** The code of the flaw that a backfill is not done. */
export const untypedCode = 'untyped'

/** Has `<checksum of a line>=<code>` for each line of `bayou.column.flaws`. The checksum keeps a code from passing to another line. */
const codesProperty = 'bayou.column.flaw.codes'

const FROM_VALUE = 'read the original data from the column valueBytes, or value if there is none'
const lackTexts: Readonly<Record<Exclude<LackReason, 'ids'>, (field: string) => string>> = {
  limit: () =>
    `some fields have no column, because the table has reached bayou.value.columns.max, or the ${declaredColumnsMax} columns that the auto ` +
    `format allows for a schema, or its columns are fixed; raise bayou.value.columns.max, unset bayou.value.columns, or ${FROM_VALUE}`,
  map: () => 'some keys of a map have no column; declare the map in bayou.value.json.hints, as PATH:map or PATH:text',
  name: () => `some fields have no column, because their name is empty or too long; ${FROM_VALUE}`,
  type: field =>
    `some values of ${field} have a different type, and are missing from the column; ${FROM_VALUE}, or declare the type in bayou.value.json.hints`,
  number: field => `some numbers in ${field} do not fit the column type, and are missing or rounded; ${FROM_VALUE}`,
  moved: field =>
    `some values of ${field} have a different type, so its column lacks those values, which are in a column with that type in its name; ` +
    'read both columns (the other one has a suffix such as _string, or is the field of a union branch)',
  repeated: () => `objects have a field twice, and its column has the first value; ${FROM_VALUE}`,
  message: () => `messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema; ${FROM_VALUE}`,
  malformed: () =>
    `some messages have NULL in all columns, because they are malformed or in a different format; ${FROM_VALUE}, ` +
    'and to clear this warning, erase these messages or set bayou.value.format=bytes',
  keys: () =>
    'message keys have no columns, because a field of the message values already uses the column name keyFields; ' +
    'read the original data from the key column',
  'unknown-field': () =>
    'some Protobuf messages contain fields that are not in their schema; configure the producer with the schema that it actually encodes with',
}

/** Returns null for ids, which are not meant to be columns, and for a reason that a later release has added. */
export function flawOfLack(lack: Lack): ColumnFlaw | null {
  if (lack.reason === 'ids' || !Object.hasOwn(lackTexts, lack.reason)) return null
  return { code: lackMark(lack), text: lackTexts[lack.reason](lack.field === undefined ? 'a column' : namesOf([lack.field])) }
}

export function reasonOf({ code }: ColumnFlaw): LackReason | undefined {
  return parsedLack(code)?.reason
}

/** Equal for flaws that say the same. */
export function keyOfFlaw({ code, text }: ColumnFlaw): string {
  return code || text
}

/** Returns the flaws without duplicates, in the order of their texts. */
export function distinctFlaws(flaws: readonly ColumnFlaw[]): ColumnFlaw[] {
  return [...new Map(flaws.map(flaw => [keyOfFlaw(flaw), flaw])).values()].sort((a, b) => (a.text < b.text ? -1 : 1))
}

/** The flaws of messages that the property has, in today's wording. */
export function statedLacks(metadata: Metadata): ColumnFlaw[] {
  const codes = new Map(metadata.configuration[codesProperty]?.split(' ').map(pair => pair.split('=') as [string, string]))
  const flaws = flawsIn(metadata, columnFlawsProperty).map(text => {
    const code = codes.get(checksumOf(text)) ?? oldCodeOf(text)
    const lack = parsedLack(code)
    return (lack && flawOfLack(lack)) ?? { code, text }
  })
  return distinctFlaws(flaws.filter(({ code }) => code !== untypedCode))
}

/** Returns `metadata` itself if it states just these flaws, so that a commit has no needless `metaData` action. */
export function withStatedFlaws(metadata: Metadata, flaws: readonly ColumnFlaw[]): Metadata {
  const after = withFlawsIn(metadata, columnFlawsProperty, textsOf(flaws))
  if (after === metadata) return metadata
  const { [codesProperty]: _, ...configuration } = after.configuration
  const codes = flaws.flatMap(({ code, text }) => (code === '' ? [] : `${checksumOf(text)}=${code}`)).join(' ')
  return { ...after, configuration: codes === '' ? configuration : { ...configuration, [codesProperty]: codes } }
}

export function textsOf(flaws: readonly ColumnFlaw[]): string[] {
  return flaws.map(({ text }) => text)
}

function checksumOf(text: string): string {
  return crc32(text).toString(16)
}

function oldCodeOf(text: string): string {
  const old = oldFlaw(text)
  if (old === null) return ''
  if (old.reason === 'untyped') return untypedCode
  const field = jsonOrUndefined(old.quoted ?? '')
  return lackMark({ reason: old.reason, field: typeof field === 'string' ? field : undefined })
}
