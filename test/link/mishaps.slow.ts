/** Links whose clients and operators do not follow the order of the guide. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { eventually } from '../support/broker.ts'
import { ask } from './support.ts'
import type { Side } from './support.ts'
import { leaderOf, linked, position, produce, source, sources, start, target, targets } from './two-bayous.ts'

/** Joins a group, and commits nothing. Returns the function that leaves it. */
async function member(side: Side, groupId: string, topic: string): Promise<() => Promise<void>> {
  const consumer = side.kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await eventually(`a member of ${groupId}`, async () => (await consumer.describeGroup()).state === 'Stable')
  return () => consumer.disconnect()
}

// Few at a time: each step of a promotion has 3 s, and all brokers share one event loop.
describe('a link to another Bayou', { concurrency: 3 }, () => {
  it('copies a deleted mirror anew, although clients here ask for it', async () => {
    await linked('used', ['a'])
    await target.ok('link alter used --topics use.{1,9}')
    await target.ok('link pause used')
    await target.ok('topics delete used')
    const topics = [{ name: 'used' }, { name: 'used.here' }]
    const answer = await ask(target.address, Metadata, 4, { topics, allowAutoTopicCreation: true })
    assert.deepEqual(
      answer.topics.map(({ errorCode }) => errorCode),
      [KafkaError.LEADER_NOT_AVAILABLE, KafkaError.NONE],
    )
    await target.ok('link resume used')
    await target.equals(source, 'used')
  })

  it('has lag while a transaction at the source holds records back', async () => {
    await linked('hanging', ['a'])
    const transaction = await (await source.producer({ transactionalId: 'hanging' })).transaction()
    await transaction.send({ topic: 'hanging', messages: [{ value: 'open' }] })
    await source.send('hanging', 'b', 'c')
    await target.mirror('hanging', 'hanging', ({ lag }) => lag === 3)
    await transaction.abort()
    await target.mirror('hanging', 'hanging', ({ lag }) => lag === 0)
  })

  for (const [topic, config] of [
    ['kept', 'bayou.table.retention.ms=-1'],
    ['merged', 'bayou.current.table=true'],
    ['plain', 'bayou.value.format=auto'],
  ] as const) {
    it(`leaves no gap in a table if history expires during the first copy, with ${config}`, async () => {
      await source.create(topic)
      // Each batch takes the whole limit of several minutes.
      for (const key of ['a', 'b', 'c']) await source.send(topic, { key, value: 'x'.repeat(300_000) })
      await target.ok(`link create ${topic} --bootstrap ${source.address} --topics ${topic} --max-bytes-per-second 1024`)
      await eventually('the first batch', async () => (await target.bounds(topic))[0]![1] === 1)
      await target.ok(`topics alter ${topic} --config ${config}`)
      await targets.sync()
      await source.deleteBelow(topic, 2)
      await target.ok(`link alter ${topic} --max-bytes-per-second 0`)
      if (topic !== 'plain') {
        await target.mirror(topic, topic, ({ problem }) => /deleted the offsets 1 to 1/.test(problem ?? ''))
        await target.mirror(topic, topic, ({ state }) => state === 'stopped')
        await target.ok(`link restart ${topic} ${topic} --skip-lost`)
      }
      await target.equals(source, topic)
    })
  }

  it('promotes by force with the last records of each topic that the source still has', async () => {
    await Promise.all(['pair.gone', 'pair.left'].map(topic => source.create(topic)))
    await target.ok(`link create pair --bootstrap ${source.address} --topics pair.*`)
    await source.ok('topics delete pair.gone')
    await target.send('pair.left', 'a')
    assert.match(await target.ok('link promote pair --all --force'), /^Promoted pair.gone. The source did not .*\nPromoted pair.left.\n$/)
    assert.deepEqual(await target.values('pair.left'), ['a'])
  })

  it('says what is missing when a link is deleted by force', async () => {
    await linked('dropped', ['a'])
    await target.equals(source, 'dropped')
    await target.ok('link pause dropped')
    await source.send('dropped', 'b', 'c')
    assert.match(
      await target.ok('link delete dropped --force'),
      /^Promoted dropped. It is missing 2 offsets from the source.\nDeleted the link/,
    )
  })

  it('counts what a lost source has acknowledged to producers here, and names its loss once', async () => {
    const [cluster, lost] = await start(1)
    await Promise.all(['lost.a', 'lost.b', 'lost.c'].map(topic => lost.create(topic)))
    await target.ok(`link create lost --bootstrap ${lost.address} --topics lost.*`)
    await target.mirror('lost', 'lost.a', ({ lag }) => lag === 0)
    await target.ok('link pause lost')
    await target.send('lost.a', 'a', 'b')
    await cluster.brokers[0]!.stop()
    await target.ok('link resume lost')
    await eventually('the problems', async () => (await target.status('lost')).mirrors.every(({ problem }) => problem !== null))
    assert.match((await target.run('link status lost')).error, /^bayou: warning: \(link\) and 3 more: .*ECONNREFUSED.*\n$/)
    assert.doesNotMatch((await target.run('doctor')).out, /topic lost/)
    assert.match(await target.ok('link promote lost lost.a --force'), /It is missing 2 offsets from the source. The source did not respond/)
  })

  it('follows a group that has gone back before its members here have timed out', async () => {
    await linked('returned', ['a', 'b', 'c', 'd'])
    await source.commit('returning', 'returned', 1)
    await target.ok('link resume returned')
    await target.commit('returning', 'returned', 2)
    const leave = await member(target, 'returning', 'returned')
    await source.commit('returning', 'returned', 4)
    await target.ok('link resume returned')
    await leave()
    assert.equal((await position('returning', 'returned'))[0], 4)
  })

  it('names a group that a promotion leaves at the source, which then moves at its next record', async () => {
    await linked('early', ['a', 'b', 'c'])
    await source.commit('late', 'early', 1)
    const leave = await member(source, 'late', 'early')
    try {
      await target.ok('link resume early')
      const { code, error } = await target.run('link promote early early')
      assert.match(
        error,
        /early: the group late still has members on the source cluster; they will receive no new records after the promotion/,
      )
      assert.equal(code, 0)
      assert.match((await target.run('doctor')).out, /The group late is still consuming from the source cluster/)
    } finally {
      await leave()
    }
    for (const offset of [2, 3]) {
      await source.commit('late', 'early', offset)
      assert.equal((await position('late', 'early'))[0], offset)
    }
    await target.mirror('early', 'early', ({ problem }) => problem === null)
  })

  it('does not hold a producer up for a refused batch that another leader has passed on since', async () => {
    await linked('wandering', ['a'])
    const first = await leaderOf('wandering')
    const { id, mirror } = first.services.topics.byName('wandering')!
    const setState = (state: object) => first.journal.append(() => [{ type: 'mirror-set', id, mirror: { ...mirror!, ...state } }])
    await setState({ state: 'promoting', attempt: 'given up' })
    assert.equal((await produce('wandering', 1, 0, 1))[0], KafkaError.NOT_ENOUGH_REPLICAS)
    await setState({})
    for (const [sequence, leader] of [targets.brokers.find(one => one !== first)!, first].entries()) {
      await targets.move(id, leader)
      await source.send('wandering', 'routed')
      await target.caughtUp(source, 'wandering')
      assert.equal((await produce('wandering', 1, sequence))[0], KafkaError.NONE)
    }
  })

  it('warns that an erasure does not reach the source', async () => {
    await linked('people', ['a'])
    const { out, error } = await target.run('erase people --key ann --dry-run')
    assert.match(out + error, new RegExp(`The source cluster of link people \\(${sources.brokers[1]!.address}\\) still has the records`))
  })
})
