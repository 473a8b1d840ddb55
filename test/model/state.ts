/** The state of the model of a cluster: the real journal, and lanes, brokers and tables reduced to what decides where a record is. */
import { leadersLevel, internalBundle, skipsLevel } from '../../storage/journal/cluster-changes.ts'
import { encodeCluster } from '../../storage/journal/cluster-state.ts'
import type { JournalChange } from '../../storage/journal/entries.ts'
import { raisesTo } from '../../storage/journal/levels.ts'
import { emptyJournalState, JournalFold } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { SeqRange } from '../../storage/lane/skips.ts'

/** Bounds of a search. */
export interface Scope {
  readonly brokers: number
  readonly bundles: 1 | 2
  readonly records: number
  /** Moves, fences and restarts together. */
  readonly changes: number
  /** Segments whose key the store locks. Default 0. */
  readonly locks?: number
}

/** One record. Its place in a lane identifies it. */
export interface Batch {
  readonly bundle: string
  readonly offset: number
  readonly epoch: number
  readonly lane: number
  readonly seq: number
}

/** The durable part of the only partition of a bundle. */
export interface Log {
  readonly epoch: number
  readonly end: number
  readonly unflushed: readonly Batch[]
}

/** By bundle. */
export type Logs = Readonly<Record<string, Log>>

export interface Checkpoint {
  readonly seq: number
  readonly asOf: number
  readonly logs: Logs
}

/** An incarnation with its lane. It never learns that it is fenced; a dead or paused one is one that takes no step. */
export interface Broker {
  readonly incarnation: number
  /** In the store; null stands for a deleted object. */
  readonly segments: readonly (Batch | null)[]
  readonly checkpoints: readonly Checkpoint[]
  readonly transfers: readonly (Logs | null)[]
  /** The segments whose write waits for a lock. They are not in the store yet, and may land at any time. */
  readonly locked: readonly number[]
  readonly fenceSeq: number | null
  /** In memory: the skip whose outcome the broker does not know yet. */
  readonly skipping: SeqRange | null
  /** In memory: what the next checkpoint would have. `seq` is the first segment that is not known to be durable. */
  readonly memory: Checkpoint
  /** The bundles of the newest transfer until the journal has their move. */
  readonly sealed: readonly string[]
}

export interface State {
  readonly journal: JournalState
  readonly brokers: readonly Broker[]
  readonly tables: Readonly<Record<string, readonly Batch[]>>
  readonly acknowledged: readonly Batch[]
  readonly recordsLeft: number
  readonly changesLeft: number
  readonly locksLeft: number
}

/** The first broker leads all bundles, and its checkpoint is older than they are. */
export function initialState(scope: Scope): State {
  const { records: recordsLeft, changes: changesLeft, locks: locksLeft = 0 } = scope
  let journal = emptyJournalState
  for (const raise of raisesTo(journal, locksLeft > 0 ? skipsLevel : leadersLevel)) journal = appended(journal, raise)!
  const brokers: Broker[] = []
  for (let brokerId = 1; brokerId <= scope.brokers; brokerId++) {
    journal = appended(journal, started(brokerId))!
    const broker = newBroker(journal.version)
    brokers.push({ ...broker, checkpoints: [broker.memory] })
    journal = appended(journal, { type: 'incarnation-serving', incarnation: broker.incarnation })!
  }
  const topic = { id: 'topic', name: 'topic', location: 'topic', partitions: 1, configs: {}, createdMs: 0, internal: false }
  if (scope.bundles === 2) journal = appended(journal, { type: 'topic-created', topic })!
  const tables = { [internalBundle]: [], [topic.id]: [] }
  return { journal, brokers, tables, acknowledged: [], recordsLeft, changesLeft, locksLeft }
}

export function newBroker(incarnation: number): Broker {
  const memory = { seq: 0, asOf: incarnation, logs: {} }
  return { incarnation, segments: [], checkpoints: [], transfers: [], locked: [], fenceSeq: null, skipping: null, memory, sealed: [] }
}

export function started(brokerId: number): JournalChange {
  return { type: 'incarnation-started', brokerId, host: {}, level: skipsLevel }
}

/** The journal after one more entry; null if the fold says that the change is void. */
export function appended(journal: JournalState, change: JournalChange): JournalState | null {
  const fold = new JournalFold(journal)
  const version = journal.version + 1
  return fold.change(version, 0, change) ? { ...fold.seal(), version } : null
}

export function brokerOf({ brokers }: State, incarnation: number): Broker {
  return brokers.find(broker => broker.incarnation === incarnation)!
}

/** Returns a function that gives equal states the same short key. Steps share the parts that they do not change. */
export function stateKeys(): (state: State) => string {
  const byText = new Map<string, number>()
  const byObject = new WeakMap<object, number>()
  const numberOf = <T extends object>(part: T, plain: (part: T) => unknown = same => same): number => {
    if (!byObject.has(part)) {
      const text = JSON.stringify(plain(part))
      if (!byText.has(text)) byText.set(text, byText.size)
      byObject.set(part, byText.get(text)!)
    }
    return byObject.get(part)!
  }
  // The version is left out: it matters only that later epochs are greater.
  return ({ journal, brokers, tables, acknowledged, recordsLeft, changesLeft, locksLeft }) =>
    [
      numberOf(journal, encodeCluster),
      numberOf(tables),
      numberOf(acknowledged),
      recordsLeft,
      changesLeft,
      locksLeft,
      ...brokers.map(broker => numberOf(broker)),
    ].join()
}
