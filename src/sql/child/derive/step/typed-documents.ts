/**
 * Prints JSON that has a schema, such as that of Kafka Connect, with the values that the schema means: `12.50` for a decimal in Base64. The
 * encoder of flushes puts the messages into columns, and their documents are assembled from these (Parquet format, "Nested Encoding").
 */
import { isUnread } from '../../../../../storage/values/as-bytes-reasons.ts'
import type { AsBytesReason } from '../../../../../storage/values/as-bytes-reasons.ts'
import { printLeaf } from '../../../../../storage/values/documents/leaf-json.ts'
import { knownText } from '../../../../../storage/values/known-text.ts'
import { skipEntries } from '../../../../../storage/values/layout/codec.ts'
import { LeafCursor } from '../../../../../storage/values/layout/leaf-cursor.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { listStep, mapStep, repetitionOf } from '../../../../../storage/values/repeats.ts'
import { ValueEncoder } from '../../../../../storage/values/value-encoder.ts'
import type { ValueOptions } from '../../../../../storage/values/value-encoder.ts'
import { pathName, schemaOwner } from '../../../../../storage/values/value-fields.ts'
import type { ColumnPath } from '../../../../../storage/values/value-fields.ts'
import { SCHEMA_COLUMNS_MAX } from '../../../derive/calls.ts'
import { messageColumns } from '../../../fields/columns.ts'
import type { Column } from '../../../fields/columns.ts'
import { isNanos, nanosOf } from '../nanoseconds.ts'
import { tableFields } from '../relations.ts'
import type { StepRecords } from './step-records.ts'

/** How the values of a source are read. */
export type SourceOptions = Omit<ValueOptions, 'table' | 'added'>

/** `lost` has the dotted paths of the fields whose values are in no column. */
export type TypedDocument = AsBytesReason | { readonly json: Uint8Array; readonly lost: readonly string[] | undefined }

interface Value {
  readonly leaves: readonly LeafCursor[]
  /** Prints the next value, which is not null, and consumes its entries. */
  readonly print: () => void
}

const ATTEMPTS_MAX = 4

/** Returns the documents of these rows. A top-level field that is not `isWanted` is printed only as `true` or `null`. */
export function typedDocumentsOf(
  records: StepRecords,
  rows: readonly number[],
  options: SourceOptions,
  isWanted: (name: string) => boolean,
): TypedDocument[] {
  let found: Pick<ValueOptions, 'added' | 'maps'> = { added: [] }
  for (let attempt = 1; ; attempt++) {
    const encoder = new ValueEncoder({ ...options, columnsMax: SCHEMA_COLUMNS_MAX, table: [], ...found })
    const outcomes: (AsBytesReason | string[] | undefined)[] = []
    const lost = (): string[] => encoder.takeMisses().flatMap(({ field, reason }) => (reason === 'repeated' ? [] : field))
    records.forEach((record, row) => {
      if (row === rows[outcomes.length])
        outcomes.push(encoder.take(record, outcomes.length) ? undefined : isUnread(encoder.lastReason) ? encoder.lastReason! : lost())
      return outcomes.length < rows.length
    })
    const { added, maps, isFinal } = encoder.result()
    found = { added, maps }
    if (!isFinal && attempt < ATTEMPTS_MAX) continue
    const assembler = new Assembler(encoder)
    const roots = messageColumns(tableFields(added)).filter(({ fields }) => fields[0] !== schemaOwner)
    const document = assembler.object(roots, [], isWanted)
    return outcomes.map((outcome, row) => (typeof outcome === 'string' ? outcome : { json: assembler.print(document, row), lost: outcome }))
  }
}

class Assembler {
  readonly #out = new PrintedBytes()
  readonly #leaves: ReadonlyMap<string, LeafCursor>

  constructor({ columns }: ValueEncoder) {
    this.#leaves = new Map(columns.leaves.map(leaf => [pathName(leaf.path), new LeafCursor(leaf)]))
  }

  print({ leaves, print }: Value, row: number): Uint8Array {
    this.#out.used = 0
    for (const leaf of leaves) leaf.open(row)
    print()
    return this.#out.bytes.slice(0, this.#out.used)
  }

  /** A field has several columns if its values have several types. */
  object(columns: readonly Column[], parent: ColumnPath, isWanted = (_name: string): boolean => true): Value {
    const out = this.#out
    const byField = Map.groupBy(
      columns.filter(column => !isNanos(column)),
      ({ fields }) => fields.at(-1)!,
    )
    const members = Array.from(byField, ([name, twins], at) => ({
      head: knownText(`${at === 0 ? '' : ','}${JSON.stringify(name)}:`),
      values: twins.map((column): Value => {
        const value = this.#value(
          column,
          [...parent, column.names.at(-1)!],
          column.steps.findLastIndex(step => typeof step === 'string') + 1,
        )
        return isWanted(name) ? value : { ...value, print: () => out.ascii('true') }
      }),
    }))
    const print = (): void => {
      out.ascii('{')
      for (const { head, values } of members) {
        out.text(head)
        this.#printFirst(values, parent.length + 1)
      }
      out.ascii('}')
    }
    return { leaves: members.flatMap(({ values }) => values.flatMap(({ leaves }) => leaves)), print }
  }

  #value(column: Column, path: ColumnPath, stepsTaken: number): Value {
    const [out, step] = [this.#out, column.steps[stepsTaken]]
    if (typeof step === 'object') {
      const key = step.into === 'map' ? this.#leaves.get(pathName([...path, mapStep, 'key'])) : undefined
      const items = [this.#value(column, [...path, ...(key ? [mapStep, 'value'] : [listStep, 'element'])], stepsTaken + 1)]
      const [leaves, repetition] = [[...(key ? [key] : []), ...items[0]!.leaves], repetitionOf(path) + 1]
      const print = (): void => {
        out.ascii(key ? '{' : '[')
        let hasMore = leaves.some(leaf => leaf.level() > path.length)
        if (!hasMore) skipEntries(leaves)
        while (hasMore) {
          if (key) printLeaf(out, key.column, key.next())
          if (key) out.ascii(':')
          this.#printFirst(items, path.length + 2)
          if ((hasMore = leaves.some(leaf => leaf.continues(repetition)))) out.ascii(',')
        }
        out.ascii(key ? '}' : ']')
      }
      return { leaves, print }
    }
    if (column.children.length > 0) return this.object(column.children, path)
    const [leaf, beside] = [this.#leaves.get(pathName(path))!, nanosOf(column)?.names.at(-1)]
    const nanos = beside === undefined ? undefined : this.#leaves.get(pathName([...path.slice(0, -1), beside]))
    return { leaves: nanos ? [leaf, nanos] : [leaf], print: () => printLeaf(out, leaf.column, leaf.next(), nanos?.int()) }
  }

  /** Prints the first of the values that is not null, or else null. `depth` is the length of their paths. */
  #printFirst(values: readonly Value[], depth: number): void {
    const first = values.find(({ leaves }) => leaves.some(leaf => leaf.level() >= depth))
    for (const value of values) if (value !== first) skipEntries(value.leaves)
    if (first === undefined) this.#out.ascii('null')
    else first.print()
  }
}
