/** Thrift structs of a Parquet footer that our own files need: values of fields, and elements of the schema (parquet.thrift). */
import { i32Field, listOf, thriftType } from './thrift-compact.ts'
import type { ThriftField, ThriftStruct, ThriftValue } from './thrift-compact.ts'

/** Values of the Thrift enum `Type`. */
export const physical = { boolean: 0, int32: 1, int64: 2, int96: 3, float: 4, double: 5, byteArray: 6, fixed: 7 } as const
/** Values of the Thrift enum `FieldRepetitionType`. */
export const repetition = { required: 0, optional: 1, repeated: 2 } as const

export type ThriftFields = Readonly<Record<number, ThriftField>>

const encoder = new TextEncoder()
/** Upper bound of the field ids in parquet.thrift. Counting up to it is faster than listing an object's keys, which creates strings. */
const FIELD_ID_MAX = 24

export function structOf(fields: ThriftFields): ThriftStruct {
  const struct: ThriftStruct = new Map()
  for (let id = 0; id <= FIELD_ID_MAX; id++) if (fields[id] !== undefined) struct.set(id, fields[id]!)
  return struct
}

export const nested = (fields: ThriftFields): ThriftField => ({ type: thriftType.struct, value: structOf(fields) })
export const structList = (items: readonly ThriftFields[]): ThriftField =>
  listOf(
    thriftType.struct,
    items.map((item): ThriftValue => structOf(item)),
  )
export const binary = (text: string): ThriftField => ({ type: thriftType.binary, value: encoder.encode(text) })
export const flag = (value: boolean): ThriftField => ({ type: value ? thriftType.true : thriftType.false, value })

/** Annotations of elements, old and new: `converted_type` and `logicalType`. */
export const annotations = {
  none: {},
  /** UTF8, STRING. */
  text: { 6: i32Field(0), 10: nested({ 1: nested({}) }) },
  /** TIMESTAMP_MICROS; logical TIMESTAMP, adjusted to UTC, MICROS. */
  timestamp: { 6: i32Field(10), 10: nested({ 8: nested({ 1: flag(true), 2: nested({ 2: nested({}) }) }) }) },
  /** The same, not adjusted to UTC. */
  localTimestamp: { 6: i32Field(10), 10: nested({ 8: nested({ 1: flag(false), 2: nested({ 2: nested({}) }) }) }) },
  list: { 6: i32Field(3), 10: nested({ 3: nested({}) }) },
  map: { 6: i32Field(1), 10: nested({ 2: nested({}) }) },
  date: { 6: i32Field(6), 10: nested({ 6: nested({}) }) },
} as const satisfies Readonly<Record<string, ThriftFields>>

/** A group of the schema with `children` elements below it, which follow it depth first. */
export function groupElement(name: string, children: number, more: ThriftFields = {}): ThriftStruct {
  return ordered(structOf({ 4: binary(name), 5: i32Field(children), ...more }))
}

export function leafElement(name: string, type: number, annotation: ThriftFields = {}): ThriftStruct {
  return ordered(structOf({ 1: i32Field(type), 3: i32Field(repetition.optional), 4: binary(name), ...annotation }))
}

export function isLeaf(element: ThriftStruct): boolean {
  return element.has(1)
}

function ordered(struct: ThriftStruct): ThriftStruct {
  return new Map([...struct].toSorted((a, b) => a[0] - b[0]))
}

/** The annotation of a decimal: the converted type with scale and precision, and the logical type. */
export function decimalAnnotation(precision: number, scale: number): ThriftFields {
  const digits = nested({ 1: i32Field(scale), 2: i32Field(precision) })
  return { 6: i32Field(5), 7: i32Field(scale), 8: i32Field(precision), 10: nested({ 5: digits }) }
}
