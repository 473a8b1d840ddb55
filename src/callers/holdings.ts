/**
 * Accounts for the memory of open requests by holder, which is a user or an address (P8). A holder may take more while it has less than is
 * free, as in `src/server/memory-budget.ts`, so one that misbehaves gets about half of the budget. Beyond that its own requests wait or are
 * refused, and its responses that are not being read are closed.
 */
import type { Clock, Timer } from '../../storage/env.ts'
import { ApiError } from '../contract/api-error.ts'

const MIB = 1024 * 1024
export const BUDGET_BYTES = 256 * MIB
/** The minimum that is charged for a request. */
export const REQUEST_BYTES = MIB / 2
/** The maximum that is charged for one lease or response, so that a single large record leaves memory for other requests. */
const AMOUNT_BYTES_MAX = BUDGET_BYTES / 4
/** Below this, a holder is admitted even if others have filled the budget. */
const ASSURED_BYTES = 2 * MIB
/** A response is closed if its client reads nothing for this time. A stream may pause for longer. */
export const UNREAD_MS = 60_000
/** The time after which an unread response is closed while memory is short. It also applies to streams. */
export const UNREAD_WHEN_SHORT_MS = 5000
export const WAIT_MS = 30_000
/** Requests of a revoked identity are closed only at this age, so that a request that changes its own user still gets its response. */
const REVOKED_AFTER_MS = 3000
const SWEEP_MS = 1000

export interface Holder {
  readonly name: string
  /** If false, the holder gets no memory while twice the budget is in use, because there can be any number of such holders. */
  readonly isAssured: boolean
}

export interface OpenRequest {
  /** Aborts when the request has ended. */
  readonly signal: AbortSignal
  /** Closes its connection. */
  close(reason: 'unread' | 'revoked'): void
  isRevoked(): boolean
}

/** Bytes that count until they are released or the request ends. */
export interface Lease {
  /** Reduces the lease to `bytes`. 0 releases it. */
  shrink(bytes: number): void
}

/** What one request holds. */
export interface Hold {
  /**
   * Waits until the holder may take the bytes. Rejects with ApiError if that takes too long, or if the request ends. Only one call may wait
   * at a time.
   */
  take(bytes: number): Promise<Lease>
  /** Charges the bytes without waiting. It is for small amounts that are already in memory. */
  count(bytes: number): Lease
  /** Replaces all leases with the size of the response. Throws ApiError if the response is larger and the holder may not take more. */
  settle(bytes: number): void
  /** Notes that the response now waits for its client to read, for at most `withinMs`. Null means that it no longer waits. */
  awaitClient(withinMs: number | null): void
}

/** For work outside of the budget. */
export const uncounted: Pick<Hold, 'take' | 'count'> = { count: () => ({ shrink: () => undefined }), take: async () => uncounted.count(0) }

interface Account extends Holder {
  bytes: number
  readonly entries: Set<Entry>
}

interface Entry {
  readonly account: Account
  readonly request: OpenRequest
  readonly openedMs: number
  bytes: number
  unread: { readonly sinceMs: number; readonly withinMs: number } | null
  waiting: { readonly untilMs: number; readonly admit: () => void; readonly refuse: () => void } | null
}

export class Holdings {
  readonly #clock: Pick<Clock, 'monotonic' | 'schedule'>
  readonly #accounts = new Map<string, Account>()
  readonly #entries = new Set<Entry>()
  readonly #waiting = new Set<Entry>()
  #usedBytes = 0
  #timer: Timer | null = null

  constructor(clock: Pick<Clock, 'monotonic' | 'schedule'>) {
    this.#clock = clock
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  /** Admits a request with a body of `bodyBytes`. Throws ApiError if its holder may not take more memory. */
  open(holder: Holder, bodyBytes: number, request: OpenRequest): Hold {
    request.signal.throwIfAborted()
    const accountOf = (): Account => this.#accounts.get(holder.name) ?? { ...holder, bytes: 0, entries: new Set() }
    const admits = (account: Account): boolean =>
      account.bytes < BUDGET_BYTES - this.#usedBytes || (this.#isAssured(account) && account.bytes < ASSURED_BYTES)
    if (!this.#makeRoom(accountOf(), () => admits(accountOf()))) throw busy()
    const account = accountOf()
    const entry: Entry = { account, request, openedMs: this.#clock.monotonic(), bytes: 0, unread: null, waiting: null }
    this.#accounts.set(holder.name, account)
    account.entries.add(entry)
    this.#entries.add(entry)
    this.#add(entry, Math.max(REQUEST_BYTES, bodyBytes))
    request.signal.addEventListener('abort', () => {
      this.#remove(entry)
      this.#serve()
    })
    this.#timer ??= this.#clock.schedule(SWEEP_MS, () => this.#sweep())
    return {
      take: bytes => this.#take(entry, bytes),
      count: bytes => this.#lease(entry, bytes),
      settle: bytes => this.#settle(entry, bytes),
      awaitClient: withinMs => (entry.unread = withinMs === null ? null : { sinceMs: this.#clock.monotonic(), withinMs }),
    }
  }

  #take(entry: Entry, bytes: number): Promise<Lease> {
    if (!this.#entries.has(entry) || entry.waiting !== null) return Promise.reject(busy())
    return new Promise((resolve, reject) => {
      const admit = (): void => resolve(this.#lease(entry, bytes))
      entry.waiting = { untilMs: this.#clock.monotonic() + WAIT_MS, admit, refuse: () => reject(busy()) }
      this.#waiting.add(entry)
      this.#serve()
    })
  }

  #lease(entry: Entry, wanted: number): Lease {
    let bytes = Math.min(wanted, AMOUNT_BYTES_MAX)
    this.#add(entry, bytes)
    return {
      shrink: to => {
        if (to >= bytes) return
        this.#add(entry, to - bytes)
        bytes = to
        this.#serve()
      },
    }
  }

  #settle(entry: Entry, wanted: number): void {
    const bytes = Math.max(REQUEST_BYTES, Math.min(wanted, AMOUNT_BYTES_MAX))
    if (bytes > entry.bytes && !this.#makeRoom(entry.account, () => this.#mayGrow(entry), entry)) throw busy()
    this.#add(entry, bytes - entry.bytes)
    this.#serve()
  }

  /**
   * Even if the holder is over its share, one of its requests at a time may grow. Otherwise requests that wait for each other would
   * deadlock.
   */
  #mayGrow(entry: Entry): boolean {
    const { account } = entry
    if (account.bytes - entry.bytes < BUDGET_BYTES - this.#usedBytes) return true
    const isAtWork = (other: Entry): boolean => other !== entry && other.bytes > REQUEST_BYTES && other.waiting === null
    return this.#isAssured(account) && !account.entries.values().some(isAtWork)
  }

  #isAssured({ isAssured }: Holder): boolean {
    return isAssured || this.#usedBytes < 2 * BUDGET_BYTES
  }

  /**
   * Closes unread responses of this holder and of holders with more memory, the largest first, until `hasRoom()`. Returns whether that
   * succeeded.
   */
  #makeRoom(account: Account, hasRoom: () => boolean, spared?: Entry): boolean {
    if (hasRoom()) return true
    const beforeMs = this.#clock.monotonic() - UNREAD_WHEN_SHORT_MS
    const unread = [...this.#entries].filter(
      entry => entry !== spared && entry.account.bytes >= account.bytes && (entry.unread?.sinceMs ?? Infinity) <= beforeMs,
    )
    for (const entry of unread.toSorted((a, b) => b.account.bytes - a.account.bytes || b.bytes - a.bytes)) {
      this.#close(entry, 'unread')
      if (hasRoom()) return true
    }
    return false
  }

  /** Admits waiting requests. Those that hold the most go first, since they free the most when they end. */
  #serve(): void {
    const full = new Set<Account>()
    for (const entry of [...this.#waiting].toSorted((a, b) => b.bytes - a.bytes)) {
      if (!this.#waiting.has(entry) || full.has(entry.account)) continue
      if (this.#makeRoom(entry.account, () => this.#mayGrow(entry), entry)) this.#endWait(entry)?.admit()
      else full.add(entry.account)
    }
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonic()
    for (const entry of this.#entries) {
      const { unread, waiting, openedMs, request } = entry
      if (nowMs - openedMs >= REVOKED_AFTER_MS && request.isRevoked()) this.#close(entry, 'revoked')
      else if (unread !== null && nowMs - unread.sinceMs >= unread.withinMs) this.#close(entry, 'unread')
      else if (waiting !== null && nowMs >= waiting.untilMs) this.#endWait(entry)?.refuse()
    }
    this.#serve()
    this.#timer = this.#entries.size === 0 ? null : this.#clock.schedule(SWEEP_MS, () => this.#sweep())
  }

  #close(entry: Entry, reason: 'unread' | 'revoked'): void {
    if (this.#remove(entry)) entry.request.close(reason)
  }

  #remove(entry: Entry): boolean {
    if (!this.#entries.has(entry)) return false
    const { account } = entry
    this.#add(entry, -entry.bytes)
    this.#entries.delete(entry)
    account.entries.delete(entry)
    if (account.entries.size === 0) this.#accounts.delete(account.name)
    this.#endWait(entry)?.refuse()
    if (this.#entries.size === 0) {
      this.#timer?.cancel()
      this.#timer = null
    }
    return true
  }

  #endWait(entry: Entry): Entry['waiting'] {
    const { waiting } = entry
    entry.waiting = null
    this.#waiting.delete(entry)
    return waiting
  }

  #add(entry: Entry, bytes: number): void {
    if (!this.#entries.has(entry)) return
    entry.bytes += bytes
    entry.account.bytes += bytes
    this.#usedBytes += bytes
  }
}

function busy(): ApiError {
  return new ApiError(503, 'BUSY', 'too many requests are in progress', 'Finish reading or close any open responses, then try again.')
}
