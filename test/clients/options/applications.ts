/**
 * One process for each library, which runs many jobs at once. It reads a `Job` from each line of its input, and writes an `Outcome` as a
 * line of its output, both as JSON.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { runToEnd } from '../../../bench/peers/processes.ts'
import { newestKafkaClassPath } from '../../conformance/newest-kafka.ts'
import type { Library, Settings } from './options.ts'

export interface Job {
  readonly id: number
  readonly role: 'produce' | 'consume'
  readonly address: string
  /** The client id, and the id of the group or of the transactions. */
  readonly name: string
  readonly settings: Settings
  readonly topics: readonly string[]
  readonly partitions: number
  /** The path of the producer's `Call`s, as JSON. */
  readonly file: string
  /** The consumer ends after so many different records that were not aborted, which it tells by their timestamps, or fails after `timeoutMs`. */
  readonly count: number
  readonly timeoutMs: number
}

export type Received = readonly [topic: number, partition: number, offset: number, checksum: number, isAborted: boolean]

export interface Outcome {
  readonly id: number
  /** The time of day at which the client was created, and at which it had sent or received its last record. */
  readonly startedMs: number
  readonly endedMs: number
  readonly received?: readonly Received[]
  readonly error?: string
}

export interface Application {
  run(job: Omit<Job, 'id'>): Promise<Outcome>
  stop(): void
}

const here = import.meta.dirname
const commands: Readonly<Record<Library, () => Promise<string[]>>> = {
  kafkajs: async () => [process.execPath, '--disable-warning=TimeoutNegativeWarning', join(here, 'with-kafkajs.ts')],
  librdkafka: async () => {
    const python = await runToEnd(join(here, '../../support/delta-python.sh'), [], { timeoutMs: 900_000 })
    return [python.trim(), join(here, 'with_librdkafka.py')]
  },
  java: async () => {
    const jvm = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']
    return ['java', ...jvm, '-cp', await newestKafkaClassPath(), join(here, 'WithJava.java')]
  },
}

export async function startApplication(library: Library): Promise<Application> {
  const [command, ...args] = await commands[library]()
  const child = spawn(command!, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const stop = (): void => void child.kill('SIGKILL')
  process.once('exit', stop)
  const ended = new Promise<never>((_, reject) => {
    child.once('exit', code => reject(new Error(`the application of ${library} ended with ${code}`)))
    child.stdin.on('error', reject)
  })
  // Each job reports the end, and after the last job it is expected.
  ended.catch(() => undefined)
  const waiting: ((outcome: Outcome) => void)[] = []
  createInterface({ input: child.stdout }).on('line', line => {
    const outcome = JSON.parse(line) as Outcome
    waiting[outcome.id]!(outcome)
  })
  return {
    stop,
    async run(job) {
      const { promise, resolve } = Promise.withResolvers<Outcome>()
      child.stdin.write(`${JSON.stringify({ ...job, id: waiting.push(resolve) - 1 })}\n`)
      const outcome = await Promise.race([promise, ended])
      if (outcome.error !== undefined) throw new Error(`${job.name} cannot ${job.role}: ${outcome.error}`)
      return outcome
    },
  }
}
