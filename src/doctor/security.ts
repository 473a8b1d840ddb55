/** Checks the security settings of a broker: what is open to the network, what has no effect, and certificates that expire. */
import { isLoopback } from '../config/addresses.ts'
import { httpAuthOf, isHttpClosed } from '../config/http-access.ts'
import { authenticates, listenersOf, settingsOf } from '../config/listeners.ts'
import { securityWarnings } from '../config/security-warnings.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { SecuritySettingError } from '../security/setting-error.ts'
import { readTlsFiles, tlsIdentities } from '../security/tls-material.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const DAY_MS = 86_400_000
const EXPIRY_DAYS = 30

export function* checkSecurity(config: Config, isGiven: (name: SettingName) => boolean, nowMs: number): Generator<Finding> {
  for (const { message, settings } of securityWarnings(config, isGiven))
    yield warning('security.settings', 'settings', sentence(message), `Check ${settings.join(', ')}.`)
  for (const listener of listenersOf(config)) {
    const { name, protocol, address } = listener
    const [subject, own] = [`listener ${name}`, settingsOf(listener, config)]
    const hasTls = protocol.endsWith('SSL')
    if (hasTls) yield* checkCertificates(own, subject, nowMs)
    if (isLoopback(address.host)) continue
    const needsLogin = authenticates(listener, config)
    if (config['authorizer.class.name'] === '') {
      const advice = 'Set authorizer.class.name, and use ACLs to grant each user only the permissions it needs.'
      const message = 'Authentication is not required, so any client that can reach this listener can read, write and delete all topics.'
      if (needsLogin)
        yield {
          ...warning('security.acls', subject, 'Authorization is disabled, so every authenticated user has full access.', advice),
          severity: 'info',
        }
      else yield warning('security.authentication', subject, message, `Use the SASL_SSL protocol in the listeners setting. ${advice}`)
    }
    if (hasTls) continue
    const sendsSecrets = needsLogin && own['sasl.enabled.mechanisms'].some(mechanism => !mechanism.startsWith('SCRAM'))
    const message = `${sendsSecrets ? 'Passwords, tokens and records' : 'Records'} are sent over the network unencrypted.`
    yield warning('security.encryption', subject, message, 'Use the SASL_SSL or SSL protocol in the listeners setting.')
  }
  yield* checkHttp(config, nowMs)
}

/** `warnings` are by setting. */
export function checkLiterals(warnings: Readonly<Record<string, readonly string[]>>): Finding[] {
  const advice = 'Correct the entry, unless it is meant literally.'
  return Object.entries(warnings).flatMap(([setting, all]) => all.map(one => warning('security.literal', setting, sentence(one), advice)))
}

function* checkHttp(config: Config, nowMs: number): Generator<Finding> {
  const { http, 'http.api': api, 'http.tls': hasTls } = config
  const [id, subject] = ['security.http', 'HTTP port']
  if (http !== null && hasTls) yield* checkCertificates(config, subject, nowMs)
  if (http === null || isLoopback(http.host) || isHttpClosed(config)) return
  if (httpAuthOf(config) !== 'none') {
    if (!hasTls) yield warning(id, subject, 'Passwords or tokens are sent over the network unencrypted.', 'Set http.tls.')
  } else if (api === 'read' || api === 'write') {
    const message = `Any client that can reach the HTTP port can ${api === 'read' ? 'read records' : 'read records and change topics'} as User:ANONYMOUS.`
    yield warning(id, subject, message, 'Set http.auth, or set http.api to auto.')
  } else
    yield {
      ...warning(id, subject, 'Any client that can reach the HTTP port can see metrics and topic names.', 'Set http.auth.'),
      severity: 'info',
    }
}

function* checkCertificates(settings: Config, subject: string, nowMs: number): Generator<Finding> {
  const id = 'security.certificate'
  const advice = 'Replace the certificate. The broker reloads the files without a restart.'
  try {
    for (const { certificate } of tlsIdentities(readTlsFiles(settings), settings)) {
      const days = (certificate.validToDate.getTime() - nowMs) / DAY_MS
      const time = certificate.validToDate.toISOString()
      if (days < 0) yield { id, severity: 'error', subject, message: `The TLS certificate expired at ${time}.`, advice }
      else if (days < EXPIRY_DAYS) yield warning(id, subject, `The TLS certificate expires at ${time}.`, advice)
    }
  } catch (error) {
    if (!(error instanceof SecuritySettingError)) throw error
    yield warning(
      id,
      subject,
      sentence(error.message),
      'Fix the TLS files before the next restart. The broker is still using the ones that it loaded earlier.',
    )
  }
}

function warning(id: string, subject: string, message: string, advice: string): Finding {
  return { id, severity: 'warning', subject, message, advice }
}
