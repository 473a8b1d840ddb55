/** What a file of declarations holds (docs/DECLARATIONS.md), and how its text is read. */
import type { Clock } from '../../storage/env.ts'
import type { Derivation } from '../../storage/journal/derivations.ts'
import type { Level, Reference } from '../../storage/schemas/entries.ts'
import type { SchemaType } from '../../storage/schemas/schema-lookup.ts'
import { JobFailedError, JobThread, isOutOfMemory } from '../../storage/threads/job-thread.ts'
import type { Config } from '../config/settings.ts'
import type { QuotaAlteration } from '../metadata/quota-store.ts'
import type { Acl } from '../security/acls.ts'
import type { TopicDeclaration } from '../topics/topic-declarations.ts'

export interface SchemaDeclaration {
  readonly subject: string
  readonly type: SchemaType
  readonly schema: string
  /** The version -1 means the latest. */
  readonly references: Reference[]
  readonly compatibility?: Level | undefined
}

export interface DerivedDeclaration extends TopicDeclaration {
  readonly sql: string
  readonly from?: 'earliest' | 'latest' | undefined
  /** Without it, an existing topic keeps its choice. So it is with the next two. */
  readonly onError?: Derivation['onError'] | undefined
  readonly asEvents?: boolean | undefined
  readonly skipFiltered?: boolean | undefined
  readonly owner?: string | undefined
}

export interface ViewDeclaration {
  readonly name: string
  readonly sql: string
  /** Without it, the view has no table. */
  readonly everyMs?: number | undefined
  readonly owner?: string | undefined
}

/** An entry with the line at which it begins. */
export type Located<Entry> = Entry & { readonly line: number }

export interface Declarations {
  readonly topics: readonly Located<TopicDeclaration>[]
  readonly schemas: readonly Located<SchemaDeclaration>[]
  readonly derived: readonly Located<DerivedDeclaration>[]
  readonly views: readonly Located<ViewDeclaration>[]
  readonly quotas: readonly Located<QuotaAlteration>[]
  readonly acls: readonly Located<Acl>[]
  /** Set if the file has a list under `acls`, even an empty one. */
  readonly listsAcls?: true
}

export interface InvalidFile {
  readonly problem: string
  /** All ACLs of the file if the problem is in an entry of another section, and null otherwise. */
  readonly acls: Declarations['acls'] | null
  /** Set if the file has a list under `acls`, and all of it is valid. */
  readonly listsAcls?: true
  /** The names under `topics` and `derived`, if the file's sections can be told apart. */
  readonly names?: readonly string[]
}

export interface ParseJob {
  readonly text: string
  readonly config: Config
}

export const noDeclarations: Declarations = { topics: [], schemas: [], derived: [], views: [], quotas: [], acls: [] }
export const FILE_BYTES_MAX = 2 * 1024 * 1024

const HEAP_MIB_MAX = 384

/** Parses and validates a file in a thread, because a large one takes seconds. Rejects only if the thread fails. */
export async function readDeclarations(job: ParseJob, clock: Clock): Promise<Declarations | InvalidFile> {
  if (Buffer.byteLength(job.text) > FILE_BYTES_MAX) return { problem: `it has more than ${FILE_BYTES_MAX / 2 ** 20} MiB`, acls: null }
  if (job.text.trim() === '{}') return noDeclarations
  const program = new URL('./parse-worker.ts', import.meta.url)
  const thread = new JobThread<ParseJob, Declarations | InvalidFile>(program, clock, { heapMiBMax: HEAP_MIB_MAX })
  try {
    return await thread.run(job)
  } catch (error) {
    if (error instanceof JobFailedError) return { problem: `it cannot be parsed: ${error.message}`, acls: null }
    if (isOutOfMemory(error)) return { problem: `parsing it needs more than ${HEAP_MIB_MAX} MiB`, acls: null }
    throw error
  } finally {
    await thread.close()
  }
}
