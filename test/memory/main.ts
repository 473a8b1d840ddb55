/**
 * Floods one broker in a memory cgroup, beside queries, a derived topic, a current-state table and backups, and prints the peak of its memory.
 * Fails if a process is killed, or a job fails without a reason.
 *
 *   node test/memory/main.ts --cgroup FOLDER [--seconds 60] [-- FLAGS OF THE BROKER]
 */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { freePort, startMinio } from '../../scripts/minio.ts'
import { processUse } from '../../src/runtime/container-use.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { killDescendants } from '../chaos/processes.ts'
import { StoreLine } from '../chaos/store-line.ts'
import { Kafka } from '../together/kafka.ts'
import { draw } from '../support/seeds.ts'

const MiB = 1024 * 1024
/** Slower than the producers, so that all buffers fill. */
const LINE_BYTES_PER_SECOND = 20e6
const [TOPICS, CONNECTIONS] = [['flood0', 'flood1', 'flood2', 'flood3'], 200]
const QUERIES = [
  'SELECT count(*) FROM small',
  "SELECT length(repeat(repeat('x', 1000), 400000 + range)) FROM range(3)",
  'SELECT count(*) FROM (SELECT DISTINCT range FROM range(20000000))',
]

const { values: options, positionals: flags } = parseArgs({
  options: { cgroup: { type: 'string' }, seconds: { type: 'string', default: '60' } },
  allowPositionals: true,
})
if (options.cgroup === undefined) throw new Error('--cgroup needs the folder of an empty cgroup with a limit on memory')
const [processesFile, statFile] = [join(options.cgroup, 'cgroup.procs'), join(options.cgroup, 'memory.stat')]
const folder = mkdtempSync(join(tmpdir(), 'bayou-memory-'))
process.once('exit', killDescendants)
process.once('exit', () => rmSync(join(folder, 'minio'), { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(1))

const minio = await startMinio({ dir: join(folder, 'minio') })
const line = new StoreLine(minio.endpoint, draw)
line.narrow(LINE_BYTES_PER_SECOND)
const [kafkaPort, httpPort] = [await freePort(), await freePort()]
const settings = {
  '--store': `s3://${minio.bucket}/store`,
  '--listen': `127.0.0.1:${kafkaPort}`,
  '--http': `127.0.0.1:${httpPort}`,
  '--log-format': 'json',
  '--sql-scratch-dir': folder,
  '--sql-timeout-ms': '300000',
  '--backup-target': `s3://${minio.bucket}/backups`,
  '--backup-interval-ms': '60000',
}
const args = [process.execPath, join(import.meta.dirname, '../../bin/bayou.js'), 'serve', ...Object.entries(settings).flat(), ...flags]
const broker = spawn('sh', ['-c', 'echo $$ > "$0" && exec "$@"', processesFile, ...args], {
  env: { ...process.env, ...minio.env, AWS_ENDPOINT_URL: await line.listen(), AWS_EC2_METADATA_DISABLED: 'true' },
  stdio: ['ignore', 'pipe', 'inherit'],
})
const outcomes = new Map<string, number>()
const peak = { broker: 0, all: 0 }
let [acknowledged, hasFailed] = [0, false]
const ready = Promise.withResolvers<void>()
createInterface({ input: broker.stdout }).on('line', text => {
  appendFileSync(join(folder, 'broker.log'), `${text}\n`)
  const { level, msg, problem, err } = JSON.parse(text) as { level: string; msg: string; problem?: string; err?: { message: string } }
  if (msg === 'ready') ready.resolve()
  if (level !== 'info' || msg === 'a backup is complete') note(`${msg}: ${problem ?? err?.message ?? ''}`)
})
broker.once('exit', (code, signal) => end(`the broker has ended with ${code ?? signal}`))
setInterval(() => {
  peak.broker = Math.max(peak.broker, processUse(broker.pid!))
  peak.all = Math.max(peak.all, Number(/^(?:anon|rss) (\d+)/m.exec(readFileSync(statFile, 'latin1'))![1]))
}, 10)
await ready.promise

const kafka = new Kafka(realEnv.clock, () => kafkaPort)
const [large, small] = [batchOf(900), batchOf(20)]
for (const name of TOPICS) await call('/topics', { name, partitions: 1 })
await call('/topics', { name: 'small', partitions: 1, configs: { 'bayou.value.format': 'json', 'bayou.current.table': 'true' } })
await produce('small', small)
await call('/derived-topics', { name: 'derived', sql: 'SELECT key, n FROM small' })
setTimeout(() => end(), 1000 * Number(options.seconds))
for (let index = 0; index < CONNECTIONS; index++) void repeat(() => produce(TOPICS[index % TOPICS.length]!, large))
void repeat(() => produce('small', small).then(() => sleep(1000)))
void repeat(async () => {
  for (const [index, sql] of QUERIES.entries()) await call('/sql', { sql }, `query ${index + 1}`).then(() => sleep(1000))
})

function batchOf(count: number): Uint8Array {
  const records = Array.from({ length: count }, (_, n) => ({
    timestamp: Date.now(),
    key: Buffer.from(`${n}`),
    value: Buffer.from(JSON.stringify({ n, text: randomBytes(720).toString('base64') })),
  }))
  return encodeBatch({ baseOffset: 0, records })
}

async function produce(name: string, batch: Uint8Array): Promise<void> {
  const topicData = [{ name, partitionData: [{ index: 0, records: [batch] }] }]
  await kafka.call(kafka.anyBroker, Produce, 11, { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData })
  acknowledged += batch.length
}

async function call(path: string, body: object, title = path): Promise<void> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1${path}`, request)
  note(`${title}: ${response.status} ${((await response.json()) as { error?: string }).error ?? ''}`)
}

async function repeat(task: () => Promise<unknown>): Promise<void> {
  for (;;) await task().catch((error: Error) => sleep(1000).then(() => end(error.message)))
}

function note(outcome: string): void {
  outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  hasFailed ||= outcome.includes('SIGKILL')
}

function end(failure?: string): never {
  for (const [outcome, count] of outcomes) console.log(`${count} × ${outcome}`)
  const [ofBroker, ofAll, sent] = [peak.broker, peak.all, acknowledged].map(bytes => Math.round(bytes / MiB))
  console.log(`anonymous memory: at most ${ofBroker} MiB of the broker, ${ofAll} MiB of all processes; ${sent} MiB acknowledged`)
  if (failure === undefined && !hasFailed) rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  else console.log(`FAILED: ${failure ?? 'a process was killed'}; the log is in ${folder}`)
  process.exit(failure === undefined && !hasFailed ? 0 : 1)
}
