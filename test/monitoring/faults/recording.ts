/** Scrapes brokers as Prometheus does, and writes their series in the notation of `promtool test rules`. */
import { within } from '../../../storage/tasks/timeout.ts'
import { send } from '../../together/cluster.ts'
import type { Site } from './site.ts'

/** That of the chart's ServiceMonitor. */
export const SCRAPE_MS = 30_000
const SCRAPE_TIMEOUT_MS = 10_000

export class Recording {
  readonly #site: Site
  readonly #names: ReadonlySet<string>
  readonly #startMs: number
  readonly #scrapes: Map<string, number>[] = []

  /** Begins at once, and keeps the metrics with these names. */
  constructor(site: Site, names: ReadonlySet<string>) {
    const { clock } = site.world
    this.#site = site
    this.#names = names
    this.#startMs = clock.now()
    site.every(0, () => Promise.all([this.#scrape(), clock.sleep(SCRAPE_MS)]))
  }

  series(): { series: string; values: string }[] {
    const all = new Set(this.#scrapes.flatMap(samples => [...samples.keys()]))
    return Array.from(all, series => ({ series, values: this.#scrapes.map(samples => samples.get(series) ?? 'stale').join(' ') }))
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
        if (this.#names.has(name)) samples.set(`${name}{job="bayou",instance="${port}",${labels}}`, Number(value) - origin)
      }
    }
    this.#scrapes.push(samples)
  }
}
