/**
 * Encodes column values of the types that the format `auto` takes from schemas (declared types). It reuses the printers that turn flushed
 * rows back into bytes.
 */
import { avroLeaf } from '../../../values/avro/avro-leaves.ts'
import { setUnscaled } from '../../../values/decimals.ts'
import type { AvroDeclared, ProtoDeclared } from '../../../values/declared/declared-types.ts'
import { Site } from '../../../values/layout/codec.ts'
import { leafTypeOf } from '../../../values/layout/leaf-types.ts'
import { LeafColumn } from '../../../values/leaf-column.ts'
import { PrintedBytes } from '../../../values/printed-bytes.ts'
import { protoConversion } from '../../../values/protobuf/proto-declared.ts'
import { MisfitError, daysOf, scaledOf, textOf, timeOf, typeNameOf } from './cells.ts'
import type { Cell } from './cells.ts'

type ProtoType = ProtoDeclared | readonly ['decimal', scale: number, size?: number]

/** For each duration type: the decimal places of a second in its encoding. */
const spanPlaces: Readonly<Record<string, number>> = { 'span-millis': 3, 'span-micros': 6 }
const textPatterns: Readonly<Record<string, RegExp>> = {
  uuid: /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i,
  period: /^P\d{1,9}M\d{1,9}DT\d{1,6}(?:\.\d{1,3})?S$/,
  'google-struct': /^\s*\{/,
  'google-list': /^\s*\[/,
}

const out = new PrintedBytes(256)
/** By type: a column for one value, and the function that prints it. */
const printers = new Map<string, { readonly column: LeafColumn; readonly print: () => void }>()

/** Encodes a cell in Avro. This function and `declaredProtobuf` return bytes that are valid until the next call, and throw MisfitError. */
export function declaredAvro(type: AvroDeclared, cell: Cell): Uint8Array {
  return printed(type, cell, column => {
    const site = new Site({ format: 'avro', root: 'null', types: [] }, { enums: [] }, () => column)
    const { print } = avroLeaf(site, type, column.path)
    return () => {
      site.open(out, 0)
      print()
    }
  })
}

/** Encodes a cell as the value of a Protobuf field, without the field's tag and length. */
export function declaredProtobuf(type: ProtoType, cell: Cell): Uint8Array {
  const conversion = protoConversion(type)
  return printed(type, cell, column => conversion.printer(conversion.usual ?? '').bind(null, out, column, 0))
}

function printed(type: AvroDeclared | ProtoType, cell: Cell, printerOf: (column: LeafColumn) => () => void): Uint8Array {
  const name = String(type)
  if (!printers.has(name)) {
    const column = new LeafColumn(leafTypeOf(type), [''])
    printers.set(name, { column, print: printerOf(column) })
  }
  const { column, print } = printers.get(name)!
  column.clear(64 * 1024)
  store(name, cell, column)
  out.used = 0
  print()
  return out.bytes.subarray(0, out.used)
}

function store(type: string, cell: Cell, column: LeafColumn): void {
  if (column.type === 'date') return column.setWord(0, Number(daysOf(cell)))
  if (column.type === 'timestamp') {
    if (!/^(date|timestamp)/.test(typeNameOf(cell))) throw new MisfitError(`a value of type ${typeNameOf(cell)} is no time`)
    const micros = timeOf(cell, 1n)
    if (type === 'epoch-nanos' && BigInt.asIntN(64, micros * 1000n) !== micros * 1000n)
      throw new MisfitError('a time is beyond nanoseconds')
    return column.setWords(0, Number(BigInt.asIntN(32, micros)), Number(micros >> 32n))
  }
  if (column.type === 'string') {
    const text = textOf(cell)
    if (textPatterns[type]?.test(text) === false || (type.startsWith('google-') && !isJson(text)))
      throw new MisfitError(`a text is no ${type}`)
    const bytes = Buffer.from(text)
    return column.setBytes(0, bytes, 0, bytes.length)
  }
  const places = spanPlaces[type] ?? column.scale
  const count = scaledOf(cell, places)
  const bits = type === 'span-millis' ? 32 : type.startsWith('span-') ? 64 : 128
  if (BigInt.asIntN(bits, count) !== count || !setUnscaled(column, 0, count * 10n ** BigInt(column.scale - places)))
    throw new MisfitError('a number has too many digits')
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
