/** Scrapes brokers as Prometheus does, and writes their series in the notation of `promtool test rules`. */
import { within } from '../../../storage/tasks/timeout.ts'
import { send } from '../../together/cluster.ts'
import { rules } from './rules.ts'
import type { Site } from './site.ts'

/** That of the chart's ServiceMonitor. */
export const SCRAPE_MS = 30_000
const SCRAPE_TIMEOUT_MS = 10_000
const metricNames = new Set(rules.flatMap(({ expr }) => expr.match(/\w+(?=\{)/g)!))

interface Scrape {
  readonly atMs: number
  readonly samples: ReadonlyMap<string, number>
}

export class Recording {
  readonly #site: Site
  readonly #startMs: number
  readonly #scrapes: Scrape[] = []

  /** Begins at once, and keeps the metrics that the rules use. */
  constructor(site: Site) {
    const { clock } = site.world
    this.#site = site
    this.#startMs = clock.now()
    site.every(0, () => Promise.all([this.#scrape(), clock.sleep(SCRAPE_MS)]))
  }

  /** Has one value for each scrape. */
  series(): ReturnType<typeof seriesOf> {
    return seriesOf(this.#scrapes)
  }

  /** Has one value for each step of the wall clock. While that clock jumps, the last scrape is repeated. */
  seriesByWallClock(stepMs: number): ReturnType<typeof seriesOf> {
    const [firstMs, lastMs] = [this.#scrapes[0]!.atMs, this.#scrapes.at(-1)!.atMs]
    const length = Math.ceil((lastMs - firstMs) / stepMs) + 1
    return seriesOf(Array.from({ length }, (_, step) => this.#scrapes.findLast(({ atMs }) => atMs <= firstMs + step * stepMs)!))
  }

  async #scrape(): Promise<void> {
    const samples = new Map<string, number>()
    for (const port of this.#site.targets) {
      let text = 'up 0'
      const asking = send(port, 'GET', '/metrics').then(answer => answer.status === 200 && (text = `up 1\n${answer.text}`))
      await within(this.#site.world.clock, SCRAPE_TIMEOUT_MS, asking)
      for (const [, name, labels = '', value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
        // The clock of promtool begins at 0.
        const origin = /_time(stamp)?_seconds$/.test(name) ? this.#startMs / 1000 : 0
        if (metricNames.has(name)) samples.set(`${name}{job="bayou",instance="${port}",${labels}}`, Number(value) - origin)
      }
    }
    this.#scrapes.push({ atMs: this.#site.world.clock.now(), samples })
  }
}

function seriesOf(scrapes: readonly Scrape[]): { series: string; values: string }[] {
  const all = new Set(Array.from(new Set(scrapes), ({ samples }) => [...samples.keys()]).flat())
  return Array.from(all, series => ({ series, values: scrapes.map(({ samples }) => samples.get(series) ?? 'stale').join(' ') }))
}
