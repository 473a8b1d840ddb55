/** A derived topic has what its sources have, or says what it lacks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { urlOf } from '../admin/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { apiOf, caughtUp, clusterOf, create, derivedValues, send } from './support.ts'

test('what derived topics lack', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const [api, env] = [apiOf(broker), { BAYOU_URL: urlOf(broker) }]
  const derive = async (name: string, sql: string, more = {}) => {
    const created = await api.call('POST /derived-topics', { name, sql, ...more })
    await caughtUp(api, name)
    return { ...created, said: created.warnings.join('\n') }
  }
  const alter = (topic: string, sql: string, more = {}) => api.call('PATCH /derived-topics/:topic', { topic, sql, ...more })
  const tried = (sql: string, more = {}) => api.call('POST /derived-topic-trials', { sql, ...more })
  const query = (sql: string) => api.call('POST /sql', { sql, allowIncomplete: true })
  const inSql = async (table: string) => (await query(`SELECT count(*) FROM ${table}`)).warnings.join('\n')
  const inStatus = async (topic: string) => (await caughtUp(api, topic)).warnings.join('\n')
  const stored = (topic: string) => [...broker.journal.state.topics.values()].find(({ name }) => name === topic)

  await t.test('a query needs asEvents if and only if it misses a truncate', async () => {
    await api.call('POST /topics', { name: 'db', partitions: 1 })
    for (const [lsn, id] of [1, null, 2].entries()) {
      const source = { connector: 'postgresql', table: 'users', lsn: lsn + 1 }
      await send(api, 'db', [{ after: id && { id }, source, op: id ? 'c' : 't', ts_ms: lsn }], id ? { key: `{"id":${id}}` } : {})
    }
    for (const [name, sql, isRight] of [
      ['flat', 'SELECT key, op, after.* FROM db', false],
      ['below', 'SELECT * FROM flat', false],
      ['unwrapped', 'SELECT key, after AS value FROM db WHERE value IS NOT NULL', false],
      ['extended', 'SELECT key, op, after, after.id FROM db', false],
      ['nested', 'SELECT * FROM (SELECT key, op, source, after FROM db) WHERE after.id > 0', false],
      ['narrow', 'SELECT key, op, NULL AS before, after FROM db', true],
      ['filtered', 'SELECT * FROM narrow WHERE after.id > 0', true],
      ['own', "SELECT key, op, source, CASE WHEN after IS NOT NULL THEN {'id': after.id} END AS after FROM db", true],
      ['filled', "SELECT key, op, source, {'id': after.id} AS after FROM db", false],
    ] as const) {
      if (!isRight && name !== 'below') await assert.rejects(tried(sql), { code: 'DROPS_DELETES' }, sql)
      await derive(name, sql, { asEvents: !isRight })
      const { rows, warnings } = await query(`SELECT id FROM current.${name} ORDER BY id`)
      assert.deepEqual([rows.flat(), /may keep/.test(warnings.join())], [isRight ? [2] : [1, 2], !isRight], sql)
    }
    // A plan of 0.5.0 does not state the loss, and a later query does not undo it.
    const { id, derivation } = stored('flat')
    const plan = JSON.stringify({ ...JSON.parse(derivation.plan), losesChanges: undefined, rules: undefined, readsStates: true })
    await broker.journal.append(() => [{ type: 'derivation-set', id, derivation: { ...derivation, revision: 1, plan } }])
    assert.match(await inSql('current.flat'), /deleted or truncated/)
    await alter('flat', 'SELECT * FROM db')
    assert.match(await inSql('current.flat'), /deleted or truncated/)
  })

  await t.test('alter names the descendants that it would break, which warn if they are resumed without a new query', async () => {
    await create(api, 'orders', [{ id: 1, amount: 150 }])
    const sql = "SELECT id, amount, {'n': id} AS box FROM orders"
    await derive('clean', sql)
    await derive('whole', 'SELECT * FROM clean')
    await derive('costly', 'SELECT id FROM whole WHERE amount > 100')
    await derive('boxed', 'SELECT box.n FROM clean')
    const renamed = sql.replace('amount', 'amount AS total')
    for (const [next, wanted] of [
      [sql.replace('amount', 'amount * 2 AS amount, 1 AS more'), /^$/],
      [sql.replace('amount', 'amount::VARCHAR AS amount'), /^costly reads amount, to which .* another type/],
      [sql.replace("'n'", "'m'"), /^boxed reads box.n, which/],
      ['SELECT * FROM orders', /^boxed reads box, box.n, which [^\n]*$/],
    ] as const)
      assert.match((await tried(next, { alters: 'clean' })).conflicts.join('\n'), wanted, next)
    const printed = await output(env, ['derive', 'alter', 'clean', renamed, '--dry-run', '--json'])
    assert.match(JSON.parse(printed).conflicts.join(), /^costly reads amount, which/)
    await fails(bayou(env, ['derive', 'alter', 'clean', renamed]), 1, /costly reads[^]*--force/)
    assert.equal(await inStatus('costly'), '')
    assert.match(await output(env, ['derive', 'alter', 'clean', renamed, '--force', '--json']), /costly reads amount, which/)
    await api.call('POST /derived-topics/:topic/resume', { topic: 'costly' })
    for (const said of [await inStatus('costly'), await inSql('costly')]) assert.match(said, /a field that clean no longer writes/)
    assert.equal(await inStatus('boxed'), '')
    await alter('costly', 'SELECT id FROM whole WHERE total::BIGINT > 100')
    assert.doesNotMatch(await inStatus('costly'), /no longer writes/)
  })

  await t.test('the table gets the types of a new query, and keeps its older values', async () => {
    await create(api, 'prices', [{ p: '123.25' }])
    await derive('priced', 'SELECT p::DECIMAL(5,2) AS a, p::DECIMAL(5,2) AS b, p::DOUBLE AS c, trim(p) AS d FROM prices')
    await inSql('priced')
    await alter('priced', 'SELECT p::DECIMAL(5,4) AS a, p::DOUBLE AS b, p::DECIMAL(9,4) AS c, p::DOUBLE AS d FROM prices')
    await send(api, 'prices', [{ p: '0.1234' }])
    await caughtUp(api, 'priced')
    const { rows } = await eventually('the backfill', async () => {
      const answer = await query('SELECT a, b, c, d FROM priced ORDER BY "offset"')
      return answer.warnings.length === 0 && answer
    })
    assert.deepEqual(rows, [
      ['123.2500', 123.25, '123.2500', 123.25],
      ['0.1234', 0.1234, '0.1234', 0.1234],
    ])
  })

  await t.test('the retention of a table is inherited, and its history is named', async () => {
    const [history, sql] = ['bayou.table.retention.ms', 'SELECT n FROM ledger']
    await create(api, 'ledger', [{ n: 1 }, { n: 2 }], { 'retention.ms': '604800000', [history]: '-1' })
    const { configs, said } = await derive('lasting', sql)
    assert.deepEqual([configs[history], said], ['-1', ''])
    assert.equal((await derive('brief', sql, { configs: { 'retention.ms': '3600000' } })).configs[history], undefined)
    assert.match(await inStatus('brief'), /Retention deletes rows from the table of brief/)
    await api.call('PATCH /topics/:topic/configs', { topic: 'brief', configs: { [history]: '-2' } })
    assert.equal(await inStatus('brief'), '')
    await api.call('DELETE /topics/:topic/records', { topic: 'ledger', before: 1 })
    await assert.rejects(derive('late', sql), /keeps older records than a consumer gets/)
    for (const { warnings } of [
      await tried(sql, { from: 'earliest' }),
      await derive('late', sql, { from: 'earliest' }),
      await caughtUp(api, 'late'),
    ])
      assert.match(warnings.join(), /does not get the first records of ledger/)
  })

  await t.test('a nested field that sets a part of the record is refused, with a cure that works', async () => {
    await create(api, 'uploads', [{ object: { key: 'a.png', size: 5 }, meta: { timestamp: 1, value: 2 } }])
    for (const [sql, parts] of Object.entries({
      'SELECT object.* FROM uploads WHERE key IS NULL': 'key',
      'SELECT object.key, meta.timestamp, meta.value FROM uploads': 'key',
      'SELECT key, size FROM (SELECT unnest(object) FROM uploads)': 'key',
      'SELECT object.key AS "record.key", u.timestamp, object.size FROM uploads u': '',
      'SELECT * FROM uploads': '',
    }))
      assert.equal(
        await tried(sql).then(
          () => '',
          error => /would become the (\w+)/.exec(error.message)[1],
        ),
        parts,
        sql,
      )
    const [{ key, value }] = (await tried('SELECT object.* EXCLUDE (key), object.key AS value_key FROM uploads')).records
    assert.deepEqual([key, value], [null, '{"size":5,"key":"a.png"}'])
  })

  await t.test('a filter over events into a compacted topic deletes keys only if it is told to', async () => {
    await api.call('POST /topics', { name: 'events', partitions: 1 })
    const drive = () => send(api, 'events', [{ type: 'gps', lat: 52 }, { type: 'door' }], { key: 'van' })
    const [sql, row] = ["SELECT key, lat FROM events WHERE type = 'gps'", '{"lat":52}']
    await drive()
    await derive('deleting', sql, { configs: { 'cleanup.policy': 'compact' } })
    await output(env, 'derive alter deleting --no-skip-filtered')
    await output(env, ['derive', 'create', 'skipping', sql, '--skip-filtered', '-c', 'cleanup.policy=compact'])
    await output(env, ['derive', 'alter', 'skipping', sql])
    await drive()
    assert.deepEqual([await inStatus('deleting'), await derivedValues(broker, 'deleting')], ['', [row, row, null]])
    assert.deepEqual([await inStatus('skipping'), await derivedValues(broker, 'skipping')], ['', [row, row]])
    assert.equal(JSON.parse(stored('skipping').derivation.plan).skipsFiltered, true)
    await assert.rejects(tried('SELECT key, lat FROM deleting WHERE lat > 0', { skipFiltered: true }), /that deleting deletes would stay/)
  })

  await t.test('failed records warn in SQL and in descendants, but not in a later topic of the same name', async () => {
    await create(api, 'texts', [{ n: '1' }, { n: 'x' }])
    await derive('numbers', 'SELECT n::BIGINT AS n FROM texts', { onError: 'list' })
    await derive('child', 'SELECT n FROM numbers')
    const { said } = await derive('grandchild', 'SELECT n FROM child')
    await alter('numbers', 'SELECT id AS n FROM orders')
    for (const text of [said, await inStatus('grandchild'), await inSql('numbers'), await inSql('current.grandchild')])
      assert.match(text, /numbers lacks the rows of 1 failed record,/)
    await api.call('DELETE /topics/:topic', { topic: 'numbers' })
    await derive('numbers', 'SELECT n FROM texts')
    assert.equal(await inSql('numbers'), '')
  })
})
