/** Encodes JSON as Avro. It reads what `avro-json.ts` prints, and also numbers for times and `{"string":"a"}` for a branch of a union. */
import { nonFiniteNames } from '../../storage/json/message-json.ts'
import { isBareBytes, labelOf } from '../../storage/schemas/formats/avro/avro-types.ts'
import type { AvroRecord, AvroType } from '../../storage/schemas/formats/avro/avro-types.ts'
import { printJson } from '../../storage/schemas/formats/json-text.ts'
import type { JsonObject } from '../../storage/schemas/formats/json-text.ts'
import { twosComplement } from '../../storage/values/decimals.ts'
import { parseTime } from '../../storage/values/json-forms/time-reader.ts'
import { closeHead, openHead, putZigzag } from '../../storage/values/layout/wire-output.ts'
import type { PrintedBytes } from '../../storage/values/printed-bytes.ts'
import { ExactNumber, isObject, parseExact } from './exact-json.ts'

/** The defaults of a schema can make a short text very large. */
const BYTES_MAX = 16 * 1024 * 1024
const DECIMAL_BYTES_MAX = 512
const nanosPerUnit: Readonly<Record<string, bigint>> = { millis: 1_000_000n, micros: 1000n, nanos: 1n }

const ambiguous = Symbol('ambiguous')

/** Why a value does not fit. `path` leads to it from the value that was being written. */
interface Misfit {
  readonly path: readonly (string | number)[]
  /** A text, or the types that were expected. */
  readonly problem: string | readonly AvroType[]
}

export class AvroWriter {
  readonly #out: PrintedBytes
  /** Whether the default of a field is being written. A schema states its bytes in Latin-1. */
  #isDefault = false

  constructor(out: PrintedBytes) {
    this.#out = out
  }

  /** `json` is a result of `parseExact`. Throws an error that names the field which does not fit. */
  write(root: AvroType, json: unknown): void {
    const bare = isBareBytes(root) ? bytesOf(json, {}, null) : null
    if (bare !== null) return this.#out.all(bare)
    this.#isDefault = false
    const misfit = this.#value(root, json)
    if (misfit !== null) throw new Error(`${misfit.path.join('.') || 'the input'} ${problemOf(misfit)}`)
  }

  #value(type: AvroType, json: unknown): Misfit | null {
    if (this.#out.used > BYTES_MAX) throw new Error('the encoded data would exceed 16 MiB')
    if (json === ambiguous)
      return { path: ['bytes'], problem: 'could be Base64 or its own characters; write Base64 without the name of the branch' }
    if (type.kind === 'union') return this.#union(type.branches, json)
    if (type.kind === 'array' && Array.isArray(json)) return this.#items(type.element, [...json.entries()])
    if (type.kind === 'map' && isObject(json)) return this.#items(type.element, Object.entries(json))
    if (type.kind === 'record' && isObject(json)) return this.#record(type, json)
    return this.#scalar(type, json) ? null : mustBe([type])
  }

  #record({ fields }: AvroRecord, members: Readonly<Record<string, unknown>>): Misfit | null {
    const unknown = Object.keys(members).find(name => !fields.has(name))
    if (unknown !== undefined && !this.#isDefault) return { path: [unknown], problem: 'is not a field in the schema' }
    for (const { name, type, json } of fields.values()) {
      if (Object.hasOwn(members, name)) {
        const misfit = this.#value(type, members[name])
        if (misfit !== null) return below(name, misfit)
      } else if (!this.#default(type, json)) return { path: [name], problem: 'is missing' }
    }
    return null
  }

  #default(type: AvroType, field: JsonObject): boolean {
    const wasDefault = this.#isDefault
    this.#isDefault = true
    const misfit = this.#value(type, parseExact(printJson(field['default'] ?? null)))
    this.#isDefault = wasDefault
    return misfit === null
  }

  #items(element: AvroType, items: readonly (readonly [string | number, unknown])[]): Misfit | null {
    if (items.length > 0) this.#long(items.length)
    for (const [key, item] of items) {
      if (typeof key === 'string' && !this.#text(key)) return { path: [], problem: 'has a key that is not valid Unicode' }
      const misfit = this.#value(element, item)
      if (misfit !== null) return below(key, misfit)
    }
    this.#long(0)
    return null
  }

  #union(branches: readonly AvroType[], json: unknown): Misfit | null {
    const ordered =
      this.#isDefault || branches.every(branch => rankOf(branch) < 0) ? branches : branches.toSorted((a, b) => rankOf(a) - rankOf(b))
    let attempts = ordered.map(branch => [branch, json] as const)
    const members = isObject(json) ? Object.entries(json) : []
    if (members.length === 1) {
      const [label, member] = members[0]!
      const named = branches.filter(branch => labelOf(branch) === label).map(branch => [branch, inBranch(branch, member)] as const)
      const isPrintedWithName = branches.filter(({ kind }) => kind === 'record').length > 1
      attempts = isPrintedWithName ? [...named, ...attempts] : [...attempts, ...named]
    }
    const start = this.#out.used
    let deepest: Misfit | undefined
    for (const [branch, value] of attempts) {
      this.#out.used = start
      this.#long(branches.indexOf(branch))
      const misfit = this.#value(branch, value)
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
        // The byte 1 is also the zigzag encoding of -1.
        return typeof json === 'boolean' && this.#long(json ? -1 : 0)
      case 'int':
      case 'long': {
        if (json instanceof ExactNumber && /^-?\d{1,9}$/.test(json.text)) return this.#long(Number(json.text))
        const value = json instanceof ExactNumber ? json.unscaled(0) : timeOf(json, type.json['logicalType'])
        return value !== null && BigInt.asIntN(type.kind === 'int' ? 32 : 64, value) === value && this.#long(value)
      }
      case 'float':
      case 'double': {
        const text = json instanceof ExactNumber ? json.text : nonFiniteNames.find(name => name === json)
        if (text === undefined) return false
        const [out, isFloat, number] = [this.#out, type.kind === 'float', Number(text)]
        out.reserve(8)
        if (isFloat) out.view.setFloat32(out.used, number, true)
        else out.view.setFloat64(out.used, number, true)
        out.used += isFloat ? 4 : 8
        return Number.isFinite(isFloat ? Math.fround(number) : number) || nonFiniteNames.includes(text)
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
    const body = openHead(this.#out)
    this.#out.utf8(text)
    closeHead(this.#out, body, 2 * (this.#out.used - body))
    return text.isWellFormed()
  }

  /** A number must have 32 bits at most. */
  #long(value: bigint | number): true {
    if (typeof value === 'number') putZigzag(this.#out, value, value >> 31)
    else putZigzag(this.#out, Number(BigInt.asIntN(32, value)), Number(value >> 32n))
    return true
  }

  #raw(bytes: Uint8Array): true {
    this.#out.append(bytes, 0, bytes.length)
    return true
  }
}

/**
 * Avro's own JSON encoding names the branches of unions, and writes bytes as a string with one character for each. Returns such bytes as
 * Base64, or a decimal as a number. A decimal such as `"1.5"` is returned as it is, because it may well mean its digits. Returns `ambiguous`
 * for other bytes that are valid Base64 too.
 */
function inBranch(type: AvroType, json: unknown): unknown {
  if ((type.kind !== 'bytes' && type.kind !== 'fixed') || typeof json !== 'string' || json === '') return json
  const size = type.kind === 'fixed' ? type.size : null
  if (type.json['logicalType'] === 'decimal') return /^-?\d+\.\d+$/.test(json) ? json : (decimalOfBytes(json, type.json, size) ?? json)
  const bytes = Buffer.from(json, 'latin1')
  if (bytes.toString('latin1') !== json || bytes.length !== (size ?? bytes.length)) return json
  return size === null && bytesOf(json, {}, null) !== null ? ambiguous : bytes.toString('base64')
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
  return { path: [], problem: types }
}

function problemOf({ problem }: Misfit): string {
  return typeof problem === 'string' ? problem : `must be ${problem.map(descriptionOf).join(' or ')}`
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
