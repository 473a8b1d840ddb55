/** An erasure at another Bayou reaches its mirrors. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { FollowErasures } from '../../src/link/erasures/follow-erasures.ts'
import { mirrorSet } from '../../src/link/mirror-changes.ts'
import { readOrder } from '../../storage/erasure/documents.ts'
import { apiAt, urlOf } from '../admin/support.ts'
import { eventually } from '../support/broker.ts'
import { startBayou } from './start-bayou.ts'
import { ask } from './support.ts'

test('a mirror repeats an erasure of its source, which lists it', async t => {
  const flags = {
    '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    '--allow-everyone-if-no-acl-found': 'true',
  }
  const [[sources, source], [targets, target]] = await Promise.all([startBayou(t, 1, flags), startBayou(t, 1)])
  await source.create('people')
  await source.send('people', ...['ann', 'bob', 'ann'].map(key => ({ key, value: key })))
  await target.ok(`link create standby --bootstrap ${source.address} --topics people --no-forward`)
  await target.equals(source, 'people')
  const { id, mirrors } = JSON.parse(await source.ok('erase people --key ann --yes --json'))
  const { engine, journal } = targets.brokers[0]
  assert.deepEqual(mirrors, [{ clusterId: engine.clusterId, link: 'standby', isErased: false }])
  await source.send('people', { key: 'ann', value: 'later' })

  const round = () => target.ok('link resume standby')
  await eventually('the erasure here', () => round().then(() => journal.state.erasures.has(id)))
  await eventually('its first step', () => journal.state.erasures.get(id).step !== 'rows')
  assert.deepEqual(
    (await target.equals(source, 'people')).map(({ value }) => value),
    ['bob', 'later'],
  )
  assert.deepEqual(await target.rows('people'), [1, 3])
  assert.match(await target.ok(`erase people --receipt ${id}`), /Records:? +2\n.*by Link:standby/s)

  // standby.slow.ts has the later steps, which take minutes.
  assert.match(await source.ok(`erase people --receipt ${id}`), /Mirrors that have repeated it: 0 of 1/)

  const topicId = sources.brokers[0].services.topics.byName('people').id
  const asked = async (link, ageMs) => {
    const request = { clusterId: 'other', link, mirrors: [{ topicId, ageMs }], running: [], ended: [] }
    return (await ask(source.address, FollowErasures, 0, request)).erasures.map(one => one.positions)
  }
  assert.deepEqual(await asked('a', 3_600_000), [[{ partition: 0, bounds: [0, 1, 2, 3] }]])
  await source.ok('acls create --principal someone --operation read --topic people')
  assert.deepEqual(await asked('b', 3_600_000), [])
})

test('a deleted key does not return in a mirror that keeps more history', async t => {
  const [[, source], [targets, target]] = await Promise.all([
    startBayou(t, 1, { '--log-retention-check-interval-ms': '200' }),
    startBayou(t, 1),
  ])
  await source.create('people')
  await source.send('people', ...['ann', 'bob', 'cy'].map(key => ({ key, value: key })))
  await target.ok(`link create standby --bootstrap ${source.address} --topics people --no-forward`)
  await target.equals(source, 'people')
  await target.ok('topics alter people --config bayou.table.retention.ms=-1')
  await source.send(
    'people',
    { key: 'ann', value: null },
    { key: 'bob', value: null },
    { key: 'cy', value: 'new' },
    { key: 'di', value: 'di' },
  )
  await target.equals(source, 'people')
  await source.ok('topics trim people --partition 0 --before 3 --yes')
  await eventually('the deletion', async () => (await source.rows('people'))[0] === 3)
  const { journal, engine } = targets.brokers[0]
  const gapsOf = async selection => {
    const { id } = JSON.parse(await source.ok(`erase people ${selection} --yes --json`))
    await eventually('the erasure here', () => target.ok('link resume standby').then(() => journal.state.erasures.has(id)))
    await eventually('its first step', () => journal.state.erasures.get(id).step !== 'rows')
    return (await readOrder(engine.store, journal.state.erasures.get(id))).gaps.join()
  }
  assert.doesNotMatch(await gapsOf('--key ann --key cy'), /Tombstones/)
  assert.match(await gapsOf('--where people.offset=4'), /had left the source.*Tombstones that match.*: 1/)
  assert.deepEqual(await target.rows('people'), [1, 4, 6])
  await source.send('people', { key: 'bob', value: 'back' })
  await eventually('the copy', async () => (await target.rows('people')).length === 4)
  await gapsOf('--where people.offset=7 --earlier erase')
  assert.deepEqual(await target.rows('people'), [6])
})

test('a mirror of a union keeps the earlier rows of its other source', async t => {
  const [[sources, source], [targets, target]] = await Promise.all([startBayou(t, 1), startBayou(t, 1)])
  for (const topic of ['shop', 'store']) await source.create(topic)
  await source.send('store', { key: 'ann', value: '{"n":1}' })
  await source.send('shop', { key: 'bob', value: '{"n":2}' })
  const sql = 'SELECT key, n FROM shop UNION ALL SELECT key, n FROM store'
  await apiAt(urlOf(sources.brokers[0])).call('POST /derived-topics', { name: 'sales', sql })
  await eventually('both rows', async () => (await source.read('sales')).length === 2)
  await source.send('shop', { key: 'ann', value: '{"n":3}' })
  await eventually('the third row', async () => (await source.read('sales')).length === 3)
  await target.ok(`link create standby --bootstrap ${source.address} --topics sales --no-forward`)
  await target.equals(source, 'sales')
  await source.ok('erase shop --where n=3 --earlier erase --yes')

  const hasRemovedRows = () => targets.brokers[0].journal.state.erasures.values().some(({ step }) => step !== 'rows')
  await eventually('the erasure here', () => target.ok('link resume standby').then(hasRemovedRows), 200_000)
  for (const side of [source, target]) assert.deepEqual(await side.rows('sales'), [0, 1])
})

for (const state of ['copying', 'stopped'])
  test(`a ${state} mirror that is behind erases at once, and keeps the earlier records that its source keeps`, async t => {
    const [[, source], [targets, target]] = await Promise.all([startBayou(t, 1), startBayou(t, 1)])
    await source.create('people')
    await source.ok('topics alter people --config cleanup.policy=compact --config min.compaction.lag.ms=86400000')
    await source.send('people', { key: 'ann', value: 'good' }, { key: 'ann', value: 'bad' })
    await target.ok(`link create standby --bootstrap ${source.address} --topics people --no-forward`)
    await target.equals(source, 'people')
    const { journal, services, engine } = targets.brokers[0]
    if (state === 'copying') await target.ok('link alter standby --max-bytes-per-second 1024')
    else await journal.append(() => [mirrorSet(services.topics.byName('people'), { state, reason: 'it is behind', cause: 'overtaken' })])
    for (const key of ['bob', 'cy', 'di']) await source.send('people', { key, value: randomBytes(300_000).toString('base64') })
    await source.send('people', { key: 'ann', value: 'corrected' })
    const { id } = JSON.parse(await source.ok('erase people --where people.offset=1 --yes --json'))

    const hasRemovedRows = () => journal.state.erasures.has(id) && journal.state.erasures.get(id).step !== 'rows'
    await eventually('the erasure here', () => target.ok('link resume standby').then(hasRemovedRows))
    assert.ok((await readOrder(engine.store, journal.state.erasures.get(id))).ends[0] < 6, 'the mirror was behind')
    await target.ok('link alter standby --max-bytes-per-second 0')
    if (state === 'stopped') await target.ok('link restart standby people --skip-lost')
    await eventually('the copy', async () => (await target.rows('people')).includes(5))
    assert.deepEqual(await target.rows('people'), [0, 2, 3, 4, 5])
  })
