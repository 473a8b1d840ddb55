/** Brings the ends of a topic up to date with the rows that other programs have appended, before a request names them. */
import type { Clock } from '../env.ts'
import { END_LOOK_WAIT_MS, LookBudget, SharedLooks } from '../partition/end-looks.ts'
import type { EndRequest } from '../partition/end-looks.ts'
import { withTimeout } from '../timeout.ts'
import type { TablePolls } from './table-polls.ts'
import type { AppendedTopic } from './types.ts'

/** Looks at quiet tables, for all clients together: at once, and a second for each poll of `table.polls.per.second`. */
const LOOKS_BURST = 1000
const LOOKS_PER_POLL = 2
/** Rows that were found get their offsets in this time, or the client has to ask again. */
const HAND_OVER_WAIT_MS = 4000

interface Looks {
  readonly shared: SharedLooks
  /** A request has given up on the look that is running, so others do not wait for it. */
  isStuck: boolean
}

interface Topic extends AppendedTopic {
  /** See `AppendedRows.handedOver`. */
  handedOver(): Promise<void> | null
}

export class EndRefreshes {
  readonly #clock: Clock
  readonly #polls: TablePolls
  readonly #budget: LookBudget
  readonly #looks = new WeakMap<Topic, Looks>()

  constructor(clock: Clock, polls: TablePolls) {
    this.#clock = clock
    this.#polls = polls
    this.#budget = new LookBudget(clock, LOOKS_BURST, LOOKS_PER_POLL * polls.perSecond)
  }

  /** See `TableLooks.refresh`. */
  refresh(topic: Topic, request: EndRequest): Promise<boolean> | null {
    if (!this.#polls.isPolled(topic)) return null
    const looks = this.#looksOf(topic)
    if (looks.isStuck) return null
    if (looks.shared.isPlanned(request) || this.#polls.isActive(topic) || (request.mayLook() && this.#budget.take()))
      return this.#refresh(topic, looks.shared.after(request))
    // Some consumers, such as Spark's, fetch only after they have seen the end move.
    this.#polls.endAsked(topic)
    return null
  }

  async #refresh(topic: Topic, look: Promise<void>): Promise<boolean> {
    await look
    const handedOver = topic.handedOver()?.then(() => true)
    return handedOver === undefined || (await withTimeout(this.#clock, HAND_OVER_WAIT_MS, handedOver)) === true
  }

  #looksOf(topic: Topic): Looks {
    let looks = this.#looks.get(topic)
    if (looks === undefined) {
      looks = { shared: new SharedLooks(this.#clock, () => this.#look(topic, looks!)), isStuck: false }
      this.#looks.set(topic, looks)
    }
    return looks
  }

  async #look(topic: Topic, looks: Looks): Promise<void> {
    if (looks.isStuck) return
    let isOver = false
    const read = topic
      .ensureTable()
      .then(() => topic.table.poll())
      // Flushes and reads report a table that cannot be read.
      .catch(() => undefined)
      .finally(() => {
        isOver = true
        looks.isStuck = false
      })
    await withTimeout(this.#clock, END_LOOK_WAIT_MS, read)
    looks.isStuck = !isOver
  }
}
