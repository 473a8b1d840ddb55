/** Relations between settings, such as a minimum that must not exceed its maximum. They are checked at the start. */
import { issuerSettingsOf, listenerProblems, overrideProblems, tokenSettingsOf } from './listeners.ts'
import { heartbeatGroupTypes, rangedGroupConfigs } from './group-settings.ts'
import { httpAuthOf } from './http-access.ts'
import type { ListenerProblem } from './listeners.ts'
import type { Config, SettingName } from './settings.ts'

export type RelationProblem = ListenerProblem

/** The smallest budget allowed. With less, producers could wait for more than five seconds. */
export const budgetDollarsMin = 10

/** The relations that `config` violates. */
export function brokenRelations(config: Config): readonly RelationProblem[] {
  const problems: RelationProblem[] = []
  const atMost = (name: SettingName & NumberSetting, other: SettingName & NumberSetting): void => {
    if (config[name] > config[other]) problems.push({ name, other, allowed: `at most ${other} (${config[other]})` })
  }
  const below = (name: SettingName & NumberSetting, other: SettingName & NumberSetting): void => {
    if (config[name] >= config[other]) problems.push({ name, other, allowed: `less than ${other} (${config[other]})` })
  }
  atMost('message.max.bytes', 'lane.segment.bytes')
  atMost('message.max.bytes', 'socket.request.max.bytes')
  atMost('lane.segment.bytes', 'lane.buffer.bytes')
  atMost('socket.request.max.bytes', 'queued.max.request.bytes')
  atMost('group.min.session.timeout.ms', 'group.max.session.timeout.ms')
  atMost('group.streams.num.standby.replicas', 'group.streams.max.standby.replicas')
  for (const { min, setting, max } of rangedGroupConfigs) {
    atMost(min as NumberSetting, setting as NumberSetting)
    atMost(setting as NumberSetting, max as NumberSetting)
  }
  for (const type of heartbeatGroupTypes) below(`group.${type}.heartbeat.interval.ms`, `group.${type}.session.timeout.ms`)
  const intervalMsMax = Math.floor(config['broker.session.timeout.ms'] / 3)
  if (config['broker.heartbeat.interval.ms'] > intervalMsMax) {
    const allowed = `at most a third of broker.session.timeout.ms (${intervalMsMax})`
    problems.push({ name: 'broker.heartbeat.interval.ms', other: 'broker.session.timeout.ms', allowed })
  }
  if (config.acls !== '' && config['authorizer.class.name'] === '') {
    problems.push({ name: 'authorizer.class.name', advice: 'the setting acls has no effect without an authorizer' })
  }
  if (config['store.s3.kms.key.id'] !== '' && !config['store.s3.encryption'].startsWith('aws:kms')) {
    problems.push({ name: 'store.s3.encryption', other: 'store.s3.kms.key.id', allowed: 'aws:kms or aws:kms:dsse' })
  }
  if (config['cost.budget.dollars'] > 0 && config['cost.budget.dollars'] < budgetDollarsMin)
    problems.push({ name: 'cost.budget.dollars', advice: `expected 0 for no budget, or at least ${budgetDollarsMin}` })
  for (const name of ['lane.store.endpoint', 'lane.store.region'] as const) {
    if (config[name] !== '' && !config['lane.store'].startsWith('s3://'))
      problems.push({ name, advice: 'it has no effect unless lane.store begins with s3://' })
  }
  if (config['catalog.credential'] !== '' && !config['catalog.url'].startsWith('http'))
    problems.push({ name: 'catalog.url', advice: 'catalog.credential has no effect without a Unity Catalog URL' })
  // In a policy, * is a wildcard and $ begins a variable. Directory buckets have no permissions by prefix.
  if (config['table.credentials.enable'] && !/^s3:\/\/(?![^/]*--xa?-s3(\/|$))[^*$]+$/.test(config.store))
    problems.push({
      name: 'table.credentials.enable',
      advice: 'it requires an s3:// store that is not a directory bucket and has no * or $ in its URL',
    })
  if (config.processes > 1 && config.store.startsWith('memory:')) {
    problems.push({ name: 'processes', other: 'store', allowed: '1, because processes cannot share an in-memory store' })
  }
  const ofListeners = [...listenerProblems(config), ...overrideProblems(config)]
  return [...problems, ...(ofListeners.length > 0 ? ofListeners : httpProblems(config))]
}

function* httpProblems(config: Config): Generator<RelationProblem> {
  if (config['http.auth'] === 'bearer' && config['http.token'] === '' && tokenSettingsOf(config).length === 0)
    yield { name: 'http.token', other: 'http.auth', allowed: 'a token of at least 16 characters' }
  const name = 'console.oidc.client.id'
  if (config[name] === '') {
    if (config['console.oidc.client.secret'] !== '') yield { name, advice: 'console.oidc.client.secret has no effect without it' }
    return
  }
  if (httpAuthOf(config) === 'none') yield { name, advice: 'it requires http.auth = bearer, or basic to accept passwords as well' }
  if (issuerSettingsOf(config) === undefined)
    yield {
      name,
      advice: 'it requires a SASL listener with OAUTHBEARER, and the identity provider URL in sasl.oauthbearer.expected.issuer',
    }
}

type NumberSetting = { [Name in SettingName]: Config[Name] extends number ? Name : never }[SettingName]
