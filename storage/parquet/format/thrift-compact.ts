/**
 * Reads and writes Thrift's compact protocol as a generic tree. The footers of Parquet files are encoded in it. They are needed for
 * statistics that the Parquet library does not expose, and new ones are made of them (`footer.ts`). Unknown fields are kept and written
 * back.
 *
 * Source: Thrift compact protocol specification; parquet.thrift.
 */

/** Type ids of the compact protocol. Booleans carry their value in the type id of a field, and in a byte inside a list. */
export const thriftType = {
  true: 1,
  false: 2,
  byte: 3,
  i16: 4,
  i32: 5,
  i64: 6,
  double: 7,
  binary: 8,
  list: 9,
  set: 10,
  map: 11,
  struct: 12,
} as const

export type ThriftValue = number | bigint | boolean | Uint8Array | ThriftList | ThriftMap | ThriftStruct

export interface ThriftList {
  readonly elementType: number
  readonly items: ThriftValue[]
}

export interface ThriftMap {
  readonly keyType: number
  readonly valueType: number
  readonly entries: [ThriftValue, ThriftValue][]
}

/** Fields by id. Insertion order is kept, ids ascend in everything that Parquet writers produce. */
export type ThriftStruct = Map<number, ThriftField>

export interface ThriftField {
  readonly type: number
  readonly value: ThriftValue
}

const depthMax = 64
/** Limits on parsed structs and values, because one input byte can become a 200-byte object. They allow about 200,000 column chunks. */
const structsMax = 1_000_000
const valuesMax = 8_000_000

/** Reads one struct. Throws RangeError if the bytes are damaged. */
export function readThriftStruct(bytes: Uint8Array): ThriftStruct {
  return new Reader(bytes).struct(0)
}

/** As `readThriftStruct`, but the structs in the second level of lists, such as the column chunks of a footer, are left as their bytes. */
export function readThriftOutline(bytes: Uint8Array): ThriftStruct {
  return new Reader(bytes, 3).struct(0)
}

/** As `readThriftStruct`, for a struct that is followed by something else, which begins at `end`. */
export function readThriftPrefix(bytes: Uint8Array): { readonly struct: ThriftStruct; readonly end: number } {
  const reader = new Reader(bytes)
  return { struct: reader.struct(0), end: reader.position }
}

/** As `readThriftStruct`, for structs that follow each other. */
export function readThriftStructs(bytes: Uint8Array): ThriftStruct[] {
  const reader = new Reader(bytes)
  const structs: ThriftStruct[] = []
  while (reader.position < bytes.length) structs.push(reader.struct(0))
  return structs
}

/** A struct inside `struct` may be given as its bytes. */
export function writeThriftStruct(struct: ThriftStruct): Uint8Array {
  const writer = new Writer()
  writer.struct(struct)
  return writer.bytes()
}

/**
 * Returns field `id` as a number, or undefined if it is absent or not an integer. Values beyond 2^53 lose precision; offsets never get that
 * large.
 */
export function numberField(struct: ThriftStruct, id: number): number | undefined {
  const value = struct.get(id)?.value
  return typeof value === 'bigint' ? Number(value) : typeof value === 'number' && Number.isInteger(value) ? value : undefined
}

export function bytesField(struct: ThriftStruct, id: number): Uint8Array | undefined {
  const value = struct.get(id)?.value
  return value instanceof Uint8Array ? value : undefined
}

export function structField(struct: ThriftStruct, id: number): ThriftStruct | undefined {
  const value = struct.get(id)?.value
  return value instanceof Map ? value : undefined
}

/** Items of the list in field `id`; an empty array when the field is absent or no list. */
export function listField(struct: ThriftStruct, id: number): readonly ThriftValue[] {
  const value = struct.get(id)?.value
  return value !== undefined && typeof value === 'object' && 'items' in value ? value.items : []
}

export function structList(struct: ThriftStruct, id: number): ThriftStruct[] {
  return listField(struct, id).filter((item): item is ThriftStruct => item instanceof Map)
}

export const i32Field = (value: number): ThriftField => ({ type: thriftType.i32, value })
export const i64Field = (value: number): ThriftField => ({ type: thriftType.i64, value })
export const listOf = (elementType: number, items: ThriftValue[]): ThriftField => ({ type: thriftType.list, value: { elementType, items } })

/** A copy of `struct` with some fields replaced (or, given null, left out), in ascending order of ids as Thrift expects. */
export function patched(struct: ThriftStruct, changes: Readonly<Record<number, ThriftField | null>>): ThriftStruct {
  const fields = new Map(struct)
  let hasNewIds = false
  for (const [id, field] of Object.entries(changes)) {
    hasNewIds ||= !struct.has(Number(id))
    if (field === null) fields.delete(Number(id))
    else fields.set(Number(id), field)
  }
  return hasNewIds ? new Map([...fields].sort((a, b) => a[0] - b[0])) : fields
}

class Reader {
  readonly #bytes: Uint8Array
  readonly #unreadDepth: number
  #at = 0
  #structs = 0
  #values = 0

  constructor(bytes: Uint8Array, unreadDepth = -1) {
    this.#bytes = bytes
    this.#unreadDepth = unreadDepth
  }

  get position(): number {
    return this.#at
  }

  struct(depth: number): ThriftStruct {
    if (++this.#structs > structsMax) throw new RangeError('thrift: too many structs')
    const fields: ThriftStruct = new Map()
    let id = 0
    for (;;) {
      const head = this.#byte()
      if (head === 0) return fields
      const delta = head >> 4
      id = delta === 0 ? Number(this.#zigzag()) : id + delta
      const type = head & 15
      fields.set(id, { type, value: this.#value(type, depth, false) })
    }
  }

  #value(type: number, depth: number, inList: boolean): ThriftValue {
    if (depth > depthMax) throw new RangeError('thrift: nested too deeply')
    if (++this.#values > valuesMax) throw new RangeError('thrift: too many values')
    switch (type) {
      case thriftType.true:
      case thriftType.false:
        return inList ? this.#byte() === thriftType.true : type === thriftType.true
      case thriftType.byte:
        return (this.#byte() << 24) >> 24
      case thriftType.i16:
      case thriftType.i32:
      case thriftType.i64:
        return this.#zigzag()
      case thriftType.double: {
        const raw = this.#take(8)
        return new DataView(raw.buffer, raw.byteOffset, 8).getFloat64(0, true)
      }
      case thriftType.binary:
        return this.#take(this.#count())
      case thriftType.list:
      case thriftType.set: {
        const head = this.#byte()
        const elementType = head & 15
        const count = head >> 4 === 15 ? this.#count() : head >> 4
        const items: ThriftValue[] = []
        for (let i = 0; i < count; i++) items.push(this.#value(elementType, depth + 1, true))
        return { elementType, items }
      }
      case thriftType.map: {
        const count = this.#count()
        const types = count === 0 ? 0 : this.#byte()
        const entries: [ThriftValue, ThriftValue][] = []
        for (let i = 0; i < count; i++) {
          entries.push([this.#value(types >> 4, depth + 1, true), this.#value(types & 15, depth + 1, true)])
        }
        return { keyType: types >> 4, valueType: types & 15, entries }
      }
      case thriftType.struct: {
        if (!inList || depth !== this.#unreadDepth) return this.struct(depth + 1)
        const start = this.#at
        this.#skip(type, depth, true)
        return this.#bytes.subarray(start, this.#at)
      }
      default:
        throw new RangeError(`thrift: unknown type ${type}`)
    }
  }

  /** As `#value`, without making objects for the usual types. */
  #skip(type: number, depth: number, inList: boolean): void {
    if (depth > depthMax) throw new RangeError('thrift: nested too deeply')
    if (type >= thriftType.i16 && type <= thriftType.i64) while (this.#byte() >= 128);
    else if (type === thriftType.binary) {
      const length = this.#count()
      this.#at += length
    } else if (type === thriftType.list) {
      const head = this.#byte()
      for (let left = head >> 4 === 15 ? this.#count() : head >> 4; left > 0; left--) this.#skip(head & 15, depth + 1, true)
    } else if (type === thriftType.struct) {
      for (let head = this.#byte(); head !== 0; head = this.#byte()) {
        if (head >> 4 === 0) this.#zigzag()
        this.#skip(head & 15, depth + 1, false)
      }
    } else this.#value(type, depth, inList)
  }

  #byte(): number {
    const value = this.#bytes[this.#at++]
    if (value === undefined) throw new RangeError('thrift: truncated')
    return value
  }

  #take(length: number): Uint8Array {
    if (length > this.#bytes.length - this.#at) throw new RangeError('thrift: truncated')
    this.#at += length
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  /** An unsigned varint that counts bytes or items: never more than the bytes that are left. */
  #count(): number {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#byte()
      value += (byte & 127) * scale
      if (byte < 128) break
      if (scale > 2 ** 35) throw new RangeError('thrift: bad length')
    }
    if (value > this.#bytes.length - this.#at) throw new RangeError('thrift: truncated')
    return value
  }

  #zigzag(): number | bigint {
    let low = 0
    let shift = 0
    for (; shift < 28; shift += 7) {
      const byte = this.#byte()
      low |= (byte & 127) << shift
      if (byte < 128) return (low >>> 1) ^ -(low & 1)
    }
    let wide = BigInt(low >>> 0)
    for (; shift < 70; shift += 7) {
      const byte = this.#byte()
      wide |= BigInt(byte & 127) << BigInt(shift)
      if (byte < 128) {
        const value = BigInt.asIntN(64, (wide >> 1n) ^ -(wide & 1n))
        const small = Number(value)
        return Number.isSafeInteger(small) ? small : value
      }
    }
    throw new RangeError('thrift: bad varint')
  }
}

class Writer {
  #buffer = new Uint8Array(256)
  #length = 0

  bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  struct(struct: ThriftStruct): void {
    let previous = 0
    for (const [id, field] of struct) {
      const type = typeof field.value === 'boolean' ? (field.value ? thriftType.true : thriftType.false) : field.type
      const delta = id - previous
      if (delta > 0 && delta < 16) this.#byte((delta << 4) | type)
      else {
        this.#byte(type)
        this.#integer(id)
      }
      previous = id
      if (typeof field.value !== 'boolean') this.#value(type, field.value)
    }
    this.#byte(0)
  }

  #value(type: number, value: ThriftValue): void {
    if (typeof value === 'boolean') this.#byte(value ? thriftType.true : thriftType.false)
    else if (typeof value === 'number' && type === thriftType.byte) this.#byte(value & 255)
    else if (typeof value === 'number' && type === thriftType.double) {
      const raw = new Uint8Array(8)
      new DataView(raw.buffer).setFloat64(0, value, true)
      this.#raw(raw)
    } else if (typeof value === 'number' || typeof value === 'bigint') this.#integer(value)
    else if (value instanceof Uint8Array) {
      if (type !== thriftType.struct) this.#varint(value.length)
      this.#raw(value)
    } else if (value instanceof Map) this.struct(value)
    else if ('items' in value) {
      const count = value.items.length
      this.#byte((Math.min(count, 15) << 4) | value.elementType)
      if (count >= 15) this.#varint(count)
      for (const item of value.items) this.#value(value.elementType, item)
    } else {
      this.#varint(value.entries.length)
      if (value.entries.length > 0) this.#byte((value.keyType << 4) | value.valueType)
      for (const [key, item] of value.entries) {
        this.#value(value.keyType, key)
        this.#value(value.valueType, item)
      }
    }
  }

  #byte(value: number): void {
    this.#room(1)
    this.#buffer[this.#length++] = value
  }

  #raw(bytes: Uint8Array): void {
    this.#room(bytes.length)
    this.#buffer.set(bytes, this.#length)
    this.#length += bytes.length
  }

  #integer(value: number | bigint): void {
    if (typeof value === 'number' && (value | 0) === value) return this.#varint(((value << 1) ^ (value >> 31)) >>> 0)
    let rest = zigzag(value)
    for (; rest > 127n; rest >>= 7n) this.#byte(Number(rest & 127n) | 128)
    this.#byte(Number(rest))
  }

  /** `value` has at most 32 bits. */
  #varint(value: number): void {
    let rest = value
    for (; rest > 127; rest >>>= 7) this.#byte((rest & 127) | 128)
    this.#byte(rest)
  }

  #room(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return
    const grown = new Uint8Array(Math.max(this.#buffer.length * 2, this.#length + bytes))
    grown.set(this.#buffer.subarray(0, this.#length))
    this.#buffer = grown
  }
}

function zigzag(value: number | bigint): bigint {
  const wide = BigInt(value)
  return BigInt.asUintN(64, (wide << 1n) ^ (wide >> 63n))
}
