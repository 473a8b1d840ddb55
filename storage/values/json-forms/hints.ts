/** The topic config `bayou.value.json.hints`: types for fields that JSON cannot state, as in `**.price:decimal(10,2),ts_ms:epoch-millis`. */
import { digitsOf, isDecimal, parsedDecimalType } from '../decimal-type.ts'
import type { LeafType } from '../leaf-column.ts'

export interface Hint {
  /** Names of fields with dots between them. `*` stands for any characters but a dot, `**` for any, and `**.` also for none. */
  readonly path: string
  readonly type: LeafType | 'map'
  /** How values are written, if not as usual for the type. */
  readonly encoding?: Encoding
  /** The scale of the integers that represent decimals, if it differs from the scale of `type`. */
  readonly scale?: number
  /** For a STRING column that takes only scalars, so that a list stays a list. `time`: they are times of day. */
  readonly scalars?: 'any' | 'time'
  /** Set for times without a zone. */
  readonly isLocal?: true
  /** Set by a `!` after the type: the field is no list, so a null is enough to add its column. */
  readonly isScalar?: true
  /** Set if the hint comes from the schema in the message, not from the config. */
  readonly isDeclared?: true
}

/** `unscaled`: a decimal as a whole number. `scaled`: Debezium's object of `scale` and `value`. */
export type Encoding = 'seconds' | 'millis' | 'micros' | 'nanos' | 'days' | 'base64' | 'unscaled' | 'scaled'

export type HintPair = readonly [path: string, type: string]

export const HINTS = 'bayou.value.json.hints'

const hintsMax = 1000
/** Hints with `*`, which take longer to match. */
const patternsMax = 100
/** The most that release 0.11.0 reads. */
const oldHintsMax = 100
const pathLengthMax = 300

const named: ReadonlyMap<string, Omit<Hint, 'path'>> = new Map([
  ['text', { type: 'string' }],
  ['string', { type: 'string', scalars: 'any' }],
  ['time', { type: 'string', scalars: 'time' }],
  ['map', { type: 'map' }],
  ['int', { type: 'integer' }],
  ['bigint', { type: 'long' }],
  ['float', { type: 'float' }],
  ['double', { type: 'double' }],
  ['boolean', { type: 'boolean' }],
  ['date', { type: 'date' }],
  ['timestamp', { type: 'timestamp' }],
  ['local-timestamp', { type: 'timestamp', isLocal: true }],
  ['epoch-seconds', { type: 'timestamp', encoding: 'seconds' }],
  ['epoch-millis', { type: 'timestamp', encoding: 'millis' }],
  ['epoch-micros', { type: 'timestamp', encoding: 'micros' }],
  ['epoch-nanos', { type: 'timestamp', encoding: 'nanos' }],
  ['epoch-days', { type: 'date', encoding: 'days' }],
  ['base64', { type: 'binary', encoding: 'base64' }],
])

/** Splits the config at the commas that are not within a decimal type. Returns at most one item more than a topic may have. */
export function hintItems(text: string): string[] {
  return text.trim() === '' ? [] : text.split(/,(?!\s{0,9}\d{1,9}\s{0,9}\))/, hintsMax + 1)
}

export function pairsIn(text = ''): HintPair[] {
  return hintItems(text).map(pairOf)
}

export function pairOf(item: string): HintPair {
  const colon = item.lastIndexOf(':')
  return [
    item.slice(0, colon).trim(),
    item
      .slice(colon + 1)
      .replaceAll(/\s/g, '')
      .toLowerCase(),
  ]
}

/** Returns the hints, or what is wrong with them. */
export function parseHints(text: string): Hint[] | string {
  const items = hintItems(text)
  if (items.length > hintsMax) return `must have at most ${hintsMax} hints`
  if (items.filter(item => item.includes('*')).length > patternsMax) return `must have at most ${patternsMax} hints with *`
  const hints: Hint[] = []
  for (const item of items) {
    const colon = item.lastIndexOf(':')
    const path = item.slice(0, Math.max(0, colon)).trim()
    const shown = JSON.stringify(item.trim().slice(0, 100))
    if (path === '' || path.length > pathLengthMax) return `${shown} must be PATH:TYPE, with a path of at most ${pathLengthMax} characters`
    const type = typeOf(
      item
        .slice(colon + 1)
        .trim()
        .toLowerCase(),
    )
    if (type === null)
      return `the type of ${shown} must be one of: ${[...named.keys()].join(', ')}, decimal(P,S), base64-decimal(P,S), with S <= P <= 38`
    hints.push({ path, ...type })
  }
  return hints
}

function typeOf(name: string): Omit<Hint, 'path'> | null {
  if (/[^!]!$/.test(name)) {
    const scalar = typeOf(name.slice(0, -1))
    return scalar === null || scalar.type === 'map' ? null : { ...scalar, isScalar: true }
  }
  const type = parsedDecimalType(name.replace(/^base64-/, ''))
  if (type === null) return named.get(name) ?? null
  return name.startsWith('base64-') ? { type, encoding: 'base64' } : { type }
}

/** Whether release 0.11.0 reads these hints. If it does not know one, it ignores all. */
export function areOldHints(text: string): boolean {
  const pairs = pairsIn(text)
  return pairs.length <= oldHintsMax && !pairs.some(([, type]) => /^(int|float|boolean|string|date|time|local-timestamp)$|!$/.test(type))
}

/** Whether the field is one STRING column, in which lists and objects are JSON text. */
export function isTextHint(hint: Hint | undefined): boolean {
  return hint?.type === 'string' && hint.scalars === undefined
}

/** The scale with which decimals are written. Their column may have a larger one. */
export function writtenScale({ scale, type }: Hint): number {
  return scale ?? (isDecimal(type) ? digitsOf(type).scale : 0)
}

/** The first hint for the field with this dotted name. */
export function hintFor(hints: readonly Hint[], name: string): Hint | undefined {
  return hints.find(({ path }) => matches(path, name))
}

/** Matches without backtracking, since the names come from messages and could make that very slow. */
function matches(pattern: string, name: string): boolean {
  if (!pattern.includes('*')) return pattern === name
  if (!name.endsWith(pattern.slice(pattern.lastIndexOf('*') + 1).replace(/^\./, ''))) return false
  /** Whether the pattern so far matches the first i characters. */
  let ends = new Uint8Array(name.length + 1).fill(1, 0, 1)
  for (const [part] of pattern.matchAll(/\*\*\.|\*\*?|[^*]+/g)) {
    const next = new Uint8Array(name.length + 1)
    for (let i = 0, hasBegun = false; i <= name.length; i++) {
      if (part === '*' && name[i - 1] === '.') hasBegun = false
      hasBegun ||= ends[i] === 1
      if (part === '**.') next[i] = Number(ends[i] === 1 || (hasBegun && name[i - 1] === '.'))
      else if (part.startsWith('*')) next[i] = Number(hasBegun)
      else if (ends[i] === 1 && name.startsWith(part, i)) next[i + part.length] = 1
    }
    ends = next
  }
  return ends[name.length] === 1
}
