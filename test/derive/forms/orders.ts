/** Generates orders whose fields and schemas change, and encodes them with other libraries than Bayou's readers. */
import avsc from 'avsc'
import protobuf from 'protobufjs'
import { seededRandom } from '../../support/env.ts'
import { register } from '../in-process.ts'

export const formats = ['JSON', 'JSON Schema', 'Avro', 'Protobuf'] as const
export type Format = (typeof formats)[number]
/** What the producer meant, under the first names of its fields. */
export type Order = Record<string, unknown>

export function diceOf(seed: number) {
  const random = seededRandom(seed)
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!
  return { pick, some: <T>(all: readonly T[], share: number): T[] => all.filter(() => random() < share) }
}
export type Dice = ReturnType<typeof diceOf>

interface Field {
  readonly name: string
  /** The name in the schema, if it is renamed. */
  readonly written?: string
  readonly number: number
  readonly type: 'long' | 'double' | 'string' | 'boolean' | 'time' | 'enum' | readonly Field[]
  /** The first is that of the sample. */
  readonly values: readonly unknown[]
  readonly isList?: boolean
  /** The sample lacks it. */
  readonly isLater?: boolean
  /** No expression reads it, so in JSON it may have any type. */
  readonly isLoose?: boolean
}

let numbers = 0
const field = (name: string, type: Field['type'], values: readonly unknown[], more: Partial<Field> = {}): Field => ({
  name,
  type,
  values,
  number: ++numbers,
  ...more,
})
const times = ['2026-03-01T00:30:00+09:00', '2021-12-31T22:15:07-04:00', '2024-02-29T12:00:00Z']
const loose = [7.5, 'text', true, { any: [1] }, [], ...times]
const allFields = [
  field('id', 'long', [1, 2, 3, 2 ** 40]),
  field('qty', 'long', [2, 0, -7, 1, 30]),
  field('price', 'double', [12.25, 0.5, -3.75, 100]),
  field('status', 'enum', ['NEW', 'PAID', 'REFUNDED', 'LOST']),
  field('email', 'string', ['ann@example.org', ' Bob@Example.com ', 'é"\n😀', '', '42']),
  field('created', 'time', times),
  field('note', 'string', ['a', 'b'], { isLoose: true }),
  field('phone', 'string', ['555'], { isLater: true }),
  field('tags', 'string', ['p', 'q', ''], { isList: true }),
  field(
    'props',
    [
      field('page', 'string', ['/', '/cart']),
      field('seen', 'string', times),
      field('opt_out', 'boolean', [true, false], { isLater: true }),
      field('geo', [field('city', 'string', ['Köln', 'Oslo'])], [], { isLater: true }),
    ],
    [],
  ),
  field(
    'items',
    [
      field('sku', 'string', ['x', 'y,"]']),
      field('n', 'long', [1, 2, 5]),
      field('due', 'string', times, { isLoose: true }),
      field('discount', 'long', [3, 0], { isLater: true }),
    ],
    [],
    { isList: true },
  ),
]

/** Returns the first version without `dice`. A later one adds, removes and renames fields, and adds symbols. */
function versionOf(fields: readonly Field[], dice?: Dice): Field[] {
  const kept = dice === undefined ? fields.filter(({ isLater }) => !isLater) : [fields[0]!, ...dice.some(fields.slice(1), 0.8)]
  return kept.map(one => ({
    ...one,
    ...(!one.isLater && one.name !== 'city' && dice?.pick([true, false, false]) === true && { written: `new_${one.name}` }),
    ...(one.type === 'enum' && { values: one.values.slice(0, dice?.pick([3, 4]) ?? 2) }),
    ...(typeof one.type === 'object' && { type: versionOf(one.type, dice) }),
  }))
}

function orderOf(fields: readonly Field[], isJson: boolean, dice?: Dice): Order {
  const orNull = (value: unknown) => (isJson && dice?.some([0], 0.08).length === 1 ? null : value)
  const valueOf = ({ type, values, isLoose, name }: Field) => {
    if (typeof type === 'object') return orNull(orderOf(type, isJson, dice))
    const others = !isJson ? [] : isLoose ? loose : name === 'n' || name === 'qty' ? [2.25] : []
    const value = dice?.pick([...values, ...others]) ?? values[0]
    return type === 'time' && !isJson ? new Date(value as string).toISOString().replace('.000', '') : orNull(value)
  }
  const listOf = (one: Field) => orNull(Array.from({ length: dice?.pick([0, 1, 2, 3]) ?? 1 }, () => valueOf(one)))
  return Object.fromEntries(fields.map(one => [one.name, one.isList ? listOf(one) : valueOf(one)]))
}

function asWritten(fields: readonly Field[], order: Order, timeOf: (ms: number) => unknown): object {
  const entries = fields.map(({ name, written = name, type, isList }) => {
    const each = value => (typeof type === 'object' ? asWritten(type, value, timeOf) : type === 'time' ? timeOf(Date.parse(value)) : value)
    return [written, isList ? order[name].map(each) : each(order[name])]
  })
  return Object.fromEntries(entries)
}

function avroOf(record: string, fields: readonly Field[]): object {
  const fieldOf = ({ name, written, type, values, isList }: Field) => {
    const special = {
      time: { type: 'long', logicalType: 'timestamp-millis' },
      enum: { type, name: 'Status', symbols: values, default: 'NEW' },
    }
    const item = typeof type === 'object' ? avroOf(`Of_${name}`, type) : (special[type] ?? type)
    const usual = isList ? [] : type === 'time' ? 0 : values[0]
    return {
      name: written ?? name,
      aliases: written === undefined ? [] : [name],
      type: isList ? { type: 'array', items: item } : item,
      default: usual,
    }
  }
  return { type: 'record', name: record, fields: fields.map(fieldOf) }
}

function protoOf(message: string, fields: readonly Field[]): string {
  const names = { long: 'int64', boolean: 'bool', time: 'google.protobuf.Timestamp', enum: 'Status' }
  const lines = fields.map(({ name, written = name, number, type, values, isList }) => {
    const symbols = type === 'enum' ? `enum Status { ${values.map((symbol, at) => `${String(symbol)} = ${at};`).join(' ')} }` : ''
    const [declared, typeName] = typeof type === 'object' ? [protoOf(`Of_${name}`, type), `Of_${name}`] : [symbols, names[type] ?? type]
    return `${declared} ${isList ? 'repeated' : ''} ${typeName} ${written} = ${number};`
  })
  return `message ${message} { ${lines.join('\n')} }`
}

function encoderOf(format: Format, fields: readonly Field[]): (order: Order) => Buffer {
  if (format === 'Avro') {
    const text = JSON.stringify(avroOf('Order', fields))
    const [prefix, type] = [register('AVRO', text), avsc.Type.forSchema(JSON.parse(text))]
    return order => Buffer.concat([prefix, type.toBuffer(asWritten(fields, order, ms => ms))])
  }
  if (format === 'Protobuf') {
    const text = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; ${protoOf('Order', fields)}`
    const root = protobuf.Root.fromJSON(protobuf.common.get('google/protobuf/timestamp.proto')!)
    const [prefix, type] = [register('PROTOBUF', text), protobuf.parse(text, root, { keepCase: true }).root.lookupType('Order')]
    return order => Buffer.concat([prefix, type.encode(type.fromObject(asWritten(fields, order, ms => ({ seconds: ms / 1000 })))).finish()])
  }
  const properties = Object.fromEntries(fields.map(({ name, values }) => [name, { default: values[0] }]))
  const prefix = format === 'JSON' ? Buffer.alloc(0) : register('JSON', JSON.stringify({ type: 'object', properties }))
  return order => Buffer.concat([prefix, Buffer.from(JSON.stringify(order, null, order['id'] === 2 ? 1 : 0))])
}

/** Returns orders of one new version with their bytes. Without `dice`, they are the sample with which queries are set. */
export function ordersOf(format: Format, count: number, dice?: Dice): { order: Order; bytes: Buffer }[] {
  const fields = versionOf(allFields, dice)
  const encode = encoderOf(format, fields)
  return Array.from({ length: count }, () => orderOf(fields, format.startsWith('JSON'), dice)).map(order => ({
    order,
    bytes: encode(order),
  }))
}

/** Returns a value without the members that the sample lacks, which is what a star stands for. */
export function knownOf(value: unknown, sample: unknown): unknown {
  if (Array.isArray(value)) return value.map(item => knownOf(item, Array.isArray(sample) ? sample[0] : sample))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, inner]) => (sample?.[name] === undefined ? [] : [[name, knownOf(inner, sample[name])]])),
  )
}
