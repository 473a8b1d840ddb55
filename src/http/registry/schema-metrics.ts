/** The metrics of the schema registry. */
import { Counter, Gauge } from 'prom-client'
import type { Registry } from 'prom-client'
import type { RegistryState } from '../../../storage/schemas/registry-state.ts'

const sizes: readonly (readonly [name: string, help: string, sample: (state: RegistryState) => number])[] = [
  ['bayou_schemas', 'Schemas in the built-in registry, as last read by this broker', state => state.schemas.size],
  ['bayou_schema_versions', 'Schema versions across all subjects, including soft-deleted versions', state => state.versionCount],
  ['bayou_schema_bytes', 'Size of the built-in schema registry, as counted toward its size limit', state => state.bytes],
]

export class SchemaMetrics {
  readonly #registry: Registry
  readonly #requests: Counter
  readonly #lookups: Counter

  constructor(registry: Registry) {
    const registers = [registry]
    this.#registry = registry
    this.#requests = new Counter({
      name: 'bayou_schema_requests_total',
      help: 'Requests to the schema registry REST API',
      labelNames: ['route', 'status'],
      registers,
    })
    this.#lookups = new Counter({
      name: 'bayou_schema_lookups_total',
      help: 'Schema lookups made by the broker itself, by outcome',
      labelNames: ['outcome'],
      registers,
    })
  }

  request(route: string, status: number): void {
    this.#requests.inc({ route, status })
  }

  lookup(outcome: 'found' | 'unknown' | 'failed'): void {
    this.#lookups.inc({ outcome })
  }

  /** A scrape does not load the registry: until `loaded` returns a state, the gauges have no value. */
  watch(loaded: () => RegistryState | null): void {
    for (const [name, help, sample] of sizes) {
      const collect = (): void => {
        const state = loaded()
        if (state === null) gauge.remove()
        else gauge.set(sample(state))
      }
      const gauge: Gauge = new Gauge({ name, help, registers: [this.#registry], collect })
    }
  }
}
