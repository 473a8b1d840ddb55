/**
 * Tells which answers "not found" may be wrong (ADR 162). A host of MinIO that reaches only half of the drives, as it may just after its
 * start, denies the objects that one of these drives has missed. It still lists them, and it takes no writes.
 */
import type { Clock } from '../../env.ts'
import { isLogEntry, isOftenMissing } from '../../paths.ts'
import type { HttpResponse } from '../http/http-response.ts'

/** A host that has taken a write so recently has not restarted since. */
const TRUSTED_MS = 1000
const HOSTS_MAX = 256
const LOGS_MAX = 50_000

/** Numbers of entries. */
interface KnownLog {
  newest: number
  /** The last one that a listing did not have. The polls of a table that was created again ask for entries below `newest`. */
  missing: number | null
}

export class FalseAbsence {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** By host. */
  readonly #writtenMs = new Map<string, number>()
  /** By folder. */
  readonly #logs = new Map<string, KnownLog>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** To be called for each key that was read, created or listed. */
  exists(key: string): void {
    if (!isLogEntry(key)) return
    const log = this.#logOf(key)
    const number = numberOf(key)
    log.newest = Math.max(log.newest, number)
    if (log.missing !== null && number >= log.missing) log.missing = null
  }

  /** To be called when a listing has confirmed that the key does not exist. */
  missing(key: string): void {
    if (isLogEntry(key)) this.#logOf(key).missing = numberOf(key)
  }

  written(response: HttpResponse): void {
    const host = minioHostOf(response)
    if (host === null) return
    if (this.#writtenMs.size >= HOSTS_MAX) this.#writtenMs.clear()
    this.#writtenMs.set(host, this.#clock.monotonic())
  }

  /** For a response with status 404. Polls are not checked, because they are frequent, and the next one corrects a wrong answer. */
  needsCheck(key: string, response: HttpResponse): boolean {
    const host = minioHostOf(response)
    if (host === null || response.header('x-amz-delete-marker') === 'true' || this.#isPoll(key)) return false
    return this.#clock.monotonic() - (this.#writtenMs.get(host) ?? -Infinity) > TRUSTED_MS
  }

  #isPoll(key: string): boolean {
    if (!isLogEntry(key)) return isOftenMissing(key)
    const { newest, missing } = this.#logOf(key)
    return numberOf(key) > newest || numberOf(key) === missing
  }

  #logOf(key: string): KnownLog {
    const folder = key.slice(0, key.lastIndexOf('/'))
    let log = this.#logs.get(folder)
    if (log === undefined) {
      if (this.#logs.size >= LOGS_MAX) this.#logs.delete(this.#logs.keys().next().value!)
      log = { newest: -1, missing: null }
      // Without the copy, V8 would keep the whole listing that the key was cut from.
      this.#logs.set(structuredClone(folder), log)
    }
    return log
  }
}

function numberOf(key: string): number {
  return Number.parseInt(key.slice(key.lastIndexOf('/') + 1), 10)
}

/** MinIO names each of its hosts by a SHA-256 in hex. Proxies pass this header on, while they replace `server`. */
function minioHostOf(response: HttpResponse): string | null {
  const id = response.header('x-amz-id-2') ?? ''
  return /^[\da-f]{64}$/.test(id) ? id : null
}
