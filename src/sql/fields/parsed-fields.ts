/**
 * Reads fields without a column from plain JSON. Their types are a guess from some rows, and a row that does not fit it has a gap, after
 * which all rows are examined. Fields that have no simple type are left to the encoder (`decoded-fields.ts`).
 */
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { columnName } from '../../../storage/values/value-fields.ts'
import { pickedMembers } from '../calls.ts'
import type { Scope } from '../calls.ts'
import type { Job } from '../job.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { primitive } from './field-tree.ts'
import type { FurtherColumns } from './further-columns.ts'

/** A type in the form of DuckDB's `json_structure`. `JSON` stands for values of different kinds. */
type Structure = string | Structure[] | { [key: string]: Structure }

export interface JsonFields {
  /** The paths of the wanted fields. */
  readonly paths: readonly (readonly string[])[]
  /** A SQL condition on a row for whether its message may have a schema. */
  readonly hasSchema: string
}

export interface ParsedFields extends FurtherColumns {
  /** The top-level fields that have no simple type. Null if that may be so for any. */
  readonly others: readonly string[] | null
  /** A SQL condition for the rows that do not fit the types. */
  readonly isMisfit: string
  /** Whether no name in it comes from the messages, which may be erased. */
  readonly isFlat: boolean
}

/** An object whose keys are ids has more forms than this, and a longer one. */
const FORMS_MAX = 2000
const FORM_LENGTH_MAX = 10_000
const [DOCUMENT, FORM, PARSED] = ['bayou document', 'bayou form', 'bayou parsed'].map(identifier) as [string, string, string]
/** DuckDB says `JSON` for an empty object, as for values of different kinds. So this stands for it. */
const EMPTY = '[[[[null]]]]'
const sqlTypes: Readonly<Record<string, string>> = {
  BIGINT: 'long',
  DOUBLE: 'double',
  VARCHAR: 'string',
  BOOLEAN: 'boolean',
  NULL: '"null"',
}

/** Adds the *form* of each row: the structure of its wanted fields, with a mark for a number that a DOUBLE or a BIGINT may not hold. */
function withForms(rows: string, { paths, hasSchema }: JsonFields): string {
  const has = (digits: string): string => `regexp_matches(${DOCUMENT}, '[:,[]\\s*-?(${digits})')`
  const size = `CASE WHEN NOT ${has('\\d{16}')} THEN '' WHEN ${has('9\\d{18}|\\d{20}')} THEN 'huge' ELSE 'long' END`
  const form = `coalesce(TRY(json_structure(replace(${DOCUMENT}, '{}', '${EMPTY}')))::VARCHAR || ${size}, '?')`
  const picked = `SELECT *, ${pickedMembers}("value", ${literal(JSON.stringify(paths))}) AS ${DOCUMENT} FROM ${rows}`
  return `(SELECT *, CASE WHEN ${hasSchema} THEN '?' WHEN ${DOCUMENT} IS NOT NULL THEN ${form} END AS ${FORM} FROM (${picked}))`
}

/**
 * `rows` is a relation with the messages in `value`. `isKept` chooses among the members that have a simple type. In a
 * sample, a field that is always null is a text: DuckDB would not read it otherwise, and so not check the other rows.
 */
export async function parsedFieldsIn(
  job: Job,
  { rows, scope, isSample = false }: { readonly rows: string; readonly scope: Scope; readonly isSample?: boolean },
  fields: JsonFields,
  isKept: (path: readonly string[], isInList: boolean, isNull: boolean) => boolean = () => true,
): Promise<ParsedFields> {
  const numbered = `(SELECT ${FORM}, row_number() OVER () AS n FROM ${withForms(rows, fields)})`
  const found = await job.select(`SELECT ${FORM} FROM ${numbered} WHERE ${FORM} IS NOT NULL GROUP BY ALL ORDER BY min(n)`, FORMS_MAX, scope)
  const forms = found.rows.flat() as string[]
  const isPlain = found.cutAt === null && forms.every(form => form !== '?' && form.length <= FORM_LENGTH_MAX)
  const all = isPlain ? forms.map(structureOf).reduce(joined, {}) : {}
  const rounded = forms.some(form => form.endsWith('huge'))
    ? ['DOUBLE', 'BIGINT']
    : forms.some(form => form.endsWith('long'))
      ? ['DOUBLE']
      : []
  const isSimple = (structure: Structure): boolean => {
    if (typeof structure === 'string') return structure !== 'JSON' && !rounded.includes(structure)
    const names = Object.keys(structure).map(folded)
    return new Set(names).size === names.length && names.every(name => /^[^\0]+$/.test(name)) && Object.values(structure).every(isSimple)
  }
  const keptOf = (structure: Structure, path: readonly string[], isInList: boolean): Structure | undefined => {
    const inner = typeof structure === 'string' ? [] : Object.entries(structure)
    if (inner.length === 0)
      return isKept(path, isInList, structure === 'NULL')
        ? structure === 'NULL' && isSample
          ? 'VARCHAR'
          : typeof structure === 'string'
            ? structure
            : 'JSON'
        : undefined
    const isList = Array.isArray(structure)
    const kept = inner
      .map(([key, one]) => [key, keptOf(one, isList ? path : [...path, key], isInList || isList)] as const)
      .filter(([, one]) => one)
    return kept.length === 0 ? undefined : isList ? [kept[0]![1]!] : (Object.fromEntries(kept) as Structure)
  }
  const spellings = Map.groupBy(Object.entries(all), ([key]) => columnName(key, false).toLowerCase())
  const [simple, others] = [true, false].map(wanted =>
    [...spellings.values()].filter(same => wanted === (same.length === 1 && isSimple(same[0]![1]))),
  )
  const kept = simple!.flat().flatMap(([key, structure]) => {
    const one = keptOf(structure, [key], false)
    return one === undefined ? [] : [[key, one] as const]
  })
  // As in a table, a field with the name of a record's column gets a prefix.
  const keys = new Map(kept.map(([key]) => [columnName(key, true) === columnName(key, false) ? key : columnName(key, true), key]))
  const transformed = `TRY(json_transform(${DOCUMENT}, ${literal(JSON.stringify(Object.fromEntries(kept)))}))`
  return {
    columns: Array.from(keys.keys(), (name, at): DeltaField => ({ name, physicalName: name, type: typeOf(kept[at]![1]) })),
    valueOf: name => `${PARSED}[${literal(keys.get(name)!)}]`,
    addTo: own => (kept.length === 0 ? own : `(SELECT *, ${transformed} AS ${PARSED} FROM ${withForms(own, fields)})`),
    fillsLists: false,
    others: isPlain ? others!.map(same => same[0]![0]) : null,
    isMisfit: `${FORM} NOT IN (${forms.map(literal).join(', ')})`,
    isFlat: Object.values(all).every(structure => typeof structure === 'string'),
  }
}

function structureOf(form: string): Structure {
  const text = form.replace(/[a-z]*$/, '').replaceAll(EMPTY.replace('null', '"NULL"'), '{}')
  // Unsigned numbers would overflow in differences.
  return JSON.parse(text, (_, part: Structure) => (part === 'UBIGINT' ? 'BIGINT' : part)) as Structure
}

function joined(a: Structure, b: Structure): Structure {
  if (a === b || b === 'NULL') return a
  if (a === 'NULL') return b
  if (typeof a === 'string' || typeof b === 'string') return [a, b].every(one => one === 'BIGINT' || one === 'DOUBLE') ? 'DOUBLE' : 'JSON'
  if (Array.isArray(a) || Array.isArray(b)) return Array.isArray(a) && Array.isArray(b) ? [joined(a[0]!, b[0]!)] : 'JSON'
  const members = new Map(Object.entries(a))
  for (const [key, inner] of Object.entries(b)) members.set(key, joined(members.get(key) ?? 'NULL', inner))
  return Object.fromEntries(members)
}

function typeOf(structure: Structure): DeltaType {
  if (typeof structure === 'string') return primitive(sqlTypes[structure] ?? 'json')
  if (Array.isArray(structure)) return { kind: 'array', element: typeOf(structure[0]!) }
  return { kind: 'struct', fields: Object.entries(structure).map(([name, inner]) => ({ name, physicalName: name, type: typeOf(inner) })) }
}
