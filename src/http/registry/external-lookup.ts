/** Implements the engine's `SchemaLookup` with the external registry at `schema.registry.url`. */
import { z } from 'zod'
import { schemaLimits } from '../../../storage/schemas/refusal.ts'
import type { Dependency, ResolvedSchema, SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import { RemoteError, idOfGuid, remoteSchema, versionPath } from './remote-registry.ts'
import type { RemoteRegistry, RemoteSchema } from './remote-registry.ts'

const versionList = z.array(z.object({ subject: z.string(), version: z.number() }))

export class ExternalLookup implements SchemaLookup {
  readonly #remote: RemoteRegistry

  constructor(remote: RemoteRegistry) {
    this.#remote = remote
  }

  byId(id: number): Promise<ResolvedSchema | null> {
    return this.#resolved(`/schemas/ids/${id}`, { id })
  }

  byGuid(guid: string): Promise<ResolvedSchema | null> {
    return this.#resolved(`/schemas/guids/${encodeURIComponent(guid)}`, { guid })
  }

  latest(subject: string): Promise<ResolvedSchema | null> {
    return this.#resolved(versionPath(subject, 'latest'), {})
  }

  subjectsOf({ id, guid }: Pick<ResolvedSchema, 'id' | 'guid'>): Promise<readonly string[]> {
    return this.#remote.inTime(async signal => {
      const own = id ?? (await idOfGuid(guid ?? '', (path, shape) => this.#remote.get(path, shape, signal)))
      const versions = own === null ? null : await this.#remote.get(`/schemas/ids/${own}/versions`, versionList, signal)
      return (versions ?? []).map(({ subject }) => subject)
    })
  }

  async versionsOf(id: number): ReturnType<SchemaLookup['versionsOf']> {
    return (await this.#remote.inTime(signal => this.#remote.get(`/schemas/ids/${id}/versions`, versionList, signal))) ?? []
  }

  read(path: string): Promise<unknown> {
    return this.#remote.get(path, z.unknown())
  }

  async close(): Promise<void> {
    this.#remote.close()
  }

  /** Reads a schema with its dependencies. `asked` has the requested id or GUID, which the response may omit. */
  #resolved(path: string, asked: { readonly id?: number; readonly guid?: string }): Promise<ResolvedSchema | null> {
    return this.#remote.inTime(async signal => {
      const found = await this.#remote.get(path, remoteSchema, signal)
      if (found === null) return null
      const dependencies = await this.#dependenciesOf(found, signal)
      const guid = (asked.guid ?? found.guid)?.toLowerCase() ?? null
      return { id: asked.id ?? found.id ?? null, guid, type: found.schemaType ?? 'AVRO', text: found.schema, dependencies }
    })
  }

  async #dependenciesOf(root: RemoteSchema, signal: AbortSignal): Promise<Dependency[]> {
    const dependencies: Dependency[] = []
    const seen = new Set<string>()
    let length = 0
    const visit = async ({ schema, references }: RemoteSchema): Promise<void> => {
      length += schema.length
      if (schema.length > schemaLimits.bytes || length > schemaLimits.dependencyBytes || seen.size > schemaLimits.dependencies)
        throw new RemoteError(`a schema at ${this.#remote.url} has more than 1 MiB, or refers to too many others`)
      for (const { name, subject, version } of references ?? []) {
        const key = JSON.stringify([name, subject, version])
        if (seen.has(key)) continue
        seen.add(key)
        const found = await this.#remote.get(`${versionPath(subject, version)}?deleted=true`, remoteSchema, signal)
        if (found === null) throw new RemoteError(`${this.#remote.url} lacks version ${version} of ${subject}, to which a schema refers`)
        await visit(found)
        dependencies.push({ name, text: found.schema })
      }
    }
    await visit(root)
    return dependencies
  }
}
