/**
 * Converts between typed columns and the schema of a Parquet file: builds the schema elements for our leaves, and finds the leaves in the
 * schema of any writer. Lists and maps have three levels, whose names differ between writers (Parquet format, "Logical Types").
 */
import { decimalType } from '../../values/decimal-type.ts'
import type { LeafType } from '../../values/leaf-column.ts'
import { isMapKey, isRepeatedStep, listStep, mapStep, repetitionOf } from '../../values/repeats.ts'
import { topicColumns } from '../topic-schema.ts'
import type { TopicColumn } from '../topic-schema.ts'
import { nameInFile } from './column-chunk.ts'
import type { Leaf } from './column-chunk.ts'
import { elementsOf, ticksPerSecondOf } from './column-reader.ts'
import { columnChunk, columnMeta, schemaElement } from './footer.ts'
import type { ColumnChunk, ParquetFooter, RowGroup } from './footer.ts'
import { annotations, groupElement, leafElement, physical, repetition } from './footer-structs.ts'
import { bytesField, i32Field, numberField, structField } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** The column with the templates of documents. */
export const templateColumn = 'valueTemplate'

/** If a leaf has more entries than this in a row group, merges leave its column to the Parquet library, which reads it in pieces. */
const entriesMax = 1 << 24
/** Limit on the length of a path. Our own paths are all shorter. */
const stepsMax = 64

/** A leaf of a typed column. */
export interface TypedLeaf {
  readonly type: LeafType
  readonly path: readonly string[]
  /** Position among the leaves of its top-level column. */
  readonly index: number
  readonly element: ThriftStruct
}

export interface TypedSchema {
  readonly leaves: readonly TypedLeaf[]
  /** Top-level columns that our writer cannot write again, such as those with a SMALLINT or a part that may not be null. */
  readonly unsupported: readonly string[]
}

/** Schema elements of the leaves with an annotation, which are in depth-first order, and the number of top-level columns. */
export function typedElements(leaves: readonly Leaf[]): { readonly elements: ThriftStruct[]; readonly columns: number } {
  const elements: ThriftStruct[] = []
  const add = (from: number, to: number, depth: number): number => {
    let children = 0
    for (let at = from; at < to; children++) {
      const { path, physical: type, annotation } = leaves[at]!
      const name = path[depth]!
      if (path.length === depth + 1) {
        elements.push(leafElement(name, type, isMapKey(path) ? { ...annotation, 3: i32Field(repetition.required) } : annotation))
        at++
        continue
      }
      let end = at + 1
      while (end < to && leaves[end]!.path[depth] === name) end++
      const place = elements.length
      elements.push(groupElement(name, 0))
      elements[place] = groupElement(nameInFile(name), add(at, end, depth + 1), {
        3: i32Field(isRepeatedStep(name) ? repetition.repeated : repetition.optional),
        ...(path[depth + 1] === listStep ? annotations.list : path[depth + 1] === mapStep ? annotations.map : {}),
      })
      at = end
    }
    return children
  }
  return { columns: add(0, leaves.length, 0), elements }
}

const schemas = new WeakMap<ParquetFooter, TypedSchema>()

/** Returns the typed columns of a file: all except the seven columns of every topic and the column with the templates. */
export function typedSchemaOf(footer: ParquetFooter): TypedSchema {
  const known = schemas.get(footer)
  if (known !== undefined) return known
  const trees = footer.columns.filter(isTypedColumn).map(column => ({ column, tree: new ColumnTree(elementsOf(footer, column), false) }))
  const leaves = trees.flatMap(({ tree }) => tree.leaves)
  let unsupported: string[] | undefined
  const schema = {
    leaves,
    // This parses the metadata of all row groups, of which a consumer's read needs only a few.
    get unsupported() {
      if (unsupported !== undefined) return unsupported
      const long = columnsWithLongLists(footer, leaves)
      return (unsupported = trees.filter(({ column, tree }) => !tree.isWhole || long.has(column)).map(({ column }) => column))
    },
  }
  schemas.set(footer, schema)
  return schema
}

/** Goes row group by row group, because an outlined footer keeps only the last one parsed. */
function columnsWithLongLists({ rowGroups }: ParquetFooter, leaves: readonly TypedLeaf[]): Set<string> {
  const repeated = leaves.filter(({ path }) => repetitionOf(path) > 0)
  const long = rowGroups.flatMap(group => repeated.filter(leaf => entriesOf(chunkOf(group, leaf)) > entriesMax))
  return new Set(long.map(({ path }) => path[0]!))
}

/**
 * Like `TypedSchema.leaves`, but includes required leaves, which DuckDB declares for columns without nulls. Their definition levels differ
 * from ours.
 */
export function statedLeavesOf(footer: ParquetFooter): TypedLeaf[] {
  return footer.columns.filter(isTypedColumn).flatMap(column => new ColumnTree(elementsOf(footer, column), true).leaves)
}

function isTypedColumn(column: string): boolean {
  return !topicColumns.has(column as TopicColumn) && column !== 'partition' && column !== templateColumn
}

const chunksByColumn = new WeakMap<RowGroup['chunks'], ReadonlyMap<string, readonly ColumnChunk[]>>()

export function chunkOf({ chunks }: RowGroup, { path, index }: TypedLeaf): ColumnChunk | undefined {
  if (!chunksByColumn.has(chunks))
    chunksByColumn.set(
      chunks,
      Map.groupBy(chunks, ({ column }) => column),
    )
  return chunksByColumn.get(chunks)!.get(path[0]!)?.[index]
}

/** Returns the number of values in the chunk, or -1 if its metadata lacks it. */
export function entriesOf(chunk: ColumnChunk | undefined): number {
  const meta = chunk === undefined ? undefined : structField(chunk.struct, columnChunk.metaData)
  return (meta === undefined ? undefined : numberField(meta, columnMeta.values)) ?? -1
}

/** Numbers of ConvertedType, and fields of LogicalType and SchemaElement. */
const converted = { utf8: 0, map: 1, mapKeyValue: 2, list: 3, decimal: 5, date: 6, int32: 17, int64: 18 } as const
const logical = { map: 2, list: 3, decimal: 5 } as const
const digits = { scale: 7, precision: 8 } as const

/** The leaves of a top-level column that typed columns can hold. */
class ColumnTree {
  readonly leaves: TypedLeaf[] = []
  /** False if the column also has leaves that typed columns cannot hold. */
  isWhole = true
  readonly #elements: readonly ThriftStruct[]
  readonly #takesRequired: boolean
  #at = 0
  #index = 0

  /** `elements` are in depth-first order. */
  constructor(elements: readonly ThriftStruct[], takesRequired: boolean) {
    this.#elements = elements
    this.#takesRequired = takesRequired
    this.#field([])
  }

  #field(parents: readonly string[]): void {
    const name = nameOf(this.#elements[this.#at]!)
    if (isRepeatedStep(name)) this.#skip()
    else this.#visit([...parents, name])
  }

  /**
   * Visits the element at `path`. Skips it if it is required where our writer makes it optional: definition levels count optional fields
   * only, and every column of a topic's table is nullable.
   */
  #visit(path: readonly string[]): void {
    const element = this.#elements[this.#at]!
    const children = childrenOf(element)
    const mayBeRequired = isMapKey(path) || (this.#takesRequired && repetitionIn(element) === repetition.required)
    if (repetitionIn(element) !== (mayBeRequired ? repetition.required : repetition.optional)) return this.#skip()
    if (children === 0) {
      const type = typeOf(element)
      if (type === null) return this.#skip()
      this.leaves.push({ type, path, index: this.#index++, element })
      this.#at++
      return
    }
    if (path.length >= stepsMax) return this.#skip()
    if (!element.has(schemaElement.converted) && !element.has(schemaElement.logical)) {
      this.#at++
      for (let i = 0; i < children; i++) this.#field(path)
      return
    }
    const step = this.#stepBelow(element)
    if (step === null) return this.#skip()
    this.#at += 2
    for (const part of step === listStep ? ['element'] : ['key', 'value']) this.#visit([...path, step, part])
    // Drop the key leaf of a map if none of its value leaves is supported.
    if (step === mapStep && this.leaves.at(-1)!.path[path.length + 1] === 'key') this.leaves.pop()
  }

  /**
   * Returns the path step for a list or map group. Returns null for other groups, and for two-level lists, whose elements cannot be null.
   */
  #stepBelow(group: ThriftStruct): string | null {
    const [repeated, first] = this.#elements.slice(this.#at + 1, this.#at + 3)
    if (childrenOf(group) !== 1 || repeated === undefined || first === undefined) return null
    if (repetitionIn(repeated) !== repetition.repeated) return null
    const old = numberField(group, schemaElement.converted)
    const type = structField(group, schemaElement.logical)
    if (old === converted.list || type?.has(logical.list) === true) {
      return childrenOf(repeated) === 1 && !['array', `${nameOf(group)}_tuple`].includes(nameOf(repeated)) ? listStep : null
    }
    const isMap = old === converted.map || old === converted.mapKeyValue || type?.has(logical.map) === true
    const hasKey = childrenOf(first) === 0 && repetitionIn(first) === repetition.required && typeOf(first) !== null
    return isMap && childrenOf(repeated) === 2 && hasKey ? mapStep : null
  }

  #skip(): void {
    this.isWhole = false
    for (let left = 1; left > 0; left--) {
      const children = childrenOf(this.#elements[this.#at++]!)
      if (children === 0) this.#index++
      left += children
    }
  }
}

const text = new TextDecoder()

function nameOf(element: ThriftStruct): string {
  return text.decode(bytesField(element, schemaElement.name) ?? new Uint8Array())
}

function childrenOf(element: ThriftStruct): number {
  return numberField(element, schemaElement.children) ?? 0
}

function repetitionIn(element: ThriftStruct): number | undefined {
  return numberField(element, schemaElement.repetition)
}

const decimalForms: ReadonlySet<number> = new Set([physical.int32, physical.int64, physical.fixed, physical.byteArray])

function typeOf(element: ThriftStruct): LeafType | null {
  if (ticksPerSecondOf(element) !== null) return 'timestamp'
  const form = numberField(element, schemaElement.type) ?? -1
  const annotation = numberField(element, schemaElement.converted)
  const decimal = structField(structField(element, schemaElement.logical) ?? new Map(), logical.decimal)
  if (decimal !== undefined || annotation === converted.decimal) {
    if (!decimalForms.has(form)) return null
    if (decimal !== undefined) return decimalType(numberField(decimal, 2) ?? 0, numberField(decimal, 1) ?? 0)
    return decimalType(numberField(element, digits.precision) ?? 0, numberField(element, digits.scale) ?? 0)
  }
  const isPlain = annotation === undefined && !element.has(schemaElement.logical)
  switch (form) {
    case physical.boolean:
      return 'boolean'
    case physical.int32:
      return annotation === converted.date ? 'date' : isPlain || annotation === converted.int32 ? 'integer' : null
    case physical.int64:
      return isPlain || annotation === converted.int64 ? 'long' : null
    case physical.float:
      return isPlain ? 'float' : null
    case physical.double:
      return isPlain ? 'double' : null
    case physical.byteArray:
      return annotation === converted.utf8 ? 'string' : isPlain ? 'binary' : null
    default:
      return null
  }
}
