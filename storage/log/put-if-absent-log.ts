/**
 * A gap-free numbered log of small JSON objects, of which exactly one writer can create each number. The journal is
 * such a log. The Delta log and the lanes work alike, with their own formats.
 */
import { encodeChecked, parseChecked } from '../json/checked-json.ts'
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import type { LogVersion } from '../types.ts'
import { assertNever } from '../types.ts'
import type { CreateOnceOptions } from './create-once.ts'
import { createOnce } from './create-once.ts'

/** Each entry has a random id, by which its writer recognises it. */
export interface LogEntry {
  readonly commitId: string
}

export type LogAppendOutcome<E> =
  | { readonly kind: 'won' }
  | { readonly kind: 'lost'; readonly winner: E }
  /** The signal aborted the write: the entry may be in the log, now or later. */
  | { readonly kind: 'aborted' }

export interface PutIfAbsentLogOptions<E extends LogEntry> {
  readonly keyOf: (version: LogVersion) => string
  /** Checks a parsed entry; throws if it does not understand it. */
  readonly decode: (value: unknown, version: LogVersion) => E
}

/** Entries read at once. */
const readsInFlight = 64

export class PutIfAbsentLog<E extends LogEntry> {
  readonly #store: ObjectStore
  readonly #env: Pick<Env, 'clock' | 'random'>
  readonly #options: PutIfAbsentLogOptions<E>

  constructor(store: ObjectStore, env: Pick<Env, 'clock' | 'random'>, options: PutIfAbsentLogOptions<E>) {
    this.#store = store
    this.#env = env
    this.#options = options
  }

  /**
   * Tries to write `entry` as number `version`. The caller has read every entry before it, which keeps the log
   * gap-free. Throws StoreErrors that are not retriable; the entry may be in the log then.
   */
  async append(version: LogVersion, entry: E, options?: CreateOnceOptions): Promise<LogAppendOutcome<E>> {
    const body = [encodeChecked(entry)]
    const isMine = (bytes: Uint8Array): boolean => commitIdOf(bytes) === entry.commitId
    const outcome = await createOnce(this.#store, this.#env, this.#options.keyOf(version), body, isMine, options)
    switch (outcome.kind) {
      case 'created':
        return { kind: 'won' }
      case 'taken':
        return { kind: 'lost', winner: this.#decode(outcome.winner, version) }
      case 'aborted':
        return outcome
      default:
        return assertNever(outcome)
    }
  }

  /** Entry `version`, or null when it is not there yet. */
  async read(version: LogVersion): Promise<E | null> {
    const bytes = await this.#store.get(this.#options.keyOf(version))
    return bytes === null ? null : this.#decode(bytes, version)
  }

  /**
   * Entries after `version` one by one, read as they come: cheap when there are few, one request when there are none. A caller that expects
   * many says how many to ask for at first.
   */
  async *entriesAfter(
    version: LogVersion,
    expected = 1,
    read = (at: LogVersion): Promise<E | null> => this.read(at),
  ): AsyncGenerator<{ readonly version: LogVersion; readonly entry: E }> {
    let at = version
    let ahead = expected
    for (;;) {
      const versions = Array.from({ length: ahead }, (_, i) => at + 1 + i)
      const entries = await Promise.all(versions.map(v => read(v)))
      for (const entry of entries) {
        if (entry === null) return
        at++
        yield { version: at, entry }
      }
      ahead = Math.min(readsInFlight, ahead * 2)
    }
  }

  #decode(bytes: Uint8Array, version: LogVersion): E {
    return this.#options.decode(parseStored(bytes, this.#options.keyOf(version)), version)
  }
}

/** Throws StoreError. */
export function parseStored(bytes: Uint8Array, key: string): unknown {
  try {
    return parseChecked(bytes)
  } catch (cause) {
    throw new StoreError('invalid', `${key} is not JSON or fails its checksum: it was damaged, restore it from a copy`, { cause })
  }
}

function commitIdOf(bytes: Uint8Array): unknown {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes))
    return typeof value === 'object' && value !== null && 'commitId' in value ? value.commitId : undefined
  } catch {
    return undefined
  }
}
