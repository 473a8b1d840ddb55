/** Opens the sockets of HTTP connections: to the server itself, or through a proxy (RFC 9110, 9.3.6). */
import { connect, isIP } from 'node:net'
import type { Socket, TcpNetConnectOpts } from 'node:net'
import { unescape } from 'node:querystring'
import { connect as connectTls } from 'node:tls'
import type { ConnectionOptions } from 'node:tls'
import { ResponseReader } from './http-response.ts'
import { hostOf, portOf } from './route.ts'
import type { Route } from './route.ts'

export function openSocket(server: URL, route: Route, more: Pick<TcpNetConnectOpts, 'onread' | 'lookup'> = {}): Socket {
  const options = { host: hostOf(server), port: portOf(server), ...more }
  const socket = server.protocol === 'https:' ? connectTls({ ...options, ...tlsOptions(server, route) }) : connect(options)
  return socket.setNoDelay(true)
}

export interface TunnelEvents {
  /** Gets a socket with TLS to the server. */
  readonly onOpen: (socket: Socket) => void
  readonly onError: (error: Error) => void
}

/** Asks a proxy for a tunnel to a server. Returns the socket to the proxy, whose destruction ends the attempt. */
export function openTunnel(proxy: URL, server: URL, route: Route, { onOpen, onError }: TunnelEvents): Socket {
  const socket = openSocket(proxy, route)
  const target = `${server.hostname}:${portOf(server)}`
  const response = new ResponseReader('HEAD')
  const fail = (reason: string): void => onError(new Error(`the proxy ${proxy.host} opened no tunnel to ${target}: ${reason}`))
  const onClose = (): void => fail('it closed the connection')
  const onData = (bytes: Buffer): void => {
    try {
      response.push(bytes)
    } catch (error) {
      return fail((error as Error).message)
    }
    if (!response.isComplete || socket.destroyed) return
    if (response.status >= 300) return fail(`status ${response.status}`)
    socket.off('data', onData).off('close', onClose)
    onOpen(connectTls({ socket, host: hostOf(server), ...tlsOptions(server, route) }))
  }
  socket.on('data', onData).on('close', onClose)
  socket.on('error', error => fail(error.message))
  const login = Buffer.from(`${unescape(proxy.username)}:${unescape(proxy.password)}`).toString('base64')
  const authorization = proxy.username === '' ? '' : `proxy-authorization: Basic ${login}\r\n`
  socket.write(`CONNECT ${target} HTTP/1.1\r\nhost: ${target}\r\n${authorization}\r\n`)
  return socket
}

function tlsOptions(server: URL, { authorities }: Route): ConnectionOptions {
  const [host, secureContext] = [hostOf(server), authorities?.()]
  return { ALPNProtocols: ['http/1.1'], ...(isIP(host) === 0 && { servername: host }), ...(secureContext && { secureContext }) }
}
