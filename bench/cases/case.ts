/**
 * The interface of a benchmark case. Each case starts its own broker in an empty folder of the store, so that the CPU, memory and requests
 * measured are its own.
 */
import type { Numbers } from '../stats.ts'
import type { BenchStore, StoreLimit, StoreName } from '../stores.ts'
import type { Subject, Target, TargetOptions } from '../target.ts'

export type Theme =
  | 'Default clients on S3'
  | 'Latency'
  | 'Produce'
  | 'Consume'
  | 'Bursts and smooth load'
  | 'JSON topics'
  | 'Topics with schemas'
  | 'Scale'
  | 'Interfaces'
  | 'Several brokers'
  | 'Cost of the store'
  | 'Security'
  | "Apache Kafka's own tools"
  | 'Recovery and upkeep'

/** A number that is shown, in tables and plots. */
export interface Column {
  /** Name of the number in the results of the case. */
  readonly key: string
  readonly title: string
  readonly unit: string
  readonly better: 'lower' | 'higher'
}

export interface CaseContext {
  readonly subject: Subject
  readonly store: BenchStore
  readonly limit: StoreLimit
  /** The load program. */
  readonly program: string
  readonly quick: boolean
  /** Overrides how long a case loads the broker. */
  readonly seconds: number | null
  /** Overrides the size of a large table. */
  readonly gigabytes: number | null
  /** Starts a broker of the subject. Not for delta-queue, which is not a broker. */
  start(options?: TargetOptions): Promise<Target>
  /** Class path of Apache Kafka's tools. Throws when they are not there. */
  kafkaTools(): string
  /** A Python with delta-rs. Throws when it is not there. */
  python(): string
}

type Software = 'kafka-tools' | 'python'

export interface Case {
  readonly name: string
  readonly theme: Theme
  readonly about: string
  /** Left out unless it is asked for by its name. */
  readonly onRequest?: boolean
  /** Systems on which the case runs; Bayou is always one of them. */
  readonly subjects: readonly Subject[]
  /** Stores on which the published run includes this case. */
  readonly stores: readonly StoreName[]
  /** Software that the case needs besides the load program. */
  readonly needs?: Software | readonly Software[]
  /** The first column is the main figure of the case; its spread over repeats is printed while the case runs. */
  readonly columns: readonly [Column, ...Column[]]
  run(context: CaseContext): Promise<Numbers>
}

/** The two stores on which most targets are checked (bench/targets.ts). */
export const minios: readonly StoreName[] = ['minio', 'minio-memory']

export const p50: Column = { key: 'p50Ms', title: 'p50', unit: 'ms', better: 'lower' }
export const p99: Column = { key: 'p99Ms', title: 'p99', unit: 'ms', better: 'lower' }
export const recordRate: Column = { key: 'recordsPerSecond', title: 'rate', unit: 'records/s', better: 'higher' }
export const bandwidth: Column = { key: 'megabytesPerSecond', title: 'bandwidth', unit: 'MB/s', better: 'higher' }
export const cores: Column = { key: 'cpuCores', title: 'CPU of the broker', unit: 'cores', better: 'lower' }
export const cpuPerGb: Column = { key: 'cpuSecondsPerGb', title: 'CPU of the broker', unit: 's/GB', better: 'lower' }
export const mainPerGb: Column = { key: 'mainSecondsPerGb', title: 'its main thread', unit: 's/GB', better: 'lower' }
export const storePerGb: Column = { key: 'storeSecondsPerGb', title: 'CPU of the store', unit: 's/GB', better: 'lower' }
export const clientPerGb: Column = { key: 'clientSecondsPerGb', title: 'CPU of the client', unit: 's/GB', better: 'lower' }
export const lanePutRate: Column = { key: 'lanePutsPerSecond', title: 'PUTs of the lane', unit: '1/s', better: 'lower' }

export const bayouAlone: readonly Subject[] = ['bayou']
export const withKafka: readonly Subject[] = ['bayou', 'kafka']
export const brokers: readonly Subject[] = ['bayou', 'kafka', 'nisshi']
export const everybody: readonly Subject[] = ['bayou', 'kafka', 'nisshi', 'delta-queue']

/** Adds the broker of `--peer-address`. The case must not restart or configure it, and names its topics only through `load` and `topicOf`. */
export function andOther(subjects: readonly Subject[]): readonly Subject[] {
  return [...subjects, 'other']
}
