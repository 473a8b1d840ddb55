/** Scales the default sizes of caches and buffers to the container's memory limit (ADR 3), and the numbers of queries and threads to the machine. */
import type { LoadedConfig } from './load.ts'
import { settingOf } from './settings.ts'

const MiB = 1024 * 1024
/** The unscaled defaults suit a broker with at least this much memory. */
const USUAL_BYTES = 1024 * MiB
/** Memory that no setting reduces: Node, its threads, and one small child process. */
const FIXED_BYTES = 352 * MiB
const SCALE_MIN = 1 / 8
const SQL_BYTES_MIN = 256 * MiB
/** The most queries at a time by default. Each can also take 2 GiB of scratch space, whose size is not known. */
const QUERIES_MAX = 4
/** The most Parquet threads by default, because the main thread cannot feed more. Each after the first needs this much further memory. */
const THREADS_MAX = 4
const THREAD_BYTES = 256 * MiB
const SCALED = [
  'cache.bytes',
  'cold.cache.bytes',
  'zone.cache.bytes',
  'lane.buffer.bytes',
  'queued.max.request.bytes',
  'fetch.max.bytes',
  'table.flush.bytes',
  'log.cleaner.dedupe.buffer.size',
  'sql.memory.bytes',
] as const

/** The factor for the sizes of caches and buffers, in eighths. `limitBytes` is the share of one broker, or null if there is no limit. */
export function memoryScale(limitBytes: number | null): number {
  const scale = ((limitBytes ?? Infinity) - FIXED_BYTES) / (USUAL_BYTES - FIXED_BYTES)
  return scale >= 1 ? 1 : Math.max(1, Math.round(scale / SCALE_MIN)) * SCALE_MIN
}

/** Scales down the memory settings that are at their defaults. Explicit values are kept, with a warning if they do not fit the limit. */
export function withContainerDefaults(given: LoadedConfig, limitBytes: number | null): LoadedConfig {
  if (limitBytes === null) return given
  const [config, origins, scale] = [{ ...given.config }, { ...given.origins }, memoryScale(limitBytes)]
  const container = `a container of ${Math.round(limitBytes / MiB)} MiB`
  const floors: Partial<Record<(typeof SCALED)[number], number>> = {
    'lane.buffer.bytes': config['lane.segment.bytes'],
    'sql.memory.bytes': SQL_BYTES_MIN,
  }
  for (const name of SCALED) {
    if (origins[name] !== 'default' || scale === 1) continue
    config[name] = Math.max(floors[name] ?? 0, Math.floor(config[name] * scale))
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

/** Unless `sql.queries.max` is set, allows a query for each core, as far as they fit into half of the memory. */
export function withQueryDefault(given: LoadedConfig, room: { readonly bytes: number; readonly cores: number }): LoadedConfig {
  return withMachineDefault(given, 'sql.queries.max', Math.min(QUERIES_MAX, room.cores, room.bytes / 2 / given.config['sql.memory.bytes']))
}

/** Unless `table.worker.threads` is set, allows a thread for each core but that of the main thread, as far as they fit into the memory. */
export function withThreadDefault(given: LoadedConfig, room: { readonly bytes: number; readonly ownCores: number }): LoadedConfig {
  const fitting = 1 + (room.bytes - USUAL_BYTES) / THREAD_BYTES
  return withMachineDefault(given, 'table.worker.threads', Math.min(THREADS_MAX, room.ownCores - 1, fitting))
}

function withMachineDefault(given: LoadedConfig, name: 'sql.queries.max' | 'table.worker.threads', count: number): LoadedConfig {
  const { config, origins } = given
  if (origins[name] !== 'default' || count < 2) return given
  return {
    ...given,
    config: Object.freeze({ ...config, [name]: Math.floor(count) }),
    origins: { ...origins, [name]: 'default on this machine' },
  }
}
