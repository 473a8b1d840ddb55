/**
 * The features of KIP-584 and their levels. ApiVersions returns them, and some clients act on them, so only implemented features may be
 * listed. For example, listing transaction.version 2 makes producers rely on KIP-890.
 */
import { clusterLevel, rollbackLevel } from '../../../storage/journal/cluster-changes.ts'

export interface Feature {
  readonly name: string
  /** The levels that are supported. */
  readonly min: number
  readonly max: number
  /** The level in force. */
  readonly finalized: number
}

/** The level of the journal, which is the only one that an operator raises. */
export const journalFeature = 'bayou.journal.level'

export function featuresAt(journalLevel: number): readonly Feature[] {
  return [{ name: journalFeature, min: rollbackLevel, max: clusterLevel, finalized: journalLevel }, ...kafkaFeatures]
}

/**
 * Kafka 4.4 also has features for the quorum of its controllers (kraft.version) and for replicas that may become leaders
 * (eligible.leader.replicas.version). Neither exists here.
 */
const kafkaFeatures: readonly Feature[] = [
  /** 1 stands for the consumer protocol of KIP-848. */
  { name: 'group.version', min: 0, max: 1, finalized: 1 },
  /** Levels of Kafka's MetadataVersion, from 3.3-IV3 to 4.4-IV2. */
  { name: 'metadata.version', min: 7, max: 33, finalized: 33 },
  /** 1 stands for the share groups of KIP-932, 2 for their dead-letter topics (KIP-1191). */
  { name: 'share.version', min: 0, max: 2, finalized: 2 },
  /** 1 stands for the streams groups of KIP-1071. */
  { name: 'streams.version', min: 0, max: 1, finalized: 1 },
  /**
   * 2 stands for the transactions of KIP-890: each end of a transaction raises the epoch, and a write adds its partition to the
   * transaction.
   */
  { name: 'transaction.version', min: 0, max: 2, finalized: 2 },
]
