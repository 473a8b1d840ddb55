/** What the mocks of all services share: objects in memory, a server on 127.0.0.1, and rules with which a test answers in its place. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'

export interface Call {
  readonly method: string
  /** As it was sent. */
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

export type Reply = readonly [status: number, body?: string | Buffer, headers?: Readonly<Record<string, string>>]

export interface StoredObject {
  readonly body: Buffer
  readonly at: Date
}

export interface MockServer {
  readonly endpoint: string
  /** Is asked first. */
  rule: (call: Call) => Reply | undefined | void
  /** Holds a request up before anything answers it. */
  delay: (call: Call, socket: Socket) => Promise<unknown> | void
  /** The connections that it has accepted and that are still open. */
  readonly sockets: ReadonlySet<Socket>
  /** While it is set, a proxy gives this reply to every request. */
  proxyReply: Reply | null
  /** Added to all replies but those of a proxy. */
  ownHeaders: Readonly<Record<string, string>>
  close(): void
}

export async function serve(
  answer: (call: Call) => Reply | Promise<Reply>,
  tls?: { cert: string; key: string },
  ownHeaders: Readonly<Record<string, string>> = {},
): Promise<MockServer> {
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = Buffer.concat(await request.toArray())
    const [path, search] = request.url!.split('?') as [string, string?]
    const call = { method: request.method!, path, query: new URLSearchParams(search), headers: request.headers, body }
    await mock.delay(call, request.socket)
    const [status, content = '', headers] = mock.proxyReply ?? mock.rule(call) ?? (await answer(call))
    const own = mock.proxyReply === null ? mock.ownHeaders : {}
    response.writeHead(status, { 'content-length': Buffer.byteLength(content), ...own, ...headers }).end(content)
  }
  const listener = (request: IncomingMessage, response: ServerResponse): void =>
    void handle(request, response).catch((error: unknown) => response.writeHead(500).end(String(error)))
  const server = tls === undefined ? createServer(listener) : createSecureServer({ cert: tls.cert, key: tls.key }, listener)
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => sockets.add(socket.once('close', () => sockets.delete(socket))))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const mock: MockServer = {
    endpoint: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`,
    rule: () => undefined,
    delay: () => undefined,
    sockets,
    proxyReply: null,
    ownHeaders,
    close: () => server.close().closeAllConnections(),
  }
  return mock
}

/** The reply to a GET or HEAD of an object. */
export function contentOf({ body, at }: StoredObject, { headers }: Call): Reply {
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? []
  const meta = { 'last-modified': at.toUTCString(), etag: `"${body.length}"` }
  if (first === undefined) return [200, body, meta]
  const part = body.subarray(Number(first), Number(last) + 1)
  return part.length === 0
    ? [416]
    : [206, part, { ...meta, 'content-range': `bytes ${first}-${Number(first) + part.length - 1}/${body.length}` }]
}

export const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

export const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&#34;')

/** A page of names, and the token of the next one. A token is the last name, so that it survives changes. */
export function pageOf(names: readonly string[], token: string | null, size: number, compare = byBytes): [string[], string | undefined] {
  const last = token === null ? null : Buffer.from(token, 'base64').toString()
  const rest = names.filter(name => last === null || compare(name, last) > 0).sort(compare)
  return [rest.slice(0, size), rest.length > size ? Buffer.from(rest[size - 1]!).toString('base64') : undefined]
}
