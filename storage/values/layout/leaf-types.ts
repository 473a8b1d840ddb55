/** The types of the columns for the types of Avro and Protobuf. */
import { precisionMax } from '../decimal-type.ts'
import { avroDeclared, protoDeclared } from '../declared/declared-types.ts'
import type { LeafType } from '../leaf-column.ts'
import type { AvroScalar, ProtoScalar } from './layout.ts'

const uint64: LeafType = 'decimal(20,0)'

/** All integers are BIGINT, so a schema can change between them without a new column. */
const leafTypes: Readonly<Record<AvroScalar | ProtoScalar | 'enum' | 'fixed' | 'raw', LeafType>> = {
  boolean: 'boolean',
  float: 'float',
  double: 'double',
  string: 'string',
  utf8: 'string',
  enum: 'string',
  bytes: 'binary',
  rest: 'binary',
  fixed: 'binary',
  raw: 'binary',
  null: 'binary',
  date: 'date',
  millis: 'timestamp',
  micros: 'timestamp',
  timestamp: 'timestamp',
  int: 'long',
  long: 'long',
  int32: 'long',
  int64: 'long',
  sint32: 'long',
  sint64: 'long',
  sfixed32: 'long',
  sfixed64: 'long',
  uint32: 'long',
  fixed32: 'long',
  uint64,
  fixed64: uint64,
  ...avroDeclared,
  ...protoDeclared,
}

export type LeafKind =
  | AvroScalar
  | ProtoScalar
  | readonly ['enum' | 'fixed' | 'raw', ...unknown[]]
  | readonly ['decimal', scale: number, size?: number]

export function leafTypeOf(type: LeafKind): LeafType {
  if (typeof type === 'string') return leafTypes[type]
  return type[0] === 'decimal' ? `decimal(${precisionMax},${type[1]})` : leafTypes[type[0]]
}
