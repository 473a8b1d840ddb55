/** Folders as Spark, pandas, Polars and DuckDB write them: files in a tree, with some columns in names of folders such as `country=de`. */
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { unescape } from 'node:querystring'
import { messageOrUndefined } from '../../../storage/json/message-json.ts'
import { moneyType } from '../../../storage/values/json-forms/quoted-values.ts'
import { braceClose } from '../../../storage/values/json/json-syntax.ts'
import type { Entry } from '../record-lines.ts'
import type { Entries } from '../schema-input.ts'
import { isId } from './csv-readings.ts'
import { inFile, invalid } from './refusal.ts'

/** The JSON of each field, by its name. */
export type FolderFields = ReadonlyMap<string, string>

const NULL = '__HIVE_DEFAULT_PARTITION__'
/** Such as `_SUCCESS` and the checksums of Hadoop. */
const HIDDEN = /^(\.|_[^=]*$)/
const inOrder = new Intl.Collator('en', { numeric: true }).compare

/** Returns the files below a folder in the order of their names, or else the path itself. Throws ApiError. */
export async function filesOf(path: string): Promise<string[]> {
  try {
    const files = await filesBelow(path)
    if (files.length === 0) throw invalid('the folder has no files')
    return files
  } catch (error) {
    throw inFile(path, error)
  }
}

async function filesBelow(path: string): Promise<string[]> {
  // A path that does not exist is reported when it is opened.
  if ((await stat(path).catch(() => null))?.isDirectory() !== true) return [path]
  const names = await readdir(path)
  if (names.includes('_delta_log'))
    throw invalid(`${path} is a Delta table, whose files can have deleted rows`, 'Use bayou attach, or export the table.')
  const files: string[][] = []
  for (const name of names.filter(one => !HIDDEN.test(one)).sort(inOrder)) files.push(await filesBelow(join(path, name)))
  return files.flat()
}

/** Returns the fields in the path of each file. A field has numbers or booleans only if it has them in all paths. */
export function folderFieldsOf(paths: readonly (string | null)[]): FolderFields[] {
  const all = paths.map(path => {
    const pairs = path === null ? [] : dirname(path).matchAll(/(?<=^|[/\\])([^/\\=]+)=([^/\\]*)/g)
    return new Map(Array.from(pairs, ([, name, value]) => [unescape(name!), value === NULL ? null : unescape(value!)]))
  })
  // As a number, the version 1.10 would be 1.1.
  const isLiteral = (value: string | null): boolean =>
    value === null || (/^(-?(0|[1-9]\d*)(\.0|\.\d*[1-9])?|true|false)$/.test(value) && !isId(value))
  const texts = new Set(all.flatMap(fields => [...fields].filter(([, value]) => !isLiteral(value)).map(([name]) => name)))
  return all.map(fields => new Map(Array.from(fields, ([name, value]) => [name, texts.has(name) ? JSON.stringify(value) : String(value)])))
}

/** The fields of text that a table could take for money. */
export function numericTextsOf(all: readonly FolderFields[]): string[] {
  return all.flatMap(fields =>
    [...fields].filter(([, json]) => json.startsWith('"') && moneyType(json.slice(1, -1)) !== null).map(([name]) => name),
  )
}

/** Adds the fields to the values that are JSON objects and lack them. `columns` are the members of all values, if they have the same. */
export async function* withFields(input: Entries, fields: FolderFields, columns: readonly string[] | null): Entries {
  const lacking = [...fields].filter(([name]) => columns?.includes(name) !== true)
  if (lacking.length === 0) return yield* input
  const endOf = (some: typeof lacking): Buffer => Buffer.from(`${some.map(([name, json]) => `,${JSON.stringify(name)}:${json}`).join('')}}`)
  const usual = endOf(lacking)
  const completed = (entry: Entry): Entry => {
    const { value } = entry
    const own = columns === null ? messageOrUndefined(String(value)) : {}
    if (value === null || typeof own !== 'object' || own === null || Array.isArray(own)) return entry
    const isOwn = ([name]: readonly [string, string]): boolean => Object.hasOwn(own, name)
    const end = lacking.some(isOwn) ? endOf(lacking.filter(field => !isOwn(field))) : usual
    const whole = Buffer.concat([value.subarray(0, value.lastIndexOf(braceClose)), value.includes('"') ? end : end.subarray(1)])
    return { ...entry, value: whole, bytes: entry.bytes + whole.length - value.length }
  }
  for await (const entries of input) yield entries.map(completed)
}
