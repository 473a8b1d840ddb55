/**
 * MinIO for trials, tests and benchmarks: `npm run minio [-- --port 9000 --dir DIR --build-only --serve [-- FLAGS OF THE BROKER]]`.
 *
 * Without one on the PATH, the first run builds one with Go (about four minutes) into the cache, `~/.cache/bayou` or $BAYOU_CACHE.
 * The server listens on 127.0.0.1 alone and has the bucket `bayou`.
 */
import type { ChildProcess } from 'node:child_process'
import { execFile, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { accessSync, constants } from 'node:fs'
import { mkdir, rename, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { bucket, createBucket, credentials, variablesFor } from './s3-bucket.ts'
import type { S3Variables } from './s3-bucket.ts'
import { commonOptions, programFile, runUntilStopped } from './s3-command.ts'

/** The last commit of MinIO. */
const goModule = 'github.com/minio/minio@v0.0.0-20260212201848-7aac2a2c5b7c'
const run = promisify(execFile)
const { accessKeyId: user, secretAccessKey: password } = credentials

export interface MinioOptions {
  /** Default: a free one. */
  readonly port?: number
  /** Where the data is kept. Default: `minio/data` in the cache. */
  readonly dir?: string | undefined
  /** Folders in `dir`, each of which becomes a pool of four drives. Default: `dir` is the only drive. */
  readonly pools?: readonly string[]
  /** Further variables for the server. */
  readonly env?: Readonly<Record<string, string>>
  /** In a process group of its own. */
  readonly detached?: boolean
}

export interface RunningMinio {
  readonly endpoint: string
  readonly bucket: string
  readonly pid: number
  /** Environment variables for the S3 SDK and the broker. */
  readonly env: S3Variables
  stop(): Promise<void>
}

/** Path of a MinIO binary that is there already, or null. */
export function findMinio(): string | null {
  const folders = [
    cacheFolder(),
    join(process.env['GOPATH'] ?? join(homedir(), 'go'), 'bin'),
    ...(process.env['PATH']?.split(delimiter) ?? []),
  ]
  return folders.map(folder => join(folder, programFile('minio'))).find(isExecutable) ?? null
}

/** Returns the path of MinIO, and builds it first if it is missing. */
export async function buildMinio(log: (line: string) => void = () => undefined): Promise<string> {
  const installed = findMinio()
  if (installed !== null) return installed
  const target = join(cacheFolder(), programFile('minio'))
  await mkdir(cacheFolder(), { recursive: true })
  log(`building MinIO with \`go install ${goModule}\`; this takes some minutes, once`)
  const bin = join(cacheFolder(), `build-${process.pid}`)
  try {
    await run('go', ['install', goModule], { env: { ...process.env, GOBIN: bin }, maxBuffer: 64 * 1024 * 1024 })
    await rename(join(bin, programFile('minio')), target)
  } catch (error) {
    throw new Error(
      `put minio on the PATH, or install Go (https://go.dev/dl) to build it: ${error instanceof Error ? error.message : String(error)}`,
      {
        cause: error,
      },
    )
  } finally {
    await rm(bin, { recursive: true, force: true })
  }
  return target
}

/** Starts MinIO (building it when needed) and waits until it serves and the bucket is there. */
export async function startMinio(options: MinioOptions = {}): Promise<RunningMinio> {
  const binary = await buildMinio()
  // A given port is checked too: if it is taken, the new server would end, and the one that has the port would answer in its place.
  const port = await freePort(options.port)
  const dir = options.dir ?? join(cacheFolder(), 'data')
  await mkdir(dir, { recursive: true })
  const address = `127.0.0.1:${port}`
  const drives = options.pools?.map(pool => join(dir, pool, 'drive{1...4}')) ?? [dir]
  // Without MINIO_CI_CD, a pool refuses drives that share the disk of the system.
  const more = { ...(options.pools && { MINIO_CI_CD: 'on' }), ...options.env }
  const child = spawn(
    binary,
    ['server', '--quiet', '--address', address, '--console-address', `127.0.0.1:${await freePort()}`, ...drives],
    {
      env: { ...process.env, MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password, MINIO_BROWSER: 'off', MINIO_UPDATE: 'off', ...more },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: options.detached ?? false,
    },
  )
  let output = ''
  const keep = (chunk: Buffer): void => void (output = (output + chunk.toString()).slice(-4000))
  child.stdout.on('data', keep)
  child.stderr.on('data', keep)
  const stopWithUs = (): void => void child.kill('SIGKILL')
  process.once('exit', stopWithUs)
  const stop = async (): Promise<void> => {
    process.removeListener('exit', stopWithUs)
    await ended(child)
  }
  const endpoint = `http://${address}`
  try {
    await createBucket(endpoint, () => ((child.exitCode ?? child.signalCode) === null ? null : output))
  } catch (error) {
    await stop()
    throw error
  }
  return { endpoint, bucket, pid: child.pid ?? 0, env: variablesFor(endpoint), stop }
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exit = new Promise(done => child.once('exit', done))
  child.kill('SIGTERM')
  const force = setTimeout(() => child.kill('SIGKILL'), 5000)
  await exit
  clearTimeout(force)
}

/**
 * Returns `wanted` if it is free, and rejects if it is taken. Without it, returns a port that stays free until its server starts, and
 * while that is down: the system hands out only higher ones, and other callers pass over it as long as this process has it for UDP.
 */
export async function freePort(wanted = 0): Promise<number> {
  if (wanted === 0) return await reservePort()
  const server = createServer()
  await new Promise<void>((done, fail) => {
    server.once('error', cause => fail(new Error(`port ${wanted} is not free: ${cause.message}`, { cause })))
    server.listen(wanted, '127.0.0.1', done)
  })
  await new Promise(done => server.close(done))
  return wanted
}

/** `fetch` refuses some ports up to 10080. */
async function reservePort(tries = 100): Promise<number> {
  const [port, socket] = [randomInt(10_100, 12_000), createSocket('udp4').unref()]
  try {
    await once(socket.bind(port, '127.0.0.1'), 'listening')
    return await freePort(port)
  } catch (error) {
    socket.close()
    if (tries === 1) throw error
    return await reservePort(tries - 1)
  }
}

function cacheFolder(): string {
  return join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), 'minio')
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}

async function main(): Promise<void> {
  const options = { ...commonOptions, 'build-only': { type: 'boolean', default: false } } as const
  const { values, positionals } = parseArgs({ options, allowPositionals: true })
  const binary = await buildMinio(line => console.error(line))
  if (values['build-only']) return console.log(binary)
  const minio = await startMinio({ port: Number(values.port), dir: values.dir, detached: values.serve })
  await runUntilStopped(minio, values.serve ? positionals : null)
}

if (import.meta.main) {
  try {
    await main()
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error))
    process.exitCode = 1
  }
}
