/** The types that an Avro schema declares with `logicalType` (Avro specification 1.12) or with the attributes of Kafka Connect's converters. */
import { connectDecimal, connectScale, connectTypes, localTimestamps } from '../../../values/declared/declared-types.ts'
import type { AvroDeclared } from '../../../values/declared/declared-types.ts'
import { avroBaseOf } from '../../../values/layout/avro-base.ts'
import type { InlineType } from '../../../values/layout/layout.ts'
import type { JsonObject } from '../json-text.ts'
import type { AvroType } from './avro-types.ts'

/** A time without a zone counts as UTC, since other timestamps would need a newer protocol of Delta. */
const logicalTypes: ReadonlyMap<unknown, AvroDeclared | 'millis' | 'micros'> = new Map([
  ['local-timestamp-millis', 'millis'],
  ['local-timestamp-micros', 'micros'],
  ['local-timestamp-nanos', 'epoch-nanos'],
  ['timestamp-nanos', 'epoch-nanos'],
  ['time-millis', 'span-millis'],
  ['time-micros', 'span-micros'],
  ['uuid', 'uuid'],
  ['duration', 'period'],
])

/** Returns null if the format `auto` has the same type for it as the format `schema`. A declaration that does not fit its type is ignored. */
export function declaredTypeOf(type: AvroType): InlineType | null {
  if (type.kind === 'union') return null
  const { json } = type
  if (type.kind === 'bytes' || type.kind === 'fixed') {
    const scale = scaleOf(json)
    if (scale !== null && type.kind === 'bytes') return ['decimal', scale]
    if (scale !== null && type.kind === 'fixed' && type.size > 0 && type.size <= 32) return ['decimal', scale, type.size]
  }
  const name = json['connect.name'] ?? (type.kind === 'record' ? type.name : undefined)
  const declared = connectTypes.get(name) ?? logicalTypes.get(json['logicalType'])
  return declared !== undefined && isOfBase(type, avroBaseOf(declared)) ? declared : null
}

/** Whether the innermost values of a type, or those of a branch, are timestamps without a zone. */
export function hasLocalTimes(type: AvroType): boolean {
  if (type.kind === 'union') return type.branches.some(hasLocalTimes)
  if (type.kind === 'array' || type.kind === 'map') return hasLocalTimes(type.element)
  const { logicalType, 'connect.name': name } = type.json
  return localTimestamps.has(name) || (typeof logicalType === 'string' && logicalType.startsWith('local-timestamp-'))
}

/** Returns the scale of a decimal, or null. The precision is ignored: Kafka Connect states 64 if it knows none. */
function scaleOf(json: JsonObject): number | null {
  const stated = json['logicalType'] === 'decimal' ? connectScale({ scale: json['scale'] ?? 0 }) : null
  const scale = stated ?? (json['connect.name'] === connectDecimal ? connectScale(json['connect.parameters']) : null)
  return scale !== null && scale >= 0 ? scale : null
}

function isOfBase(type: AvroType, base: InlineType): boolean {
  if (typeof base === 'string') return type.kind === base
  if (base[0] === 'fixed') return type.kind === 'fixed' && type.size === base[1]
  if (type.kind !== 'record') return false
  return JSON.stringify(Array.from(type.fields.values(), field => [field.name, field.type.kind])) === JSON.stringify(base[1])
}
