/**
 * The *proof* of a scalar is a word in which its reader sets a bit for each *spelling* (`scalar-printers.ts`) that is sure to print the value
 * as it was written. That saves printing it back. A missing bit only costs time, but a wrong one stores wrong bytes.
 */
import { digitsOf, isDecimal } from '../decimal-type.ts'
import { style } from '../json/json-strings.ts'
import type { LeafType } from '../leaf-column.ts'
import { zoneOf } from './time-zones.ts'
import { epochPlaces, timeLayoutOf } from './times.ts'

/** The lowest three bits of a string are those of `style`. Shifted by `orJsonShift`, they stand for the spellings with `|json`. */
export const textProof = { json: 8, orJsonShift: 4 } as const
/** For numbers, booleans, dates and counts since 1970. The bit `fixedShift + n` stands for `n` decimal places. */
export const numberProof = { plain: 1, quoted: 2, float: 4, java: 8, fixedShift: 4 } as const
const fixedPlacesMax = 15

/** The lowest ten bits of a time stand for its number of decimal places. These follow, and then its separator and zone. */
const [fewestPlaces, fewestThrees, fewestSixes, mayOmitSeconds, layoutShift] = [1 << 10, 1 << 11, 1 << 12, 1 << 13, 14]

/** Returns the proof of a time that has seconds. `digits` is the number that its `places` decimal places form. */
export function timeProof(hasSpace: boolean, second: number, places: number, digits: number, zoneId: number): number {
  let proof = (1 << places) | layoutBits(hasSpace, zoneId)
  if (places === 0) return proof | fewestPlaces | fewestThrees | fewestSixes | (second === 0 ? 0 : mayOmitSeconds)
  if (digits % 10 !== 0) proof |= fewestPlaces
  if (places % 3 === 0 && digits % 1000 !== 0) proof |= fewestThrees | mayOmitSeconds
  return (places === 6 && digits !== 0) || (places === 9 && digits % 1000 !== 0) ? proof | fewestSixes : proof
}

function layoutBits(hasSpace: boolean, zoneId: number): number {
  return (Number(hasSpace) | (zoneId << 1)) << layoutShift
}

/** A spelling prints a value as it was written if `(proof & mask) === proven`. */
export interface ProofTest {
  readonly mask: number
  readonly proven: number
}

const never: ProofTest = { mask: 0, proven: -1 }
const hasBit = (bit: number): ProofTest => ({ mask: bit, proven: bit })

/** `unit` is the unit in which the reader takes times from numbers, if it does. */
export function proofTestOf(type: LeafType, spelling: string, unit: string | undefined): ProofTest {
  if (type === 'string') return textTest(spelling)
  const [, quoted] = /^"(.*)"$/.exec(spelling) ?? []
  const name = quoted ?? spelling
  const whole = hasBit(quoted === undefined ? numberProof.plain : numberProof.quoted)
  if (type === 'long' || type === 'integer' || type === 'boolean') return name === 'plain' ? whole : never
  if (isDecimal(type) && quoted === String(digitsOf(type).scale)) return whole
  if (type === 'double' || isDecimal(type)) return fractionTest(spelling)
  if (type === 'date') return (unit === undefined ? name === 'plain' || name === 'date' : unit === 'days' && name === unit) ? whole : never
  if (type !== 'timestamp') return never
  if (unit !== undefined) return name === unit && epochPlaces.has(unit) ? whole : never
  return quoted === undefined ? never : timeTest(quoted)
}

function textTest(spelling: string): ProofTest {
  if (spelling === 'json') return hasBit(textProof.json)
  const [, name, orJson] = /^(plain|ascii|html)(\|json)?$/.exec(spelling) ?? []
  return name === undefined ? never : hasBit(style[name as keyof typeof style] << (orJson === undefined ? 0 : textProof.orJsonShift))
}

function fractionTest(spelling: string): ProofTest {
  if (spelling === 'plain' || spelling === 'float' || spelling === 'java') return hasBit(numberProof[spelling])
  const places = /^\d\d?$/.test(spelling) ? Number(spelling) : Infinity
  return places <= fixedPlacesMax ? hasBit(1 << (numberProof.fixedShift + places)) : never
}

function timeTest(spelling: string): ProofTest {
  const layout = timeLayoutOf(spelling)
  const zoneId = layout === null ? 0 : zoneOf(layout.zone)!.id
  if (layout === null || zoneId === 0 || layout.separator === 't') return never
  const { separator, places, step, omitsSeconds } = layout
  const fewest = step === 1 ? fewestPlaces : step === 3 ? fewestThrees : fewestSixes
  const bit = step === 0 ? 1 << places : omitsSeconds ? mayOmitSeconds : fewest
  return { mask: bit | (-1 << layoutShift), proven: bit | layoutBits(separator === ' ', zoneId) }
}
