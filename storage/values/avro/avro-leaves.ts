/** Reads and prints the parts of Avro values that map to one leaf column each. */
import { setUnscaledBytes, unscaledLength, writeUnscaled } from '../decimals.ts'
import { isAvroDeclared } from '../declared/declared-types.ts'
import { setSymbol } from '../layout/codec.ts'
import type { Part, Site } from '../layout/codec.ts'
import type { ColumnType } from '../layout/column-layout.ts'
import { required } from '../layout/leaf-cursor.ts'
import type { LeafCursor } from '../layout/leaf-cursor.ts'
import type { LeafKind } from '../layout/leaf-types.ts'
import { malformed } from '../layout/wire-input.ts'
import { putVarint, putWord, putZigzag } from '../layout/wire-output.ts'
import type { ColumnPath } from '../value-fields.ts'
import { declaredPart } from './avro-declared.ts'
import { readBoolean, readInt, skipAvro } from './avro-skip.ts'

export function avroLeaf(site: Site, type: ColumnType & LeafKind, path: ColumnPath): Part {
  const part = site.scalar(type, path, leaf => {
    if (isAvroDeclared(type)) return declaredPart(site, type, leaf, path)
    const [read, print] = typeof type === 'string' ? scalar(site, type, leaf, path) : sized(site, type, leaf, path)
    return { leaves: [leaf], read, print }
  })
  // For these types, NULL also stands for an empty text or a value without bytes.
  const mayBeEmpty = type === 'iso-date' || type === 'iso-timestamp' || (type[0] === 'raw' && type[1] === '')
  return mayBeEmpty ? part : required(part)
}

type Pair = readonly [read: Part['read'], print: Part['print']]

export function putInt({ out }: Site, value: number): void {
  putVarint(out, (value << 1) ^ (value >> 31), 0)
}

function scalar(site: Site, type: string, leaf: LeafCursor, path: ColumnPath): Pair {
  const { input } = site
  switch (type) {
    case 'boolean':
      return [
        (row, repetition) => leaf.setWord(row, repetition, readBoolean(input)),
        () => putVarint(site.out, leaf.word() === 0 ? 0 : 1, 0),
      ]
    case 'int':
      return [(row, repetition) => leaf.setWords(row, repetition, readInt(input), input.high), () => putInt(site, leaf.int())]
    case 'date':
      return [(row, repetition) => leaf.setWord(row, repetition, readInt(input)), () => putInt(site, leaf.word())]
    case 'long':
    case 'micros':
      return [
        (row, repetition) => leaf.setWords(row, repetition, input.zigzag(), input.high),
        () => putZigzag(site.out, leaf.long(), leaf.high),
      ]
    case 'millis':
      return [
        (row, repetition) => {
          if (!leaf.setProduct(row, repetition, input.zigzag(), input.high, 1000, 0)) site.lose(path)
        },
        () => putZigzag(site.out, leaf.quotient(1000), leaf.high),
      ]
    case 'float':
      return [(row, repetition) => leaf.setWord(row, repetition, input.word()), () => putWord(site.out, leaf.float())]
    case 'double':
      return [
        (row, repetition) => leaf.setWords(row, repetition, input.word(), input.word()),
        () => {
          putWord(site.out, leaf.bits())
          putWord(site.out, leaf.high)
        },
      ]
    case 'rest':
      return [
        (row, repetition) => leaf.setBytes(row, repetition, input, input.take(input.end - input.at)),
        () => {
          const entry = leaf.next()
          leaf.append(site.out, entry, leaf.lengthOf(entry))
        },
      ]
    default:
      return [
        (row, repetition) => leaf.setBytes(row, repetition, input, input.take(readInt(input))),
        () => {
          const entry = leaf.next()
          const length = leaf.lengthOf(entry)
          putInt(site, length)
          leaf.append(site.out, entry, length)
        },
      ]
  }
}

function sized(site: Site, type: Exclude<ColumnType & LeafKind, string>, leaf: LeafCursor, path: ColumnPath): Pair {
  const { input } = site
  switch (type[0]) {
    case 'enum': {
      const symbols = site.symbols(type[1])
      return [
        (row, repetition) => {
          const text = symbols.textOf(readInt(input))
          if (text === undefined) throw malformed
          if (!symbols.isDistinct) input.doubt()
          setSymbol(input, leaf, row, repetition, text)
        },
        () => putInt(site, symbols.next(leaf, false)),
      ]
    }
    case 'fixed':
      return [(row, repetition) => leaf.setBytes(row, repetition, input, input.take(type[1])), () => printFixed(site, leaf, type[1])]
    case 'decimal':
      return decimal(site, leaf, path, type[2])
    case 'raw':
      return [
        (row, repetition) => {
          const start = input.at
          skipAvro(input, site.layout, type[2]!.type)
          leaf.setBytes(row, repetition, input, start)
        },
        () => {
          const entry = leaf.next()
          leaf.append(site.out, entry, leaf.lengthOf(entry))
        },
      ]
    default:
      return type satisfies never
  }
}

function printFixed(site: Site, leaf: LeafCursor, size: number): void {
  const entry = leaf.next()
  if (leaf.lengthOf(entry) !== size) throw malformed
  leaf.append(site.out, entry, size)
}

function decimal(site: Site, leaf: LeafCursor, path: ColumnPath, size: number | undefined): Pair {
  const { input } = site
  return [
    (row, repetition) => {
      const start = input.take(size ?? readInt(input))
      const entry = leaf.column.entry(row, repetition)
      const fits = setUnscaledBytes(leaf.column, entry, input.bytes, start, input.at)
      if (!fits) {
        leaf.column.setNull(entry, leaf.depth - 1)
        site.lose(path)
      } else if (input.at - start !== (size ?? unscaledLength(leaf.values, entry))) input.doubt()
    },
    () => {
      const { out } = site
      const entry = leaf.next()
      const needed = unscaledLength(leaf.values, entry)
      const length = size ?? needed
      if (needed > length) throw malformed
      if (size === undefined) putInt(site, length)
      out.reserve(length)
      writeUnscaled(leaf.values, entry, length, out.bytes, out.used)
      out.used += length
    },
  ]
}
