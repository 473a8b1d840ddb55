/** A link moves an application with all its topics, or says what is missing. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { fails } from '../cli/support.ts'
import { startBayou } from './start-bayou.ts'
import { ask } from './support.ts'

const CHANGELOG = 'billing-counts-changelog'
const REPARTITION = 'billing-by-user-repartition'

async function withBilling(t, flags = {}) {
  const [[, source], [, target]] = await Promise.all([startBayou(t, 1), startBayou(t, 1, flags)])
  const configs = { orders: {}, audit: {}, [REPARTITION]: { 'retention.ms': '-1' }, [CHANGELOG]: { 'cleanup.policy': 'compact' } }
  for (const [topic, own] of Object.entries(configs)) {
    await source.create(topic, 1, own)
    await source.send(topic, { key: 'a', value: '1' })
  }
  for (const topic of ['orders', REPARTITION]) await source.commit('billing', topic, 1)
  return [source, target]
}

// One at a time: a broker waits only 3 s for its source, and the starts of others would hold up both.
describe('a link', () => {
  it('names what an application lacks, and promotes it only as a whole', async t => {
    const [source, target] = await withBilling(t)
    const settings = `--bootstrap ${source.address} --topics orders.*`
    const lacks = new RegExp(`^billing +streams +lacks ${REPARTITION}, ${CHANGELOG} `, 'm')
    assert.match(await target.ok(`link check ${settings}`), lacks)
    assert.match(await target.ok(`link check ${settings} --applications billing`), /^billing +streams +ready to move/m)
    assert.match(await target.ok(`link create prod ${settings}`), lacks)
    await fails(target.run('link promote prod --all'), 1, /would split the application billing.*\n.*link alter prod --applications billing/)
    await fails(target.run('link alter prod --applications absent'), 1, /the source has no application absent/)
    assert.match(await target.ok('link alter prod --applications billing'), /^billing +streams +ready to move/m)
    await target.ok('link pause prod')
    assert.equal((await target.status('prod')).applications[0].halted.length, 3)
    await target.ok('link resume prod')
    await fails(
      target.run('link promote prod orders'),
      1,
      new RegExp(`which also has ${REPARTITION}, ${CHANGELOG}\nPromote its topics together`),
    )
    await target.ok('link promote prod --all')
    assert.deepEqual(await target.values(CHANGELOG), ['1'])
  })

  it('can be made of an application alone, whose purged topic does not stop its mirror', async t => {
    const [source, target] = await withBilling(t, { '--topic-defaults': '.* bayou.table.retention.ms=-1' })
    await target.ok(['link', 'create', 'prod', '--bootstrap', source.address, '--groups', '', '--applications', 'billing'])
    const { topics, groups } = await target.status('prod')
    assert.deepEqual([topics, groups], [`${REPARTITION},${CHANGELOG},orders`, 'billing'])
    await target.equals(source, REPARTITION)
    await target.ok('link pause prod')
    await source.send(REPARTITION, 'b', 'c', 'd')
    await source.deleteBelow(REPARTITION, 3)
    await target.ok('link resume prod')
    assert.equal((await target.equals(source, REPARTITION)).length, 1)
    await target.ok('link status prod')
  })

  it('says what to do for a cluster of Connect whose topics have unusual names, and lets no worker start without them', async t => {
    const [source, target] = await withBilling(t)
    for (const topic of ['etl.a', 'etl.b', 'etl.c']) await source.create(topic, 1, { 'cleanup.policy': 'compact' })
    const protocols = [{ name: 'sessioned', metadata: Buffer.alloc(0) }]
    const worker = {
      groupId: 'etl',
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      memberId: '',
      protocolType: 'connect',
      protocols,
    }
    assert.equal((await ask(source.address, JoinGroup, 3, worker)).errorCode, KafkaError.NONE)
    const settings = `--bootstrap ${source.address} --topics etl.a`
    assert.match(await target.ok(`link check ${settings}`), /the topics of the Connect cluster etl are not recognised/)
    await fails(target.run(`link create prod ${settings} --applications etl`), 1, /not recognised.*Add the config.storage.topic/s)
    await target.ok(`link create prod ${settings}`)
    await fails(target.run('topics create etl.b'), 1, /The source of the link prod has a topic etl.b/)
  })

  it('lets no client create a topic that the source has, unless the link excludes it', async t => {
    const [source, target] = await withBilling(t)
    await target.create('twin')
    await source.create('twin')
    await target.ok(`link create prod --bootstrap ${source.address} --topics orders.*`)
    const { topics } = await ask(target.address, Metadata, 4, {
      topics: [{ name: 'audit' }, { name: 'new' }],
      allowAutoTopicCreation: true,
    })
    assert.deepEqual(
      topics.map(({ errorCode }) => errorCode),
      [KafkaError.UNKNOWN_TOPIC_OR_PARTITION, KafkaError.NONE],
    )
    await fails(target.run(`topics create ${CHANGELOG}`), 1, /The source of the link prod has a topic billing-counts-changelog. Add it/)
    const warned = async () => (await target.status('prod')).warnings.map(({ topic }) => topic)
    assert.deepEqual(await warned(), ['audit', CHANGELOG, 'twin'])
    assert.match((await target.run('doctor')).out, /The local topic twin is not a mirror/)
    await target.ok('link alter prod --topics orders.*,billing-.*,!audit,!twin')
    await target.ok('topics create audit')
    assert.deepEqual(await warned(), [])
  })

  it('says what the tables of a standby will lack, and that a query sees an unfinished copy', async t => {
    const [source, target] = await withBilling(t)
    await source.create('archive', 1, { 'bayou.table.retention.ms': '-1', 'bayou.current.table': 'true' })
    for (const key of ['a', 'b', 'c']) await source.send('archive', { key, value: 'x'.repeat(300_000) })
    const transaction = await (await source.producer({ transactionalId: 'last' })).transaction()
    await transaction.send({ topic: 'archive', messages: [{ key: 'd', value: 'aborted' }] })
    await transaction.abort()
    await source.deleteBelow('archive', 1)
    const settings = `--bootstrap ${source.address} --topics archive`
    assert.match(await target.ok(`link check ${settings}`), /up to 1 rows below the log start.*current-state table here lacks/s)
    await target.ok(`link create standby ${settings} --max-bytes-per-second 1024`)
    const warnings = async () => (await target.run(['sql', 'SELECT count(*) FROM archive'])).error
    const lacks =
      /the table of the source has up to 1 rows below the log start.*To accept the difference: bayou link restart standby archive/s
    const { code, error } = await target.run('link status standby')
    assert.deepEqual([code, lacks.test(error), lacks.test(await warnings())], [1, true, true])
    await target.ok('link restart standby archive')
    assert.match(await warnings(), /its initial copy has not finished/)
    await target.ok('link alter standby --max-bytes-per-second 0')
    await target.caughtUp(source, 'archive')
    assert.doesNotMatch(await warnings(), /mirror/)
  })
})
