/** The fault of each alert. The faults of one scene share a cluster, and begin together. */
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { DeleteRecords } from '../../../protocol/messages/21-delete-records.ts'
import { IncrementalAlterConfigs } from '../../../protocol/messages/44-incremental-alter-configs.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { schemaLogKey } from '../../../storage/paths.ts'
import { Line } from '../../simulation/slow/line.ts'
import { createAuthority, folderWith } from '../../support/certificates.ts'
import type { Consumer, Site } from './site.ts'

export interface Fault {
  readonly what: string
  /** Its alerts, each with the minutes within which it must fire. A label may follow the name. No other alert may fire. */
  readonly fires: Readonly<Record<string, number>>
  /** Sets up the healthy use of a feature. Returns the function that provokes the fault. */
  prepare(site: Site): Promise<() => unknown>
}

export interface Scene {
  /** Default: one broker. */
  readonly start?: (site: Site, t: TestContext) => Promise<void>
  readonly faults: readonly Fault[]
}

/** No alert may even be pending in this time before the faults. It is longer than the ages that the rules tolerate. */
export const HEALTHY_MINUTES = 16
const MINUTE_MS = 60_000
const WRITES = ['put', 'putIfAbsent'] as const

function fault(what: string, fires: Fault['fires'], prepare: Fault['prepare']): Fault {
  return { what, fires, prepare }
}

/** Creates a topic that gets a record each minute. */
async function trickle(site: Site, name: string, configs = {}): Promise<void> {
  await site.create(name, configs)
  site.every(MINUTE_MS, () => site.write(name))
}

async function consumed(site: Site, name: string, configs = {}): Promise<Consumer> {
  await trickle(site, name, configs)
  return site.consume(name)
}

/** The first is the coordinator, and the second leads the topic of a group. */
async function twoBrokers(site: Site): Promise<void> {
  for (const nodeId of [1, 2]) await site.start(nodeId)
  await site.create('orders')
  await site.kafka.assign('orders', 1, 2)
  await site.kafka.commit(await site.kafka.producer(null), { topic: 'orders', partition: 0 }, 1)
}

const brokers: Scene[] = [
  {
    faults: [
      fault('the last broker is removed', { BayouAbsent: 6 }, async site => async () => {
        await site.kill(1)
        site.targets.clear()
      }),
    ],
  },
  {
    start: twoBrokers,
    faults: [
      fault('the coordinator crashes', { BayouDown: 3 }, async site => () => site.kill(1)),
      fault('its successor cannot read its log', { BayouNoCoordinator: 3 }, async ({ world }) => {
        return () => world.addRule({ prefix: 'lanes/1/', failBefore: 1 })
      }),
    ],
  },
  {
    start: twoBrokers,
    faults: [
      fault('the network between brokers is cut', { BayouNetworkCut: 2, BayouNotReady: 7 }, async ({ world }) => {
        return () => world.lifelines.drop(() => true)
      }),
    ],
  },
  {
    start: twoBrokers,
    faults: [fault('a firewall drops new connections', { BayouBrokersApart: 12 }, async site => () => site.world.dropNewConnections())],
  },
]

const stores: Scene[] = [
  {
    faults: [
      fault('the store of an idle broker is down', { BayouStoreUnreachable: 2, BayouNotReady: 6 }, async ({ world }) => {
        return () => world.addRule({ failBefore: 1 })
      }),
    ],
  },
  {
    faults: [
      fault('the store is full', { 'BayouStoreUnsafe code="store.full"': 2 }, async site => {
        await trickle(site, 'orders')
        return () => site.world.addRule({ operations: WRITES, failBefore: 1, error: 'full' })
      }),
    ],
  },
  {
    faults: [
      fault('a third of the writes fail', { BayouStoreTrouble: 8 }, async site => {
        await site.create('orders')
        site.every(2000, () => site.write('orders'))
        return () => site.world.addRule({ operations: WRITES, failBefore: 1 / 3 })
      }),
    ],
  },
  {
    faults: [
      fault('producers send more than the line to the store carries', { BayouProducersWait: 3 }, async site => {
        await trickle(site, 'orders')
        site.world.line = new Line(site.world.env, 500_000)
        return () => {
          for (let i = 0; i < 40; i++) site.every(0, () => site.write('orders', { value: Buffer.alloc(500_000) }))
        }
      }),
    ],
  },
]

const administration: Scene = {
  async start(site, t) {
    const { env, clock, dayMs } = site.world
    const notAfter = new Date(clock.now() + 14 * dayMs + (HEALTHY_MINUTES + 1) * MINUTE_MS)
    const { cert, key } = await env.external(createAuthority().then(one => one.issue([{ shortName: 'CN', value: 'a' }], { notAfter })))
    const folder = await env.external(folderWith(t, { 'tls.pem': `${key}\n${cert}\n` }))
    await site.start(1, {
      '--listeners': 'PLAINTEXT://127.0.0.1:101,SSL://127.0.0.1:199',
      '--ssl-keystore-location': join(folder, 'tls.pem'),
      '--backup-target': site.backups,
      '--backup-interval-ms': `${2 * MINUTE_MS}`,
    })
  },
  faults: [
    fault('a certificate is not renewed', { BayouCertificateExpires: 16 }, async () => () => undefined),
    fault('the clock of the store is wrong', { 'BayouStoreMisconfigured code="store.clock"': 17 }, async site => {
      return () => (site.world.storeClockAheadMs = 5 * MINUTE_MS)
    }),
    fault('the target of backups refuses writes', { BayouBackupOld: 20 }, async site => async () => {
      const target = await site.world.objectsOf(site.backups)
      for (const write of WRITES) target[write] = () => Promise.reject(new StoreError('denied', 'access denied'))
    }),
  ],
}

/** A broker crashes, and another at a new address recovers a segment that has been harmed. */
function recovery(what: string, harm: (segment: Buffer) => Buffer): Scene {
  const prepare: Fault['prepare'] = async site => {
    await site.create('orders')
    return async () => {
      await site.write('orders', { value: 'victim' })
      await site.write('orders')
      await site.kill(1)
      site.targets.clear()
      const store = await site.world.objectsOf(site.store)
      for (const { key } of await store.list('lanes/')) {
        const bytes = Buffer.from((await store.get(key))!)
        if (bytes.includes('victim')) await store.put(key, [harm(bytes)])
      }
      await site.start(2)
    }
  }
  return { faults: [fault(what, { BayouQuarantine: 2 }, prepare)] }
}

const starts: Scene[] = [
  recovery('a recovery finds a damaged batch', segment => segment.fill(0, segment.indexOf('victim'), segment.indexOf('victim') + 1)),
  recovery('a recovery finds a segment that is cut short', segment => segment.subarray(0, 120)),
  {
    start: site => site.start(1, { '--topic-declarations': 'declared partitions=2' }),
    faults: [
      fault('the log of the schema registry has a gap', { BayouStateUnreadable: 7 }, async site => async () => {
        await (await site.world.objectsOf(site.store)).put(schemaLogKey(2), [Buffer.from('{}')])
      }),
      fault('a topic is declared with fewer partitions', { BayouTopicNotAsDeclared: 6 }, async site => async () => {
        await site.kill(1)
        await site.start(1, { '--topic-declarations': 'declared partitions=1' })
      }),
    ],
  },
]

const tables: Scene[] = [
  {
    faults: [
      fault('the query of a derived topic fails', { BayouDerivedTopicHalted: 11 }, async site => {
        await site.create('source', { 'bayou.value.format': 'json' })
        await site.call('POST', '/derived-topics', { name: 'derived', sql: 'SELECT key, 2 // id AS id FROM source', onError: 'stop' })
        return () => site.write('source', { value: { id: 0 } })
      }),
      fault('the query of a view fails', { BayouViewFailing: 12 }, async site => {
        await site.create('viewed', { 'bayou.value.format': 'json' })
        await site.call('POST', '/views', { name: 'view', sql: 'SELECT 2 // id AS id FROM viewed', everyMs: MINUTE_MS })
        return () => site.write('viewed', { value: { id: 0 } })
      }),
    ],
  },
  {
    faults: [
      fault('retention cannot commit', { BayouMaintenanceLags: 32 }, async site => {
        await site.create('expiring', { 'retention.ms': `${(HEALTHY_MINUTES + 2) * MINUTE_MS}` })
        return () => site.world.addRule({ prefix: 'topics/expiring/', operations: WRITES, failBefore: 1 })
      }),
    ],
  },
  {
    faults: [
      fault('a table takes no writes', { BayouTablesLag: 17 }, async site => {
        await trickle(site, 'locked')
        return () => site.world.addRule({ prefix: 'topics/locked/', operations: WRITES, failBefore: 1 })
      }),
      fault('a topic is typed after its records have gone', { BayouCurrentStateFlawed: 18 }, async site => {
        await site.create('typed', { 'bayou.current.table': 'true', 'bayou.value.format': 'bytes', 'retention.ms': `${MINUTE_MS}` })
        return async () => {
          const resources = [
            { resourceType: 2, resourceName: 'typed', configs: [{ name: 'bayou.value.format', configOperation: 0, value: 'auto' }] },
          ]
          await site.kafka.call(site.kafka.anyBroker, IncrementalAlterConfigs, 1, { resources })
          await site.write('typed', { key: 'other' })
        }
      }),
    ],
  },
  {
    faults: [
      fault('merges cannot read their files', { BayouMaintenanceLags: 40 }, async site => {
        await trickle(site, 'small')
        return () => site.world.addRule({ prefix: 'topics/small/data/', operations: ['get', 'getRange'], failBefore: 1 })
      }),
      fault('a current-state table takes no writes', { BayouCurrentTableLags: 22 }, async site => {
        await site.create('stock', { 'bayou.current.table': 'true' })
        return async () => {
          site.world.addRule({ prefix: 'current/stock/', operations: WRITES, failBefore: 1 })
          await site.write('stock')
        }
      }),
      fault('a field gets no column', { BayouColumnsFlawed: 17 }, async site => {
        await site.create('narrow', { 'bayou.value.format': 'json', 'bayou.value.columns.max': '1' })
        return () => site.write('narrow', { value: { id: 2, note: 'x' } })
      }),
    ],
  },
]

const groups: Scene = {
  faults: [
    fault('a consumer ends', { 'BayouGroupHasNoMember group="gone"': 17, 'BayouGroupNearRetention group="gone"': 21 }, async site => {
      const consumer = await consumed(site, 'gone', { 'retention.ms': `${18 * MINUTE_MS}` })
      return () => (consumer.isRunning = false)
    }),
    fault('one hangs on a record', { 'BayouGroupStuck group="stuck"': 17 }, async site => {
      const consumer = await consumed(site, 'stuck')
      return () => (consumer.step = offset => offset)
    }),
    fault('one is too slow', { 'BayouGroupFallsBehind group="slow"': 16 }, async site => {
      const consumer = await consumed(site, 'slow')
      return async () => {
        consumer.step = offset => offset + 1
        await site.write('slow', { count: 10_000 })
        site.every(MINUTE_MS, () => site.write('slow', { count: 100 }))
      }
    }),
    fault('one commits each record of a backlog', { 'BayouGroupWaitsForCommits group="waiting"': 12 }, async site => {
      site.world.addRule({ prefix: 'lanes/', operations: WRITES, delayMs: [400, 600] })
      const consumer = await consumed(site, 'waiting')
      return async () => {
        Object.assign(consumer, { pauseMs: 0, step: (offset: number, end: number) => Math.min(offset + 1, end) })
        await site.write('waiting', { count: 5000 })
      }
    }),
    fault('a transaction stays open', { 'BayouGroupWaitsForTransaction group="blocked"': 8 }, async site => {
      await consumed(site, 'blocked')
      return async () => site.write('blocked', { producer: await site.kafka.producer('forgotten') })
    }),
  ],
}

const links: Scene = {
  faults: [
    fault('the source of a link is down', { 'BayouLinkFails link="down"': 12 }, async site => {
      const source = await site.link('down')
      return () => source.kill(1)
    }),
    fault('a link stays paused', { 'BayouMirrorPaused link="paused"': 31 }, async site => {
      await site.link('paused')
      return () => site.call('PATCH', '/links/paused', { paused: true })
    }),
    fault('a source deletes what was not copied', { 'BayouMirrorStopped link="gap"': 3 }, async site => {
      // Without a retention, records are deleted only on purpose, and the mirror follows.
      const source = await site.link('gap', {}, { 'retention.ms': '604800000' })
      return async () => {
        await site.call('PATCH', '/links/gap', { paused: true })
        await site.world.clock.sleep(10_000)
        await source.write('gap', { count: 3 })
        const topics = [{ name: 'gap', partitions: [{ partitionIndex: 0, offset: 3 }] }]
        await source.kafka.call(source.kafka.anyBroker, DeleteRecords, 2, { topics, timeoutMs: 30_000 })
        await site.call('PATCH', '/links/gap', { paused: false })
      }
    }),
    fault('a source gets more than its link may copy', { 'BayouMirrorFallsBehind link="narrow"': 22 }, async site => {
      const source = await site.link('narrow', { maxBytesPerSecond: 1024 })
      return () => source.every(10_000, () => source.write('narrow', { count: 1500 }))
    }),
    fault('a producer stays at the source after a promotion', { 'BayouRecordsLeftBehind link="moved"': 3 }, async site => {
      const source = await site.link('moved')
      return async () => {
        await site.call('POST', '/links/moved/promote', { topics: ['moved'] })
        await source.write('moved')
      }
    }),
  ],
}

export const scenes: readonly Scene[] = [...brokers, ...stores, administration, ...starts, ...tables, groups, links]
