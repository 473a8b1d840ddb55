/**
 * Reduces an Avro schema to its layout: plain JSON data with what the schema says about the bytes of a value, such as names, types and
 * symbols.
 */
import type { EnumType, Layout, LayoutField, LayoutType, RecordType } from '../../../values/layout/layout.ts'
import { printJson } from '../json-text.ts'
import type { JsonObject } from '../json-text.ts'
import { declaredTypeOf, hasLocalTimes } from './avro-declared.ts'
import { isBareBytes, labelOf, simpleNameOf } from './avro-types.ts'
import type { AvroRecord, AvroType, NamedType } from './avro-types.ts'

const PRECISION_MAX = 38

/**
 * With `isDeclared`, the layout has the column types of `bayou.value.format=auto`. The indexes of records and enums in `types` are the same
 * either way.
 */
export function avroLayout(schema: AvroType, isDeclared = false): Layout {
  const indexes = new Map<Exclude<NamedType, { kind: 'fixed' }>, number>()

  const typeOf = (type: AvroType): LayoutType => {
    const plain = plainTypeOf(type)
    return (isDeclared ? declaredTypeOf(type) : null) ?? plain
  }

  const plainTypeOf = (type: AvroType): LayoutType => {
    switch (type.kind) {
      case 'record':
      case 'enum':
        return indexes.getOrInsert(type, indexes.size)
      case 'array':
        return ['array', typeOf(type.element)]
      case 'map':
        return ['map', 'string', typeOf(type.element)]
      case 'union':
        return ['union', branchesOf(type.branches)]
      case 'fixed': {
        const scale = type.size > 0 ? scaleOf(type.json, Math.floor((8 * type.size - 1) * Math.log10(2))) : null
        return scale === null || type.size > 32 ? ['fixed', type.size] : ['decimal', scale, type.size]
      }
      case 'bytes': {
        const scale = scaleOf(type.json, PRECISION_MAX)
        return scale === null ? 'bytes' : ['decimal', scale]
      }
      case 'int':
        return type.json['logicalType'] === 'date' ? 'date' : 'int'
      case 'long': {
        const logical = type.json['logicalType']
        return logical === 'timestamp-millis' ? 'millis' : logical === 'timestamp-micros' ? 'micros' : 'long'
      }
      case 'null':
      case 'boolean':
      case 'float':
      case 'double':
      case 'string':
        return type.kind
      default:
        return type satisfies never
    }
  }

  const branchesOf = (branches: readonly AvroType[]): LayoutField[] => {
    const byName = Map.groupBy(branches.map(labelOf), simpleNameOf)
    return branches.map(branch => {
      const name = simpleNameOf(labelOf(branch))
      return [byName.get(name)!.length === 1 ? name : labelOf(branch).replaceAll('.', '_'), typeOf(branch)]
    })
  }

  const root = isBareBytes(schema) ? 'rest' : typeOf(schema)
  const types: (RecordType | EnumType)[] = []
  // The loop also visits the types that are added to the map.
  for (const type of indexes.keys()) {
    if (type.kind === 'enum') types.push(['enum', [...type.symbols]])
    else types.push(['record', Array.from(type.fields.values(), field => [field.name, typeOf(field.type)])])
  }
  const defaults = [...indexes].flatMap(([type, index]) => (type.kind === 'record' ? defaultsOf(type, index) : []))
  const aliases = [...indexes].flatMap(([type, index]) => (type.kind === 'record' ? aliasesOf(type, index) : []))
  const local = [...indexes].flatMap(([type, index]) =>
    type.kind === 'record' ? [...type.fields.values()].flatMap(field => (hasLocalTimes(field.type) ? `${index} ${field.name}` : [])) : [],
  )
  if (hasLocalTimes(schema)) local.push('-1 value')
  const named = Array.from(indexes.keys(), ({ name, aliases: others, json: { default: fallback } }) => ({
    name,
    ...(others.length > 0 && { aliases: others }),
    ...(typeof fallback === 'string' && { fallback }),
  }))
  return {
    format: 'avro',
    root,
    types,
    named,
    ...(defaults.length > 0 && { defaults: Object.fromEntries(defaults) }),
    ...(isDeclared && local.length > 0 && { local }),
    ...(aliases.length > 0 && { aliases: Object.fromEntries(aliases) }),
  }
}

function aliasesOf({ fields }: AvroRecord, index: number): (readonly [string, readonly string[]])[] {
  return [...fields.values()].flatMap(({ name, aliases }) => (aliases.length === 0 ? [] : [[`${index} ${name}`, aliases] as const]))
}

function defaultsOf({ fields }: AvroRecord, index: number): (readonly [string, string])[] {
  return [...fields.values()].flatMap(({ name, json: { default: given = null } }) =>
    given === null ? [] : [[`${index} ${name}`, printJson(given)] as const],
  )
}

/** The scale of a decimal that a column can hold. The specification says that an invalid logical type is ignored. */
function scaleOf({ logicalType, precision, scale = 0 }: JsonObject, digitsMax: number): number | null {
  if (logicalType !== 'decimal' || typeof precision !== 'number' || typeof scale !== 'number') return null
  const isValid = Number.isInteger(precision) && Number.isInteger(scale) && precision >= 1 && scale >= 0 && scale <= precision
  return isValid && precision <= Math.min(digitsMax, PRECISION_MAX) ? scale : null
}
