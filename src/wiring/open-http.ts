/** Opens the HTTP port: its address, its certificates, its gate, and the routes that need no started broker. */
import type { Clock } from '../../storage/env.ts'
import type { Broker } from '../api/common/services.ts'
import { canonicalAddress } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'
import type { Examination } from '../doctor/socket.ts'
import { consoleRoutes } from '../http/console-files.ts'
import { Authentication } from '../http/gate/authentication.ts'
import { apiDialect, catalogDialect, registryDialect, signOnDialect } from '../http/gate/dialects.ts'
import { Gate } from '../http/gate/gate.ts'
import type { Routes, Service } from '../http/gate/route.ts'
import { startHttpServer } from '../http/http-server.ts'
import type { HttpServer } from '../http/http-server.ts'
import type { HttpSource } from '../http/http-source.ts'
import { plainService, statusRoutes } from '../http/plain-routes.ts'
import { tokenService } from '../http/token-route.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { LiveCertificates } from '../security/live-certificates.ts'
import { portTokenVerifier } from '../security/port-tokens.ts'

export interface HttpParts {
  readonly config: Config
  readonly clock: Clock
  readonly log: Logger
  readonly metrics: Metrics
  readonly source: HttpSource
  /** Null until the users and ACLs are known. */
  readonly broker: () => Pick<Broker, 'leaders' | 'users' | 'authorizer' | 'audit' | 'journal'> | null
  /** The API, the schema registry and the Iceberg catalog. By default they answer with 503, since a client takes a 404 as final. */
  readonly apis?: readonly Service[]
  /** Runs the doctor's checks. Resolves to null while the broker starts. */
  readonly examine?: () => Promise<Examination | null>
}

const notReady = [apiDialect, registryDialect, catalogDialect].map((dialect): Service => ({ dialect, routes: () => null }))

/** Returns null if there is no HTTP port. Rejects if the certificates or the address cannot be used. */
export async function openHttp(parts: HttpParts): Promise<HttpServer | null> {
  const { config, clock, log, metrics, source, broker, apis = notReady } = parts
  const { http: address } = config
  if (address === null) return null
  const logLimiter = new RateLimiter(clock)
  const certificates = config['http.tls']
    ? new LiveCertificates({ listener: 'http', settings: config, clock, log, logLimiter, onExpiry: metrics.server.certificateExpiry })
    : null
  try {
    const verify = portTokenVerifier(config, clock, log)
    const authentication = new Authentication({ config, clock, log, accounts: broker, verify })
    const gate = new Gate({ config, clock, log, authentication, authority: broker })
    const plain = plainService([...statusRoutes(source, metrics.registry, config), ...consoleRoutes()])
    let signOnRoutes: Promise<Routes> | null = null
    const signOn: Service = {
      dialect: signOnDialect,
      routes: () => (signOnRoutes ??= import('../http/sign-on.ts').then(module => module.signOnRoutes({ config, clock, log, verify }))),
    }
    const server = await startHttpServer({ address, gate, services: [plain, tokenService(authentication), signOn, ...apis], certificates })
    return ['0.0.0.0', '::'].includes(canonicalAddress(address.host)) ? await withDoctorSocket(server, parts) : server
  } catch (error) {
    certificates?.close()
    throw error
  }
}

/** A port on all addresses, as in a container, trusts no client for being local. So the doctor gets a socket for as long as it is open. */
async function withDoctorSocket(server: HttpServer, { examine, source, log }: HttpParts): Promise<HttpServer> {
  const { doctorSocketPath, serveDoctor } = await import('../doctor/socket.ts')
  const path = doctorSocketPath(server.address.port)
  if (path === null) return server
  try {
    const closeSocket = await serveDoctor(path, async () => {
      const examination = (await examine?.()) ?? null
      if (examination === null) throw new Error(`it is not ready (${await source.notReady()})`)
      return examination
    })
    return {
      ...server,
      close() {
        closeSocket()
        return server.close()
      },
    }
  } catch (error) {
    log.info({ reason: (error as Error).message }, 'the doctor has no socket, and needs access to the HTTP port')
    return server
  }
}
