/** Makes columns of the fields that a statement names, on a topic whose JSON is only in `value`. DuckDB parses it. */
import { fieldName } from '../../../storage/values/value-fields.ts'
import { lastValues } from '../calls.ts'
import type { Scope } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { pathText } from './columns.ts'
import { isNumber, joinedStructure, restsOf, withEmptyObjects, withMembersOf } from './json-structures.ts'
import type { Structure } from './json-structures.ts'

/** Keys; null stands for the elements of an array. */
type JsonPath = readonly (string | null)[]

export interface JsonColumn {
  readonly name: string
  readonly key: string
  /** An object without members stays one here, although its column is JSON: later values can still make it a struct. */
  readonly structure: Structure
  /** Whether some values have numbers that a DOUBLE may round. */
  readonly hasLongNumbers: boolean
}

const [decoded, byteOrderMark] = [`decode("value", 'replace')`, 'chr(65279)']
/** `ltrim` copies each text. */
const valueText = `CASE WHEN starts_with(${decoded}, ${byteOrderMark}) THEN ltrim(${decoded}, ${byteOrderMark}) ELSE ${decoded} END`
/** NULL unless the value is JSON, with or without a byte order mark. */
export const document = `TRY_CAST(${valueText} AS JSON)`
const KEYS_MAX = 1000
/** A field whose structure takes more characters than this, such as a map with ids as keys, does not become a struct with all its keys. */
const STRUCTURE_LENGTH_MAX = 10_000
/** Nor does a field whose values have more structures than this. */
const STRUCTURES_MAX = 2000
const DIGITS_MAX = 38

/** Returns the SQL for the JSON of a value. `hasRepeats` says whether one of the messages repeats a field. */
function documentOf(hasRepeats: boolean): string {
  return hasRepeats ? `coalesce(TRY_CAST(${lastValues}(${valueText}) AS JSON), ${document})` : document
}

/** Adds the columns to a SELECT that has `value`. They are extracted together, because each extraction parses the whole message. */
export function withColumns(select: string, columns: readonly JsonColumn[], hasRepeats: boolean): string {
  const all = identifier('bayou fields')
  const extracted = `json_extract(${documentOf(hasRepeats)}, [${columns.map(({ key }) => pointerTo([key])).join(', ')}]) AS ${all}`
  const values = columns.map(
    ({ name, structure }, at) =>
      `json_transform(${all}[${at + 1}], ${literal(JSON.stringify(withValidKeys(structure)))}) AS ${identifier(name)}`,
  )
  return `SELECT * EXCLUDE (${all}), ${values.join(', ')} FROM (SELECT *, ${extracted} FROM (${select}))`
}

/** Whether these columns lose nothing of the values that have the `others`. */
export function holds(columns: readonly JsonColumn[], others: readonly JsonColumn[]): boolean {
  return others.every(({ name, key, structure, hasLongNumbers }) => {
    const own = columns.find(column => column.name === name && column.key === key)?.structure
    return own !== undefined && JSON.stringify(own) === JSON.stringify(hasLongNumbers ? structure : joinedStructure(own, structure))
  })
}

/** Returns the columns of all rows with the types of `covered`, which are those of the rows that the statement is about. */
export function withTypesOf(
  covered: readonly JsonColumn[],
  all: readonly JsonColumn[],
  paths: readonly (readonly string[])[],
): JsonColumn[] {
  return all.map(column => {
    const own = covered.find(({ key }) => key === column.key)
    return own === undefined
      ? column
      : { ...column, structure: withMembersOf(own.structure, column.structure, restsOf(paths, column.name)) }
  })
}

export class JsonFields {
  /** Keys that differ only in case from those that became columns or fields. */
  readonly otherSpellings: { readonly taken: readonly string[]; readonly other: readonly string[] }[] = []
  readonly #job: Job
  readonly #scope: Scope
  /** The top-level keys that have long numbers. */
  readonly #long = new Set<string>()
  readonly #documents: string

  /** `rows` is a relation with the column `value`. */
  constructor(job: Job, rows: string, hasRepeats: boolean, scope: Scope) {
    this.#job = job
    this.#scope = scope
    this.#documents = `(SELECT ${documentOf(hasRepeats)} AS document FROM ${rows})`
  }

  /** `paths`: names of columns, each with the fields below it that are needed. Those that no message has are left out. */
  async columnsFor(paths: readonly (readonly string[])[]): Promise<JsonColumn[]> {
    // As with typed columns, a field with a reserved name is named with a prefix: `value_key` is the field `key`.
    const names = [...new Set(paths.map(([name]) => name!))]
    const keys = await this.#keysAmong([], [...names, ...names.map(fieldName)])
    const byName = new Map(keys.map(key => [folded(key), key]))
    const columns = new Map<string, JsonColumn>()
    const wanted = names.flatMap(name => {
      const key = byName.get(folded(name)) ?? byName.get(folded(fieldName(name)))
      return key === undefined ? [] : [{ key, name: folded(key) === folded(name) ? key : `value_${key}` }]
    })
    const described = await this.#describe(wanted.map(({ key }) => [key]))
    for (const [at, { key, name }] of wanted.entries()) {
      if (columns.has(name)) continue
      const structure = await this.#fitted([key], described[at]!, restsOf(paths, name))
      columns.set(name, { name, key, structure, hasLongNumbers: this.#long.has(key) })
    }
    return [...columns.values()]
  }

  /**
   * Returns the keys of the object at `path` that match `names`. Of keys that differ only in case, only one can be a column: the one that
   * the statement spells.
   */
  async #keysAmong(path: readonly string[], names: readonly string[]): Promise<string[]> {
    if (names.length === 0) return []
    const all = `SELECT unnest(json_keys(document, ${pointerTo(path)})) AS name FROM ${this.#documents}`
    const wanted = names.map(name => `lower(${literal(name)})`)
    const { rows } = await this.#job.select(
      `SELECT DISTINCT name FROM (${all}) WHERE lower(name) IN (${wanted.join(', ')}) ORDER BY 1`,
      KEYS_MAX,
      this.#scope,
    )
    const named = new Set(names.map(folded))
    const found = (rows.flat() as string[]).filter(key => named.has(folded(key)))
    return Array.from(Map.groupBy(found, folded).values(), same => {
      const [key, second] = same.length === 1 ? same : same.filter(one => names.includes(one))
      if (key === undefined || second !== undefined) {
        const fields = same.map(one => pathText([...path, one])).join(' and ')
        const hint = "decode(value) ->> 'name' tells them apart. With bayou.value.format=auto each has a column."
        throw new SqlError('invalid', `the messages have the fields ${fields}, which are one name in SQL`, hint)
      }
      for (const other of same) if (other !== key) this.otherSpellings.push({ taken: [...path, key], other: [...path, other] })
      return key
    })
  }

  /** Returns the type of all values at each path, with numeric types in which no value is rounded. */
  async #describe(paths: readonly (readonly string[])[]): Promise<Structure[]> {
    if (paths.length === 0) return []
    // `json_group_structure` would keep all values in memory, so DuckDB only lists the different structures.
    const found = `SELECT json_extract(document, [${paths.map(pointerTo).join(', ')}]) AS found, row_number() OVER () AS n FROM ${this.#documents}`
    const values = `SELECT unnest(found) AS v, unnest(range(${paths.length})) AS place, n FROM (${found})`
    const nulled = `CASE WHEN contains(v, '{}') THEN json_structure(replace(v, '{}', 'null')) END`
    const kinds = `place, json_structure(v), ${nulled}, bool_or(length(v) > 15 AND regexp_matches(v, '(^|[^.\\d])\\d{16}'))`
    const sql = `SELECT ${kinds} FROM (${values}) WHERE v IS NOT NULL GROUP BY ALL ORDER BY min(n)`
    const { rows, cutAt } = await this.#job.select(sql, STRUCTURES_MAX, this.#scope)
    if (cutAt !== null && paths.length === 1) return ['JSON']
    const structures: Structure[] = []
    for (const [at, path] of paths.entries()) {
      const own = (rows as [number, string, string | null, boolean][]).filter(([place]) => place === at)
      if (cutAt !== null) structures.push(...(await this.#describe([path])))
      else {
        // DuckDB would choose unsigned numbers, whose differences overflow.
        const signed = mapNumbers(structureOf(own), path, type => (type === 'DOUBLE' ? type : 'BIGINT'))
        const isLong = own.some(row => row[3])
        if (isLong) this.#long.add(path[0]!)
        structures.push(isLong ? await this.#withLongNumbers(path, signed) : signed)
      }
    }
    return structures
  }

  async #withLongNumbers(path: JsonPath, structure: Structure): Promise<Structure> {
    const aggregates: string[] = []
    mapNumbers(structure, path, (type, place) => {
      const most = (measure: string): string => `max(${greatestAt('document', place, measure)})`
      aggregates.push(
        most(`(regexp_full_match(text, '-?\\d+') AND abs(TRY_CAST(text AS DOUBLE)) >= ${2 ** 53})::INTEGER`),
        most(`length(regexp_extract(text, '\\d+'))`),
        // An exponent, NaN and Infinity rule out a DECIMAL.
        most(`CASE WHEN regexp_matches(lower(text), '[en]') THEN ${DIGITS_MAX} ELSE length(regexp_extract(text, '\\.(\\d+)', 1)) END`),
      )
      return type
    })
    const row = aggregates.length === 0 ? [] : ((await this.#row(aggregates)) as number[])
    return mapNumbers(structure, path, type => {
      const [isLong, digits, places] = row.splice(0, 3) as [number, number, number]
      if (isLong !== 1 || (type === 'BIGINT' && digits < 19)) return type
      return digits + places > DIGITS_MAX ? 'VARCHAR' : places === 0 ? 'HUGEINT' : `DECIMAL(${DIGITS_MAX},${places})`
    })
  }

  /**
   * If `rests` says that only some fields are needed of an object whose keys are not valid in a struct, it becomes a struct of these
   * fields. So does a value whose JSON type differs between messages.
   */
  async #fitted(path: readonly string[], structure: Structure, rests: readonly (readonly string[])[]): Promise<Structure> {
    const isPartial = rests.length > 0 && rests.every(rest => rest.length > 0)
    if (!isPartial || Array.isArray(structure) || (typeof structure === 'string' && structure !== 'JSON')) return structure
    let entries: (readonly [string, Structure])[]
    if (typeof structure !== 'string' && hasValidKeys(structure)) entries = Object.entries(structure)
    else {
      const keys = await this.#keysAmong(path, [...new Set(rests.map(([name]) => name!))])
      const described = await this.#describe(keys.map(key => [...path, key]))
      entries = keys.map((key, at) => [key, described[at]!])
    }
    const fitted: [string, Structure][] = []
    for (const [key, inner] of entries) fitted.push([key, await this.#fitted([...path, key], inner, restsOf(rests, key))])
    return Object.fromEntries(fitted)
  }

  async #row(aggregates: readonly string[]): Promise<unknown[]> {
    return (await this.#job.select(`SELECT ${aggregates.join(', ')} FROM ${this.#documents}`, 1, this.#scope)).rows[0]!
  }
}

function structureOf(rows: readonly (readonly [place: number, structure: string, nulled: string | null, ...unknown[]])[]): Structure {
  let joined: Structure = 'NULL'
  for (const [, text, nulled] of rows) {
    if (text.length > STRUCTURE_LENGTH_MAX) return 'JSON'
    const structure = JSON.parse(text) as Structure
    joined = joinedStructure(joined, nulled === null ? structure : withEmptyObjects(structure, JSON.parse(nulled) as Structure))
    if (JSON.stringify(joined).length > STRUCTURE_LENGTH_MAX) return 'JSON'
  }
  return joined
}

function mapNumbers(structure: Structure, path: JsonPath, map: (type: string, path: JsonPath) => string): Structure {
  if (typeof structure === 'string') return isNumber(structure) ? map(structure, path) : structure
  if (Array.isArray(structure)) return structure.map(element => mapNumbers(element, [...path, null], map))
  return Object.fromEntries(Object.entries(structure).map(([key, inner]) => [key, mapNumbers(inner, [...path, key], map)]))
}

/** An object whose keys are not valid in a struct stays JSON. */
function withValidKeys(structure: Structure): Structure {
  if (typeof structure === 'string') return structure
  if (Array.isArray(structure)) return structure.map(withValidKeys)
  return hasValidKeys(structure) ? Object.fromEntries(Object.entries(structure).map(([key, inner]) => [key, withValidKeys(inner)])) : 'JSON'
}

function hasValidKeys(object: object): boolean {
  const keys = Object.keys(object)
  return keys.length > 0 && keys.every(key => key !== '' && !key.includes('\0')) && new Set(keys.map(folded)).size === keys.length
}

/** Returns a JSON Pointer (RFC 6901) as a SQL literal. */
export function pointerTo(path: readonly string[]): string {
  return literal(path.map(key => `/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`).join(''))
}

/** Returns a SQL expression for the greatest `measure` of the values at a path. `measure` refers to each value as `text`. */
function greatestAt(json: string, path: JsonPath, measure: string): string {
  const at = path.indexOf(null)
  const pointer = pointerTo(path.slice(0, at < 0 ? undefined : at) as string[])
  if (at < 0) return `list_transform([json_extract_string(${json}, ${pointer})], lambda text: ${measure})[1]`
  const item = `"item ${path.length}"`
  const elements = `json_extract(json_extract(${json}, ${pointer}), '$[*]')`
  return `list_max(list_transform(${elements}, lambda ${item}: ${greatestAt(item, path.slice(at + 1), measure)}))`
}
