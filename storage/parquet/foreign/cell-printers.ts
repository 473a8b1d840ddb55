/** Prints the cells of decoded columns, which have the types of their table (`column-types.ts`), without an object for each value. */
import { DataType } from 'apache-arrow'
import type { Data } from 'apache-arrow'
import { dateText, timePrinter } from '../../values/json-forms/time-printer.ts'
import { digitsBytesMax, writeDouble, writeWhole } from '../../values/json/digits.ts'
import { printString, printedBytesMax, style } from '../../values/json/json-strings.ts'
import { knownText } from '../../values/known-text.ts'
import { PrintedBytes } from '../../values/printed-bytes.ts'
import { ItemCount, chunkReader, jsonText, plainText } from './json-text.ts'
import type { DeltaType, PrimitiveType } from './json-text.ts'

/** Appends the value of a row. Returns false, and appends nothing, for null. Throws ParquetFormatError and ValueTooLongError. */
export type CellPrinter = (out: PrintedBytes, row: number) => boolean

export interface Member {
  readonly name: string
  readonly print: CellPrinter
}

const ROW_BYTES_MAX = 512 * 1024 * 1024
/** `printString` needs space for six times the length of a string. */
const SHORT_STRING_BYTES = 1024 * 1024
const [COMMA, COLON, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = [0x2c, 0x3a, 0x5b, 0x5d, 0x7b, 0x7d]
const [NULL, TRUE, FALSE] = [knownText('null'), knownText('true'), knownText('false')]
const DAY_SECONDS = 86_400

/** A buffer for what is printed of one row. */
export function rowBuffer(): PrintedBytes {
  return new PrintedBytes(1024, ROW_BYTES_MAX)
}

/** Returns the function that gives a copy of what `print` appends for a row. */
export function bytesOf(print: CellPrinter): (row: number) => Uint8Array | null {
  const out = rowBuffer()
  return row => {
    out.used = 0
    return print(out, row) ? Buffer.from(out.bytes.subarray(0, out.used)) : null
  }
}

/** Prints the values of `at`, which are null or as `cellReader` returns them. */
export function textPrinter(at: (row: number) => unknown, text: (value: unknown) => string): CellPrinter {
  return (out, row) => {
    const value = at(row) ?? null
    if (value === null) return false
    const printed = text(value)
    if (printed.length < 64 && /^[ -~]*$/.test(printed)) out.ascii(printed)
    else out.all(Buffer.from(printed))
    return true
  }
}

/** Prints a JSON object of the members that are not null. If there are none, the object counts as null unless `mayBeEmpty`. */
export function objectPrinter(members: readonly Member[], mayBeEmpty: boolean): CellPrinter {
  const prefixes = members.map(({ name }) => knownText(`,${JSON.stringify(name)}:`))
  const printers = members.map(({ print }) => print)
  return (out, row) => {
    const start = out.used
    for (let i = 0; i < printers.length; i++) {
      const before = out.used
      out.text(prefixes[i]!)
      if (!printers[i]!(out, row)) out.used = before
    }
    if (out.used === start && !mayBeEmpty) return false
    return enclose(out, start, OPEN_OBJECT, CLOSE_OBJECT)
  }
}

/** Completes the items from `start` on, each of which was printed after a comma. */
function enclose(out: PrintedBytes, start: number, open: number, close: number): true {
  if (out.used === start) out.byte(open)
  else out.bytes[start] = open
  out.byte(close)
  return true
}

/** Prints cells as JSON, in which structs have no null fields. */
export function jsonPrinter(data: Data, type: DeltaType): CellPrinter {
  const items = new ItemCount()
  const print = printerOf(data, type, items)
  if (type.kind === 'primitive' && type.name !== 'variant') return print
  return (out, row) => {
    items.count = 0
    return print(out, row)
  }
}

/** Like `jsonPrinter`, but a primitive value has no quotes, and binary stays as it is. */
export function plainPrinter(data: Data, type: DeltaType): CellPrinter {
  if (type.kind !== 'primitive' || type.name === 'variant' || DataType.isInt(data.type)) return jsonPrinter(data, type)
  if (!DataType.isUtf8(data.type) && !DataType.isBinary(data.type)) return textPrinter(chunkReader(data, new ItemCount()), plainText(type))
  const [bytes, offsets] = [data.values as Uint8Array, data.valueOffsets as Int32Array]
  return unlessNull(data, (out, row) => {
    out.append(bytes, offsets[row]!, offsets[row + 1]!)
    return true
  })
}

function unlessNull(data: Data, print: CellPrinter): CellPrinter {
  return data.nullCount === 0 ? print : (out, row) => data.getValid(row) && print(out, row)
}

function printerOf(data: Data, type: DeltaType, items: ItemCount): CellPrinter {
  if (type.kind === 'primitive') {
    const byText = textPrinter(chunkReader(data, items), jsonText(type))
    const direct = (type.earlier?.length ?? 0) > 0 ? null : directPrinter(data, type, byText)
    return direct === null ? byText : unlessNull(data, direct)
  }
  if (type.kind === 'struct') {
    const children = new Map(data.children.map((child, i) => [(data.type.children[i] as { name: string }).name, child]))
    const members = type.fields.flatMap(({ name, physicalName, type: inner }) =>
      children.has(physicalName) ? [{ name, print: printerOf(children.get(physicalName)!, inner, items) }] : [],
    )
    return unlessNull(data, objectPrinter(members, true))
  }
  const offsets = data.valueOffsets as Int32Array
  const [entries] = data.children as [Data]
  const isMap = type.kind === 'map'
  const printKey = isMap ? keyPrinter(entries.children[0]!, type.key, items) : null
  const printItem = isMap ? printerOf(entries.children[1]!, type.value, items) : printerOf(entries, type.element, items)
  return unlessNull(data, (out, row) => {
    const start = out.used
    const end = offsets[row + 1]!
    items.add(end - offsets[row]!)
    for (let at = offsets[row]!; at < end; at++) {
      out.byte(COMMA)
      if (printKey !== null) {
        if (!printKey(out, at)) out.ascii('"null"')
        out.byte(COLON)
      }
      if (!printItem(out, at)) out.text(NULL)
    }
    return isMap ? enclose(out, start, OPEN_OBJECT, CLOSE_OBJECT) : enclose(out, start, OPEN_LIST, CLOSE_LIST)
  })
}

/** Prints the keys of a map as JSON strings. */
function keyPrinter(data: Data, type: DeltaType, items: ItemCount): CellPrinter {
  if (DataType.isUtf8(data.type)) return printerOf(data, type, items)
  const isPrimitive = type.kind === 'primitive'
  const text = isPrimitive ? plainText(type) : String
  return textPrinter(isPrimitive ? chunkReader(data, items) : bytesOf(printerOf(data, type, items)), key => JSON.stringify(text(key)))
}

/** Prints the usual values of the usual types from their bytes, with the same result as `byText`, which gets the others. */
function directPrinter(data: Data, { name }: PrimitiveType, byText: CellPrinter): CellPrinter | null {
  const values = data.values as Uint8Array | undefined
  if (values === undefined) return null
  const source = new DataView(values.buffer, values.byteOffset, values.byteLength)
  switch (name) {
    case 'string': {
      const offsets = data.valueOffsets as Int32Array
      return (out, row) => {
        const start = offsets[row]!
        const end = offsets[row + 1]!
        if (end - start > SHORT_STRING_BYTES) return byText(out, row)
        out.reserve(printedBytesMax(end - start))
        out.used = printString(values, source, start, end, style.plain, out.view, out.used)
        return true
      }
    }
    case 'boolean':
      return (out, row) => {
        const at = data.offset + row
        out.text(((values[at >> 3]! >> (at & 7)) & 1) === 1 ? TRUE : FALSE)
        return true
      }
    case 'byte':
    case 'short':
    case 'integer':
      return (out, row) => {
        out.reserve(digitsBytesMax)
        out.used = writeWhole(out.view, out.used, values[row]!, values[row]! >> 31)
        return true
      }
    case 'long':
      return (out, row) => {
        out.reserve(digitsBytesMax)
        out.used = writeWhole(out.view, out.used, source.getInt32(row * 8, true), source.getInt32(row * 8 + 4, true))
        return true
      }
    case 'double':
      return (out, row) => {
        out.reserve(digitsBytesMax)
        const end = writeDouble(out.view, out.used, source, row * 8, 0, false)
        if (end < 0) return byText(out, row)
        out.used = end
        return true
      }
    case 'timestamp':
    case 'timestamp_ntz': {
      const zone = name === 'timestamp' ? 'Z' : ''
      const [printMillis, printMicros] = [timePrinter(`T3${zone}`, '"'), timePrinter(`T6${zone}`, '"')]
      return (out, row) => {
        const micros = source.getInt32(row * 8 + 4, true) * 2 ** 32 + source.getUint32(row * 8, true)
        if (micros < 0 || micros >= 2 ** 52) return byText(out, row)
        const seconds = Math.floor(micros / 1e6)
        const fraction = (micros - seconds * 1e6) | 0
        return (fraction % 1000 === 0 ? printMillis : printMicros)(out, { seconds, nanos: fraction * 1000 })
      }
    }
    case 'date':
      return (out, row) => {
        const text = dateText({ seconds: values[row]! * DAY_SECONDS, nanos: 0 })
        if (text === null) return byText(out, row)
        out.ascii(`"${text}"`)
        return true
      }
    default:
      return null
  }
}
