/** A world of whole brokers, with their default settings: `startBroker` with its handlers, coordinators and background jobs. */
import pino from 'pino'
import { MeteredStore } from '../../../storage/objects/metered-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { SupersededError } from '../../../storage/recovery/recovery.ts'
import type { Env } from '../../../storage/env.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { startBroker } from '../../../src/broker.ts'
import type { BrokerParts, RunningBroker } from '../../../src/broker.ts'
import { loadConfig } from '../../../src/config/load.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { engineOptions } from '../../../src/wiring/engine-options.ts'
import { FoundSilentError } from '../../../src/wiring/open-member.ts'
import type { LoadedConfig } from '../../../src/config/load.ts'
import type { Logger } from '../../../src/logging/logging.ts'
import type { Route } from '../cluster/lifelines.ts'
import { ClusterWorld } from '../cluster/world.ts'
import { SimBroker } from '../sim-broker.ts'
import type { BrokerSettings } from '../sim-broker.ts'
import type { Host } from './network.ts'

/** The checker of tables reads every version. */
const FLAGS = {
  '--http': 'off',
  '--store': 'memory:',
  // The stand-in for Parquet has no columns.
  '--table-value-format': 'bytes',
  '--table-deleted-file-retention-ms': '86400000',
}
const BUG = /"type":"(Type|Range|Reference)Error"|a bug|check of the store has found|does not fit the journal|write-ahead log is missing/

export class WideWorld extends ClusterWorld {
  /** In the order of their starts, also the dead ones. */
  readonly hosts: Host[] = []
  /** Connections between brokers end now and then, with a request on its way. */
  breaksConnections = false
  /** For the brokers that start from now on. */
  flags: Record<string, string> = {}
  /** By incarnations. */
  areApart: Route = () => false
  /** Java's `delivery.timeout.ms`. */
  readonly giveUpMs: number = 120_000
  readonly #byPort = new Map<number, Host>()
  #nodeIdMax = 0

  /** A broker listens at the port with the number of its node id. Null if no process lives there. */
  at(port: number): Host | null {
    const host = this.#byPort.get(port)
    return host?.broker.process.alive === true ? host : null
  }

  override join(nodeId: number | 'auto' = ++this.#nodeIdMax): SimBroker {
    const loaded = loadConfig({
      flags: { ...FLAGS, ...this.flags, '--node-id': `${nodeId}`, '--listen': `127.0.0.1:${nodeId}` },
      environment: {},
    })
    const settings = { engine: engineOptions(loaded.config), clocksDiffer: false, networkMs: 0 } as BrokerSettings
    const broker = new SimBroker(this, `broker${this.brokers.length + 1}`, settings, this.rules, own => this.#start(own, loaded))
    this.brokers.push(broker)
    return broker
  }

  protected storeOf({ process, door }: SimBroker, env: Env): ObjectStore {
    const metered = new MeteredStore(process.store(door), env.clock, ({ operation }) => this.count(`store: ${operation}`))
    return new RetryingStore(metered, env, { attempts: 4, delayMs: 5, delayMaxMs: 50 })
  }

  protected open(parts: BrokerParts): Promise<RunningBroker> {
    return startBroker(parts)
  }

  /** The life of a broker that has started. */
  protected async live({ broker, running }: Host): Promise<void> {
    await running.fatal
    broker.fenced = true
    broker.process.clock.schedule(this.env.below(400), () => broker.kill())
  }

  async #start(broker: SimBroker, { config, origins }: LoadedConfig): Promise<void> {
    const { process } = broker
    const env = { clock: process.clock, random: () => process.random(), uuid: () => process.uuid() }
    const store = this.storeOf(broker, env)
    const parts = { config, origins, env, store, log: this.#loggerOf(broker), metrics: new Metrics() }
    const running = await this.open(parts).catch((error: unknown) => {
      throw error instanceof FoundSilentError ? new SupersededError(0) : error
    })
    const host: Host = { broker, running, connections: new Set() }
    broker.engine = running.services.engine
    broker.journal = running.services.journal
    this.hosts.push(host)
    this.#byPort.set(running.nodeId, host)
    process.whenStopped(how => {
      if (how === 'kill') for (const connection of host.connections) connection.close()
    })
    void this.live(host)
  }

  #loggerOf({ name }: SimBroker): Logger {
    const write = (line: string): void => {
      this.trace(`${name}: ${line.trimEnd()}`)
      if (BUG.test(line)) this.fail(`${name}: ${line}`)
    }
    const { err } = pino.stdSerializers
    return pino(
      { level: this.tracing ? 'info' : 'warn', base: null, timestamp: false, serializers: { err, cause: err, error: err } },
      { write },
    )
  }
}
