/** Parses the types of columns as the API spells them, such as `array<struct<id:long,price:decimal(9,2)>>`. */
import type { Table } from '../../src/contract/tables.ts'

export interface Type {
  /** With `struct` in place of its fields. */
  readonly title: string
  readonly fields: readonly NamedType[]
}

export interface NamedType {
  readonly name: string
  readonly type: Type
}

const opening = /(?:array|map|struct)</y
const primitive = /string|long|integer|short|byte|float|double|boolean|binary|date|timestamp(?:_ntz)?|variant|void|decimal\(\d+, ?\d+\)/y
/** Names are not quoted, so one ends at the first colon that a type follows. */
const fieldName = new RegExp(`(.*?):(?=${opening.source}|(?:${primitive.source})[,>])`, 'sy')

/** A text that cannot be parsed is its own title. */
export function parseType(text: string): Type {
  let [at, isValid] = [0, true]
  const match = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const found = pattern.exec(text)
    at += found?.[0].length ?? 0
    return found
  }
  const needed = (pattern: RegExp): readonly string[] => {
    const found = match(pattern)
    isValid &&= found !== null
    return found ?? ['', '']
  }
  const type = (): Type => {
    const start = match(opening)?.[0]
    if (start === undefined) return { title: needed(primitive)[0]!, fields: [] }
    const parts: NamedType[] = []
    do parts.push({ name: start === 'struct<' ? needed(fieldName)[1]! : '', type: type() })
    while (isValid && match(/,/y) !== null)
    needed(/>/y)
    if (start === 'struct<') return { title: 'struct', fields: parts }
    const nested = parts.filter(part => part.type.fields.length > 0)
    // The key of a map may be a struct too.
    const fields =
      nested.length < 2 ? (nested[0]?.type.fields ?? []) : parts.map((part, i) => ({ ...part, name: i === 0 ? 'key' : 'value' }))
    return { title: `${start}${parts.map(part => part.type.title).join(', ')}>`, fields }
  }
  const parsed = type()
  return isValid && at === text.length ? parsed : { title: text, fields: [] }
}

/** The API lists the fields of structs by their paths. Returns the top-level columns, with these fields inside their structs. */
export function nestedColumns(columns: Table['columns']): NamedType[] {
  const leaves = columns.map(({ name, path = name.split('.'), type }) => ({ path, type }))
  const fieldsAt = (depth: number, within: typeof leaves): NamedType[] =>
    Array.from(
      Map.groupBy(within, ({ path }) => path[depth]!),
      ([name, inner]) => ({
        name,
        type: inner[0]!.path.length === depth + 1 ? parseType(inner[0]!.type) : { title: 'struct', fields: fieldsAt(depth + 1, inner) },
      }),
    )
  return fieldsAt(0, leaves)
}
