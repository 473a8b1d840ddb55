/** Tells the kernel's printer what the names in templates stand for: columns and spellings. It asks once for each name. */
import type { Address } from '../../kernels/interface.ts'
import type { Kernel } from '../../kernels/kernel.ts'
import { parsedString } from '../json/json-syntax.ts'
import { letters, printValue } from '../json/template.ts'
import { scalarPrinter } from '../json-forms/scalar-printers.ts'
import type { ScalarPrinter } from '../json-forms/scalar-printers.ts'
import type { LeafValues } from '../leaf-column.ts'
import { listStep, mapStep, repetitionOf } from '../repeats.ts'
import { leavesByPath } from '../typed-columns.ts'
import type { TypedRows } from '../typed-columns.ts'
import { columnName, pathName } from '../value-fields.ts'
import type { ColumnPath } from '../value-fields.ts'
import type { LoadedLeaves } from './loaded-leaves.ts'
import { kernelSpelling, otherSpelling } from './spellings.ts'

/** `Step` in `kernels/assembly/print/columns.ts`: the name of a column, the name of a field, and three steps without a name. */
const FIELD_STEP = 1
const itemSteps: readonly ColumnPath[] = [[], [], [listStep, 'element'], [mapStep, 'key'], [mapStep, 'value']]

const MARK = 0x3f
const markNames = new Map<number, string>(Object.entries(letters).map(([name, letter]) => [letter, name]))

export class TemplateNames {
  readonly root: Address
  /** The kernel refers to these and to paths by their index. */
  readonly spellings: { readonly leaf: LeafValues; readonly print: ScalarPrinter }[] = []
  readonly #paths: ColumnPath[] = []
  readonly #kernel: Kernel
  readonly #byPath: ReadonlyMap<string, LeafValues>
  readonly #leaves: LoadedLeaves

  constructor(kernel: Kernel, rows: TypedRows, leaves: LoadedLeaves) {
    this.#kernel = kernel
    this.#byPath = leavesByPath(rows.leaves)
    this.#leaves = leaves
    this.root = this.#newPath([])
  }

  findPath(parent: number, step: number, text: Address, length: number): Address {
    const above = this.#paths[parent]!
    if (step > FIELD_STEP) return this.#newPath([...above, ...itemSteps[step]!])
    const name = parsedString(this.#kernel.bytes, text, text + length)
    // With the character that joins the names of a path, one name could stand for several.
    if (name === null || name.includes('\0')) return 0
    return this.#newPath([...above, step === FIELD_STEP ? columnName(name, above.length === 0) : name])
  }

  #newPath(path: ColumnPath): Address {
    const leaf = this.#byPath.get(pathName(path))
    const column = leaf === undefined ? 0 : this.#leaves.of(leaf).column
    return this.#kernel.exports.newPath(this.#paths.push(path) - 1, path.length, repetitionOf(path), column)
  }

  findSpelling(column: number, text: Address, length: number): Address {
    const { exports, bytes } = this.#kernel
    const leaf = this.#leaves.all[column]!.values
    const letter = bytes[text] !== MARK ? null : length === 1 ? 0 : bytes[text + 1]!
    const name = letter === null ? parsedString(bytes, text, text + length) : (markNames.get(letter) ?? 'plain')
    if (name === null) return 0
    const print: ScalarPrinter = letter === null ? scalarPrinter(leaf.type, name) : (out, of, entry) => printValue(out, of, entry, letter)
    // A mark prints a date with its quotes, unlike the spelling of the same name.
    const { way, isQuoted, style, places, time } = letter !== null && leaf.type === 'date' ? otherSpelling : kernelSpelling(leaf.type, name)
    const { step = 0, omitsSeconds = false, separator = '', offset = 0, zone = '' } = time ?? {}
    const clock = [step, Number(omitsSeconds), separator.charCodeAt(0), offset, zone.length] as const
    const spelling = exports.newSpelling(
      this.spellings.push({ leaf, print }) - 1,
      way,
      Number(isQuoted),
      style,
      time?.places ?? places,
      ...clock,
    )
    if (zone !== '') bytes.write(zone, exports.zoneOf(spelling), 'latin1')
    return spelling
  }
}
