/** Converts Debezium's decimals, which the format `json` has stored as Base64, to numbers. */
import type { DeclaredSchema } from '../../storage/current/debezium/declared-scales.ts'
import type { DeltaField, DeltaType } from '../../storage/parquet/foreign/json-text.ts'
import { literal } from './sql-text.ts'

/** A column of the current state, and its SQL expression over a row of the topic's table. */
interface Converted {
  readonly type: DeltaType
  readonly value: string
}

/**
 * Returns the conversion to DECIMAL for a text field of `payload.after` that every schema with such a field declares as a decimal, and
 * otherwise null. `fields` are those of the topic's table.
 */
export function asDecimal(name: string, fields: readonly DeltaField[], schemas: readonly DeclaredSchema[]): Converted | null {
  const typeIn = (...path: string[]): DeltaType | undefined => path.reduce(structIn, fields).find(field => field.name === name)?.type
  const declaring = schemas.flatMap(({ text, scales }) => scales.filter(([field]) => field === name).map(([, scale]) => ({ text, scale })))
  const isOtherwise = schemas.filter(({ text }) => text.includes(`"field":${JSON.stringify(name)}`)).length > declaring.length
  const type = typeIn('payload', 'after')
  const isText = type?.kind === 'primitive' && type.name === 'string'
  // An envelope without a schema does not say the scale.
  if (declaring.length === 0 || isOtherwise || !isText || typeIn('after') !== undefined) return null
  const decimal = `decimal(38,${Math.max(0, ...declaring.map(({ scale }) => scale))})`
  const base64 = `payload['after'][${literal(name)}]`
  const cases = declaring.map(({ text, scale }) => `WHEN ${literal(text)} THEN (${unscaled(base64)} * ${unitOf(scale)})::${decimal}`)
  const schema = structIn(fields, 'schema').length > 0 ? `"schema"['fields']` : '"schema"'
  const unknown = `error(${literal(`a value of ${name} has no known scale; set bayou.value.format=auto`)})`
  const value = `CASE WHEN ${base64} IS NOT NULL THEN CASE ${schema} ${cases.join(' ')} ELSE ${unknown} END END`
  return { type: { kind: 'primitive', name: decimal }, value }
}

export function structIn(fields: readonly DeltaField[], name: string): readonly DeltaField[] {
  const type = fields.find(field => field.name === name)?.type
  return type?.kind === 'struct' ? type.fields : []
}

/** Decodes a big-endian two's complement integer. More than 128 bits fail the cast. */
function unscaled(base64: string): string {
  const hex = `hex(from_base64(${base64}))`
  return `unhex(repeat(if(${hex} >= '8', 'F', '0'), 32 - length(${hex})) || ${hex})::BIT::HUGEINT::DECIMAL(38, 0)`
}

function unitOf(scale: number): string {
  return scale <= 0 ? `1${'0'.repeat(-scale)}::DECIMAL(38, 0)` : `'0.${'1'.padStart(scale, '0')}'::DECIMAL(38, ${scale})`
}
