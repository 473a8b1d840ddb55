/**
 * Writes the columns of a row as Avro. NULL in a field that cannot be null becomes the default of the field, if it has one.
 *
 * Source: the Avro specification 1.12, "Binary Encoding" and "Records".
 */
import { avroDefault } from '../../../values/avro/avro-defaults.ts'
import { isAvroDeclared } from '../../../values/declared/declared-types.ts'
import { resolved } from '../../../values/layout/layout.ts'
import type { InlineType, Layout, LayoutField, LayoutType } from '../../../values/layout/layout.ts'
import {
  MisfitError,
  booleanOf,
  bytesOf,
  daysOf,
  elementsOf,
  entriesOf,
  floatOf,
  inField,
  integerOf,
  memberOf,
  present,
  scaledOf,
  textOf,
  timeOf,
  typeNameOf,
} from './cells.ts'
import type { Cell } from './cells.ts'
import { declaredAvro } from './declared-cells.ts'
import type { MessageBytes } from './message-bytes.ts'

type Complex = Exclude<InlineType, string>

export class AvroMessages {
  readonly #layout: Layout
  readonly #out: MessageBytes

  constructor(layout: Layout, out: MessageBytes) {
    this.#layout = layout
    this.#out = out
  }

  /** `row`: the struct of the columns. Throws MisfitError. */
  write(row: Cell): void {
    const { root } = this.#layout
    const type = resolved(root, this.#layout)
    const isRecord = (inner: LayoutType): boolean => resolved(inner, this.#layout)[0] === 'record'
    if (typeof type !== 'string' && type[0] === 'union' && type[1].some(branch => isRecord(branch[1]))) this.#branch(type[1], row, 0)
    else this.#value(root, isRecord(root) ? row : memberOf(row, 'value'), 0)
  }

  #value(reference: LayoutType, given: Cell | null, depth: number): void {
    const out = this.#out
    out.count(depth)
    const type = resolved(reference, this.#layout)
    if (typeof type !== 'string') return this.#complex(reference, type, given, depth + 1)
    if (type === 'null') return
    const cell = present(given)
    if (isAvroDeclared(type)) return out.put(declaredAvro(type, cell))
    if (type === 'rest') return out.put(bytesOf(cell))
    if (type === 'float' || type === 'double') return out.float(floatOf(cell), type === 'float' ? 4 : 8)
    if (type === 'boolean') out.varint(Number(booleanOf(cell)))
    else if (type === 'string') this.#bytes(Buffer.from(textOf(cell)))
    else if (type === 'bytes') this.#bytes(bytesOf(cell))
    else if (type === 'date') out.zigzag(daysOf(cell))
    else if (type === 'millis' || type === 'micros') out.zigzag(timeOf(cell, type === 'millis' ? 1000n : 1n))
    else out.zigzag(integerOf(cell, type === 'int' ? 32 : 64))
  }

  #complex(reference: LayoutType, type: Complex, cell: Cell | null, depth: number): void {
    const out = this.#out
    // A binary column holds the encoded bytes of a record or union for which no struct column was created.
    const isRaw = cell !== null && typeNameOf(cell) === 'binary'
    switch (type[0]) {
      case 'record':
        if (isRaw) return out.put(bytesOf(cell))
        for (const [name, inner] of type[1]) inField(name, () => this.#field(reference, name, inner, memberOf(cell, name), depth))
        return
      case 'union': {
        const nothing = type[1].findIndex(branch => branch[1] === 'null')
        if (cell === null || nothing < 0 || type[1].length !== 2) return isRaw ? out.put(bytesOf(cell)) : this.#branch(type[1], cell, depth)
        out.zigzag(1 - nothing)
        return this.#value(type[1][1 - nothing]![1], cell, depth)
      }
      case 'array':
        return this.#block(elementsOf(present(cell)), element => this.#value(type[1], element, depth))
      case 'map':
        return this.#block(entriesOf(present(cell)), ([key, value]) => {
          this.#value('string', key, depth)
          this.#value(type[2], value, depth)
        })
      case 'enum':
        return this.#symbol(type[1], textOf(present(cell)))
      case 'fixed':
        return this.#fixed(bytesOf(present(cell)), type[1])
      case 'decimal': {
        const bytes = twosComplement(scaledOf(present(cell), type[1]), type[2] ?? 1)
        return type[2] === undefined ? this.#bytes(bytes) : this.#fixed(bytes, type[2])
      }
    }
  }

  #field(record: LayoutType, name: string, type: LayoutType, cell: Cell | null, depth: number): void {
    const isNullable = typeof type === 'object' && type[0] === 'union' && type[1].some(branch => branch[1] === 'null')
    const text = cell === null && !isNullable ? this.#defaultOf(record, name) : undefined
    if (text === undefined) return this.#value(type, cell, depth)
    const bytes = avroDefault(this.#layout, type, text)
    if (bytes === null) throw new MisfitError('its default is invalid')
    this.#out.put(bytes)
  }

  /** `struct` has a field for each branch. Without a value, the branch is null. */
  #branch(branches: readonly LayoutField[], struct: Cell | null, depth: number): void {
    const cells = branches.map(([name, type]) => (type === 'null' ? null : memberOf(struct, name)))
    if (cells.filter(cell => cell !== null).length > 1) throw new MisfitError('several branches of a union have a value')
    const given = cells.findIndex(cell => cell !== null)
    const index = given >= 0 ? given : branches.findIndex(branch => branch[1] === 'null')
    if (index < 0) throw new MisfitError('no branch of a union has a value')
    const [name, type] = branches[index]!
    this.#out.zigzag(index)
    inField(name, () => this.#value(type, cells[index]!, depth))
  }

  #defaultOf(record: LayoutType, field: string): string | undefined {
    return this.#layout.defaults?.[`${record as number} ${field}`]
  }

  #block<T>(items: readonly T[], write: (item: T) => void): void {
    if (items.length > 0) this.#out.zigzag(items.length)
    for (const item of items) write(item)
    this.#out.zeros(1)
  }

  #symbol(symbols: readonly string[], symbol: string): void {
    if (!symbols.includes(symbol)) throw new MisfitError('the enum has no such symbol')
    this.#out.zigzag(symbols.indexOf(symbol))
  }

  #bytes(bytes: Uint8Array): void {
    this.#out.zigzag(bytes.length)
    this.#out.put(bytes)
  }

  #fixed(bytes: Uint8Array, size: number): void {
    if (bytes.length !== size) throw new MisfitError(`a value has ${bytes.length} bytes instead of ${size}`)
    this.#out.put(bytes)
  }
}

/** Big-endian, in as few bytes as possible from `lengthMin` on. */
function twosComplement(value: bigint, lengthMin: number): Uint8Array {
  let length = lengthMin
  while (BigInt.asIntN(8 * length, value) !== value) length++
  return Buffer.from(
    BigInt.asUintN(8 * length, value)
      .toString(16)
      .padStart(2 * length, '0'),
    'hex',
  )
}
