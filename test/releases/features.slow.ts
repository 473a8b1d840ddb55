/**
 * What a release stored for `auto`, current-state tables, erasures, kept topics, links and derived topics opens whole after a kill, and its backups can be
 * restored. The commands are the release's own, also against the new broker. Most of the time passes while erasures wait for their tables.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { httpClient } from '../../src/http/api/contract/http-client.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { bayou, output } from '../cli/support.ts'
import { awaitsNewerRelease } from '../derive/support.ts'
import { objectsWith } from '../erase/search.ts'
import { startBayou } from '../link/start-bayou.ts'
import { Target } from '../link/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import { lastRelease, programOf, testedReleases } from './releases.ts'
import type { Release } from './releases.ts'

/** For all waits of a test together. The runner ends a test after 20 minutes, and does not say what it waited for. */
const PATIENCE_MS = 1_100_000
const args = ['--offsets-topic-num-partitions=2', '--table-flush-interval-ms=200', '--sql-timeout-ms=150000']
const auto = { 'bayou.value.format': 'auto' }
const secret = 'a-secret@example.org'
const payment = (name: string, amount: number, more = {}) => ({ key: name, value: JSON.stringify({ name, amount, ...more }) })

/** Brokers, stores and a Delta reader that end with the test. */
function worldOf(t: TestContext, release: Release) {
  const untilMs = performance.now() + PATIENCE_MS
  const warnings: (() => unknown[])[] = []
  const ends: (() => Promise<unknown>)[] = []
  t.after(async () => {
    for (const end of ends.toReversed()) await end()
  })
  /** `eventually` for a long wait, with a question each second. It also gives up on a question without an answer. */
  const slowly = async <T>(what: string, check: () => Promise<T>, found = (): unknown => undefined): Promise<NonNullable<T>> => {
    const leftMs = () => Math.max(0, untilMs - performance.now())
    const ask = () => realEnv.clock.sleep(1000).then(() => withTimeout(realEnv.clock, leftMs(), check()))
    return await eventually(what, ask, leftMs()).catch((error: Error) =>
      assert.fail(`${error.message}: ${JSON.stringify({ found: found(), warnings: warnings.flatMap(of => of()).slice(-10) })}`),
    )
  }
  let reader: DeltaReader | undefined
  /** Waits until both Delta readers find these rows of `name` and `amount` in a table. */
  const expectTable = async (table: string, rows: readonly unknown[]): Promise<void> => {
    if (reader === undefined) ends.push(() => reader!.close())
    reader ??= new DeltaReader()
    for (const engine of engines) {
      let found: unknown = 'no answer'
      const isThere = async () => {
        found = await reader!.query(engine, table, 'SELECT name, amount FROM {} ORDER BY 1, 2').catch(String)
        return JSON.stringify(found) === JSON.stringify(rows)
      }
      await slowly(`${JSON.stringify(rows)} in ${table} with ${engine}`, isThere, () => found)
    }
  }
  const newStore = async (): Promise<string> => {
    const store = await freshStore()
    ends.push(() => removeStore(store))
    return store
  }
  const serve = async (store: string, age: 'old' | 'new') => {
    const broker = await startTestBroker({ store, args, ...(age === 'old' && { program: programOf(release) }) })
    const side = new Target(broker.address, broker.http)
    const api = httpClient({ url: broker.http })
    let killed: Promise<void> | undefined
    const kill = () => (killed ??= side.close().then(() => broker.kill()))
    const errors = () => broker.log.filter(({ level }) => level === 'error')
    warnings.push(() => broker.log.filter(({ level }) => level === 'warn'))
    ends.push(kill, async () => errors().forEach(line => t.diagnostic(`the ${age} broker: ${JSON.stringify(line)}`)))
    return {
      side,
      api,
      kill,
      http: broker.http,
      sql: async (sql: string) => (await api.call('POST /sql', { sql })).rows,
      errors,
      receipt: (topic: string, id: string) => {
        const ended = () => api.call('GET /topics/:topic/erasures/:id', { topic, id }).then(one => one.step === 'done' && one)
        return slowly('the receipt', ended)
      },
    }
  }
  const oldCommand = async (line: string, url = ''): Promise<string> => {
    const env = { ...process.env, ...(url !== '' && { BAYOU_URL: url }) }
    return (await promisify(execFile)(process.execPath, [programOf(release), ...line.split(' ')], { env })).stdout
  }
  return { newStore, serve, oldCommand, slowly, expectTable }
}

async function objectsWithSecret(url: string): Promise<string[]> {
  const store = await openStore(url, realEnv)
  const keys = await objectsWith(store, secret)
  await store.close()
  return keys
}

for (const release of testedReleases.filter(({ format }) => format >= 4)) {
  describe(`the features of ${release.commit}`, { concurrency: true, skip: noDeltaReaders }, () => {
    test('its store opens whole, and its backup is restored', async t => {
      const { newStore, serve, oldCommand, expectTable } = worldOf(t, release)
      const [store, target, copy] = [await newStore(), await newStore(), await newStore()]
      const old = await serve(store, 'old')
      const [, source] = await startBayou(t, 1)

      await old.side.create('payments', 1, auto)
      await old.side.send('payments', payment('ann', 1), payment(secret, 2), payment('bob', 4))
      await old.side.create('accounts', 1, { ...auto, 'bayou.current.table': 'true' })
      await old.side.send('accounts', payment('ann', 1), payment('bob', 2), payment('eve', 3), payment('ann', 4))
      await old.side.send('accounts', { key: 'eve', value: null })
      const accounts = [
        ['ann', 4],
        ['bob', 2],
      ]
      await expectTable(`${store}/current/accounts`, accounts)
      await old.side.create('gone')
      await old.side.send('gone', 'a', 'b')
      await old.side.commit('billing', 'gone', 1)
      await old.side.admin.deleteTopics({ topics: ['gone'] })
      await source.create('mirrored')
      await source.send('mirrored', 'one', 'two')
      await oldCommand(`link create east --bootstrap ${source.address} --topics mirrored`, old.http)
      await old.side.caughtUp(source, 'mirrored')
      const { id } = await old.api.call('POST /topics/:topic/erasures', { topic: 'payments', keys: [secret] })
      const receipt = await old.receipt('payments', id)
      await old.side.send('payments', payment('cay', 8, { note: 'a new column' }))
      const records = await old.side.read('payments')
      assert.equal(records.map(({ offset, key }) => `${offset} ${key}`).join(), '0 ann,2 bob,3 cay')
      const backup = JSON.parse(await oldCommand(`backup create ${target} --store ${store} --json`)) as { id: string }
      await old.kill()
      const findings = await examineStore(store, realEnv, () => undefined, { files: 'verify' })
      assert.deepEqual(
        findings.filter(({ id, severity }) => /^(table|lane)\./.test(id) && severity !== 'ok'),
        [],
      )

      /** All that the backup has, too. Then each topic goes on. */
      const expectWhole = async ({ side, sql, http, errors }: typeof old, url: string): Promise<void> => {
        assert.deepEqual(await side.read('payments'), records)
        assert.deepEqual(await sql('SELECT name, amount FROM current.accounts ORDER BY 1'), accounts)
        assert.deepEqual((await side.values('mirrored')).slice(0, 2), ['one', 'two'])
        assert.ok(!(await side.admin.listTopics()).includes('gone'))
        await oldCommand('topics undelete gone', http)
        assert.deepEqual([await side.values('gone'), await side.committed('billing', 'gone')], [['a', 'b'], 1])

        await side.send('payments', payment('dan', 16))
        await side.send('accounts', payment('bob', 5))
        assert.deepEqual(await sql('SELECT sum(amount)::INTEGER, max(note) FROM payments'), [[29, 'a new column']])
        await expectTable(`${url}/topics/payments`, Object.entries({ ann: 1, bob: 4, cay: 8, dan: 16 }))
        await expectTable(`${url}/current/accounts`, Object.entries({ ann: 4, bob: 5 }))
        assert.deepEqual(await objectsWithSecret(url), [])
        assert.deepEqual(errors(), [])
      }

      await output({}, `backup verify ${target}`)
      await output({}, `backup restore ${target} --store ${copy} --id ${backup.id}`)
      const restored = await serve(copy, 'new')
      await expectWhole(restored, copy)
      await restored.kill()

      const now = await serve(store, 'new')
      await expectWhole(now, store)
      const { records: erased, requestedAt, endedAt } = await now.receipt('payments', id)
      assert.deepEqual([erased, requestedAt, endedAt], [1, receipt.requestedAt, receipt.endedAt])
      await source.send('mirrored', 'three')
      assert.equal((await now.side.equals(source, 'mirrored')).length, 3)
      await oldCommand('link promote east mirrored', now.http)
      assert.equal(await now.side.send('mirrored', 'four'), 3)
      assert.equal((await source.values('mirrored')).length, 3)

      // A new backup shares the target with the old one.
      await output({}, `backup create ${target} --store ${store}`)
      await output({}, `backup verify ${target}`)
      await output({}, `backup restore ${target} --store ${store} --id ${backup.id} --topic payments --as earlier`)
      await output({}, `backup restore ${target} --store ${store} --topic payments --as later`)
      assert.deepEqual(await now.side.read('earlier'), records)
      assert.deepEqual(await now.side.read('later'), await now.side.read('payments'))
    })

    // Only 0.3.0 mixes the rows of two tables.
    test('its current-state table of two tables is built again, or goes on with a warning', { skip: release.format > 4 }, async t => {
      const { newStore, serve, slowly, expectTable } = worldOf(t, release)
      const store = await newStore()
      const change = (op: string, table: string, lsn: number, name: string) => ({
        key: name,
        value: JSON.stringify({ after: { name, amount: lsn }, source: { connector: 'postgresql', table, lsn }, op }),
      })
      const old = await serve(store, 'old')
      // A compacted topic may not give the same rows again.
      for (const [topic, policy] of Object.entries({ rebuilt: 'delete', continued: 'compact' })) {
        await old.side.create(topic, 1, { ...auto, 'cleanup.policy': policy })
        await old.side.send(topic, change('c', 'a', 1, 'ann'), change('c', 'b', 2, 'ann'), change('c', 'a', 3, 'bob'))
        // If a merge of 0.3.0 begins during a flush, its records do not count as merged. The next one would bring back the first row.
        const isFlushed = async () => (await old.api.call('GET /topics/:topic/table', { topic })).freshness.unflushedRecords === 0
        await slowly(`the flush of ${topic}`, isFlushed)
        await old.api.call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.current.table': 'true' } })
      }
      for (const topic of ['rebuilt', 'continued']) await expectTable(`${store}/current/${topic}`, Object.entries({ ann: 2, bob: 3 }))
      await old.kill()
      const now = await serve(store, 'new')
      for (const topic of ['rebuilt', 'continued']) await now.side.send(topic, change('u', 'a', 4, 'bob'), change('c', 'b', 5, 'cay'))
      await expectTable(`${store}/current/rebuilt`, [['ann', 1], ...Object.entries({ ann: 2, bob: 4, cay: 5 })])
      await expectTable(`${store}/current/continued`, Object.entries({ ann: 2, bob: 4, cay: 5 }))
      const flawsOf = async (topic: string) => (await now.api.call('GET /topics/:topic/table', { topic })).currentFlaws.join()
      assert.equal(await flawsOf('rebuilt'), '')
      assert.match(await flawsOf('continued'), /merged without their table/)
      assert.deepEqual(now.errors(), [])
    })

    test('derived topics of both releases go on exactly once, through an upgrade and a rollback', { skip: release.format < 5 }, async t => {
      const { newStore, serve, slowly, expectTable } = worldOf(t, release)
      const store = await newStore()
      const rows: [string, number][] = []
      for (const [turn, age] of (['old', 'new', 'old', 'new'] as const).entries()) {
        const { side, api, kill, errors } = await serve(store, age)
        if (turn === 0) await side.create('payments', 1, auto)
        await side.send('payments', payment(`large-${turn}`, 10 + turn, { note: secret }), payment(`small-${turn}`, 1, { note: secret }))
        const names = ['large', 'later'].slice(0, turn + 1)
        if (turn < names.length)
          await api.call('POST /derived-topics', { name: names[turn]!, sql: 'SELECT * EXCLUDE (note) FROM payments WHERE amount > 5' })
        rows.push([`large-${turn}`, 10 + turn])
        await expectTable(`${store}/topics/large`, rows)
        for (const topic of names) {
          // Only the previous release runs the plans of this one. Earlier ones wait, and the rows follow after the next upgrade.
          if (topic === 'later' && age === 'old' && release !== lastRelease) {
            await awaitsNewerRelease(api, topic)
            continue
          }
          const values = await slowly('the records', () => side.values(topic).then(all => all.length >= rows.length && all))
          assert.deepEqual(
            values,
            rows.map(([name, amount]) => JSON.stringify({ name, amount })),
          )
          const status = JSON.stringify(await api.call('GET /derived-topics/:topic', { topic }))
          assert.equal(status.includes('0.4.0 has set its query'), release.commit === 'c1908370' && age === 'new' && topic === 'large')
        }
        assert.deepEqual(errors(), [])
        await kill()
      }
    })

    test('its fingerprints keep an erased record out of a restore', { skip: release.format < 5 }, async t => {
      const { newStore, serve, oldCommand } = worldOf(t, release)
      const [store, target, copy] = [await newStore(), await newStore(), await newStore()]
      const old = await serve(store, 'old')
      await old.side.create('payments', 1, auto)
      await old.side.send('payments', payment(secret, 2), payment('ann', 1))
      await oldCommand(`backup create ${target} --store ${store}`)
      // The erasure finds no record any more, so only the fingerprint of the key tells the restore what to erase.
      await old.api.call('DELETE /topics/:topic/records', { topic: 'payments', partition: 0, before: 1 })
      await old.receipt('payments', (await old.api.call('POST /topics/:topic/erasures', { topic: 'payments', keys: [secret] })).id)
      await old.kill()

      const restore = await output({}, `backup restore ${target} --store ${copy} --erasures-from ${store} --json`)
      const { side, receipt, errors } = await serve(copy, 'new')
      await receipt('payments', (JSON.parse(restore) as { erasures: { id: string }[] }).erasures[0]!.id)
      assert.equal((await side.read('payments')).map(({ key }) => key).join(), 'ann')
      assert.deepEqual([await objectsWithSecret(copy), errors()], [[], []])
    })

    test('an erasure that it has begun is finished, also in a restore of a backup from before', async t => {
      const { newStore, serve, oldCommand } = worldOf(t, release)
      const [store, target, copy] = [await newStore(), await newStore(), await newStore()]
      const old = await serve(store, 'old')
      await old.side.create('payments', 1, auto)
      await old.side.send('payments', payment('ann', 1), payment(secret, 2), payment('bob', 4))
      const backup = JSON.parse(await oldCommand(`backup create ${target} --store ${store} --json`)) as { id: string }
      const { id } = await old.api.call('POST /topics/:topic/erasures', { topic: 'payments', keys: [secret] })
      await old.kill()
      await oldCommand(`backup create ${target} --store ${store}`)
      assert.notDeepEqual(await objectsWithSecret(store), [])

      const restore = await output({}, `backup restore ${target} --store ${copy} --id ${backup.id} --json`)
      const [repeated] = (JSON.parse(restore) as { erasures: { id: string }[] }).erasures
      const expectErased = async (url: string, erasure: string): Promise<void> => {
        const { side, receipt, errors } = await serve(url, 'new')
        assert.equal((await receipt('payments', erasure)).records, 1)
        assert.equal((await side.read('payments')).map(({ offset, key }) => `${offset} ${key}`).join(), '0 ann,2 bob')
        assert.deepEqual([await objectsWithSecret(url), errors()], [[], []])
      }
      await Promise.all([expectErased(store, id), expectErased(copy, repeated!.id)])
    })

    test(
      'a restore names its brokers if they cannot repeat an erasure, and their upgrade does it',
      { skip: release.commit !== '96f43f0b' },
      async t => {
        const { newStore, serve, slowly } = worldOf(t, release)
        const [store, target, other] = [await newStore(), await newStore(), await newStore()]
        const [now, old] = await Promise.all([serve(store, 'new'), serve(other, 'old')])
        await now.side.create('payments', 1, {})
        await now.side.send('payments', payment('ann', 1), payment(secret, 2))
        await output({}, `backup create ${target} --store ${store}`)
        await now.api.call('POST /topics/:topic/erasures', { topic: 'payments', keys: [secret] })
        const restore = (into: string) =>
          bayou({}, `backup restore ${target} --store ${into} --topic payments --as back --erasures-from ${store}`)
        assert.match((await restore(other)).error, /back may not be served until these brokers run 0.4.0 or later.*: 0$/m)
        assert.doesNotMatch((await restore(store)).error, /may not be served/)
        await old.kill()
        const { api, sql } = await serve(other, 'new')
        await slowly(
          'the erasure',
          async () => (await api.call('GET /topics/:topic/erasures', { topic: 'back' })).erasures[0]!.step !== 'rows',
        )
        assert.deepEqual(await sql('SELECT decode(key) FROM back'), [['ann']])
      },
    )
  })
}
