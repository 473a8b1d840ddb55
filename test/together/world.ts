/** What a run needs of its surroundings. `virtual/world.ts` has brokers in this process and in virtual time; `real-world.ts` has processes on MinIO. */
import type { Clock } from '../../storage/env.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'

export type Flags = Readonly<Record<string, string>>

/** One start of a broker. A later one with the same store and node id has the same ports. */
export interface Process {
  readonly nodeId: number
  readonly kafkaPort: number
  readonly httpPort: number
  /** Resolves when it has ended, for whatever reason. */
  readonly ended: Promise<unknown>
  kill(): Promise<void>
  stop(): Promise<void>
  pause(ms: number): Promise<void>
  /** For this time, it gets no reply to many of its requests to the store, of which some take effect. */
  loseReplies(ms: number): Promise<void>
}

/** A command of `other_program.py`. */
export interface Job {
  readonly op: 'rows' | 'append' | 'delete' | 'optimize'
  readonly table: string
  readonly rows?: readonly object[]
  readonly where?: string
}

/** Bytes are in base64, and times in milliseconds. */
export type Row = Readonly<Record<string, unknown>>

export interface World {
  readonly clock: Clock
  /** The unit of all retentions. */
  readonly dayMs: number
  /** For how long a broker may act on a config that was replaced. */
  readonly lagMs: number
  /** For how long a deleted topic is kept. */
  readonly keptMs: number
  /** The least time that a broker gets for work that a check waits for. */
  readonly patienceMs: number
  /** Errors in the logs of brokers that only a bug explains. */
  readonly bugs: readonly string[]
  /** Runs the work, and ends the world. */
  run<T>(work: () => Promise<T>): Promise<T>
  /** Returns the address of an empty store. */
  newStore(name: string): string
  objectsOf(store: string): Promise<ObjectStore>
  /** Resolves when the broker is ready. */
  start(store: string, nodeId: number, flags: Flags): Promise<Process>
  passDays(days: number): Promise<void>
  /** Runs delta-rs. Rejects if the job has changed nothing. */
  runJob(job: Job): Promise<Row[]>
  /** Returns the rows that PyIceberg reads through the catalog, or null in a world without it. Throws Violation if that broker does not answer. */
  readIceberg(httpPort: number | undefined, topic: string): Promise<Row[] | null>
}

/** A line of a log. */
export const BUG = /"type":"(Type|Range|Reference)Error"|a bug|does not fit the journal|write-ahead log is missing/
