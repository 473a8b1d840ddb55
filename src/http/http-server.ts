/**
 * The server of the HTTP port. It hands each request to the gate (`gate/gate.ts`), which authenticates, limits and routes it, together with
 * the service that owns the request's path.
 */
import { lookup } from 'node:dns/promises'
import type { Server, Socket } from 'node:net'
import { fastify } from 'fastify'
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Address } from '../config/setting.ts'
import type { LiveCertificates } from '../security/live-certificates.ts'
import { apiDialect } from './gate/dialects.ts'
import type { Gate } from './gate/gate.ts'
import type { Service } from './gate/route.ts'

export interface HttpServer {
  /** The address with the port in use. */
  readonly address: Address
  readonly services: readonly Service[]
  /** Closes all connections, also those with open requests. */
  close(): Promise<void>
}

export interface HttpOptions {
  readonly address: Address
  readonly gate: Gate
  readonly services: readonly Service[]
  /** Null if the port does not use TLS. */
  readonly certificates: LiveCertificates | null
}

/** A URL may have a cursor with the offsets of 10,000 partitions. */
const headerBytesMax = 256 * 1024
const requestMs = 30_000
const handshakeMs = 10_000

/** Rejects with the error of the system if the address cannot be used. */
export async function startHttpServer(options: HttpOptions): Promise<HttpServer> {
  const { address, gate, services, certificates } = options
  const app = create(options)
  for (const service of services) {
    // The first hook takes over the request, so that fastify reads no body.
    const onRequest = async (request: FastifyRequest, reply: FastifyReply): Promise<void> =>
      await gate.pass(service, request.raw, reply.hijack().raw)
    for (const path of service.dialect.paths) app.all(path, { onRequest }, () => undefined)
  }
  pace(app.server, certificates === null ? 'connection' : 'secureConnection', gate)
  app.server.on('connection', (socket: Socket) => gate.connections.accept(socket))
  // For the name localhost, fastify would open a second server, whose connections would bypass the two hooks above. Clients of
  // that name try both addresses, but the command line and many others name 127.0.0.1.
  const host = address.host === 'localhost' ? (await lookup(address.host, { order: 'ipv4first' })).address : address.host
  await app.listen({ host, port: address.port })
  const bound = app.server.address()
  const port = typeof bound === 'object' && bound !== null ? bound.port : address.port
  return {
    address: { host: address.host, port },
    services,
    async close() {
      certificates?.close()
      await app.close()
    },
  }
}

/**
 * Wraps each connection in a `PacedSocket`, which passes the server one request at a time however many the client has pipelined. Node's own
 * listener for `event` accepts any Duplex in place of a socket.
 */
function pace(server: Server, event: string, gate: Gate): void {
  const listeners = server.listeners(event)
  server.removeAllListeners(event).on(event, (socket: Socket) => {
    const paced = gate.pace(socket)
    for (const listener of listeners) listener.call(server, paced)
  })
}

function create({ certificates, services }: HttpOptions): FastifyInstance {
  const options = {
    bodyLimit: 1024,
    requestTimeout: requestMs,
    forceCloseConnections: true,
    frameworkErrors: (error: FastifyError, { url }: FastifyRequest, reply: FastifyReply) => refuseUrl(error, url, reply, services),
    // No route has a schema. Without these compilers fastify would still load its validator.
    schemaController: { compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas } },
  }
  if (certificates === null) return fastify({ ...options, http: { maxHeaderSize: headerBytesMax } })
  const app = fastify({
    ...options,
    https: { ...certificates.usual.options, handshakeTimeout: handshakeMs, maxHeaderSize: headerBytesMax },
  })
  certificates.onChange = identity => app.server.setSecureContext(identity.options)
  return app
}

/** Answers a request whose URL the router cannot parse. */
function refuseUrl(error: FastifyError, url: string, reply: FastifyReply, services: readonly Service[]): void {
  const hint = error.code === 'FST_ERR_BAD_URL' ? { hint: 'Escape names in a URL as UTF-8: % is %25.' } : {}
  const status = error.statusCode ?? 400
  const dialect = services.find(service => service.dialect.paths.includes(`/${url.split('/')[1]}/*`))?.dialect ?? apiDialect
  void reply.code(status).send(dialect.errorOf(status, { error: error.message, code: 'INVALID_INPUT', ...hint }))
}

function noSchemas(): never {
  throw new Error('no route has a schema')
}
