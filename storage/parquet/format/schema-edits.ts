/** Reads the schema in a footer, and makes footers with a changed one. Source: parquet.thrift (SchemaElement). */
import { ParquetFormatError } from '../errors.ts'
import { binary, repetition } from './footer-structs.ts'
import { schemaElement, topLevelColumns, parsedGroup } from './footer.ts'
import type { ParquetFooter } from './footer.ts'
import { listOf, numberField, patched, structList, thriftType } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

const SCHEMA = 2
const FIELD_ID = 9
/** Maximum nesting of a schema, because the Parquet library and Arrow walk it by recursion. Lists and maps take two levels each. */
const DEPTH_MAX = 200

/** The top-level columns with their field ids. */
export function columnsWithIds(footer: ParquetFooter): { readonly name: string; readonly id: number | undefined }[] {
  const elements = structList(footer.metadata, SCHEMA)
  return topLevelColumns(elements).map(({ name, from }) => ({ name, id: numberField(elements[from]!, FIELD_ID) }))
}

/** `names` has one name for each of `columnsWithIds`. */
export function withColumnNames(footer: ParquetFooter, names: readonly string[]): ParquetFooter {
  const elements = structList(footer.metadata, SCHEMA)
  const leaves = topLevelColumns(elements).flatMap(({ from, to }, i) => {
    elements[from] = patched(elements[from]!, { [schemaElement.name]: binary(names[i]!) })
    return elements.slice(from, to).flatMap(element => (childrenOf(element) === 0 ? [names[i]!] : []))
  })
  const rowGroups = footer.rowGroups.map(group => ({
    ...parsedGroup(group),
    chunks: group.chunks.map((chunk, i) => ({ ...chunk, column: leaves[i]! })),
  }))
  return { ...withSchema(footer, elements), columns: [...new Set(leaves)], rowGroups }
}

/** Changes every element but the root. `change` must keep the number of its children. */
export function withElements(footer: ParquetFooter, change: (element: ThriftStruct) => ThriftStruct): ParquetFooter {
  const elements = structList(footer.metadata, SCHEMA).map((element, i) => (i === 0 ? element : change(element)))
  return withSchema(footer, elements)
}

export interface LeafLevels {
  readonly repetitionMax: number
  readonly definitionMax: number
}

/** The greatest levels of each leaf. Throws ParquetFormatError. */
export function leafLevels(footer: ParquetFooter): LeafLevels[] {
  const levels: LeafLevels[] = []
  const open: { left: number; readonly level: LeafLevels }[] = []
  for (const element of structList(footer.metadata, SCHEMA).slice(1)) {
    while (open.at(-1)?.left === 0) open.pop()
    const parent = open.at(-1)
    if (parent !== undefined) parent.left--
    const kind = numberField(element, schemaElement.repetition)
    const level = {
      repetitionMax: (parent?.level.repetitionMax ?? 0) + Number(kind === repetition.repeated),
      definitionMax: (parent?.level.definitionMax ?? 0) + Number(kind !== repetition.required),
    }
    if (childrenOf(element) === 0) levels.push(level)
    else open.push({ left: childrenOf(element), level })
    if (open.length > DEPTH_MAX) throw new ParquetFormatError(`the schema of a Parquet file has more than ${DEPTH_MAX} levels`)
  }
  return levels
}

function childrenOf(element: ThriftStruct): number {
  return numberField(element, schemaElement.children) ?? 0
}

function withSchema(footer: ParquetFooter, elements: ThriftStruct[]): ParquetFooter {
  return { ...footer, metadata: patched(footer.metadata, { [SCHEMA]: listOf(thriftType.struct, elements) }) }
}
