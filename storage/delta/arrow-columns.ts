/**
 * Arrow columns that are filled value by value into plain buffers. For a checkpoint of 100,000 files this costs a fraction of what Arrow's
 * generic builders do. If a struct is null in a row, each of its columns gets a null for that row.
 */
import { Bool, Field, Int32, Int64, List, Map_, Struct, Utf8, makeData } from 'apache-arrow'
import type { Data, DataType } from 'apache-arrow'

export interface Column<V> {
  readonly type: DataType
  append(value: V | null | undefined): void
  /** Appends `count` nulls at once. */
  nulls(count: number): void
  finish(): Data
}

export class Utf8Column implements Column<string> {
  readonly type = new Utf8()
  readonly #validity = new Validity()
  readonly #offsets = new Offsets()
  #bytes = new Uint8Array(1024)
  #end = 0

  append(value: string | null | undefined): void {
    const valid = value !== null && value !== undefined
    this.#validity.append(valid)
    if (valid) {
      // UTF-8 needs at most three bytes for each UTF-16 code unit.
      const room = value.length * 3
      if (this.#end + room > this.#bytes.length) this.#bytes = grown(this.#bytes, this.#end + room)
      this.#end += encoder.encodeInto(value, this.#bytes.subarray(this.#end)).written
    }
    this.#offsets.append(this.#end)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    this.#offsets.repeat(this.#end, count)
  }

  finish(): Data {
    const { type } = this
    return makeData({
      type,
      ...this.#validity.props,
      valueOffsets: this.#offsets.values,
      data: this.#bytes.subarray(0, this.#end),
    })
  }
}

const INT64_MAX = 2n ** 63n - 1n

export class Int64Column implements Column<number | bigint> {
  readonly type = new Int64()
  readonly #validity = new Validity()
  #values = new BigInt64Array(64)

  /** As a `number`, the greatest 64-bit integer rounds up to 2^63. It is clamped so that it does not wrap around. */
  append(value: number | bigint | null | undefined): void {
    const at = this.#validity.length
    if (at === this.#values.length) this.#values = grown(this.#values, at + 1)
    if (value !== null && value !== undefined) this.#values[at] = value > INT64_MAX ? INT64_MAX : BigInt(value)
    this.#validity.append(value !== null && value !== undefined)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    if (this.#validity.length > this.#values.length) this.#values = grown(this.#values, this.#validity.length)
  }

  finish(): Data {
    return makeData({ type: this.type, ...this.#validity.props, data: this.#values.subarray(0, this.#validity.length) })
  }
}

export class Int32Column implements Column<number> {
  readonly type = new Int32()
  readonly #validity = new Validity()
  #values = new Int32Array(64)

  append(value: number | null | undefined): void {
    const at = this.#validity.length
    if (at === this.#values.length) this.#values = grown(this.#values, at + 1)
    if (value !== null && value !== undefined) this.#values[at] = value
    this.#validity.append(value !== null && value !== undefined)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    if (this.#validity.length > this.#values.length) this.#values = grown(this.#values, this.#validity.length)
  }

  finish(): Data {
    return makeData({ type: this.type, ...this.#validity.props, data: this.#values.subarray(0, this.#validity.length) })
  }
}

export class BoolColumn implements Column<boolean> {
  readonly type = new Bool()
  readonly #validity = new Validity()
  readonly #values = new Validity()

  append(value: boolean | null | undefined): void {
    this.#validity.append(value !== null && value !== undefined)
    this.#values.append(value === true)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    this.#values.nulls(count)
  }

  finish(): Data {
    return makeData({ type: this.type, ...this.#validity.props, data: this.#values.props.nullBitmap })
  }
}

export class ListColumn implements Column<readonly string[]> {
  readonly #items = new Utf8Column()
  readonly type = new List(new Field('element', this.#items.type, true))
  readonly #validity = new Validity()
  readonly #offsets = new Offsets()
  #count = 0

  append(value: readonly string[] | null | undefined): void {
    this.#validity.append(value !== null && value !== undefined)
    for (const item of value ?? []) this.#items.append(item)
    this.#count += value?.length ?? 0
    this.#offsets.append(this.#count)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    this.#offsets.repeat(this.#count, count)
  }

  finish(): Data {
    const { type } = this
    return makeData({ type, ...this.#validity.props, valueOffsets: this.#offsets.values, child: this.#items.finish() } as never)
  }
}

export class MapColumn implements Column<Readonly<Record<string, string | null>>> {
  readonly #entries = new StructColumn({ key: new Utf8Column(), value: new Utf8Column() }, ['key'])
  readonly type = mapOf(this.#entries.type)
  readonly #validity = new Validity()
  readonly #offsets = new Offsets()
  #count = 0

  append(value: Readonly<Record<string, string | null>> | null | undefined): void {
    this.#validity.append(value !== null && value !== undefined)
    for (const [key, item] of Object.entries(value ?? {})) {
      this.#entries.append({ key, value: item })
      this.#count++
    }
    this.#offsets.append(this.#count)
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    this.#offsets.repeat(this.#count, count)
  }

  finish(): Data {
    const { type } = this
    return makeData({ type, ...this.#validity.props, valueOffsets: this.#offsets.values, child: this.#entries.finish() } as never)
  }
}

export class StructColumn implements Column<object> {
  readonly type: Struct
  readonly #columns: readonly (readonly [string, Column<never>])[]
  readonly #validity = new Validity()

  /** `required`: names of fields that are never null inside a struct that is not null. */
  constructor(columns: Readonly<Record<string, Column<never>>>, required: readonly string[] = []) {
    this.#columns = Object.entries(columns)
    this.type = new Struct(this.#columns.map(([name, column]) => new Field(name, column.type, !required.includes(name))))
  }

  get length(): number {
    return this.#validity.length
  }

  append(value: object | null | undefined): void {
    if (value === null || value === undefined) return this.nulls(1)
    this.#validity.append(true)
    for (const [name, column] of this.#columns) column.append((value as Record<string, never>)[name])
  }

  nulls(count: number): void {
    this.#validity.nulls(count)
    for (const [, column] of this.#columns) column.nulls(count)
  }

  finish(): Data {
    return makeData({ type: this.type, ...this.#validity.props, children: this.#columns.map(([, column]) => column.finish()) })
  }
}

const encoder = new TextEncoder()

/** A bitmap that grows. */
class Validity {
  #bits = new Uint8Array(64)
  #nulls = 0
  length = 0

  append(valid: boolean): void {
    const byte = this.length >> 3
    if (byte >= this.#bits.length) this.#bits = grown(this.#bits, byte + 1)
    if (valid) this.#bits[byte] = (this.#bits[byte] as number) | (1 << (this.length & 7))
    else this.#nulls++
    this.length++
  }

  nulls(count: number): void {
    this.length += count
    this.#nulls += count
    const bytes = (this.length + 7) >> 3
    if (bytes > this.#bits.length) this.#bits = grown(this.#bits, bytes)
  }

  get props(): { readonly length: number; readonly nullCount: number; readonly nullBitmap: Uint8Array } {
    return { length: this.length, nullCount: this.#nulls, nullBitmap: this.#bits.subarray(0, (this.length + 7) >> 3) }
  }
}

/** Offsets of variable-length values as Arrow stores them: 0, then the end of each value. */
class Offsets {
  #values = new Int32Array(64)
  #length = 1

  append(end: number): void {
    if (this.#length === this.#values.length) this.#values = grown(this.#values, this.#length + 1)
    this.#values[this.#length++] = end
  }

  repeat(end: number, count: number): void {
    if (this.#length + count > this.#values.length) this.#values = grown(this.#values, this.#length + count)
    this.#values.fill(end, this.#length, this.#length + count)
    this.#length += count
  }

  get values(): Int32Array {
    return this.#values.subarray(0, this.#length)
  }
}

function grown<T extends Uint8Array | Int32Array | BigInt64Array>(values: T, least: number): T {
  const larger = new (values.constructor as new (length: number) => T)(Math.max(least, values.length * 2))
  larger.set(values as never)
  return larger
}

/** Arrow renames the entries to `entries`. Parquet asks for `key_value`, and without that name an OPTIMIZE of delta-rs 1.8 fails. */
function mapOf(entries: Struct): Map_ {
  const type = new Map_(new Field('entries', entries, false) as never)
  Object.assign(type.children[0]!, { name: 'key_value' })
  return type
}
