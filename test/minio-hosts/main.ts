/**
 * Ends or freezes the hosts of a distributed MinIO behind nginx, under load, and prints what producers notice of each event:
 *
 *   node test/minio-hosts/main.ts [--brokers 3] [--nginx recipe|plain] [--drive-timeout 5s|default] [--record-bytes 100]
 *     [--program BIN/BAYOU.JS] [--logs FOLDER] EVENT[:TIMES] ...
 *
 * It fails if a record is lost, or if an event exceeds its limit without having blocked the journal.
 */
import { chmodSync, cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Load } from './load.ts'
import { Minio, Nginx } from './servers.ts'
import type { Host } from './servers.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    brokers: { type: 'string', default: '3' },
    nginx: { type: 'string', default: 'recipe' },
    'drive-timeout': { type: 'string', default: '5s' },
    'record-bytes': { type: 'string', default: '100' },
    program: { type: 'string' },
    logs: { type: 'string' },
  },
})
const hasDriveTimeout = values['drive-timeout'] !== 'default'
/** The time for which the manual lets requests end before a host is stopped. */
const DRAIN_MS = 5000
/** Long enough for a second pause to show, such as one for a read of the journal. */
const FROZEN_MS = 90_000
/** A lock that is still held this long after the end of a host was left behind. */
const STALE_MS = 3000
const JOURNAL_MS = 15_000

interface HostEvent {
  /** The longest pause that passes. The manual has what is usual; this leaves room for a slow machine. */
  readonly limitMs: number
  readonly mayFailSends?: true
  /** Resolves to the kinds of keys that were left locked. */
  readonly happen: (host: Host) => Promise<string[]>
}

const events: Record<string, HostEvent> = {
  kill: { limitMs: 15_000, happen: host => restart(host, 'SIGKILL', true) },
  /** Each host in turn gets SIGTERM while it has requests. */
  roll: { limitMs: 15_000, happen: () => eachHost(host => restart(host, 'SIGTERM', false)) },
  /** The rolling restart of the manual. */
  'drained-roll': {
    limitMs: 15_000,
    happen: () =>
      eachHost(async host => {
        nginx.reloadWithout(host)
        await sleep(DRAIN_MS)
        const locked = await restart(host, 'SIGTERM', false)
        nginx.reloadWithout(null)
        return locked
      }),
  },
  freeze: {
    limitMs: hasDriveTimeout ? 50_000 : 75_000,
    mayFailSends: true,
    async happen(host) {
      host.process.kill('SIGSTOP')
      const frozenMs = Date.now()
      await sleep(FROZEN_MS / 2)
      const locked = await leftLocked(frozenMs + 100, host)
      await sleep(frozenMs + FROZEN_MS - Date.now())
      host.process.kill('SIGCONT')
      await minio.whole()
      return locked
    },
  },
}

/** With `staysAway`, the host returns only when producers have gone on without it. */
async function restart(host: Host, signal: NodeJS.Signals, staysAway: boolean): Promise<string[]> {
  await host.end(signal)
  const endedMs = Date.now()
  if (!staysAway) minio.startHost(host)
  await sleep(STALE_MS)
  const locked = await leftLocked(endedMs, host)
  await load.flows()
  if (staysAway) minio.startHost(host)
  await minio.whole()
  return locked
}

/** A lock on an old entry, or on too few hosts, blocks nothing, so the journal counts only if it takes no change. */
async function leftLocked(beforeMs: number, host: Host): Promise<string[]> {
  const kinds = (await minio.lockedKeys(beforeMs, host)).map(kindOf)
  return kinds.includes('journal') && (await load.changesJournal(JOURNAL_MS)) ? kinds.filter(kind => kind !== 'journal') : kinds
}

async function eachHost(step: (host: Host) => Promise<string[]>): Promise<string[]> {
  const locked: string[] = []
  for (const host of minio.hosts) locked.push(...(await step(host)))
  return locked
}

function kindOf(key: string): string {
  if (key.startsWith('meta/journal/')) return 'journal'
  if (key.startsWith('meta/brokers/')) return 'heartbeat'
  return /^lanes\/\d+\/\d+\/\d+$/.test(key) ? 'segment' : 'other'
}

const plan = positionals.flatMap(word => {
  const [name, times = '1'] = word.split(':')
  if (!Object.hasOwn(events, name!)) throw new Error(`unknown event ${name}; expected one of ${Object.keys(events).join(', ')}`)
  return Array<string>(Number(times)).fill(name!)
})
const folder = mkdtempSync(join(tmpdir(), 'bayou-minio-hosts-'))
// The workers of nginx run as another user.
chmodSync(folder, 0o755)
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const minio = await Minio.start(folder, hasDriveTimeout ? { MINIO_DRIVE_MAX_TIMEOUT: values['drive-timeout'] } : {})
const nginx = await Nginx.start(folder, minio.hosts, values.nginx === 'plain')
const load = await Load.start({
  endpoint: nginx.endpoint,
  brokers: Number(values.brokers),
  recordBytes: Number(values['record-bytes']),
  program: values.program,
})

function cleanUp(): void {
  for (const { process } of [...minio.hosts, ...load.brokers]) process.kill('SIGKILL')
  for (const [id, { log }] of load.brokers.entries())
    writeFileSync(join(folder, `broker-${id}.log`), log.map(line => JSON.stringify(line)).join('\n'))
  if (values.logs !== undefined) cpSync(folder, values.logs, { recursive: true, filter: path => path === folder || path.endsWith('.log') })
  rmSync(folder, { recursive: true, force: true, maxRetries: 20 })
}
process.on('exit', cleanUp)

const logged = (pattern: RegExp): number => load.brokers.flatMap(({ log }) => log).filter(({ msg }) => pattern.test(String(msg))).length
const counters = () => ({
  failedSends: load.failedSends,
  skips: logged(/has locked a segment/),
  failovers: logged(/takes? over its topics/),
})
const problems: string[] = []
for (const [n, event] of plan.entries()) {
  await sleep(2000 * Math.random())
  const { limitMs, mayFailSends, happen } = events[event]!
  const [beganMs, before] = [Date.now(), counters()]
  const locked = [...new Set(await happen(minio.hosts[n % 4]!))]
  await load.flows()
  const [pauseMs, lost] = [load.pauseMs(beganMs), await load.missing()]
  const counts = Object.fromEntries(Object.entries(counters()).map(([name, count]) => [name, count - before[name]]))
  const isJournalBlocked = locked.includes('journal')
  const at = new Date(beganMs).toISOString().slice(11, 19)
  console.log(JSON.stringify({ at, event, pauseSeconds: Math.round(pauseMs / 100) / 10, ...counts, lost, isJournalBlocked, locked }))
  if (lost > 0) problems.push(`${event} at ${at}: ${lost} acknowledged records did not reach the consumer`)
  if (isJournalBlocked) continue
  if (pauseMs > limitMs) problems.push(`${event} at ${at}: producers paused for ${pauseMs} ms, expected at most ${limitMs}`)
  if (counts['failedSends']! > 0 && !mayFailSends) problems.push(`${event} at ${at}: ${counts['failedSends']} sends failed`)
}
const lostAfterCrash = await load.lostAfterCrash()
console.log(JSON.stringify({ acknowledged: load.acknowledged.size, lostAfterCrash }))
if (lostAfterCrash > 0) problems.push(`${lostAfterCrash} acknowledged records are lost`)
for (const problem of problems) console.error(problem)
process.exit(problems.length === 0 ? 0 : 1)
