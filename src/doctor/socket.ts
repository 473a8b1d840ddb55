/**
 * The Unix socket through which `bayou doctor` asks the broker of its own container, without credentials (ADR 29). It is in a folder that
 * only the broker's system user can enter. The broker reads nothing from a connection: it writes one JSON document and closes it.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { lstat, mkdir, rm } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import { hostname, tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Address } from '../config/setting.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

export interface Examination {
  readonly findings: readonly Finding[]
  readonly brokers: readonly (Address & { readonly id: number })[]
}

/** The limit of macOS; that of Linux is 107. A longer path would be truncated, and could then lie outside of the private folder. */
const PATH_BYTES_MAX = 103
const CONNECTIONS_MAX = 16
const ANSWER_MS = 60_000

/** Returns the path for the broker with this HTTP port. Null on Windows, and if the path would be too long. */
export function doctorSocketPath(httpPort: number, parent = tmpdir()): string | null {
  // Containers can share the temporary folder and use the same port.
  const host = createHash('sha256').update(hostname()).digest('hex').slice(0, 8)
  const path = join(parent, `bayou-doctor-${process.geteuid?.()}`, `${host}-${httpPort}`)
  return process.geteuid === undefined || Buffer.byteLength(path) > PATH_BYTES_MAX ? null : path
}

/** Returns the function that closes the socket. The caller must hold the HTTP port, so that an existing socket is that of a dead process. */
export async function serveDoctor(path: string, examine: () => Promise<Examination>): Promise<() => void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  if (!(await isPrivate(dirname(path)))) throw new Error(`${dirname(path)} must be a directory that only this user can access`)
  await rm(path, { force: true })
  const sockets = new Set<Socket>()
  let running: Promise<Examination> | null = null
  const server = createServer({ pauseOnConnect: true }, socket => {
    const close = (): void => void sockets.delete(socket.destroy())
    sockets.add(socket.on('error', close).setTimeout(2 * ANSWER_MS, close))
    running ??= examine()
      .catch(failed)
      .finally(() => (running = null))
    void running.then(examination => socket.end(JSON.stringify(examination), close))
  })
  server.maxConnections = CONNECTIONS_MAX
  await once(server.listen(path), 'listening')
  // A failed accept, as for lack of file descriptors, must not end the broker. The doctor reports the missing answer.
  server.on('error', () => {})
  return () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}

/** Returns null if no broker of this user listens there. */
export async function askOwnBroker(path: string): Promise<Examination | null> {
  if (!(await isPrivate(dirname(path)))) return null
  const socket = connect({ path, timeout: ANSWER_MS })
  socket.on('timeout', () => socket.destroy(new Error('the request timed out')))
  try {
    return (await json(socket)) as Examination
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ECONNREFUSED') return null
    return failed(error instanceof SyntaxError ? new Error('it closed the connection') : error)
  }
}

async function isPrivate(folder: string): Promise<boolean> {
  const stats = await lstat(folder).catch(() => null)
  return stats !== null && stats.isDirectory() && stats.uid === process.geteuid?.() && (stats.mode & 0o077) === 0
}

function failed(error: unknown): Examination {
  const message = sentence(`The broker cannot run its checks: ${(error as Error).message}`)
  const advice = 'Check the broker log. To check the object store without a broker, run bayou doctor --store STORE.'
  return { findings: [{ id: 'cluster.connection', severity: 'error', subject: 'connection', message, advice }], brokers: [] }
}
