/** Validates and skips Avro values without filling columns (Avro specification, "Binary Encoding"). */
import { isAvroDeclared } from '../declared/declared-types.ts'
import { avroBaseOf } from '../layout/avro-base.ts'
import { resolved } from '../layout/layout.ts'
import type { Layout, LayoutType } from '../layout/layout.ts'
import { malformed, overLimit, valueLimits } from '../layout/wire-input.ts'
import type { WireInput } from '../layout/wire-input.ts'

export function readInt(input: WireInput): number {
  const value = input.zigzag()
  if (input.high !== value >> 31) throw malformed
  return value
}

/** Reads an index into `count` branches or symbols. */
export function readIndex(input: WireInput, count: number): number {
  const index = readInt(input)
  if (index < 0 || index >= count) throw malformed
  return index
}

export function readBoolean(input: WireInput): number {
  const byte = input.bytes[input.take(1)]!
  if (byte > 1) throw malformed
  return byte
}

/** Reads the header of a block of an array or a map. Returns the number of its items, which is 0 after the last block. */
export function readBlock(input: WireInput): number {
  const count = readInt(input)
  if (count >= 0) return count
  // A negative count is followed by the size of the block in bytes.
  input.doubt()
  readInt(input)
  return -count
}

export function skipAvro(input: WireInput, layout: Layout, reference: LayoutType, depth = 0): void {
  const type = resolved(reference, layout)
  if (typeof type === 'string') return skipScalar(input, layout, type)
  switch (type[0]) {
    case 'record':
      if (depth >= valueLimits.depth) throw overLimit
      input.spend(type[1].length)
      for (const field of type[1]) skipAvro(input, layout, field[1], depth + 1)
      return
    case 'union':
      return skipAvro(input, layout, type[1][readIndex(input, type[1].length)]![1], depth)
    case 'array':
    case 'map':
      if (depth >= valueLimits.depth) throw overLimit
      for (let count = readBlock(input); count > 0; count = readBlock(input)) {
        input.spend(count)
        for (; count > 0; count--) {
          skipAvro(input, layout, type[1], depth + 1)
          if (type[0] === 'map') skipAvro(input, layout, type[2], depth + 1)
        }
      }
      return
    case 'enum':
      return void readIndex(input, type[1].length)
    case 'fixed':
      return void input.take(type[1])
    case 'decimal':
      return void input.take(type[2] ?? readInt(input))
    default:
      return type satisfies never
  }
}

function skipScalar(input: WireInput, layout: Layout, type: string): void {
  if (type === 'string') input.takeText(readInt(input))
  else if (type === 'bytes' || type === 'utf8') input.take(readInt(input))
  else if (type === 'rest') input.take(input.end - input.at)
  else if (type === 'int' || type === 'date') readInt(input)
  else if (type === 'boolean') readBoolean(input)
  else if (type === 'float') input.take(4)
  else if (type === 'double') input.take(8)
  else if (isAvroDeclared(type)) skipAvro(input, layout, avroBaseOf(type))
  else if (type !== 'null') input.varint()
}
