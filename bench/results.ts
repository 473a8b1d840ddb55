/** The JSON file of a run: every repeat of every case, the machine, and the limits of the stores. */
import type { Column, Theme } from './cases/case.ts'
import type { Numbers, Spread } from './stats.ts'
import { spreads } from './stats.ts'
import type { StoreLimit, StoreName } from './stores.ts'
import type { Subject } from './target.ts'

/** One case of one subject on one store. Apache Kafka keeps its data on its own disk, and takes its turns beside every store. */
export interface Result {
  readonly store: StoreName
  readonly subject: Subject
  readonly name: string
  readonly theme: Theme
  readonly about: string
  readonly columns: readonly Column[]
  readonly repeats: readonly Numbers[]
  /** Over the repeats, by name. */
  readonly spreads: Readonly<Record<string, Spread>>
  /** Set if the case failed; it then has no figures. */
  readonly error?: string
}

export interface Machine {
  readonly cpu: string
  readonly cores: number
  readonly memoryGb: number
  readonly kernel: string
  /** When the run began. */
  readonly loadAverage: readonly number[]
}

export interface Report {
  readonly startedAt: string
  /** Missing in the files of releases before 0.10.0. */
  readonly version?: string
  /** Missing outside of a git checkout. */
  readonly commit?: string
  readonly seconds: number
  readonly quick: boolean
  readonly machine: Machine
  readonly node: string
  readonly limits: Readonly<Partial<Record<StoreName, StoreLimit>>>
  readonly results: readonly Result[]
}

export const subjectNames: Readonly<Record<Subject, string>> = {
  bayou: 'Bayou',
  kafka: 'Apache Kafka',
  nisshi: 'Nisshi',
  other: 'the other broker',
  'delta-queue': 'delta-rs as a queue',
}

/**
 * Ratios of Bayou's figure to that of the peer: those of their turns, or the ratio of their medians if they have different
 * numbers of repeats. Undefined if one of them is missing or the peer's is 0.
 */
export function ratiosTo(peer: Result | undefined, bayou: Result | undefined, key: string): Spread | undefined {
  if (peer === undefined || bayou === undefined) return undefined
  const pairs =
    peer.repeats.length === bayou.repeats.length
      ? bayou.repeats.map((ours, turn) => [ours[key], peer.repeats[turn]![key]])
      : [[bayou.spreads[key]?.median, peer.spreads[key]?.median]]
  return spreads(pairs.map(([ours = Number.NaN, theirs = Number.NaN]) => ({ ratio: ours / theirs })))['ratio']
}
