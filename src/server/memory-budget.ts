/**
 * One limit for the memory of all connections together: requests that are arriving or in progress, and responses that are not sent yet
 * (P8). A connection that may not take more stops reading its socket, and TCP slows its client down.
 *
 * A member may read while it holds less than the free memory. So members that hold much stop first: n of them leave at least 1/(n+1) of the
 * memory to all others, however slowly their requests arrive. Network switches share their buffers by the same rule (Choudhury and Hahne,
 * "Dynamic queue length thresholds for shared-memory packet switches", 1998).
 *
 * Frames that are too large for this rule are received one at a time: one member has the overdraft until the frame that it is receiving is
 * answered. Its bytes do not count for the others, so the total exceeds the limit by one frame at most.
 */
import type { Clock, Timer } from '../../storage/env.ts'
import type { Advance } from './frame-assembler.ts'

export interface BudgetMember {
  /** Bytes of an incomplete frame, and bytes that were not processed yet. Only a member with such bytes can need the overdraft. */
  readonly unfinishedBytes: number
  /** Bytes that the frame in progress still lacks. */
  readonly missingBytes: number
  /** Whether memory of this member waits for its client, which has to send the rest of a frame or to take a response. */
  readonly waitsForClient: boolean
  /** Bytes held now. */
  readonly heldBytes: number
  /** Bytes that went through the socket in either direction since the beginning. */
  readonly movedBytes: number
  /** Called when the member may read again. */
  budgetAvailable(): void
  /** Called if other members wait for memory and the client of this one hardly makes progress. The member closes its connection. */
  evict(): void
}

/** While memory is short, a client has to send or take this share of the bytes held for it in each interval, or is disconnected. */
const paceMs = 5000
const paceShare = 0.05
/**
 * If other members wait for the overdraft, its holder must finish the frame within this many intervals, at its rate in the last interval.
 */
const overdraftIntervals = 3

export class MemoryBudget {
  readonly limitBytes: number
  /** The bytes that all connections together may still allocate for frame buffers before the data has arrived. */
  readonly advance: Advance
  readonly #clock: Clock
  readonly #members = new Set<BudgetMember>()
  /** In the order in which they began to wait. */
  readonly #waiting = new Set<BudgetMember>()
  /** No waiting member holds less than this. So no member can be woken unless more than this is free. */
  #leastWaitingBytes = Infinity
  readonly #movedBefore = new Map<BudgetMember, number>()
  #usedBytes = 0
  #overdraft: BudgetMember | null = null
  #serving = false
  #again = false
  #paceTimer: Timer | null = null

  constructor(limitBytes: number, clock: Clock) {
    this.limitBytes = limitBytes
    this.advance = { leftBytes: limitBytes / 2 }
    this.#clock = clock
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /** Bytes that members without the overdraft may still take. Negative if responses were larger than that. */
  get freeBytes(): number {
    return this.limitBytes - this.#usedBytes + (this.#overdraft?.heldBytes ?? 0)
  }

  join(member: BudgetMember): void {
    this.#members.add(member)
  }

  /** Does not release the member's bytes; the member calls `release` for those. */
  leave(member: BudgetMember): void {
    this.#members.delete(member)
    this.#waiting.delete(member)
    this.#movedBefore.delete(member)
    this.returnOverdraft(member)
  }

  /** Called when the member stops reading for good. An overdraft in use is kept until its response is sent. */
  withdraw(member: BudgetMember, overdraftSpent: boolean): void {
    this.#waiting.delete(member)
    if (!overdraftSpent) this.returnOverdraft(member)
  }

  /** Whether the member may read and start requests without the overdraft. */
  allows(member: BudgetMember): boolean {
    const { heldBytes } = member
    return heldBytes < this.freeBytes - (this.#overdraft === member ? heldBytes : 0)
  }

  /** Counts bytes that have arrived already. It never refuses them, since a member that may not read does not call it. */
  acquire(bytes: number): void {
    this.#usedBytes += bytes
  }

  /** Called when `member` has released some of its bytes. */
  release(member: BudgetMember, bytes: number): void {
    this.#usedBytes -= bytes
    if (this.#waiting.size === 0) return
    if (this.#waiting.has(member)) this.#leastWaitingBytes = Math.min(this.#leastWaitingBytes, member.heldBytes)
    this.#serve()
  }

  hasOverdraft(member: BudgetMember): boolean {
    return this.#overdraft === member
  }

  /** Called when the member has stopped reading because of the budget, which calls it back later. */
  wait(member: BudgetMember): void {
    this.#waiting.add(member)
    this.#leastWaitingBytes = Math.min(this.#leastWaitingBytes, member.heldBytes)
    this.#serve()
    this.#watchPace()
  }

  /** Called when the frame that used the overdraft is answered. Has no effect for other members. */
  returnOverdraft(member: BudgetMember): void {
    if (this.#overdraft !== member) return
    this.#overdraft = null
    this.#serve()
  }

  /** Members that are woken here may take, release and wait themselves. In that case the round is repeated. */
  #serve(): void {
    this.#again = true
    if (this.#serving) return
    this.#serving = true
    while (this.#again) {
      this.#again = false
      if (this.#waiting.size > 0 && this.freeBytes > this.#leastWaitingBytes) this.#wakeAllowed()
      if (this.#overdraft === null) this.#lend()
    }
    this.#serving = false
  }

  #wakeAllowed(): void {
    this.#leastWaitingBytes = Infinity
    for (const member of this.#waiting) {
      if (this.allows(member)) this.#wake(member)
      else this.#leastWaitingBytes = Math.min(this.#leastWaitingBytes, member.heldBytes)
    }
  }

  #lend(): void {
    for (const member of this.#waiting) {
      if (member.unfinishedBytes === 0) continue
      this.#overdraft = member
      this.#movedBefore.delete(member)
      this.#wake(member)
      return
    }
  }

  #wake(member: BudgetMember): void {
    this.#waiting.delete(member)
    member.budgetAvailable()
  }

  #watchPace(): void {
    if (this.#paceTimer !== null || this.#waiting.size === 0) return
    for (const member of this.#members) {
      if (member.waitsForClient) this.#movedBefore.set(member, member.movedBytes)
    }
    this.#paceTimer = this.#clock.schedule(paceMs, () => {
      this.#paceTimer = null
      this.#evictSlowOverdraft()
      this.#evictStalled()
      this.#movedBefore.clear()
      this.#watchPace()
    })
  }

  #evictSlowOverdraft(): void {
    const holder = this.#overdraft
    const before = holder === null ? undefined : this.#movedBefore.get(holder)
    if (holder === null || before === undefined || !holder.waitsForClient) return
    if (holder.missingBytes <= (holder.movedBytes - before) * overdraftIntervals) return
    for (const member of this.#waiting) if (member.unfinishedBytes > 0) return holder.evict()
  }

  /** Closes members that hold at least as much as is free and hardly make progress, until no member waits any more. */
  #evictStalled(): void {
    const stalled = [...this.#movedBefore]
      .filter(([member, before]) => member.waitsForClient && member.movedBytes - before < member.heldBytes * paceShare)
      .map(([member]) => member)
      .sort((a, b) => b.heldBytes - a.heldBytes)
    for (const member of stalled) {
      if (this.#waiting.size === 0 || member.heldBytes < this.freeBytes) return
      member.evict()
    }
  }
}
