/** The recovery of the model, and what must hold in each of its states. */
import { isLive, noLeader } from '../../storage/journal/cluster-state.ts'
import type { Hop } from '../../storage/journal/cluster-state.ts'
import { endOfSkips, isSkipped } from '../../storage/lane/skips.ts'
import type { SeqRange } from '../../storage/lane/skips.ts'
import { brokerOf } from './state.ts'
import type { Batch, Broker, Log, State } from './state.ts'

export class Violation extends Error {}

export function skipsIn({ journal }: State, incarnation: number): readonly SeqRange[] {
  return journal.incarnations.get(incarnation)?.skips ?? []
}

/** As `storage/lane/fence.ts` finds it: the first free number after the newest checkpoint and the last skip. */
export function endOfLane({ segments, locked, checkpoints, fenceSeq }: Broker, skips: readonly SeqRange[]): number {
  const fromSeq = Math.max(checkpoints.at(-1)?.seq ?? 0, endOfSkips(skips))
  return fenceSeq ?? locked.find(seq => seq >= fromSeq) ?? segments.length
}

/** As `storage/recovery/recovery.ts` does it. Bit i of `damaged` is set if the newest checkpoint in the lane of hop i cannot be read. */
export function recover(state: State, bundle: string, hops: readonly Hop[], damaged = 0): Omit<Log, 'epoch'> {
  let base: Log | undefined
  const tail: (Batch | null)[] = []
  for (let at = hops.length - 1; at >= 0; at--) {
    const { incarnation, epoch, transfer } = hops[at]!
    const broker = brokerOf(state, incarnation)
    const { transfers, checkpoints, segments } = broker
    if (transfer !== undefined) {
      base = (transfers[transfer.number] ?? fail(`P5: transfer ${transfer.number} of lane ${incarnation} is gone`))[bundle]
      break
    }
    const checkpoint = checkpoints.at(damaged & (1 << at) ? 0 : -1) ?? fail(`P5: lane ${incarnation} has no checkpoint`)
    const skips = skipsIn(state, incarnation)
    const endSeq = endOfLane(broker, skips)
    tail.unshift(...segments.filter((_, seq) => seq >= checkpoint.seq && seq < endSeq && !isSkipped(seq, skips)))
    if (at > 0 && checkpoint.asOf < epoch) continue
    base = checkpoint.logs[bundle]
    break
  }
  let { end, unflushed } = base ?? { end: 0, unflushed: [] }
  for (const batch of tail) {
    if (batch === null) fail('P5: a segment after a checkpoint is gone')
    if (batch.bundle !== bundle || batch.offset < end) continue
    if (batch.offset > end) fail(`P2: ${bundle}@${batch.offset} follows ${end - 1}`)
    unflushed = [...unflushed, batch]
    end++
  }
  const isPlanned = hops.at(-1)?.transfer !== undefined
  return { end, unflushed: isPlanned ? unflushed : unflushed.filter(({ offset }) => offset >= state.tables[bundle]!.length) }
}

/** If any leader were fenced now, its successor would find every acknowledged record, whichever newest checkpoints were damaged. */
export function checkSafe(state: State): void {
  const { journal, tables, acknowledged } = state
  for (const [bundle, { leader, epoch, hops }] of journal.leaders) {
    if (hops.some(hop => !journal.incarnations.has(hop.incarnation))) fail(`P5: a hop of ${bundle} names a retired lane`)
    if (leader === noLeader || !isLive(journal, leader)) fail(`${bundle} has no live leader`)
    const all = journal.incarnations.get(leader)!.status === 'starting' ? hops : [...hops, { incarnation: leader, epoch }]
    const table = tables[bundle]!
    for (let damaged = 0; damaged < 1 << all.length; damaged++) {
      const { end, unflushed } = recover(state, bundle, all, damaged)
      const inLanes = unflushed.filter(({ offset }) => offset >= table.length)
      const log = [...table, ...inLanes]
      for (const batch of acknowledged)
        if (batch.bundle === bundle && log[batch.offset] !== batch) fail(`P1: ${bundle}@${batch.offset} of lane ${batch.lane} is lost`)
      if (log.length !== end) fail(`P2: ${bundle} has ${log.length} records and ends at ${end}`)
      if (log.some((batch, i) => i > 0 && batch.epoch < log[i - 1]!.epoch)) fail(`P3: the epochs of ${bundle} fall`)
      for (const { lane, seq } of inLanes)
        if (brokerOf(state, lane).segments[seq] === null) fail(`P5: segment ${seq} of lane ${lane} is gone`)
    }
  }
}

/** For a state without a next step: everything is served, flushed, settled and retired. */
export function checkAtRest(state: State): void {
  const { journal, brokers } = state
  for (const [bundle, { leader, hops }] of journal.leaders) {
    const { memory, sealed } = brokerOf(state, leader)
    if (sealed.length > 0 || memory.logs[bundle]?.end !== state.tables[bundle]!.length)
      fail(`liveness: ${bundle} is not served and flushed`)
    if (hops.length > 0) fail(`liveness: ${bundle} is not settled`)
  }
  for (const { incarnation, status } of journal.incarnations.values())
    if (status !== 'serving') fail(`liveness: ${incarnation} is ${status}`)
  if (brokers.some(({ incarnation, transfers }) => isLive(journal, incarnation) && transfers.some(logs => logs !== null)))
    fail('liveness: a transfer is left')
}

function fail(what: string): never {
  throw new Violation(what)
}
