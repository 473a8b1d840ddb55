/** A table of a JSON topic in memory: the flush's own encoder, and the schema as the Delta log would have it. */
import { lastOffset } from '../../../protocol/records/batch.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import type { Metadata } from '../../../storage/delta/actions.ts'
import { digitsOf, isDecimal } from '../../../storage/values/decimal-type.ts'
import { topicFields } from '../../../storage/delta/schema.ts'
import { withValueFields } from '../../../storage/delta/value-columns.ts'
import type { FlushedShard } from '../../../storage/flush/table-position.ts'
import { TypedEncoding, columnsOf } from '../../../storage/flush/typed-encoding.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf, topicFooter } from '../../../storage/parquet/format/footer.ts'
import { readTypedRows, typedSchemaOf } from '../../../storage/parquet/format/typed-reader.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { Hint } from '../../../storage/values/json-forms/hints.ts'
import type { LeafValues } from '../../../storage/values/leaf-column.ts'
import { joinedMisses } from '../../../storage/values/missed-fields.ts'
import type { MissedField } from '../../../storage/values/missed-fields.ts'
import { plainFile } from '../parquet/sample-records.ts'

const parquet = new InlineParquet()

export const column = (name: string, type: unknown) => ({ name, type, nullable: true, metadata: {} })

export class JsonTable {
  metadata: Metadata
  files: Uint8Array[] = []
  missed: MissedField[] = []
  fractions: string[] = []
  valuesAsBytes = 0
  rows = 0
  jsonHints: readonly Hint[] | undefined
  readonly #columnsMax: number

  /** `columns`: those of the schema besides the topic's own. */
  constructor(columnsMax = 200, columns: readonly unknown[] = []) {
    this.#columnsMax = columnsMax
    const schemaString = JSON.stringify({ type: 'struct', fields: [...topicFields, ...columns] })
    this.metadata = { schemaString, configuration: {} } as Metadata
  }

  allFiles(): never[] {
    return []
  }

  /** Writes one file, as a broker that has just started. */
  async flush(documents: readonly (string | Uint8Array)[], rowGroupRows = 100_000): Promise<void> {
    const topic = {
      id: 't',
      config: { values: { columnsMax: this.#columnsMax, jsonHints: this.jsonHints } },
      table: { isLoaded: true, snapshot: this },
    }
    const batches: Uint8Array[] = []
    for (let from = 0; from < documents.length; from += rowGroupRows) {
      const records = documents.slice(from, from + rowGroupRows).map(one => ({ timestamp: 1, key: null, value: Buffer.from(one) }))
      batches.push(encodeBatch({ baseOffset: this.rows + from, records }))
    }
    const encoder = new TypedEncoding(topic as unknown as FlushedShard, parquet).encoder
    const encoded = await encoder.encode({ batches, compression: 'snappy', rowGroupRows, partitionColumn: 0 })
    this.metadata = withValueFields(this.metadata, columnsOf([{ encoded }]).columns!) ?? this.metadata
    this.files.push(joinBody(encoded.parquet!))
    this.missed = joinedMisses([this.missed, encoded.values!.missed])
    this.fractions.push(...encoded.values!.fractions.map(path => path.join('.')))
    this.valuesAsBytes += encoded.values!.valuesAsBytes
    this.rows += documents.length
  }

  /** Merges the files [from, to). */
  async merge(from = 0, to = this.files.length, rowGroupRows = 100_000): Promise<void> {
    const files = this.files.slice(from, to)
    const merged = await parquet.mergeByOffset({ files, compression: 'snappy', rowGroupRows, partitionColumn: 0 })
    this.files.splice(from, files.length, joinBody(merged.parquet!))
  }

  /** What consumers get. */
  async consumed(): Promise<Buffer[]> {
    const values: Buffer[] = []
    for (let fromOffset = 0, done = false; !done;) {
      const part = await parquet.decode({ file: this.files, fromOffset, maxBytes: 1e8 })
      for (const { value } of plainFile(part)) values.push(Buffer.from(value!, 'hex'))
      done = part.done
      if (!done) fromOffset = lastOffset(part.batches.at(-1)!, 0) + 1
    }
    return values
  }

  /** The values of each leaf by its path, with null where a file lacks it. */
  columns(): Record<string, unknown[]> {
    const columns: Record<string, unknown[]> = {}
    let first = 0
    for (const { rows, leaves } of this.files.flatMap(rowGroupsOf)) {
      for (const leaf of leaves) {
        const values = (columns[leaf.path.join('.')] ??= Array.from({ length: this.rows }, () => null))
        for (let row = 0; row < rows; row++) if (leaf.levels[row] === leaf.path.length) values[first + row] = valueAt(leaf, row)
      }
      first += rows
    }
    return columns
  }
}

export function rowGroupsOf(file: Uint8Array): { rows: number; leaves: readonly LeafValues[] }[] {
  const footer = footerOf(file, topicFooter)
  return footer.rowGroups.map(group => {
    const { leaves } = readTypedRows(footer, group, typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end))!
    return { rows: group.rows, leaves }
  })
}

/** The definition levels of each leaf of a file with one row group. */
export function levelsIn(file: Uint8Array): Record<string, number[]> {
  const { rows, leaves } = rowGroupsOf(file)[0]!
  return Object.fromEntries(leaves.map(({ path, levels }) => [path.join('.'), [...levels.subarray(0, rows)]]))
}

function valueAt({ type, words, bytes, starts, ends }: LeafValues, row: number): unknown {
  if (type === 'string') return Buffer.from(bytes.subarray(starts[row], ends[row])).toString()
  if (type === 'boolean') return words[row] !== 0
  if (type === 'date') return words[row]
  if (isDecimal(type)) {
    const [low, high] = new BigUint64Array(words.slice(row * 4, row * 4 + 4).buffer)
    return Number(`${BigInt.asIntN(128, (high! << 64n) | low!)}e-${digitsOf(type).scale}`)
  }
  const { buffer } = words.slice(row * 2, row * 2 + 2)
  return type === 'double' ? new Float64Array(buffer)[0] : new BigInt64Array(buffer)[0]
}
