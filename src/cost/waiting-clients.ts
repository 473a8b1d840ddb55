/**
 * Tracks the producers that wait for each acknowledgement (ADR 12). Their writes may use the *reserve*: the part of the cost budget for
 * writes that pauses have left unspent. A producer that has waited for a minute without a break cannot send faster and probably has a
 * growing queue, so it is reported.
 */
import type { Clock } from '../../storage/env.ts'
import type { Config } from '../config/settings.ts'
import type { WriteBudget } from './budget.ts'
import { LOG_EVERY_MS, REPORTS_MAX, SHOWN_MS, limitOf, namesOf } from './held-back.ts'
import type { Client, HeldBack, Limit } from './held-back.ts'
import type { Providers } from './providers.ts'
import { AckRounds } from './ack-rounds.ts'
import type { Spell } from './ack-rounds.ts'

export interface WaitingClientsDeps {
  readonly config: Config
  readonly providers: Providers
  readonly budget: WriteBudget | undefined
  readonly clock: Pick<Clock, 'monotonic'>
  /** `hurry` lets the budget's reserve pay for the pending write, and returns how long pacing still delays it (`LaneWriter.hurry`). */
  readonly lane: { hurry(): number }
  readonly log: { warn(fields: object, message: string): void }
  /** The client software name that Bayou's derived topics and commands send. No advice applies to them, so they are not reported. */
  readonly ownSoftware: string
}

interface Report {
  readonly held: HeldBack
  readonly atMs: number
  readonly loggedAtMs: number
}

const HELD_MS = 60_000
/** A client that spends more than this fraction of the time on its own work is not held back by the broker. */
const OWN_PART_MAX = 1 / 3
/**
 * A *round* lasts from one acknowledgement to the next. A producer whose rounds are shorter than this on average is not reported: in such
 * rounds, a client that sends after each 5 ms linger (the default of Java and librdkafka) only seems to wait.
 */
const ROUND_MS_MIN = 10

export class WaitingClients {
  readonly #deps: WaitingClientsDeps
  readonly #rounds = new WeakMap<object, AckRounds>()
  /** By host and client id. */
  readonly #reports = new Map<string, Report>()

  constructor(deps: WaitingClientsDeps) {
    this.#deps = deps
  }

  /** To be called when the batches of a request are in the lane. */
  sent({ clientSoftware }: Client, records: number): void {
    const rounds = this.#rounds.getOrInsertComputed(clientSoftware, () => new AckRounds())
    rounds.sent(this.#deps.clock.monotonic(), records, this.#deps.lane)
  }

  /** To be called when the batches of a request are durable. */
  answered(producer: Client): void {
    const { clock } = this.#deps
    const rounds = this.#rounds.get(producer.clientSoftware)!
    const nowMs = clock.monotonic()
    rounds.answered(nowMs)
    const { spell } = rounds
    if (spell === null || nowMs - spell.sinceMs < HELD_MS) return
    rounds.restartSpell(nowMs)
    if (isAtLimit(spell, nowMs - spell.sinceMs)) this.#report(producer, limitOf(spell, nowMs - spell.sinceMs, this.#deps), nowMs)
  }

  /** The clients that were held back in the last minutes. */
  heldBack(): (HeldBack & { readonly ageMs: number })[] {
    const nowMs = this.#deps.clock.monotonic()
    this.#forget(nowMs)
    return Array.from(this.#reports.values(), ({ held, atMs }) => ({ ...held, ageMs: nowMs - atMs }))
  }

  #report(client: Client, limit: Limit, nowMs: number): void {
    if (client.clientSoftware.name === this.#deps.ownSoftware) return
    const held: HeldBack = { ...namesOf(client), role: 'producer', ...limit }
    const { clientId, host, remedy, message, advice } = held
    const key = `${host} ${clientId}`
    this.#forget(nowMs)
    const known = this.#reports.get(key)
    if (known === undefined && this.#reports.size >= REPORTS_MAX) return
    const isLogged = known?.held.remedy === remedy && nowMs - known.loggedAtMs < LOG_EVERY_MS
    this.#reports.set(key, { held, atMs: nowMs, loggedAtMs: isLogged ? known.loggedAtMs : nowMs })
    if (isLogged) return
    const fields = { clientId, client: `/${host}`, recordsPerSecond: Math.round(held.recordsPerSecond), reason: message, advice }
    this.#deps.log.warn(fields, 'a producer is held back, because it waits for each acknowledgement')
  }

  #forget(nowMs: number): void {
    for (const [key, { atMs }] of this.#reports) if (nowMs - atMs > SHOWN_MS) this.#reports.delete(key)
  }
}

/** Whether the broker, rather than the client itself, limited the producer during a spell of waiting that lasted `ms`. */
function isAtLimit({ rounds, emptiedRounds, reactionMs }: Spell, ms: number): boolean {
  return reactionMs <= ms * OWN_PART_MAX && ms >= rounds * ROUND_MS_MIN && emptiedRounds <= rounds / 2
}
