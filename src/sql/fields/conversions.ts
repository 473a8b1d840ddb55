/** SQL that converts a value to another type without loss. `fail` is the SQL for a value that does not convert. */
import { literal } from '../sql-text.ts'
import { isInteger, isNumeric } from './field-tree.ts'

const JSON_NUMBER = literal(String.raw`-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?`)
/** Also a code such as `007`, which counts as a number where the statement asks for one. */
const WRITTEN_NUMBER = literal(String.raw`\s*[-+]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*`)

export interface NumberForm {
  readonly type: string
  /** Whether it may be rounded, because it is only compared with constants that a DOUBLE holds. */
  readonly mayRound?: boolean
  /** What a text without digits becomes, and a value that is no scalar. Without it, such a value fails. */
  readonly word?: string | undefined
  /** Whether a code counts as a number. */
  readonly takesCodes?: boolean
}

/** Stand-ins for a word that is compared with numbers: it is neither equal, greater nor less. */
export function wordFor(kind: 'equality' | 'order', type: string): string {
  return kind === 'order' ? 'NULL' : type === 'DOUBLE' ? `'NaN'::DOUBLE` : `(-1e38)::${type}`
}

/** `from` is empty for a value that is no scalar. */
export function toNumber(value: string, from: string, { type, mayRound, word, takesCodes }: NumberForm, fail: string): string {
  const number = `TRY_CAST(${value} AS ${type})`
  if (from === type || (isNumeric(from) && mayRound === true)) return number
  if (isNumeric(from)) return `CASE WHEN TRY_CAST(${number} AS ${from}) = ${value} THEN ${number} ELSE ${fail} END`
  if (from === 'JSON') return toNumber(`(${value} ->> '$')`, 'VARCHAR', { type, mayRound: mayRound === true, word }, fail)
  if (from !== 'VARCHAR') return word ?? fail
  const double = `TRY_CAST(${value} AS DOUBLE)`
  // Beyond 2^53, a DOUBLE rounds whole numbers.
  const isExact =
    mayRound === true
      ? 'true'
      : isInteger(type)
        ? `${number} IS NOT NULL AND regexp_full_match(${value}, '[^.eE]*(\\.0*)?\\s*')`
        : `${number}::DOUBLE = ${double} AND (abs(${double}) < ${2 ** 53} OR regexp_matches(${value}, '[.eE]'))`
  const ofWord = word === undefined ? '' : `WHEN regexp_matches(${value}, '^(\\D*$|[{[])') THEN ${word}`
  return `CASE WHEN regexp_full_match(${value}, ${takesCodes === true ? WRITTEN_NUMBER : JSON_NUMBER}) AND ${isExact} THEN ${number} ${ofWord} ELSE ${fail} END`
}

export function toType(value: string, from: string, type: string, fail: string): string {
  if (isNumeric(type)) return toNumber(value, from, { type }, fail)
  return from === type || (from === 'DATE' && type.startsWith('TIMESTAMP')) ? `${value}::${type}` : fail
}

const isNested = (variant: string): string => `regexp_matches(variant_typeof(${variant}), '^(OBJECT|ARRAY)')`

/** A text that has an object or an array is read as that, as JSON functions read a text column. */
export function textToVariant(text: string, otherwise: string): string {
  return `coalesce(CASE WHEN regexp_matches(${text}, '^\\s*[{[]') THEN TRY_CAST(${text} AS JSON)::VARIANT END, ${otherwise})`
}

export function variantToText(variant: string): string {
  return `CASE WHEN ${isNested(variant)} THEN to_json(${variant})::VARCHAR ELSE ${variant}::VARCHAR END`
}

export function variantToJson(variant: string): string {
  return `to_json(CASE WHEN variant_typeof(${variant}) = 'VARCHAR' THEN ${textToVariant(`${variant}::VARCHAR`, variant)} ELSE ${variant} END)`
}

export function variantToNumber(variant: string, form: NumberForm, fail: string): string {
  const isOwn = `variant_typeof(${variant}) = ${form.type === 'DOUBLE' ? "'DOUBLE'" : form.type === 'BIGINT' ? "'INT64'" : "''"}`
  const ofText = toNumber(`${variant}::VARCHAR`, 'VARCHAR', form, fail)
  return `CASE WHEN ${variant} IS NULL THEN NULL WHEN ${isOwn} THEN TRY_CAST(${variant} AS ${form.type}) WHEN ${isNested(variant)} THEN ${form.word ?? fail} ELSE ${ofText} END`
}

/** Some producers write 1 and 0, or the words in quotes. */
export function variantToTruth(variant: string, fail: string): string {
  const is = (texts: string): string => `lower(${variant}::VARCHAR) IN (${texts})`
  return `CASE WHEN ${variant} IS NULL THEN NULL WHEN ${is("'true', '1', '1.0'")} THEN true WHEN ${is("'false', '0', '0.0'")} THEN false ELSE ${fail} END`
}

/** The names that `variant_typeof` has for the values that convert to a type. */
const variantTypes: Readonly<Record<string, string>> = {
  VARCHAR: 'VARCHAR',
  BOOLEAN: 'BOOL.*',
  DATE: 'DATE',
  TIMESTAMP: 'DATE|TIMESTAMP_MICROS',
  'TIMESTAMP WITH TIME ZONE': 'DATE|TIMESTAMP_MICROS_TZ',
}

/** Returns null for a type that has no such conversion. */
export function variantToType(variant: string, type: string, fail: string): string | null {
  if (isNumeric(type)) return variantToNumber(variant, { type, takesCodes: true }, fail)
  if (!Object.hasOwn(variantTypes, type)) return null
  const fits = `regexp_full_match(variant_typeof(${variant}), ${literal(variantTypes[type]!)})`
  return `CASE WHEN ${variant} IS NULL THEN NULL WHEN ${fits} THEN ${variant}::${type} ELSE ${fail} END`
}

/** DuckDB sorts all whole numbers before all fractions, so each number becomes a DOUBLE. */
export function variantToSortKey(variant: string): string {
  return `CASE WHEN regexp_matches(variant_typeof(${variant}), '^(U?INT\\d|FLOAT|DECIMAL)') THEN ${variant}::DOUBLE::VARIANT ELSE ${variant} END`
}

export function typeInWords(type: string): string {
  if (isNumeric(type)) return 'a number'
  return type.startsWith('TIMESTAMP') ? 'a time' : ({ VARCHAR: 'a text', BOOLEAN: 'true or false', DATE: 'a date' }[type] ?? 'of one type')
}
