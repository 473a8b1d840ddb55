/**
 * Describes the *spellings* (`json-forms/scalar-printers.ts`) that the kernels have code for: how the printer writes them, and by which bits
 * the reader says that a value was written so.
 */
import { style } from '../json/json-text.ts'
import { epochPlaces, timeLayoutOf } from '../json-forms/times.ts'
import type { TimeLayout } from '../json-forms/times.ts'
import type { LeafType } from '../leaf-column.ts'

/** As `Way` in `kernels/assembly/print/columns.ts`. */
const ways = [
  'other',
  'text',
  'json',
  'textOrJson',
  'long',
  'integer',
  'boolean',
  'double',
  'float',
  'java',
  'fixed',
  'time',
  'date',
  'epoch',
] as const

export interface KernelSpelling {
  readonly way: number
  readonly isQuoted: boolean
  /** For strings: a bit of `style`. */
  readonly style: number
  /** For numbers with a fixed number of decimal places, and for the unit of an epoch. */
  readonly places: number
  readonly time: TimeLayout | null
  /** The spelling prints a value as it was written if the reader's proof has the bits `proven` among those of `mask`. */
  readonly mask: number
  readonly proven: number
}

/** The bits of proofs, as in `kernels/assembly/read/proofs.ts`. For strings, the lowest three are those of `style`. */
export const proofs = {
  json: 8,
  orJsonShift: 4,
  plain: 1,
  quoted: 2,
  float: 4,
  java: 8,
  fixedShift: 4,
  stepShift: 10,
  layoutShift: 14,
} as const
const fixedPlacesMax = 15

/** The spellings that the kernels leave to the reference. No proof fits them. */
export const otherSpelling: KernelSpelling = { way: 0, isQuoted: false, style: 0, places: 0, time: null, mask: 0, proven: -1 }

function spelled(way: (typeof ways)[number], proven: number, more?: Partial<KernelSpelling>): KernelSpelling {
  return { ...otherSpelling, way: ways.indexOf(way), mask: proven, proven: proven === 0 ? -1 : proven, ...more }
}

/** `unit` is the unit in which the reader takes times from numbers, if it does. */
export function kernelSpelling(type: LeafType, spelling: string, unit?: string): KernelSpelling {
  if (type === 'string') return textSpelling(spelling)
  const [, quoted] = /^"(.*)"$/.exec(spelling) ?? []
  const [name, isQuoted] = [quoted ?? spelling, quoted !== undefined]
  const whole = isQuoted ? proofs.quoted : proofs.plain
  if (type === 'long' || type === 'integer' || type === 'boolean')
    return name === 'plain' ? spelled(type, whole, { isQuoted }) : otherSpelling
  if (type === 'double') return { ...doubleSpelling(name), ...(isQuoted && { isQuoted, mask: 0, proven: -1 }) }
  if (type === 'date' && name === 'days') return spelled('integer', unit === name ? whole : 0, { isQuoted })
  if (type === 'date' && (name === 'plain' || name === 'date')) return spelled('date', unit === undefined ? whole : 0, { isQuoted })
  if (type !== 'timestamp') return otherSpelling
  const places = epochPlaces.get(name)
  if (places !== undefined) return spelled('epoch', unit === name ? whole : 0, { isQuoted, places })
  const time = timeLayoutOf(name)
  if (time === null) return otherSpelling
  const layout = isQuoted && unit === undefined ? layoutBits(time) : null
  if (layout === null) return spelled('time', 0, { isQuoted, time })
  const bit = 1 << (time.step === 0 ? time.places : proofs.stepShift + (time.omitsSeconds ? 3 : [1, 3, 6].indexOf(time.step)))
  return spelled('time', bit | (layout << proofs.layoutShift), { isQuoted, time, mask: bit | (-1 << proofs.layoutShift) })
}

function textSpelling(spelling: string): KernelSpelling {
  if (spelling === 'json') return spelled('json', proofs.json)
  const [, name, orJson] = /^(plain|ascii|html)(\|json)?$/.exec(spelling) ?? []
  if (name === undefined) return otherSpelling
  const bit = style[name as 'plain' | 'ascii' | 'html']
  return orJson === undefined ? spelled('text', bit, { style: bit }) : spelled('textOrJson', bit << proofs.orJsonShift, { style: bit })
}

function doubleSpelling(name: string): KernelSpelling {
  if (name === 'plain') return spelled('double', proofs.plain)
  if (name === 'float' || name === 'java') return spelled(name, proofs[name])
  const places = /^\d\d?$/.test(name) ? Number(name) : Infinity
  return places <= fixedPlacesMax ? spelled('fixed', 1 << (proofs.fixedShift + places), { places }) : otherSpelling
}

/** The separator and the zone of a time as the reader reports them, or null if it does not read such a time. */
function layoutBits({ separator, zone }: TimeLayout): number | null {
  const id = zoneCode(zone) >> offsetBits
  return id === 0 || separator === 't' ? null : Number(separator === ' ') | (id << 1)
}

const offsetBits = 12
const zonesMax = 2000
const zoneCodes = new Map<string, number>()

/** Returns a number for the text after the seconds of a time, with its offset as `kernels/assembly/read/times.ts` says. 0 if it gets none. */
export function zoneCode(zone: string): number {
  const layout = zoneCodes.has(zone) || zoneCodes.size >= zonesMax ? null : timeLayoutOf(`T0${zone}`)
  if (layout !== null) zoneCodes.set(zone, ((zoneCodes.size + 1) << offsetBits) | (layout.offset / 60 + 24 * 60))
  return zoneCodes.get(zone) ?? 0
}
