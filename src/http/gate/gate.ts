/**
 * Every request of the HTTP port passes through the gate. It finds the route, and then applies the route's rule in this order: host name,
 * authentication, origin, `http.api`, the caller's share of connections and memory, body, the caller's turn, input, ACLs, audit log. It
 * counts the request, and formats each refusal as the service's *dialect* (its paths, media types and form of errors) requires.
 */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../../storage/env.ts'
import { httpClosedText, isHttpClosed } from '../../config/http-access.ts'
import type { Config } from '../../config/settings.ts'
import { RateLimiter } from '../../logging/logging.ts'
import type { Logger } from '../../logging/logging.ts'
import { principalText } from '../../security/principal.ts'
import { ApiError } from '../../contract/api-error.ts'
import { readBody } from '../json-body.ts'
import { nobody } from './authentication.ts'
import type { Authentication } from './authentication.ts'
import { Caller } from '../../callers/caller.ts'
import type { Authority, Identity } from '../../callers/caller.ts'
import { CONNECTIONS_MAX, Connections } from './connections.ts'
import { catalogDialect } from './dialects.ts'
import type { Dialect } from './dialects.ts'
import { FairScheduler } from './fair-scheduler.ts'
import { Holdings, uncounted } from '../../callers/holdings.ts'
import type { Hold, Holder } from '../../callers/holdings.ts'
import { apiHostCheck, hostCheck } from './host-names.ts'
import type { HostCheck } from './host-names.ts'
import { PacedSocket } from './paced-socket.ts'
import { permissionOf } from '../../callers/permission.ts'
import type { ClientKind, Permission } from '../../callers/permission.ts'
import { ResponseWriter } from './responses.ts'
import { match } from './route.ts'
import type { Answer, Call, Route, Routes, Rule, Service } from './route.ts'

export interface GateParts {
  readonly config: Config
  readonly clock: Clock
  readonly log: Logger
  readonly authentication: Authentication
  /** Null while the broker recovers. */
  readonly authority: () => Authority | null
}

/** One request on its way through the gate. */
interface Passage {
  readonly dialect: Dialect
  readonly request: IncomingMessage
  readonly socket: PacedSocket
  readonly writer: ResponseWriter
  readonly path: string
  readonly query: URLSearchParams
  routes: Routes | null
  key: string
}

const withBody: ReadonlySet<string | undefined> = new Set(['POST', 'PUT', 'PATCH'])
const proxyHeaders = ['forwarded', 'x-forwarded-for', 'x-real-ip', 'via']
const apiHeaders = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
}

export class Gate {
  readonly connections = new Connections()
  readonly #parts: GateParts
  readonly #holdings: Holdings
  readonly #scheduler: FairScheduler
  readonly #logLimiter: RateLimiter
  readonly #isOwnName: { readonly port: HostCheck; readonly api: HostCheck }
  readonly #isClosed: boolean
  readonly #permissions: Readonly<Record<ClientKind, Permission>>

  constructor(parts: GateParts) {
    const { config, clock } = parts
    this.#parts = parts
    this.#holdings = new Holdings(clock)
    this.#scheduler = new FairScheduler(clock)
    this.#logLimiter = new RateLimiter(clock)
    this.#isOwnName = { port: hostCheck(config), api: apiHostCheck(config) }
    this.#isClosed = isHttpClosed(config)
    this.#permissions = {
      direct: permissionOf(config, 'direct'),
      proxied: permissionOf(config, 'proxied'),
      oauth: permissionOf(config, 'oauth'),
    }
  }

  /** Returns the stream from which the server reads the requests of a connection. */
  pace(socket: Socket): PacedSocket {
    return new PacedSocket(socket, this.#scheduler)
  }

  /** Answers a request that came through `pace`. It never rejects. */
  async pass(service: Service, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { dialect } = service
    const [, path = '', query = ''] = dialect.url.exec(request.url ?? '') ?? []
    const writer = new ResponseWriter(
      response,
      { ...(dialect.isApi && apiHeaders), 'content-type': dialect.responseType },
      this.#parts.clock,
    )
    const socket = request.socket as unknown as PacedSocket
    const passage: Passage = { dialect, request, socket, writer, path, query: new URLSearchParams(query), routes: null, key: 'other' }
    this.connections.use(request.socket, writer.signal)
    socket.serve(request, writer.signal)
    try {
      passage.routes = await service.routes()
      const answer = await this.#answer(passage)
      await ('events' in answer ? writer.stream(answer.events, error => this.#refusalOf(error, passage).problem) : writer.reply(answer))
    } catch (error) {
      const refusal = this.#refusalOf(error, passage)
      const { status, problem } = refusal
      if (response.headersSent) response.destroy()
      else
        await writer
          .reply({ status, body: dialect.errorOf(status, problem), headers: this.#headersOf(refusal, request) })
          .catch(() => response.destroy())
    }
    passage.routes?.count?.(passage.key, response.statusCode)
  }

  async #answer(passage: Passage): Promise<Answer> {
    const { dialect, request, socket, routes, path, query, writer } = passage
    const { signal } = writer
    const method = request.method === 'HEAD' && !dialect.isApi ? 'GET' : (request.method ?? '')
    const matched = match(routes?.all ?? [], method, path)
    if ('found' in matched) passage.key = matched.found.key
    const caller = await this.#callerOf(passage, 'found' in matched ? matched.found.rule : { admits: 'users' })
    if (routes === null) throw new ApiError(503, 'NOT_READY', 'the broker is recovering', 'Try again.')
    if (!('found' in matched)) throw routes.unmatched(method, path, matched.methods)
    const { found: route, parameters } = matched
    this.#assertExposed(route, caller, dialect)
    const reading = withBody.has(method) ? dialect.body : null
    const bodyBytes = reading === null ? 0 : Math.min(Number(request.headers['content-length'] ?? Infinity), reading.bytesMax)
    const holder = holderOf(caller, dialect, route.rule)
    if (route.rule.admits !== 'probes') writer.hold = this.#admit(passage, caller, holder, bodyBytes)
    const bytes = reading && (await readBody(request, reading.bytesMax))
    await writer.turn()
    await socket.turnOf(holder.name)
    signal.throwIfAborted()
    const body = reading?.parse(bytes!)
    const call: Call = { caller, parameters, query, headers: request.headers, body, hold: writer.hold ?? uncounted, signal }
    const input = await route.read?.(call)
    const { acl, exposes, slots } = route.rule
    const answer = async (): Promise<Answer> => await route.answer(call, input)
    return await this.#withSecondCheck(route, caller, method, async () => {
      if (typeof acl === 'function') {
        caller.require(acl(input))
        if (exposes === 'change') caller.noteChange(acl(input))
      }
      return await (slots === undefined ? answer() : slots.run(caller.holder, answer, signal))
    })
  }

  /**
   * Runs `attempt`. If that changed nothing and failed for lack of a right or a resource, this broker's metadata may be stale: the journal
   * is polled, and the attempt is repeated if there were new entries.
   */
  async #withSecondCheck({ key }: Route, caller: Caller, method: string, attempt: () => Promise<Answer>): Promise<Answer> {
    const authority = this.#parts.authority()
    const version = authority?.journal.state.version
    const isOutdated = async (status: number): Promise<boolean> => {
      const isRefusal = caller.wasDenied ? status === 403 || status === 404 : status === 404 && (method === 'GET' || method === 'HEAD')
      if (!isRefusal || authority === null) return false
      await authority.leaders.readBeforeRefusal(key)
      return authority.journal.state.version !== version
    }
    try {
      const answer = await attempt()
      if ('events' in answer || !(await isOutdated(answer.status))) return answer
    } catch (error) {
      if (!(error instanceof ApiError && (await isOutdated(error.status)))) throw error
    }
    return await attempt()
  }

  async #callerOf({ dialect, request, key }: Passage, { admits, auditedAs }: Pick<Rule, 'admits' | 'auditedAs'>): Promise<Caller> {
    const { headers, socket } = request
    const { authority, clock } = this.#parts
    const address = socket.remoteAddress ?? ''
    if (admits !== 'probes' && !this.#isOwnName.port(headers.host))
      throw new ApiError(
        421,
        'UNKNOWN_HOST',
        `${headers.host} is not an allowed host name for this broker; add it to the http.hosts setting`,
      )
    const identity = admits === 'users' ? await this.#authenticate(headers, address, dialect) : nobody
    if (dialect.isApi) this.#assertSameOrigin(request, dialect)
    const permission = this.#permissions[identity.isOAuth ? 'oauth' : proxyHeaders.some(name => name in headers) ? 'proxied' : 'direct']
    return new Caller({ identity, address, permission, audited: { api: auditedAs ?? key, route: key }, authority: authority(), clock })
  }

  async #authenticate(headers: IncomingHttpHeaders, address: string, dialect: Dialect): Promise<Identity> {
    if (this.#isClosed) throw new ApiError(403, 'API_NOT_ALLOWED', httpClosedText)
    const identity = await this.#parts.authentication.identify({ headers, address, isCatalog: dialect === catalogDialect })
    if (identity === 'busy') throw new ApiError(503, 'NOT_READY', 'authentication is temporarily unavailable')
    if ('reason' in identity) throw new ApiError(401, 'AUTHENTICATION_NEEDED', identity.reason)
    return identity
  }

  #assertSameOrigin({ method, headers }: IncomingMessage, { body }: Dialect): void {
    if (!this.#isOwnName.api(headers.host))
      throw new ApiError(
        421,
        'UNKNOWN_HOST',
        `${headers.host} is not an allowed host name for this broker`,
        'Add it to the http.hosts setting. On Kubernetes, use SERVICE.NAMESPACE.svc.',
      )
    if (isOfOtherOrigin(headers)) {
      const hint = 'Call the API from a server instead. A proxy in front of the console must preserve the Host header.'
      throw new ApiError(403, 'OTHER_ORIGIN', 'cross-origin requests to the API are not allowed', hint)
    }
    // Forms cannot send this type, and scripts of other origins only after a CORS request, which is never granted.
    if (withBody.has(method) && body?.type.test(headers['content-type'] ?? '') === false)
      throw new ApiError(415, 'NOT_JSON', 'the body must be JSON', 'Send the header Content-Type: application/json.')
  }

  #assertExposed({ key, rule: { exposes } }: Route, caller: Caller, dialect: Dialect): void {
    const { allows, hint } = caller.permission
    if (caller.isAllowed(exposes)) return
    if (exposes === 'schemas' && allows('view')) throw new ApiError(403, 'SCHEMAS_NOT_ALLOWED', `${dialect.closed(key)}. ${hint}`)
    throw new ApiError(403, 'API_NOT_ALLOWED', dialect.closed(key), hint ?? undefined)
  }

  #admit({ request: { socket }, writer: { signal }, key }: Passage, caller: Caller, holder: Holder, bodyBytes: number): Hold {
    if (!this.connections.assign(socket, holder.name))
      throw new ApiError(
        503,
        'BUSY',
        `this client has reached the limit of ${CONNECTIONS_MAX} connections with requests in progress`,
        'Try again.',
      )
    return this.#holdings.open(holder, bodyBytes, {
      signal,
      isRevoked: () => caller.identity.isRevoked(),
      close: reason => {
        // Unlike a normal close, a reset frees what the kernel has buffered for a client that does not read.
        this.connections.reset(socket)
        const admitted = reason === 'unread' ? this.#logLimiter.admit(holder.name) : null
        if (admitted === null) return
        const fields = { principal: principalText(caller.principal), client: caller.clientHost, route: key, ...admitted }
        this.#parts.log.warn(fields, 'an HTTP response was closed, because its client does not read it')
      },
    })
  }

  #refusalOf(error: unknown, { routes, path, request, writer }: Passage): ApiError {
    if (error instanceof ApiError) return error
    if (writer.signal.aborted) return new ApiError(503, 'NOT_ANSWERED', 'the client disconnected')
    try {
      if (routes?.refusalOf !== undefined) return routes.refusalOf(error, path)
    } catch {
      // The service does not expect this error, so it is logged below as an internal error.
    }
    this.#parts.log.error({ err: error, path: request.url?.split('?', 1)[0] }, 'an HTTP request failed')
    return new ApiError(500, 'INTERNAL_ERROR', 'internal error', 'See the broker log for the cause.')
  }

  #headersOf({ status, code, message }: ApiError, { headers }: IncomingMessage): Record<string, string> {
    if (code === 'AUTHENTICATION_NEEDED') return { 'www-authenticate': this.#parts.authentication.challenge(headers, message) }
    if (status === 413) return { connection: 'close' }
    return code === 'BUSY' || code === 'NOT_READY' ? { 'retry-after': '1' } : {}
  }
}

/**
 * Returns the *holder*, the account to which a request's connection and memory are charged. Requests outside the APIs have separate
 * holders, so that probes, metrics and the console get through while a client at the same address misbehaves.
 */
function holderOf(caller: Caller, { isApi }: Dialect, { admits }: Rule): Holder {
  return { name: `${admits === 'probes' ? 'probe' : isApi ? 'api' : 'status'} ${caller.holder}`, isAssured: caller.isUser || !isApi }
}

/** Browsers send Sec-Fetch-Site only to secure origins and to loopback addresses. Without it, the Origin header decides. */
function isOfOtherOrigin({ 'sec-fetch-site': site, origin, host }: IncomingHttpHeaders): boolean {
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && URL.parse(origin)?.host !== host?.toLowerCase()
}
