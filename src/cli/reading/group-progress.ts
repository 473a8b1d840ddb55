/**
 * Keeps the progress of a command in the offsets of a consumer group. The command does not join the group, so the broker refuses its commits
 * while the group has members. Commits run beside the reading, one at a time, on a connection of their own.
 */
import { ApiError } from '../../contract/api-error.ts'
import type { Input, Output } from '../../contract/routes.ts'
import type { Position } from '../arguments.ts'
import type { Client } from '../client/client.ts'
import { usageError } from '../failure.ts'
import type { Session } from '../session.ts'
import { Retries } from './retries.ts'

const RESET = 'POST /groups/:group/reset'
type Offsets = Output<typeof RESET>['partitions']

interface Place {
  readonly group: string
  readonly topic: string
  readonly partition: number | undefined
}

const stopSignals = ['SIGINT', 'SIGTERM'] as const
/** How long an interrupted command may wait for its output, its target and its last commit. */
const STOP_MS = 5000

export class GroupProgress implements Disposable {
  readonly #api: Client
  readonly #place: Place
  readonly #retries: Retries
  readonly #stop = new AbortController()
  /** What this command has committed last, by partition. */
  #committed = new Map<number, number>()
  #next: string | null = null
  #committing: Promise<void> | null = null
  #failure: Error | null = null

  constructor({ connect, terminal }: Session, place: Place) {
    this.#api = connect()
    this.#place = place
    this.#retries = new Retries(terminal)
    // An interrupted command still commits what it has done.
    for (const name of stopSignals) process.on(name, this.#interrupt)
  }

  /** Aborted when the reading must stop. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /** Commits the start, and returns its cursor. `from` applies to the partitions that have no offset yet. */
  async begin(from: Position = 'earliest'): Promise<string> {
    const { group, topic } = this.#place
    if (typeof from === 'object' && 'shift' in from) throw usageError('--from cannot be a relative offset with --group')
    const offsets = await this.#reset(from, true)
    const behind = offsets.find(one => from !== 'earliest' && one.from !== null && one.from < one.to)
    if (behind !== undefined)
      throw usageError(
        `the group ${group} is at offset ${behind.from} of partition ${behind.partition} of ${topic}, and --from would skip to ${behind.to}`,
        'Leave out --from to continue where the group is, or move the group with bayou groups reset.',
      )
    const cursor = offsets.map(one => `${one.partition}:${one.from ?? one.to}`).join(',')
    await this.#commit(cursor)
    return cursor
  }

  advance(cursor: string): void {
    this.#next = cursor
    this.#committing ??= this.#commitAll()
  }

  /** Waits for the last commit. Throws ApiError if a commit has failed, or if the command was interrupted. */
  async finish(): Promise<void> {
    await this.#committing
    if (this.#failure !== null) throw this.#failure
    if (this.signal.aborted) throw new ApiError(409, 'INTERRUPTED', `interrupted; the group ${this.#place.group} has the progress so far`)
  }

  [Symbol.dispose](): void {
    for (const name of stopSignals) process.off(name, this.#interrupt)
    this.#api[Symbol.dispose]()
  }

  /** Without its handler, the signal ends a process that is still blocked. */
  readonly #interrupt = (name: NodeJS.Signals): void => {
    this.#stop.abort()
    setTimeout(() => process.off(name, this.#interrupt).kill(process.pid, name), STOP_MS).unref()
  }

  /** After a failure `#committing` stays set, so nothing more is committed. */
  async #commitAll(): Promise<void> {
    try {
      while (this.#next !== null) {
        const cursor = this.#next
        this.#next = null
        await this.#commit(cursor)
      }
      this.#committing = null
    } catch (error) {
      this.#failure = error as Error
      this.#stop.abort()
    }
  }

  async #commit(cursor: string): Promise<void> {
    const { group } = this.#place
    const offsets = await this.#reset({ cursor }, true)
    if (offsets.some(({ partition, from }) => from !== (this.#committed.get(partition) ?? from))) {
      const hint = 'Run only one command at a time with this group.'
      throw new ApiError(409, 'GROUP_MOVED', `another client has changed the offsets of the group ${group}`, hint)
    }
    this.#committed = new Map((await this.#reset({ cursor }, false)).map(({ partition, to }) => [partition, to]))
  }

  async #reset(to: Input<typeof RESET>['to'], preview: boolean): Promise<Offsets> {
    const { group, topic, partition } = this.#place
    for (;;) {
      try {
        const { partitions } = await this.#api.call(RESET, {
          group,
          topic,
          to,
          preview,
          ...(partition !== undefined && { partitions: [partition] }),
        })
        this.#retries.noteSuccess()
        return partitions
      } catch (error) {
        await this.#retries.after(error)
      }
    }
  }
}
