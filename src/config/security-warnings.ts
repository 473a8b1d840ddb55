/** Finds settings that look like security but have no effect, or less than they seem to. Those that leave data open stop the start. */
import type { ConfigWarning } from './given.ts'
import { authenticates, issuerSettingsOf, listenersOf, settingsOf } from './listeners.ts'
import type { ListenerConfig } from './listeners.ts'
import { overridesOf, saslSettings, tlsSettings } from './security-settings.ts'
import { settingOf } from './settings.ts'
import type { Config, SettingName } from './settings.ts'

const listenerSecurity = Object.keys({ ...tlsSettings, ...saslSettings }) as readonly SettingName[]
const ofClientCertificates = /^ssl\.(truststore\.|principal\.)/
const loopbackUrl = /^http:\/\/(localhost|127\.[\d.]+|\[::1\])(:\d+)?(\/|$)/

/** An operator who sets one of these expects clients to be asked for a password, a token or a certificate, or traffic to be encrypted. */
const protections =
  /^(sasl\.(users|enabled\.mechanisms|oauthbearer\.jwks\.endpoint\.url)|ssl\.keystore\.(location|certificate\.chain|key))$/

/** Tells whether a setting comes from a flag, a variable or the file. */
type IsGiven = (name: SettingName) => boolean
type Finding = readonly [message: string, setting: string, stopsStart?: boolean]

export function securityWarnings(config: Config, isGiven: IsGiven): readonly ConfigWarning[] {
  return grouped(findingsOf(config, isGiven).filter(([, , stopsStart]) => stopsStart !== true))
}

/** The findings that stop the start. */
export function securityRefusals(config: Config, isGiven: IsGiven): readonly ConfigWarning[] {
  return grouped(findingsOf(config, isGiven).filter(([, , stopsStart]) => stopsStart === true))
}

function findingsOf(config: Config, isGiven: IsGiven): Finding[] {
  return [
    ...unusedByListeners(config, isGiven),
    ...weakTokens(config),
    ...weakAuthorization(config, isGiven),
    ...weakSignOn(config),
    ...unusedByHttp(config),
  ]
}

function grouped(found: readonly Finding[]): readonly ConfigWarning[] {
  return Array.from(
    Map.groupBy(found, ([message]) => message),
    ([message, all]) => ({ message, settings: [...new Set(all.map(([, setting]) => setting))] }),
  )
}

function* unusedByListeners(config: Config, isGiven: IsGiven): Generator<Finding> {
  const listeners = listenersOf(config)
  for (const name of listenerSecurity) {
    for (const listener of listeners) {
      const reason = name in overridesOf(config['listener.name'], listener.name) ? whyUnused(name, listener, config) : null
      if (reason === null || !promisesSecurity(name, settingsOf(listener, config))) continue
      const override = `listener.name.${listener.name.toLowerCase()}.${name}`
      yield [`settings of the listener ${listener.name} have no effect: ${reason}`, override, protects(name, settingsOf(listener, config))]
    }
    if (!isGiven(name) || !promisesSecurity(name, config) || isUsedByHttp(name, config)) continue
    // The listener that comes nearest to using the setting has the most helpful reason.
    const reasons = listeners.map(listener => whyUnused(name, listener, config))
    const reason = reasons.find(each => each !== noTls && each !== noSasl) ?? reasons[0]
    if (!reasons.includes(null)) yield [`settings for security have no effect: ${reason}`, name, protects(name, config)]
  }
}

function protects(name: SettingName, config: Config): boolean {
  return name === 'ssl.client.auth' ? config[name] === 'required' : protections.test(name)
}

const noTls = 'traffic is not encrypted unless listeners has the protocol SSL or SASL_SSL'
const noSasl = 'clients need no password or token unless listeners has the protocol SASL_SSL or SASL_PLAINTEXT'

/** Returns null if the setting has an effect on the listener. */
function whyUnused(name: SettingName, listener: ListenerConfig, config: Config): string | null {
  const own = settingsOf(listener, config)
  if (!name.startsWith('ssl.')) {
    if (name === 'connection.failed.authentication.delay.ms') return null
    if (!listener.protocol.startsWith('SASL')) return noSasl
    const mechanisms = own['sasl.enabled.mechanisms']
    if (name === 'sasl.users')
      return mechanisms.some(each => each !== 'OAUTHBEARER') ? null : 'OAUTHBEARER is the only mechanism in sasl.enabled.mechanisms'
    return name.includes('oauthbearer') && !mechanisms.includes('OAUTHBEARER') ? 'sasl.enabled.mechanisms does not have OAUTHBEARER' : null
  }
  if (!listener.protocol.endsWith('SSL')) return noTls
  if (own['ssl.client.auth'] !== 'none' || (name !== 'ssl.client.auth' && !ofClientCertificates.test(name))) return null
  const setting = listener.protocol === 'SSL' ? '' : `listener.name.${listener.name.toLowerCase()}.`
  return `clients need no certificate unless ${setting}ssl.client.auth is required`
}

/**
 * Whether the value suggests that the operator expects security from it. A default value does not, except for `sasl.enabled.mechanisms`.
 */
function promisesSecurity(name: SettingName, config: Config): boolean {
  const setting = settingOf(name)
  return name === 'sasl.enabled.mechanisms' || setting.format(config[name]) !== setting.format(setting.default)
}

function isUsedByHttp(name: SettingName, config: Config): boolean {
  if (config.http === null) return false
  if (name === 'sasl.users') return config['http.auth'] === 'basic'
  return config['http.tls'] && name.startsWith('ssl.') && name !== 'ssl.client.auth' && !ofClientCertificates.test(name)
}

function* weakTokens(config: Config): Generator<Finding> {
  for (const listener of listenersOf(config)) {
    const own = settingsOf(listener, config)
    if (!listener.protocol.startsWith('SASL') || !own['sasl.enabled.mechanisms'].includes('OAUTHBEARER')) continue
    const accepts = `the listener ${listener.name} accepts tokens`
    if (own['sasl.oauthbearer.unsecured.tokens.enable']) {
      yield [`${accepts} without a signature: every client can be any user`, 'sasl.oauthbearer.unsecured.tokens.enable']
      continue
    }
    if (!/[^\s,]/.test(own['sasl.oauthbearer.expected.audience'])) {
      yield [`${accepts} that were issued for other services: set the audience`, 'sasl.oauthbearer.expected.audience', true]
    }
    if (own['sasl.oauthbearer.expected.issuer'] === '') {
      yield [`${accepts} of every issuer that shares the keys: set the issuer`, 'sasl.oauthbearer.expected.issuer']
    }
    const url = own['sasl.oauthbearer.jwks.endpoint.url']
    if (url.startsWith('http:') && !loopbackUrl.test(url)) {
      yield ['the keys for tokens are fetched without TLS, so the network can replace them', 'sasl.oauthbearer.jwks.endpoint.url']
    }
  }
}

function* weakAuthorization(config: Config, isGiven: IsGiven): Generator<Finding> {
  const superUsers = config['super.users'].split(';').map(user => user.trim())
  if (config['authorizer.class.name'] === '') {
    const message = 'settings for security have no effect: all clients may do everything unless authorizer.class.name is set'
    if (superUsers[0] !== '') yield [message, 'super.users', !isGiven('authorizer.class.name')]
    if (config['allow.everyone.if.no.acl.found']) yield [message, 'allow.everyone.if.no.acl.found']
    return
  }
  if (superUsers.some(user => /,\s*User:/.test(user))) yield ['super users are separated by semicolons, not commas', 'super.users']
  if (!superUsers.includes('User:ANONYMOUS')) return
  for (const listener of listenersOf(config)) {
    if (authenticates(listener, config)) continue
    yield [`ACLs have no effect on the listener ${listener.name}: its clients are the super user ANONYMOUS`, 'super.users']
  }
}

function* weakSignOn(config: Config): Generator<Finding> {
  const issuer = config['console.oidc.client.id'] === '' ? '' : (issuerSettingsOf(config)?.['sasl.oauthbearer.expected.issuer'] ?? '')
  if (issuer.startsWith('http:') && !loopbackUrl.test(issuer))
    yield ['the console gets its tokens without TLS, so the network can read them', 'sasl.oauthbearer.expected.issuer']
}

function* unusedByHttp(config: Config): Generator<Finding> {
  if (config.http !== null && config['http.token'] !== '' && config['http.auth'] !== 'bearer') {
    yield ['settings for security have no effect: the HTTP port needs no token unless http.auth is bearer', 'http.token', true]
  }
}
