/**
 * Limits the processor time, memory and connections that the clients of a listener with TLS or SASL can take before they are authenticated
 * (P8, ADR 29).
 *
 * Each attempt takes a token from a bucket, and success puts it back, so only failures are limited to a rate. Without a token a connection
 * waits unread, and addresses take turns. An address from which a client has authenticated has a bucket of its own; all others share one.
 */
import type { Clock, Timer } from '../../storage/env.ts'

export interface AuthenticationLimits {
  /** Attempts per second that do not end in an authentication. */
  readonly failureRate: number
  /** Connections that wait or authenticate at a time. */
  readonly attemptsMax: number
}

/** A new connection, as the queue controls it. */
export interface Applicant {
  readonly ip: string
  /** Begins the TLS handshake or SASL. */
  start(attempt: Attempt): void
  /** Closes the connection, before or after `start`. */
  evict(): void
}

/** What a connection reports after its start. Calls after `succeeded` or `closed` have no effect. */
export interface Attempt {
  /** Called after each read, with the bytes that have arrived since the start. */
  received(bytes: number): void
  succeeded(): void
  closed(): void
}

/** Tokens of a full bucket, and so the attempts that can begin at once. */
const burst = 200
/** Clients give up after about this time. */
const waitMsMax = 10_000
/** An authentication rarely needs more bytes. Of the attempts that exceed this, all but the newest `largeMax` are evicted. */
const largeBytes = 16 * 1024
const largeMax = 16
/** A read costs about the same whatever its size. Beyond the first `smallReadsMax`, reads must have the size of packets on average. */
const smallReadsMax = 100
const packetBytes = 500
/** Maximum number of addresses with a bucket of their own. The least recently authenticated address is forgotten first. */
const knownMax = 10_000

interface Entry {
  readonly applicant: Applicant
  readonly arrivedMs: number
  /** The bucket in which it waits, or from which it has its token. */
  bucket: Bucket
}

interface Bucket {
  tokens: number
  filledMs: number
  /** Waiting connections by address, in round-robin order. No list is empty. */
  readonly waiting: Map<string, Entry[]>
  timer: Timer | null
}

export class AuthenticationQueue {
  readonly #limits: AuthenticationLimits
  readonly #clock: Clock
  readonly #strangers: Bucket
  readonly #known = new Map<string, Bucket>()
  /** All entries by address, oldest first. */
  readonly #entries = new Map<string, Set<Entry>>()
  readonly #large = new Set<Entry>()
  #count = 0

  constructor(limits: AuthenticationLimits, clock: Clock) {
    this.#limits = limits
    this.#clock = clock
    this.#strangers = this.#newBucket()
  }

  /** Starts the connection now or later, or evicts it. */
  add(applicant: Applicant): void {
    const { ip } = applicant
    const entry = { applicant, arrivedMs: this.#clock.monotonic(), bucket: this.#known.get(ip) ?? this.#strangers }
    this.#entries.set(ip, (this.#entries.get(ip) ?? new Set<Entry>()).add(entry))
    this.#count++
    enqueue(entry)
    this.#serve(entry.bucket)
    if (this.#count > this.#limits.attemptsMax) this.#evict(this.#victim())
  }

  #newBucket(): Bucket {
    return { tokens: burst, filledMs: this.#clock.monotonic(), waiting: new Map(), timer: null }
  }

  #serve(bucket: Bucket): void {
    const nowMs = this.#clock.monotonic()
    const tokenMs = 1000 / this.#limits.failureRate
    bucket.tokens = Math.min(burst, bucket.tokens + (nowMs - bucket.filledMs) / tokenMs)
    bucket.filledMs = nowMs
    while (bucket.tokens >= 1 && bucket.waiting.size > 0) {
      const [ip, entries] = bucket.waiting.entries().next().value!
      const entry = entries.shift()!
      bucket.waiting.delete(ip)
      if (entries.length > 0) bucket.waiting.set(ip, entries)
      if (nowMs - entry.arrivedMs > waitMsMax) this.#evict(entry)
      else this.#start(entry)
    }
    if (bucket.waiting.size === 0) return
    bucket.timer ??= this.#clock.schedule(Math.ceil(tokenMs), () => {
      bucket.timer = null
      this.#serve(bucket)
    })
  }

  #start(entry: Entry): void {
    entry.bucket.tokens--
    let reads = 0
    entry.applicant.start({
      received: bytes => {
        if (this.#entries.get(entry.applicant.ip)?.has(entry) !== true) return
        if (++reads > smallReadsMax + bytes / packetBytes) this.#evict(entry)
        else if (bytes > largeBytes && this.#large.add(entry).size > largeMax) this.#evict(this.#large.values().next().value!)
      },
      succeeded: () => {
        if (this.#remove(entry)) this.#succeeded(entry)
      },
      closed: () => void this.#remove(entry),
    })
  }

  #succeeded({ applicant: { ip }, bucket }: Entry): void {
    const own = this.#known.get(ip) ?? this.#newBucket()
    this.#known.delete(ip)
    this.#known.set(ip, own)
    if (this.#known.size > knownMax) this.#known.delete(this.#known.keys().next().value!)
    for (const entry of this.#strangers.waiting.get(ip) ?? []) {
      entry.bucket = own
      enqueue(entry)
    }
    this.#strangers.waiting.delete(ip)
    bucket.tokens++
    this.#serve(bucket)
    if (own !== bucket) this.#serve(own)
  }

  /**
   * Picks the connection to evict, from the address with the most connections; addresses that have never authenticated weigh more. It is
   * the last waiting connection of that address, or its oldest if none waits.
   */
  #victim(): Entry {
    let most = new Set<Entry>()
    let weightMax = 0
    for (const [ip, entries] of this.#entries) {
      if (entries.size <= weightMax) continue
      // A known address weighs only its connections beyond one burst. Within a burst, it weighs less than one connection.
      const weight = this.#known.has(ip) ? Math.max(entries.size - burst, entries.size / (burst + 1)) : entries.size
      if (weight > weightMax) [most, weightMax] = [entries, weight]
    }
    const oldest = most.values().next().value!
    const { ip } = oldest.applicant
    return (this.#known.get(ip) ?? this.#strangers).waiting.get(ip)?.at(-1) ?? oldest
  }

  #evict(entry: Entry): void {
    const { applicant, bucket } = entry
    const waiting = bucket.waiting.get(applicant.ip) ?? []
    const at = waiting.lastIndexOf(entry)
    if (at >= 0) waiting.splice(at, 1)
    if (waiting.length === 0) bucket.waiting.delete(applicant.ip)
    this.#remove(entry)
    applicant.evict()
  }

  /** Returns false if the entry was removed before. */
  #remove(entry: Entry): boolean {
    const { ip } = entry.applicant
    const entries = this.#entries.get(ip)
    if (entries?.delete(entry) !== true) return false
    if (entries.size === 0) this.#entries.delete(ip)
    this.#large.delete(entry)
    this.#count--
    return true
  }
}

function enqueue(entry: Entry): void {
  const { applicant, bucket } = entry
  bucket.waiting.getOrInsert(applicant.ip, []).push(entry)
}
