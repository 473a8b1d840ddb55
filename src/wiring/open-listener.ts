/** Opens one of the broker's listeners: certificates, keys and the port. Clients are let in when the broker can serve them. */
import { hostname } from 'node:os'
import type { Clock } from '../../storage/env.ts'
import type { BoundEndpoint } from '../api/common/services.ts'
import type { Users } from '../metadata/users.ts'
import { listenersOf, settingsOf } from '../config/listeners.ts'
import type { ListenerConfig } from '../config/listeners.ts'
import type { Address } from '../config/setting.ts'
import type { Config } from '../config/settings.ts'
import type { Loggers } from '../logging/loggers.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { saslOptions } from '../security/sasl-options.ts'
import type { SaslOptions } from '../security/sasl-session.ts'
import type { AdmissionLimits } from '../server/admission.ts'
import type { AuthenticationLimits } from '../server/authentication-queue.ts'
import { Listener } from '../server/listener.ts'
import { admissionLimits } from '../server/server.ts'
import { TlsAcceptor } from '../server/tls-acceptor.ts'

export interface OpenListener {
  readonly listener: Listener
  readonly endpoint: BoundEndpoint
  /** Null if the listener does not use TLS. */
  readonly tls: TlsAcceptor | null
  /** Null if the listener does not use SASL. The users are in the store, which is opened after the port. */
  readonly saslFor: ((users: Users) => SaslOptions) | null
  readonly limits: AdmissionLimits
  /** Undefined if the listener uses neither TLS nor SASL. */
  readonly authentication: AuthenticationLimits | undefined
}

export interface ListenerDependencies {
  readonly config: Config
  readonly clock: Clock
  readonly loggers: Loggers
  readonly metrics: Metrics
}

/** Most connections of a listener that are not authenticated. Each has up to 16 KiB of requests, and the buffers of TLS. */
const attemptsMax = 2000

/** Rejects if the certificates or keys cannot be used, and with the system's error if the port cannot be bound. */
export async function openListener(
  listener: ListenerConfig,
  { config, clock, loggers, metrics }: ListenerDependencies,
): Promise<OpenListener> {
  const { name, protocol, address, advertised } = listener
  const settings = settingsOf(listener, config)
  const log = loggers.of('server')
  const logLimiter = new RateLimiter(clock)
  const ended: SaslOptions['ended'] = ({ client, user, mechanism, reason }) => {
    metrics.server.authentication(mechanism, reason === null)
    const admitted = reason === null ? null : logLimiter.admit(client)
    if (admitted !== null) log.warn({ listener: name, client, user, mechanism, reason, ...admitted }, 'a client could not be authenticated')
  }
  const saslFor = protocol === 'SASL_PLAINTEXT' || protocol === 'SASL_SSL' ? await saslOptions(settings, clock, log, ended) : null
  const tls =
    protocol === 'SSL' || protocol === 'SASL_SSL'
      ? new TlsAcceptor({ listener: name, settings, clock, log, logLimiter, onExpiry: metrics.server.certificateExpiry })
      : null
  try {
    const opened = await Listener.bind(address)
    const bound = opened.address
    const told = advertised ?? { host: reachable(bound.host), port: 0 }
    const withPort = ({ host, port }: Address): Address => ({ host, port: port || bound.port })
    const one = settings['one.address']
    const endpoint = { name, protocol, address: bound, advertised: withPort(told), ...(one !== null && { oneAddress: withPort(one) }) }
    const authentication = protocol === 'PLAINTEXT' ? undefined : authenticationLimits(settings, config)
    return { listener: opened, endpoint, tls, saslFor, limits: admissionLimits(settings), authentication }
  } catch (error) {
    tls?.close()
    throw error
  }
}

/** Clients that are not authenticated get at most half of the connections of their listener, and all together half of the broker's. */
function authenticationLimits(own: Config, broker: Config): AuthenticationLimits {
  const connections = Math.min(own['max.connections'], broker['max.connections'] / listenersOf(broker).length)
  return { failureRate: own['max.connection.failure.rate'], attemptsMax: Math.min(attemptsMax, Math.ceil(connections / 2)) }
}

/** A client cannot connect to "all interfaces": it is told the name of this machine. */
function reachable(host: string): string {
  return host === '0.0.0.0' || host === '::' ? hostname() : host
}
