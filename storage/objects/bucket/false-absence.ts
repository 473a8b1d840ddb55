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

export class FalseAbsence {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** By host. */
  readonly #writtenMs = new Map<string, number>()
  /** The key of the newest known entry, by the folder of its log. */
  readonly #newest = new Map<string, string>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** To be called for each key that was read, created or listed. */
  exists(key: string): void {
    if (!this.#isBeyondLog(key)) return
    if (this.#newest.set(folderOf(key), key).size > LOGS_MAX) this.#newest.delete(this.#newest.keys().next().value!)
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
    if (host === null || response.header('x-amz-delete-marker') === 'true' || isOftenMissing(key) || this.#isBeyondLog(key)) return false
    return this.#clock.monotonic() - (this.#writtenMs.get(host) ?? -Infinity) > TRUSTED_MS
  }

  #isBeyondLog(key: string): boolean {
    return isLogEntry(key) && key > (this.#newest.get(folderOf(key)) ?? '')
  }
}

function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf('/'))
}

/** MinIO names each of its hosts by a SHA-256 in hex. Proxies pass this header on, while they replace `server`. */
function minioHostOf(response: HttpResponse): string | null {
  const id = response.header('x-amz-id-2') ?? ''
  return /^[\da-f]{64}$/.test(id) ? id : null
}
