/** The interface of a broker that is measured: Bayou or a peer. */
import { listenerAddress, startTestBroker } from '../test/support/broker.ts'
import type { BenchStore } from './stores.ts'

/** The systems that are measured. */
export type Subject = 'bayou' | 'kafka' | 'nisshi' | 'other' | 'delta-queue'
/** Those that speak the Kafka protocol. */
export type BrokerSubject = Exclude<Subject, 'delta-queue'>

export interface Target {
  readonly subject: BrokerSubject
  /** host:port of the Kafka listener. */
  readonly address: string
  /** host:port of another listener of Bayou. */
  readonly addressOf?: (listener: string) => string
  /** The URL of Bayou's HTTP port. */
  readonly http?: string
  /** What the names of all topics must begin with; see `topicOf`. */
  readonly topicPrefix?: string
  /** 0 if its process is not known. */
  readonly pid: number
  /** The process of its object store, if that has one. */
  readonly storePid?: number
  /** Where it keeps its data. `start({ url })` with this value starts a broker on them again. */
  readonly store: string
  /** The newest version of Kafka whose requests it understands; undefined if that is the current one. */
  readonly kafkaVersion?: string
  /** Counters and gauges by name, summed over labels, and by `name{label="value"}`; nothing for a peer. */
  metrics(): Promise<Readonly<Record<string, number>>>
  /** The lines of Bayou's log with warnings and errors so far. */
  readonly warnings?: () => readonly string[]
  readonly stop: () => Promise<void>
  /** Ends it with SIGKILL, without an orderly stop. */
  readonly kill: () => Promise<void>
}

export interface TargetOptions {
  /** Flags of Bayou; a peer runs with its defaults. */
  readonly args?: readonly string[]
  /** Where Bayou leaves CPU profiles. */
  readonly profileDir?: string
  /** A module that Bayou's process loads first. */
  readonly preload?: URL
  /** A place in the store that already has data, instead of an empty one. */
  readonly url?: string
  /** The command of another release. */
  readonly program?: string
}

/** The name that a topic of a case has on this broker. */
export function topicOf({ topicPrefix = '' }: Target, topic: string): string {
  return topicPrefix + topic
}

/** On a far store, or beside other processes, a start takes longer than in a test. */
const readyMs = 120_000

/** Starts a broker on an empty place in the store, unless `options.url` names one. */
export type StartBroker = (store: BenchStore, options?: TargetOptions) => Promise<Target>

export async function startBayou(store: BenchStore, options: TargetOptions = {}): Promise<Target> {
  const url = options.url ?? store.freshUrl()
  const nodeFlags = [
    ...(options.profileDir === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${options.profileDir}`]),
    ...(options.preload === undefined ? [] : [`--import=${options.preload.href}`]),
  ]
  const broker = await startTestBroker({
    store: url,
    args: ['--log-level', 'info', ...(options.args ?? [])],
    env: { ...store.env, ...(nodeFlags.length > 0 && { NODE_OPTIONS: nodeFlags.join(' ') }) },
    readyMs,
    ...(options.program !== undefined && { program: options.program }),
  })
  const warnings = (): string[] =>
    broker.log.filter(({ level }) => level === 'warn' || level === 'error' || level === 'fatal').map(line => JSON.stringify(line))
  return {
    subject: 'bayou',
    address: broker.address,
    addressOf: listener => listenerAddress(broker, listener),
    http: broker.http,
    pid: broker.process.pid ?? 0,
    ...(store.pid !== undefined && { storePid: store.pid }),
    store: url,
    async metrics() {
      const response = await fetch(`${broker.http}/metrics`, { signal: AbortSignal.timeout(30_000) })
      return parseMetrics(await response.text())
    },
    warnings,
    async stop() {
      const code = await broker.stop()
      for (const line of warnings().slice(0, 5)) console.error(`broker: ${line}`)
      if (code !== 0) throw new Error(`the broker ended with ${code}`)
    },
    kill: () => broker.kill(),
  }
}

function parseMetrics(text: string): Record<string, number> {
  const values: Record<string, number> = {}
  for (const line of text.split('\n')) {
    const match = /^([a-zA-Z_:]+)(\{[^}]*\})? (\S+)$/.exec(line)
    if (match === null) continue
    const [, name, labels, value] = match
    values[name!] = (values[name!] ?? 0) + Number(value)
    if (labels !== undefined) values[`${name}${labels}`] = Number(value)
  }
  return values
}
