/**
 * Lets a part fill and print a column of a wider type than its own, such as an Avro float in a DOUBLE column. A part is a node of a codec
 * (`codec.ts`): it reads the bytes of a value into leaves, which are columns of scalars, and prints the same bytes from them.
 */
import { digitsOf, isDecimal } from '../decimal-type.ts'
import { setUnscaled, unscaledAt } from '../decimals.ts'
import { LeafColumn } from '../leaf-column.ts'
import type { LeafType, LeafValues } from '../leaf-column.ts'
import type { LeafCursor, Part } from './leaf-cursor.ts'
import { malformed } from './wire-input.ts'
import type { WireInput } from './wire-input.ts'

const words = new Int32Array(2)
const singles = new Float32Array(words.buffer)
const doubles = new Float64Array(words.buffer)
const longs = new BigInt64Array(words.buffer)
const microsPerDay = 86_400_000_000n

/** Whether values of `type` have another representation in a column of the type `column`. */
export function needsConversion(column: LeafType, type: LeafType): boolean {
  return column !== type && !(isDecimal(column) && isDecimal(type) && digitsOf(column).scale === digitsOf(type).scale)
}

/** A leaf for one value of a part's own type. */
export function narrowLeaf(type: LeafType): LeafColumn {
  return new LeafColumn(type, [''])
}

/** Adapts `part`, whose only leaf is `narrow`, to the leaf `wide`. The result calls `lose` for a value that `wide` cannot hold. */
export function widened(part: Part, narrow: LeafCursor, wide: LeafCursor, input: WireInput, isExact: boolean, lose: () => void): Part {
  const { column } = narrow
  const factor = factorOf(column.type, wide.values.type)
  return {
    leaves: [wide],
    read(row, repetition) {
      part.read(0, 0)
      const entry = wide.column.entry(row, repetition)
      input.doubt()
      if (column.levels[0] === 1 && store(column, wide.column, entry, factor, isExact)) return
      wide.column.setNull(entry, wide.depth - 1)
      if (column.levels[0] === 1) lose()
    },
    print() {
      if (column.type === 'float') column.setWord(0, wide.float())
      else if (wide.values.type === 'double') column.setWords(0, wide.long(), wide.high)
      else {
        const entry = wide.next()
        const value = entry < 0 ? 0n : integerAt(wide.values, entry)
        if (value % factor !== 0n || !setInteger(column, 0, value / factor)) throw malformed
      }
      narrow.open(0)
      part.print()
    },
  }
}

function factorOf(narrow: LeafType, wide: LeafType): bigint {
  const scaleOf = (type: LeafType): number => (isDecimal(type) ? digitsOf(type).scale : 0)
  return narrow === 'date' ? microsPerDay : 10n ** BigInt(scaleOf(wide) - scaleOf(narrow))
}

/** Returns false if the wide column cannot hold the value. A DOUBLE rounds an integer, unless `isExact` is set. */
function store(narrow: LeafColumn, wide: LeafColumn, entry: number, factor: bigint, isExact: boolean): boolean {
  if (wide.type !== 'double') return setInteger(wide, entry, integerAt(narrow, 0) * factor)
  words[0] = narrow.words[0]!
  const value = narrow.type === 'float' ? singles[0]! : Number(integerAt(narrow, 0))
  if (isExact && narrow.type !== 'float' && BigInt(value) !== integerAt(narrow, 0)) return false
  doubles[0] = value
  wide.setWords(entry, words[0], words[1]!)
  return true
}

function integerAt(leaf: LeafValues, entry: number): bigint {
  if (isDecimal(leaf.type)) return unscaledAt(leaf, entry)
  if (leaf.type === 'date') return BigInt(leaf.words[entry]!)
  words[0] = leaf.words[entry * 2]!
  words[1] = leaf.words[entry * 2 + 1]!
  return longs[0]!
}

function setInteger(column: LeafColumn, entry: number, value: bigint): boolean {
  if (isDecimal(column.type)) return setUnscaled(column, entry, value)
  longs[0] = value
  if (longs[0] !== value) return false
  if (column.type === 'date') column.setWord(entry, words[0]!)
  else column.setWords(entry, words[0]!, words[1]!)
  return true
}
