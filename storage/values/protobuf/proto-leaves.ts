/** Reads and prints the values of Protobuf scalars and enums, without their tags. Each is stored in one leaf column. */
import { setSymbol } from '../layout/codec.ts'
import type { Part, Site } from '../layout/codec.ts'
import type { LeafCursor } from '../layout/leaf-cursor.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { putVarint, putWord, putZigzag } from '../layout/wire-output.ts'
import { readLength } from './proto-skip.ts'

type Pair = readonly [read: Part['read'], print: Part['print']]

export function protoScalar(site: Site, type: string, leaf: LeafCursor): Part {
  const [read, print] = scalar(site, type, leaf)
  return { leaves: [leaf], read, print }
}

function scalar(site: Site, type: string, leaf: LeafCursor): Pair {
  const { input } = site
  const setInt = (row: number, repetition: number, value: number): void => leaf.setWords(row, repetition, value, value >> 31)
  const putWords = (low: number): void => {
    putWord(site.out, low)
    putWord(site.out, leaf.high)
  }
  switch (type) {
    case 'boolean':
      return [
        (row, repetition) => {
          const low = input.varint()
          if (((low & ~1) | input.high) !== 0) input.doubt()
          leaf.setWord(row, repetition, (low | input.high) === 0 ? 0 : 1)
        },
        () => putVarint(site.out, leaf.word() === 0 ? 0 : 1, 0),
      ]
    case 'int32':
      return [(row, repetition) => setInt(row, repetition, readInt(input)), () => putInt(site, leaf.int())]
    case 'uint32':
      return [
        (row, repetition) => leaf.setWords(row, repetition, readUnsignedInt(input), 0),
        () => putVarint(site.out, leaf.unsignedInt(), 0),
      ]
    case 'sint32':
      return [
        (row, repetition) => {
          const bits = readUnsignedInt(input)
          setInt(row, repetition, (bits >>> 1) ^ -(bits & 1))
        },
        () => {
          const value = leaf.int()
          putZigzag(site.out, value, value >> 31)
        },
      ]
    case 'sfixed32':
      return [(row, repetition) => setInt(row, repetition, input.word()), () => putWord(site.out, leaf.int())]
    case 'fixed32':
      return [(row, repetition) => leaf.setWords(row, repetition, input.word(), 0), () => putWord(site.out, leaf.unsignedInt())]
    case 'int64':
      return [
        (row, repetition) => leaf.setWords(row, repetition, input.varint(), input.high),
        () => putVarint(site.out, leaf.long(), leaf.high),
      ]
    case 'sint64':
      return [
        (row, repetition) => leaf.setWords(row, repetition, input.zigzag(), input.high),
        () => putZigzag(site.out, leaf.long(), leaf.high),
      ]
    case 'sfixed64':
      return [(row, repetition) => leaf.setWords(row, repetition, input.word(), input.word()), () => putWords(leaf.long())]
    case 'uint64':
      return [
        (row, repetition) => leaf.setUnsignedLong(row, repetition, input.varint(), input.high),
        () => putVarint(site.out, leaf.unsignedLong(), leaf.high),
      ]
    case 'fixed64':
      return [(row, repetition) => leaf.setUnsignedLong(row, repetition, input.word(), input.word()), () => putWords(leaf.unsignedLong())]
    case 'float':
      return [(row, repetition) => leaf.setWord(row, repetition, input.word()), () => putWord(site.out, leaf.float())]
    case 'double':
      return [(row, repetition) => leaf.setWords(row, repetition, input.word(), input.word()), () => putWords(leaf.bits())]
    default:
      return [
        (row, repetition) => leaf.setBytes(row, repetition, input, input.take(readLength(input))),
        () => {
          const entry = leaf.next()
          const length = leaf.lengthOf(entry)
          putInt(site, length)
          leaf.append(site.out, entry, length)
        },
      ]
  }
}

/** Stores an enum as its symbol. A number without a symbol is stored as its digits. */
export function protoEnum(site: Site, index: number, leaf: LeafCursor): Part {
  const { input } = site
  const symbols = site.symbols(index)
  const { written } = symbols
  return {
    leaves: [leaf],
    read: (row, repetition) => {
      const number = readInt(input)
      if (!symbols.isDistinct) input.doubt()
      const isWide = written !== undefined && (input.high !== number >> 31 || (number < 0 && written !== 'int64'))
      const text = isWide ? Buffer.from(digitsOf(number, input.high, written)) : symbols.textOf(number)
      setSymbol(input, leaf, row, repetition, text ?? Buffer.from(String(number)))
    },
    print: () => putInt(site, symbols.next(leaf, true)),
  }
}

function digitsOf(low: number, high: number, type: string): string {
  const value = (BigInt(high) << 32n) | BigInt(low >>> 0)
  return String(type === 'int64' ? value : BigInt.asUintN(64, value))
}

/** Reads an int32. Like the Protobuf libraries, it drops the bits beyond 32. */
export function readInt(input: WireInput): number {
  const value = input.varint()
  if (input.high !== value >> 31) input.doubt()
  return value
}

function readUnsignedInt(input: WireInput): number {
  const bits = input.varint()
  if (input.high !== 0) input.doubt()
  return bits
}

/** A negative number takes ten bytes. */
export function putInt({ out }: Site, value: number): void {
  putVarint(out, value, value >> 31)
}
