/** The setting `attach.tables`: attaches every Delta table in some folders as a topic with the name of its own folder. */
import type { TablePlace } from '../../storage/attached/source-table.ts'
import type { Clock } from '../../storage/env.ts'
import { compareKeys } from '../../storage/objects/keys.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { deltaLogPrefix } from '../../storage/paths.ts'
import type { Logger } from '../logging/logging.ts'
import type { Topics } from './topics.ts'

export interface TableDiscoveryDependencies {
  /** Addresses of the folders, without a slash at the end. */
  readonly folders: readonly string[]
  /** Opens the store of the table at an address. Throws StoreError. */
  readonly placeOf: (address: string) => Promise<TablePlace>
  readonly topics: Pick<Topics, 'byName' | 'create'>
  readonly clock: Clock
  readonly log: Logger
}

const INTERVAL_MS = 60_000
/** The most list requests for one folder in one search. */
const LISTS_MAX = 10_000
const PAGE_OBJECTS = 100

/** Searches at once and then every minute, until the signal aborts. Never rejects. A problem is logged when it is new. */
export async function discoverTables(deps: TableDiscoveryDependencies, signal: AbortSignal): Promise<void> {
  let known = new Map<string, string>()
  while (deps.folders.length > 0 && !signal.aborted) {
    const problems = new Map<string, string>()
    for (const folder of deps.folders) {
      await attachAll(deps, folder, problems, signal).catch((error: unknown) => problems.set(folder, String(error)))
    }
    for (const [address, reason] of problems) {
      if (known.get(address) !== reason && !signal.aborted)
        deps.log.warn({ address, reason }, 'a table of attach.tables cannot be attached')
    }
    known = problems
    await deps.clock.sleep(INTERVAL_MS, signal)
  }
}

async function attachAll(
  { placeOf, topics }: TableDiscoveryDependencies,
  folder: string,
  problems: Map<string, string>,
  signal: AbortSignal,
): Promise<void> {
  const { store, location } = await placeOf(`${folder}/*`)
  const prefix = location.slice(0, -1)
  for await (const name of foldersIn(store, prefix)) {
    if (signal.aborted) return
    const address = `${folder}/${name}`
    if (topics.byName(name)?.configs['bayou.attach.table'] === address) continue
    try {
      if ((await store.list(deltaLogPrefix(prefix + name), { limit: 1 })).length === 0) continue
    } catch (error) {
      // A table that cannot be listed must not hide those after it.
      if (!(error instanceof StoreError) || error.retriable) throw error
      problems.set(address, error.message)
      continue
    }
    if (topics.byName(name) !== null) {
      problems.set(address, `there is another topic with the name ${name}`)
      continue
    }
    const configs = new Map([['bayou.attach.table', address]])
    const outcome = await topics.create({ name, partitions: -1, replicationFactor: -1, configs }, { isByUse: true })
    // Another broker may have attached the table first.
    if (outcome.kind === 'error' && topics.byName(name)?.configs['bayou.attach.table'] !== address) problems.set(address, outcome.message)
  }
}

/** Names of the folders directly below a prefix. The listing skips the rest of each folder, so a large one costs a single request. */
async function* foldersIn(store: TablePlace['store'], prefix: string): AsyncGenerator<string, void> {
  const seen = new Set<string>()
  let after = prefix
  for (let lists = 0; lists < LISTS_MAX; lists++) {
    const page = await store.list(prefix, { limit: PAGE_OBJECTS, ...(lists > 0 && { after }) })
    const names = page.map(({ key }) => /^([^/]+)\//.exec(key.slice(prefix.length))?.[1])
    for (const name of names) {
      if (name === undefined || seen.has(name)) continue
      seen.add(name)
      yield name
    }
    if (page.length < PAGE_OBJECTS) return
    // Continue after a late key inside the folder, not after a key beyond it: stores with real folders list `a-b/` after `a/`, and it would
    // be skipped.
    const last = page.at(-1)!.key
    const late = names.at(-1) === undefined ? last : `${prefix}${names.at(-1)}/~`
    after = compareKeys(late, last) > 0 ? late : last
  }
  throw new RangeError(`the folder has more than ${LISTS_MAX} entries`)
}
