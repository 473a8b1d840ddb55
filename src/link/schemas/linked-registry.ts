/**
 * The schema registry of a link's source cluster, as links and the built-in registry see it (ADR 28). `src/http/registry/registry-copy.ts`
 * copies it.
 */
import { isMirror } from '../../../storage/journal/links.ts'
import type { LinkRecord } from '../../../storage/journal/links.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { topicsOfLink } from '../mirror-changes.ts'

export interface RegistrySettings {
  /** Comma-separated URLs. */
  readonly schemaRegistry: string
  readonly commandConfig?: string | undefined
}

/** The result of comparing the source's registry with the one here. */
export interface Survey {
  readonly subjects: number
  /** The source's ids that stand for a different schema here. */
  readonly taken: readonly number[]
  /** Counts of the ids here: `own` are not assigned at the source, and `uncompared` were not compared in time. */
  readonly own: number
  readonly uncompared: number
}

export interface CopyState {
  /** The source's totals in the last complete pass. Null until the first pass has ended. */
  readonly counts: { readonly subjects: number; readonly versions: number } | null
  readonly taken: readonly number[]
  /** One message for each version that could not be copied. */
  readonly missing: readonly string[]
  /** One message for each setting or other item that was not copied, and that records do not need. */
  readonly warnings: readonly string[]
}

/** The functions reject with SourceError if the source cannot be read. */
export interface LinkedRegistry {
  readonly state: CopyState
  /** Compares the two registries, and changes nothing. */
  survey(): Promise<Survey>
  /** Copies the schemas whose ids follow the highest one so far. If there are none, that takes one request. */
  copyNew(): Promise<void>
  /** Compares all subjects and copies what differs, including deletions and compatibility levels. */
  copyAll(): Promise<void>
  close(): void
}

export interface LinkedRegistries {
  /** Rejects with SourceError if this broker has no registry of its own. */
  linked(settings: RegistrySettings): Promise<LinkedRegistry>
}

export type SchemaLink = LinkRecord & RegistrySettings

/** Returns the links that copy a registry. They all copy the same one. */
export function schemaLinks({ links }: JournalState): SchemaLink[] {
  return [...links.values()].filter((link): link is SchemaLink => link.schemaRegistry !== undefined)
}

/** Returns a key that changes when the link's registry has to be reopened. */
export function registryKey({ schemaRegistry, commandConfig }: LinkRecord): string {
  return `${schemaRegistry} ${commandConfig}`
}

/**
 * Whether new schemas must be registered at the source. That holds until the last mirror is promoted, because consumers at the source need
 * them too.
 */
export function assignsIds(state: JournalState, link: LinkRecord): boolean {
  return link.promoted.length === 0 || topicsOfLink(state, link.name).some(isMirror)
}

export function takenText(ids: readonly number[]): string {
  const named = ids.length === 1 ? `the schema id ${ids[0]} stands` : `${ids.length} schema ids, such as ${ids[0]}, stand`
  return `${named} for another schema here than at the source, so records would be read wrongly`
}
