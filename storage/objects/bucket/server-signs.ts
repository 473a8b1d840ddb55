/** What the responses to ordinary requests tell about the server of a bucket. It costs no request and needs no permission. */
import type { Clock } from '../../env.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { isInterruption } from './bucket-client.ts'

/** From the header `x-amz-expiration`: a life-cycle rule will delete this object. */
export interface AnnouncedExpiry {
  readonly rule: string
  readonly key: string
  readonly atMs: number
  /** The rule may be one for noncurrent versions, which many releases of Ceph announce for the current one. */
  readonly isAmbiguous: boolean
}

/** The header `Date` is rounded down to this. */
const DATE_STEP_MS = 1000

/** Null if the object has no version of its own. */
export function versionIdOf(response: HttpResponse): string | null {
  const id = response.header('x-amz-version-id') || 'null'
  return id === 'null' ? null : id
}

/**
 * Ceph's gateway need not name itself, but its request ids have a number of 64 bits in 21 hexadecimal digits. OpenStack Swift fills all 21
 * at random, and the ids of Scaleway begin with `txg`.
 */
export function isCephRequestId(id: string | undefined): boolean {
  return /^tx0{5}[0-9a-f]{16}-/.test(id ?? '')
}

/** A proxy such as nginx replaces the header `Server`. MinIO's host id is a SHA-256 in hex, whereas that of AWS is in base64. */
function isFromMinio(response: HttpResponse): boolean {
  return response.header('server') === 'MinIO' || /^[0-9a-f]{64}$/.test(response.header('x-amz-id-2') ?? '')
}

/** nginx answers 500 if the health check of its `auth_request` fails. 501 and 507 are refusals of a server that works. */
function isOutage(status: number): boolean {
  return isInterruption(status) && status !== 501 && status !== 507
}

export class ServerSigns {
  /** Null for other servers, and behind a proxy that hides these signs. */
  server: 'ceph' | 'minio' | null = null
  /** How often the server has answered again after a request had got no response, or the status of an outage. */
  recoveries = 0
  /** By how much the clock of this machine is at least ahead of the server's; negative if it is behind. */
  clockAheadMs = 0
  /** Whether an object had a version id. */
  hasVersionIds = false
  /** Whether an object is copied to another site, or has come from there. */
  isReplicated = false
  /** When the newest object that has come from another site was written. */
  newestReplicaMs = -Infinity
  /** The last announcement in each top folder of the store. A later response for its key without the header takes it back. */
  readonly expiries = new Map<string, AnnouncedExpiry>()
  readonly #clock: Clock
  #isDown = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Whether the server locks a key for each read and write, so that a failed host can leave it locked for minutes. Listings take no lock.
   * Only the timing of a broker may depend on this, because a proxy can hide the server.
   */
  get locksKeys(): boolean {
    return this.server === 'minio'
  }

  /** Settles as `request` does, which must have been sent just now. A request that `signal` has aborted is no failure. */
  async watch(key: string, request: Promise<HttpResponse>, signal?: AbortSignal): Promise<HttpResponse> {
    const sentMs = this.#clock.monotonic()
    let response: HttpResponse
    try {
      response = await request
    } catch (error) {
      if (signal?.aborted !== true) this.#isDown = true
      throw error
    }
    if (isOutage(response.status)) this.#isDown = true
    else if (this.#isDown) {
      this.#isDown = false
      this.recoveries++
    }
    if (response.status === 200) {
      this.#noteDate(Date.parse(response.header('date') ?? ''), this.#clock.monotonic() - sentMs)
      this.hasVersionIds ||= versionIdOf(response) !== null
      this.server ??= isCephRequestId(response.header('x-amz-request-id')) ? 'ceph' : isFromMinio(response) ? 'minio' : null
      const replication = response.header('x-amz-replication-status')
      this.isReplicated ||= Boolean(replication)
      if (replication === 'REPLICA')
        this.newestReplicaMs = Math.max(this.newestReplicaMs, Date.parse(response.header('last-modified') ?? '') || this.#clock.now())
      this.#noteExpiry(key, response)
    }
    return response
  }

  #noteDate(theirsMs: number, tookMs: number): void {
    const aheadMs = this.#clock.now() - theirsMs
    if (!Number.isNaN(aheadMs)) this.clockAheadMs = aheadMs < 0 ? aheadMs : Math.max(0, aheadMs - tookMs - DATE_STEP_MS)
  }

  #noteExpiry(key: string, response: HttpResponse): void {
    const header = response.header('x-amz-expiration')
    if (header === undefined && this.expiries.size === 0) return
    const folder = key.slice(0, key.indexOf('/') + 1)
    const atMs = Date.parse(/expiry-date="([^"]*)"/.exec(header ?? '')?.[1] ?? '')
    // For Ceph, the version `null` of a bucket with suspended versioning is a version too.
    const isAmbiguous = this.server === 'ceph' && Boolean(response.header('x-amz-version-id'))
    if (!Number.isNaN(atMs)) this.expiries.set(folder, { key, atMs, isAmbiguous, rule: /rule-id="([^"]{0,255})/.exec(header!)?.[1] ?? '' })
    else if (this.expiries.get(folder)?.key === key) this.expiries.delete(folder)
  }
}
