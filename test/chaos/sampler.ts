/** Measures memory, objects and waiting work. A broker that does not answer is left out of that sample. */
import { basename } from 'node:path'
import { listPages } from '../../storage/objects/list-pages.ts'
import type { ObjectMeta } from '../../storage/objects/object-store.ts'
import type { RealProcess } from '../together/real-world.ts'
import { descendantsOf, residentMiB } from './processes.ts'
import { numberIn } from './retire.ts'
import type { Sample } from './series.ts'
import type { ChaosWorld } from './world.ts'

const AGE = /^bayou_(flush_lag|table_maintenance_lag|current_table_lag|cluster_unsettled)_seconds(?:\{.*\})? (\S+)$/gm
const ANSWER_MS = 20_000
/** The sizes of a fence and of a wall. */
const BARRIER_BYTES = [100, 116]

interface Duty {
  readonly kind: string
  readonly state: string
  readonly reason: string | null
  readonly since: number
}

export async function takeSample(world: ChaosWorld, store: string, minute: number): Promise<Sample> {
  const processes = [...world.processes]
  const memory = processes
    .filter(({ isOld }) => !isOld)
    .map(({ store: its, nodeId, pid }) => ({
      name: `broker ${nodeId} of ${basename(its)}, pid ${pid}`,
      isMain: its === store,
      own: residentMiB([pid]),
      children: residentMiB(descendantsOf(pid)),
    }))
  const objects: Record<string, number> = {}
  let commitMinutes = 0
  for await (const page of listPages(await world.objectsOf(store), '')) {
    for (const object of page) {
      const folder = folderOf(object)
      objects[folder] = (objects[folder] ?? 0) + 1
      if (folder.startsWith('logs of')) commitMinutes = Math.max(commitMinutes, Math.round((Date.now() - object.modifiedMs) / 60_000))
    }
  }
  const ages: Record<string, number> = {}
  for (const [name, seconds] of (await Promise.all(processes.filter(one => one.store === store).map(agesOf))).flat())
    ages[name] = Math.max(ages[name] ?? 0, Math.round(seconds))
  return { minute, memory: memory.filter(({ own }) => own > 0), objects, commitMinutes, ages }
}

function folderOf({ key, bytes }: ObjectMeta): string {
  const [first, second, third] = key.split('/') as [string, string, string?]
  if (first === 'lanes') return BARRIER_BYTES.includes(bytes) ? 'fences' : first
  if (first === 'meta') return third === undefined ? first : `meta/${second}`
  if (first !== 'topics' && first !== 'current') return first
  if (numberIn(second) !== null) return 'tables of rounds'
  return `${third === '_delta_log' ? 'logs' : 'files'} of ${second.startsWith('__') ? 'internal topics' : 'the applications'}`
}

async function agesOf({ httpPort }: RealProcess): Promise<(readonly [string, number])[]> {
  const read = (path: string): Promise<string | null> =>
    fetch(`http://127.0.0.1:${httpPort}${path}`, { signal: AbortSignal.timeout(ANSWER_MS) })
      .then(response => (response.ok ? response.text() : null))
      .catch(() => null)
  const [metrics, listed] = await Promise.all([read('/metrics'), read('/api/v1/duties')])
  const duties = listed === null ? [] : (JSON.parse(listed) as { duties: Duty[] }).duties
  const isOpen = ({ state, reason }: Duty): boolean => state !== 'idle' && reason !== 'the link is paused'
  return [
    ...Array.from((metrics ?? '').matchAll(AGE), ([, name, seconds]) => [name!, Number(seconds)] as const),
    ...duties.filter(isOpen).map(({ kind, since }) => [`duty ${kind}`, (Date.now() - since) / 1000] as const),
  ]
}
