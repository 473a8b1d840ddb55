/**
 * Every field that can be large, of every request of every API and version. The fields are found in the declarations, so that new APIs are
 * attacked as well. The rest of the request is valid, so that the broker processes it.
 */
import { existsIn } from '../../protocol/schema/field.ts'
import type { FieldSpec, FieldType } from '../../protocol/schema/field.ts'
import { ProtocolError } from '../../protocol/wire/protocol-error.ts'
import { defaultBudgetBytes } from '../../protocol/wire/reader.ts'
import { registry } from '../../src/api/registry.ts'
import { largeOfClientBytesMax } from '../../src/server/dispatch.ts'
import { DECLARED_APIS, versionsOf } from '../protocol/declared-apis.ts'
import type { UntypedApi } from '../protocol/declared-apis.ts'
import { piecesOf, sized } from './pieces.ts'
import type { Vocabulary } from './valid-requests.ts'

export interface LargeField {
  readonly api: UntypedApi
  readonly version: number
  /** Names of fields from the request down, such as `topics.partitions`. */
  readonly path: readonly string[]
  readonly kind: 'string' | 'bytes' | 'array'
}

/** What an array is filled with: the same element again and again, or elements that differ in their names and numbers. */
export type Filling = 'same' | 'different'

/** The last that the decoder takes is sent. */
const counts = [3000, 10_000, 20_000, 30_000, 50_000, 80_000, 150_000]
const MARK = '<large>'

export function largeFields(): readonly LargeField[] {
  return DECLARED_APIS.flatMap(({ api }) => versionsOf(api).flatMap(version => fieldsWithin(api, version, api.request, [])))
}

function fieldsWithin(api: UntypedApi, version: number, { type }: FieldSpec, path: readonly string[]): LargeField[] {
  if (type.kind === 'string' || type.kind === 'bytes') return [{ api, version, path, kind: type.kind }]
  if (type.kind === 'array') return [{ api, version, path, kind: 'array' }, ...fieldsWithin(api, version, type.element, path)]
  if (type.kind !== 'struct') return []
  return Object.entries(type.fields)
    .filter(([, field]) => existsIn(field, version))
    .flatMap(([name, field]) => fieldsWithin(api, version, field, [...path, name]))
}

/** A frame in which the string or byte string has this content. */
export function frameWithContent({ api, version, path }: LargeField, content: Uint8Array, vocabulary: Vocabulary): Buffer {
  const request = valueOf(api.request, '', version, vocabulary, 0, { path, value: MARK })
  const pieces = piecesOf(api, version, 1, request)
  const at = pieces.findIndex(({ bytes }) => bytes.equals(Buffer.from(MARK)))
  const length = pieces[at - 1]!
  if (!('form' in length)) throw new Error(`${api.name}: no length before ${path.join('.')}`)
  pieces[at - 1] = sized(length.kind, length.form, content.length)
  pieces[at] = { kind: 'content', bytes: Buffer.from(content) }
  const body = Buffer.concat(pieces.map(({ bytes }) => bytes))
  return Buffer.concat([lengthOf(body), body])
}

/** The request with as many elements in the array as the decoder takes. */
export function requestWithArray(
  { api, version, path }: LargeField,
  filling: Filling,
  vocabulary: Vocabulary,
): { readonly count: number; readonly request: unknown } {
  let most: { readonly count: number; readonly request: unknown } | null = null
  for (const count of counts) {
    const request = valueOf(api.request, '', version, vocabulary, 0, { path, count, filling })
    if (!isDecodable(api, version, request)) break
    most = { count, request }
  }
  if (most === null) throw new Error(`${api.name} v${version} takes no ${counts[0]} ${path.join('.')}`)
  return most
}

function isDecodable(api: UntypedApi, version: number, request: unknown): boolean {
  try {
    const body = Buffer.concat(api.encodeRequest(version, request))
    const bytesMax = registry.find(handler => handler.api.key === api.key)?.budgetBytes ?? largeOfClientBytesMax
    api.decodeRequest(version, body, { budgetBytes: Math.min(defaultBudgetBytes(body.length), bytesMax) })
    return true
  } catch (error) {
    if (error instanceof ProtocolError) return false
    throw error
  }
}

function lengthOf(body: Buffer): Buffer {
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length)
  return length
}

// ---- requests that mean something ---------------------------------------------------------------------------------------------------

/** The field that is different from all others; `path` is what is left of it. */
type Large =
  | { readonly path: readonly string[]; readonly value: string }
  | { readonly path: readonly string[]; readonly count: number; readonly filling: Filling }

/** Arrays that a valid request leaves empty. */
const emptyArrays = new Set(['assignments', 'forgottenTopicsData'])

/** `n` makes names and numbers of the elements of an array different. */
function valueOf(spec: FieldSpec, name: string, version: number, vocabulary: Vocabulary, n: number, large: Large | null): unknown {
  const { type } = spec
  const isLarge = large !== null && large.path.length === 0
  switch (type.kind) {
    case 'struct':
      return structOf(type, name, version, vocabulary, n, large)
    case 'array': {
      if (isLarge && 'count' in large) {
        if (large.filling === 'same') {
          return Array<unknown>(large.count).fill(valueOf(type.element, name, version, vocabulary, 0, null))
        }
        return Array.from({ length: large.count }, (_, index) => valueOf(type.element, name, version, vocabulary, index, null))
      }
      return large === null && emptyArrays.has(name) ? [] : [valueOf(type.element, name, version, vocabulary, n, large)]
    }
    case 'string':
      return isLarge && 'value' in large ? large.value : textOf(name, vocabulary, n)
    case 'bytes':
      return isLarge && 'value' in large ? Buffer.from(large.value) : Buffer.alloc(0)
    case 'records':
      return null
    case 'boolean':
      return false
    case 'uuid':
      return n === 0 ? vocabulary.topicIds[0] : Buffer.from(String(n).padStart(16)).toString('base64url')
    case 'int8':
    case 'int16':
    case 'int32':
    case 'int64':
    case 'uint16':
    case 'float64':
      return numberOf(name, n)
    default:
      throw new TypeError(`unknown type: ${JSON.stringify(type satisfies never)}`)
  }
}

function structOf(
  type: Extract<FieldType, { kind: 'struct' }>,
  parent: string,
  version: number,
  vocabulary: Vocabulary,
  n: number,
  large: Large | null,
): unknown {
  const value: Record<string, unknown> = {}
  for (const [name, field] of Object.entries(type.fields)) {
    if (!existsIn(field, version)) continue
    const inner = large !== null && large.path[0] === name ? { ...large, path: large.path.slice(1) } : null
    value[name] = valueOf(field, parent === 'configs' ? `config ${name}` : name, version, vocabulary, n, inner)
  }
  return value
}

function numberOf(name: string, n: number): number {
  if (/^partition|replicas|brokerIds/i.test(name) && n > 0) return n
  const known = numbers.find(([pattern]) => pattern.test(name))
  return known === undefined ? 0 : known[1]
}

const numbers: readonly (readonly [RegExp, number])[] = [
  [/sessionTimeoutMs|rebalanceTimeoutMs/, 6000],
  [/timeout|wait/i, 50],
  [/resourceType/, 2],
  [/acks|replicaId|LeaderEpoch|lastFetchedEpoch|sessionEpoch|producerId|producerEpoch|timestamp|durationFilter/, -1],
  [/maxBytes/i, 1_000_000],
  [/numPartitions|replicationFactor/, 1],
  [/responsePartitionLimit/, 2000],
]

function textOf(name: string, { topics }: Vocabulary, n: number): string {
  if (name === 'config name') return n === 0 ? 'retention.ms' : `config-${n}`
  if (name === 'config value') return String(86_400_000 + n)
  const known = /topic|^name$|resourceName/i.test(name)
    ? topics[0]!
    : /transactionalId/i.test(name)
      ? 'transaction'
      : /group/i.test(name)
        ? 'group'
        : /protocolType/.test(name)
          ? 'consumer'
          : 'a'
  return n === 0 ? known : `${known}-${n}`
}
