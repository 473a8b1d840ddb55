/**
 * The protocol of docs/internals/CLUSTER.md as steps, between any two of which a broker may pause or die. Brokers propose changes also if they are
 * fenced: the real fold decides. Segments are deleted as early as the rules allow, which is the worst case.
 */
import { isLive, openHops } from '../../storage/journal/cluster-state.ts'
import type { JournalChange } from '../../storage/journal/entries.ts'
import { isSkipped } from '../../storage/lane/skips.ts'
import type { PlantedFault } from './faults.ts'
import { endOfLane, recover, skipsIn } from './invariants.ts'
import { appended, brokerOf, newBroker, started } from './state.ts'
import type { Broker, Checkpoint, Log, Logs, State } from './state.ts'

export type ModelStep = readonly [what: string, next: State]

export function stepsOf(state: State, fault: PlantedFault | null): ModelStep[] {
  return state.brokers.flatMap(broker => new BrokerSteps(state, broker, fault).all())
}

/** What one broker can do next, and what can be done to it. */
class BrokerSteps {
  readonly #state: State
  readonly #broker: Broker
  readonly #fault: PlantedFault | null
  readonly #steps: ModelStep[] = []

  constructor(state: State, broker: Broker, fault: PlantedFault | null) {
    this.#state = state
    this.#broker = broker
    this.#fault = fault
  }

  all(): ModelStep[] {
    const { incarnation, memory, checkpoints } = this.#broker
    const isArriving = this.#takeOver()
    const status = this.#state.journal.incarnations.get(incarnation)?.status
    if (status === 'starting' && !isArriving) this.#propose({ type: 'incarnation-serving', incarnation }, { checkpoints: [memory] })
    for (const [bundle, log] of Object.entries(memory.logs)) this.#flush(bundle, log)
    if (checkpoints.length > 0) {
      this.#write()
      this.#land()
      this.#skip()
      this.#checkpoint()
      this.#seal()
      this.#move()
      this.#settle()
      this.#deleteTransfers()
    }
    this.#acknowledge()
    if (isLive(this.#state.journal, incarnation)) this.#beReplaced()
    else if (status !== undefined) this.#beRetired()
    return this.#steps
  }

  /** Any number of segments may be durable without the broker knowing it. */
  #write(): void {
    const { incarnation: lane, segments, locked, fenceSeq, skipping, memory, sealed } = this.#broker
    const { recordsLeft, locksLeft } = this.#state
    if (fenceSeq !== null || skipping !== null || recordsLeft === 0) return
    for (const [bundle, { epoch, end }] of Object.entries(memory.logs)) {
      if (sealed.includes(bundle)) continue
      const batch = { bundle, offset: end + this.#pending(bundle), epoch, lane, seq: segments.length }
      const [what, own, rest] = [`writes ${bundle}@${batch.offset}`, { segments: [...segments, batch] }, { recordsLeft: recordsLeft - 1 }]
      this.#add(what, own, rest)
      if (locksLeft > 0)
        this.#add(`${what} to a locked key`, { ...own, locked: [...locked, batch.seq] }, { ...rest, locksLeft: locksLeft - 1 })
    }
  }

  /** A lock ends, and the write that has waited for it lands, also if it was skipped long ago. */
  #land(): void {
    const { locked, fenceSeq } = this.#broker
    for (const seq of locked) if (seq !== fenceSeq) this.#add(`has segment ${seq} land`, { locked: locked.filter(other => other !== seq) })
  }

  /** As `LaneWriter.skip`. The skipped records may be written again, like any others. */
  #skip(): void {
    const { incarnation, segments, locked, skipping, memory } = this.#broker
    const state = this.#state
    if (skipping === null) {
      if (locked.includes(memory.seq)) this.#add('begins a skip', { skipping: { fromSeq: memory.seq, toSeq: segments.length } })
      return
    }
    const { fromSeq, toSeq } = skipping
    this.#propose({ type: 'lane-skipped', incarnation, fromSeq, toSeq })
    const isRecorded = isSkipped(fromSeq, skipsIn(state, incarnation))
    if (isRecorded || this.#fault === 'segments are written again before the journal has their skip')
      this.#add(
        'ends its skip',
        { skipping: null, memory: { ...memory, seq: toSeq } },
        { recordsLeft: state.recordsLeft + toSeq - fromSeq },
      )
  }

  #acknowledge(): void {
    const { segments, locked, skipping, memory } = this.#broker
    if (locked.includes(memory.seq)) return
    if (skipping !== null && this.#fault !== 'segments are acknowledged while their skip is being recorded') return
    const batch = segments[memory.seq]
    const log = batch && memory.logs[batch.bundle]
    if (!batch || !log) return
    const logs = { ...memory.logs, [batch.bundle]: { ...log, end: log.end + 1, unflushed: [...log.unflushed, batch] } }
    const acknowledged = [...this.#state.acknowledged, batch].sort((a, b) => a.lane - b.lane || a.seq - b.seq)
    this.#add(`acknowledges ${batch.bundle}@${batch.offset}`, { memory: { ...memory, seq: memory.seq + 1, logs } }, { acknowledged })
  }

  /** The `txn` action lets a commit count only if the table ends at its first offset. */
  #flush(bundle: string, log: Log): void {
    const { memory } = this.#broker
    const { tables } = this.#state
    const [batch, ...unflushed] = log.unflushed
    if (batch === undefined) return
    const rows = tables[bundle]!
    this.#add(
      `flushes ${bundle}@${batch.offset}`,
      { memory: { ...memory, logs: { ...memory.logs, [bundle]: { ...log, unflushed } } } },
      batch.offset === rows.length ? { tables: { ...tables, [bundle]: [...rows, batch] } } : {},
    )
  }

  #checkpoint(): void {
    const { memory, checkpoints, fenceSeq, transfers } = this.#broker
    const newest = checkpoints.at(-1)!
    // A checkpoint needs a seq of its own. The empty segment that provides it is left out here, but it cannot pass a fence.
    if (fenceSeq !== null && newest.seq === memory.seq) return
    const claims = this.#fault === 'a checkpoint claims bundles that have not arrived'
    const next = claims ? { ...memory, asOf: this.#state.journal.version } : memory
    if (checkpoints.some(kept => kept !== next)) this.#add('writes a checkpoint', this.#collected([newest, next], transfers))
  }

  #collected(checkpoints: readonly Checkpoint[], transfers: Broker['transfers']): Partial<Broker> {
    const held = this.#fault === 'the old leader collects the segments of a transfer' ? [] : transfers
    const needed = [checkpoints.at(-1)!.logs, ...held].flatMap(logs => Object.values(logs ?? {}).flatMap(log => log.unflushed))
    const segments = this.#broker.segments.map((batch, seq) => (seq >= checkpoints[0]!.seq || needed.includes(batch!) ? batch : null))
    return { checkpoints, transfers, segments }
  }

  #seal(): void {
    const { memory, transfers } = this.#broker
    const { changesLeft } = this.#state
    if (changesLeft === 0 || this.#broker.sealed.length > 0) return
    const waits = this.#fault !== 'a transfer does not wait for accepted batches'
    const ready = Object.keys(memory.logs).filter(bundle => !waits || this.#pending(bundle) === 0)
    for (const sealed of [...ready.map(bundle => [bundle]), ...(ready.length > 1 ? [ready] : [])]) {
      const logs = this.#fault === 'a transfer lacks the state of its bundles' ? {} : only(memory.logs, bundle => sealed.includes(bundle))
      this.#add(`writes a transfer of ${sealed.join()}`, { sealed, transfers: [...transfers, logs] }, { changesLeft: changesLeft - 1 })
    }
  }

  #move(): void {
    const { incarnation: from, sealed: bundles, memory, transfers } = this.#broker
    if (bundles.length === 0) return
    const transfer = { number: transfers.length - 1, endSeq: 0 }
    const after = { sealed: [], memory: { ...memory, logs: only(memory.logs, bundle => !bundles.includes(bundle)) } }
    for (const { incarnation: to } of this.#state.brokers) this.#propose({ type: 'bundles-moved', from, to, bundles, transfer }, after)
  }

  /** Returns whether bundles are arriving. */
  #takeOver(): boolean {
    const state = this.#state
    const { incarnation, memory } = this.#broker
    const arriving = [...state.journal.leaders].filter(([bundle, { leader }]) => leader === incarnation && !(bundle in memory.logs))
    if (arriving.length === 0) return false
    const lanes = arriving.flatMap(([, { hops }]) => hops.filter(hop => hop.transfer === undefined))
    if (this.#fault !== 'a successor does not fence' && lanes.some(hop => brokerOf(state, hop.incarnation).fenceSeq === null)) return true
    const logs = { ...memory.logs }
    for (const [bundle, { epoch, hops }] of arriving) logs[bundle] = { epoch, ...recover(state, bundle, hops) }
    const asOf = Math.max(memory.asOf, ...arriving.map(([, { epoch }]) => epoch))
    this.#add(`recovers ${arriving.map(([bundle]) => bundle).join()}`, { memory: { ...memory, asOf, logs } })
    return true
  }

  #settle(): void {
    const { incarnation, memory, checkpoints } = this.#broker
    const kept = this.#fault === 'settled when one checkpoint has the bundle, not both' ? checkpoints.slice(-1) : checkpoints
    const mayRefer = this.#fault === 'settled while a checkpoint refers to another lane'
    for (const [bundle, { epoch }] of Object.entries(memory.logs)) {
      const isEnough = ({ logs: { [bundle]: log } }: Checkpoint): boolean =>
        log?.epoch === epoch && (mayRefer || log.unflushed.every(batch => batch.epoch === epoch))
      if (this.#state.journal.leaders.get(bundle)!.hops.length > 0 && kept.every(isEnough))
        this.#propose({ type: 'bundles-settled', incarnation, bundles: [bundle] })
    }
  }

  #deleteTransfers(): void {
    const { transfers, sealed, checkpoints } = this.#broker
    for (const [number, logs] of transfers.entries()) {
      if (logs === null || (sealed.length > 0 && number === transfers.length - 1)) continue
      if (!this.#isNamed('a transfer is deleted before its bundles are settled', number))
        this.#add(`deletes transfer ${number}`, this.#collected(checkpoints, transfers.with(number, null)))
    }
  }

  /** Another broker finds it silent, rightly or not, or one starts with its id. */
  #beReplaced(): void {
    const { journal, brokers } = this.#state
    const { incarnation } = this.#broker
    const changesLeft = this.#state.changesLeft - 1
    if (changesLeft < 0) return
    for (const { incarnation: by } of brokers.filter(other => other !== this.#broker))
      for (const to of [[], [by]]) this.#propose({ type: 'incarnation-fenced', incarnation, by, why: 'silent', to }, {}, { changesLeft })
    const { brokerId } = journal.incarnations.get(incarnation)!
    this.#propose(started(brokerId), {}, { changesLeft, brokers: [...brokers, newBroker(journal.version + 1)] })
  }

  #beRetired(): void {
    const { incarnation, fenceSeq, segments } = this.#broker
    const skips = this.#fault === 'the search for the end of a lane begins before its last skip' ? [] : skipsIn(this.#state, incarnation)
    if (fenceSeq === null) return this.#add('gets a fence in its lane', { fenceSeq: endOfLane(this.#broker, skips) })
    if (this.#isNamed('a lane is emptied before its bundles are settled')) return
    const journal = appended(this.#state.journal, { type: 'incarnation-retired', incarnation }) ?? this.#state.journal
    this.#add('has its lane emptied and retired', { segments: segments.map(() => null), checkpoints: [], transfers: [] }, { journal })
  }

  /** Whether a hop names the lane, or one of its transfers. With the fault, hops count only until all leaders serve. */
  #isNamed(fault: PlantedFault, transfer?: number): boolean {
    const state = this.#state
    if (this.#fault === fault && [...state.journal.leaders].every(([bundle, { leader }]) => bundle in brokerOf(state, leader).memory.logs))
      return false
    const hops = openHops(state.journal).filter(hop => hop.incarnation === this.#broker.incarnation)
    return hops.some(hop => transfer === undefined || hop.transfer?.number === transfer)
  }

  #pending(bundle: string): number {
    const { segments, memory } = this.#broker
    return segments.slice(memory.seq).filter(batch => batch?.bundle === bundle).length
  }

  #propose(change: JournalChange, own: Partial<Broker> = {}, rest: Partial<State> = {}): void {
    const journal = appended(this.#state.journal, change)
    if (journal !== null) this.#add(JSON.stringify(change), own, { ...rest, journal })
  }

  #add(what: string, own: Partial<Broker>, rest: Partial<State> = {}): void {
    const brokers = this.#state.brokers.map(broker => (broker === this.#broker ? { ...broker, ...own } : broker))
    this.#steps.push([`${this.#broker.incarnation}: ${what}`, { ...this.#state, brokers, ...rest }])
  }
}

function only(logs: Logs, isWanted: (bundle: string) => boolean): Logs {
  return Object.fromEntries(Object.entries(logs).filter(([bundle]) => isWanted(bundle)))
}
