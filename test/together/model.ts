/**
 * The model: what each topic was sent, and which records the rules allow to leave. Brokers delete when they get to it, so for each record the
 * model knows whether it must be there, may be there, or must not be there. It is plain data, and shares no code with the product.
 */
import type { Fields, Kind } from './messages.ts'

export type Configs = Readonly<Record<string, string>>

/** Why a record may be missing in the table. `superseded` and `tombstone` are compaction, which consumers see too. */
export type Leave = 'retention' | 'superseded' | 'tombstone'

export interface Sent {
  /** Differs in all records, and so identifies one, also in a restored topic. */
  readonly timestamp: number
  readonly partition: number
  /** Null for an appended row that no consumer has got yet. */
  offset: number | null
  readonly person: string
  /** Base64. */
  readonly key: string | null
  readonly value: string | null
  /** Null if it deletes its key: a tombstone, or a delete of Debezium. */
  readonly fields: Fields | null
  /** The same for the records of a transaction. */
  readonly transaction: number | null
  /** A backup or a forced promotion may or may not have it. The next check finds out. */
  isDoubtful: boolean
  /** It is doubtful because a backup ran, which has all of its transaction or nothing. */
  isOutsideBackup?: boolean
  /** It is a doubtful tombstone because a restore has repeated its erasure, which must leave it if an older row of its key stays. */
  mayBeSpared?: boolean
  /** The log start may have passed it. */
  mayBeHidden: boolean
  mayLeave: Leave[]
  /** Why it must not be there. After `left`, it was allowed to leave, and a check has seen that it has. */
  gone: 'erased' | 'deleted by another program' | 'left' | null
  /** The current-state table has had its turn to take it in. */
  isUpserted: boolean
}

export interface Derived {
  readonly name: string
  /** The derived topic that it reads, which may be purged; null if it reads the root. */
  readonly parent: string | null
  /** The names of the derived topics above it. */
  readonly ancestors: readonly string[]
  /** When its creation was answered. */
  createdMs: number
  query: string
  readonly isCompacted: boolean
  /** The identities of the topics that have been the root of its tree. */
  readonly roots: number[]
  /** Its query and its root have never changed, so it has one row for each record that the query passes. */
  isWhole: boolean
  /** Null unless it is deleted and kept. */
  deletedMs: number | null
  /** The erasures that were requested in it. */
  readonly erasures: Request[]
  /** Set if it was restored alone, and so has no query. `misses`: the earlier erasures of which the restore has said that it may miss rows. */
  readonly restored?: { readonly from: string; readonly atMs: number; readonly misses: 'all' | 'after a loss' | 'none' }
}

/** An erasure that has begun. */
export interface Request {
  readonly id: string
  /** The name of its topic at that time. */
  readonly topic: string
  readonly atMs: number
  /** The timestamps of its records. */
  readonly records: ReadonlySet<number>
  /** Some of these could have left the topic before. */
  readonly followsLoss: boolean
}

export interface Topic {
  /** Stays the same through renames and restores of its cluster. */
  readonly identity: number
  /** The identity of the topic that was created by a client, and from whose backups this one descends. */
  readonly family: number
  readonly kind: Kind
  name: string
  /** The newest version of its schema. */
  version: number
  partitions: number
  configs: Configs
  /** Configs that were replaced, and until when a broker may still act on them. */
  former: { readonly configs: Configs; readonly untilMs: number }[]
  /** When the last change of its format was answered; Infinity until then. In a backup, it is set only if the two have overlapped. */
  formatChangedMs?: number
  /** In the order of their timestamps. Aborted ones are left out. */
  records: Sent[]
  /** By partition: what the log start has reached at least. */
  starts: number[]
  /** By partition: where DeleteRecords has put it. */
  trims: number[]
  /** By partition: the offsets that the group may have; -1 for none. */
  committed: number[][]
  /** Null unless it is deleted and kept. */
  deletion: { readonly id: string; readonly atMs: number } | null
  /** Null unless it is a mirror. `configs`: those of its source. */
  link: { readonly name: string; readonly configs: Configs; isPaused: boolean } | null
  /** The topics that descend from it, each behind its source. */
  derived: readonly Derived[]
  /** Records could leave that its current-state table had not taken in, or the table was switched off. */
  currentMayDiffer: boolean
}

export function newTopic(identity: number, name: string, kind: Kind, partitions: number, configs: Configs): Topic {
  const empty = {
    former: [],
    records: [],
    starts: [],
    trims: [],
    committed: [],
    deletion: null,
    link: null,
    derived: [],
    currentMayDiffer: false,
  }
  return { identity, family: identity, name, kind, version: 1, partitions, configs, ...empty }
}

/** For so long a row stays in the table of its topic if the current-state table has not taken it in. */
const UPSERT_WAIT_MS = 86_400_000

export function hasCurrentTable({ configs }: Pick<Topic, 'configs'>): boolean {
  return configs['bayou.current.table'] === 'true'
}

/** Notes all that may have happened to the records by now. To be called before each change of a topic, and before each comparison. */
export function age(topic: Topic, nowMs: number): void {
  for (const { configs, untilMs } of [...topic.former, { configs: topic.configs, untilMs: nowMs }]) {
    const atMs = Math.min(nowMs, untilMs)
    const records = topic.records.filter(({ timestamp, gone }) => timestamp <= atMs && gone !== 'left')
    const policy = configs['cleanup.policy']!.split(',')
    const isOlder = ({ timestamp }: Sent, config: string): boolean =>
      configs[config] !== '-1' && atMs - timestamp >= Number(configs[config] ?? 0)
    for (const [at, record] of records.entries()) {
      if (policy.includes('delete') && isOlder(record, 'retention.ms')) record.mayBeHidden = true
      const isAwaited = hasCurrentTable({ configs }) && hasCurrentTable(topic) && atMs - record.timestamp < UPSERT_WAIT_MS
      const allow = (leave: Leave): void => {
        if (!record.mayLeave.includes(leave)) record.mayLeave.push(leave)
        if (!record.isUpserted && !isAwaited && leave !== 'superseded') topic.currentMayDiffer = true
      }
      if (record.mayBeHidden && isOlder(record, 'bayou.table.retention.ms')) allow('retention')
      if (!policy.includes('compact') || record.key === null || isHistory(topic, record)) continue
      const isReplacedBy = (later: Sent): boolean => later.key === record.key && later.partition === record.partition
      if (records.slice(at + 1).some(isReplacedBy)) allow('superseded')
      if (record.value === null && isOlder(record, 'delete.retention.ms')) allow('tombstone')
    }
  }
  topic.former = topic.former.filter(({ untilMs }) => untilMs > nowMs)
}

/** Whether the log start is known to have passed a record. Compaction leaves such rows alone. */
export function isHistory({ starts }: Topic, { partition, offset }: Sent): boolean {
  return offset !== null && offset < (starts[partition] ?? 0)
}

/** Null removes a config. */
export function configure(topic: Topic, changes: Readonly<Record<string, string | null>>, nowMs: number, lagMs: number): void {
  age(topic, nowMs)
  const configs = Object.fromEntries(Object.entries({ ...topic.configs, ...changes }).filter(([, value]) => value !== null)) as Configs
  topic.former.push({ configs: topic.configs, untilMs: nowMs + lagMs })
  topic.configs = configs
  if (hasCurrentTable(topic)) return
  // It may be built again from what the topic has.
  for (const record of topic.records) record.isUpserted = false
  if (topic.records.some(({ gone }) => gone !== null && gone !== 'erased')) topic.currentMayDiffer = true
}

export function trim(topic: Topic, partition: number, before: number, nowMs: number): void {
  age(topic, nowMs)
  topic.trims[partition] = Math.max(topic.trims[partition] ?? 0, before)
  topic.starts[partition] = Math.max(topic.starts[partition] ?? 0, before)
  for (const record of topic.records) if (record.partition === partition && (record.offset ?? -1) < before) record.mayBeHidden = true
}

export function markUpserted(topic: Topic): void {
  if (!hasCurrentTable(topic) || topic.link?.isPaused === true) return
  for (const record of topic.records) if (record.gone !== 'deleted by another program') record.isUpserted = true
}

/** The records of each key, the last one first. */
export function historiesOf({ records }: Topic): Sent[][] {
  const keyed = records.filter(({ key }) => key !== null)
  const byKey = Map.groupBy(keyed.toReversed(), ({ person }) => person)
  return [...byKey.values()]
}
