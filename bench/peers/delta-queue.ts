/**
 * A Delta table used as a queue through delta-rs: one process appends every 100 ms, and another one polls for new versions and reads them.
 * The reader is also used without the writer, to measure how fresh Bayou's tables are. Both are Python, in the environment that
 * test/support/delta-python.sh makes.
 */
import { randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { createInterface } from 'node:readline'
import { spawn } from 'node:child_process'
import { UsageSampler } from '../process-usage.ts'
import type { Usage } from '../process-usage.ts'
import type { BenchStore } from '../stores.ts'
import { runToEnd } from './processes.ts'

const script = (name: string): string => fileURLToPath(new URL(`./delta-queue/${name}`, import.meta.url))
const environment = fileURLToPath(new URL('../../test/support/delta-python.sh', import.meta.url))

/** Ages of the rows when the reader had them, in milliseconds since each row was due. */
export interface Ages {
  readonly rows: number
  readonly versions: number
  readonly count: number
  readonly p50: number
  readonly p75: number
  readonly p85: number
  readonly p95: number
  readonly p99: number
  readonly max: number
}

export interface QueueLoad {
  readonly rate: number
  readonly burst: number
  readonly seconds: number
  readonly warmup: number
}

/** Path of a Python with deltalake: BAYOU_PYTHON, or the environment that is made on first use. Rejects with what is missing. */
export async function deltaPython(): Promise<string> {
  const named = process.env['BAYOU_PYTHON']
  if (named !== undefined && named !== '') return named
  return (await runToEnd(environment, [], { timeoutMs: 10 * 60_000 })).trim()
}

/**
 * Starts a reader, which waits for the table to appear. `result` resolves after `records` rows, or when no more have arrived for a while.
 */
export async function startTableReader(
  python: string,
  store: BenchStore,
  table: string,
  records: number,
  warmup: number,
): Promise<{ result(): Promise<Ages> }> {
  const reader = await startScript(python, 'queue_reader.py', store, { table, records, warmup })
  return { result: async () => JSON.parse(await reader.result) as Ages }
}

export interface Written {
  readonly records: number
  readonly commits: number
  readonly seconds: number
  /** For each burst, in milliseconds since the epoch. */
  readonly dueMs: readonly number[]
  readonly committedMs: readonly number[]
}

/** Starts a writer, and resolves when the table exists. `isOfTopic`: the broker has created the table, and assigns the offsets. */
export async function startTableWriter(
  python: string,
  store: BenchStore,
  table: string,
  load: Omit<QueueLoad, 'warmup'>,
  isOfTopic = false,
): Promise<{ readonly pid: number; result(): Promise<Written> }> {
  const { pid, result } = await startScript(python, 'queue_writer.py', store, { table, ...load, 'of-topic': Number(isOfTopic) })
  return { pid, result: async () => JSON.parse(await result) as Written }
}

/** Runs a writer and a reader on a new table; `used` is the usage of the writer. */
export async function runDeltaQueue(
  python: string,
  store: BenchStore,
  load: QueueLoad,
): Promise<{ readonly ages: Ages; readonly used: Usage; readonly commits: number; readonly seconds: number }> {
  const { rate, burst, seconds, warmup } = load
  const table = `${store.freshUrl()}/queue-${randomBytes(4).toString('hex')}`
  const records = Math.max(1, Math.trunc((seconds * rate) / burst)) * burst
  const reader = await startTableReader(python, store, table, records, warmup)
  const writer = await startTableWriter(python, store, table, { rate, burst, seconds })
  const usage = await UsageSampler.start(writer.pid)
  const written = await writer.result()
  return { ages: await reader.result(), used: await usage.stop(), ...written }
}

async function startScript(
  python: string,
  name: string,
  store: BenchStore,
  flags: Readonly<Record<string, string | number>>,
): Promise<{ pid: number; result: Promise<string> }> {
  const args = Object.entries({ ...flags, storage: JSON.stringify(storageOptions(store)) }).map(([flag, value]) => `--${flag}=${value}`)
  const child = spawn(python, [script(name), ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const stopWithUs = (): void => void child.kill('SIGKILL')
  process.once('exit', stopWithUs)
  const lines = createInterface({ input: child.stdout })
  const ready = Promise.withResolvers<void>()
  let last = ''
  let errors = ''
  lines.on('line', line => {
    if (line === 'ready') ready.resolve()
    last = line
  })
  child.stderr.on('data', (chunk: Buffer) => (errors = (errors + chunk.toString()).slice(-2000)))
  const result = new Promise<string>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', code => {
      process.removeListener('exit', stopWithUs)
      if (code === 0) resolve(last)
      else reject(new Error(`${name} ended with ${code}: ${errors}`))
    })
  })
  // Marks a rejection as handled; callers that await `result` later still see it.
  result.catch(() => undefined)
  await Promise.race([ready.promise, result])
  return { pid: child.pid ?? 0, result }
}

/** Options of delta-rs: the endpoint of the store, and conditional PUTs for commits. */
export function storageOptions(store: BenchStore): Readonly<Record<string, string>> {
  if (store.name === 'dir') return {}
  return { ...store.env, AWS_ALLOW_HTTP: 'true', AWS_VIRTUAL_HOSTED_STYLE_REQUEST: 'false', aws_conditional_put: 'etag' }
}
