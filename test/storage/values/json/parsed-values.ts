/** Compares the columns of a row with what `JSON.parse`, `Number`, `BigInt` and `Date` make of its document. It uses no parser of Bayou. */
import assert from 'node:assert/strict'
import { unscaledAt } from '../../../../storage/values/decimals.ts'
import { firstEntry, listStep, mapStep } from '../../../../storage/values/repeats.ts'

class Scalar {
  isInColumn = false
  readonly value: string | number | boolean
  /** The digits of a number, or the content of a string. */
  readonly text: string

  constructor(value, source) {
    this.value = value
    this.text = typeof value === 'string' ? value : source
  }

  toJSON() {
    return this.value
  }
}

const isNested = value => value !== null && value !== undefined && !(value instanceof Scalar)
const scalarsIn = value => (isNested(value) ? Object.values(value).flatMap(scalarsIn) : value instanceof Scalar ? [value] : [])

/** Each value in a column must be one of its field. If `isComplete`, each string, number and boolean must also be in a column. */
export function assertParsedValues({ schema, columns }, row, text, isComplete) {
  const document = JSON.parse(text, (_, value, { source }) => (typeof value === 'object' ? value : new Scalar(value, source)))
  for (const node of schema.leaves) {
    const leaf = columns.leaves.find(({ path }) => path === node.path)
    if (leaf === undefined || node.owner?.endsWith(':nanos')) continue
    let values = null
    for (let entry = firstEntry(leaf.repeats, row); entry < firstEntry(leaf.repeats, row + 1); entry++) {
      if (leaf.levels[entry] !== leaf.depth) continue
      values ??= valuesAt(node, document)
      const at = values.findIndex(value => holds(leaf, entry, value))
      if (at < 0) assert.fail(`entry ${entry} of ${node.path.join('.')} is not in ${text}`)
      for (const scalar of scalarsIn(values.splice(at, 1))) scalar.isInColumn = true
    }
  }
  if (isComplete && scalarsIn(document).some(({ isInColumn }) => !isInColumn)) assert.fail(`a value is in no column: ${text}`)
}

/** The owner of a column for values of another type is `<field>:<type>`. */
function valuesAt({ parent, name, owner }, document) {
  if (parent === null) return [document]
  const outer = valuesAt(parent, document).filter(isNested)
  if (name === listStep || name === mapStep) return outer
  if (parent.name === mapStep && name === 'key') return outer.flatMap(map => Object.keys(map).map(key => new Scalar(key, key)))
  return outer.flatMap(one => (parent.type === 'repeated' ? Object.values(one) : [one[owner.split(':')[0]]])).filter(one => one != null)
}

function holds(leaf, entry, parsed) {
  const { type, words, bytes, starts, ends, scale } = leaf
  if (type === 'string') {
    const cell = Buffer.from(bytes.subarray(starts[entry], ends[entry])).toString()
    return typeof parsed.value === 'string' ? cell === parsed.value.toWellFormed() : isTextOf(cell, parsed)
  }
  if (isNested(parsed)) return false
  const { value, text } = parsed
  const view = new DataView(words.buffer, words.byteOffset)
  if (type === 'boolean') return value === (words[entry] !== 0)
  if (type === 'long') return (/[.e]|^-0/.test(text) ? String(Number(text)) : text) === String(view.getBigInt64(entry * 8, true))
  if (type === 'double') return Object.is(Number(text), view.getFloat64(entry * 8, true))
  if (type === 'date') return BigInt(words[entry]) * 86_400_000_000n === microsOf(leaf, text)
  if (type === 'timestamp') return view.getBigInt64(entry * 8, true) === microsOf(leaf, text)
  return Number(`${unscaledAt(leaf, entry)}e-${scale}`) === Number(text)
}

function isTextOf(cell, parsed) {
  try {
    return JSON.stringify(JSON.parse(cell)) === JSON.stringify(parsed)
  } catch {
    // The cell is the content of another string in the same list.
    return false
  }
}

const nanosPerUnit = { ms: 1_000_000n, ns: 1n, days: 86_400_000_000_000n }

/** The microseconds since 1970, rounded down. A count has the unit that its field is named after. */
function microsOf({ path }, text) {
  const unit = nanosPerUnit[path.at(-1)]
  if (unit !== undefined) {
    const [, whole, fraction = '', exponent = 0] = /^(-?\d+)(?:\.(\d+))?(?:e(\d))?$/.exec(text) ?? []
    const nanos = whole && (BigInt(whole + fraction) * unit * 10n ** BigInt(exponent)) / 10n ** BigInt(fraction.length)
    return whole && (nanos - (((nanos % 1000n) + 1000n) % 1000n)) / 1000n
  }
  const [, day, clock = '00:00', second = 0, fraction = '', hours = '+00', minutes = '00'] =
    /^(.{10})(?:.(\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)? ?(?:([+-]\d\d):?(\d\d)?)?)?/.exec(text) ?? []
  const ms = Date.parse(`${day}T${clock}${hours}:${minutes}`) + Number(second) * 1000
  return Number.isNaN(ms) ? null : BigInt(ms) * 1000n + BigInt(fraction.padEnd(6, '0').slice(0, 6))
}
