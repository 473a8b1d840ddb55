/** Encodes JSON as Avro. It reads what `avro-json.ts` prints, and also numbers for times and `{"string":"a"}` for a branch of a union. */
import { nonFiniteNames } from '../../../../storage/json/message-json.ts'
import { isBareBytes, labelOf } from '../../../../storage/schemas/formats/avro/avro-types.ts'
import type { AvroRecord, AvroType } from '../../../../storage/schemas/formats/avro/avro-types.ts'
import { printJson } from '../../../../storage/schemas/formats/json-text.ts'
import type { JsonObject } from '../../../../storage/schemas/formats/json-text.ts'
import { twosComplement } from '../../../../storage/values/decimals.ts'
import { parseTime } from '../../../../storage/values/json-forms/time-reader.ts'
import { putZigzag } from '../../../../storage/values/layout/wire-output.ts'
import { PrintedBytes } from '../../../../storage/values/printed-bytes.ts'
import { ExactNumber, membersOf, parseExact } from './exact-json.ts'

/** The defaults of a schema can make a short text very large. */
const BYTES_MAX = 16 * 1024 * 1024
const DECIMAL_BYTES_MAX = 512
const nanosPerUnit: Readonly<Record<string, bigint>> = { millis: 1_000_000n, micros: 1000n, nanos: 1n }

/** Why a value does not fit. `path` leads to it from the value that was being written. */
interface Misfit {
  readonly path: readonly (string | number)[]
  readonly problem: string
}

/** `json` is a result of `parseExact`. Throws an error that names the field which does not fit. */
export function avroOf(root: AvroType, json: unknown): Uint8Array {
  const bare = isBareBytes(root) ? bytesOf(json, {}, null) : null
  if (bare !== null) return bare
  const writer = new AvroWriter()
  const misfit = writer.value(root, json)
  if (misfit !== null) throw new Error(`${misfit.path.join('.') || 'the input'} ${misfit.problem}`)
  return writer.out.bytes.subarray(0, writer.out.used)
}

class AvroWriter {
  readonly out = new PrintedBytes(256)
  /** Whether the default of a field is being written. A schema states its bytes in Latin-1. */
  #isDefault = false

  value(type: AvroType, json: unknown): Misfit | null {
    if (this.out.used > BYTES_MAX) throw new Error('the encoded data would exceed 16 MiB')
    if (type.kind === 'union') return this.#union(type.branches, json)
    if (type.kind === 'array' && Array.isArray(json)) return this.#items(type.element, [...json.entries()])
    const members = membersOf(json)
    if (type.kind === 'map' && members !== null) return this.#items(type.element, [...members])
    if (type.kind === 'record' && members !== null) return this.#record(type, members)
    return this.#scalar(type, json) ? null : mustBe([type])
  }

  #record({ fields }: AvroRecord, members: ReadonlyMap<string, unknown>): Misfit | null {
    const unknown = members.keys().find(name => !fields.has(name))
    if (unknown !== undefined && !this.#isDefault) return { path: [unknown], problem: 'is not a field in the schema' }
    for (const { name, type, json } of fields.values()) {
      if (members.has(name)) {
        const misfit = this.value(type, members.get(name))
        if (misfit !== null) return below(name, misfit)
      } else if (!this.#default(type, json)) return { path: [name], problem: 'is missing' }
    }
    return null
  }

  #default(type: AvroType, field: JsonObject): boolean {
    const wasDefault = this.#isDefault
    this.#isDefault = true
    const misfit = this.value(type, parseExact(printJson(field['default'] ?? null)))
    this.#isDefault = wasDefault
    return misfit === null
  }

  #items(element: AvroType, items: readonly (readonly [string | number, unknown])[]): Misfit | null {
    if (items.length > 0) this.#long(items.length)
    for (const [key, item] of items) {
      if (typeof key === 'string' && !this.#text(key)) return { path: [], problem: 'has a key that is not valid Unicode' }
      const misfit = this.value(element, item)
      if (misfit !== null) return below(key, misfit)
    }
    this.#long(0)
    return null
  }

  #union(branches: readonly AvroType[], json: unknown): Misfit | null {
    const members = membersOf(json)
    const ordered = this.#isDefault ? branches : branches.toSorted((a, b) => rankOf(a) - rankOf(b))
    const plain = ordered.map(branch => [branch, json] as const)
    const named = branches
      .filter(branch => members?.size === 1 && members.has(labelOf(branch)))
      .map(branch => [branch, inBranch(branch, members!.get(labelOf(branch)))] as const)
    const isPrintedWithName = branches.filter(({ kind }) => kind === 'record').length > 1
    const start = this.out.used
    let deepest: Misfit | undefined
    for (const [branch, value] of isPrintedWithName ? [...named, ...plain] : [...plain, ...named]) {
      this.out.used = start
      this.#long(branches.indexOf(branch))
      const misfit = this.value(branch, value)
      if (misfit === null) return null
      if (misfit.path.length > (deepest?.path.length ?? 0)) deepest = misfit
    }
    return deepest ?? mustBe(branches)
  }

  /** Returns false if the value does not fit. */
  #scalar(type: Exclude<AvroType, { kind: 'union' }>, json: unknown): boolean {
    switch (type.kind) {
      case 'null':
        return json === null
      case 'boolean':
        return typeof json === 'boolean' && this.#raw(Uint8Array.of(Number(json)))
      case 'int':
      case 'long': {
        const value = json instanceof ExactNumber ? json.unscaled(0) : timeOf(json, type.json['logicalType'])
        return value !== null && BigInt.asIntN(type.kind === 'int' ? 32 : 64, value) === value && this.#long(value)
      }
      case 'float':
      case 'double': {
        const text = json instanceof ExactNumber ? json.text : nonFiniteNames.find(name => name === json)
        if (text === undefined) return false
        const number = (type.kind === 'float' ? Float32Array : Float64Array).of(Number(text))
        return (Number.isFinite(number[0]) || nonFiniteNames.includes(text)) && this.#raw(new Uint8Array(number.buffer))
      }
      case 'string':
        return typeof json === 'string' && this.#text(json)
      case 'enum':
        return typeof json === 'string' && type.symbols.has(json) && this.#long([...type.symbols].indexOf(json))
      case 'bytes':
      case 'fixed': {
        const size = type.kind === 'fixed' ? type.size : null
        const bytes = this.#isDefault && typeof json === 'string' ? Buffer.from(json, 'latin1') : bytesOf(json, type.json, size)
        return bytes !== null && (size === null ? this.#long(bytes.length) : bytes.length === size) && this.#raw(bytes)
      }
      case 'array':
      case 'map':
      case 'record':
        return false
      default:
        return type satisfies never
    }
  }

  #text(text: string): boolean {
    return text.isWellFormed() && this.#long(Buffer.byteLength(text)) && this.#raw(Buffer.from(text))
  }

  #long(value: bigint | number): true {
    putZigzag(this.out, Number(BigInt.asIntN(32, BigInt(value))), Number(BigInt(value) >> 32n))
    return true
  }

  #raw(bytes: Uint8Array): true {
    this.out.append(bytes, 0, bytes.length)
    return true
  }
}

/**
 * Avro's own JSON encoding names the branches of unions, and writes a decimal as the string of its bytes. Returns such a decimal as a number.
 * A string such as `"1.5"` is returned as it is, because it may well mean its digits.
 */
function inBranch(type: AvroType, json: unknown): unknown {
  if ((type.kind !== 'bytes' && type.kind !== 'fixed') || type.json['logicalType'] !== 'decimal') return json
  if (typeof json !== 'string' || /^-?\d+\.\d+$/.test(json)) return json
  return decimalOfBytes(json, type.json, type.kind === 'fixed' ? type.size : null) ?? json
}

/** Returns null unless the characters are the bytes of a decimal of this type. */
function decimalOfBytes(text: string, { precision, scale = 0 }: JsonObject, size: number | null): ExactNumber | null {
  const bytes = Buffer.from(text, 'latin1')
  if (text === '' || text.length > DECIMAL_BYTES_MAX || text.length !== (size ?? text.length) || bytes.toString('latin1') !== text)
    return null
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
  return String(unscaled).replace('-', '').length > Number(precision) ? null : new ExactNumber(`${unscaled}e${-Number(scale)}`)
}

/** Branches that would round a number, or take a text for Base64, are tried last. */
function rankOf(type: AvroType): number {
  return ['bytes', 'fixed', 'double', 'float'].indexOf(type.kind)
}

function below(step: string | number, { path, problem }: Misfit): Misfit {
  return { path: [step, ...path], problem }
}

function mustBe(types: readonly AvroType[]): Misfit {
  return { path: [], problem: `must be ${types.map(descriptionOf).join(' or ')}` }
}

function descriptionOf(type: AvroType): string {
  if (type.kind === 'enum') return `one of ${[...type.symbols].join(', ')}`
  const { logicalType, precision, scale = 0 }: JsonObject = type.kind === 'union' ? {} : type.json
  if (logicalType === 'decimal') return `a decimal(${Number(precision)},${Number(scale)}) without quotes`
  if (typeof logicalType === 'string') return logicalType
  return type.kind === 'fixed' ? `${type.size} bytes in Base64` : type.kind === 'bytes' ? 'bytes in Base64' : labelOf(type)
}

/** Reads a decimal, a UUID or Base64. `size` is that of a `fixed`. */
function bytesOf(json: unknown, type: JsonObject, size: number | null): Buffer | null {
  const { logicalType, precision, scale = 0 } = type
  if (logicalType === 'decimal') {
    // As digits "5" is 5.00, and as bytes it is 0.53.
    if (typeof json === 'string' && decimalOfBytes(json, type, size) !== null) return null
    const number = typeof json === 'string' ? new ExactNumber(json) : json
    const unscaled = number instanceof ExactNumber ? number.unscaled(Number(scale)) : null
    if (unscaled === null || String(unscaled).replace('-', '').length > Number(precision) || (size ?? 0) > BYTES_MAX) return null
    const bytes = twosComplement(unscaled)
    return Buffer.concat([Buffer.alloc(Math.max(0, (size ?? 0) - bytes.length), unscaled < 0n ? 0xff : 0), bytes])
  }
  if (typeof json !== 'string') return null
  if (logicalType === 'uuid' && /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(json)) return Buffer.from(json.replaceAll('-', ''), 'hex')
  const bytes = Buffer.from(json, 'base64')
  return bytes.toString('base64') === json ? bytes : null
}

/** Reads ISO 8601. Returns null if the text is finer than the unit, or if it lacks a zone that the type needs or has one in excess. */
function timeOf(json: unknown, logicalType: unknown): bigint | null {
  if (typeof json !== 'string' || typeof logicalType !== 'string') return null
  const time = { seconds: 0, nanos: 0 }
  if (logicalType === 'date') return parseTime(json, time) === 'date' ? BigInt(time.seconds / 86_400) : null
  const [, kind, unit = ''] = /^(time|timestamp|local-timestamp)-(millis|micros|nanos)$/.exec(logicalType) ?? []
  const divisor = nanosPerUnit[unit]
  const found = parseTime(kind === 'time' ? `1970-01-01T${json}` : json, time)
  if (divisor === undefined || found !== (kind === 'timestamp' ? 'timestamp' : 'local')) return null
  const nanos = BigInt(time.seconds) * 1_000_000_000n + BigInt(time.nanos)
  return nanos % divisor === 0n ? nanos / divisor : null
}
