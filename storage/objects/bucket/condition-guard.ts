/**
 * A test of conditional writes holds only for the bucket as it was tested: Ceph keeps the condition until versioning is turned on. So a
 * write whose answer shows another versioning counts only after a new test has passed (ADR 19).
 */
import type { Clock } from '../../env.ts'
import { SingleFlight } from '../../tasks/single-flight.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { StoreError } from '../object-store.ts'
import { conditionHint, confirmingPauseMs } from '../race-probe.ts'
import { versionIdOf } from './server-signs.ts'
import type { ServerSigns } from './server-signs.ts'

export interface GuardParts {
  readonly description: string
  readonly clock: Clock
  readonly signs: ServerSigns
  /** One round of `RaceProbe`, whose writes pass through `create`. */
  readonly holds: () => Promise<boolean>
  /** Deletes a version of a key if it has replaced another. Throws StoreError. */
  readonly takeBack: (key: string, versionId: string) => Promise<void>
}

type Versioning = 'on' | 'off'

const NAMED_KEYS_MAX = 10

export class ConditionGuard {
  /** Set when two tests in a row have failed. No conditional write is sent afterwards. */
  violation: string | null = null
  readonly #parts: GuardParts
  readonly #flight = new SingleFlight()
  /** What the last test holds for. Null in a process that has not tested the bucket, such as a command. */
  #tested: ReadonlySet<Versioning> | null = null
  /** What the writes of the running test have shown. */
  readonly #shown = new Set<Versioning>()
  /** What an answer has shown, until a test has passed. */
  #doubted: Versioning | null = null
  #hasFailed = false
  /** The number of conditional writes in flight, by key. */
  readonly #writing = new Map<string, number>()
  /** The versions that conditional writes have made since the doubt. */
  readonly #unproven: { readonly key: string; readonly id: string }[] = []
  /** Keys whose writes could not be taken back. */
  readonly #unrestored = new Set<string>()

  constructor(parts: GuardParts) {
    this.#parts = parts
  }

  /**
   * Makes a conditional write with `write`, which returns the store's answer, or null if the key is taken. Returns whether the object
   * counts as created. Throws StoreError, after which the object may exist.
   */
  async create(key: string, write: () => Promise<HttpResponse | null>): Promise<boolean> {
    if (key.startsWith('probe/')) return this.#noteTest(await write())
    if (this.#doubted !== null) await this.#vouchFor(this.#doubted)
    const before = this.#tested
    this.#writing.set(key, (this.#writing.get(key) ?? 0) + 1)
    try {
      const response = await write()
      if (response === null) return false
      const shown = versioningOf(response)
      if (before === null || before.has(shown) || this.#tested!.has(shown)) return true
      const id = versionIdOf(response)
      if (id !== null) this.#unproven.push({ key, id })
      await this.#vouchFor(shown)
      return true
    } finally {
      const left = this.#writing.get(key)! - 1
      if (left === 0) this.#writing.delete(key)
      else this.#writing.set(key, left)
    }
  }

  /** A writer takes a read that finds its bytes for the success of its write, so such a read waits for the test too. Throws StoreError. */
  async found(key: string, response: HttpResponse): Promise<void> {
    if (versionIdOf(response) === null || this.#tested?.has('on') !== false) return
    if (this.#writing.has(key) || this.#unrestored.has(key) || this.#unproven.some(one => one.key === key)) await this.#vouchFor('on')
  }

  /** Begins the test early if the answer to a plain write shows a change. Rejects only for a bug. */
  async overwritten(response: HttpResponse): Promise<void> {
    if (this.#tested === null) return
    await this.#vouchFor(versioningOf(response)).catch((error: unknown) => {
      // The doubt stays, so the next conditional write gets the error.
      if (!(error instanceof StoreError)) throw error
    })
  }

  /** The first test is that of a start (`probe.ts`), which refuses a bucket that fails it. */
  #noteTest(response: HttpResponse | null): boolean {
    if (response === null) return false
    this.#shown.add(versioningOf(response))
    this.#tested ??= new Set(this.#shown)
    return true
  }

  async #vouchFor(versioning: Versioning): Promise<void> {
    while (!this.#tested!.has(versioning)) {
      this.#doubted = versioning
      await this.#flight.run(() => this.#test(versioning))
    }
  }

  async #test(versioning: Versioning): Promise<void> {
    const { description, clock, signs, holds } = this.#parts
    const hadFailed = this.#hasFailed
    if (this.violation === null) {
      if (hadFailed) await clock.sleep(confirmingPauseMs)
      this.#shown.clear()
      this.#hasFailed = !(await holds())
    }
    if (!this.#hasFailed) {
      // MinIO can exclude folders from versioning, so its test may differ from other writes for good. Ceph cannot.
      const isProven = this.#shown.has(versioning) || !(hadFailed || signs.server === 'ceph')
      this.#tested = new Set(isProven ? [...this.#shown, versioning] : this.#shown)
      this.#doubted = null
      if (isProven) return void this.#unproven.splice(0)
    }
    await this.#takeBack()
    const change = `since its versioning was turned ${versioning}`
    if (!hadFailed || !this.#hasFailed) throw new StoreError('unavailable', `${description} has not passed a test ${change}`)
    const keys = [...this.#unrestored].slice(0, NAMED_KEYS_MAX).join(', ')
    const replaced = keys && `. If these keys have several versions, delete all but the oldest: ${keys}`
    this.violation = `${description} lets several writers create the same key ${change}${replaced}`
    throw new StoreError('unsupported', `${this.violation}. ${conditionHint(signs)}`)
  }

  /** Restores what the writes since the change have replaced. */
  async #takeBack(): Promise<void> {
    for (; this.#unproven.length > 0; this.#unproven.shift()) {
      const { key, id } = this.#unproven[0]!
      await this.#parts.takeBack(key, id).catch((error: unknown) => {
        if (!(error instanceof StoreError) || error.retriable) throw error
        this.#unrestored.add(key)
      })
    }
  }
}

function versioningOf(response: HttpResponse): Versioning {
  return versionIdOf(response) === null ? 'off' : 'on'
}
