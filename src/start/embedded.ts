/** `import { start } from 'bayou'`: a broker inside another program. docs/EMBEDDING.md lists its effects on the process. */
import { ConfigError, forStart, loadConfig } from '../config/load.ts'
import type { LoadedConfig } from '../config/load.ts'
import { createLogger } from '../logging/logging.ts'
import type { Broker } from './embedded-broker.ts'
import { launch } from './launch.ts'
import { httpUrl, reachable } from './reachable.ts'

/**
 * These defaults differ from those of `bayou serve`, so that brokers do not collide, leave no files, print nothing and make no test wait.
 */
const embeddedDefaults = {
  store: 'memory:',
  listen: '127.0.0.1:0',
  http: '127.0.0.1:0',
  'log.level': 'silent',
  'group.initial.rebalance.delay.ms': 0,
  'group.streams.initial.rebalance.delay.ms': 0,
} as const

/** Resolves when clients can connect. Rejects with ConfigError or StartError. */
export async function start(settings: Readonly<Record<string, unknown>> = {}): Promise<Broker> {
  const loaded = load(settings)
  const { config } = loaded
  const launched = await launch(loaded, { log: createLogger(config), hasProcessMetrics: false, nameOf: name => `the setting ${name}` })
  const { endpoints, http } = launched.addresses
  const late = 'not everything was written within shutdown.timeout.ms; the next start recovers it'
  const stop = async (): Promise<void> => {
    if (!(await launched.stop()).isInTime) throw new Error(late)
  }
  return {
    address: reachable(endpoints[0]!.advertised),
    listeners: Object.fromEntries(endpoints.map(({ name, advertised }) => [name, reachable(advertised)])),
    url: http === null ? null : httpUrl(http, config),
    stopped: launched.ended.then(
      ({ error, isInTime }) => error ?? (isInTime ? null : new Error(late)),
      (error: Error) => error,
    ),
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

function load(settings: unknown): LoadedConfig {
  if (typeof settings !== 'object' || settings === null || Symbol.iterator in settings) {
    throw new TypeError("start takes an object with settings by name, such as { store: './data' }")
  }
  const loaded = loadConfig({ flags: {}, environment: {}, values: { ...settings }, defaults: embeddedDefaults })
  if (loaded.config.processes > 1) {
    const message = 'processes is only for bayou serve: call start once for each broker, with one store and different values of node.id'
    throw new ConfigError([{ setting: 'processes', message }])
  }
  return forStart(loaded)
}
