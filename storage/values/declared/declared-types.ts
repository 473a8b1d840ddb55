/** The types that `auto` takes from schemas, beyond those of the format `schema` (docs/COLUMN-TYPES.md). Templates store their names. */
import type { LeafType } from '../leaf-column.ts'

/** Times of day and durations are seconds, whatever unit a message has. */
export const secondsType = 'decimal(38,9)'
/** For decimals whose values each state their own scale. */
export const anyScaleType = 'decimal(38,18)'

/** The column type for each type of Avro and Kafka Connect. */
export const avroDeclared = {
  /** These four count from 1970, and recognise Debezium's values for infinity. */
  'epoch-days': 'date',
  'epoch-millis': 'timestamp',
  'epoch-micros': 'timestamp',
  'epoch-nanos': 'timestamp',
  'span-millis': secondsType,
  'span-micros': secondsType,
  'span-nanos': secondsType,
  'iso-timestamp': 'timestamp',
  /** With or without a trailing `Z`. */
  'iso-date': 'date',
  /** A record of `scale` and `value`. */
  'variable-decimal': anyScaleType,
  /** 16 bytes. */
  uuid: 'string',
  /** Months, days and milliseconds. */
  period: 'string',
} as const satisfies Record<string, LeafType>

/** The column type for each well-known Protobuf message. */
export const protoDeclared = {
  'google-struct': 'string',
  'google-value': 'string',
  'google-list': 'string',
  'google-duration': secondsType,
  'google-date': 'date',
  'google-time': secondsType,
  'confluent-decimal': anyScaleType,
} as const satisfies Record<string, LeafType>

export type AvroDeclared = keyof typeof avroDeclared
export type ProtoDeclared = keyof typeof protoDeclared

export function isAvroDeclared(type: unknown): type is AvroDeclared {
  return typeof type === 'string' && Object.hasOwn(avroDeclared, type)
}

export function isProtoDeclared(type: unknown): type is ProtoDeclared {
  return typeof type === 'string' && Object.hasOwn(protoDeclared, type)
}

export const connectDecimal = 'org.apache.kafka.connect.data.Decimal'

export type ConnectDeclared = Exclude<AvroDeclared, 'uuid' | 'period'>

/** The declared type for each name of a Kafka Connect schema. Debezium's UUID, JSON, XML and enums are strings already. */
export const connectTypes: ReadonlyMap<unknown, ConnectDeclared> = new Map([
  ['org.apache.kafka.connect.data.Date', 'epoch-days'],
  ['org.apache.kafka.connect.data.Time', 'span-millis'],
  ['org.apache.kafka.connect.data.Timestamp', 'epoch-millis'],
  ['io.debezium.time.Date', 'epoch-days'],
  ['io.debezium.time.Timestamp', 'epoch-millis'],
  ['io.debezium.time.MicroTimestamp', 'epoch-micros'],
  ['io.debezium.time.NanoTimestamp', 'epoch-nanos'],
  ['io.debezium.time.Time', 'span-millis'],
  ['io.debezium.time.MicroTime', 'span-micros'],
  ['io.debezium.time.NanoTime', 'span-nanos'],
  ['io.debezium.time.MicroDuration', 'span-micros'],
  ['io.debezium.time.NanoDuration', 'span-nanos'],
  ['io.debezium.time.ZonedTimestamp', 'iso-timestamp'],
  ['io.debezium.time.IsoTimestamp', 'iso-timestamp'],
  ['io.debezium.time.IsoDate', 'iso-date'],
  ['io.debezium.data.VariableScaleDecimal', 'variable-decimal'],
])

/** The schemas of Debezium for a column of the type TIMESTAMP or DATETIME, which has no zone. */
export const localTimestamps: ReadonlySet<unknown> = new Set(
  ['Timestamp', 'MicroTimestamp', 'NanoTimestamp', 'IsoTimestamp'].map(name => `io.debezium.time.${name}`),
)

/** The scale in the parameters of a decimal of Kafka Connect, which may be negative. Null if no column holds it. */
export function connectScale(parameters: unknown): number | null {
  const { scale } = (parameters ?? {}) as { scale?: unknown }
  const isWhole = (typeof scale === 'string' || typeof scale === 'number') && /^-?\d\d?$/.test(String(scale))
  return isWhole && Math.abs(Number(scale)) <= 38 ? Number(scale) : null
}
