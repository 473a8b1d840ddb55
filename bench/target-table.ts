/** A table of performance targets, and whether a run met them. A ratio compares the turns of one run. */
import type { Report, Result } from './results.ts'
import { ratiosTo } from './results.ts'
import { round } from './stats.ts'
import type { Spread } from './stats.ts'
import type { StoreName } from './stores.ts'
import type { Subject } from './target.ts'

export interface Target {
  readonly figure: string
  readonly target: string
  /** Stores on which the target is checked, one column each. By default those of the table. */
  readonly stores?: readonly StoreName[]
  /** Returns the figures and whether they meet the target, or null if the run has none of them. */
  readonly measured: (run: Run) => Measured | null
}

interface Measured {
  readonly text: string
  readonly met: boolean
}

/** Looks up the medians of one store in a report. */
export class Run {
  readonly #report: Report
  readonly store: StoreName

  constructor(report: Report, store: StoreName) {
    this.#report = report
    this.store = store
  }

  get(name: string, key: string, subject: Subject = 'bayou'): number | undefined {
    return this.spread(name, key, subject)?.median
  }

  spread(name: string, key: string, subject: Subject = 'bayou'): Spread | undefined {
    return this.#find(name, subject)?.spreads[key]
  }

  ratio(name: string, key: string, peer: Subject): number | undefined {
    return this.ratios(name, key, peer)?.median
  }

  /** The ratios of the turns. */
  ratios(name: string, key: string, peer: Subject): Spread | undefined {
    return ratiosTo(this.#find(name, peer), this.#find(name, 'bayou'), key)
  }

  #find(name: string, subject: Subject): Result | undefined {
    return this.#report.results.find(result => result.name === name && result.store === this.store && result.subject === subject)
  }
}

export interface Check {
  readonly label: string
  readonly value: number | undefined
  readonly unit: string
  readonly most?: number
  readonly least?: number
}

/** Describes all values that were measured; the target is met if each is within its bounds. Returns null if nothing was measured. */
export function checks(...all: readonly Check[]): Measured | null {
  const known = all.flatMap(check => (check.value === undefined ? [] : [{ ...check, value: check.value }]))
  if (known.length === 0) return null
  return {
    text: known.map(({ label, value, unit }) => `${label}${label === '' ? '' : ' '}${round(value)} ${unit}`).join(', '),
    met: known.every(({ value, most = Number.POSITIVE_INFINITY, least = Number.NEGATIVE_INFINITY }) => value <= most && value >= least),
  }
}

/** Returns Bayou's figure and its ratio to Kafka's, to which the bounds apply. Returns nothing if Kafka was not measured. */
export function besideKafka(run: Run, name: string, key: string, { label, unit, ...bounds }: Omit<Check, 'value'>): Check[] {
  const ratio = run.ratio(name, key, 'kafka')
  if (ratio === undefined) return []
  return [
    { label, value: run.get(name, key), unit },
    { label: '', value: ratio, unit: '×', ...bounds },
  ]
}

/** Returns one row per target, with two columns for each store. A figure that the run does not have is left blank. */
export function targetTable(report: Report, targets: readonly Target[], columns: readonly { store: StoreName; title: string }[]): string {
  const rows = targets.map(({ figure, target, measured, stores = columns.map(({ store }) => store) }) => {
    const found = columns.map((_, column) => {
      const store = stores[column]
      return store === undefined ? null : measured(new Run(report, store))
    })
    return `| ${figure} | ${target} | ${found.map(one => (one === null ? ' | ' : `${one.text} | ${one.met ? 'yes' : 'no'}`)).join(' | ')} |`
  })
  const heads = ['figure', 'target', ...columns.flatMap(({ title }) => [title, 'met'])]
  return [`| ${heads.join(' | ')} |`, `|${'---|'.repeat(heads.length)}`, ...rows].join('\n')
}
