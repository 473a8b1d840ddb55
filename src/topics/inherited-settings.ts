/**
 * The settings that topics inherit from their leader. Each broker names its own in the journal, so that brokers can tell where they
 * disagree: a topic then changes its behavior with each move (ADR 11).
 */
import { isDeepStrictEqual } from 'node:util'
import { lastHost, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { ClusterState, IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { firstDefaults } from '../../storage/journal/first-defaults.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { storedTopics } from '../../storage/journal/soft-deleted-topics.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import type { ConfigProblem } from '../config/load.ts'
import { settingOf } from '../config/settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Origins } from './describe-configs.ts'
import { givenConfigs, inherits, retentionConfigs } from './inherited-configs.ts'
import { configsOf, topicConfigDefinition, topicConfigs } from './topic-configs.ts'
import { logConfigOf } from './topic-log-config.ts'

type Host = IncarnationRecord['host']

const names: readonly SettingName[] = [
  ...topicConfigs
    .flatMap(({ setting, withoutEffect }) => (setting === undefined || withoutEffect === true ? [] : [setting]))
    // Its default follows the memory of each broker.
    .filter(setting => setting !== 'table.flush.bytes'),
  'table.log.retention.ms',
  'table.deleted.file.retention.ms',
]

const firstSettings = new Map(Object.entries(firstDefaults).map(([name, value]) => [topicConfigDefinition(name)!.setting, value]))

export interface Disagreement {
  readonly setting: SettingName
  /** Such as `-1 on broker 0, 2; 86400000 on broker 1`. */
  readonly values: string
}

/** Fields for the `host` of this broker's incarnation: a mark, and the settings that were given another value than their first default. */
export function inheritedSettingsMark(config: Config, origins: Origins): Host {
  const values = names.flatMap(name => {
    const setting = settingOf(name)
    const value = setting.format(config[name])
    const isAbsent = value === setting.format(setting.default) && (origins[name] ?? 'default') === 'default'
    return isAbsent || value === valueIn({}, name) ? [] : [[name, value] as const]
  })
  return { settings: 'inherited', ...Object.fromEntries(values) }
}

/** Compares the brokers that serve. */
export function disagreementsIn(state: ClusterState): Disagreement[] {
  const brokers = liveIncarnations(state)
    .filter(({ status }) => status === 'serving')
    .toSorted((a, b) => a.brokerId - b.brokerId)
  return names.flatMap(setting => {
    const byValue = Map.groupBy(brokers, ({ host }) => valueIn(host, setting))
    const values = Array.from(byValue, ([value, some]) => {
      const shown = value === firstSettings.get(setting) ? `${value} or no value` : value
      return `${shown} on broker ${some.map(({ brokerId }) => brokerId).join(', ')}`
    })
    return byValue.size > 1 ? [{ setting, values: values.join('; ') }] : []
  })
}

/** Logs each disagreement once for as long as it lasts. */
export function watchDisagreements(journal: Pick<Journal, 'state' | 'watch'>, log: Logger, signal: AbortSignal): void {
  let seen: ClusterState['incarnations'] | undefined
  let logged = new Set<SettingName>()
  const follow = (): void => {
    if (seen === journal.state.incarnations) return
    seen = journal.state.incarnations
    const found = disagreementsIn(journal.state)
    const advice = 'Give all brokers the same value, or set the config on the topics.'
    for (const one of found) if (!logged.has(one.setting)) log.warn({ ...one, advice }, 'brokers disagree on a setting that topics inherit')
    logged = new Set(found.map(({ setting }) => setting))
  }
  signal.addEventListener('abort', journal.watch(follow))
  follow()
}

/**
 * Returns the settings of the last start that are absent although a topic depends on them, because its record does not state them yet.
 * `state` is from before this broker has joined.
 */
export function absentRetention(state: JournalState, config: Config, origins: Origins): ConfigProblem[] {
  const before = lastHost(state)
  if (before === undefined || !namesSettings(before)) return []
  const given = givenConfigs(config, origins)
  return retentionConfigs.flatMap(name => {
    const setting = topicConfigDefinition(name)!.setting!
    const earlier = before[setting]
    if (earlier === undefined || given[name] !== undefined) return []
    const ruleOf = (topic: TopicRecord, value: string): RetentionRule =>
      logConfigOf({ ...firstDefaults, ...given, [name]: value, ...configsOf(topic) }, config)
    const changes = (topic: TopicRecord): boolean =>
      inherits(topic) &&
      configsOf(topic)[name] === undefined &&
      !isDeepStrictEqual(ruleOf(topic, earlier), ruleOf(topic, valueIn({}, setting)))
    const topic = [...storedTopics(state)].find(changes)
    if (topic === undefined) return []
    const message = `the last start had ${setting}=${earlier}, and without it topics such as ${topic.name} would keep other records than before: set ${setting} again, to this value or to the one that you want`
    return { setting, message }
  })
}

function namesSettings(host: Host): boolean {
  return host['settings'] === 'inherited'
}

function valueIn(host: Host, name: SettingName): string {
  const setting = settingOf(name)
  return host[name] ?? firstSettings.get(name) ?? setting.format(setting.default)
}
