/** The Iceberg REST catalog of a broker. Its code is loaded by the first request, which keeps startup fast. */
import { Counter } from 'prom-client'
import type { Routes } from '../gate/route.ts'
import type { CatalogParts, CatalogRoutes } from './routes.ts'
import { loadInSlices } from '../../runtime/load-in-slices.ts'

export class Catalog {
  readonly #parts: CatalogParts
  readonly #requests: Counter
  readonly #publications: Counter
  #routes: Promise<CatalogRoutes> | null = null

  constructor(parts: CatalogParts) {
    const registers = [parts.broker.metrics.registry]
    this.#parts = parts
    this.#requests = new Counter({
      name: 'bayou_iceberg_requests_total',
      help: 'Requests to the Iceberg REST catalog',
      labelNames: ['route', 'status'],
      registers,
    })
    this.#publications = new Counter({
      name: 'bayou_iceberg_publications_total',
      help: 'Iceberg metadata versions written by this broker',
      registers,
    })
  }

  routes(): Promise<Routes> {
    return (this.#routes ??= this.#open())
  }

  async close(): Promise<void> {
    await (await this.#routes)?.close()
  }

  async #open(): Promise<CatalogRoutes> {
    await loadInSlices(this.#parts.broker.env.clock, import.meta.url, './routes.ts')
    const { CatalogRoutes: Loaded } = await import('./routes.ts')
    return new Loaded(this.#parts, {
      answered: (route, status) => this.#requests.inc({ route, status }),
      published: () => this.#publications.inc(),
    })
  }
}
