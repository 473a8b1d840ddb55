/** The order of a client's requests while their bundles are split and joined. The leaders are scripted, so that each order of events occurs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Broker } from '../../src/api/common/services.ts'
import { Lines } from '../../src/front/lines.ts'
import type { Job } from '../../src/front/lines.ts'
import { fc } from '../support/fast-check.ts'

/** The bundle of each of four partitions. */
const LAYOUTS = ['aaaa', 'aacc', 'abcd', 'abbb', 'eeee'] as const

class Scene {
  readonly stored: number[][] = [[], [], [], []]
  readonly givenUp: number[] = []
  /** Requests in flight, oldest first. */
  readonly flying: { readonly bundle: string; readonly answer: () => void }[] = []
  readonly expired = new Set<number>()
  /** What the leaders know. The front learns it when it reads the journal. */
  #truth = { layout: 'aaaa', epoch: 0, leaders: new Map(Array.from('abcde', bundle => [bundle, null])) }
  readonly #journal = { state: this.#truth }
  readonly #broker = {
    journal: this.#journal,
    leaders: { of: () => this.#journal.state, refresh: async () => this.learn() },
    metrics: { cluster: { forwardRepeated: () => {} } },
    env: { clock: { sleep: async () => {} }, random: () => 0 },
  } as unknown as Broker
  readonly #lines = new Lines(this.#broker, new Map())

  reshard(layout: string): void {
    this.#truth = { ...this.#truth, layout, epoch: this.#truth.epoch + 1 }
  }

  learn(): void {
    this.#journal.state = this.#truth
  }

  /** Divides a request now, and returns the function that sends it. */
  prepare(id: number, partitions: readonly number[]): () => Promise<boolean[]> {
    const { state } = this.#broker.journal
    const parts = this.#divide(id, partitions)
    return () => Promise.all(Array.from(parts, ([bundle, job]) => this.#lines.run(bundle, job, state)))
  }

  /** Answers the oldest request in flight for the bundle of the one at this index. */
  async answer(index = 0): Promise<void> {
    const bundle = this.flying[index % this.flying.length]?.bundle
    const at = this.flying.findIndex(one => one.bundle === bundle)
    if (at >= 0) this.flying.splice(at, 1)[0]!.answer()
    await setImmediate()
  }

  async answerAll(): Promise<void> {
    do await this.answer()
    while (this.flying.length > 0)
  }

  #divide(id: number, partitions: readonly number[]): Map<string, Job> {
    const byBundle = Map.groupBy(partitions, partition => this.#journal.state.layout[partition]!)
    return new Map(Array.from(byBundle, ([bundle, some]) => [bundle, this.#job(id, bundle, some)]))
  }

  #job(id: number, bundle: string, partitions: readonly number[]): Job {
    const attempt = async (): Promise<boolean> => {
      const { epoch, layout } = this.#journal.state
      for (const partition of partitions) assert.equal(layout[partition], bundle, 'a request is sent to its present bundle')
      await new Promise<void>(answer => this.flying.push({ bundle, answer }))
      if (epoch !== this.#truth.epoch) return false
      for (const partition of partitions) this.stored[partition]!.push(id)
      return true
    }
    return {
      attempt,
      mayGoOn: () => !this.expired.has(id),
      divide: () => this.#divide(id, partitions),
      givenUp: () => void this.givenUp.push(id),
      failsLater: true,
    }
  }
}

test('each partition gets its requests once and in order, through any splits and joins', async () => {
  const step = fc.oneof(
    fc.record({ send: fc.subarray([0, 1, 2, 3], { minLength: 1 }), meanwhile: fc.option(fc.constantFrom(...LAYOUTS), { freq: 2 }) }),
    fc.record({ send: fc.subarray([0, 1, 2, 3], { minLength: 1 }), meanwhile: fc.constant(null) }),
    fc.record({ answer: fc.nat(7) }),
    fc.record({ reshard: fc.constantFrom(...LAYOUTS), isKnown: fc.boolean() }),
  )
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), async steps => {
    const scene = new Scene()
    const expected: number[][] = [[], [], [], []]
    const sent: Promise<boolean[]>[] = []
    for (const [id, one] of steps.entries()) {
      if ('answer' in one) await scene.answer(one.answer)
      else if ('reshard' in one) {
        scene.reshard(one.reshard)
        if (one.isKnown) scene.learn()
      } else {
        const send = scene.prepare(id, one.send)
        if (one.meanwhile !== null) {
          scene.reshard(one.meanwhile)
          scene.learn()
        }
        sent.push(send())
        for (const partition of one.send) expected[partition]!.push(id)
      }
    }
    await scene.answerAll()
    assert.deepEqual(scene.stored, expected)
    assert.ok((await Promise.all(sent)).flat().every(Boolean))
  })
  await fc.assert(property, { numRuns: 500 })
})

test('a request that is given up after a split fails the later ones in the new bundles', async () => {
  const scene = new Scene()
  const first = scene.prepare(1, [0, 3])()
  scene.reshard('aacc')
  scene.learn()
  const second = scene.prepare(2, [3])()
  scene.expired.add(1)
  await scene.answerAll()
  assert.deepEqual([await first, await second], [[false], [false]])
  assert.deepEqual(scene.givenUp, [1, 1, 2])
  assert.deepEqual(scene.stored.flat(), [])
})

test('a split does not hold the requests of other bundles', async () => {
  const scene = new Scene()
  scene.reshard('abbb')
  scene.learn()
  void scene.prepare(1, [1, 2])()
  scene.reshard('abcd')
  scene.learn()
  void scene.prepare(2, [0, 2])()
  await setImmediate()
  assert.deepEqual(
    scene.flying.map(({ bundle }) => bundle),
    ['b', 'a'],
  )
})
