/** Loopback addresses that stand for separate machines. */
import { createServer } from 'node:net'

/** macOS has only 127.0.0.1, unless further addresses were configured. */
const HOSTS = await Promise.all(Array.from({ length: 8 }, (_, n) => usable(`127.0.0.${n + 1}`)))

/** Returns an address for the broker alone where the system has one, and otherwise 127.0.0.1. */
export function hostOf(nodeId: number): string {
  return HOSTS[nodeId] ?? '127.0.0.1'
}

function usable(host: string): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => (error.code === 'EADDRNOTAVAIL' ? resolve(null) : reject(error)))
    server.listen(0, host, () => server.close(() => resolve(host)))
  })
}
