/**
 * Checks at start that a store keeps the guarantees that all storage relies on: exactly one of many writers can create a key, what was
 * written is read and listed at once, and listings are ordered and begin where they are asked to. Some S3-compatible stores accept
 * `If-None-Match` or `StartAfter` and ignore it; a broker must not run on those.
 *
 * One proven violation refuses the store. A wrong result proves nothing only if it can be the effect of a write that failed and landed later.
 */
import type { Env } from '../env.ts'
import { retry } from '../tasks/retry.ts'
import { bucketOf } from './bucket/bucket-store.ts'
import { compareKeys } from './keys.ts'
import type { ListOptions, ObjectStore } from './object-store.ts'
import { StoreError } from './object-store.ts'
import { conditionHint } from './race-probe.ts'
import { RetryingStore, startRetries } from './retrying-store.ts'

/**
 * The names for which writers race, in two waves; the second one finds its connections open. Their byte order differs from the order in
 * which they are written, and from that of numbers and of locales.
 */
const firstWave = ['9', 'b', '10.a', 'Z/a']
const secondWave = ['_a', '100', 'a', '10']
const writersPerRace = 6
/** The name of the object that is overwritten. */
const plainName = 'put'
const notListed = 'does not list objects right after they were written'
const severalWinners = 'let several concurrent writers create the same key (conditional writes are ignored or not atomic)'
const lateWinner = 'creates a key with If-None-Match although an object is there (conditional writes are ignored)'
const readOfWinner = 'a read of the object that a concurrent create has won'
/** Maximum number of inconclusive rounds. */
const roundsMax = 3
/** Writes to one key conflict (409) or are throttled (429), so they need more tries than other requests, and pauses of over a second. */
const writeRetries = { ...startRetries, attempts: 11, delayMs: 20 }

/** A wrong result that a correct store could also produce. */
class Inconclusive extends StoreError {}

/**
 * Throws StoreError 'unsupported' with the guarantee that the store breaks, and the StoreErrors of the store itself. Takes six
 * round trips in a row. Leaves nothing behind, except for keys below `probe/` after a crash or a late write.
 */
export async function probeStore(store: ObjectStore, env: Env): Promise<void> {
  for (let round = 1; ; round++) {
    try {
      // Bypass the retries of the store, because the probe must see every write that fails.
      return await new Round(store instanceof RetryingStore ? store.inner : store, env).run()
    } catch (error) {
      if (!(error instanceof Inconclusive) || round === roundsMax) throw error
    }
  }
}

class Round {
  readonly #once: ObjectStore
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #prefix: string
  /** Names with a failed write, which may still land. */
  readonly #unsettled = new Set<string>()

  constructor(store: ObjectStore, env: Env) {
    this.#once = store
    this.#store = new RetryingStore(store, env, startRetries)
    this.#env = env
    this.#prefix = `probe/${env.uuid()}/`
  }

  async run(): Promise<void> {
    const keys = [...firstWave, ...secondWave, plainName].map(name => this.#prefix + name)
    try {
      await this.#checks()
    } catch (error) {
      await this.#once.delete(keys).catch(() => undefined)
      throw error
    }
    await this.#store.delete(keys)
    const [there, listed] = await Promise.all([this.#read(plainName), this.#list('')])
    const left = there === null ? listed : [plainName, ...listed]
    const isProven = left.some(name => !this.#unsettled.has(name))
    if (left.length > 0) throw this.#violation('still shows objects after they were deleted', isProven)
  }

  /** Each check begins as soon as the objects that it needs are written. */
  async #checks(): Promise<void> {
    const first = firstWave.map(name => this.#race(name))
    const second = secondWave.map(name => all(first).then(() => this.#race(name)))
    await all([
      ...first.map(async (won, i) => this.#staysWon(firstWave[i]!, await won)),
      ...second.map(async (won, i) => this.#expect(secondWave[i]!, await won, readOfWinner)),
      all(second).then(() => this.#listings()),
      this.#overwrite(plainName),
    ])
  }

  /** Returns the body of the winner. */
  async #race(name: string): Promise<string> {
    const bodies = Array.from({ length: writersPerRace }, (_, i) => `writer ${i}`)
    const winners: string[] = []
    const write = async (body: string): Promise<void> => {
      if (!(await this.#create(name, body, true)) || winners.push(body) === 1) return
      throw this.#violation(severalWinners)
    }
    await all(bodies.map(write))
    // A proxy may have repeated the write of the winner.
    if (winners.length === 0) throw this.#violation(`let none of ${writersPerRace} concurrent writers create a fresh key`, false)
    return winners[0]!
  }

  async #staysWon(name: string, body: string): Promise<void> {
    await this.#expect(name, body, readOfWinner)
    if (name !== firstWave[0]) return
    if (await this.#create(name, 'late')) throw this.#violation(lateWinner)
    await this.#expect(name, body, 'a read after a refused create')
  }

  async #overwrite(name: string): Promise<void> {
    await this.#put(name, 'first')
    await this.#expect(name, 'first', 'a read after a put')
    const late = this.#unsettled.has(name) ? 'first' : undefined
    await this.#put(name, 'second')
    const readRange = async (): Promise<void> => {
      if (text(await this.#store.getRange(this.#prefix + name, 1, 4)) !== 'eco')
        throw this.#violation('does not answer byte ranges correctly', late === undefined)
    }
    const list = async (): Promise<void> => {
      if (!(await this.#list(name)).includes(name)) throw this.#violation(notListed, late === undefined)
    }
    await all([this.#expect(name, 'second', 'a read after an overwrite', late), readRange(), list()])
  }

  /**
   * Checks listings of the objects that the races created. The order of a folder among names that begin like it (`a/x`, `a-b/x`) is not
   * tested: stores with real folders differ in it, and nothing relies on it.
   */
  async #listings(): Promise<void> {
    const names = [...firstWave, ...secondWave].sort(compareKeys)
    const whole = async (): Promise<void> => {
      const listed = (await this.#list('')).filter(name => name !== plainName)
      if (listed.toSorted(compareKeys).join() !== names.join()) throw this.#violation(notListed)
      if (listed.join() !== names.join()) throw this.#violation(`does not list keys in the order of their bytes: ${listed.join(', ')}`)
    }
    const limit = 3
    const startAfter = async (after: string): Promise<void> => {
      const page = await this.#list('', { after: this.#prefix + after, limit })
      const expected = names.filter(name => compareKeys(name, after) > 0)
      if (page.slice(0, limit).join() !== expected.slice(0, limit).join())
        throw this.#violation('does not begin a listing after the given key (StartAfter is ignored or wrong)')
    }
    const partOfName = async (prefix: string): Promise<void> => {
      if ((await this.#list(prefix)).join() !== names.filter(name => name.startsWith(prefix)).join())
        throw this.#violation('does not list by a prefix that ends inside a name')
    }
    // After a key that exists, and after one that does not.
    await all([whole(), startAfter('10'), startAfter('5'), partOfName('1')])
  }

  /**
   * Whether this writer created the object. An unknown outcome is settled by writing again and comparing the body. In a race, a writer that
   * was throttled stops once the object is there: if writes that lose count for the rate of a key, each would take a second.
   */
  async #create(name: string, body: string, isRace = false): Promise<boolean> {
    let isUncertain = false
    let wasThrottled = false
    const attempt = async (): Promise<'created' | 'exists' | StoreError> => {
      if (isRace && wasThrottled && (await this.#read(name)) !== null) return 'exists'
      try {
        const outcome = await this.#once.putIfAbsent(this.#prefix + name, [bytes(body)])
        if (outcome.kind !== 'unknown') return outcome.kind
        const { cause } = outcome
        throw cause instanceof StoreError && cause.retriable
          ? cause
          : new StoreError('unavailable', `${this.#once.description}: a conditional write had no clear answer`, { cause })
      } catch (error) {
        // A full store is not retried: the broker starts at once and serves reads.
        if (error instanceof StoreError && error.kind === 'full') return error
        isUncertain = true
        wasThrottled = error instanceof StoreError && error.kind === 'throttled'
        this.#unsettled.add(name)
        throw error
      }
    }
    const outcome = await retry(this.#env, attempt, writeRetries)
    if (outcome instanceof StoreError) throw outcome
    return outcome === 'created' || (isUncertain && (await this.#read(name)) === body)
  }

  async #put(name: string, body: string): Promise<void> {
    const attempt = (): Promise<void> =>
      this.#once.put(this.#prefix + name, [bytes(body)]).catch((error: unknown) => {
        this.#unsettled.add(name)
        throw error
      })
    await retry(this.#env, attempt, writeRetries)
  }

  /** `late`: the body of an earlier write that may have landed since. */
  async #expect(name: string, body: string, what: string, late?: string): Promise<void> {
    const there = await this.#read(name)
    if (there === body) return
    const seen = there === null ? 'nothing' : JSON.stringify(there.slice(0, 40))
    throw this.#violation(`fails at ${what}: ${seen} instead of ${JSON.stringify(body)}`, there !== late)
  }

  async #read(name: string): Promise<string | null> {
    return text(await this.#store.get(this.#prefix + name))
  }

  async #list(prefix: string, options?: ListOptions): Promise<string[]> {
    return (await this.#store.list(this.#prefix + prefix, options)).map(({ key }) => key.slice(this.#prefix.length))
  }

  #violation(what: string, isProven = true): StoreError {
    const { description, url } = this.#once
    const signs = url.startsWith('s3://') ? bucketOf(this.#once)?.signs : undefined
    const hint = signs !== undefined && [severalWinners, lateWinner].includes(what) ? `. ${conditionHint(signs)}` : ''
    return isProven
      ? new StoreError('unsupported', `${description} cannot be used: it ${what}${hint}`)
      : new Inconclusive('unavailable', `${description} did not pass its test in ${roundsMax} rounds: it ${what}`)
  }
}

/** Waits for all checks, so that no write follows the clean-up, and no other error hides a violation. */
async function all(checks: readonly Promise<unknown>[]): Promise<void> {
  const errors = (await Promise.allSettled(checks)).flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : []))
  if (errors.length > 0) throw errors.find(error => error instanceof StoreError && error.kind === 'unsupported') ?? errors[0]
}

function bytes(value: string): Uint8Array {
  return new TextEncoder().encode(value)
}

function text(value: Uint8Array | null): string | null {
  return value === null ? null : new TextDecoder().decode(value)
}
