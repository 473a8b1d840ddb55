/** DuckDB's JSON functions take the first value of a repeated field, and consumers the last. These functions find and remove such repeats. */
import type { DuckDBConnection, DuckDBType } from '@duckdb/node-api'
import { kind, skipSpace, skipValue } from '../../../storage/values/json/json-syntax.ts'
import { foundNumber } from '../../../storage/values/json/json-numbers.ts'
import { treeOf } from '../../../storage/values/json-forms/json-tree.ts'
import type { JsonItem, JsonValue } from '../../../storage/values/json-forms/json-tree.ts'
import { lastValues, repeatedName, repeatedPaths } from '../calls.ts'
import { keyOfFields } from '../fields/columns.ts'
import { duckdb } from './duckdb.ts'
import { folded } from '../sql-text.ts'
import { hashOfName, mayRepeat } from './may-repeat.ts'
import { ChunkStrings } from './string-column.ts'

type Results = (bytes: Uint8Array, start: number, end: number) => string | null | undefined

const number = foundNumber()
const utf8 = new TextDecoder()

/** Defines the SQL functions of repeated fields, which `calls.ts` describes. */
export function defineLastValues(connection: DuckDBConnection): void {
  const { BLOB, VARCHAR } = duckdb
  /** The arguments after the first are constants, which `resultsFor` gets for each chunk. */
  const define = (name: string, parameterTypes: DuckDBType[], resultsFor: (...given: string[]) => Results): void =>
    connection.registerScalarFunction(
      duckdb.DuckDBScalarFunction.create({
        name,
        parameterTypes,
        returnType: VARCHAR,
        mainFunction(_, input, output) {
          const [texts, count] = [new ChunkStrings(input, 0), input.rowCount]
          const resultOf = resultsFor(...parameterTypes.slice(1).map((__, at) => input.getColumnVector(1 + at).getItem(0) as string))
          for (let row = 0; row < count; row++) output.setItem(row, null)
          texts.forEach(count, (bytes, start, end, row) => {
            const result = resultOf(bytes, start, end)
            if (typeof result === 'string') output.setItem(row, result)
          })
          output.flush()
        },
      }),
    )
  define(lastValues, [VARCHAR], () => (bytes, start, end) => withLastValues(bytes, start, end)?.toString())
  define(
    repeatedPaths,
    [VARCHAR],
    () => (bytes, start, end) => (mayRepeat(bytes, start, end) && pathsText(repeatsIn(bytes, start, end))) || null,
  )
  define(repeatedName, [BLOB, VARCHAR], list => {
    const [texts, harmless] = [JSON.parse(list) as string[], new Set<number>()]
    const words = texts.map(wordsOf).join('')
    const isWritten = (name: string): boolean =>
      wordsOf(name) === ' ' ? texts.some(text => text.includes(name)) : words.includes(wordsOf(name))
    return (bytes, start, end) => {
      if (!mayRepeat(bytes, start, end, harmless)) return null
      // This drops a byte order mark, and replaces what is no UTF-8.
      const text = Buffer.from(utf8.decode(bytes.subarray(start, end)))
      const names = repeatsIn(text, 0, text.length).map(({ name }) => name)
      for (const name of names) if (!isWritten(name)) harmless.add(hashOfName(name))
      return names.find(isWritten)
    }
  })
}

/** Returns the words of a name or a JSON path, with a space around each. */
function wordsOf(text: string): string {
  return ` ${folded(text)} `.replaceAll(/(~[01]|[^\p{L}\p{N}_])+/gu, ' ')
}

/** Returns JSON without the earlier values of its repeated fields, each at its first place. Returns null if it has none, or is no JSON. */
export function withLastValues(bytes: Uint8Array, start: number, end: number): Buffer | null {
  const parsed = mayRepeat(bytes, start, end) ? parse(bytes, start, end) : null
  if (parsed === null) return null
  const { text, tree } = parsed
  let hasRepeats = false
  const print = (value: JsonValue): string => {
    if (value.kind !== kind.object && value.kind !== kind.array) return text.toString('latin1', value.start, value.end)
    const items = Array.from(fieldsOf(text, value), same => same.at(-1)!)
    hasRepeats ||= items.length < value.items.length
    const printed = items.map(item => text.toString('latin1', item.start, item.value.start) + print(item.value)).join()
    return value.kind === kind.object ? `{${printed}}` : `[${printed}]`
  }
  const printed = print(tree)
  return hasRepeats ? Buffer.from(printed, 'latin1') : null
}

function parse(bytes: Uint8Array, start: number, end: number): { readonly text: Buffer; readonly tree: JsonValue } | null {
  const open = skipSpace(bytes, start, end)
  const close = skipValue(bytes, open, end, number, 0)
  if (close < 0 || skipSpace(bytes, close, end) !== end) return null
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, end)
  return { text, tree: treeOf(text, open, close, true) }
}

/** Groups the items of a value by their field. Each element of an array is alone, and so is a member whose name is no valid string. */
function fieldsOf(text: Buffer, value: JsonValue): Iterable<readonly JsonItem[]> {
  const hasName = ({ name, start }: JsonItem): boolean => name !== '' || (value.kind === kind.object && text[start] === text[start + 1])
  return Map.groupBy(value.items, item => (hasName(item) ? item.name : item.start)).values()
}

interface Repeat {
  readonly name: string
  /** The paths of the field, and of all that is within any of its values. */
  readonly paths: (readonly string[])[]
}

function repeatsIn(bytes: Uint8Array, start: number, end: number): Repeat[] {
  const [parsed, repeats]: [ReturnType<typeof parse>, Repeat[]] = [parse(bytes, start, end), []]
  const visit = (value: JsonValue, outer: readonly string[], within?: Repeat): void => {
    for (const same of value.items.length === 0 ? [] : fieldsOf(parsed!.text, value)) {
      const { name } = same[0]!
      const path = value.kind === kind.object ? [...outer, name] : outer
      const repeat = same.length > 1 ? { name, paths: [] } : within
      if (repeat !== within) repeats.push(repeat!)
      repeat?.paths.push(path)
      for (const item of same) visit(item.value, path, repeat)
    }
  }
  if (parsed !== null) visit(parsed.tree, [])
  return repeats
}

/** The columns of a message in an envelope of Kafka Connect are the fields of its `payload`. */
function pathsText(repeats: readonly Repeat[]): string {
  const keys = new Set<string>()
  for (const path of repeats.flatMap(({ paths }) => paths))
    for (const fields of path[0] === 'payload' ? [path, path.slice(1)] : [path])
      for (const depth of fields.keys()) keys.add(keyOfFields(fields.slice(0, depth + 1)))
  return [...keys].map(key => `(${key})`).join('')
}
