/**
 * Carries columns through a merge that other programs have added and that our writer cannot write, such as SMALLINT, or lists without
 * nulls. The Parquet library, which supports every type, encodes them, and they are then placed beside our columns.
 */
import { Field, RecordBatch, Schema, Struct, Table, makeData, tableToIPC } from 'apache-arrow'
import type { Data, Vector } from 'apache-arrow'
import { take } from './arrow-take.ts'
import type { Picks } from './arrow-take.ts'
import { rangeReaderOf } from '../byte-source.ts'
import { ParquetFormatError } from '../errors.ts'
import { concatenate, partitionRange, sideBySide } from '../format/footer.ts'
import type { RowGroup } from '../format/footer.ts'
import { parquetLibrary } from '../library-on-demand.ts'
import { openFile } from '../ordered-rows.ts'
import type { OpenFile } from '../ordered-rows.ts'
import type { RowSpan } from '../parquet-library.ts'
import { offsetAt, partitionAt } from '../row-view.ts'
import { storedName } from '../../record-names.ts'
import type { FileLayout } from '../topic-file-writer.ts'
import { SpanReader } from './span-reader.ts'
import { rowsWithin } from './table-file.ts'

/** A row group is decoded in pieces. */
const PIECE_BYTES = 16 * 1024 * 1024
const PIECE_ROWS = 64 * 1024

type Writing = Pick<FileLayout, 'compression' | 'names'>
type Columns = ReadonlyMap<string, Data>
/** Row numbers by partition and offset. The partition is null in files without that column. */
type RowsByPlace = Map<number | null, Map<number, number>>

/**
 * Returns the merged file with the columns `names` copied from its inputs. Rows are matched by partition and offset, for one row group of
 * the result at a time. Throws NotMergeableError, ParquetFormatError, UnsupportedColumnError, and any error of a reader.
 */
export async function carryColumns(
  merged: readonly Uint8Array[],
  inputs: readonly OpenFile[],
  names: ReadonlySet<string>,
  { pause, ...layout }: Writing & { readonly pause?: (() => unknown) | undefined },
): Promise<Uint8Array<ArrayBuffer>> {
  const bytes = concatenate(merged)
  const result = await openFile(rangeReaderOf(bytes))
  const files = inputs.filter(({ footer }) => footer.columns.some(name => names.has(name)))
  // All row groups need the same schema, wherever their rows come from.
  const samples: Columns[] = []
  for (const file of files) {
    const group = file.footer.rowGroups.find(({ rows }) => rows > 0)
    if (group !== undefined)
      samples.push(arraysOf(await new SpanReader(file.reader, file.footer).vectors(group, name => names.has(name), { start: 0, count: 1 })))
  }
  const others: Uint8Array[] = []
  for (const target of result.footer.rowGroups) {
    const wanted = await rowsByPlace(result, target)
    const sources = [...samples]
    const picks = { from: new Int32Array(target.rows).fill(-1), rows: new Int32Array(target.rows) }
    for (const file of files) {
      for (const group of file.footer.rowGroups) {
        if (areApart(group.offsets, target.offsets)) continue
        if (areApart(partitionRange(file.footer, group), partitionRange(result.footer, target))) continue
        await collect(file, group, names, wanted, sources, picks)
        await pause?.()
      }
    }
    others.push(writeColumns(sources, picks, layout))
  }
  return sideBySide(bytes, others)
}

/** Adds the wanted rows of a row group to `sources` and records them in `picks`. If two rows share partition and offset, the first wins. */
async function collect(file: OpenFile, group: RowGroup, names: ReadonlySet<string>, wanted: RowsByPlace, sources: Columns[], picks: Picks) {
  const spans = new SpanReader(file.reader, file.footer)
  for (const span of piecesOf(group)) {
    const found: number[] = []
    await spans.withView(group, isPlace, span, view => {
      for (let row = 0; row < view.rows; row++) {
        const at = (wanted.get(null) ?? wanted.get(partitionAt(view, row)))?.get(offsetAt(view, row)!)
        if (at === undefined || picks.from[at]! >= 0) continue
        picks.from[at] = sources.length
        picks.rows[at] = found.push(row) - 1
      }
    })
    if (found.length === 0) continue
    const arrays = arraysOf(
      await spans.vectors(group, name => names.has(name), { start: span.start + found[0]!, count: found.at(-1)! + 1 - found[0]! }),
    )
    const only = { from: new Int32Array(found.length), rows: Int32Array.from(found, row => row - found[0]!) }
    sources.push(new Map(Array.from(arrays, ([name, data]) => [name, take(name, [data], only)])))
  }
}

async function rowsByPlace(file: OpenFile, group: RowGroup): Promise<RowsByPlace> {
  const rows: RowsByPlace = new Map()
  await new SpanReader(file.reader, file.footer).withView(group, isPlace, { start: 0, count: group.rows }, view => {
    for (let row = 0; row < view.rows; row++) {
      const partition = partitionAt(view, row)
      if (!rows.has(partition)) rows.set(partition, new Map())
      rows.get(partition)!.set(offsetAt(view, row)!, row)
    }
  })
  return rows
}

function isPlace(column: string): boolean {
  return column === 'partition' || column === 'offset'
}

function areApart(a: RowGroup['offsets'], b: RowGroup['offsets']): boolean {
  return a !== null && b !== null && (a.max < b.min || b.max < a.min)
}

/** Writes the picked rows as a file with one row group and the columns of all sources. Throws the same errors as `take`. */
export function writeColumns(sources: readonly Columns[], picks: Picks, { compression, names: stored = '' }: Writing): Uint8Array {
  const { length } = picks.rows
  const names = [...new Set(sources.flatMap(source => [...source.keys()]))]
  const arraysNamed = (name: string): (Data | undefined)[] => sources.map(source => source.get(name))
  const children = names.map(name => take(name, arraysNamed(name), picks))
  const fields = names.map((name, i) => new Field(storedName(stored, name), children[i]!.type, true))
  const batch = new RecordBatch(new Schema(fields), makeData({ type: new Struct(fields), length, children }))
  return parquetLibrary().writeTable(tableToIPC(new Table(batch), 'stream'), compression, length)
}

/** The array of each vector. Throws ParquetFormatError. */
export function arraysOf(vectors: ReadonlyMap<string, Vector>): Columns {
  const arrays = new Map<string, Data>()
  for (const [name, { data }] of vectors) {
    if (data.length !== 1) throw new ParquetFormatError(`the column ${name} was not read in one piece`)
    arrays.set(name, data[0]!)
  }
  return arrays
}

/** Splits a row group into pieces that can be decoded at once. */
export function* piecesOf(group: RowGroup): Generator<RowSpan> {
  const { rows } = group
  const step = Math.min(PIECE_ROWS, rowsWithin(group, PIECE_BYTES))
  for (let start = 0; start < rows; start += step) yield { start, count: Math.min(step, rows - start) }
}
