/** Finds security that a cluster had, and that a start would turn off only because a setting is absent. */
import type { IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import { lastSecurity, securityFields } from '../../storage/journal/last-security.ts'
import type { LastSecurity } from '../../storage/journal/last-security.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { authenticates, listenersOf } from '../config/listeners.ts'
import type { ConfigProblem, LoadedConfig } from '../config/load.ts'
import { overridesOf } from '../config/security-settings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { countOfAcls } from './acl-store.ts'

interface Protection {
  readonly setting: SettingName
  readonly isInForce: (config: Config) => boolean
  /** Whether the absence of the setting opens something. Default: whenever it is not in force. */
  readonly isLacking?: (config: Config, last: LastSecurity) => boolean
  readonly loss: string
  /** The value that turns it off on purpose. */
  readonly off: string
}

const sslListeners = (config: Config, requiresCertificates: boolean): string[] =>
  listenersOf(config)
    .filter(listener => listener.protocol === 'SSL' && authenticates(listener, config) === requiresCertificates)
    .map(({ name }) => name)

/** Whether a listener needs no certificate only for lack of a setting, and either needed one at the last start, or replaces all that did. */
function lacksCertificates(config: Config, { certified, listeners }: LastSecurity): boolean {
  const open = sslListeners(config, false).filter(name => !('ssl.client.auth' in overridesOf(config['listener.name'], name)))
  return open.some(name => certified.includes(name) || (!listeners.includes(name) && sslListeners(config, true).length === 0))
}

const protections: readonly Protection[] = [
  {
    setting: 'listeners',
    isInForce: config => listenersOf(config).some(listener => authenticates(listener, config)),
    loss: 'clients had to authenticate at the last start of this cluster, and would no longer have to',
    off: 'PLAINTEXT://host:port',
  },
  {
    setting: 'ssl.client.auth',
    isInForce: config => sslListeners(config, true).length > 0,
    isLacking: lacksCertificates,
    loss: 'clients needed a certificate at the last start of this cluster, and would no longer need one',
    off: 'none',
  },
  {
    setting: 'authorizer.class.name',
    isInForce: config => config['authorizer.class.name'] !== '',
    loss: 'this cluster has ACLs or last ran with an authorizer, and all clients could do everything',
    off: `an empty string (--authorizer-class-name '')`,
  },
]

/** Fields for the `host` of this broker's incarnation: the settings that protect it, and the listeners that require certificates. */
export function securityMark(config: Config): IncarnationRecord['host'] {
  const secured = protections.flatMap(({ setting, isInForce }) => (isInForce(config) ? [setting] : []))
  return securityFields({ secured, certified: sslListeners(config, true) })
}

/** `state` is from before this broker has joined. */
export function absentSecurity(state: JournalState, { config, origins }: Pick<LoadedConfig, 'config' | 'origins'>): ConfigProblem[] {
  const last = lastSecurity(state)
  const had = new Set(last.secured)
  if (countOfAcls(state) > 0) had.add('authorizer.class.name')
  return protections
    .filter(({ setting }) => had.has(setting) && (origins[setting] ?? 'default') === 'default')
    .filter(({ isInForce, isLacking }) => isLacking?.(config, last) ?? !isInForce(config))
    .map(({ setting, loss, off }) => ({
      setting,
      message: `${setting} is not set, but ${loss}. Set it again, or set it to ${off} if that is intended`,
    }))
}
