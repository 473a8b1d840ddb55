/** Finds for `bayou config` the problems that would stop a start. It reads the files and the store that the settings name. */
import { isAttached } from '../../storage/journal/locations.ts'
import { Journal } from '../../storage/journal/journal.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { tableAddress } from '../../storage/attached/table-address.ts'
import { isBucketAddress } from '../../storage/objects/bucket/address.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { httpClosedText, isHttpClosed } from '../config/http-access.ts'
import { ConfigError, idleSecurity } from '../config/load.ts'
import type { ConfigProblem, LoadedConfig } from '../config/load.ts'
import type { Config } from '../config/settings.ts'
import { storeOptions } from '../config/store-settings.ts'
import { OwnCopy } from '../declarations/own-copy.ts'
import { absentSecurity } from '../metadata/absent-security.ts'
import { configuredAcls } from '../metadata/acl-store.ts'
import { listItems } from '../metadata/config-values.ts'
import { realEnv } from '../runtime/real-env.ts'
import { SecuritySettingError } from '../security/setting-error.ts'
import { absentRetention } from '../topics/inherited-settings.ts'

const STORE_WAIT_MS = 15_000

export interface Preflight {
  /** These would stop a start. */
  readonly problems: readonly ConfigProblem[]
  /** What a broker would start with but refuse to clients, and what could not be checked. */
  readonly notes: readonly string[]
}

export async function preflight(loaded: LoadedConfig): Promise<Preflight> {
  const { config } = loaded
  const problems = [
    ...idleSecurity(loaded),
    ...(await problemsOf('acls', () => configuredAcls(config))),
    ...(await problemsOf('declarations.file', () => new OwnCopy(config).open(realEnv.clock))),
  ]
  const notes = isHttpClosed(config) ? [httpClosedText] : []
  const state = await stateOf(config)
  if (typeof state === 'string') notes.push(`the settings were not compared with the cluster, because its store cannot be read: ${state}`)
  else if (state !== null) {
    problems.push(...absentSecurity(state, loaded), ...absentRetention(state, config, loaded.origins))
    notes.push(...outsideDefaults(state, config))
  }
  return { problems, notes }
}

async function problemsOf(setting: string, check: () => unknown): Promise<readonly ConfigProblem[]> {
  try {
    await check()
    return []
  } catch (error) {
    if (error instanceof ConfigError) return error.problems
    if (error instanceof SecuritySettingError) return [{ setting, message: error.message }]
    throw error
  }
}

/** Returns null if the store has no cluster, and the reason if it cannot be read. */
async function stateOf(config: Config): Promise<JournalState | string | null> {
  const over = new AbortController()
  const reading = readState(config, over.signal).then(state => ({ state }), messageOf)
  const outcome = (await withTimeout(realEnv.clock, STORE_WAIT_MS, reading)) ?? `it did not answer within ${STORE_WAIT_MS / 1000} seconds`
  over.abort()
  return typeof outcome === 'string' ? outcome : outcome.state
}

async function readState(config: Config, signal: AbortSignal): Promise<JournalState | null> {
  const store = await openExistingStore(config.store, realEnv, storeOptions(config)).catch((error: unknown) => {
    // The first start creates the folder.
    if (error instanceof StoreError && error.kind === 'invalid' && !isBucketAddress(config.store)) return null
    throw error
  })
  if (store === null) return null
  // Closing the store ends requests that wait.
  signal.addEventListener('abort', () => void store.close().catch(() => undefined))
  try {
    if ((await store.list(journalPrefix, { limit: 1 })).length === 0) return null
    const journal = await Journal.open(store, realEnv, { isReadOnly: true }, signal)
    await journal.close()
    return journal.state
  } finally {
    await store.close()
  }
}

/** Attachments and links that go on, but that clients could not create again with these settings. */
function* outsideDefaults({ topics, links }: JournalState, config: Config): Generator<string> {
  const searched = listItems(config['attach.tables']).map(pattern => pattern.slice(0, -'/*'.length))
  const outside = [...topics.values()].filter(
    topic => isAttached(topic) && tableAddress(topic.configs['bayou.attach.table'] ?? '', config.store, [], searched).kind === 'refused',
  )
  if (config['attach.allow'] === '' && outside.length > 0)
    yield `topics such as ${outside[0]!.name} are attached to tables outside the store. To attach more such tables, name their folders in attach.allow`
  const link = links.values().find(({ commandConfig }) => commandConfig !== undefined)
  if (config['link.config.dir'] === '' && link !== undefined)
    yield `the link ${link.name} reads ${link.commandConfig} from the working directory. To create or redirect such links, set link.config.dir`
}
