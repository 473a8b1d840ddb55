/** Reduces a Protobuf file to the *layout* of its messages: the names, types, field numbers and enum symbols, as plain JSON data. */
import { ScalarType } from '@bufbuild/protobuf'
import type { DescEnum, DescField, DescMessage } from '@bufbuild/protobuf'
import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import type {
  DeclaredMessage,
  EnumType,
  FieldMode,
  Layout,
  LayoutField,
  LayoutType,
  ProtoScalar,
  RecordType,
} from '../../../values/layout/layout.ts'
import { invalidSchema } from '../../refusal.ts'
import { declaredMessageOf } from './proto-declared.ts'
import type { ProtoSchema } from './proto-files.ts'

/** With `isDeclared`, the layout has the column types of the format `auto`. The type indexes are the same either way. */
export function protoLayout({ file, registry }: ProtoSchema, isDeclared = false): Layout {
  const indexes = new Map<DescMessage | DescEnum, number>()
  const indexOf = (type: DescMessage | DescEnum): number => {
    return indexes.getOrInsert(type, indexes.size)
  }

  const itemOf = (field: DescField): LayoutType => {
    const { message, enum: symbols, scalar } = field
    if (message === undefined) return symbols === undefined ? scalarOf(scalar) : indexOf(symbols)
    const plain = isTimestamp(message) ? 'timestamp' : indexOf(message)
    return (isDeclared ? declaredMessageOf(message, field, registry) : null) ?? plain
  }

  const fieldOf = (field: DescField): LayoutField => {
    const mode = modeOf(field)
    const item = mode === 'group' ? indexOf(field.message!) : itemOf(field)
    if (field.fieldKind === 'map') return [field.name, ['map', scalarOf(field.mapKey), item], field.number, mode]
    if (field.fieldKind === 'list') return [field.name, ['array', item], field.number, mode]
    if (field.oneof === undefined) return [field.name, item, field.number, mode]
    return [field.name, item, field.number, mode, field.proto.oneofIndex]
  }

  // The library leaves out the entries of maps, which have message indexes too.
  const declared = (protos: ProtoSchema['file']['messageType'], scope: string): DeclaredMessage[] =>
    protos.map(proto => {
      const name = scope === '' ? proto.name : `${scope}.${proto.name}`
      return { name, type: proto.options?.mapEntry ? null : indexOf(registry.getMessage(name)!), nested: declared(proto.nestedType, name) }
    })

  const messages = declared(file.messageType, file.package)
  const root = messages[0]?.type ?? null
  if (root === null) throw invalidSchema('it has no message')
  const types: (RecordType | EnumType)[] = []
  // The loop also visits the types that are added to the map.
  for (const type of indexes.keys()) {
    if (type.kind === 'message') types.push(['record', type.fields.map(fieldOf)])
    else types.push(['enum', type.values.map(({ name }) => name), type.values.map(({ number }) => number)])
  }
  const defaulted = [...indexes].flatMap(([type, index]) =>
    type.kind === 'message' ? type.fields.flatMap(field => (defaultOf(field) === null ? [] : `${index} ${field.name}`)) : [],
  )
  return { format: 'protobuf', root, types, messages, ...(defaulted.length > 0 && { defaulted }) }
}

/** Returns the bytes of a declared default. A member of a oneof has none, since its column also says which member is set. */
function defaultOf(field: DescField): Uint8Array | null {
  const isSingle = (field.fieldKind === 'scalar' || field.fieldKind === 'enum') && field.oneof === undefined
  const value = isSingle ? field.getDefaultValue() : undefined
  if (value === undefined) return null
  const type = ScalarType[field.scalar ?? ScalarType.INT32].toLowerCase() as Lowercase<keyof typeof ScalarType>
  return new BinaryWriter()[type](value as never).finish()
}

function modeOf(field: DescField): FieldMode {
  if (field.fieldKind === 'map') return 'optional'
  if ('delimitedEncoding' in field && field.delimitedEncoding) return 'group'
  if (field.fieldKind === 'list') return field.packed ? 'packed' : 'optional'
  if (field.presence === Presence.LEGACY_REQUIRED) return 'required'
  const declared = defaultOf(field)
  if (declared?.some(byte => byte !== 0) === true) return `default ${Buffer.from(declared).toString('hex')}`
  return field.presence === Presence.IMPLICIT || declared !== null ? 'implicit' : 'optional'
}

function scalarOf(scalar: ScalarType): ProtoScalar {
  return scalar === ScalarType.BOOL ? 'boolean' : (ScalarType[scalar].toLowerCase() as ProtoScalar)
}

/** Checks the fields too, because a schema can define its own message with this name. */
function isTimestamp({ typeName, fields }: DescMessage): boolean {
  if (typeName !== 'google.protobuf.Timestamp') return false
  const shape = fields.map(field => `${field.number} ${field.fieldKind} ${field.scalar}`).join()
  return shape === `1 scalar ${ScalarType.INT64},2 scalar ${ScalarType.INT32}`
}
