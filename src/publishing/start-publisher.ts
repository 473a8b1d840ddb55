/** Connects the publisher with a broker. This folder, and the client of each catalog, is loaded only if `catalog.url` needs it. */
import { Counter, Gauge } from 'prom-client'
import type { Broker } from '../api/common/services.ts'
import { publishedTopics } from '../topics/published-topics.ts'
import { storeUrlOf } from '../http/catalog/store-url.ts'
import type { Catalog } from './catalog.ts'
import { Publisher } from './publisher.ts'
import type { PublisherParts } from './publisher.ts'

/** Publishes until the signal aborts. */
export function startPublisher(broker: Broker, reader: PublisherParts['reader'], signal: AbortSignal): void {
  const { config, env, engine, journal, clusterId } = broker
  const registers = [broker.metrics.registry]
  const failures = new Counter({
    name: 'bayou_catalog_failures_total',
    help: 'Failed attempts to update the external catalog (catalog.url)',
    registers,
  })
  const publisher = new Publisher({
    engine,
    journal,
    reader,
    installation: { clusterId, storeUrl: storeUrlOf(broker.storeLocation, env.variables) },
    isPublished: publishedTopics(config),
    openCatalog: () => openCatalog(broker, signal),
    log: broker.log.child({ catalog: config['catalog.url'] }),
    failed: () => failures.inc(),
    signal,
  })
  const pending: Gauge = new Gauge({
    name: 'bayou_catalog_entries_pending',
    help: 'Entries in the external catalog (catalog.url) that may be out of sync with their tables',
    registers,
    collect: () => pending.set(publisher.pending),
  })
  void publisher.run()
}

async function openCatalog({ config, env }: Broker, signal: AbortSignal): Promise<Catalog> {
  const url = config['catalog.url']
  if (url.startsWith('glue://')) return new (await import('./glue.ts')).GlueCatalog(url.slice('glue://'.length), env.variables, signal)
  return new (await import('./unity.ts')).UnityCatalog(url, config['catalog.credential'], env.clock, signal)
}
