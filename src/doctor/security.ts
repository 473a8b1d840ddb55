/** Checks the security settings of a broker: what is open to the network, what has no effect, and certificates that expire. */
import { isLoopback } from '../config/addresses.ts'
import { listenersOf, settingsOf } from '../config/listeners.ts'
import { securityWarnings } from '../config/security-warnings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import type { SignedIn } from '../security/principal.ts'
import { SecuritySettingError } from '../security/setting-error.ts'
import { readTlsFiles, tlsIdentities } from '../security/tls-material.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const DAY_MS = 86_400_000
const EXPIRY_DAYS = 30
const ADDRESSES_MAX = 10

export function* checkSecurity(config: Config, isGiven: (name: SettingName) => boolean, nowMs: number): Generator<Finding> {
  for (const { message, settings } of securityWarnings(config, isGiven))
    yield warning('security.settings', 'settings', sentence(message), `Check ${settings.join(', ')}.`)
  for (const listener of listenersOf(config)) {
    const { name, protocol, address } = listener
    const [subject, own] = [`listener ${name}`, settingsOf(listener, config)]
    const hasTls = protocol.endsWith('SSL')
    if (hasTls) yield* checkCertificates(own, subject, nowMs)
    if (isLoopback(address.host)) continue
    const authenticates = protocol.startsWith('SASL') || (hasTls && own['ssl.client.auth'] === 'required')
    if (config['authorizer.class.name'] === '') {
      const advice = 'Set authorizer.class.name, and allow each user what it needs with ACLs.'
      const message = 'Every client that reaches it may read, write and delete all topics.'
      if (authenticates) yield { ...warning('security.acls', subject, 'Every user may do everything.', advice), severity: 'info' }
      else yield warning('security.authentication', subject, message, `Use the protocol SASL_SSL in listeners. ${advice}`)
    }
    if (hasTls) continue
    const sendsSecrets = authenticates && own['sasl.enabled.mechanisms'].some(mechanism => !mechanism.startsWith('SCRAM'))
    const message = `${sendsSecrets ? 'Passwords, tokens and records' : 'Records'} cross the network without encryption.`
    yield warning('security.encryption', subject, message, 'Use the protocol SASL_SSL or SSL in listeners.')
  }
  yield* checkHttp(config, nowMs)
}

/** `warnings` are by setting. */
export function checkLiterals(warnings: Readonly<Record<string, readonly string[]>>): Finding[] {
  const advice = 'Correct the entry, unless it is meant as it is written.'
  return Object.entries(warnings).flatMap(([setting, all]) => all.map(one => warning('security.literal', setting, sentence(one), advice)))
}

/** A new password closes no connection, so that a planned rotation interrupts nothing. After a leak, that must not go unnoticed. */
export function checkFormerLogins(nodeId: number, logins: readonly SignedIn[]): Finding[] {
  const advice =
    'After a planned change, restart these clients with the new password. After a leak, remove the user, wait until this finding is gone, and add the user again.'
  return Array.from(
    Map.groupBy(logins, ({ user }) => user),
    ([user, own]) => {
      const addresses = [...new Set(own.map(({ address }) => address))]
      const from = `${addresses.slice(0, ADDRESSES_MAX).join(', ')}${addresses.length > ADDRESSES_MAX ? ' and others' : ''}`
      const connections = own.length === 1 ? '1 connection' : `${own.length} connections`
      return warning(
        'security.password',
        `user ${user}`,
        `Broker ${nodeId} has ${connections} that signed in with a former password, from ${from}.`,
        advice,
      )
    },
  )
}

function* checkHttp(config: Config, nowMs: number): Generator<Finding> {
  const { http, 'http.auth': auth, 'http.api': api, 'http.tls': hasTls } = config
  const [id, subject] = ['security.http', 'HTTP port']
  if (http !== null && hasTls) yield* checkCertificates(config, subject, nowMs)
  if (http === null || isLoopback(http.host)) return
  if (auth !== 'none') {
    if (!hasTls) yield warning(id, subject, 'Passwords or tokens cross the network without encryption.', 'Set http.tls.')
  } else if (api === 'read' || api === 'write') {
    const message = `Every client that reaches it may ${api === 'read' ? 'read records' : 'read records and change topics'} as User:ANONYMOUS.`
    yield warning(id, subject, message, 'Set http.auth, or set http.api to auto.')
  } else
    yield {
      ...warning(id, subject, 'Every client that reaches it sees metrics and the names of topics.', 'Set http.auth.'),
      severity: 'info',
    }
}

function* checkCertificates(settings: Config, subject: string, nowMs: number): Generator<Finding> {
  const id = 'security.certificate'
  const advice = 'Replace the certificate. The broker reads changed files without a restart.'
  try {
    for (const { certificate } of tlsIdentities(readTlsFiles(settings), settings)) {
      const days = (certificate.validToDate.getTime() - nowMs) / DAY_MS
      const time = certificate.validToDate.toISOString()
      if (days < 0) yield { id, severity: 'error', subject, message: `Its certificate expired at ${time}.`, advice }
      else if (days < EXPIRY_DAYS) yield warning(id, subject, `Its certificate expires at ${time}.`, advice)
    }
  } catch (error) {
    if (!(error instanceof SecuritySettingError)) throw error
    yield warning(id, subject, sentence(error.message), 'Mend the files before the next start. The broker still uses the earlier ones.')
  }
}

function warning(id: string, subject: string, message: string, advice: string): Finding {
  return { id, severity: 'warning', subject, message, advice }
}
