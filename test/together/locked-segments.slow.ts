/** Whole brokers in virtual time skip locked segments (ADR 20) beside erasures, backups, transactions, links and derived topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { isSkipped } from '../../storage/lane/skips.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore, StoreOperation } from '../../storage/objects/object-store.ts'
import { objectsWith } from '../erase/search.ts'
import { Cluster } from './cluster.ts'
import type { Producer } from './kafka.ts'
import { Run, flagsOf } from './run.ts'
import { VirtualWorld } from './virtual/world.ts'

const LOCK_MS = 120_000
const TIMEOUT_MS = 10_000
const SEGMENT = /^lanes\/\d+\/\d+\/\d{20}$/
const place = { topic: 'people', partition: 0 }

interface Lock {
  readonly key: string
  readonly isHeld: () => boolean
  readonly release: () => void
  /** Lets the write that took the lock take effect. */
  readonly land: () => Promise<unknown>
  /** Resolves when the journal has the skip, and fails if the lock ends first. */
  readonly skipped: () => Promise<void>
}

/** A cluster whose brokers do not start again by themselves. */
class Site extends Cluster {
  readonly world: VirtualWorld
  readonly run: Run

  constructor(world: VirtualWorld, run: Run, name: string) {
    super(world, name, {})
    this.world = world
    this.run = run
    run.clusters.push(this)
  }

  async start(nodeId: number): Promise<void> {
    const broker = await this.world.start(this.store, nodeId, flagsOf(this.world, 300_000))
    this.brokers.set(nodeId, broker)
    void broker.ended.then(() => this.brokers.delete(nodeId))
  }

  async createTopic(): Promise<void> {
    await this.kafka.call(this.kafka.anyBroker, CreateTopics, 5, {
      topics: [{ name: place.topic, numPartitions: 1, replicationFactor: 1 }],
    })
  }

  /** The word is the key of the record, and a part of its value. Returns the offset. */
  async send(word: string, producer: Producer | null = null): Promise<number> {
    const record = { timestamp: this.run.nowMs, key: Buffer.from(word), value: Buffer.from(JSON.stringify({ note: `note-${word}` })) }
    return await this.kafka.produce(producer ?? (await this.kafka.producer(null)), place, [record])
  }

  /** The words that a consumer with `read_committed` gets. */
  async words(topic = place.topic): Promise<string> {
    const { records } = await this.kafka.consume({ topic, partition: 0 })
    return records.map(({ value }) => /note-(\w+)/i.exec(Buffer.from(value!).toString())![1]).join(' ')
  }

  async post(path: string, body: object): Promise<void> {
    const answer = await this.api('POST', path, body)
    assert.ok(answer.isDone, JSON.stringify(answer.body))
  }

  async command(...args: string[]): Promise<void> {
    const { code, said } = await this.run.command(...args, '--store', this.store)
    assert.equal(code, 0, said)
  }

  async until(what: string, isReached: () => boolean | Promise<boolean>, everyMs = 1000): Promise<void> {
    for (const endMs = this.run.nowMs + 600_000; !(await isReached()); await this.run.sleep(everyMs))
      assert.ok(this.run.nowMs < endMs, what)
  }

  /** The next write of a segment with this text loses its connection. Further requests for that key time out until the lock ends. */
  async lock(text: string): Promise<Lock> {
    const { run, world } = this
    const store = await world.objectsOf(this.store)
    const putIfAbsent = store.putIfAbsent.bind(store)
    const taken = Promise.withResolvers<[string, Buffer]>()
    store.putIfAbsent = async (key, body) => {
      const bytes = Buffer.concat(body)
      if (!SEGMENT.test(key) || !bytes.includes(text)) return await putIfAbsent(key, body)
      store.putIfAbsent = putIfAbsent
      taken.resolve([key, bytes])
      return { kind: 'unknown', cause: new StoreError('unavailable', 'connection reset') }
    }
    const [key, bytes] = await taken.promise
    let endMs = run.nowMs + LOCK_MS
    const isHeld = (): boolean => run.nowMs < endMs
    before(store, ['get', 'getRange', 'head', 'putIfAbsent', 'delete'], async keys => {
      if (!keys.includes(key) || !isHeld()) return
      await run.sleep(TIMEOUT_MS)
      throw new StoreError('timeout', 'no answer')
    })
    const [nodeId, incarnation, seq] = key.split('/').slice(1).map(Number) as [number, number, number]
    const { journal } = world.at(this.brokers.get(nodeId)!.kafkaPort)!.running.services
    const skipped = async (): Promise<void> => {
      for (; !isSkipped(seq, journal.state.incarnations.get(incarnation)?.skips); await run.sleep(1))
        assert.ok(isHeld(), `${key} is not skipped`)
    }
    return { key, isHeld, release: () => void (endMs = 0), land: () => putIfAbsent(key, [bytes]), skipped }
  }

  /** Sends the first word in a locked segment, and the second in a later segment that the store takes. Returns before the skip. */
  async sendLocked(first: string, second: string): Promise<Lock & { acknowledged: Promise<unknown> }> {
    const locking = this.lock(`note-${first}`)
    const sent = this.send(first)
    const lock = await locking
    const acknowledged = Promise.all([sent, this.send(second)])
    await this.until('no later segment is written', async () => (await this.holdersOf(second)).length > 0, 100)
    return { ...lock, acknowledged }
  }

  /** The keys of the objects with one of these records. It does not wait for locks. */
  async holdersOf(...words: string[]): Promise<string[]> {
    const store = await this.world.objectsOf(this.store)
    const unlocked = { get: MemoryStore.prototype.get.bind(store), list: MemoryStore.prototype.list.bind(store) }
    return await objectsWith(unlocked, ...words.map(word => `note-${word}`))
  }
}

/** Runs `gate` before each of these operations, for brokers and commands alike. */
function before(store: ObjectStore, names: StoreOperation[], gate: (keys: string[]) => Promise<void>): void {
  for (const name of names) {
    const operation = store[name]
    const gated = (keys: string | string[], ...rest: unknown[]): Promise<unknown> =>
      gate([keys].flat()).then((): unknown => Reflect.apply(operation, store, [keys, ...rest]))
    Object.assign(store, { [name]: gated })
  }
}

/** The site has broker 1, and a topic with the record `before`. */
function scene(name: string, body: (site: Site, other: Site) => Promise<void>): void {
  test(name, async () => {
    const world = new VirtualWorld(1, null)
    const run = new Run(world, 1)
    const site = new Site(world, run, 'site')
    await world.run(async () => {
      try {
        await site.start(1)
        await site.createTopic()
        await site.send('before')
        await body(site, new Site(world, run, 'other'))
      } finally {
        await Promise.all(run.clusters.map(cluster => cluster.end()))
      }
    })
    assert.deepEqual(world.bugs, [])
  })
}

for (const isKilled of [false, true])
  for (const isLate of [false, true])
    scene(
      `an erasure removes a skipped segment of a ${isKilled ? 'killed' : 'live'} broker that ${isLate ? 'lands after its deletion' : 'is still locked'}`,
      async site => {
        const lock = await site.sendLocked('alice', 'bob')
        const [later] = await site.holdersOf('bob')
        const isStored = async (): Promise<boolean> => (await site.holdersOf('bob')).includes(later!)
        await lock.skipped()
        await lock.acknowledged
        if (isKilled)
          await site.brokers
            .get(1)!
            .kill()
            .then(() => site.start(1))
        await site.send('after')
        if (isLate) await site.until('the skipped segments stay', async () => !(await isStored()), 10_000)
        else assert.ok(lock.isHeld() && (await isStored()))
        assert.deepEqual(await lock.land(), { kind: 'created' })

        await site.post('/topics/people/erasures', { keys: ['alice', 'bob'] })
        const step = async () => (await site.get<{ erasures: { step: string }[] }>('/topics/people/erasures')).erasures[0]!.step
        await site.until('the erasure does not end', async () => (await step()) === 'done', 2000)
        assert.deepEqual(await site.holdersOf('alice', 'bob'), [])
        assert.equal(await site.words(), 'before after')
      },
    )

for (const when of ['after the skip', 'after the skip and a kill', 'before the skip'])
  for (const hasLanded of [false, true])
    scene(
      `a backup that begins ${when} has each record once, ${hasLanded ? 'with' : 'without'} an object at the locked key`,
      async (site, restored) => {
        const store = await site.world.objectsOf(site.store)
        // No flush ends, so the backup must take all records from the lane.
        before(store, ['put', 'putIfAbsent'], async ([key]) => (key!.endsWith('.parquet') ? await site.run.sleep(LOCK_MS) : undefined))
        const lock = await site.sendLocked('alice', 'bob')
        if (hasLanded) await lock.land()
        const written = Promise.all([lock.skipped(), lock.acknowledged]).then(() => site.send('after'))
        // That backup reads the journal before the skip, and the lane after it. The lock has ended by then.
        if (when === 'before the skip')
          before(store, ['list'], async ([prefix]) => {
            if (lock.key.startsWith(prefix!)) await written.then(lock.release)
          })
        else await written
        if (when.endsWith('kill')) await site.brokers.get(1)!.kill()
        await site.command('backup', 'create', site.backups)
        await written
        assert.deepEqual(
          (await site.holdersOf('before', 'after')).filter(key => !SEGMENT.test(key)),
          [],
        )

        await restored.command('backup', 'restore', site.backups, '--erasures-from', site.store)
        await restored.start(1)
        assert.equal(await restored.send('new'), 4)
        assert.equal(await restored.words(), 'before alice bob after new')
        await site.run.verify(restored.store)
      },
    )

scene('a backup that begins before the skip ends while the key is still locked', async site => {
  const lock = await site.sendLocked('alice', 'bob')
  before(await site.world.objectsOf(site.store), ['list'], async ([prefix]) => {
    if (lock.key.startsWith(prefix!)) await Promise.all([lock.skipped(), lock.acknowledged])
  })
  await site.command('backup', 'create', site.backups)
  assert.ok(lock.isHeld())
})

const changes: Record<string, (site: Site, lock: Lock, acknowledged: Promise<unknown>) => Promise<unknown>> = {
  'a kill before the rewrite': (site, lock) => lock.skipped().then(() => site.brokers.get(1)!.kill()),
  'a kill after the rewrite': (site, _, acknowledged) => acknowledged.then(() => site.brokers.get(1)!.kill()),
  'a move that waits for the skip': site => site.kafka.assign(place.topic, 1, 2),
  'a move after the rewrite': (site, _, acknowledged) => acknowledged.then(() => site.kafka.assign(place.topic, 1, 2)),
  'a stop that waits for the skip': site => site.brokers.get(1)!.stop(),
}

for (const [name, change] of Object.entries(changes))
  scene(`transactions, offsets and sequence numbers survive ${name}`, async site => {
    const { kafka, run } = site
    const producers = [kafka.producer(null), kafka.producer('open'), kafka.producer('ending'), kafka.producer('aborted')] as const
    const [idempotent, open, ending, aborted] = await Promise.all(producers)
    await kafka.assign(place.topic, 1, 1)
    await kafka.commit(idempotent, place, 1)
    await site.send('open', open)
    await site.send('ending', ending)
    await site.start(2)
    for (const route of [kafka.leaderOf(place), kafka.coordinatorOf(0, 'readers'), kafka.coordinatorOf(1, 'ending')])
      assert.equal(await route(), site.brokers.get(1)!.kafkaPort)

    const locking = site.lock('note-once')
    const sent = site.send('once', idempotent)
    const lock = await locking
    await lock.land()
    const acknowledged = Promise.all([sent, kafka.commit(idempotent, place, 2), kafka.end(ending, true), site.send('aborted', aborted)])
    // The requests reach the lane well before the skip.
    await run.sleep(1000)
    await Promise.all([lock.skipped(), acknowledged, change(site, lock, acknowledged)])
    await site.until('broker 2 does not lead', async () => (await kafka.leaderOf(place)()) === site.brokers.get(2)!.kafkaPort)

    assert.equal(await site.send('once', idempotent), await sent)
    assert.deepEqual(await kafka.committed(place.topic, 1), [2])
    await kafka.commit(open, place, 3)
    await kafka.end(open, true)
    await kafka.end(aborted, false)
    assert.equal(await site.words(), 'before open ending once')
    assert.deepEqual(await kafka.committed(place.topic, 1), [3])
    await run.verify(site.store)
    assert.ok(lock.isHeld(), 'the clients have waited for the lock')
  })

/** Locks the segment with the copy of a record, and restarts the broker that wrote it. Returns the words of the copy. */
async function copyAcrossSkip(source: Site, target: Site, topic: string, text: string): Promise<string> {
  const copied = (word: RegExp) => target.until(`${word} is not copied`, async () => word.test(await target.words(topic)))
  await copied(/before/i)
  const [lock] = await Promise.all([target.lock(text), source.send('alice')])
  await Promise.all([lock.land(), lock.skipped(), source.send('bob')])
  await copied(/bob/i)
  await target.brokers.get(1)!.kill()
  await target.start(1)
  await source.send('after')
  await copied(/after/i)
  assert.ok(lock.isHeld(), 'the copy has waited for the lock')
  return await target.words(topic)
}

scene('a link copies each record once', async (source, target) => {
  await target.start(1)
  const bootstrap = `127.0.0.1:${source.anyBroker()!.kafkaPort}`
  await target.post('/links', { name: 'link', bootstrap, topics: place.topic, groups: '', schemaRegistry: '' })
  assert.equal(await copyAcrossSkip(source, target, place.topic, 'note-alice'), 'before alice bob after')
})

scene('a derived topic has each row once', async site => {
  await site.post('/derived-topics', { name: 'loud', sql: 'SELECT key, upper(note) AS note FROM people' })
  assert.equal(await copyAcrossSkip(site, site, 'loud', 'NOTE-ALICE'), 'BEFORE ALICE BOB AFTER')
})

scene('a successor stops in order while it cannot delete a skipped segment', async site => {
  const lock = await site.sendLocked('alice', 'bob')
  await Promise.all([lock.land(), lock.skipped(), lock.acknowledged])
  await site.brokers.get(1)!.kill()
  await site.start(1)
  await site.send('after')
  const { services, incarnation } = site.world.hosts.at(-1)!.running
  const deleting = Promise.withResolvers<void>()
  before(await site.world.objectsOf(site.store), ['delete'], async keys => (keys.includes(lock.key) ? deleting.resolve() : undefined))
  await deleting.promise
  await site.brokers.get(1)!.stop()
  assert.equal(services.journal.state.incarnations.get(incarnation)!.status, 'stopped')
  assert.ok(lock.isHeld())
})
