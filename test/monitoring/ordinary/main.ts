/**
 * Plays the routine of a healthy cluster with real brokers, kafkajs and delta-rs, while a real Prometheus evaluates the chart's rules.
 * Fails for each alert, and for each warning of the doctor or in a log. Run it with `.ci/on-minio.sh`.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { eventually } from '../../support/broker.ts'
import { freePorts, startDaemon, whileRunning } from '../../support/daemon.ts'
import { DeltaReader } from '../../support/delta-reader.ts'
import { RealWorld } from '../../together/real-world.ts'
import { SCRAPE_MS } from '../faults/recording.ts'
import { RULE_FILE } from '../faults/rules.ts'
import { Site } from '../faults/site.ts'
import { KafkajsClients } from './kafkajs-clients.ts'
import { Routine, drawEvents } from './routine.ts'

const { values: options } = parseArgs({ options: { minutes: { type: 'string', default: '30' }, seed: { type: 'string', default: '1' } } })
const durationMs = Number(options.minutes) * 60_000
assert.ok(durationMs >= 60_000, '--minutes must be at least 1')
const order = drawEvents(Number(options.seed))
/** The events take the first half of the time, so that the waits of the rules can pass after them. */
const slotMs = durationMs / 2 / order.length

const work = mkdtempSync(join(tmpdir(), 'bayou-ordinary-'))
process.once('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 3 }))
const say = (text: string): void => console.log(`${(process.uptime() / 60).toFixed(1)} min: ${text}`)
const noises: string[] = []
let backups = 0

function found(noise: string): void {
  noises.push(noise)
  say(`NOISE ${noise}`)
}

function readLog(line: string): void {
  if (line.includes('"msg":"a backup is complete"')) backups++
  // What is no JSON comes from Node, or from a library.
  if (!/"level":"(trace|debug|info)"|: \S+ process \d+ has ended with 0$/.test(line)) found(line)
}

function written(name: string, content: unknown): string {
  writeFileSync(join(work, 'next'), JSON.stringify(content))
  renameSync(join(work, 'next'), join(work, name))
  return join(work, name)
}

const world = new RealWorld(0, new DeltaReader(new URL('../../together/other_program.py', import.meta.url)), readLog)
const site = new Site(world, 'main')
const clients = new KafkajsClients(() => Array.from(site.brokers.values(), ({ kafkaPort }) => `127.0.0.1:${kafkaPort}`))
const flags = { '--backup-target': join(work, 'backups'), '--backup-interval-ms': `${Math.max(60_000, Math.round(durationMs / 6))}` }
const routine = new Routine(site, clients, { writeMs: 5000, doctorMs: 20_000, watchMs: 5000, whileMs: slotMs }, flags)
routine.onFinding = found

const targets = (): string => written('targets.json', [{ targets: Array.from(site.targets, port => `127.0.0.1:${port}`) }])
const config = written('prometheus.json', {
  global: { scrape_interval: `${SCRAPE_MS}ms`, evaluation_interval: `${SCRAPE_MS}ms` },
  rule_files: [RULE_FILE],
  scrape_configs: [{ job_name: 'bayou', file_sd_configs: [{ files: [targets()] }] }],
})
const address = `127.0.0.1:${(await freePorts(1))[0]}`
const prometheus = startDaemon(
  ['prometheus', `--config.file=${config}`, `--storage.tsdb.path=${join(work, 'tsdb')}`, `--web.listen-address=${address}`],
  { PATH: process.env['PATH']! },
)

async function query(expr: string): Promise<string[]> {
  const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query: expr }).toString()}`)
  const { error, data } = (await response.json()) as { error?: string; data: { result: { metric: object }[] } }
  assert.equal(error, undefined, expr)
  return data.result.map(({ metric }) => JSON.stringify(metric))
}

async function live(): Promise<void> {
  await eventually('Prometheus', async () => (await fetch(`http://${address}/-/ready`).catch(() => null))?.ok)
  site.every(2000, async () => targets())
  await routine.open()
  const startMs = world.clock.monotonic()
  const until = (ms: number): Promise<void> => routine.sleep(Math.max(0, startMs + ms - world.clock.monotonic()))
  for (const [i, event] of order.entries()) {
    await until((i + 0.5) * slotMs)
    say(event)
    await routine.play(event)
    if (i % 6 === 2) await routine.runJob('nightly')
  }
  await until(0.6 * durationMs)
  say((routine.event = 'a night without traffic'))
  routine.isNight = true
  await until(0.85 * durationMs)
  say((routine.event = 'the morning'))
  routine.isNight = false
  await until(durationMs)
}

async function judge(): Promise<void> {
  for (const alert of await query('count_over_time(ALERTS{alertstate="firing"}[1y])')) found(`alert ${alert}`)
  for (const alert of await query('count_over_time(ALERTS{alertstate="pending"}[1y])')) say(`only pending: ${alert}`)
  // Silence proves nothing unless the rules had something to judge.
  const { data } = (await (await fetch(`http://${address}/api/v1/rules`)).json()) as { data: { groups: { rules: { health: string }[] }[] } }
  assert.deepEqual(new Set(data.groups.flatMap(({ rules }) => rules.map(({ health }) => health))), new Set(['ok']))
  assert.ok((await query('max_over_time(bayou_group_active{group="billing"}[1y]) == 1')).length > 0, 'Prometheus has seen no group')
  assert.ok(backups > 0, 'no backup was made')
  assert.deepEqual(world.bugs, [])
}

process.on('unhandledRejection', error => found(`an application has failed: ${(error as Error).stack}`))
await whileRunning([prometheus], live()).catch((error: Error) => found(`the routine has failed: ${error.stack}`))
await judge().catch((error: Error) => found(error.message))
say(noises.length === 0 ? `PASS: quiet, with ${order.length} events and ${backups} backups` : `FAIL: ${noises.length} noises`)
process.exit(noises.length === 0 ? 0 : 1)
