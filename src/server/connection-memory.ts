/** The account of one connection in the memory budget of all connections (`memory-budget.ts`). */
import type { Exchange } from './exchange.ts'
import type { FrameAssembler } from './frame-assembler.ts'
import type { BudgetMember, MemoryBudget } from './memory-budget.ts'
import type { SendQueue } from './send-queue.ts'

interface MemoryOwner {
  /** See `BudgetMember`. */
  waitsForClient(): boolean
  /** Called when the connection may read again. */
  resume(): void
  evict(): void
}

/** Bytes that a large response may have in any case, even if memory is short. */
const answerBytesMin = 64 * 1024

export class ConnectionMemory implements BudgetMember {
  /** All bytes that were read from the socket, including those that were dropped. */
  receivedBytes = 0
  readonly #budget: MemoryBudget
  readonly #frames: FrameAssembler
  readonly #unsent: SendQueue
  readonly #owner: MemoryOwner
  #heldBytes = 0
  #isWaiting = false
  #overdraftSpent = false
  #overdraftAnswered = false

  /** Joins the budget. */
  constructor(budget: MemoryBudget, frames: FrameAssembler, unsent: SendQueue, owner: MemoryOwner) {
    this.#budget = budget
    this.#frames = frames
    this.#unsent = unsent
    this.#owner = owner
    budget.join(this)
  }

  get unfinishedBytes(): number {
    return this.#frames.pendingBytes
  }

  get missingBytes(): number {
    return this.#frames.missingBytes
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  get movedBytes(): number {
    return this.receivedBytes + this.#unsent.takenBytes
  }

  get waitsForClient(): boolean {
    return this.#owner.waitsForClient()
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  /** Whether the connection may read and start another request. */
  get allowsMore(): boolean {
    return this.#budget.allows(this) || (this.#budget.hasOverdraft(this) && !this.#overdraftSpent)
  }

  get readBytesMax(): number {
    return this.#budget.hasOverdraft(this) ? Infinity : this.#budget.freeBytes - this.#heldBytes
  }

  get answerBytesMax(): number {
    return Math.max(answerBytesMin, Math.floor(this.#budget.freeBytes / 2))
  }

  acquire(bytes: number): void {
    this.#heldBytes += bytes
    this.#budget.acquire(bytes)
  }

  release(bytes: number): void {
    if (bytes === 0) return
    this.#heldBytes -= bytes
    this.#budget.release(this, bytes)
  }

  /** To be called when a request starts. It uses the overdraft if the connection has that. */
  started(exchange: Exchange): void {
    if (!this.#budget.hasOverdraft(this)) return
    exchange.overdraft = true
    this.#overdraftSpent = true
  }

  /** To be called when the answer to a request is queued. Releases the memory of the request. */
  answered(exchange: Exchange): void {
    if (exchange.overdraft) this.#overdraftAnswered = true
    this.release(exchange.heldBytes)
  }

  /** To be called when no answer is unsent. Returns the overdraft if its request is answered. */
  returnOverdraft(): void {
    if (!this.#overdraftAnswered) return
    this.#overdraftAnswered = false
    this.#overdraftSpent = false
    this.#budget.returnOverdraft(this)
  }

  forgetFrames(): void {
    const bytes = this.#frames.pendingBytes
    this.#frames.clear()
    this.release(bytes)
  }

  wait(): void {
    this.#isWaiting = true
    this.#budget.wait(this)
  }

  budgetAvailable(): void {
    this.#isWaiting = false
    this.#owner.resume()
  }

  evict(): void {
    this.#owner.evict()
  }

  /** To be called when the connection takes no more requests. */
  withdraw(): void {
    this.forgetFrames()
    this.#isWaiting = false
    this.#budget.withdraw(this, this.#overdraftSpent)
  }

  /** Bytes that are still held must be released afterwards. */
  leave(): void {
    this.#budget.leave(this)
  }
}
