/**
 * The settings that topics inherit from their leader. Each broker names its own in the journal, so that brokers can tell where they
 * disagree: a topic then changes its behavior with each move (ADR 166).
 */
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { ClusterState, IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { lossBetween, retentionRuleOf } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import { settingOf } from '../config/settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Origins } from './describe-configs.ts'
import { topicConfigDefinition, topicConfigs } from './topic-configs.ts'

type Host = IncarnationRecord['host']

const names: readonly SettingName[] = [
  ...topicConfigs
    .flatMap(({ setting, withoutEffect }) => (setting === undefined || withoutEffect === true ? [] : [setting]))
    // Its default follows the memory of each broker.
    .filter(setting => setting !== 'table.flush.bytes'),
  'table.log.retention.ms',
  'table.deleted.file.retention.ms',
]

export interface Disagreement {
  readonly setting: SettingName
  /** Such as `-1 on broker 0, 2; 604800000 on broker 1`. */
  readonly values: string
}

/** Fields for the `host` of this broker's incarnation: a mark, and the settings that differ from their defaults. */
export function inheritedSettingsMark(config: Config): Host {
  const values = names.map(name => [name, settingOf(name).format(config[name])] as const)
  return { settings: 'inherited', ...Object.fromEntries(values.filter(([name, value]) => value !== valueIn({}, name))) }
}

/** Compares the brokers that serve. */
export function disagreementsIn(state: ClusterState): Disagreement[] {
  const brokers = liveIncarnations(state)
    .filter(({ status }) => status === 'serving')
    .toSorted((a, b) => a.brokerId - b.brokerId)
  return names.flatMap(setting => {
    const byValue = Map.groupBy(brokers, ({ host }) => valueIn(host, setting))
    const values = Array.from(byValue, ([value, some]) => `${value} on broker ${some.map(({ brokerId }) => brokerId).join(', ')}`)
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
    for (const one of found) if (!logged.has(one.setting)) log.warn(one, 'brokers disagree on a setting that topics inherit')
    logged = new Set(found.map(({ setting }) => setting))
  }
  signal.addEventListener('abort', journal.watch(follow))
  follow()
}

/**
 * Warns if this broker deletes records that the broker started before it has kept, only because settings are absent. A lone broker has no
 * other one to disagree with. `state` is from before this broker has joined.
 */
export function warnOfAbsentRetention(state: ClusterState, config: Config, origins: Origins, log: Logger): void {
  const before = [...state.incarnations.values()].findLast(({ host }) => host['backup'] === undefined)?.host
  if (before === undefined || !namesSettings(before)) return
  const own = inheritedSettingsMark(config)
  const absent = names.filter(name => before[name] !== undefined && own[name] === undefined && (origins[name] ?? 'default') === 'default')
  const earlier = Object.fromEntries(absent.map(name => [name, before[name]!]))
  const reason = lossBetween(ruleOf({ ...own, ...earlier }), ruleOf(own))
  if (reason !== null) log.warn({ earlier, reason }, 'settings of the last start are absent, so topics keep fewer records')
}

function ruleOf(host: Host): RetentionRule {
  return retentionRuleOf(name => {
    const { setting, default: byDefault } = topicConfigDefinition(name)!
    return setting === undefined ? byDefault! : valueIn(host, setting)
  })
}

function namesSettings(host: Host): boolean {
  return host['settings'] === 'inherited'
}

function valueIn(host: Host, name: SettingName): string {
  const setting = settingOf(name)
  return host[name] ?? setting.format(setting.default)
}
