/** What a definition makes of its topic: types, retention, deletes and fields. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeDerivation } from '../../src/derive/changes.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { urlOf } from '../admin/support.ts'
import { TopicClient } from '../readers/support.ts'
import { eventually } from '../support/broker.ts'
import { apiOf, caughtUp, clusterOf, consumed, create, derivedValues, send, statusWhen, stopped } from './support.ts'

test('the shapes of derived topics', async t => {
  const { brokers, store } = await clusterOf(t, 1, { flags: { '--topic-declarations': 'declared partitions=1' } })
  const broker = brokers[0]!
  const api = apiOf(broker)
  const auto = { 'bayou.value.format': 'auto' }
  const derive = async (name: string, sql: string, more = {}) => {
    const created = await api.call('POST /derived-topics', { name, sql, ...more })
    await caughtUp(api, name)
    return { ...created, said: created.warnings.join('\n') }
  }
  const query = (sql: string) => api.call('POST /sql', { sql, allowIncomplete: true })

  await t.test('the table has the rows and the types that SQL has for the query, also after alter', async () => {
    const hints = { 'bayou.value.json.hints': 'price:decimal(9,2),ms:epoch-millis' }
    const sale = { amount: '0.10', price: 1.5, ms: 1e12, n: 2, at: '2024-08-23T22:52:13-04:00', u: { day: '2024-01-02' } }
    await create(api, 'sales', [sale, { ...sale, amount: '0.20' }], { ...auto, ...hints })
    const items = `amount::DECIMAL(12,2) AS amount, price, ms, n, n / 1 AS d, "at", u, u.day::VARCHAR AS text, encode(amount::VARCHAR) AS b, MAP {'k': n} AS m`
    const sql = `SELECT ${items} FROM sales`
    await derive('typed', sql)
    const [wanted, found] = [
      await query(sql),
      await query(`SELECT ${(await query(sql)).columns.map(({ name }) => `"${name}"`).join()} FROM typed`),
    ]
    assert.deepEqual([found.columns, found.rows, found.warnings], [wanted.columns, wanted.rows, []])
    const altered = await api.call('PATCH /derived-topics/:topic', {
      topic: 'typed',
      sql: `SELECT amount::DECIMAL(12,4) AS amount, "at"::TIMESTAMP AS local, n * 1.1 AS more FROM sales`,
    })
    assert.match(altered.configs['bayou.value.json.hints'], /^amount:decimal\(14,4\),.*,local:timestamp$/)
    assert.doesNotMatch(altered.warnings.join(), /needs amount/)
    assert.deepEqual((await query('SELECT count(*) FROM sales WHERE value IS NULL')).rows, [[0]])
  })

  await t.test('a price times a quantity is a DECIMAL in the table, or the definition says which cast makes it one', async () => {
    const fields = [
      { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
      { name: 'qty', type: 'int' },
    ]
    const body = JSON.stringify({ schema: JSON.stringify({ type: 'record', name: 'Line', fields }) })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const { id } = await (await fetch(`${urlOf(broker)}/subjects/lines-value/versions`, request)).json()
    await create(api, 'lines', [Buffer.from([0, 0, 0, 0, id, 2, 10, 6])], auto)
    const sql = 'SELECT price * qty AS total FROM lines'
    assert.equal((await derive('totals', sql)).said, '')
    const [wanted, found] = [await query(sql), await query('SELECT total FROM totals')]
    assert.deepEqual([found.columns, found.rows], [wanted.columns, [['0.30']]])

    await create(api, 'carts', [{ price: 0.1, qty: 3 }], auto)
    const tried = (item: string) => api.call('POST /derived-topic-trials', { sql: `SELECT ${item} AS total FROM carts` })
    assert.match((await tried('price::DECIMAL(12,2) * qty')).warnings.join(), /total is no DECIMAL in the table.*::DECIMAL\(\d+,2\)/)
    const cast = await tried('(price::DECIMAL(12,2) * qty)::DECIMAL(18,2)')
    assert.deepEqual([cast.warnings, cast.configs['bayou.value.json.hints']], [[], 'total:decimal(18,2)'])
  })

  await t.test('unwrapped objects, list elements and unions of whole messages keep their types, and a conflict is told', async () => {
    const hints = 'bayou.value.json.hints'
    const sale = { sale: { 'net sum': 0.1 }, lines: [{ ms: 1e12 }] }
    await create(api, 'north', [sale, sale], { [hints]: 'sale.net sum:decimal(12,2),sale.tax:decimal(5,2),lines.ms:epoch-millis' })
    await create(api, 'south', [{ sale: sale.sale }], { [hints]: '**.net sum:decimal(6,3)' })
    await create(api, 'west', [{ sale: sale.sale }])
    for (const [sql, wanted] of Object.entries({
      'SELECT sale AS value FROM north WHERE value IS NOT NULL': 'net sum:decimal(12,2),tax:decimal(5,2)',
      'SELECT sale AS s FROM south': 's.net sum:decimal(6,3),s.**.net sum:decimal(6,3)',
      "SELECT {'net': sale.net_sum} AS value FROM north": 'net:decimal(12,2)',
      'SELECT line.ms FROM north, unnest(lines) u(line)': 'ms:epoch-millis',
      'SELECT sale.net_sum AS net FROM north UNION ALL SELECT sale.net_sum FROM south': 'net:decimal(13,3)',
    })) {
      const { configs, warnings } = await api.call('POST /derived-topic-trials', { sql })
      assert.deepEqual([configs[hints], warnings], [wanted, []], sql)
    }
    assert.equal((await derive('regions', 'FROM north UNION ALL FROM south')).said, '')
    assert.deepEqual((await query('SELECT sum(sale.net_sum)::VARCHAR FROM regions')).rows, [['0.300']])
    for (const items of ['*', 'sale', 'sale AS value']) {
      const sql = `SELECT ${items} FROM north UNION ALL SELECT ${items} FROM west`
      const { warnings } = await api.call('POST /derived-topic-trials', { sql })
      assert.match(warnings.join(), /net sum conflict: decimal\(12,2\) in north, no hint in west/, sql)
    }
  })

  await t.test('a query with SQL that is not tested says so', async () => {
    await create(api, 'goods', [{ sku: 'a', attrs: { color: 'red' }, parts: [{ n: 1 }] }], auto)
    const said = async (sql: string) => (await api.call('POST /derived-topic-trials', { sql })).warnings.join()
    assert.equal(await said('SELECT sku, e.key AS name FROM goods, json_each(attrs) e'), '')
    assert.equal(await said('SELECT sku, unnest(parts) AS part FROM goods'), '')
    const { warnings } = await derive('unproved', 'SELECT hash(sku) AS id, to_json(attrs) AS attrs FROM goods')
    assert.match(warnings.join(), /does not test in derived topics \(hash\)/)
    assert.deepEqual((await caughtUp(api, 'unproved')).warnings, warnings)
    assert.equal(await said('SELECT attrs, part.n FROM goods, unnest(parts) u(part) WHERE attrs IS NOT NULL'), '')
    const all = "SELECT e.key AS name FROM goods, json_each(decode(goods.value), '$.attrs') e WHERE attrs.color IS NULL"
    assert.equal((await derive('attributes', all)).said, '')
    await send(api, 'goods', [{ attrs: { size: 3 } }])
    assert.deepEqual(await derivedValues(broker, 'attributes'), ['{"name":"size"}'])
  })

  await t.test('rows with their own time have the retention of their source', async () => {
    await create(api, 'events', [{ seen: '2020-01-01T00:00:00Z', id: 1 }], { 'retention.ms': '3600000', 'bayou.value.format': 'bytes' })
    const sql = 'SELECT epoch_ms(seen) AS timestamp, id FROM events'
    const { configs } = await derive('timed', sql)
    assert.equal(configs['retention.ms'], '3600000')
  })

  await t.test('deletes reach a join with VALUES, and a filter of the changes of a database', async () => {
    await api.call('POST /topics', { name: 'users', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await send(api, 'users', [{ land: 'fr' }, { land: 'xx' }, null], { key: 'ann' })
    const joined = "SELECT key, label FROM users JOIN (VALUES ('fr', 'France')) c(land, label) USING (land)"
    await derive('labelled', joined)
    assert.deepEqual(await derivedValues(broker, 'labelled'), ['{"label":"France"}', null])

    await api.call('POST /topics', { name: 'db', partitions: 1, configs: auto })
    let lsn = 0
    const change = (op: string, id: number | null, land?: string) => {
      const source = { connector: 'postgresql', table: 'users', lsn: ++lsn }
      const value = {
        before: op === 'd' ? { id } : null,
        after: land === undefined ? null : { id, land, value: id },
        source,
        op,
        ts_ms: lsn,
      }
      return send(api, 'db', [value], id === null ? {} : { key: JSON.stringify({ id }) })
    }
    for (const id of [1, 2, 3]) await change('c', id, 'de')
    await change('d', 2)
    await change('u', 3, 'fr')
    await derive('german', "SELECT * FROM db WHERE after.land = 'de'")
    await derive('valued', "SELECT key, * EXCLUDE (ts_ms) FROM db WHERE db.after.value > 0 AND after.land = 'de'")
    for (const topic of ['german', 'valued']) assert.deepEqual((await query(`SELECT id FROM current.${topic}`)).rows, [[1]], topic)
    await change('t', null)
    for (const topic of ['german', 'valued']) {
      await caughtUp(api, topic)
      assert.deepEqual((await query(`SELECT id FROM current.${topic}`)).rows, [], topic)
    }
    await assert.rejects(derive('newer', "SELECT * FROM db WHERE op <> 'r' AND after.land = 'de'"), /would drop a truncate of db/)
  })

  const configure = (topic: string, configs: object) => api.call('PATCH /topics/:topic/configs', { topic, configs })
  const blamed = (warnings: string[]) => warnings.flatMap(one => /may keep deleted keys, because the query of (\w+)/.exec(one)?.[1] ?? [])
  const inSql = async (table: string) => blamed((await query(`SELECT count(*) FROM ${table}`)).warnings)

  await t.test('the current state of a topic that deletes do not reach has a warning, also below it and after later changes', async () => {
    const inStatus = async (topic: string) => blamed((await caughtUp(api, topic)).warnings)
    await derive('upserts', "SELECT * FROM db WHERE op <> 'd'", { asEvents: true })
    await derive('copied', 'SELECT * FROM upserts')
    assert.deepEqual([await inStatus('upserts'), await inSql('upserts'), await inSql('current.german')], [[], [], []])
    for (const topic of ['upserts', 'copied']) {
      await configure(topic, { 'bayou.current.table': 'true' })
      assert.deepEqual([await inStatus(topic), await inSql(`current.${topic}`)], [['upserts'], ['upserts']], topic)
    }
    // Neither change brings back the deletes that were dropped.
    await configure('upserts', { 'cleanup.policy': 'compact' })
    assert.deepEqual(await inStatus('upserts'), ['upserts'])
    await api.call('PATCH /derived-topics/:topic', { topic: 'upserts', sql: 'SELECT * FROM db' })
    assert.deepEqual(await inStatus('upserts'), ['upserts'])

    await derive('alive', 'SELECT key, land FROM users WHERE value IS NOT NULL')
    await configure('alive', { 'cleanup.policy': 'delete' })
    assert.deepEqual(await inSql('current.alive'), [])

    // A plan of 0.4.0 states nothing about deletes, and makes no tombstones.
    await broker.journal.append(({ topics }) => {
      const { id, derivation } = [...topics.values()].find(({ name }) => name === 'german')
      const { mayDrop, readsStates, rules, ...plan } = JSON.parse(derivation.plan)
      assert.deepEqual([mayDrop, readsStates, rules.deleting], [true, true, [0]])
      return [{ type: 'derivation-set', id, derivation: { ...derivation, revision: 1, plan: JSON.stringify({ ...plan, v: 1 }) } }]
    })
    assert.deepEqual(await inSql('current.german'), ['german'])

    await api.call('POST /topics', { name: 'visits', partitions: 1 })
    await send(api, 'visits', [{ n: 1 }], { key: 'ann' })
    await derive('first', 'SELECT key, n FROM visits WHERE n = 1')
    assert.deepEqual(await inSql('current.first'), [])
    await configure('visits', { 'cleanup.policy': 'compact' })
    assert.deepEqual(await inSql('current.first'), ['first'])
  })

  await t.test('deletes do not reach keys that are computed from fields, but those that are computed from keys', async () => {
    await api.call('POST /topics', { name: 'staff', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await send(api, 'staff', [{ id: 1, tag: { key: 'a' } }, null], { key: 'ann' })
    for (const [name, sql, kept] of [
      ['by_id', 'SELECT id AS key, id FROM staff', 1],
      ['by_member', 'SELECT tag.key AS key, id FROM staff', 1],
      ['by_both', 'SELECT concat(decode(key), id) AS key, id FROM staff', 1],
      ['by_inner', 'SELECT key, id FROM (SELECT id AS key, id FROM staff)', 1],
      ['by_branch', 'SELECT key, id FROM staff UNION ALL SELECT encode(tag.key), id FROM staff', 1],
      ['by_key', "SELECT id, 'a' || decode(p.key) AS key FROM staff p", 0],
    ] as const) {
      if (kept) await assert.rejects(derive(name, sql), /that staff deletes would stay/, sql)
      await derive(name, sql, { asEvents: kept === 1 })
      const { rows, warnings } = await query(`SELECT id FROM current.${name}`)
      assert.deepEqual([rows.length, blamed(warnings).length], [kept, kept], sql)
    }
  })

  await t.test('a filter passes on the deletes of flattened changes, and of a source with a current state', async () => {
    await create(api, 'flattened', [{ land: 'de', __deleted: 'false' }])
    await create(api, 'kept', [{ land: 'de' }], { ...auto, 'bayou.current.table': 'true' })
    for (const source of ['flattened', 'kept']) {
      await derive(
        `of_${source}`,
        `SELECT key, land FROM ${source} WHERE land = 'de'${source === 'kept' ? '' : " AND __deleted = 'false'"}`,
        source === 'kept' ? { skipFiltered: false } : {},
      )
      await send(api, source, [{ land: 'de', __deleted: 'false' }, null], { key: 'ann' })
      assert.deepEqual((await derivedValues(broker, `of_${source}`)).slice(1), ['{"land":"de"}', null])
    }
    await assert.rejects(derive('of_union', "SELECT * FROM db WHERE after.land = 'de' UNION ALL SELECT * FROM german"), /drop a truncate/)
  })

  await t.test('a query that leaves out the mark of flattened deletes is refused', async () => {
    const tried = (items: string) => api.call('POST /derived-topic-trials', { sql: `SELECT ${items} FROM flattened` })
    await assert.rejects(tried('key, land'), /the deletes of flattened would look like other rows/)
    for (const items of ['*', 'key, land, __deleted', 'key, * EXCLUDE (land)']) await tried(items)
  })

  await t.test('a policy that is changed back leaves a warning if an earlier query has read records meanwhile', async () => {
    await derive('flipped', 'SELECT key, id FROM staff WHERE id > 0')
    await changeDerivation(broker.services, broker.services.topics.byName('flipped')!, current => ({
      ...current,
      plan: JSON.stringify({ ...JSON.parse(current.plan), rules: undefined }),
    }))
    await send(api, 'staff', [{ id: 2 }], { key: 'bob' })
    for (const values of [[], [null]]) {
      await caughtUp(api, 'flipped')
      await configure('flipped', { 'cleanup.policy': 'delete' })
      // A pause ends the step that has begun under the former policy.
      for (const verb of ['pause', 'resume'] as const) await api.call(`POST /derived-topics/:topic/${verb}`, { topic: 'flipped' })
      if (values.length > 0) await send(api, 'staff', values, { key: 'bob' })
      await caughtUp(api, 'flipped')
      await configure('flipped', { 'cleanup.policy': 'compact' })
      const { rows, warnings } = await query('SELECT id FROM current.flipped')
      assert.deepEqual([rows, blamed(warnings).length], [[[2]], values.length])
    }
  })

  await t.test('a field op in a plan of 0.4.0 stands for changes only with the operations of Debezium', async () => {
    await create(api, 'sums', [{ op: 'add' }])
    for (const [name, sql, warned] of [
      ['additions', "SELECT op FROM sums WHERE op = 'add'", []],
      ['insertions', "SELECT key, op FROM db WHERE op = 'c'", ['insertions']],
    ] as const) {
      await derive(name, sql, { asEvents: true })
      await broker.journal.append(({ topics }) => {
        const { id, derivation } = [...topics.values()].find(topic => topic.name === name)
        const { mayDrop: _may, readsStates: _reads, droppedDeletes: _dropped, rules: _rules, ...plan } = JSON.parse(derivation.plan)
        return [{ type: 'derivation-set', id, derivation: { ...derivation, revision: 1, plan: JSON.stringify({ ...plan, v: 1 }) } }]
      })
      assert.deepEqual(await inSql(`current.${name}`), warned)
    }
  })

  await t.test('fields come from the newest records of all partitions, and from a registered schema', async () => {
    await create(api, 'many', [{ id: 0 }], {}, 10)
    for (let partition = 0; partition < 10; partition++)
      await send(api, 'many', [...Array.from({ length: 300 }, () => ({ id: 1, text: 'x'.repeat(1000) })), { [`f${partition}`]: 1 }], {
        partition,
      })
    await api.call('POST /derived-topic-trials', { sql: 'SELECT f0, f9 FROM many' })
    await api.call('POST /topics', { name: 'large', partitions: 1 })
    const text = 'x'.repeat(900_000)
    for (let n = 0; n < 12; n++) await send(api, 'large', [n < 11 ? { text } : { text, newest: 1 }])
    await api.call('POST /derived-topic-trials', { sql: 'SELECT newest FROM large' })

    await api.call('POST /topics', { name: 'empty', partitions: 1 })
    const schema = JSON.stringify({ type: 'record', name: 'P', fields: [{ name: 'id', type: 'long' }] })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ schema }) }
    const { id } = await (await fetch(`${urlOf(broker)}/subjects/empty-value/versions`, request)).json()
    await derive('early', 'SELECT id, id + 1 AS next FROM empty')
    await send(api, 'empty', [Buffer.from([0, 0, 0, 0, id, 14])])
    assert.deepEqual(await derivedValues(broker, 'early'), ['{"id":7,"next":8}'])
  })

  await t.test('a chain that is set up before its data has the rows and types of one that is set up after them', async () => {
    const order = {
      id: 1,
      paid: true,
      price: 1.5,
      rate: 0.5,
      ms: 1e12,
      day: '2024-01-02',
      seen: '2024-08-23T22:52:13-04:00',
      timestamp: 7,
      'first name': 'Ann',
      user: { 'last name': 'Lee', tags: ['a'], born: '2000-01-01' },
      items: [{ n: 2 }],
      email: 'a@b',
    }
    await create(api, 'orders', [order], { ...auto, 'bayou.value.json.hints': 'price:decimal(9,2),ms:epoch-millis' })
    const computed = `id * 1.1 AS more, day::VARCHAR AS text, seen::TIMESTAMP AS local, encode(first_name) AS b, MAP {'k': id} AS m,
      {'ids': [id], 'at': seen} AS s, rate::FLOAT AS f, to_days(id::INTEGER) AS span, NULL AS hidden, [] AS nothing, NULL AS headers`
    await derive('parent', `SELECT * EXCLUDE (email), ${computed} FROM orders`, { from: 'latest' })
    const chain = async (when: string) => {
      const used = `price + price AS sum, year(ms) AS year, day + 1 AS next, hour(local) AS hour, octet_length(b) AS bytes, m['k'] AS k,
        user.last_name || text AS label, items[1].n + value_timestamp AS n, s.ids[1] AS one`
      const made = [
        await derive(`star_${when}`, 'SELECT * EXCLUDE (paid) FROM parent'),
        await derive(`used_${when}`, `SELECT ${used} FROM star_${when}`),
      ]
      return made.map(({ columns, configs }) => ({ columns, configs }))
    }
    const before = await chain('before')
    await assert.rejects(api.call('POST /derived-topic-trials', { sql: 'SELECT email FROM parent' }), /"email" not found/)
    await send(api, 'orders', [{ ...order, phone: '1' }])
    for (const topic of ['parent', 'star_before']) await caughtUp(api, topic)
    assert.deepEqual(before, await chain('after'))
    for (const topic of ['star', 'used']) {
      const rows = await derivedValues(broker, `${topic}_after`)
      assert.equal(rows.length, 1)
      assert.deepEqual(await derivedValues(broker, `${topic}_before`), rows)
    }
  })

  await t.test('an empty derived topic has the types that its casts declare, and no fields if only rows can tell a type', async () => {
    await api.call('POST /topics', { name: 'unused', partitions: 1 })
    const tried = (sql: string) => api.call('POST /derived-topic-trials', { sql })
    await derive('cast', 'SELECT amount::DECIMAL(9,2) AS amount FROM unused')
    assert.deepEqual((await tried('SELECT amount FROM "cast"')).columns, [{ name: 'amount', type: 'DECIMAL(9,2)' }])
    for (const [name, item] of Object.entries({ json: 'extra::JSON AS extra', copy: 'amount AS text', wide: 'hash(amount) AS id' })) {
      await derive(`with_${name}`, `SELECT amount::DOUBLE AS d, ${item} FROM unused`)
      await assert.rejects(tried(`SELECT d FROM with_${name}`), /"d" not found/)
    }
  })

  await t.test('an empty derived topic has no fields if it copies one without the hint that gave it its type', async () => {
    await create(api, 'clicks', [{ at: { ms: 1e12 } }], { 'bayou.value.json.hints': 'at.ms:epoch-millis' })
    await derive('united', 'SELECT key, "at" AS seen FROM clicks UNION ALL SELECT key, NULL FROM staff', { from: 'latest' })
    const tried = () => api.call('POST /derived-topic-trials', { sql: 'SELECT key, seen.ms FROM united' })
    await assert.rejects(tried(), /"seen" not found/)
    await send(api, 'clicks', [{ at: { ms: 1e12 } }])
    await caughtUp(api, 'united')
    assert.deepEqual((await tried()).columns[1], { name: 'ms', type: 'BIGINT' })
  })

  await t.test('a declared name is explained, and a refused alter changes no hint', async () => {
    await create(api, 'prices', [{ n: 1 }])
    const sql = 'SELECT n FROM prices'
    await assert.rejects(derive('declared', sql), /declared: it is in topic.declarations/)
    await api.call('DELETE /topics/:topic', { topic: 'declared' })
    await derive('declared', sql)
    const cycle = { topic: 'declared', sql: 'SELECT n::DECIMAL(9,2) AS price FROM declared' }
    await assert.rejects(api.call('PATCH /derived-topics/:topic', cycle), /cannot have a cycle/)
    const { configs } = await api.call('PATCH /derived-topics/:topic', { topic: 'declared', onError: 'stop' })
    assert.equal(configs['bayou.value.json.hints'], undefined)
  })

  await t.test('SQL warns of rows that another program has appended, until the topic is detached', async () => {
    await create(api, 'plain', [{ n: 1 }])
    await derive('appended', 'SELECT * FROM plain', { configs: { 'bayou.value.format': 'bytes' } })
    const count = () => query('SELECT count(*) FROM appended')
    assert.deepEqual((await count()).warnings, [])
    const { snapshot } = await loadTable(store, realEnv.clock, 'topics/appended', new InlineCheckpointEngine())
    const bytes = await store.get(`topics/appended/${[...snapshot.allFiles()][0].key}`)
    await store.put('topics/appended/copy.parquet', [bytes])
    const adds = [{ path: 'copy.parquet', size: bytes.length, partitionValues: {}, modificationTime: 0, dataChange: true }]
    const commit = encodeCommit({ commitInfo: { operation: 'WRITE', operationParameters: { mode: 'Append' } }, adds })
    for (let version = snapshot.version + 1; ; version++)
      if ((await store.putIfAbsent(deltaCommitKey('topics/appended', version), [commit])).kind === 'created') break
    await send(api, 'plain', [{ n: 2 }])
    await caughtUp(api, 'appended')
    const { rows, warnings } = await count()
    assert.deepEqual(rows, [[3]])
    assert.match(warnings.join(), /Another program has appended rows to the derived topic appended/)
    await api.call('DELETE /derived-topics/:topic', { topic: 'appended' })
    // `consumed` reads twice and compares, so the record must not arrive while it runs.
    const client = await TopicClient.connect(broker)
    await eventually('the record', async () => (await client.consumeCommitted('appended', 0)).records.length === 3).finally(() =>
      client.close(),
    )
    assert.equal((await consumed(broker, 'appended')).length, 3)
    assert.deepEqual((await count()).warnings, [])
  })

  await t.test('the status names what a star has left out, and a field that has the name of a part of the record', async () => {
    await create(api, 'people', [{ id: 1, email: 'a' }])
    await derive('public', 'SELECT * EXCLUDE (email) FROM people WHERE timestamp IS NOT NULL')
    await send(api, 'people', [{ id: 2, email: 'b', phone: '1' }])
    const { warnings } = await statusWhen(api, 'public', status => status.warnings.length > 0)
    assert.match(warnings.join(), /in 1 of the records of people: phone\./)
    await send(api, 'people', [{ id: 3, timestamp: 5 }])
    await stopped(api, 'public', /offset 2 .*timestamp/)
  })

  await t.test('the warning of a star lasts as long as its rows', async () => {
    const said = async () => (await caughtUp(api, 'lasting')).warnings.join()
    await create(api, 'members', [{ id: 1, email: 'a' }])
    await derive('lasting', 'SELECT * EXCLUDE (email) FROM members')
    assert.equal(await said(), '')
    await send(api, 'members', [{ id: 2, phone: '1' }, { id: 3 }, { id: 4, fax: '2' }])
    const warning = await said()
    assert.match(warning, /in 2 of the records of members: phone, fax\./)
    await api.call('POST /derived-topics/:topic/pause', { topic: 'lasting' })
    await statusWhen(api, 'lasting', ({ state, warnings }) => state === 'paused' && warnings.join() === warning)
    await api.call('POST /derived-topics/:topic/resume', { topic: 'lasting' })
    await api.call('PATCH /derived-topics/:topic', { topic: 'lasting', sql: 'SELECT * EXCLUDE (email) FROM members' })
    await send(api, 'members', [{ id: 5, phone: '3' }])
    assert.match(await said(), /^The rows of 2 of the records of members lack fields that the star of an earlier query has left out\.$/)
    await api.call('PATCH /topics/:topic/configs', { topic: 'lasting', configs: { 'retention.ms': '1' } })
    await statusWhen(api, 'lasting', ({ warnings }) => warnings.length === 0)
  })
})
