/** Lets a simulation use real connections to a mock: its virtual time waits while the operating system carries something. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import type { TestContext } from 'node:test'
import type { MockServer } from './mock-server.ts'

/**
 * Returns `isBusy` for a `SimEnv`: whether a new connection, bytes or the end of a connection are on their way. All connections that the
 * process opens during the test must lead to `server`, without TLS.
 */
export function watchTraffic(t: TestContext, server: MockServer): () => boolean {
  const clients = new Set<Socket>()
  const opened = (message: unknown): void => {
    const { socket } = message as { socket: Socket }
    clients.add(socket.once('close', () => clients.delete(socket)))
  }
  subscribe('net.client.socket', opened)
  t.after(() => unsubscribe('net.client.socket', opened))
  return () => {
    const peers = new Map(Array.from(server.sockets, socket => [socket.remotePort, socket]))
    const hasArrived = (client: Socket): boolean => {
      const peer = client.destroyed || client.connecting ? undefined : peers.get(client.localPort)
      return peer?.bytesRead === client.bytesWritten && peer.bytesWritten === client.bytesRead
    }
    return clients.size !== server.sockets.size || !clients.values().every(hasArrived)
  }
}
