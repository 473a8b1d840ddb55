/** Reads the schema registry of the broker, the built-in one or an external one. Its failures become ApiErrors. */
import { z } from 'zod'
import { StoreError } from '../../../../storage/objects/object-store.ts'
import { Refusal } from '../../../../storage/schemas/refusal.ts'
import type { ResolvedSchema } from '../../../../storage/schemas/schema-lookup.ts'
import type { Caller } from '../../../callers/caller.ts'
import { ApiError } from '../../../contract/api-error.ts'
import { schemaType } from '../../../contract/schemas.ts'
import type { DisplayThread } from '../../../display/display-thread.ts'
import type { Decoding } from '../../../display/record-decoder.ts'
import type { AdminParts } from './parts.ts'

const use = z.object({ subject: z.string(), version: z.int() })
export const uses = z.array(use)

export const storedSchema = z.object({
  id: z.int().nullish(),
  guid: z.string().nullish(),
  schemaType: schemaType.nullish().transform(type => type ?? 'AVRO'),
  schema: z.string(),
  references: z
    .array(use.extend({ name: z.string() }))
    .nullish()
    .transform(references => references ?? []),
})
export const storedVersion = storedSchema.extend({ version: z.int() })
export type StoredSchema = z.infer<typeof storedSchema>

/** Reads a `path` of Confluent's REST API. Returns null if the resource does not exist. */
export async function read<T>({ broker }: AdminParts, path: string, shape: z.ZodType<T>): Promise<T | null> {
  const body = await answered(broker.schemas.read(path))
  if (body === null) return null
  const { data, success } = shape.safeParse(body)
  if (!success)
    throw new ApiError(502, 'REGISTRY_FAILED', `the schema registry's response is not compatible with the Confluent API (GET ${path})`)
  return data
}

export function resolve({ broker: { schemas } }: AdminParts, key: string): Promise<ResolvedSchema | null> {
  return answered(isId(key) ? schemas.byId(Number(key)) : schemas.byGuid(key))
}

export function isId(key: string): boolean {
  return /^\d+$/.test(key)
}

/** Returns what decodes records for a caller. It checks no ACLs: a client that may read records may read their schemas. */
export function decodingOf(
  parts: AdminParts,
  { holder }: Caller,
  signal: AbortSignal,
): Decoding & { readonly thread: Pick<DisplayThread, 'run'> } {
  return {
    thread: { run: (name, ...input) => parts.slots.display.run(holder, () => parts.display.run(name, ...input), signal) },
    decode: (values, options) => parts.slots.display.run(holder, () => parts.display.decode(values, options), signal),
    sources: {
      schemaOf: key => resolve(parts, key),
      subjectOf: topic => subjectOf(parts, topic),
      subjectsOf: schema => answered(parts.broker.schemas.subjectsOf(schema)),
    },
  }
}

async function subjectOf({ broker }: AdminParts, topic: string): ReturnType<Decoding['sources']['subjectOf']> {
  const configs = broker.topics.byName(topic)?.configs ?? {}
  const [subject, message] = [configs['bayou.value.subject'] || null, configs['bayou.value.message'] || null]
  // The records stay readable without a registry, and each says that it was not decoded.
  const latest = subject === null ? null : await answered(broker.schemas.latest(subject)).catch(nullIfFailed)
  return { subject, message, schema: latest === null ? null : String(latest.id ?? latest.guid) }
}

export function nullIfFailed(error: unknown): null {
  if (error instanceof ApiError && error.code === 'REGISTRY_FAILED') return null
  throw error
}

async function answered<T>(request: Promise<T>): Promise<T> {
  try {
    return await request
  } catch (error) {
    if (error instanceof StoreError)
      throw new ApiError(503, 'REGISTRY_FAILED', `the schema registry cannot read from the object store (${error.kind})`)
    if (error instanceof Refusal) throw new ApiError(503, 'REGISTRY_FAILED', error.message)
    if ((error as Error).name !== 'RemoteError') throw error
    throw new ApiError(502, 'REGISTRY_FAILED', (error as Error).message, 'Check the schema.registry.* broker settings.')
  }
}
