/** Encodes JSON as Protobuf. It reads ProtoJSON, and what `protobuf-json.ts` prints except for unknown fields. */
import { fromJson, toBinary } from '@bufbuild/protobuf'
import type { DescMessage, JsonValue } from '@bufbuild/protobuf'
import type { DescriptorProto } from '@bufbuild/protobuf/wkt'
import type { ProtoSchema } from '../../storage/schemas/formats/protobuf/proto-files.ts'
import { twosComplement } from '../../storage/values/decimals.ts'
import { putZigzag } from '../../storage/values/layout/wire-output.ts'
import { PrintedBytes } from '../../storage/values/printed-bytes.ts'
import { ExactNumber, isObject } from './exact-json.ts'

/** `json` is a result of `parseExact`. Throws if it does not fit. */
export function protobufOf(type: DescMessage, { registry }: ProtoSchema, json: unknown): Uint8Array {
  return toBinary(type, fromJson(type, protoJsonOf(json, type), { registry }))
}

/** Returns Confluent's message indexes, which follow the schema id. This is the reverse of `messageAt`. */
export function indexesOf({ typeName }: DescMessage, { file }: ProtoSchema): Uint8Array {
  const indexes: number[] = []
  let declared: readonly DescriptorProto[] = file.messageType
  const prefix = file.package === '' ? '' : `${file.package}.`
  for (const name of typeName.slice(prefix.length).split('.')) {
    const index = declared.findIndex(message => message.name === name)
    if (index < 0 || !typeName.startsWith(prefix))
      throw new Error(`the message type ${typeName} is imported by the schema, not defined in it`)
    indexes.push(index)
    declared = declared[index]!.nestedType
  }
  const out = new PrintedBytes(16)
  for (const number of indexes.join() === '0' ? [0] : [indexes.length, ...indexes]) putZigzag(out, number, 0)
  return out.bytes.subarray(0, out.used)
}

/** `type` is the message type of the value, or of the items of a list or map. It is undefined for scalars. */
function protoJsonOf(json: unknown, type: DescMessage | undefined, isMap = false): JsonValue {
  if (json instanceof ExactNumber) return numberOf(json, type)
  if (Array.isArray(json)) return json.map(item => protoJsonOf(item, type))
  if (!isObject(json)) return json as JsonValue
  const entries = Object.entries(json).map(([name, value]): [string, JsonValue] => {
    if (isMap || holdsAnyJson(type)) return [name, protoJsonOf(value, type)]
    const field = type?.fields.find(one => one.name === name || one.jsonName === name)
    return [name, protoJsonOf(value, field?.message, field?.fieldKind === 'map')]
  })
  return Object.fromEntries(entries)
}

/** ProtoJSON has strings for NaN, for the infinities, and for integers that a double would round. */
function numberOf(number: ExactNumber, type: DescMessage | undefined): JsonValue {
  const unscaled = type?.typeName === 'confluent.type.Decimal' ? number.unscaled(number.scale) : null
  if (unscaled !== null) return { value: twosComplement(unscaled).toString('base64'), scale: number.scale }
  const value = Number(number.text)
  return holdsAnyJson(type) || Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : number.text
}

function holdsAnyJson(type: DescMessage | undefined): boolean {
  return /^google\.protobuf\.(Struct|Value|ListValue)$/.test(type?.typeName ?? '')
}
