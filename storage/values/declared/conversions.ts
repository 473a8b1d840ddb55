/**
 * A codec is a tree of *parts*, each of which reads some bytes of a message into columns and prints them again. This file makes the parts
 * whose column represents a value differently from its bytes, such as a time that is written as text.
 *
 * If producers can write the same value in several ways, the part has a *spelling*, which names one of them. The template lists the
 * spellings after the codec's *style* (its name for the way in which a library writes the whole message), each preceded by `~`.
 */
import type { Codec, Part, Site, Spelling } from '../layout/codec.ts'
import type { LeafCursor } from '../layout/leaf-cursor.ts'
import type { WireInput } from '../layout/wire-input.ts'
import type { LeafColumn, LeafValues } from '../leaf-column.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { hasBytes } from '../schema/schema-ids.ts'
import type { ColumnPath } from '../value-fields.ts'

export type Printer = (out: PrintedBytes, leaf: LeafValues, entry: number) => void

export interface Conversion {
  /** The spelling that a new codec starts with. Absent if there is only one spelling. */
  readonly usual?: string
  /** Printed for NULL. */
  readonly zero: Uint8Array
  /**
   * Reads a value and stores it. Returns the spellings that may reproduce its bytes: an empty list if it was rounded, or null if the column
   * cannot hold it.
   */
  read(input: WireInput, column: LeafColumn, entry: number): readonly string[] | null
  /** Returns the printer for a spelling. Must accept any string, since other programs can write anything into templates. */
  printer(spelling: string): Printer
}

/** The result of `read` for conversions that have only one spelling. */
export const oneSpelling: readonly string[] = ['']

const printed = new PrintedBytes(256)

export function convertedPart(site: Site, leaf: LeafCursor, path: ColumnPath, conversion: Conversion): Part {
  const { input } = site
  const { usual = '', zero } = conversion
  const spelling: Spelling = { usual, choice: usual, observed: usual }
  if (conversion.usual !== undefined) site.spellings.push(spelling)
  let last = { name: usual, print: conversion.printer(usual) }
  const printerOf = (name: string): Printer => (name === last.name ? last : (last = { name, print: conversion.printer(name) })).print
  return {
    leaves: [leaf],
    read(row, repetition) {
      const { column } = leaf
      const start = input.at
      const entry = column.entry(row, repetition)
      const candidates = conversion.read(input, column, entry)
      if (candidates === null) column.setNull(entry, leaf.depth - 1)
      if (candidates === null || candidates.length === 0) return site.lose(path)
      const fits = (name: string): boolean => {
        printed.used = 0
        printerOf(name)(printed, column, entry)
        return hasBytes(input.bytes, start, input.at, printed.bytes.subarray(0, printed.used))
      }
      const isPlain = fits(spelling.choice)
      if (!isPlain) input.doubt()
      if (spelling.observed === spelling.choice ? !isPlain : !fits(spelling.observed))
        spelling.observed = isPlain ? spelling.choice : (candidates.find(fits) ?? spelling.choice)
    },
    print() {
      const entry = leaf.next()
      if (entry < 0) site.out.append(zero, 0, zero.length)
      else printerOf(spelling.choice)(site.out, leaf.values, entry)
    },
  }
}

/** Adds the spellings of a codec's parts to its styles. */
export function withSpellings(codec: Codec, { spellings }: Site): Codec {
  if (spellings.length === 0) return codec
  return {
    read: row => codec.read(row),
    print: () => codec.print(),
    styles: codec.styles,
    get unprinted() {
      return codec.unprinted
    },
    observedStyles() {
      const isUsual = spellings.every(({ observed, usual }) => observed === usual)
      const suffix = isUsual ? '' : spellings.map(({ observed }) => `~${observed.replaceAll(' ', '!')}`).join('')
      return [...codec.styles, ...codec.observedStyles()].map(style => style + suffix)
    },
    setStyle(style) {
      const [own = '', ...names] = style.split('~')
      for (const [i, spelling] of spellings.entries()) spelling.choice = names[i]?.replaceAll('!', ' ') ?? spelling.usual
      return codec.setStyle(own) && (names.length === 0 || names.length === spellings.length)
    },
  }
}

/** Returns the number at the start of a decimal's spelling, or 0 if there is none. It is the least scale with which values are printed. */
export function scaleIn(spelling: string): number {
  return Number(/^-?\d\d?/.exec(spelling)?.[0] ?? 0)
}
