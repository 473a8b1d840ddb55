/** Kinds of messages with a schema, each beside the same content as JSON. The values are made up. */
import { readFileSync } from 'node:fs'
import protobuf from 'protobufjs'
import { parse } from 'yaml'
import { Dice } from './json-kinds.ts'
import { encodedRecords } from './schema-records.ts'

export const schemaKindTitles = {
  'flat-avro': 'flat orders, Avro',
  'flat-protobuf': 'flat orders, Protobuf',
  debezium: "the orders in Debezium's envelope, Avro",
  gtfs: 'entities of GTFS Realtime, Protobuf',
  otlp: 'batches of spans in OTLP, Protobuf',
} as const

export type SchemaKind = keyof typeof schemaKindTitles
export const schemaKinds = Object.keys(schemaKindTitles) as SchemaKind[]

export interface Messages {
  readonly schemaType: 'AVRO' | 'PROTOBUF'
  readonly schema: string
  /** Without a schema id. */
  readonly values: readonly Uint8Array[]
  readonly json: readonly Uint8Array[]
}

const NOW = 1_790_000_000

/** Returns as many messages as make `bytes` of JSON. */
export function messagesOf(kind: SchemaKind, bytes: number): Messages {
  const dice = new Dice(1)
  const make = { 'flat-avro': order, 'flat-protobuf': order, debezium: change, gtfs: entity, otlp: spans }[kind]
  const documents: object[] = []
  for (let size = 0; size < bytes; size += JSON.stringify(documents.at(-1)).length) documents.push(make(dice, documents.length))
  if (kind === 'gtfs') return asProtobuf(readFileSync(new URL('gtfs.proto', import.meta.url), 'utf8'), 'FeedEntity', documents)
  if (kind === 'otlp') {
    const example = readFileSync(new URL('../examples/telemetry/telemetry.yaml', import.meta.url), 'utf8')
    return asProtobuf((parse(example) as { schemas: [{ schema: string }] }).schemas[0].schema, 'TracesData', documents)
  }
  const encoded = encodedRecords(documents)
  return {
    json: encoded.json,
    ...(kind === 'flat-protobuf' ? { schemaType: 'PROTOBUF', ...encoded.protobuf } : { schemaType: 'AVRO', ...encoded.avro }),
  }
}

function asProtobuf(schema: string, message: string, documents: readonly object[]): Messages {
  const type = protobuf.parse(schema, { keepCase: true }).root.lookupType(message)
  const values = documents.map(document => type.encode(type.fromObject(document)).finish())
  return { schemaType: 'PROTOBUF', schema, values, json: documents.map(document => Buffer.from(JSON.stringify(document))) }
}

function order({ next, below, oneOf, uuid, word, words }: Dice, n: number): object {
  const maybe = <T>(nulls: number, value: T): T | null => (next() < nulls ? null : value)
  return {
    id: 5_000_000 + n,
    customer_id: 1000 + below(200_000),
    reference: uuid(),
    created_ms: NOW * 1000 + n * 37,
    shipped_ms: maybe(0.4, NOW * 1000 + below(1e8)),
    status: oneOf(['new', 'paid', 'shipped', 'returned']),
    channel: maybe(0.05, oneOf(['web', 'ios', 'android', 'store'])),
    country: maybe(0.02, oneOf(['US', 'DE', 'FR', 'BR', 'JP'])),
    city: maybe(0.1, words(2)),
    email: maybe(0.1, `${word()}${below(9000)}@example.com`),
    sku: `SKU-${below(3000)}`,
    quantity: 1 + below(9),
    warehouse: maybe(0.05, below(40)),
    price: (199 + below(40_000)) / 100,
    discount: maybe(0.7, oneOf([0.05, 0.1, 0.25])),
    weight_kg: maybe(0.1, below(9000) / 1000),
    currency: oneOf(['USD', 'EUR', 'JPY']),
    is_gift: maybe(0.2, next() < 0.1),
    coupon: maybe(0.85, word()),
    note: maybe(0.9, words(5)),
  }
}

function change(dice: Dice, n: number): object {
  const [op, row, at] = [dice.oneOf('ccccuuuuud'.split('')), order(dice, n), NOW * 1000 + n * 37]
  const source = { version: '3.2.0.Final', connector: 'postgresql', name: 'shop', ts_ms: at, db: 'shop', table: 'orders', lsn: n * 312 }
  return { before: op === 'c' ? null : row, after: op === 'd' ? null : row, source, op, ts_ms: at + dice.below(400) }
}

/** Half are predictions for the remaining stops of a trip, most others are positions, and a few are alerts. */
function entity({ next, below, words }: Dice, n: number): object {
  const [id, route, at, draw] = [String(n), String(1 + below(60)), NOW + Math.floor(n / 20), next()]
  const trip = { trip_id: `${below(144_000)}_${route}`, route_id: route, start_date: '20260921', direction_id: below(2) }
  const common = { trip, timestamp: String(at), vehicle: { id: String(1000 + below(900)) } }
  if (draw < 0.5) {
    const [first, delay] = [1 + below(20), below(400)]
    const stops = Array.from({ length: 1 + below(30) }, (_, i) => {
      const time = at + i * 120 + below(60)
      return {
        stop_sequence: first + i,
        stop_id: `${route}${first + i}N`,
        arrival: { time: String(time), delay },
        departure: { time: String(time + 30) },
      }
    })
    return { id, trip_update: { ...common, stop_time_update: stops } }
  }
  const position = { latitude: 40 + below(1e5) / 1e5, longitude: -74 + below(1e5) / 1e5, bearing: below(360), speed: below(25) }
  if (draw < 0.98)
    return { id, vehicle: { ...common, position, current_stop_sequence: below(40), current_status: 'THIRD_CODE', stop_id: `${route}N` } }
  const text = (count: number): object => ({ translation: [{ text: words(count), language: 'en' }] })
  const alert = {
    active_period: [{ start: String(at) }],
    informed_entity: [{ route_id: route }],
    header_text: text(6),
    description_text: text(30),
  }
  return { id, alert }
}

/** One export of a service, with 5 to 30 spans. Ids are in Base64, from which protobuf.js takes bytes. */
function spans({ next, below, oneOf, hex, times, word }: Dice, n: number): object {
  const valueOf = (value: unknown): object => (typeof value === 'string' ? { stringValue: value } : { intValue: String(value) })
  const attributes = (all: object): object[] => Object.entries(all).map(([key, value]) => ({ key, value: valueOf(value) }))
  const idOf = (bytes: number): string => Buffer.from(hex(2 * bytes), 'hex').toString('base64')
  const [service, traceId] = [`service-${below(12)}`, idOf(16)]
  const all = times(5 + below(26), () => {
    const [start, path, hasFailed] = [`${NOW + n}${1e8 + below(8e8)}`, `/api/${word()}`, next() < 0.04]
    const http = {
      'http.request.method': 'GET',
      'url.path': path,
      'url.scheme': 'https',
      'http.response.status_code': 200,
      'server.port': 443,
    }
    const database = {
      'db.system.name': 'postgresql',
      'db.namespace': 'shop',
      'db.query.text': `SELECT * FROM ${word()}`,
      'db.rows': below(50),
    }
    const events = [{ timeUnixNano: start, name: 'exception', attributes: attributes({ 'exception.type': 'TimeoutError' }) }]
    return {
      traceId,
      spanId: idOf(8),
      parentSpanId: idOf(8),
      name: `GET ${path}`,
      kind: 1 + below(3),
      startTimeUnixNano: start,
      endTimeUnixNano: `${NOW + n + 1}${1e8 + below(8e8)}`,
      attributes: attributes(oneOf([http, database])),
      ...(hasFailed && { events }),
      status: hasFailed ? { message: 'timeout', code: 2 } : {},
    }
  })
  const resource = { 'service.name': service, 'service.version': '1.14.2', 'host.name': `${service}-${below(6)}`, 'process.pid': below(60) }
  return { resourceSpans: [{ resource: { attributes: attributes(resource) }, scopeSpans: [{ scope: { name: 'http' }, spans: all }] }] }
}
