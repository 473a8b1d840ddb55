/** The configs of topics and of this broker for DescribeConfigs and CreateTopics, with their sources and synonyms. */
import { configSource } from '../../protocol/messages/32-describe-configs.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { firstDefaults } from '../../storage/journal/first-defaults.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { settingNames, settingOf } from '../config/settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { configType, defaultTopicConfig, topicConfigs } from './topic-configs.ts'
import type { TopicConfigDefinition } from './topic-configs.ts'

/** The origins of the broker settings. A setting without an entry has its default. */
export type Origins = Readonly<Partial<Record<SettingName, string>>>

/** One of the values that a config has at different levels (topic, broker, default). */
interface ConfigValue {
  readonly name: string
  readonly value: string
  readonly source: number
}

export interface DescribedConfig {
  readonly name: string
  readonly value: string
  readonly source: number
  readonly readOnly: boolean
  readonly sensitive: boolean
  readonly type: number
  readonly documentation: string
  /** The values at all levels. The first one is in force, and each next one would be in force without those before it. */
  readonly synonyms: readonly ConfigValue[]
}

export function describeTopicConfigs(topic: TopicRecord, config: Config, origins: Origins): DescribedConfig[] {
  const shown = topicConfigs.filter(
    ({ name, removedInKafka4, attaches }) => (removedInKafka4 !== true && attaches !== true) || topic.configs[name] !== undefined,
  )
  return shown.map(definition => {
    const own = topic.configs[definition.name]
    const isUnstated = own === undefined && definition.setting !== undefined && (origins[definition.setting] ?? 'default') === 'default'
    const first = isUnstated && !topic.internal && !isAttached(topic) ? firstDefaults[definition.name] : undefined
    const inherited = inheritedValues(definition, topic.inherited?.[definition.name] ?? first, config, origins)
    const values = own === undefined ? inherited : [{ name: definition.name, value: own, source: configSource.topic }, ...inherited]
    return {
      name: definition.name,
      value: values[0]!.value,
      source: values[0]!.source,
      readOnly: false,
      sensitive: false,
      type: configType[definition.type],
      documentation: definition.documentation,
      synonyms: values,
    }
  })
}

/** The settings with Kafka's names. They are read-only, because they are fixed at the start. */
export function describeBrokerConfigs(config: Config, origins: Origins): DescribedConfig[] {
  return settingNames
    .filter(name => settingOf(name).kafka === true)
    .map(name => {
      const setting = settingOf(name)
      const values = settingValues(name, config, origins)
      return {
        name,
        value: values[0]!.value,
        source: values[0]!.source,
        readOnly: true,
        sensitive: setting.secret === true,
        type: configType[setting.type],
        documentation: setting.doc,
        synonyms: values,
      }
    })
}

/** `kept`: the value that the topic has from the setting of its leader, or of an earlier one. */
function inheritedValues(definition: TopicConfigDefinition, kept: string | undefined, config: Config, origins: Origins): ConfigValue[] {
  const { name, setting } = definition
  if (setting === undefined) return [{ name, value: defaultTopicConfig(definition, config), source: configSource.default }]
  const values = settingValues(setting, config, origins)
  if (kept === undefined || kept === values[0]!.value) return values
  return [{ name: setting, value: kept, source: configSource.staticBroker }, values.at(-1)!]
}

/** The value of a setting, followed by its default if it was set. */
export function settingValues(name: SettingName, config: Config, origins: Origins): ConfigValue[] {
  const setting = settingOf(name)
  const byDefault = { name, value: setting.format(setting.default), source: configSource.default }
  if ((origins[name] ?? 'default') === 'default') return [byDefault]
  return [{ name, value: setting.format(config[name]), source: configSource.staticBroker }, byDefault]
}
