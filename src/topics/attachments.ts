/** The configs with which a topic is attached to a table of another program (`bayou attach`), and the check of such a table. */
import { realpath } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { KafkaError } from '../../protocol/errors.ts'
import { tableAddress } from '../../storage/attached/table-address.ts'
import { AttachedTopics } from '../../storage/attached/attached-topics.ts'
import type { AttachedTopicsDependencies, Attachment } from '../../storage/attached/attached-topics.ts'
import type { AttachConfig } from '../../storage/attached/source-schema.ts'
import type { TablePlace } from '../../storage/attached/source-table.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { firstShardId, topicIdOfFirstShard } from '../../storage/journal/shards.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { journalPrefix } from '../../storage/paths.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Config } from '../config/settings.ts'
import { listItems } from '../metadata/config-values.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

type Configs = Readonly<Record<string, string>>

const COLUMN = 'column:'
const VERSION = 'version:'
const ACCEPTED = 'bayou.attach.accept.version'

/** Whether a topic with these configs shows the table of another program. */
export function attaches(configs: Configs): boolean {
  return (configs['bayou.attach.table'] ?? '') !== ''
}

/** Returns the name of the first `bayou.attach.*` config that differs, if any. These configs are fixed when a topic is created, except `ACCEPTED`. */
export function changedAttachment(before: Configs, after: Configs): string | undefined {
  const names = new Set([...Object.keys(before), ...Object.keys(after)])
  return [...names].find(name => name.startsWith('bayou.attach.') && name !== ACCEPTED && (before[name] ?? '') !== (after[name] ?? ''))
}

export function attachConfigOf(configs: Configs): AttachConfig {
  const value = configs['bayou.attach.value'] ?? ''
  const from = configs['bayou.attach.from'] ?? ''
  return {
    key: nullIfEmpty(configs['bayou.attach.key']),
    value: value.startsWith(COLUMN) ? value.slice(COLUMN.length) : null,
    timestamp: nullIfEmpty(configs['bayou.attach.timestamp']),
    fromVersion: from.startsWith(VERSION) ? Number(from.slice(VERSION.length)) : null,
  }
}

function attachmentOf(configs: Configs, placeOf: (address: string) => Promise<TablePlace>): Attachment {
  return { config: attachConfigOf(configs), open: () => placeOf(configs['bayou.attach.table'] ?? '') }
}

function nullIfEmpty(text = ''): string | null {
  return text === '' ? null : text
}

export interface AttachmentsConfig extends Omit<
  AttachedTopicsDependencies,
  'attachmentOf' | 'epochOf' | 'pollIntervalMs' | 'matchRowsMax'
> {
  readonly config: Config
  readonly engine: Pick<StorageEngine, 'bundles' | 'shard'>
  readonly journal: Journal
  /** Opens the store at an address that is not that of the broker. Throws StoreError. */
  readonly openStore: (address: string) => Promise<ObjectStore>
}

/**
 * The attached topics and the stores of their tables. A table is in the broker's own store or in another one, which all tables in the same
 * folder share.
 */
export class Attachments {
  readonly topics: AttachedTopics
  /** Addresses of the folders of `attach.tables`. */
  readonly folders: readonly string[]
  readonly #deps: AttachmentsConfig
  readonly #others = new Map<string, Promise<ObjectStore>>()

  constructor(deps: AttachmentsConfig) {
    this.#deps = deps
    const pollIntervalMs = deps.config['attach.poll.interval.ms']
    const matchRowsMax = deps.config['attach.match.rows.max']
    this.folders = listItems(deps.config['attach.tables']).map(pattern => pattern.slice(0, -'/*'.length))
    const { engine } = deps
    const epochOf = (id: TopicId): number | null =>
      engine.bundles.statusOf(firstShardId(id)) === 'elsewhere' ? null : (engine.shard(firstShardId(id))?.leaderEpoch ?? null)
    this.topics = new AttachedTopics({
      ...deps,
      epochOf,
      pollIntervalMs,
      matchRowsMax,
      attachmentOf: ({ id, configs }) => ({
        ...attachmentOf(configs, this.placeOfAttached),
        acceptedVersion: () => Number(deps.journal.state.topics.get(id)?.configs[ACCEPTED] ?? -1),
      }),
    })
  }

  /** Opens the attached topics that this broker leads, and from then on follows their moves and deletions. */
  async start(): Promise<void> {
    const { engine, journal } = this.#deps
    journal.watch(() => this.topics.closeDeleted(journal.state.topics))
    engine.bundles.watch(bundle => {
      const topic = journal.state.topics.get(topicIdOfFirstShard(bundle))
      if (topic !== undefined && isAttached(topic)) this.topics.leaderChanged(topic)
    })
    await this.topics.start(journal.state.topics.values())
  }

  /** Checks the table of a new topic. Returns the configs to keep: `latest` becomes the version that it stands for. */
  async check(configs: Configs): Promise<{ readonly kind: 'ok'; readonly configs: Configs } | TopicError> {
    const table = configs['bayou.attach.table']
    try {
      const version = await this.topics.examine(attachmentOf(configs, this.placeOf))
      const isLatest = configs['bayou.attach.from'] === 'latest'
      return { kind: 'ok', configs: isLatest ? { ...configs, 'bayou.attach.from': `${VERSION}${version + 1}` } : configs }
    } catch (failure) {
      if (!(failure instanceof StoreError || failure instanceof DeltaError)) throw failure
      const isTransient = failure instanceof StoreError && failure.retriable
      const code = isTransient
        ? KafkaError.REQUEST_TIMED_OUT
        : failure.kind === 'denied'
          ? KafkaError.POLICY_VIOLATION
          : KafkaError.INVALID_CONFIG
      return topicError(code, `${table} cannot be attached: ${failure.message}`)
    }
  }

  async close(): Promise<void> {
    this.topics.close()
    await Promise.allSettled(Array.from(this.#others.values(), async store => (await store).close()))
  }

  /** Opens the store of a table that is to be attached. Throws StoreError, `denied` if the broker may not read there. */
  readonly placeOf = (address: string): Promise<TablePlace> => this.#open(address, false)

  /** As `placeOf`, for the table of an existing topic. */
  readonly placeOfAttached = (address: string): Promise<TablePlace> => this.#open(address, true)

  async #open(address: string, hasTopic: boolean): Promise<TablePlace> {
    const { config, store } = this.#deps
    const found = tableAddress(address, config.store, listItems(config['attach.allow']), this.folders, hasTopic)
    if (found.kind === 'refused') throw new StoreError('denied', found.reason)
    if (found.kind === 'other' && found.mayBeLink === true) {
      const path = join(found.store, found.location)
      // If there is no such folder, reading the table reports that.
      const real = await realpath(path).catch(() => path)
      return { store: await this.#other(dirname(real)), location: basename(real) }
    }
    const place = { store: found.kind === 'own' ? store : await this.#other(found.store), location: found.location }
    for (const prefix of found.unlessInstalledAt ?? []) {
      if ((await place.store.list(prefix + journalPrefix, { limit: 1 })).length === 0) continue
      throw new StoreError('denied', `${address} belongs to another installation of Bayou: name its folder in the setting attach.allow`)
    }
    return place
  }

  #other(address: string): Promise<ObjectStore> {
    let store = this.#others.get(address)
    if (store === undefined) {
      store = this.#deps.openStore(address)
      this.#others.set(address, store)
      // The next attempt opens it again.
      store.catch(() => this.#others.delete(address))
    }
    return store
  }
}
