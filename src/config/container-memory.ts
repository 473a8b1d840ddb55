/** The defaults that follow the memory of the container. */
import type { LoadedConfig } from './load.ts'
import { settingOf } from './settings.ts'

const MiB = 1024 * 1024
/** The defaults of the caches are made for a container of this size, or a larger one. */
const USUAL_BYTES = 1024 * MiB
const CACHES = ['cache.bytes', 'cold.cache.bytes', 'zone.cache.bytes'] as const
const SQL_BYTES_MIN = 256 * MiB

/** `limitBytes` is 0 if there is no limit. Settings that were given hold, with a warning if they do not fit. */
export function withContainerDefaults(given: LoadedConfig, limitBytes: number): LoadedConfig {
  if (limitBytes === 0) return given
  const [config, origins] = [{ ...given.config }, { ...given.origins }]
  const container = `a container of ${Math.round(limitBytes / MiB)} MiB`
  for (const name of [...CACHES, 'sql.memory.bytes'] as const) {
    if (origins[name] !== 'default' || limitBytes >= USUAL_BYTES) continue
    config[name] = Math.max(name === 'sql.memory.bytes' ? SQL_BYTES_MIN : 0, Math.floor((config[name] * limitBytes) / USUAL_BYTES))
    origins[name] = `default in ${container}`
  }
  const held = ['cache.bytes', 'cold.cache.bytes', 'lane.buffer.bytes', 'queued.max.request.bytes'] as const
  const sum = held.reduce((bytes, name) => bytes + config[name], config['sql.queries.max'] * config['sql.memory.bytes'])
  const settings = [...held, 'sql.memory.bytes' as const, 'sql.queries.max' as const].filter(name => given.origins[name] !== 'default')
  const isRaised = settings.some(name => config[name] > (settingOf(name).default as number))
  const message = `the limits of memory come to ${Math.round(sum / MiB)} MiB, which is too much for ${container}`
  const warnings = isRaised && sum > limitBytes ? [...given.warnings, { message, settings }] : given.warnings
  return { ...given, config: Object.freeze(config), origins, warnings }
}
