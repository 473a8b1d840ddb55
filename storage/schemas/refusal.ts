/** Why the registry refuses a request, and its limits (P8). */

export type RefusalKind =
  | 'no-subject'
  | 'no-version'
  | 'no-schema'
  | 'subject-deleted'
  | 'subject-not-deleted'
  | 'version-deleted'
  | 'version-not-deleted'
  | 'incompatible'
  | 'invalid-schema'
  | 'invalid-subject'
  | 'too-large'
  | 'not-permitted'
  | 'referenced'
  | 'read-only-store'
  | 'timeout'

export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly kind: RefusalKind

  constructor(kind: RefusalKind, message: string) {
    super(message)
    this.kind = kind
  }
}

const MIB = 1024 * 1024

export const schemaLimits = {
  /** Size of one schema, and of its metadata and rules. */
  bytes: MIB,
  /** Nesting depth of JSON, and of braces in a `.proto` file. */
  depth: 200,
  protoDepth: 64,
  /** Number of schemas that one schema references, directly or indirectly. */
  dependencies: 1000,
  dependencyBytes: 8 * MIB,
  registryBytes: 64 * MIB,
  /** Number of versions in all subjects together. */
  versions: 50_000,
  subjectLength: 1000,
  /** Length of a type name with its namespace. Each type keeps its full name in memory, so a long namespace would be repeated for each. */
  nameLength: 1000,
  /** Time limit for parsing one schema, or comparing two. */
  jobMs: 5000,
  /** Ids and versions are 32-bit integers in clients. */
  number: 2 ** 31 - 1,
} as const

export function invalidSchema(reason: string): Refusal {
  return new Refusal('invalid-schema', `Invalid schema: ${reason.length > 1000 ? `${reason.slice(0, 1000)}…` : reason}`)
}
