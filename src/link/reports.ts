/** What a broker knows of a link. Reports travel between brokers as JSON, and must stay readable for other releases. */
import type { TopicId } from '../../storage/types.ts'
import type { Application } from './applications.ts'

/** The state of a mirror partition that the broker leads. */
export interface PartitionReport {
  readonly topicId: TopicId
  readonly partition: number
  /** The high watermark here. */
  readonly end: number
  /** The high watermark and the last stable offset of the source, as last heard. */
  readonly sourceEnd: number | null
  readonly sourceStable: number | null
  readonly problem: string | null
  /** When a producer last wrote to the source directly, not through this cluster. Unix milliseconds. */
  readonly lastWriteAt: number | null
  /** For how long this leader has seen no such write. */
  readonly quietMs: number
  /** The id of the promotion attempt for which producers are waiting. Null until the source has answered all forwarded batches. */
  readonly heldFor: string | null
}

export interface GroupReport {
  readonly name: string
  /** The group's state at the source; null if the source is older than Kafka 2.6. */
  readonly sourceState: string | null
  /** The topics whose offsets are copied. */
  readonly topics: readonly string[]
}

export interface SchemaReport {
  /** The source's totals. Null until all its schemas have been compared once. */
  readonly counts: { readonly subjects: number; readonly versions: number } | null
  /** Why schemas are missing. */
  readonly problem: string | null
  /** What else is not copied, such as settings. */
  readonly warnings: readonly string[]
}

/** What only the coordinator knows. */
export interface SyncReport {
  /** Why the last round has failed. */
  readonly problem: string | null
  /** Why the offsets of groups are not copied, or erasures are not repeated. */
  readonly groupsProblem: string | null
  /** By name: why a topic of the source is no mirror, or lacks partitions or configs. */
  readonly topicProblems: readonly (readonly [string, string])[]
  /** By name of a promoted topic: the offsets that the source has beyond those that were copied. */
  readonly leftBehind: readonly (readonly [string, number])[]
  readonly groups: readonly GroupReport[]
  /** The applications (consumers, Kafka Streams or Connect) that use a topic of the link. */
  readonly applications: readonly Application[]
  /** Topics outside the link that both sides have. */
  readonly twins: readonly string[]
  /** Null if the link copies no schemas. */
  readonly schemas: SchemaReport | null
}

export interface LinkReport {
  readonly partitions: readonly PartitionReport[]
  readonly sync: SyncReport | null
  /** Topics outside the link that clients have tried to create here and were refused. */
  readonly refused: readonly string[]
}

/** What a broker has found at the address of a source. */
export type Probe = { readonly clusterId: string } | { readonly problem: string }
