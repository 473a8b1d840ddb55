/**
 * The recent lag of a group in one topic, and whether it is catching up. The lag rises between commits even while the group gains, so the
 * rate of consumption is measured from commit to commit. Times are Unix milliseconds.
 */
import type { LagTrend } from '../contract/groups.ts'

export const SAMPLE_EVERY_MS = 15_000
export const HISTORY_MS = 1_800_000
/** The least time that a rate covers, once the history is that long. */
const RATE_MS = 60_000
/** A shorter time gives no rate. */
const RATE_MS_MIN = 10_000
/** Rates that differ by less than this share count as equal. */
const TOLERANCE = 0.05

export interface Reading {
  readonly atMs: number
  readonly records: number
  /** Offsets since the first reading. */
  readonly consumed: number
  readonly arrived: number
  /** When an offset last moved. */
  readonly movedMs: number
  /** Whether the group has records to read, and a consumer that may be reading them. */
  readonly isWorking: boolean
}

interface Sample extends Pick<Reading, 'atMs' | 'records' | 'consumed' | 'arrived'> {
  /** Since when the group has worked on the records of its next commit. */
  readonly sinceMs: number
}

/** Offsets per second; null while the history is too short, or has no commit of a group that is at work. */
export type Rates = Pick<LagTrend, 'consumedPerSecond' | 'arrivedPerSecond'>

export class LagHistory {
  /** The first sample of each step, oldest first, and then the latest one. */
  #samples: Sample[] = []

  get points(): { time: number; lag: number }[] {
    return this.#samples.map(({ atMs, records }) => ({ time: atMs, lag: records }))
  }

  /** A group that has been idle for the whole time keeps only what its rates need. */
  add({ atMs, records, consumed, arrived, movedMs, isWorking }: Reading, isIdle: boolean): void {
    const samples = this.#samples.filter(one => one.atMs <= atMs && atMs - one.atMs <= (isIdle ? 2 * RATE_MS : HISTORY_MS))
    const [before, last] = [samples.at(-2), samples.at(-1)]
    const hasMoved = last !== undefined && consumed > last.consumed
    const sinceMs = hasMoved ? movedMs : isWorking ? (last?.sinceMs ?? Math.max(movedMs, atMs - SAMPLE_EVERY_MS / 2)) : atMs
    if (before !== undefined && stepOf(before) === stepOf(last!)) samples.pop()
    samples.push({ atMs, records, consumed, arrived, sinceMs })
    this.#samples = samples
  }

  /** `isHalted`: the group is known to read nothing. */
  rates(isHalted: boolean): Rates {
    const samples = this.#samples
    const [first, last] = [samples[0]!, samples.at(-1)!]
    const before = (ms: number): Sample => samples.findLast(({ atMs }) => atMs <= ms - RATE_MS) ?? first
    const perSecond = (count: number, ms: number): number | null => (ms < RATE_MS_MIN ? null : (1000 * count) / ms)
    const earlier = before(last.atMs)
    const arrivedPerSecond = perSecond(last.arrived - earlier.arrived, last.atMs - earlier.atMs)
    if (isHalted) return { arrivedPerSecond, consumedPerSecond: 0 }
    if (last.consumed === first.consumed && last.sinceMs < last.atMs) return { arrivedPerSecond, consumedPerSecond: null }
    // If the next commit takes much longer than the earlier ones did, the time without it counts too.
    const longestMs = samples.reduce((ms, one, at) => Math.max(ms, one.sinceMs - (samples[at - 1] ?? one).sinceMs), RATE_MS)
    const endMs = last.atMs - last.sinceMs > 2 * longestMs ? last.atMs : last.sinceMs
    const from = before(endMs)
    return { arrivedPerSecond, consumedPerSecond: perSecond(last.consumed - from.consumed, endMs - from.sinceMs) }
  }
}

const stepOf = ({ atMs }: Sample): number => Math.floor(atMs / SAMPLE_EVERY_MS)

/** The trend of a group over some of its topics. */
export function trendOf(topics: readonly (Rates & { readonly records: number })[]): LagTrend {
  const sum = (key: keyof Rates): number | null =>
    topics.some(one => one[key] === null) ? null : topics.reduce((total, one) => total + one[key]!, 0)
  const records = topics.reduce((total, one) => total + one.records, 0)
  const [consumed, arrived] = [sum('consumedPerSecond'), sum('arrivedPerSecond')]
  const trend = { consumedPerSecond: consumed, arrivedPerSecond: arrived, secondsToCatchUp: null }
  if (records === 0) return { ...trend, direction: 'keeping-up' }
  if (consumed === null || arrived === null) return { ...trend, direction: null }
  // So many records arrive between the commits of a healthy consumer.
  if (consumed > 0 && records <= (arrived * SAMPLE_EVERY_MS) / 1000) return { ...trend, direction: 'keeping-up' }
  const gain = consumed - arrived
  if (Math.abs(gain) <= TOLERANCE * arrived) return { ...trend, direction: 'steady' }
  return gain > 0 ? { ...trend, direction: 'catching-up', secondsToCatchUp: records / gain } : { ...trend, direction: 'falling-behind' }
}
