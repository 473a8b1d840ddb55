/** Keeps temporary credentials, so that a client which loads a table for each query does not cause a request to STS each time. */
import type { Clock } from '../../../storage/env.ts'

interface Entry<S> {
  readonly session: S
  /** Unix milliseconds. */
  readonly renewAt: number
}

export const SESSIONS_MAX = 10_000
/** Iceberg's Java library asks again at once if less than five minutes remain. */
const USEFUL_MS = 330_000
const RETRY_MS = 30_000

export class SessionCache<S extends { readonly expiresAt: number }> {
  readonly #clock: Pick<Clock, 'now'>
  /** The oldest is first. */
  readonly #entries = new Map<string, Entry<S>>()
  readonly #renewals = new Map<string, Promise<S>>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Returns a session with at least half of its lifetime left. While `issue` fails, it returns the former one as long as that is useful. */
  async get(key: string, issue: () => Promise<S>): Promise<S> {
    const entry = this.#entries.get(key)
    if (entry !== undefined && this.#clock.now() < entry.renewAt) return entry.session
    const renewal = this.#renewals.getOrInsertComputed(key, () => this.#renew(key, issue).finally(() => this.#renewals.delete(key)))
    return await renewal
  }

  /** Forgets all sessions, also as substitutes for renewals that are under way. */
  clear(): void {
    this.#entries.clear()
  }

  async #renew(key: string, issue: () => Promise<S>): Promise<S> {
    try {
      const session = await issue()
      return this.#keep(key, session, (this.#clock.now() + session.expiresAt) / 2)
    } catch (error) {
      const former = this.#entries.get(key)?.session
      if (former === undefined || former.expiresAt - this.#clock.now() < USEFUL_MS) throw error
      return this.#keep(key, former, this.#clock.now() + RETRY_MS)
    }
  }

  #keep(key: string, session: S, renewAt: number): S {
    this.#entries.delete(key)
    for (const [oldest, entry] of this.#entries) {
      if (this.#entries.size < SESSIONS_MAX && entry.session.expiresAt > this.#clock.now()) break
      this.#entries.delete(oldest)
    }
    this.#entries.set(key, { session, renewAt })
    return session
  }
}
