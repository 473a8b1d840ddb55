/** A derived topic has only what its query selects, and never goes on with a gap. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeyHashes } from '../../src/derive/key-hashes.ts'
import { RowKeys } from '../../src/derive/row-keys.ts'
import { changeDerivation } from '../../src/derive/changes.ts'
import { rowKeysKey } from '../../storage/paths.ts'
import { urlOf } from '../admin/support.ts'
import { framed } from '../schemas/columns/support.ts'
import { RestClient } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { apiOf, caughtUp, clusterOf, create, derivedValues, send, statusWhen, stopped } from './support.ts'

test('a set of hashes agrees with a set of keys, in about 16 bytes a key', () => {
  const [hashes, keys] = [new KeyHashes(7), new Set<number>()]
  for (let turn = 0; turn < 200_000; turn++) {
    const [number, isMember] = [(turn * 7919) % 60_001, turn % 3 > 0]
    const key = Buffer.from(`user-${number}`)
    if (hashes.set(key, 0, key.length, isMember) !== keys.has(number)) assert.fail(`turn ${turn}`)
    keys[isMember ? 'add' : 'delete'](number)
  }
  assert.ok(hashes.bytes < 24 * keys.size)
})

test('a version in quotes does not pass for an amount with other places', async t => {
  const api = apiOf((await clusterOf(t, 1)).brokers[0]!)
  await create(api, 'apps', [{ v: '2.10' }])
  await api.call('POST /derived-topics', { name: 'tens', sql: "SELECT v FROM apps WHERE v = '2.10'" })
  await send(api, 'apps', [{ v: '2.20' }, { v: '2.1' }])
  await stopped(api, 'tens', /offset 2/)
})

test('strict derived topics', async t => {
  const { brokers, store } = await clusterOf(t, 1, { flags: { '--log-cleaner-backoff-ms': '100' } })
  const [broker, api] = [brokers[0]!, apiOf(brokers[0]!)]
  const derive = (name: string, sql: string, more = {}) => api.call('POST /derived-topics', { name, sql, ...more })
  const tried = (sql: string, more = {}) => api.call('POST /derived-topic-trials', { sql, ...more })
  const resume = (topic: string, more = {}) => api.call('POST /derived-topics/:topic/resume', { topic, ...more })
  const restart = (topic: string) => api.call('POST /derived-topics/:topic/pause', { topic }).then(() => resume(topic))
  const stored = (name: string) => broker.services.topics.byName(name)!
  const compacted = (name: string) => api.call('POST /topics', { name, partitions: 1, configs: { 'cleanup.policy': 'compact' } })
  const recordsOf = async (topic: string) => {
    await caughtUp(api, topic)
    return (await api.call('GET /topics/:topic/records', { topic, from: 'earliest' })).records
  }
  const pairsOf = async (topic: string) => (await recordsOf(topic)).map(({ key, value }) => `${key as string} ${value as string}`)

  await t.test('key and headers reach only a bare star, and a query that selects them', async () => {
    await api.call('POST /topics', { name: 'users', partitions: 1 })
    await send(api, 'users', [{ id: 1, tags: { a: 1 }, file: { key: 'k', size: 1 } }], { key: 'ada', headers: [{ key: 'ip', value: '1' }] })
    for (const [at, [items, key, headers]] of [
      ['*', 'ada', 'ip'],
      ['key, id', 'ada', ''],
      ['key, headers, id + 1 AS n', 'ada', 'ip'],
      ['id, NULL AS key', null, ''],
    ].entries()) {
      await derive(`view${at}`, `SELECT ${items} FROM users`)
      const [record] = await recordsOf(`view${at}`)
      assert.deepEqual(
        [record.key, record.headers.flatMap(one => (one.key === 'bayou.origin' ? [] : one.key)).join()],
        [key, headers],
        items,
      )
    }
    await assert.rejects(tried('SELECT file.* FROM users'), /nested field that would become the key/)
    // A key that comes later does not reach a query which was set without one.
    await create(api, 'clicks', [{ id: 1 }])
    await derive('ids', 'SELECT id FROM clicks')
    await send(api, 'clicks', [{ id: 2 }], { key: 'ada' })
    assert.deepEqual(await pairsOf('ids'), ['null {"id":1}', 'null {"id":2}'])
  })

  await t.test('a query over keys that names none is refused, with both forms', async () => {
    await compacted('named')
    await send(api, 'named', [{ id: 1, key: 'field' }], { key: 'ada' })
    for (const sql of [
      'SELECT * EXCLUDE (tags, file) FROM users',
      'WITH one AS (SELECT * FROM users WHERE id = 1) SELECT id FROM one UNION ALL SELECT id FROM users',
      'SELECT e.type FROM users, json_each(tags) e',
      'SELECT n.id FROM named n WHERE id > 0',
    ]) {
      const { suggestions } = await tried(sql).then(
        () => assert.fail(sql),
        error => error,
      )
      const keys = []
      for (const form of suggestions) keys.push((await tried(form.sql)).records[0].key)
      assert.deepEqual(keys, ['ada', null], sql)
    }
  })

  await t.test('only a key with a row gets a tombstone, also after a restart, and after its row has expired', async inner => {
    inner.mock.getter(RowKeys.prototype, 'isDue', () => true)
    await compacted('accounts')
    const set = (key: string, ...values: unknown[]) => send(api, 'accounts', values, { key })
    for (const key of ['ada', 'bob']) await set(key, { tenant: 'a' })
    await set('eve', { tenant: 'e' }, null)
    await derive('own', "SELECT * FROM accounts WHERE tenant IS DISTINCT FROM 'e'", { configs: { 'cleanup.policy': 'delete' } })
    assert.equal(JSON.parse(stored('own').derivation.plan).v, 5)
    await set('ada', { tenant: 'e' }, { tenant: 'e' })
    assert.deepEqual(await pairsOf('own'), ['ada {"tenant":"a"}', 'bob {"tenant":"a"}', 'ada null'])
    const { offset } = (await recordsOf('own')).at(-1)
    const savedEnd = async () =>
      Number(/"ends":\[(\d+)/.exec(Buffer.from((await store.get(rowKeysKey('topics/own'))) ?? []).toString())?.[1])
    await eventually('the saved keys', () => set('eve', null).then(async () => (await savedEnd()) > offset))
    inner.mock.restoreAll()
    await set('cy', { tenant: 'a' })
    await caughtUp(api, 'own')
    await api.call('DELETE /topics/:topic/records', { topic: 'own', before: offset + 1 })
    await restart('own')
    for (const key of ['ada', 'bob', 'cy', 'eve']) await set(key, null)
    assert.deepEqual(await pairsOf('own'), ['cy {"tenant":"a"}', 'bob null', 'cy null'])
    assert.equal(JSON.parse(stored('own').derivation.plan).droppedDeletes, undefined)

    await store.delete([rowKeysKey('topics/own')])
    await restart('own')
    await eventually('the note of lost keys', async () => JSON.parse(stored('own').derivation.plan).droppedDeletes)
  })

  await t.test('a union passes tombstones on, and other ways of dropping deletes need asEvents', async () => {
    for (const name of ['north', 'south']) await compacted(name)
    await send(api, 'north', [{ open: true }, null], { key: 'ada' })
    await send(api, 'south', [{ open: false }], { key: 'eve' })
    await derive('both', 'SELECT * FROM north WHERE open UNION ALL SELECT * FROM south WHERE open')
    assert.deepEqual(await pairsOf('both'), ['ada {"open":true}', 'ada null'])
    await create(api, 'db', [{ op: 'c', source: { connector: 'postgresql' }, before: null, after: { id: 1 } }])
    for (const sql of [
      'SELECT key, op, after.* FROM db',
      "SELECT * FROM db WHERE op = 'c'",
      'SELECT open AS key, open FROM north',
      'SELECT * FROM north WHERE value IS NULL',
    ]) {
      await assert.rejects(tried(sql), { code: 'DROPS_DELETES' }, sql)
      await tried(sql, { asEvents: true })
    }
    for (const sql of ['SELECT key, op, source, after FROM db WHERE after.id > 0', 'SELECT md5(key) AS key, open FROM north'])
      await tried(sql)
    await derive('log', 'SELECT * FROM north WHERE open', { asEvents: true })
    assert.deepEqual(await pairsOf('log'), ['ada {"open":true}'])
    await assert.rejects(api.call('POST /sql', { sql: 'FROM current.log' }), /may keep deleted keys/)
  })

  await t.test('a current-state table does not decide what a filter does with the records that it rejects', async () => {
    await create(api, 'steps', [], { 'bayou.current.table': 'true' })
    await send(api, 'steps', [{ type: 'created' }, { type: 'paid' }], { key: 'o1' })
    await derive('all_steps', 'SELECT * FROM steps')
    const filter = (source: string): string => `SELECT * FROM ${source} WHERE type = 'created'`
    for (const source of ['steps', 'all_steps'])
      await assert.rejects(derive('unclear', filter(source)), { code: 'EVENTS_OR_STATES', hint: /--as-events.*--no-skip-filtered/ })
    await assert.rejects(api.call('PATCH /derived-topics/:topic', { topic: 'all_steps', sql: filter('steps') }), {
      code: 'EVENTS_OR_STATES',
    })

    await derive('as_events', filter('steps'), { asEvents: true })
    assert.deepEqual(await pairsOf('as_events'), ['o1 {"type":"created"}'])
    await derive('as_states', filter('steps'), { skipFiltered: false })
    assert.deepEqual(await pairsOf('as_states'), ['o1 {"type":"created"}', 'o1 null'])
    // The choice holds for later queries, and for those that read the result.
    for (const topic of ['as_events', 'as_states']) {
      await api.call('PATCH /derived-topics/:topic', { topic, sql: `${filter('steps')} AND true` })
      await tried(filter(topic))
    }
  })

  await t.test('the Iceberg catalog refuses a topic that has stopped, and those below it, until it runs again', async () => {
    await create(api, 'prices', [{ n: '1' }])
    await derive('cents', 'SELECT n::BIGINT * 100 AS cents FROM prices')
    await derive('dear', 'SELECT cents FROM cents')
    const answerFor = async (topic: string) => (await fetch(`${urlOf(broker)}/iceberg/v1/namespaces/topics/tables/${topic}`)).text()
    await send(api, 'prices', [{ n: 'x' }])
    await stopped(api, 'cents', /offset 1/)
    assert.match(await answerFor('cents'), /cents is stopped, so rows may be missing/)
    assert.match(await answerFor('dear'), /stems from cents, which is stopped/)
    await resume('cents', { skipFailed: true })
    for (const topic of ['cents', 'dear']) assert.match(await answerFor(topic), /metadata-location/)
  })

  await t.test('a failed record stops the topic, and resume can skip it alone, which deletes its key', async () => {
    await compacted('stock')
    await send(api, 'stock', [{ n: '1' }, { n: 'x' }, { n: '3' }, { n: 'y' }], { key: 'nut' })
    await derive('counts', 'SELECT key, n::BIGINT AS n FROM stock')
    await stopped(api, 'counts', /offset 1 .* --skip-failed/)
    await resume('counts', { skipFailed: true })
    await statusWhen(api, 'counts', ({ failedRecord }) => failedRecord?.offset === 3)
    await resume('counts', { skipFailed: true })
    assert.deepEqual(await derivedValues(broker, 'counts'), ['{"n":1}', null, '{"n":3}', null])
    assert.equal((await caughtUp(api, 'counts')).failed, 2)
    await assert.rejects(resume('counts', { skipFailed: true }), { code: 'NO_FAILED_RECORD' })
    const twice = await tried('SELECT key, n, i FROM stock, range(2) r(i)', { configs: { 'cleanup.policy': 'compact' } })
    assert.equal(twice.failures[0].kind, 'key')
  })

  await t.test('a later member of an object that an expression takes whole fails its record, until the query is set again', async () => {
    await create(api, 'edits', [{ old: { id: 1, at: [{ x: 1 }] }, now: { id: 1, at: [{ x: 1 }] } }])
    const queries = {
      whole: 'SELECT coalesce(now, old) AS row FROM edits',
      spread: 'SELECT r.* FROM (SELECT coalesce(now, old) AS r FROM edits)',
    }
    for (const [name, sql] of Object.entries({ ...queries, part: 'SELECT (coalesce(now, old)).id AS id FROM edits' }))
      await derive(name, sql)
    await send(api, 'edits', [{ now: { id: 2, city: null }, more: 1 }, { now: { id: 3, at: [{ x: 1, y: 2 }] } }])
    assert.equal((await derivedValues(broker, 'part')).length, 3)
    for (const topic of Object.keys(queries)) await stopped(api, topic, /offset 2 .* the field now /)
    await api.call('PATCH /derived-topics/:topic', { topic: 'whole', sql: queries.whole })
    assert.match((await derivedValues(broker, 'whole'))[2], /"y":2/)
  })

  await t.test('a topic stops if compaction may have removed a delete that it has not read', async () => {
    const eager = { 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '1' }
    await api.call('POST /topics', { name: 'seats', partitions: 1, configs: { 'cleanup.policy': 'compact', ...eager } })
    await send(api, 'seats', [{ n: 1 }], { key: 'a' })
    await derive('taken', 'SELECT * FROM seats')
    await caughtUp(api, 'taken')
    await api.call('POST /derived-topics/:topic/pause', { topic: 'taken' })
    await send(api, 'seats', [{ n: 2 }, null], { key: 'a' })
    await eventually('compaction', async () => {
      await send(api, 'seats', [{ n: 3 }], { key: 'b' })
      await api.call('POST /sql', { sql: 'SELECT count(*) FROM seats' })
      return (await api.call('GET /topics/:topic/records', { topic: 'seats', from: 'earliest' })).records[0].offset > 1
    })
    await resume('taken')
    await stopped(api, 'taken', /longer than delete.retention.ms of seats/)
    await resume('taken', { skipLost: true })
    await caughtUp(api, 'taken')
  })

  await t.test('alter breaks a descendant only with force, and stops it', async () => {
    await create(api, 'orders', [{ id: 1, amount: 5 }])
    await derive('clean', 'SELECT id, amount FROM orders')
    await derive('costly', 'SELECT id FROM clean WHERE amount > 1')
    const alter = (topic: string, sql: string, more = {}) => api.call('PATCH /derived-topics/:topic', { topic, sql, ...more })
    await assert.rejects(alter('clean', 'SELECT id FROM orders'), { code: 'BREAKS_DESCENDANTS', message: /^costly reads amount/ })
    await caughtUp(api, 'costly')
    await alter('clean', 'SELECT id FROM orders', { force: true })
    await stopped(api, 'costly', /dropped from clean/)
    assert.equal((await alter('costly', 'SELECT id FROM clean')).state, 'running')
  })

  await t.test('a compacted topic of an earlier release goes on deleting the keys of rejected events after alter', async () => {
    await api.call('POST /topics', { name: 'tickets', partitions: 1 })
    await send(api, 'tickets', [{ open: true }], { key: 'a' })
    const sql = 'SELECT key, open FROM tickets WHERE open'
    await derive('open', sql, { configs: { 'cleanup.policy': 'compact' } })
    await changeDerivation(broker.services, stored('open'), current => ({
      ...current,
      plan: JSON.stringify({ ...JSON.parse(current.plan), rules: undefined }),
    }))
    await api.call('PATCH /derived-topics/:topic', { topic: 'open', sql })
    await send(api, 'tickets', [{ open: false }], { key: 'a' })
    assert.equal((await pairsOf('open')).at(-1), 'a null')
  })

  await t.test('a query gets the types of the newest schema while the table of its source still has those of an older one', async () => {
    await api.call('POST /topics', {
      name: 'retyped',
      partitions: 1,
      configs: { 'bayou.value.format': 'auto', 'bayou.table.retype.bytes.max': '0' },
    })
    for (const type of ['bytes', 'string']) {
      const schema = `syntax = "proto3"; message M { map<string, ${type}> m = 1; }`
      const { id } = await new RestClient(urlOf(broker)).ok('POST /subjects/retyped-value/versions', { schemaType: 'PROTOBUF', schema })
      await send(api, 'retyped', [framed(id, Buffer.from('000a060a016b120161', 'hex'))])
      await api.call('POST /sql', { sql: 'SELECT count(*) FROM retyped', allowIncomplete: true })
    }
    const { records, failures } = await tried('SELECT coalesce(m, NULL) AS m FROM retyped')
    assert.deepEqual([records.map(({ value }) => value), failures], [Array(2).fill('{"m":{"k":"a"}}'), []])
  })

  await t.test('a query of an earlier release keeps its keys, unless it tries to hide them', async () => {
    for (const [name, sql] of Object.entries({
      kept: 'SELECT id FROM users',
      masked: 'SELECT id FROM (SELECT id, NULL AS key FROM users)',
    })) {
      await derive(name, 'SELECT key, headers, id FROM users', { from: 'latest' })
      await changeDerivation(broker.services, stored(name), current => ({
        ...current,
        sql,
        plan: JSON.stringify({
          ...JSON.parse(current.plan),
          rules: undefined,
          compiler: undefined,
          isChecked: true,
          mergesUnions: true,
          columns: [{ name: 'id', type: 'BIGINT' }],
        }),
      }))
    }
    await send(api, 'users', [{ id: 2 }], { key: 'bob' })
    assert.deepEqual(await pairsOf('kept'), ['bob {"id":2}'])
    await stopped(api, 'masked', /tries to hide the key/)
  })
})

test('a query gets the types of a version that the table of its source has not noticed', async t => {
  const { brokers } = await clusterOf(t, 1, { flags: { '--table-flush-on-read': 'false', '--table-flush-interval-ms': '50' } })
  const [api, registry] = [apiOf(brokers[0]!), new RestClient(urlOf(brokers[0]!))]
  const register = (label: string) =>
    registry.ok('POST /subjects/tags-value/versions', {
      schemaType: 'PROTOBUF',
      schema: `syntax = "proto2"; message M { ${label} string tag = 1; }`,
    })
  await create(api, 'tags', [framed((await register('optional')).id, Buffer.from('000a0161', 'hex'))])
  await eventually('the flush', async () => (await api.call('GET /topics/:topic/table', { topic: 'tags' })).rows === 1)
  await register('repeated')
  const { records, failures } = await api.call('POST /derived-topic-trials', { sql: 'SELECT coalesce(tag, NULL) AS tag FROM tags' })
  assert.deepEqual([records.map(({ value }) => value), failures], [['{"tag":["a"]}'], []])
})
