/**
 * The store that all incarnations share. It observes every object that is created or deleted. From the bytes alone (journal entries, Delta
 * commits, lane segments) it knows what may be deleted, and it reports at once if a promise about deletion or overwriting is broken.
 */
import { CheckpointReader } from '../../storage/recovery/checkpoint-codec.ts'
import { bundleOfShard, isLive } from '../../storage/journal/cluster-state.ts'
import type { Hop } from '../../storage/journal/cluster-state.ts'
import { decodeEntry } from '../../storage/journal/entries.ts'
import { listBases } from '../../storage/journal/floor.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import { applyEntry, emptyJournalState } from '../../storage/journal/state.ts'
import { listSegments } from '../../storage/lane/listing.ts'
import { readSegmentIndex } from '../../storage/lane/segment.ts'
import type { GuardHead, SegmentRow } from '../../storage/lane/segment.ts'
import { isSkipped } from '../../storage/lane/skips.ts'
import type { SeqRange } from '../../storage/lane/skips.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { ListOptions, ObjectMeta, ObjectStore, PutOutcome } from '../../storage/objects/object-store.ts'
import { laneSegmentKey } from '../../storage/paths.ts'
import type { Clock } from '../../storage/env.ts'

/** Objects that may be overwritten. */
const hints = /\/_last_checkpoint$|^meta\/tables$|^meta\/(snapshots|bases|state)\/|^meta\/brokers\/|^quarantine\//

interface LaneBook {
  readonly name: string
  readonly incarnation: number
  readonly rows: Map<number, readonly SegmentRow[]>
  readonly guards: GuardHead[]
  readonly skips: SeqRange[]
  /** Their bodies, by seq. */
  readonly checkpoints: Map<number, Uint8Array>
  /** Virtual wall clock at which its first guard came. */
  fencedAtMs: number
}

export interface TableBook {
  readonly location: string
  version: number
  readonly txns: Map<string, number>
  /** Keys of all data files that a commit has added. */
  readonly files: Set<string>
}

export interface TopicBook {
  readonly id: string
  readonly name: string
  readonly location: string
  readonly partitions: number
  deleted: boolean
}

export class Disk implements ObjectStore {
  readonly description = 'simulated'
  readonly url = 'simulated'
  readonly endpoint = null
  readonly memory: MemoryStore
  readonly lanes = new Map<string, LaneBook>()
  readonly tables = new Map<string, TableBook>()
  readonly topics = new Map<string, TopicBook>()
  /** As of the newest entry, of which no broker may know yet. */
  journal = emptyJournalState
  /** All its states so far, by version. */
  readonly journalStates = new Map([[0, emptyJournalState]])
  /** Versions of the journal whose entries were deleted. */
  readonly trimmed = new Set<number>()
  /** Data files that another program has deleted. */
  readonly wiped = new Map<string, Uint8Array>()
  /** Objects of lanes that a broker has deleted. If one is there, a write that was delayed has brought it back. */
  readonly collected = new Set<string>()
  /** Locations of tables whose folder another program has deleted. */
  readonly #removed = new Set<string>()
  /** Locations. */
  readonly #ofDeletedTopics = new Set<string>()
  /** By the ids of all shards that there ever were. */
  readonly #topicsOfShards = new Map<string, TopicBook>()
  readonly #clock: Pick<Clock, 'now'>
  readonly #fail: (what: string) => void
  readonly #note: (line: string) => void
  readonly #count: (what: string) => void

  constructor(clock: Pick<Clock, 'now'>, fail: (what: string) => void, note: (line: string) => void, count = (_what: string): void => {}) {
    this.memory = new MemoryStore({ clock })
    this.#clock = clock
    this.#fail = fail
    this.#note = note
    this.#count = count
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.memory.get(key)
  }

  getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.memory.getRange(key, start, endExclusive)
  }

  head(key: string): Promise<ObjectMeta | null> {
    return this.memory.head(key)
  }

  list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.memory.list(prefix, options)
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    const outcome = await this.memory.putIfAbsent(key, body)
    this.#note(`create ${key} ${outcome.kind}`)
    if (outcome.kind === 'created') await this.#created(key, Buffer.concat(body))
    return outcome
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    if (!hints.test(key)) {
      const there = await this.memory.get(key)
      // A lost reply makes the same bytes come twice.
      if (there !== null && !Buffer.from(there).equals(Buffer.concat(body))) this.#fail(`P5: ${key} was overwritten with something else`)
    }
    await this.memory.put(key, body)
    this.#note(`put ${key}`)
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const key of keys) await this.#deleting(key)
    await this.memory.delete(keys)
    this.#note(`delete ${keys.join(' ')}`)
  }

  async close(): Promise<void> {}

  /**
   * Another program deletes all data files that the commits of a table name, or its whole folder. The bytes of the files stay known to the
   * checkers.
   */
  async wipe(location: string, isWhole: boolean): Promise<void> {
    for (const key of this.tables.get(location)?.files ?? []) {
      const bytes = await this.memory.get(key)
      if (bytes === null) continue
      this.wiped.set(key, bytes)
      await this.memory.delete([key])
      this.#note(`wipe ${key}`)
    }
    if (!isWhole) return
    const rest = await this.memory.list(`${location}/`, { limit: 1_000_000 })
    await this.memory.delete(rest.map(({ key }) => key))
    this.tables.delete(location)
    this.#removed.add(location)
    this.#note(`wipe ${location}`)
  }

  /** Where the table of a partition says that it ends; 0 without a transaction. */
  flushed(topicId: string, partition: number): number {
    const topic = this.topics.get(topicId)
    return (topic && this.tables.get(topic.location)?.txns.get(`bayou/${topicId}/${partition}`)) ?? 0
  }

  /** Where the lane ends by its highest fence; Infinity without one. */
  endOf(lane: LaneBook): number {
    let highest: GuardHead | null = null
    for (const guard of lane.guards) if (guard.kind === 'fence' && (highest === null || guard.seq > highest.seq)) highest = guard
    return highest?.endSeq ?? Infinity
  }

  async #created(key: string, bytes: Buffer): Promise<void> {
    const segment = /^lanes\/(\d+\/\d+)\/(\d{20})$/.exec(key)
    if (segment !== null) return this.#segment(this.#lane(segment[1]!), bytes)
    const checkpoint = /^lanes\/(\d+\/\d+)\/checkpoints\/(\d{20})$/.exec(key)
    if (checkpoint !== null) this.#lane(checkpoint[1]!).checkpoints.set(Number(checkpoint[2]), bytes.subarray(64, -4))
    else if (key.startsWith('meta/journal/')) this.#journal(Number(/\d{20}/.exec(key)![0]), bytes)
    else {
      const commit = /^(.+)\/_delta_log\/(\d{20})\.json$/.exec(key)
      if (commit !== null) await this.#commit(commit[1]!, Number(commit[2]), bytes)
    }
  }

  #segment(lane: LaneBook, bytes: Buffer): void {
    const index = readSegmentIndex(bytes)
    if (index.kind === 'segment') lane.rows.set(index.seq, index.rows)
    else {
      lane.guards.push(index)
      lane.fencedAtMs = Math.min(lane.fencedAtMs, this.#clock.now())
    }
  }

  #journal(version: number, bytes: Buffer): void {
    if (this.trimmed.has(version)) return this.#count('writes in the place of a trimmed entry')
    if (version !== this.journal.version + 1) return this.#fail(`journal entry ${version} was written after ${this.journal.version}`)
    const entry = decodeEntry(JSON.parse(bytes.toString()), version)
    for (const change of entry.changes) {
      if (change.type === 'topic-created') {
        const { id, name, location, partitions } = change.topic
        this.topics.set(id, { id, name, location, partitions, deleted: false })
      } else if (change.type === 'topic-deleted') {
        this.topics.get(change.id)!.deleted = true
        this.#ofDeletedTopics.add(this.topics.get(change.id)!.location)
      } else if (change.type === 'lane-skipped') {
        this.#lane(`${this.journal.incarnations.get(change.incarnation)!.brokerId}/${change.incarnation}`).skips.push(change)
        this.#count('skips in lanes')
      } else if (change.type === 'bundles-settled') for (const bundle of change.bundles) this.#settling(change.incarnation, bundle)
    }
    this.journal = applyEntry(this.journal, version, entry)
    this.journalStates.set(version, this.journal)
    for (const topic of this.journal.topics.values())
      for (const id of shardIdsOf(topic)) this.#topicsOfShards.set(id, this.topics.get(topic.id)!)
    this.#note(`journal ${version} ${JSON.stringify(entry.changes)}`)
  }

  /** Each of the two newest checkpoints of the leader must be enough for a recovery of the bundle. */
  #settling(incarnation: number, bundle: string): void {
    const { topics, leaders, incarnations } = this.journal
    const { epoch } = leaders.get(bundle)!
    const among = topics.has(bundle) ? [topics.get(bundle)!] : [...topics.values()]
    const ids = new Set(among.flatMap(topic => shardIdsOf(topic).filter(id => bundleOfShard(topic, id) === bundle)))
    const lane = this.#lane(`${incarnations.get(incarnation)!.brokerId}/${incarnation}`)
    for (const seq of newestTwo(lane)) {
      const checkpoint = new CheckpointReader(lane.checkpoints.get(seq)!)
      const fail = (why: string): void => this.#fail(`P5: ${bundle} was settled, and checkpoint ${seq} of lane ${lane.name} ${why}`)
      if (checkpoint.asOf < epoch) fail('is older than its arrival')
      else if (checkpoint.partitions(ids).some(({ unflushed }) => [...unflushed].some(batch => batch.leaderEpoch < epoch)))
        fail('has batches of an earlier leader')
    }
  }

  async #commit(location: string, version: number, bytes: Buffer): Promise<void> {
    let table = this.tables.get(location)
    // Where a folder was deleted, a late commit may come first; the log begins anew after it.
    const isRemoved = this.#removed.has(location)
    if (table === undefined || (isRemoved && version === 0)) {
      table = { location, version: -1, txns: new Map(), files: new Set() }
      this.tables.set(location, table)
    }
    const isDead = this.#ofDeletedTopics.has(location)
    if (version !== table.version + 1 && !isDead && !isRemoved) this.#fail(`P7: ${location} got version ${version} after ${table.version}`)
    table.version = version
    for (const line of bytes.toString().split('\n')) {
      if (line === '') continue
      const action = JSON.parse(line) as { txn?: { appId: string; version: number }; add?: { path: string } }
      if (action.txn !== undefined) {
        const before = table.txns.get(action.txn.appId) ?? -1
        if (action.txn.version <= before && !isDead)
          this.#fail(`P4: ${action.txn.appId} went from ${before} to ${action.txn.version} in version ${version}`)
        table.txns.set(action.txn.appId, action.txn.version)
      }
      if (action.add !== undefined && !isDead) {
        const key = `${location}/${decodeURIComponent(action.add.path)}`
        table.files.add(key)
        if ((await this.memory.head(key)) === null)
          this.#fail(`P7: version ${version} of ${location} adds ${action.add.path}, which is not there`)
      }
    }
  }

  async #deleting(key: string): Promise<void> {
    if (key.startsWith('lanes/')) this.collected.add(key)
    const segment = /^lanes\/(\d+\/\d+)\/(\d{20})$/.exec(key)
    if (segment !== null) return this.#deletingSegment(this.#lane(segment[1]!), Number(segment[2]))
    const checkpoint = /^lanes\/(\d+\/\d+)\/checkpoints\/(\d{20})$/.exec(key)
    if (checkpoint !== null) return this.#deletingCheckpoint(this.#lane(checkpoint[1]!), Number(checkpoint[2]))
    const transfer = /^lanes\/\d+\/(\d+)\/transfers\/(\d{20})$/.exec(key)
    if (transfer !== null && this.#hopsOf(Number(transfer[1])).some(hop => hop.transfer?.number === Number(transfer[2])))
      this.#fail(`P5: ${key} was deleted, and a hop names it`)
    if (key.startsWith('meta/journal/')) await this.#deletingEntry(Number(/\d{20}/.exec(key)![0]))
  }

  async #deletingEntry(version: number): Promise<void> {
    this.trimmed.add(version)
    this.#count('entries trimmed')
    if (version <= (this.journal.keptUpTo ?? Infinity)) this.#fail(`P5: journal entry ${version} was deleted, and earlier releases need it`)
    if (!(await listBases(this.memory)).some(({ floor }) => version < floor))
      this.#fail(`P5: journal entry ${version} was deleted, and no base has a floor above it`)
  }

  #deletingSegment(lane: LaneBook, seq: number): void {
    const guard = lane.guards.find(candidate => candidate.seq === seq)
    // A guard below the end or below a checkpoint was put where a collected segment had been, and stops nobody.
    const end = this.endOf(lane)
    if (guard !== undefined && seq >= Math.max(end, ...lane.checkpoints.keys()))
      this.#fail(`P5: the ${guard.kind} at ${seq} of lane ${lane.name} was deleted`)
    if (seq >= end || guard !== undefined || isSkipped(seq, lane.skips)) return
    if (seq >= (newestTwo(lane)[0] ?? 0) && this.#isNeeded(lane))
      this.#fail(`P5: segment ${seq} of lane ${lane.name} was deleted, and a recovery from the older checkpoint reads it`)
    for (const row of lane.rows.get(seq) ?? []) {
      const { id = row.shardId, name: topic = id, deleted = false } = this.#topicsOfShards.get(row.shardId) ?? {}
      if (deleted) continue
      const flushed = this.flushed(id, row.partition)
      if (row.lastOffset < flushed) continue
      this.#fail(
        `P5: segment ${seq} of lane ${lane.name} was deleted; it holds ${topic}/${row.partition}@${row.baseOffset}..${row.lastOffset}, the table ends at ${flushed}`,
      )
    }
  }

  /** A recovery must find a checkpoint in each lane that it reads, also if one is damaged. */
  #deletingCheckpoint(lane: LaneBook, seq: number): void {
    if (newestTwo(lane).includes(seq) && this.#isNeeded(lane))
      this.#fail(`P5: checkpoint ${seq} of lane ${lane.name} was deleted and there are no two after it`)
    lane.checkpoints.delete(seq)
  }

  #isNeeded({ incarnation }: LaneBook): boolean {
    return isLive(this.journal, incarnation) || this.#hopsOf(incarnation).length > 0
  }

  #hopsOf(incarnation: number): Hop[] {
    return [...this.journal.leaders.values()].flatMap(({ hops }) => hops.filter(hop => hop.incarnation === incarnation))
  }

  #lane(name: string): LaneBook {
    let lane = this.lanes.get(name)
    if (lane === undefined) {
      lane = {
        name,
        incarnation: Number(name.split('/')[1]),
        rows: new Map(),
        guards: [],
        skips: [],
        checkpoints: new Map(),
        fencedAtMs: Infinity,
      }
      this.lanes.set(name, lane)
    }
    return lane
  }
}

/** The seqs of the checkpoints that a lane must keep, ascending. */
export function newestTwo({ checkpoints }: LaneBook): number[] {
  return [...checkpoints.keys()].sort((a, b) => a - b).slice(-2)
}

/** What of a lane is in the store, without what delayed writes have brought back: for the check at the end. */
export async function laneObjects(disk: Disk, name: string): Promise<{ segments: number[]; guards: number[]; checkpoints: number[] }> {
  const [brokerId, incarnation] = name.split('/').map(Number) as [number, number]
  const segments: number[] = []
  const guards: number[] = []
  for await (const { seq, kind } of listSegments(disk.memory, { brokerId, incarnation }, 0))
    if (kind !== 'segment') guards.push(seq)
    else if (!disk.collected.has(laneSegmentKey(brokerId, incarnation, seq))) segments.push(seq)
  const prefix = `lanes/${name}/checkpoints/`
  const checkpoints = (await disk.memory.list(prefix))
    .filter(({ key }) => !disk.collected.has(key))
    .map(({ key }) => Number(key.slice(prefix.length)))
  return { segments, guards, checkpoints }
}
