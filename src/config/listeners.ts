/** The listeners of the broker: from `listeners` and the settings beside it, or from the short form `listen` and `advertise`. */
import { hostname } from 'node:os'
import { replacedBy } from './given.ts'
import { overridesOf } from './security-settings.ts'
import type { Address } from './setting.ts'
import type { Config, SettingName } from './settings.ts'

export type SecurityProtocol = 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'

export interface ListenerConfig {
  /** In capital letters, as Kafka compares names. */
  readonly name: string
  readonly protocol: SecurityProtocol
  /** The address to bind. */
  readonly address: Address
  /** The address that is advertised to clients; null means the bound address. */
  readonly advertised: Address | null
}

/** What is wrong with the listeners: the setting to change, the one that it contradicts, and what is allowed. */
export type ListenerProblem =
  | { readonly name: SettingName; readonly other: SettingName; readonly allowed: string }
  /** The setting is valid only together with another one, as `advice` explains. */
  | { readonly name: SettingName; readonly advice: string }

type ListenerSettings = Pick<
  Config,
  'listen' | 'advertise' | 'listeners' | 'advertised.listeners' | 'listener.security.protocol.map' | 'inter.broker.listener.name'
>

const wildcards = new Set(['0.0.0.0', '::', '0:0:0:0:0:0:0:0'])
const portMax = 65_535
const allInterfaces = '0.0.0.0'
/** Kafka's config files list this listener for their controllers. Bayou has no controllers, and skips it. */
const controllerListener = 'CONTROLLER'

/** The listeners to open, in the order of the setting. The settings must have no `listenerProblems`. */
export function listenersOf(config: ListenerSettings): readonly ListenerConfig[] {
  const named = addresses(config.listeners)
  const advertised = new Map(addresses(config['advertised.listeners']))
  if (named.length === 0) {
    const told = config.advertise ?? withHostName(advertised.get('PLAINTEXT'))
    return [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', address: config.listen, advertised: told }]
  }
  const protocols = protocolsOf(config)
  return named.map(([name, address]) => ({
    name,
    protocol: protocols.get(name) ?? 'PLAINTEXT',
    address: address.host === '' ? { ...address, host: allInterfaces } : address,
    advertised: withHostName(advertised.get(name) ?? (address.host === '' ? address : undefined)),
  }))
}

/** As in Kafka, an address without a host is advertised with the name of this machine. */
function withHostName(address: Address | undefined): Address | null {
  return address?.host === '' ? { ...address, host: hostname() } : (address ?? null)
}

/**
 * Returns the broker's settings with the listener's overrides applied. As in Kafka, the broker-wide `ssl.client.auth` does not apply to
 * SASL listeners, whose clients are authenticated anyway.
 */
export function settingsOf({ name, protocol }: ListenerConfig, config: Config): Config {
  const clientAuth = protocol === 'SASL_SSL' ? ({ 'ssl.client.auth': 'none' } as const) : {}
  const own = overridesOf(config['listener.name'], name)
  const replaced = Object.fromEntries(replacedBy(setting => (own[setting] ?? '') !== '').map(setting => [setting, '']))
  // `one.address` does not apply to the inter-broker listener, so that tools that need the real brokers, such as for reassignments, can use
  // it.
  const isBetween = name === config['inter.broker.listener.name'].toUpperCase() && listenersOf(config).length > 1
  return { ...config, ...clientAuth, ...replaced, ...(isBetween && { 'one.address': null }), ...own }
}

/** Whether all clients of the listener must authenticate, with SASL or with a certificate. */
export function authenticates(listener: ListenerConfig, config: Config): boolean {
  return (
    listener.protocol.startsWith('SASL') || (listener.protocol === 'SSL' && settingsOf(listener, config)['ssl.client.auth'] === 'required')
  )
}

/**
 * Returns the settings of each listener whose OAUTHBEARER tokens the HTTP port also accepts. A listener that allows unsigned tokens only by
 * its own override relies on a trusted network, and is left out.
 */
export function tokenSettingsOf(config: Config): readonly Config[] {
  const unsigned = 'sasl.oauthbearer.unsecured.tokens.enable'
  return listenersOf(config)
    .filter(({ protocol }) => protocol.startsWith('SASL'))
    .map(listener => settingsOf(listener, config))
    .filter(own => own['sasl.enabled.mechanisms'].includes('OAUTHBEARER') && (config[unsigned] || !own[unsigned]))
}

/** Returns the settings of the first such listener that has an issuer URL. The console signs users in at that issuer. */
export function issuerSettingsOf(config: Config): Config | undefined {
  return tokenSettingsOf(config).find(own => /^https?:$/.test(URL.parse(own['sasl.oauthbearer.expected.issuer'])?.protocol ?? ''))
}

export function listenerProblems(config: ListenerSettings): readonly ListenerProblem[] {
  const problems: ListenerProblem[] = []
  const named = addresses(config.listeners)
  const advertised = addresses(config['advertised.listeners'])
  if (named.length === 0) {
    const told = listenersOf(config)[0]!.advertised
    if (told === null && wildcards.has(config.listen.host)) {
      problems.push({ name: 'listen', advice: unreachable('advertise', `kafka.example.com:${config.listen.port}`) })
    }
    if (told !== null && wildcards.has(told.host)) {
      const [name, prefix] = config.advertise === null ? (['advertised.listeners', 'PLAINTEXT://'] as const) : (['advertise', ''] as const)
      problems.push({ name, advice: unreachable('it', `${prefix}kafka.example.com:${told.port}`) })
    }
    if (advertised.some(([name, { port }]) => name !== 'PLAINTEXT' || port > portMax)) {
      problems.push({ name: 'advertised.listeners', other: 'listeners', allowed: 'only PLAINTEXT://host:port, unless listeners is set' })
    }
    return problems
  }
  const names = new Set(named.map(([name]) => name))
  if ([...named, ...advertised].some(([, { port }]) => port > portMax)) {
    problems.push({ name: 'listeners', other: 'advertised.listeners', allowed: `port numbers up to ${portMax}` })
  }
  const ports = named.map(([, { port }]) => port).filter(port => port !== 0)
  if (names.size < named.length || new Set(ports).size < ports.length) {
    problems.push({ name: 'listeners', other: 'listeners', allowed: 'unique listener names and ports' })
  }
  const protocols = protocolsOf(config)
  for (const name of names) {
    if (protocols.has(name)) continue
    problems.push({ name: 'listener.security.protocol.map', other: 'listeners', allowed: `a security protocol for the listener ${name}` })
  }
  for (const [name] of advertised) {
    if (!names.has(name))
      problems.push({ name: 'advertised.listeners', other: 'listeners', allowed: 'only listener names that are defined in listeners' })
  }
  for (const { name, address, advertised: told } of listenersOf(config)) {
    const { host, port } = told ?? address
    if (!wildcards.has(host)) continue
    const example = `${name}://kafka.example.com:${port}`
    problems.push(
      told === null
        ? { name: 'listeners', advice: unreachable('advertised.listeners', example) }
        : { name: 'advertised.listeners', advice: unreachable('it', example) },
    )
  }
  const between = config['inter.broker.listener.name'].toUpperCase()
  if (between !== '' && !names.has(between)) {
    problems.push({ name: 'inter.broker.listener.name', other: 'listeners', allowed: 'a listener name that is defined in listeners' })
  }
  return problems
}

/**
 * Finds overrides for a listener that does not exist. With a mistyped name, the real listener would silently lack settings such as
 * `ssl.client.auth`.
 */
export function overrideProblems(config: Config): readonly ListenerProblem[] {
  const prefixes = [controllerListener, ...listenersOf(config).map(({ name }) => name)].map(name => `${name.toLowerCase()}.`)
  return Object.keys(config['listener.name'])
    .filter(key => !prefixes.some(prefix => key.startsWith(prefix)))
    .map(key => ({ name: 'listeners', advice: `listener.name.${key} refers to a listener that is not defined in listeners` }))
}

function unreachable(setting: string, example: string): string {
  return `clients cannot connect to "all interfaces". Set ${setting} to an address that they can reach, for example ${example}`
}

export type NamedAddress = readonly [name: string, address: Address]

/** Parses `NAME://host:port,…`. An omitted host becomes the empty string. */
export function addresses(list: string): readonly NamedAddress[] {
  return items(list).flatMap((item): NamedAddress[] => {
    const [, name, host, port] = /^([^:]+):\/\/(.*):(\d+)$/.exec(item)!
    if (name!.toUpperCase() === controllerListener) return []
    return [[name!.toUpperCase(), { host: host!.replaceAll(/[[\]]/g, ''), port: Number(port) }]]
  })
}

function protocolsOf(config: ListenerSettings): ReadonlyMap<string, SecurityProtocol> {
  return new Map(
    items(config['listener.security.protocol.map']).map(item => {
      const [name, protocol] = item.split(':')
      return [name!.toUpperCase(), protocol as SecurityProtocol]
    }),
  )
}

function items(list: string): string[] {
  return list
    .split(',')
    .map(item => item.trim())
    .filter(item => item !== '')
}
