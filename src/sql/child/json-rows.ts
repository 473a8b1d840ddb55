/** Prints the rows of a chunk as JSON arrays or objects of `jsonValue`. Texts and timestamps, for which the library is slow, are printed directly. */
import type { DuckDBDataChunk, DuckDBTimestampValue, DuckDBType } from '@duckdb/node-api'
import { timePrinter } from '../../../storage/values/json-forms/time-printer.ts'
import { printString, printedBytesMax, style } from '../../../storage/values/json/json-strings.ts'
import { braceClose, braceOpen, bracketClose, bracketOpen, comma } from '../../../storage/values/json/json-syntax.ts'
import type { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { CachedView } from '../../../storage/values/short-ranges.ts'
import { resultBytesMax } from '../calls.ts'
import { duckdb } from './duckdb.ts'
import { jsonValue } from './json-values.ts'
import { ChunkStrings } from './string-column.ts'

type Printer = (row: number) => void

const { DuckDBTypeId: ids } = duckdb
/** `printString` needs six times the space of its text. */
const DIRECT_BYTES_MAX = 64 * 1024

/** With `names`, the rows are objects. A row of more than `resultBytesMax` may be incomplete. */
export function rowPrinter(chunk: DuckDBDataChunk, types: readonly DuckDBType[], out: PrintedBytes, names?: readonly string[]): Printer {
  const printers = types.map((type, column) => columnPrinter(chunk, column, type, out))
  const keys = names?.map(name => Buffer.from(`${JSON.stringify(name)}:`))
  const [open, close] = keys === undefined ? [bracketOpen, bracketClose] : [braceOpen, braceClose]
  return row => {
    for (let column = 0; column < printers.length; column++) {
      out.byte(column === 0 ? open : comma)
      if (keys !== undefined) out.append(keys[column]!, 0, keys[column]!.length)
      printers[column]!(row)
    }
    out.byte(close)
  }
}

function columnPrinter(chunk: DuckDBDataChunk, column: number, type: DuckDBType, out: PrintedBytes): Printer {
  const vector = chunk.getColumnVector(column)
  const printAny: Printer = row => {
    const value = jsonValue(vector.getItem(row), type)
    out.utf8(typeof value === 'number' ? String(value) : JSON.stringify(value).slice(0, resultBytesMax))
  }
  if (type.typeId === ids.VARCHAR) {
    const strings = new ChunkStrings(chunk, column)
    const view = new CachedView()
    const print = (bytes: Uint8Array, start: number, end: number): void => {
      out.reserve(printedBytesMax(end - start))
      out.used = printString(bytes, view.of(bytes), start, end, style.plain, out.view, out.used)
    }
    return row => {
      const length = strings.lengthAt(row)
      if (length > 0 && length <= DIRECT_BYTES_MAX) strings.show(row, print)
      else printAny(row)
    }
  }
  if (type.typeId !== ids.TIMESTAMP && type.typeId !== ids.TIMESTAMP_TZ) return printAny
  const printTime = timePrinter(type.typeId === ids.TIMESTAMP ? 'Ts' : 'TsZ', '"')
  return row => {
    const micros = Number((vector.getItem(row) as DuckDBTimestampValue | null)?.micros)
    const fraction = micros % 1e6
    if (micros >= 0 && Number.isSafeInteger(micros)) printTime(out, { seconds: (micros - fraction) / 1e6, nanos: 1000 * fraction })
    else printAny(row)
  }
}
