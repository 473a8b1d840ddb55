/** `bayou erase` against real brokers. It takes minutes of waiting: an erasure waits for its table to settle. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { appIds } from '../../storage/current/table-format.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Erasure } from '../../src/contract/erasures.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { kafkaOf } from '../backup/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { eventually, freshStore, patiently, removeStore, startTestBroker } from '../support/broker.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { objectsWith } from './search.ts'
import { draw } from '../support/seeds.ts'

/** The lowest of all names, so that statistics have it. */
const secret = 'a-secret@example.org'
/** The credentials of S3, if the stores are there. */
const variables = process.env as Record<string, string>

/** Only a broker that `isKilled` has a process of its own, and can `restart`. */
async function world(t: TestContext, { url, isKilled = false }: { url?: string; isKilled?: boolean } = {}) {
  // A deletion of rows that loses to another commit is repeated at this check.
  const args = ['--num-partitions=4', '--log-retention-check-interval-ms', '10000', '--sql-timeout-ms', '150000', '--sql-queries-max', '4']
  const brokers = [await (isKilled ? startTestBroker : startEmbeddedBroker)(url === undefined ? { args } : { store: url, args })]
  const store = await openStore(brokers[0]!.store, realEnv)
  t.after(async () => {
    await brokers.at(-1)!.stop()
    await store.close()
    await removeStore(brokers[0]!.store)
  })
  const env = { BAYOU_URL: brokers[0]!.http }
  const restart = async () => {
    await brokers.at(-1)!.kill()
    brokers.push(await startTestBroker({ store: brokers[0]!.store, args }))
    env.BAYOU_URL = brokers.at(-1)!.http
  }
  let count = 0
  const produce = (topic: string, ...users: string[]) =>
    output(env, ['produce', topic, '-K', '|'], { input: users.map(user => `${user}|{"user":"${user}","n":${count++}}\n`).join('') })
  const records = async (topic: string) => (await output(env, `consume ${topic} --from earliest --until-end --json`)).split('\n').sort()
  const json = async <T = Erasure>(...args: string[]) => JSON.parse(await output(env, [...args, '--json'])) as T
  const load = async (namespace: string, topic: string) => {
    const response = await fetch(`${env.BAYOU_URL}/iceberg/v1/namespaces/${namespace}/tables/${topic}`)
    assert.equal(response.status, 200, await response.clone().text())
    return ((await response.json()) as { metadata: { snapshots: { 'manifest-list': string }[] } }).metadata
  }
  const sql = async (text: string) => (await json<{ rows: unknown[][] }>('sql', text)).rows
  /** Resolves when the current-state table has all records, and Iceberg metadata. The catalog alone waits only 15 s for that. */
  const upserted = async (topic: string) => {
    await sql(`SELECT count(*) FROM topics.${topic}`)
    const txnsOf = async (folder: string) =>
      (await loadTable(store, realEnv.clock, `${folder}/${topic}`, new InlineCheckpointEngine())).snapshot.txns
    const ends = [...(await txnsOf('topics'))].reduce((sum, [appId, end]) => sum + (/^bayou\/[\w-]{22}\/\d+$/.test(appId) ? end : 0), 0)
    const isUpserted = async () =>
      (await store.list(`current/${topic}/_delta_log/`)).length > 0 && (await txnsOf('current')).get(appIds.ends) === ends
    await patiently('an upsert', isUpserted, 120_000)
    await load('current', topic)
  }
  const trim = async (topic: string) => {
    const admin = kafkaOf(brokers.at(-1)!.address).admin()
    await admin.connect()
    await admin.fetchTopicOffsets(topic)
    await admin.deleteTopicRecords({ topic, partitions: [0, 1, 2, 3].map(partition => ({ partition, offset: '-1' })) })
    await admin.disconnect()
  }
  return { brokers, store, env, restart, produce, records, json, load, sql, upserted, trim }
}

describe('erasure', { concurrency: true }, () => {
  test('records leave all objects, in all formats, although the broker is killed', async t => {
    const { brokers, store, env, restart, produce, records, json, load } = await world(t, { isKilled: true })
    const cases = [
      { topic: 'bytes-key', config: 'bayou.value.format=bytes', by: ['--key', secret] },
      { topic: 'bytes-where', config: 'bayou.shard.partitions=2', by: ['--where', `"user" = '${secret}' -- a comment`] },
      { topic: 'json', config: 'bayou.value.format=json', by: ['--where', `"user" LIKE 'a-secret%'`] },
      { topic: 'auto', config: 'bayou.value.format=auto', by: ['--key-base64', Buffer.from(secret).toString('base64'), '--key', 'none'] },
    ]
    const expected = new Map<string, string[]>()
    for (const { topic, config } of cases) {
      await output(env, `topics create ${topic} -c ${config} -c retention.ms=-1`)
      await produce(topic, 'bob', secret, 'carol', secret)
      await load('topics', topic)
      // Releases up to 0.10.0 also published metadata in a second folder.
      for (const { key } of await store.list(`topics/${topic}/_iceberg/`))
        await store.put(key.replace('/_iceberg/', '/_iceberg_current/'), [(await store.get(key))!])
      await produce(topic, 'dave', 'erin', secret)
      expected.set(topic, await records(topic))
    }
    await store.put('quarantine/lanes/0/1/00000000000000000007', [Buffer.from(secret)])
    const unfinished = isAbsolute(store.url) ? join(store.url, '.tmp', 'of-a-killed-broker') : null
    if (unfinished !== null) writeFileSync(unfinished, secret)
    const before = (await objectsWith(store, secret)).join('\n')
    for (const kind of [/^lanes\//m, /bytes-key\/data\//, /json\/_delta_log\//, /auto\/_iceberg\//, /auto\/_iceberg_current\//])
      assert.match(before, kind)

    const preview = await bayou(env, ['erase', 'json', '--key', secret])
    assert.match(preview.out, /^3 records of json match[^]*1 damaged object/)
    assert.deepEqual([preview.code, /nothing was erased/.test(preview.error)], [2, true])
    await fails(bayou(env, ['erase', 'json', '--key', secret], { isTerminal: true, input: 'n\n' }), 1, /nothing was changed/)
    assert.deepEqual(await json('erase', 'json', '--list'), { erasures: [] })

    const ids = await Promise.all(cases.map(async ({ topic, by }) => (await json('erase', topic, ...by, '--yes')).id))
    const killMs = Math.floor(draw() * 1500)
    t.diagnostic(`killed after ${killMs} ms`)
    await sleep(killMs)
    await restart()
    for (const [at, { topic }] of cases.entries()) {
      await patiently('the rows to leave', async () => (await json('erase', topic, '--receipt', ids[at]!)).step !== 'rows')
      const others = expected.get(topic)!.filter(line => !line.includes(secret))
      assert.deepEqual(await records(topic), others)
      await load('topics', topic)
    }
    for (const [at, { topic }] of cases.entries()) {
      const receipt = await json('erase', topic, '--receipt', ids[at]!, '--wait')
      assert.deepEqual([receipt.step, receipt.records], ['done', 3])
    }
    assert.deepEqual(await objectsWith(store, 'a-secret'), [])
    assert.ok(unfinished === null || !existsSync(unfinished))
    const lines = brokers.flatMap(({ log }) => log.map(line => JSON.stringify(line)))
    assert.doesNotMatch(lines.join(), /a-secret/)
    // An erasure ends the Iceberg history of its table, and the catalog warns of that.
    assert.doesNotMatch(lines.filter(line => !line.includes('Iceberg history')).join(), /"level":"(warn|error)".*erasure/)
    assert.match(await output(env, `erase auto --receipt ${ids[3]}`), /Records\W+3[^]*Last byte gone[^]*replicas of the store/)

    await restart()
    for (const { topic } of cases) {
      assert.deepEqual(
        await records(topic),
        expected.get(topic)!.filter(line => !line.includes(secret)),
      )
      await produce(topic, 'frank')
      assert.match(await output(env, ['sql', `SELECT count(*) FROM "${topic}"`]), /\b5\b/)
      for (const { 'manifest-list': url } of (await load('topics', topic)).snapshots)
        assert.notEqual(await store.head(url.slice(url.indexOf('topics/'))), null)
    }
  })

  test('rows leave the current-state table, also those whose records are gone', async t => {
    const { brokers, store, env, restart, produce, json, load, sql, upserted, trim } = await world(t, { isKilled: true })
    const kept = '-c bayou.current.table=true --partitions 4'
    const change = (op: string, lsn: number, id: string, email: string | null) =>
      `{"id":"${id}"}|${JSON.stringify({ before: null, after: email && { id, email }, source: { connector: 'postgresql', lsn }, op })}\n`
    const cases = [
      { topic: 'keyed', config: 'bayou.value.format=bytes', by: ['--key', secret] },
      { topic: 'bytes', config: 'bayou.shard.partitions=2', by: ['--where', `"user" = '${secret}'`] },
      { topic: 'auto', config: 'bayou.value.format=auto', by: ['--where', `auto."user" = '${secret}'`] },
      { topic: 'stale', config: 'bayou.value.format=json', by: ['--key', secret] },
    ]
    for (const { topic, config } of cases) {
      await output(env, `topics create ${topic} -c ${config} ${kept}`)
      for (const users of [
        ['bob', secret],
        [secret, 'carol'],
      ])
        await produce(topic, ...users).then(() => upserted(topic))
      await trim(topic)
      assert.deepEqual(await sql(`SELECT count(*) FROM current.${topic}`), [[3]])
    }
    await output(env, 'topics alter stale -c bayou.current.table=false')
    await produce('auto', secret, 'bob')
    await output(env, `topics create db -c bayou.value.format=auto ${kept}`)
    const changes = [change('c', 1, 'a-secret-1', secret), change('c', 2, 'bob', 'bob@example.org'), change('c', 3, 'a-secret-2', secret)]
    for (const input of [changes.join(''), change('d', 4, 'a-secret-2', null), change('c', 5, 'a-secret-3', 'other@example.org')])
      await output(env, 'produce db -K |', { input }).then(() => upserted('db'))
    await trim('db')
    for (const topic of [...cases.map(one => one.topic), 'db'])
      await patiently(
        'the records to leave',
        async () => (await sql(`SELECT count(*) FROM topics.${topic}`))[0]![0] === (topic === 'auto' ? 2 : 0),
      )
    const before = (await objectsWith(store, 'a-secret')).join('\n')
    for (const kind of ['data/', '_delta_log/', '_iceberg/', '_bayou_notes/']) assert.match(before, new RegExp(`^current/db/${kind}`, 'm'))

    const preview = (where: string) => json<{ records: number; warnings: string[] }>('erase', 'db', '--where', where, '--dry-run')
    assert.deepEqual(await preview(`after.email = '${secret}'`).then(({ records, warnings }) => [records, warnings]), [1, []])
    const blind = await preview('key IS NULL OR op IS NULL OR source.lsn = 1')
    assert.equal(blind.records, 0)
    assert.match(blind.warnings.join(), /3 rows whose records are no longer in db. The condition cannot read key, source, op/)
    const orders = [
      ...cases,
      { topic: 'db', by: ['--where', `after.email = '${secret}' OR op = 'x'`] },
      { topic: 'db', by: ['--key', '{"id":"a-secret-3"}'] },
    ]
    const begun = await Promise.all(orders.map(({ topic, by }) => json('erase', topic, ...by, '--yes')))
    await sleep(draw() * 3000)
    await restart()
    for (const { topic, id } of begun) assert.ok((await json('erase', topic, '--receipt', id, '--wait')).records > 0, topic)
    assert.deepEqual(await objectsWith(store, 'a-secret'), [])

    await output(env, 'topics alter stale -c bayou.current.table=true')
    for (const { topic } of cases) {
      await produce(topic, 'dave').then(() => upserted(topic))
      for (const { 'manifest-list': url } of (await load('current', topic)).snapshots)
        assert.notEqual(await store.head(url.slice(url.lastIndexOf('current/'))), null)
      assert.deepEqual(await sql(`SELECT "user" FROM current.${topic} ORDER BY 1`), [['bob'], ['carol'], ['dave']])
    }
    await output(env, 'produce db -K |', { input: change('u', 6, 'bob', 'robert@example.org') }).then(() => upserted('db'))
    assert.deepEqual(await sql('FROM current.db'), [['bob', 'robert@example.org']])
    assert.doesNotMatch(JSON.stringify(brokers.at(-1)!.log), /a-secret|"level":"(warn|error)"[^}]*(erasure|current-state)/)
  })

  test('a restore repeats the erasures that its backup lacks, before it serves their topics', async t => {
    const original = await world(t)
    const { env, produce, records, json } = original
    const [source, target, copy, blind] = [original.brokers[0]!.store, await freshStore(), await freshStore(), await freshStore()]
    t.after(() => Promise.all([target, blind].map(removeStore)))
    const backup = async <T>(line: string) => JSON.parse(await output(variables, `backup ${line} --json`)) as T
    for (const topic of ['orders', 'gone']) {
      await output(env, `topics create ${topic} -c bayou.current.table=true -c bayou.shard.partitions=2 --partitions 4`)
      await produce(topic, 'bob', secret)
      await original.upserted(topic)
      await produce(topic, secret, 'carol')
    }
    const others = (await records('orders')).filter(line => !line.includes(secret))
    await output(env, 'topics delete gone')
    const { id } = await backup<{ id: string }>(`create ${target} --store ${source}`)
    await output(env, 'topics undelete gone')
    await produce('orders', secret, secret)
    const first = await json('erase', 'gone', '--key', secret, '--yes')
    await output(env, 'topics delete gone')
    await backup(`create ${target} --store ${source}`)
    await json('erase', 'orders', '--key', secret, '--yes')

    type Restored = { erasures: { topic: string; id: string; records: number }[]; erasuresKnownUntilMs: number | null }
    const counts = ({ erasures }: Restored) => Object.fromEntries(erasures.map(one => [one.topic, one.records]))
    const said = await output(variables, `backup restore ${target} --store ${blind} --id ${id}`)
    for (const topic of ['gone', 'orders']) assert.match(said, new RegExp(`2 records of ${topic}`))
    const whole = await backup<Restored>(`restore ${target} --store ${copy} --id ${id} --erasures-from ${source}`)
    assert.deepEqual([counts(whole), whole.erasuresKnownUntilMs], [{ gone: 2, orders: 2 }, null])
    const single = await backup<Restored>(`restore ${target} --store ${source} --id ${id} --topic orders --as earlier`)
    assert.deepEqual(counts(single), { earlier: 2 })
    assert.deepEqual(
      await records('earlier'),
      others.map(line => line.replace('orders', 'earlier')),
    )

    const restored = await world(t, { url: copy })
    // A query waits only for a while. After that it is refused, and never answered with erased rows.
    const firstAnswer = async () => {
      const { code, out, error } = await bayou(restored.env, ['sql', 'SELECT "user" FROM current.orders ORDER BY 1', '--json'])
      if (code !== 0) assert.match(error + out, /not served until its erased records have left/)
      return code === 0 && JSON.parse(out).rows
    }
    // So does a consumer, which asks again like any client.
    const firstRecords = async () => {
      const { code, out, error } = await bayou(restored.env, 'consume orders --from earliest --until-end --json')
      if (code !== 0) assert.match(error + out, /^[^\n]*timed out waiting for the leader to return records[^\n]*\s*$/)
      return code === 0 && out.split('\n').sort()
    }
    const early = await Promise.all([eventually('the records', firstRecords, 300_000), eventually('an answer', firstAnswer, 300_000)])
    assert.deepEqual(early, [others, [['bob'], ['carol']]])
    // They get the offsets that were erased after the backup.
    await restored.produce('orders', ...Array.from({ length: 20 }, (_, n) => `new-${n}`))
    for (const { topic, id: erasure } of whole.erasures) await restored.json('erase', topic, '--receipt', erasure, '--wait')
    assert.deepEqual(await objectsWith(restored.store, 'a-secret'), [])
    assert.deepEqual(await restored.sql('SELECT count(*) FROM orders'), [[22]])
    await output(restored.env, 'topics undelete gone')
    assert.deepEqual(await restored.sql('SELECT "user" FROM gone ORDER BY 1'), [['bob'], ['carol']])

    assert.match((await json('erase', 'gone', '--receipt', first.id, '--wait')).notReached.join(), /Backups in .*: 2/)
    for (const topic of ['orders', 'earlier'])
      await json('erase', topic, '--receipt', (await json<{ erasures: Erasure[] }>('erase', topic, '--list')).erasures[0]!.id, '--wait')
    assert.deepEqual(await objectsWith(original.store, 'a-secret'), [])
    await output(env, 'topics purge gone --yes')
    assert.equal((await json('erase', 'gone', '--receipt', first.id)).step, 'done')
    await sleep(1000)
    await backup(`create ${target} --store ${source}`)
    assert.deepEqual(counts(await backup<Restored>(`restore ${target} --store ${source} --topic orders --as latest`)), {})
  })

  test('what another program has deleted leaves too, and it still reads the table', { skip: noDeltaReaders }, async t => {
    const { brokers, store, env, produce, records, json } = await world(t)
    const python = async (code: string) => {
      const program = `import os, sys\nos.environ['AWS_ALLOW_HTTP'] = 'true'\nfrom deltalake import DeltaTable\npath = sys.argv[1]\n${code}\nsys.stdout.flush()\nos._exit(0)`
      return (await promisify(execFile)(process.env['BAYOU_PYTHON']!, ['-c', program, `${brokers[0]!.store}/topics/orders`])).stdout
    }
    await output(env, 'topics create orders -c bayou.value.format=json')
    await produce('orders', 'bob', secret, 'carol', secret)
    await output(env, ['sql', 'FROM orders'])
    await python(`DeltaTable(path).alter.set_table_properties({'delta.enableChangeDataFeed': 'true'})
DeltaTable(path).delete("n = 1 AND \\"user\\" = '${secret}'")
DeltaTable(path).create_checkpoint()`)
    assert.match((await objectsWith(store, secret)).join(), /_delta_log\/\d+\.checkpoint/)
    const others = (await records('orders')).filter(line => !line.includes(secret))
    assert.equal((await json('erase', 'orders', '--key', secret, '--yes', '--wait')).records, 1)
    assert.deepEqual(await objectsWith(store, 'a-secret'), [])
    assert.deepEqual(await store.list('topics/orders/_change_data/'), [])
    assert.deepEqual(await records('orders'), others)
    const read = `print(sorted(DeltaTable(path).to_pyarrow_table()['n'].to_pylist()))`
    assert.equal(await python(read), '[0, 2]\n')
  })

  test('what cannot be erased is refused, and nothing begins', async t => {
    const { env, produce, json } = await world(t)
    await produce('orders', 'bob', secret)
    await fails(bayou(env, 'erase orders --yes'), 2, /pass exactly one of/)
    await fails(bayou(env, 'erase orders --key a --where true --yes'), 2, /pass exactly one of/)
    await fails(bayou(env, 'erase missing --key a --yes'), 1, /does not exist/)
    await fails(bayou(env, 'erase orders --receipt unknown'), 1, /erasure \S+ not found/)
    for (const where of ['false) OR (true', 'no_such_field = 1', 'true; SELECT 1', 'false UNION SELECT 1'])
      assert.notEqual((await bayou(env, ['erase', 'orders', '--where', where, '--yes'])).code, 0, where)
    assert.equal((await json<{ records: number }>('erase', 'orders', '--where', 'n > 5', '--dry-run')).records, 0)
    assert.deepEqual(await json('erase', 'orders', '--list'), { erasures: [] })
    await output(env, 'topics delete orders')
    await fails(bayou(env, 'erase orders --key a --yes'), 1, /records are kept/)
  })
})
