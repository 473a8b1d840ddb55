/** Prints an Avro value as plain JSON: numbers with all their digits, times in ISO 8601, bytes in Base64. */
import type { AvroRecord, AvroType } from '../../storage/schemas/formats/avro/avro-types.ts'
import { isBareBytes, labelOf } from '../../storage/schemas/formats/avro/avro-types.ts'
import { guidOf } from '../../storage/schemas/schema-lookup.ts'
import { timePrinter } from '../../storage/values/json-forms/time-printer.ts'
import { KnownText } from '../../storage/values/known-text.ts'
import { WireInput, malformed, overLimit, valueLimits } from '../../storage/values/layout/wire-input.ts'
import type { JsonOutput } from './json-output.ts'

interface Field {
  /** What is printed before its value. */
  readonly label: KnownText
  readonly type: AvroType
}

const known = (text: string): KnownText => new KnownText(Buffer.from(text))
const booleans = [known('false'), known('true')]
const NULL = known('null')
const fractionDigits: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 }
const DAY_SECONDS = 86_400n
/** The most common times, which are printed without BigInt if they are from 1970 on. */
const timestamps = new Map([
  ['timestamp-millis', { perSecond: 1e3, print: timePrinter('T3Z', '"') }],
  ['timestamp-micros', { perSecond: 1e6, print: timePrinter('T6Z', '"') }],
])

export class AvroPrinter {
  readonly #input = new WireInput()
  readonly #output: JsonOutput

  constructor(output: JsonOutput) {
    this.#output = output
  }

  /** Throws `malformed` unless the bytes from `start` to `end` are exactly one value of the type. */
  print(root: AvroType, bytes: Buffer, start: number, end: number): void {
    if (isBareBytes(root)) return this.#output.bytes(bytes.subarray(start, end))
    this.#input.open(bytes, start, end)
    this.#value(root, bytes, 0)
    if (this.#input.at !== end) throw malformed
  }

  #value(type: AvroType, bytes: Buffer, depth: number): void {
    if (depth > valueLimits.depth) throw overLimit
    const input = this.#input
    const output = this.#output
    switch (type.kind) {
      case 'string':
        return this.#text(bytes)
      case 'null':
        return output.known(NULL)
      case 'boolean':
        return output.known(chosen(booleans, bytes[input.take(1)]!))
      case 'int':
      case 'long': {
        const low = type.kind === 'int' ? this.#int() : input.zigzag()
        const { logicalType } = type.json
        if (typeof logicalType === 'string' && this.#time(low, input.high, logicalType)) return
        return output.whole(low, input.high)
      }
      case 'float':
        return output.float(bytes.readFloatLE(input.take(4)))
      case 'double':
        return output.doubleAt(input.view, input.take(8))
      case 'bytes':
      case 'fixed': {
        const data = bytes.subarray(input.take(type.kind === 'fixed' ? type.size : this.#int()), input.at)
        const { logicalType, scale = 0 } = type.json
        if (logicalType === 'decimal' && output.decimal(data, scale)) return
        return logicalType === 'uuid' && data.length === 16 ? output.string(guidOf(data)) : output.bytes(data)
      }
      case 'enum':
        return output.string(chosen(symbolsOf(type.symbols), this.#int()))
      case 'array':
      case 'map':
        return this.#items(type.element, type.kind === 'map', bytes, depth + 1)
      case 'record':
        output.add('{')
        for (const field of fieldsOf(type)) {
          output.known(field.label)
          this.#value(field.type, bytes, depth + 1)
        }
        return output.add('}')
      case 'union':
        return this.#branch(type.branches, bytes, depth)
    }
  }

  #branch(branches: readonly AvroType[], bytes: Buffer, depth: number): void {
    const branch = chosen(branches, this.#int())
    // If a union has several record types, the fields alone do not identify the branch, so the value is wrapped in the branch's name.
    const isWrapped = branch.kind === 'record' && branches.some(other => other.kind === 'record' && other !== branch)
    if (isWrapped) this.#output.add(`{${JSON.stringify(labelOf(branch))}:`)
    this.#value(branch, bytes, depth)
    if (isWrapped) this.#output.add('}')
  }

  #items(element: AvroType, isMap: boolean, bytes: Buffer, depth: number): void {
    const output = this.#output
    output.add(isMap ? '{' : '[')
    for (let index = 0, count = this.#int(); count !== 0; count = this.#int()) {
      // A negative count is followed by the size of the block.
      if (count < 0) this.#input.zigzag()
      this.#input.spend(Math.abs(count))
      for (const end = index + Math.abs(count); index < end; index++) {
        if (index > 0) output.add(',')
        if (isMap) {
          this.#text(bytes)
          output.add(':')
        }
        this.#value(element, bytes, depth)
      }
    }
    output.add(isMap ? '}' : ']')
  }

  #text(bytes: Buffer): void {
    this.#output.quoted(bytes, this.#input.take(this.#int()), this.#input.at)
  }

  /** Returns false if the number is no time. */
  #time(low: number, high: number, logicalType: string): boolean {
    const usual = timestamps.get(logicalType)
    const count = high * 2 ** 32 + (low >>> 0)
    if (usual !== undefined && count >= 0 && Number.isSafeInteger(count)) {
      const { perSecond, print } = usual
      const fraction = count % perSecond
      return this.#output.time(print, { seconds: (count - fraction) / perSecond, nanos: fraction * (1e9 / perSecond) })
    }
    const time = timeOf((BigInt(high) << 32n) | BigInt(low >>> 0), logicalType)
    if (time !== null) this.#output.add(`"${time}"`)
    return time !== null
  }

  #int(): number {
    const value = this.#input.zigzag()
    if (this.#input.high !== value >> 31) throw malformed
    return value
  }
}

const fieldLists = new WeakMap<AvroRecord, readonly Field[]>()

function fieldsOf(record: AvroRecord): readonly Field[] {
  return fieldLists.get(record) ?? fieldLists.set(record, Array.from(record.fields.values(), fieldOf)).get(record)!
}

function fieldOf({ name, type }: { readonly name: string; readonly type: AvroType }, index: number): Field {
  return { label: known(`${index === 0 ? '' : ','}${JSON.stringify(name)}:`), type }
}

function chosen<T>(choices: readonly T[], index: number): T {
  const choice = choices[index]
  if (choice === undefined) throw malformed
  return choice
}

const symbolLists = new WeakMap<ReadonlySet<string>, readonly string[]>()

function symbolsOf(symbols: ReadonlySet<string>): readonly string[] {
  if (!symbolLists.has(symbols)) symbolLists.set(symbols, [...symbols])
  return symbolLists.get(symbols)!
}

/** Null if the logical type is no time, or the value is not within the years 0 to 9999. */
function timeOf(value: bigint, logicalType: string): string | null {
  if (logicalType === 'date') return secondOf(value * DAY_SECONDS)?.slice(0, 10) ?? null
  const [, kind, unit = ''] = /^(time|timestamp|local-timestamp)-(millis|micros|nanos)$/.exec(logicalType) ?? []
  const digits = fractionDigits[unit]
  if (digits === undefined) return null
  const perSecond = 10n ** BigInt(digits)
  const fraction = ((value % perSecond) + perSecond) % perSecond
  const seconds = (value - fraction) / perSecond
  const second = secondOf(seconds)
  if (second === null) return null
  const time = `${second}.${String(fraction).padStart(digits, '0')}`
  if (kind === 'time') return seconds >= 0n && seconds < DAY_SECONDS ? time.slice(11) : null
  return kind === 'timestamp' ? `${time}Z` : time
}

function secondOf(seconds: bigint): string | null {
  return seconds < -62_167_219_200n || seconds > 253_402_300_799n ? null : new Date(Number(seconds) * 1000).toISOString().slice(0, 19)
}
