/** A real broker in a child process, for tests, examples and benches: started with free ports, killed or stopped by its own id. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

const main = fileURLToPath(new URL('../../bin/bayou.js', import.meta.url))
/** Only ends a test whose broker hangs. On a busy machine a start can take over 30 s. */
const READY_MS = 120_000
/** What a broker says that serves reads of a store which takes no writes. */
export const READS_ONLY = 'the store takes no writes: only reads are served until it does'

export interface TestBroker {
  /** `host:port` for Kafka clients. */
  readonly address: string
  /** `http://host:port`. */
  readonly http: string
  readonly store: string
  readonly process: ChildProcess
  /** Log lines so far. */
  readonly log: readonly Readonly<Record<string, unknown>>[]
  /** SIGTERM; gives the exit code. */
  stop(): Promise<number | null>
  /** SIGKILL: nothing is said goodbye to. */
  kill(): Promise<void>
  /** Resolves with the exit code when the process ends by itself. */
  readonly exited: Promise<number | null>
}

export interface TestBrokerOptions {
  /** A path or an s3:// URL; a fresh folder under the system's temporary one where absent. */
  readonly store?: string
  /** Address of the Kafka listener. Default: 127.0.0.1. */
  readonly host?: string
  /** Port of the Kafka listener; free where absent. Clients that survive a restart need the same one again. */
  readonly port?: number
  readonly args?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /** How long it may take until it serves. Default: two minutes. */
  readonly readyMs?: number
  /** The bin/bayou.js of another release. */
  readonly program?: string
}

export async function startTestBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  const store = options.store ?? (await freshStore())
  const child = spawn(process.execPath, [options.program ?? main, ...serveArguments(store, options)], {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const log: Record<string, unknown>[] = []
  const ready = Promise.withResolvers<Record<string, unknown>>()
  const exited = new Promise<number | null>(resolve => child.once('exit', code => resolve(code)))
  // Whoever started it may end before it is ready.
  const endWithUs = (): void => void child.kill('SIGKILL')
  process.once('exit', endWithUs)
  void exited.then(() => process.removeListener('exit', endWithUs))
  createInterface({ input: child.stdout }).on('line', line => {
    const entry = JSON.parse(line) as Record<string, unknown>
    log.push(entry)
    if (entry['msg'] === 'ready' || entry['msg'] === READS_ONLY) ready.resolve(entry)
  })
  void exited.then(code => ready.reject(new Error(`the broker ended with ${code}: ${JSON.stringify(log.at(-1))}`)))
  const timer = setTimeout(() => ready.reject(new Error('the broker was not ready in time')), options.readyMs ?? READY_MS)
  let line: Record<string, unknown>
  try {
    line = await ready.promise
  } catch (error) {
    child.kill('SIGKILL')
    throw error
  } finally {
    clearTimeout(timer)
  }
  return {
    address: String(line['kafka']),
    http: `http://${String(line['http'])}`,
    store,
    process: child,
    log,
    exited,
    async stop() {
      child.kill('SIGTERM')
      return await exited
    },
    async kill() {
      child.kill('SIGKILL')
      await exited
    },
  }
}

/** The `env` of a broker whose wall clock is so far behind. */
export function clockBehind(ms: number): Record<string, string> {
  const code = encodeURIComponent(`const { now } = Date; Date.now = () => now() - ${ms}`)
  return { NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=data:text/javascript,${code}` }
}

export function serveArguments(store: string, { host = '127.0.0.1', port = 0, args = [] }: TestBrokerOptions): string[] {
  return ['serve', '--listen', `${host}:${port}`, '--http', '127.0.0.1:0', '--store', store, '--log-format', 'json', ...args]
}

/** `host:port` of a listener, for a broker with the setting `listeners`. */
export function listenerAddress(broker: Pick<TestBroker, 'log'>, name: string): string {
  const ready = broker.log.find(({ msg }) => msg === 'ready')
  const listeners = (ready?.['listeners'] ?? []) as readonly string[]
  const found = listeners.find(text => text.startsWith(`${name}://`))
  if (found === undefined) throw new Error(`no listener ${name} in ${JSON.stringify(listeners)}`)
  return found.slice(`${name}://`.length).split(' ')[0]!
}

/** Where tests keep their data: a folder of its own, or a prefix of its own in the bucket that BAYOU_TEST_S3 names. */
export async function freshStore(): Promise<string> {
  const bucket = process.env['BAYOU_TEST_S3']
  if (bucket !== undefined && bucket !== '')
    return `${bucket.replace(/\/$/, '')}/test-${process.pid}-${Math.random().toString(36).slice(2)}`
  return await mkdtemp(join(tmpdir(), 'bayou-test-'))
}

export async function removeStore(store: string): Promise<void> {
  if (!store.startsWith('s3://')) await rm(store, { recursive: true, force: true })
}

/** Waits until `check` returns something truthy. The deadline only ends a test that has failed, so it leaves room for a busy machine. */
export function eventually<T>(what: string, check: () => T | Promise<T>, ms = 120_000): Promise<NonNullable<T>> {
  return poll(what, check, ms, () => 25)
}

/** As `eventually`, for a costly check of a state that lasts. The longer it has waited, the less often it checks. */
export function patiently<T>(what: string, check: () => T | Promise<T>, ms = 120_000): Promise<NonNullable<T>> {
  return poll(what, check, ms, waitedMs => Math.min(25 + waitedMs / 4, 1000))
}

async function poll<T>(
  what: string,
  check: () => T | Promise<T>,
  ms: number,
  pauseMs: (waitedMs: number) => number,
): Promise<NonNullable<T>> {
  const start = performance.now()
  for (;;) {
    const value = await check()
    if (value !== undefined && value !== null && value !== false) return value
    const waitedMs = performance.now() - start
    if (waitedMs > ms) throw new Error(`${what}: not within ${ms} ms`)
    await new Promise(resolve => setTimeout(resolve, pauseMs(waitedMs)))
  }
}
