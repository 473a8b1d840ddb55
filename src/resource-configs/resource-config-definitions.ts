/** The configs of groups (KIP-848) and of subscriptions to client metrics (KIP-714): names, defaults, and checks with Kafka's messages. */
import { KafkaError } from '../../protocol/errors.ts'
import type { ResourceKind } from '../../storage/journal/entries.ts'
import { COMMIT_DURABILITY, commitDurabilities, heartbeatGroupTypes, rangedGroupConfigs } from '../config/group-settings.ts'
import { settingOf } from '../config/settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { emptyItemMessage, flag, hasEmptyItem, int, listItems, offsetReset, oneOf } from '../metadata/config-values.ts'
import type { ValueCheck } from '../metadata/config-values.ts'
import { configLengthProblem } from '../metadata/metadata-limits.ts'
import { wholePattern } from '../patterns/whole-pattern.ts'

/** Resources whose configs DescribeConfigs and AlterConfigs know. Users, ACLs and quotas have APIs of their own. */
export type ConfigurableKind = Exclude<ResourceKind, 'user' | 'acl' | 'quota'>

export interface ResourceConfigDefinition {
  readonly name: string
  readonly type: 'boolean' | 'int' | 'list' | 'string'
  /** The default: the name of the broker setting that supplies it, or a literal value. */
  readonly default: SettingName | { readonly value: string }
  readonly check: (value: string, config: Config) => Refusal | null
  readonly documentation: string
}

/** Why configs are refused, with an error code of the protocol. */
export interface Refusal {
  readonly code: number
  readonly message: string
}

const ASSIGNMENT_INTERVAL_MAX_MS = 15_000
const METRICS_INTERVAL_MIN_MS = 100
const METRICS_INTERVAL_MAX_MS = 3_600_000

/** Attributes of clients that subscriptions can match. */
const CLIENT_ATTRIBUTES: ReadonlySet<string> = new Set([
  'client_instance_id',
  'client_id',
  'client_software_name',
  'client_software_version',
  'client_source_address',
  'client_source_port',
])

const commitDurability: ResourceConfigDefinition = {
  name: COMMIT_DURABILITY,
  type: 'string',
  default: 'group.commit.durability',
  check: value => checked(COMMIT_DURABILITY, value, oneOf(commitDurabilities)),
  documentation: settingOf('group.commit.durability').doc,
}

export const resourceConfigs: Readonly<Record<ConfigurableKind, readonly ResourceConfigDefinition[]>> = {
  group: [
    ...rangedGroupConfigs.map(withinSettings),
    commitDurability,
    ...heartbeatGroupTypes.map(type =>
      plain(
        `${type}.assignment.interval.ms`,
        'int',
        '1000',
        int(0, ASSIGNMENT_INTERVAL_MAX_MS),
        'Has no effect: the assignment is recomputed as soon as the group changes.',
      ),
    ),
    plain(
      'errors.deadletterqueue.copy.record.enable',
      'boolean',
      'false',
      flag,
      'Whether dead-letter records include the key and value of the original record.',
    ),
    plain(
      'errors.deadletterqueue.topic.name',
      'string',
      '',
      value => (value.trim().startsWith('__') ? "The name must not start with '__'" : null),
      'Dead-letter topic for records that the share group rejects or that reach the delivery count limit. If empty, no dead-letter records are written.',
    ),
    plain(
      'share.auto.offset.reset',
      'string',
      'latest',
      offsetReset,
      'Initial position of a share group in a partition: earliest, latest, or by_duration: followed by an ISO 8601 duration, such as by_duration:PT6H.',
    ),
    plain(
      'share.isolation.level',
      'string',
      'read_uncommitted',
      oneOf(['read_committed', 'read_uncommitted']),
      'Transaction isolation level of a share group. With read_committed, records of open or aborted transactions are not delivered.',
    ),
    plain('share.renew.acknowledge.enable', 'boolean', 'true', flag, 'Whether share group members may renew their record locks.'),
    plain('streams.assignor.name', 'string', 'sticky', oneOf(['sticky']), 'Task assignor of a streams group.'),
    plain(
      'streams.rack.aware.assignment.tags',
      'list',
      '',
      value => (new Set(listItems(value)).size < listItems(value).length ? 'Duplicate tags are not allowed' : null),
      "Client tags that members of a streams group should have. Members that lack one are notified. Like Kafka's sticky assignor, Bayou's does not use tags to place tasks.",
    ),
    upTo('streams.initial.rebalance.delay.ms', () => Infinity),
    upTo('streams.num.standby.replicas', config => config['group.streams.max.standby.replicas']),
  ].sort((a, b) => (a.name < b.name ? -1 : 1)),
  'client-metrics': [
    {
      name: 'interval.ms',
      type: 'int',
      default: { value: '300000' },
      check(value) {
        const problem = number('interval.ms', value, -Infinity, Infinity)
        if (problem !== null) return problem
        if (Number(value) >= METRICS_INTERVAL_MIN_MS && Number(value) <= METRICS_INTERVAL_MAX_MS) return null
        const range = `interval must be between ${METRICS_INTERVAL_MIN_MS} and ${METRICS_INTERVAL_MAX_MS} (1 hour)`
        return { code: KafkaError.INVALID_REQUEST, message: `Invalid value ${value} for interval.ms, ${range}` }
      },
      documentation: 'Interval at which clients push metrics, in milliseconds.',
    },
    {
      name: 'match',
      type: 'list',
      default: { value: '' },
      check: matchProblem,
      documentation:
        'Selects the clients that push metrics: a list of attribute=pattern entries, all of which must match. The attributes are defined in KIP-714. Each pattern is an RE2 regular expression that must match the whole value.',
    },
    {
      name: 'metrics',
      type: 'list',
      default: { value: '' },
      check: () => null,
      documentation: 'Name prefixes of the metrics that clients push. * selects all metrics.',
    },
  ],
}

/** The value that counts if a resource has none of its own. */
export function defaultResourceConfig({ default: fallback }: ResourceConfigDefinition, config: Config): string {
  return typeof fallback === 'string' ? settingOf(fallback).format(config[fallback]) : fallback.value
}

export function unknownResourceConfig(resource: ConfigurableKind, name: string): Refusal {
  if (resource === 'client-metrics') return { code: KafkaError.INVALID_REQUEST, message: `Unknown client metrics configuration: ${name}` }
  return invalid(`Unknown group config name: ${name}`)
}

/** Checks all configs of one resource. */
export function resourceConfigsProblem(
  resource: ConfigurableKind,
  configs: Readonly<Record<string, string>>,
  config: Config,
): Refusal | null {
  const tooLong = configLengthProblem(Object.entries(configs))
  if (tooLong !== null) return invalid(tooLong)
  for (const [name, value] of Object.entries(configs)) {
    const definition = resourceConfigs[resource].find(candidate => candidate.name === name)
    if (definition?.type === 'list' && hasEmptyItem(value)) return invalid(emptyItemMessage(name))
    const problem = definition === undefined ? unknownResourceConfig(resource, name) : definition.check(value, config)
    if (problem !== null) return problem
  }
  if (resource !== 'group') return null
  for (const type of heartbeatGroupTypes) {
    const [session, heartbeat] = [`${type}.session.timeout.ms`, `${type}.heartbeat.interval.ms`]
    if (Number(groupConfigOf(session, configs, config)) <= Number(groupConfigOf(heartbeat, configs, config)))
      return invalid(`${session} must be greater than ${heartbeat}`)
  }
  return null
}

/** Returns the value of a config for a group that has these configs of its own. */
export function groupConfigOf(name: string, own: Readonly<Record<string, string>>, config: Config): string {
  return (
    own[name]?.trim() ??
    defaultResourceConfig(
      resourceConfigs.group.find(definition => definition.name === name)!,
      config,
    )
  )
}

/** A config whose default and range are settings of the broker. */
function withinSettings({ name, setting, min, max }: (typeof rangedGroupConfigs)[number]): ResourceConfigDefinition {
  const check: ResourceConfigDefinition['check'] = (value, config) => {
    const problem = number(name, value, -Infinity, Infinity)
    if (problem !== null) return problem
    if (Number(value) < Number(config[min as SettingName])) return invalid(`${name} must be greater than or equal to ${min}`)
    return Number(value) > Number(config[max as SettingName]) ? invalid(`${name} must be less than or equal to ${max}`) : null
  }
  return { name, type: 'int', default: setting as SettingName, check, documentation: settingOf(setting as SettingName).doc }
}

/** A config from 0 to a maximum whose default is the setting `group.<name>`. */
function upTo(name: string, max: (config: Config) => number): ResourceConfigDefinition {
  const setting = `group.${name}` as SettingName
  return {
    name,
    type: 'int',
    default: setting,
    check: (value, config) => number(name, value, 0, max(config)),
    documentation: settingOf(setting).doc,
  }
}

/** A config that does not depend on settings. */
function plain(
  name: string,
  type: ResourceConfigDefinition['type'],
  value: string,
  check: ValueCheck,
  documentation: string,
): ResourceConfigDefinition {
  return { name, type, default: { value }, check: given => checked(name, given, check), documentation }
}

function number(name: string, value: string, min: number, max: number): Refusal | null {
  return checked(name, value, int(min, max))
}

function checked(name: string, value: string, check: ValueCheck): Refusal | null {
  const problem = check(value)
  return problem === null ? null : invalid(`Invalid value ${value} for configuration ${name}: ${problem}`)
}

function matchProblem(value: string): Refusal | null {
  for (const item of listItems(value)) {
    const [attribute = '', ...pattern] = item.split('=')
    if (pattern.length !== 1 || !CLIENT_ATTRIBUTES.has(attribute.trim()) || wholePattern(pattern[0]!) === null) {
      return invalid(`Illegal client matching pattern: ${item}`)
    }
  }
  return null
}

function invalid(message: string): Refusal {
  return { code: KafkaError.INVALID_CONFIG, message }
}
