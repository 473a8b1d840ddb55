/**
 * Lets a front guess the next fetch of a client that is behind, so that the leaders send the records while the client is busy with the last
 * ones. A guess is acted on only if the one before it was right: some clients pause or leave a partition out after each response.
 *
 * A `Wanted` is a partition that the client fetches. A *leg* is the part of the client's fetches that goes to one leader.
 */
import { offsetAfter } from '../fetch/offset-after.ts'
import type { PartitionResult } from '../fetch/partition-fetch.ts'
import type { Asked, FetchLeg, Wanted } from './fetch-leg.ts'

export class ReadAhead {
  /** The offsets that follow the last response. */
  readonly #expected = new Map<Wanted, number>()
  /** The legs whose leaders have more records after those of the last response. */
  readonly #behind = new Set<FetchLeg>()
  /** What the client really asked for, for each partition whose `asked` has been replaced by a guess. */
  readonly #replaced = new Map<Wanted, Asked>()
  #wasRight = false

  /** To be called with the records and errors of each response. */
  responded(results: ReadonlyMap<Wanted, PartitionResult>): void {
    for (const [wanted, { records, highWatermark = -1 }] of results) {
      const next = offsetAfter(records)
      if (next === null) continue
      this.#expected.set(wanted, next)
      if (this.#wasRight && next < highWatermark) this.#behind.add(wanted.leg!)
    }
  }

  /** Puts the guesses in place for each leg that is behind and `isAble`, and returns those legs. */
  guess(isAble: (leg: FetchLeg) => boolean): FetchLeg[] {
    const legs = new Set(this.#behind.values().filter(isAble))
    this.#behind.clear()
    for (const [wanted, fetchOffset] of this.#expected) {
      if (wanted.leg === null || !legs.has(wanted.leg)) continue
      this.#replaced.set(wanted, wanted.asked)
      wanted.asked = { ...wanted.asked, fetchOffset }
      wanted.leg.change(wanted)
    }
    return [...legs]
  }

  /** To be called for each partition that a request names. */
  named(wanted: Wanted): void {
    this.#replaced.delete(wanted)
  }

  /**
   * To be called when a request has been applied. Undoes the guesses for partitions that it does not name: in a session, these keep the
   * client's last offset.
   */
  requested(): void {
    for (const [wanted, asked] of this.#replaced) {
      wanted.asked = asked
      wanted.leg?.change(wanted)
    }
    const isRight = ([{ leg, asked }, offset]: [Wanted, number]): boolean => leg !== null && asked.fetchOffset === offset
    const wasRight = this.#expected.size > 0 && this.#expected.entries().every(isRight)
    this.clear()
    this.#wasRight = wasRight
  }

  clear(): void {
    this.#expected.clear()
    this.#behind.clear()
    this.#replaced.clear()
    this.#wasRight = false
  }
}
