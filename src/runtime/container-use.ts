/** The limits on the memory and CPU time of the container, and its use of memory. */
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem } from 'node:os'
import { dirname, join } from 'node:path'

/** Where cgroup v1 and v2 keep their memory figures. `entry` finds the cgroup's path in /proc/self/cgroup. */
const VERSIONS = [
  { entry: /^\d+:memory:(.*)$/m, mount: 'memory', limit: 'memory.limit_in_bytes', fields: /^total_(?:rss|shmem) (\d+)$/gm },
  { entry: /^0::(.*)$/m, mount: '', limit: 'memory.max', fields: /^(?:anon|shmem|sock) (\d+)$/gm },
] as const
/** Where they keep the CPU quota and its period. */
const CPU_VERSIONS = [
  { entry: /^\d+:cpu(?:,cpuacct)?:(.*)$/m, mount: 'cpu', files: ['cpu.cfs_quota_us', 'cpu.cfs_period_us'] },
  { entry: /^0::(.*)$/m, mount: '', files: ['cpu.max'] },
] as const

/** Tells the brokers of `--processes` how many share the container. */
export const BROKERS_VARIABLE = '_BAYOU_BROKERS'

interface Cgroup {
  /** The hard limit. Infinity if there is none. */
  readonly limitBytes: number
  readonly use: () => number
}

/**
 * Returns the bytes at which the kernel kills: the smallest hard limit of this process's cgroup and its ancestors. Null if there is none.
 * `process.constrainedMemory()` would take a reservation for a limit, and miss the ancestors.
 */
export function containerLimit(root = '/'): number | null {
  const bytes = Math.min(...cgroupsIn(root).map(({ limitBytes }) => limitBytes))
  // In v1, a cgroup without a limit has a huge one.
  return bytes < 2 ** 53 ? bytes : null
}

/** The share of this broker in the limit. */
export function brokerLimit(): number | null {
  const bytes = containerLimit()
  return bytes === null ? null : bytes / brokerCount()
}

/**
 * The share of this broker in the memory of the machine, and in the cores that its child processes can keep busy. A low priority leaves
 * the broker its turn on a core, but not its part of a CPU quota: when that is used up, the kernel pauses the whole container.
 * `ownCores` are those that its own threads may use.
 */
export function brokerRoom(): { readonly bytes: number; readonly cores: number; readonly ownCores: number } {
  const quota = cpuQuota()
  const spare = quota < cpus().length ? quota - brokerCount() : Infinity
  return {
    bytes: Math.min(totalmem(), containerLimit() ?? Infinity) / brokerCount(),
    cores: Math.min(availableParallelism(), spare) / brokerCount(),
    ownCores: Math.min(availableParallelism(), quota) / brokerCount(),
  }
}

function brokerCount(): number {
  return Number(process.env[BROKERS_VARIABLE]) || 1
}

/** The smallest CPU quota of this process's cgroup and its ancestors, in cores. Infinity if there is none. */
export function cpuQuota(root = '/'): number {
  const entries = textOf(join(root, 'proc/self/cgroup'))
  const quotas = CPU_VERSIONS.flatMap(({ entry, mount, files }) =>
    withAncestors(join('/', entry.exec(entries)?.[1] ?? '')).map(path => {
      const [quota, period] = files.flatMap(file => textOf(join(root, 'sys/fs/cgroup', mount, path, file)).split(' '))
      return Number(quota) / Number(period)
    }),
  )
  return Math.min(...quotas.filter(cores => cores > 0))
}

/**
 * Returns a function that reads the memory that the kernel cannot reclaim: that of all processes, and of files in a tmpfs. Null if no
 * cgroup of this process has the limit `limitBytes`.
 */
export function containerUse(limitBytes: number, root = '/'): (() => number) | null {
  // The outermost one also counts the other containers that share the limit.
  return cgroupsIn(root).findLast(cgroup => cgroup.limitBytes === limitBytes)?.use ?? null
}

/**
 * The cgroup of this process and its ancestors, innermost first. Without a cgroup namespace, a container sees the host's path, but has its
 * own cgroup at the mount point, where the walk ends.
 */
function cgroupsIn(root: string): Cgroup[] {
  const entries = textOf(join(root, 'proc/self/cgroup'))
  return VERSIONS.flatMap(({ entry, mount, limit, fields }) =>
    withAncestors(join('/', entry.exec(entries)?.[1] ?? '')).map(path => {
      const read = (file: string): string => textOf(join(root, 'sys/fs/cgroup', mount, path, file))
      // Only v1 tells the limit of an ancestor that the container cannot see.
      const inherited = /^hierarchical_memory_limit (\d+)$/m.exec(read('memory.stat'))?.[1]
      const use = (): number => Array.from(read('memory.stat').matchAll(fields)).reduce((sum, [, bytes]) => sum + Number(bytes), 0)
      return { limitBytes: Number(inherited ?? read(limit)) || Infinity, use }
    }),
  )
}

function withAncestors(path: string): string[] {
  return dirname(path) === path ? [path] : [path, ...withAncestors(dirname(path))]
}

/** The memory of a process: `RssAnon` leaves out the files that it shares with others. 0 if it has ended, or the system is not Linux. */
export function processUse(pid: number, field: 'RssAnon' | 'VmRSS' = 'RssAnon'): number {
  const status = textOf(`/proc/${pid}/status`)
  return Number((new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(status) ?? /^VmRSS:\s*(\d+)/m.exec(status))?.[1] ?? 0) * 1024
}

/** Empty if the system has no such file. The kernel makes these files in memory, so a read does not wait. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
