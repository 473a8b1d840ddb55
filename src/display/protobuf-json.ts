/**
 * Prints a Protobuf message as JSON, with the field names of the `.proto` file. Unlike ProtoJSON, it prints 64-bit integers as numbers and
 * includes unknown fields.
 */
import { ScalarType, fromBinary, toJsonString } from '@bufbuild/protobuf'
import type { DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { reflect } from '@bufbuild/protobuf/reflect'
import type { ReflectMessage } from '@bufbuild/protobuf/reflect'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import type { DescriptorProto } from '@bufbuild/protobuf/wkt'
import type { ProtoSchema } from '../../storage/schemas/formats/protobuf/proto-files.ts'
import { malformed } from '../../storage/values/layout/wire-input.ts'
import type { JsonOutput } from './json-output.ts'

/** Finds a message type by Confluent's message indexes, which count map entry types too. An empty list means the first message. */
export function messageAt({ file, registry }: ProtoSchema, indexes: readonly number[]): DescMessage | undefined {
  const names = file.package === '' ? [] : [file.package]
  let declared: readonly DescriptorProto[] = file.messageType
  for (const index of indexes.length === 0 ? [0] : indexes) {
    names.push(declared[index]?.name ?? '')
    declared = declared[index]?.nestedType ?? []
  }
  return registry.getMessage(names.join('.'))
}

/** Finds a message type by its name, with or without the package. */
export function messageNamed({ file, registry }: ProtoSchema, name: string): DescMessage | undefined {
  return registry.getMessage(name.replace(/^\./, '')) ?? registry.getMessage(`${file.package}.${name}`)
}

export function printProtobufValue(type: DescMessage, registry: Registry, bytes: Buffer, output: JsonOutput): void {
  const item = (field: DescField, value: unknown): void => {
    if (field.message !== undefined) return print(value as ReflectMessage)
    if (field.enum !== undefined) return output.add(JSON.stringify(field.enum.value[value as number]?.name ?? value))
    if (value instanceof Uint8Array) return output.bytes(value)
    if (typeof value === 'string') return output.string(value)
    if (typeof value === 'number') return field.scalar === ScalarType.FLOAT ? output.float(value) : output.double(value)
    return output.add(String(value))
  }

  const content = (message: ReflectMessage, field: DescField): void => {
    if (field.fieldKind === 'list') {
      output.add('[')
      for (const [index, value] of message.get(field).entries()) {
        if (index > 0) output.add(',')
        item(field, value)
      }
      output.add(']')
    } else if (field.fieldKind === 'map') {
      output.add('{')
      let index = 0
      for (const [key, value] of message.get(field)) {
        output.name(String(key), index++)
        item(field, value)
      }
      output.add('}')
    } else item(field, message.get(field))
  }

  const print = (message: ReflectMessage): void => {
    const { typeName } = message.desc
    if (/^google\.protobuf\.(Double|Float|U?Int32|U?Int64|Bool|String|Bytes)Value$/.test(typeName))
      return content(message, message.fields[0]!)
    if (typeName === 'confluent.type.Decimal') {
      const { value, scale } = message.message as { value?: unknown; scale?: unknown }
      if (value instanceof Uint8Array && output.decimal(value, scale)) return
    }
    const special = typeName.startsWith('google.protobuf.') ? specialForm(message, registry) : null
    if (special !== null) return output.add(special)
    output.add('{')
    let index = 0
    for (const field of message.fields) {
      if (!message.isSet(field) && field.presence !== Presence.IMPLICIT) continue
      output.name(field.name, index++)
      content(message, field)
    }
    for (const [number, unknown] of Map.groupBy(message.getUnknown() ?? [], ({ no }) => no)) {
      output.name(`[${number}]`, index++)
      output.add(JSON.stringify(unknown.map(({ data }) => Buffer.from(data).toString('base64'))))
    }
    output.add('}')
  }

  print(reflect(type, parsed(type, bytes), false))
}

function parsed(type: DescMessage, bytes: Buffer): ReturnType<typeof fromBinary> {
  try {
    return fromBinary(type, bytes)
  } catch {
    // The library has no class for its errors, and they name positions in its own terms.
    throw malformed
  }
}

/**
 * Returns the ProtoJSON form of a well-known type. Returns null for an Any whose type the schema does not import, and for a time that is
 * out of range. Their fields are then printed instead.
 */
function specialForm({ desc, message }: ReflectMessage, registry: Registry): string | null {
  try {
    return toJsonString(desc, message, { registry, useProtoFieldName: true })
  } catch {
    return null
  }
}
