/**
 * Keeps the formats and the retention that a topic has inherited from the settings of a broker in its record, so that neither an absent
 * setting nor a new default takes columns or records away (ADR 11). In force is the topic's own config, else the setting if its leader was
 * given one, else the inherited value, else the first default that the config had.
 */
import { firstDefaults } from '../../storage/journal/first-defaults.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { retentionSettings } from '../../storage/journal/retention-settings.ts'
import type { ShardFacts } from '../../storage/shard/shard-services.ts'
import type { TopicId } from '../../storage/types.ts'
import { defaultConfig } from '../config/settings.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Origins } from './describe-configs.ts'
import { formatsOfTable } from './table-formats.ts'
import { defaultTopicConfig, topicConfigDefinition } from './topic-configs.ts'

type Configs = Readonly<Record<string, string>>

/** The configs that a setting supplies, and whose change rebuilds the columns of a table. */
const formats = ['bayou.value.format', 'bayou.key.format', 'bayou.value.columns.max']
/** The configs that a setting supplies, and whose change can delete records. */
export const retentionConfigs = Object.keys(retentionSettings)

const usual = defaultConfig()
const remembered = [...formats, ...retentionConfigs].map(name => {
  const definition = topicConfigDefinition(name)!
  const byDefault = defaultTopicConfig(definition, usual)
  const first = firstDefaults[name] ?? byDefault
  // A record may omit a value only if all releases would assume it.
  return { name, definition, byDefault, first, implied: first === byDefault ? byDefault : null }
})

export class InheritedConfigs {
  readonly #config: Config
  readonly #journal: Journal
  readonly #log: Logger
  /** The settings that this broker was given, by the names of their configs. */
  readonly #given: Configs
  /** What tables have shown, until the journal has it. */
  readonly #found = new Map<TopicId, Configs>()

  constructor(config: Config, origins: Origins, journal: Journal, log: Logger) {
    this.#config = config
    this.#journal = journal
    this.#log = log
    this.#given = givenConfigs(config, origins)
  }

  /** Returns the record by which a shard of this broker works. If that differs from `topic`, the journal gets the difference. */
  forShard(topic: TopicRecord, { isFirst, table }: ShardFacts): TopicRecord {
    if (!inherits(topic)) return topic
    if (table !== undefined) {
      const configs = { ...firstDefaults, ...this.#given, ...topic.inherited, ...topic.configs }
      this.#found.set(topic.id, formatsOfTable(table, configs, this.#config))
    }
    const inherited = this.#changed(topic, isFirst)
    if (inherited === null) this.#found.delete(topic.id)
    else if (this.#journal.state.topics.has(topic.id)) void this.#store(topic.id, isFirst)
    return { ...topic, inherited: { ...firstDefaults, ...(inherited ?? topic.inherited) } }
  }

  /**
   * Returns null if the topic has what it should. Only the leader of the first shard replaces a value, or leaders with different settings
   * would take turns. A format that nobody has stated is stored only after the table was read, because that may show another.
   */
  #changed(topic: TopicRecord, isFirst: boolean): Configs | null {
    const shown = this.#found.get(topic.id)
    const changes = remembered.flatMap(({ name, first, implied }) => {
      if (topic.configs[name] !== undefined) return []
      const [stored, given, found] = [topic.inherited?.[name], this.#given[name], shown?.[name]]
      const stated = (isFirst ? (given ?? stored) : (stored ?? given)) ?? found
      if (stated === undefined && shown === undefined && formats.includes(name)) return []
      const wanted = stated ?? first
      const isImplied = stored === undefined && wanted === implied && (found ?? implied) === implied
      return isImplied || wanted === stored ? [] : [[name, wanted] as const]
    })
    return changes.length === 0 ? null : { ...topic.inherited, ...Object.fromEntries(changes) }
  }

  async #store(id: TopicId, isFirst: boolean): Promise<void> {
    try {
      await this.#journal.append(({ topics }) => {
        const topic = topics.get(id)
        const inherited = topic && this.#changed(topic, isFirst)
        return inherited ? [{ type: 'topic-configs-set', id, configs: topic.configs, inherited }] : []
      })
    } catch (err) {
      this.#log.warn({ id, err }, 'the inherited configs of a topic could not be written to the journal; its next leader tries again')
    }
  }
}

/** Returns a new topic with the values of this broker. A record without them would be taken for one of an earlier release. */
export function withInherited(topic: TopicRecord, config: Config): TopicRecord {
  const inherited = remembered.flatMap(({ name, definition, implied }) => {
    const value = defaultTopicConfig(definition, config)
    return topic.configs[name] !== undefined || value === implied ? [] : [[name, value] as const]
  })
  return inherited.length === 0 || !inherits(topic) ? topic : { ...topic, inherited: Object.fromEntries(inherited) }
}

/**
 * What a topic inherits once its configs are `own`. To remove a config from them is to ask for the brokers' value, so neither the first
 * default nor the table, which still shows a removed format, must count.
 */
export function inheritedAfter(topic: TopicRecord, own: Configs, config: Config): Pick<TopicRecord, 'inherited'> {
  const removed = remembered.filter(({ name }) => topic.configs[name] !== undefined && own[name] === undefined)
  if (removed.length === 0 || !inherits(topic)) return {}
  const ofBroker = Object.fromEntries(removed.map(({ name, definition }) => [name, defaultTopicConfig(definition, config)]))
  // The inherited retention is not updated while the topic has its own, so it may be shorter than anybody wants by now.
  const kept = Object.entries(topic.inherited ?? {}).filter(([name]) => !(name in ofBroker && retentionConfigs.includes(name)))
  return { inherited: { ...ofBroker, ...Object.fromEntries(kept) } }
}

/** What a topic would inherit if this broker led it. A stored record may lack that until its leader has opened it. */
export function inheritedHere({ inherited }: TopicRecord, config: Config, origins: Origins): Configs {
  return { ...firstDefaults, ...inherited, ...givenConfigs(config, origins) }
}

/** Returns the record with the retention that is in force, also if it does not state that yet. */
export function withRetention<T extends TopicRecord>(topic: T, { config, configOrigins }: { config: Config; configOrigins: Origins }): T {
  return inherits(topic) ? { ...topic, inherited: { ...inheritedHere(topic, config, configOrigins), ...topic.inherited } } : topic
}

/** The settings that a broker was given, by the names of their configs. */
export function givenConfigs(config: Config, origins: Origins): Configs {
  const given = remembered.flatMap(({ name, definition, byDefault }) => {
    const value = defaultTopicConfig(definition, config)
    return value === byDefault && (origins[definition.setting!] ?? 'default') === 'default' ? [] : [[name, value] as const]
  })
  return Object.fromEntries(given)
}

export function inherits(topic: TopicRecord): boolean {
  return !topic.internal && !isAttached(topic)
}
