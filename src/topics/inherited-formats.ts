/**
 * Keeps the formats that a topic has inherited from the settings of a broker in its record, so that a broker without these settings takes
 * no columns away (ADR 166). In force is the topic's own config, else the setting if its leader was given one, else the inherited value.
 */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import type { ShardFacts } from '../../storage/shard/shard-services.ts'
import type { TopicId } from '../../storage/types.ts'
import { defaultConfig } from '../config/settings.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Origins } from './describe-configs.ts'
import { formatsOfTable } from './table-formats.ts'
import { configsOf, defaultTopicConfig, topicConfigDefinition } from './topic-configs.ts'

type Configs = Readonly<Record<string, string>>

const usual = defaultConfig()
/** The configs that a setting supplies, and whose change rebuilds the columns of a table. */
const formats = ['bayou.value.format', 'bayou.key.format', 'bayou.value.columns.max'].map(name => {
  const definition = topicConfigDefinition(name)!
  return { name, definition, byDefault: defaultTopicConfig(definition, usual) }
})

export class InheritedFormats {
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
    this.#given = givenFormats(config, origins)
  }

  /** Returns the record by which a shard of this broker works. If that differs from `topic`, the journal gets the difference. */
  forShard(topic: TopicRecord, { isFirst, table }: ShardFacts): TopicRecord {
    if (!inherits(topic)) return topic
    if (table !== undefined) this.#found.set(topic.id, formatsOfTable(table, configsOf(topic), this.#config))
    const inherited = this.#changed(topic, isFirst)
    if (inherited === null) {
      this.#found.delete(topic.id)
      return topic
    }
    if (this.#journal.state.topics.has(topic.id)) void this.#store(topic.id, isFirst)
    return { ...topic, inherited }
  }

  /**
   * Returns null if the topic has what it should. Only the leader of the first shard replaces a value, or leaders with different settings
   * would take turns.
   */
  #changed(topic: TopicRecord, isFirst: boolean): Configs | null {
    const changes = formats.flatMap(({ name, byDefault }) => {
      if (topic.configs[name] !== undefined) return []
      const [stored, given, found] = [topic.inherited?.[name], this.#given[name], this.#found.get(topic.id)?.[name]]
      const wanted = (isFirst ? (given ?? stored) : (stored ?? given)) ?? found ?? byDefault
      const isImplied = stored === undefined && wanted === byDefault && (found ?? byDefault) === byDefault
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
      this.#log.warn({ id, err }, 'the formats of a topic could not be written to the journal; its next leader tries again')
    }
  }
}

/** Returns a new topic with the formats of this broker, which spares its leader an entry in the journal. */
export function withGivenFormats(topic: TopicRecord, config: Config): TopicRecord {
  const inherited = Object.entries(givenFormats(config, {})).filter(([name]) => topic.configs[name] === undefined)
  return inherited.length === 0 || !inherits(topic) ? topic : { ...topic, inherited: Object.fromEntries(inherited) }
}

/**
 * What a topic inherits once its configs are `own`. To remove a format from them is to ask for the brokers' format, so the table, which
 * still shows the removed one, must not count.
 */
export function inheritedAfter(topic: TopicRecord, own: Configs, config: Config): Pick<TopicRecord, 'inherited'> {
  const removed = formats.filter(({ name }) => topic.configs[name] !== undefined && own[name] === undefined)
  if (removed.length === 0 || !inherits(topic)) return {}
  const ofBroker = Object.fromEntries(removed.map(({ name, definition }) => [name, defaultTopicConfig(definition, config)]))
  return { inherited: { ...ofBroker, ...topic.inherited } }
}

function givenFormats(config: Config, origins: Origins): Configs {
  const given = formats.flatMap(({ name, definition, byDefault }) => {
    const value = defaultTopicConfig(definition, config)
    return value === byDefault && (origins[definition.setting!] ?? 'default') === 'default' ? [] : [[name, value] as const]
  })
  return Object.fromEntries(given)
}

function inherits(topic: TopicRecord): boolean {
  return !topic.internal && !isAttached(topic)
}
