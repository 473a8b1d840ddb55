/** The console on a bad day, for a signed-in user of three brokers. With CONSOLE_ON_MINIO=1, their store is a MinIO server. */
import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Consumer } from 'kafkajs'
import type { Page } from 'playwright-core'
import { startMinio } from '../../scripts/minio.ts'
import type { NewRecord } from '../../src/contract/records.ts'
import type { Api } from '../../src/contract/routes.ts'
import { apiAt, login, refused } from '../admin/support.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { assertAccessible, button, choose, field, link, needsBrowser, rowsOf, sees, submit, useBrowser } from './browser.ts'

describe('the console on a bad day', needsBrowser, () => {
  const open = useBrowser()
  const stops: (() => Promise<unknown>)[] = []
  const addresses: string[] = []
  let url: string
  let api: Api
  before(async () => {
    const dir = await mkdtemp(join(tmpdir(), 'bayou-console-'))
    stops.push(() => rm(dir, { recursive: true, force: true }))
    const minio = process.env['CONSOLE_ON_MINIO'] === '1' ? await startMinio({ dir }) : null
    if (minio !== null) stops.push(() => minio.stop())
    const args = Object.entries({
      '--http-auth': 'basic',
      '--sasl-users': 'root:secret',
      '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      '--super-users': 'User:root;User:ANONYMOUS;User:boss',
      '--table-flush-interval-ms': '100',
      '--group-initial-rebalance-delay-ms': '0',
    }).flat()
    for (const id of ['0', '1', '2']) {
      const store = minio === null ? { store: dir } : { store: `s3://${minio.bucket}/console`, env: { ...minio.env } }
      const broker = await startTestBroker({ ...store, args: [...args, '--node-id', id] })
      stops.push(() => broker.kill())
      addresses.push(broker.address)
      url = broker.http
    }
    api = apiAt(url, login('root', 'secret'))
  })
  after(async () => {
    for (const stop of stops.toReversed()) await stop()
  })

  async function visit(t: TestContext, route: string, user = 'root'): Promise<Page> {
    const page = await open(t, `${url}/#/${route}`)
    await field(page, 'User name').fill(user)
    await field(page, 'Password').fill('secret')
    await page.keyboard.press('Enter')
    await button(page, 'Sign out').waitFor()
    return page
  }
  const produce = (topic: string, records: NewRecord[]) => api.call('POST /topics/:topic/records', { topic, records })
  const read = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic })).records
  const json = (...values: unknown[]): NewRecord[] => values.map(value => ({ value: JSON.stringify(value) }))
  const numbered = (length: number, word: string): NewRecord[] => Array.from({ length }, (_, n) => ({ value: `${word} ${n}.` }))
  async function fill(name: string, records: NewRecord[]): Promise<void> {
    await api.call('POST /topics', { name })
    await produce(name, records)
  }
  async function consume(t: TestContext, groupId: string, topic: string, allowAutoTopicCreation = true): Promise<Consumer> {
    const kafka = new Kafka({ brokers: [addresses[0]!], clientId: groupId, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500, allowAutoTopicCreation })
    t.after(() => consumer.disconnect())
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ autoCommit: false, eachBatch: async () => {} })
    return consumer
  }
  async function run(page: Page, sql: string): Promise<void> {
    await field(page, 'Statement').fill(sql)
    await button(page, 'Run').click()
  }

  test('a group shows its trend, its last commit and the records that it has lost', async t => {
    await fill('backlog', numbered(5000, 'job'))
    const consumer = await consume(t, 'workers', 'backlog')
    let offset = 0
    const commit = () => consumer.commitOffsets([{ topic: 'backlog', partition: 0, offset: String(++offset) }])
    await commit()
    const page = await visit(t, 'groups/workers')
    await eventually('a trend', async () => {
      await commit()
      await page.waitForTimeout(500)
      return /Catching up\s+About \d.* left/.test(await page.locator('main').innerText())
    })
    await sees(page.locator('.stat', { hasText: 'Last commit' }), /just now|\d s ago|min ago/)
    await sees(page.locator('.chart', { hasText: 'Lag over time' }).locator('.legend'), /^4,\d{3}$/)
    await api.call('DELETE /topics/:topic/records', { topic: 'backlog', before: offset + 100 })
    const loss = page.locator('.notice', { hasText: '100 records were deleted before the group had read that far.' })
    await sees(loss, `backlog, partition 0: offsets ${offset} to ${offset + 99}`)
    await sees(loss, 'reset a stopped group to “Earliest” with “Reset offsets”.')
    await assertAccessible(page)

    await button(page, 'Reset offsets').click()
    await field(page, 'Reset to').selectOption('offset')
    await field(page, 'Offset').fill('-5')
    await sees(page.getByRole('alert'), 'An offset cannot be negative.')
    await field(page, 'Topic').selectOption('backlog')
    await field(page, 'Partitions').fill('0-3')
    await sees(page.getByRole('alert'), 'Enter the partitions as numbers')
  })

  test('deleting a topic names the clients that would create it again, and undeleting replaces their empty topic', async t => {
    await fill('orders', numbered(3, 'order'))
    const careful = await consume(t, 'careful', 'orders', false)
    await (await consume(t, 'stopped', 'orders')).disconnect()
    await consume(t, 'billing', 'orders')
    const page = await visit(t, 'topics/orders')
    await choose(page, 'Delete topic')
    await sees(page.locator('.dialog .notice pre'), /^billing at 127\.0\.0\.1$/)
    await careful.disconnect()
    await field(page, /to confirm/).fill('orders')
    await submit(page, 'Delete topic')
    await button(page, 'Undelete orders').click()
    await sees(page, 'A new topic has the name orders, and is still empty.')
    await submit(page, 'Replace and undelete')
    assert.equal((await read('orders')).length, 3)
    assert.deepEqual((await api.call('POST /sql', { sql: 'SELECT count(*) FROM orders' })).rows, [[3]])

    // The replaced topic is kept too, and must not push out one that has records.
    await button(page, 'Undelete orders').click()
    await sees(page, 'A new topic has the name orders, and is in use.')
    assert.ok(await button(page.locator('.dialog'), 'Undelete').isDisabled())
    const replace = api.call('POST /deleted-topics/:topic/undelete', { topic: 'orders', replaceEmpty: true })
    await refused(replace, 409, 'TOPIC_ALREADY_EXISTS', /is in use/)
  })

  test('a word among amounts is named and linked, and a query and a derived topic get a cast', async t => {
    const cases = [
      ['plain', (amount: unknown) => ({ amount }), 'SELECT sum(amount) FROM plain', 'SELECT amount * 2 AS twice FROM plain'],
      [
        'quoted',
        (amount: unknown) => ({ amount: String(amount) }),
        'SELECT sum(amount) FROM quoted',
        'SELECT amount::DOUBLE * 2 AS twice FROM quoted',
      ],
      [
        'items',
        (amount: unknown) => ({ lines: [{ amount }] }),
        'SELECT sum(line.amount) FROM items, unnest(lines) t(line)',
        'SELECT line.amount * 2 AS twice FROM items, unnest(lines) t(line)',
      ],
      [
        'lists',
        (amount: unknown) => ({ amounts: [amount] }),
        'SELECT sum(one) FROM lists, unnest(amounts) t(one)',
        'SELECT one * 2 AS twice FROM lists, unnest(amounts) t(one)',
      ],
    ] as const
    const page = await visit(t, 'sql')
    for (const [topic, messageOf, total, derivation] of cases) {
      await fill(topic, json(messageOf(1)))
      await api.call('POST /derived-topics', { name: `${topic}-twice`, sql: derivation })
      await produce(topic, json(messageOf('unknown'), messageOf(20)))
      await page.goto(`${url}/#/sql`)
      await run(page, total)
      const alert = page.getByRole('alert')
      await sees(alert, 'is not always a number: "unknown"')
      const record = link(alert, `View the record at offset 1 of partition 0 of ${topic}`)
      assert.equal(await record.getAttribute('href'), `#/topics/${topic}/messages?partition=0&offset=1`)
      await button(alert, /^Ignore the values of /).click()
      await sees(rowsOf(page, 'Result'), /^21$/)

      await page.goto(`${url}/#/topics/${topic}-twice`)
      if (topic === 'plain') {
        await button(page, 'Resume topic').click()
        await button(page.locator('.dialog'), 'Resume').click()
        await sees(page.locator('.dialog'), 'still fails, so the topic would stop again')
        await page.keyboard.press('Escape')
      }
      await button(page, /^Ignore the values of /).click()
      assert.match(await field(page.locator('.dialog'), 'Query').inputValue(), /^SELECT TRY_CAST\([\w.]+ AS DOUBLE\) \* 2 AS twice/)
      await submit(page, 'Save')
      await sees(rowsOf(page, 'Messages'), /"twice":40/)
      const values = (await read(`${topic}-twice`)).map(({ value }) => JSON.parse(value as string).twice)
      assert.deepEqual(values, [2, null, 40])
    }
  })

  test('a query that was changed in another tab is not undone', async t => {
    await fill('clicks', json({ id: 1 }))
    await api.call('POST /derived-topics', { name: 'ids', sql: 'SELECT id FROM clicks' })
    const page = await visit(t, 'topics/ids')
    await button(page, 'Edit query').click()
    const [theirs, mine] = ['SELECT id FROM clicks WHERE id > 5', 'SELECT id FROM clicks WHERE id > 9']
    await field(page.locator('.dialog'), 'Query').fill(mine)
    await api.call('PATCH /derived-topics/:topic', { topic: 'ids', sql: theirs, onError: 'list' })
    await button(page, 'Save').click()
    await sees(page.getByRole('alert'), 'was changed by User:root')
    await sees(page.getByRole('alert'), theirs)
    const saved = () => api.call('GET /derived-topics/:topic', { topic: 'ids' }).then(({ sql, onError }) => [sql, onError])
    assert.deepEqual(await saved(), [theirs, 'list'])
    await button(page, 'Keep my query').click()
    await submit(page, 'Save')
    assert.deepEqual(await saved(), [mine, 'list'])
  })

  test('a filter on a topic with a current-state table asks what a rejected record means', async t => {
    await api.call('POST /topics', { name: 'accounts', configs: { 'bayou.current.table': 'true' } })
    await produce(
      'accounts',
      [5, 0].map(balance => ({ key: 'a', value: JSON.stringify({ balance }) })),
    )
    const page = await visit(t, 'sql')
    await field(page, 'Statement').fill('SELECT key, balance FROM accounts WHERE balance > 0')
    await button(page, 'Save as topic').click()
    await field(page, 'Name').fill('funded')
    await page.keyboard.press('Enter')
    await button(page, /^Accept a log of events/).waitFor()
    assert.doesNotMatch(await page.getByRole('alert').innerText(), /--|asEvents/)
    await button(page, 'Let each rejected record delete its key').click()
    await submit(page, 'Create')
    await sees(rowsOf(page, 'Messages'), '{"balance":5}')
    await produce('accounts', [{ key: 'a', value: '{"balance":-1}' }])
    await sees(rowsOf(page, 'Messages').first(), /^null$/)
  })

  test('the copy of a tombstone sends what was typed, and no empty header', async t => {
    await fill('states', [{ key: 'k', value: null, headers: [{ key: 'cause', value: null }] }])
    const page = await visit(t, 'topics/states')
    await rowsOf(page, 'Messages').click()
    for (const typed of ['', 'back']) {
      await button(page, 'Produce a copy').click()
      if (typed !== '') for (const label of ['Value', 'Header value']) await field(page.locator('.dialog'), label).fill(typed)
      await button(page, 'Add header').click()
      await submit(page, 'Send')
    }
    assert.deepEqual(
      (await read('states')).map(({ key, value, headers }) => [key, value, headers]),
      [null, null, 'back'].map(value => ['k', value, [{ key: 'cause', value }]]),
    )
  })

  test('a search ignores pasted spaces, and its export has all hits', async t => {
    await fill('hits', numbered(328, 'hit'))
    const page = await visit(t, 'topics/hits')
    await page.getByRole('searchbox').fill('hit 17. ')
    await page.keyboard.press('Enter')
    await sees(page, '1 result in all 328 offsets')
    await page.getByRole('searchbox').fill('hit')
    await page.keyboard.press('Enter')
    await sees(page, '100 results')
    await button(page, 'Continue').waitFor()
    await button(page, 'Export').click()
    await page.getByRole('option', { name: 'Only the 100 found so far' }).waitFor({ state: 'attached' })
    const [download] = await Promise.all([page.waitForEvent('download'), submit(page, 'Download')])
    assert.equal((await readFile(await download.path(), 'utf8')).trim().split('\n').length, 328)
    await api.call('DELETE /topics/:topic/records', { topic: 'hits', before: 300 })
    await sees(page, '28 results')
  })

  test('an open list follows deletions, and a link to a deleted offset says so', async t => {
    await fill('log', numbered(200, 'old'))
    const page = await visit(t, 'topics/log?partition=0&offset=7')
    const first = rowsOf(page, 'Messages').first()
    await sees(first, 'old 7.')
    assert.equal(await page.locator('.notice').count(), 0)
    await api.call('DELETE /topics/:topic/records', { topic: 'log', before: 90 })
    await sees(first, 'old 90.')
    await page.reload()
    await sees(page.locator('.notice'), 'The record at offset 7 has been deleted.')

    await field(page, 'Start').selectOption('latest')
    await sees(first, 'old 199.')
    await button(page, 'Older').click()
    await sees(first, 'old 149.')
    await api.call('DELETE /topics/:topic/records', { topic: 'log', before: 190 })
    await sees(first, 'old 199.')

    // The page does not see the time in which the topic is missing.
    const held = Promise.withResolvers<void>()
    await page.route('**/topics/log', route => held.promise.then(() => route.continue()))
    await api.call('DELETE /topics/:topic', { topic: 'log' })
    await fill('log', numbered(2, 'new'))
    held.resolve()
    await sees(first, 'new 1.')
    assert.equal(await rowsOf(page, 'Messages').count(), 2)
  })

  test('a chart has gaps and all series, keeps its axes, and a result says which time it covers', async t => {
    const page = await visit(t, 'sql?view=chart')
    await run(page, `SELECT DATE '2026-01-01' + i AS day, i AS n FROM unnest([0, 1, 9, 10]) t(i)`)
    const isDrawn = (from: number, to: number) =>
      page.locator('canvas').evaluate(
        (canvas, [from, to]) =>
          canvas
            .getContext('2d')
            .getImageData(from * canvas.width, 0, (to - from) * canvas.width, canvas.height)
            .data.some((red, at, data) => at % 4 === 0 && data[at + 3] > 200 && data[at + 1] - red > 80),
        [from, to],
      )
    await eventually('the line', () => isDrawn(0, 0.3))
    assert.equal(await isDrawn(0.3, 0.7), false)

    const series = (count: number) =>
      `SELECT DATE '2026-01-01' + d::INT AS day, 's' || s AS name, s AS one, 2 * s AS two FROM range(2) a(d), range(${count}) b(s) ORDER BY s`
    await run(page, series(8))
    await sees(page.locator('.legend'), 's714')
    await field(page, 'Show').selectOption({ label: 'one' })
    await button(page, 'Table').click()
    await button(page, 'Chart').click()
    await sees(page.locator('.legend'), 's77')
    await run(page, series(20))
    await button(page, 'Next').click()
    await sees(page.locator('.legend'), 's1919')

    await fill('ages', [{ value: 'old', timestamp: Date.now() - 7_200_000 }, { value: 'new' }])
    await button(page, 'Table').click()
    await run(page, 'SELECT count(*) FROM ages')
    await sees(rowsOf(page, 'Result'), /^2$/)
    await field(page, 'Since').selectOption('1h')
    await sees(page, 'This result is still for “All records, up to 1,000 rows”.')
    await button(page, 'Run again').click()
    await sees(rowsOf(page, 'Result'), /^1$/)
    await sees(page, /Only records whose Kafka timestamp is \d{4}-.* or later/)
    assert.equal(await page.locator('.notice').count(), 0)
  })

  test('forms take units, and refuse in plain words', async t => {
    const page = await visit(t, 'topics')
    const alert = page.getByRole('alert')
    await button(page, 'Create topic').click()
    await field(page, 'Name').fill('sized')
    await field(page, 'Additional configs').fill('retention.bytes=10 GB')
    await field(page, 'Partitions').fill('99999999999')
    await button(page, 'Create').click()
    await sees(alert, /^The partitions must be at most 2,147,483,647\.$/)
    await field(page, 'Partitions').fill('')
    await submit(page, 'Create')
    await link(page, 'Configs').click()
    await button(page, 'Edit retention.ms').click()
    await field(page, /to confirm/).fill('sized')
    await field(page, 'Value').fill('a week')
    await button(page, 'Save').click()
    await sees(alert, '“a week” is not a duration such as 7 days')
    await field(page, 'Value').fill('7 days')
    await submit(page, 'Save')
    const { configs } = await api.call('GET /topics/:topic/configs', { topic: 'sized' })
    const set = configs.filter(({ name }) => name.startsWith('retention.')).map(({ name, value }) => `${name}=${value}`)
    assert.deepEqual(set.toSorted(), ['retention.bytes=10000000000', 'retention.ms=604800000'])

    await choose(page, 'Delete records')
    await field(page, 'Before offset').fill('5')
    await field(page, /to confirm/).fill('sized')
    await button(page, 'Delete records').click()
    await sees(alert, 'Choose a single partition, or delete all records.')
    await page.keyboard.press('Escape')

    await link(page, 'Quotas').click()
    await button(page, 'Set quota').click()
    await field(page, 'User').fill('ana')
    await field(page, 'Produce (bytes/s)').fill('5 MB/s')
    await submit(page, 'Save')
    assert.deepEqual((await api.call('GET /quotas', {})).quotas[0]!.limits, { producer_byte_rate: 5_000_000 })

    await link(page, 'ACLs').click()
    await button(page, 'Create ACLs').click()
    await field(page, 'Principal').fill('user:ana')
    await field(page, 'Name').fill('sized')
    await field(page, 'READ').check()
    await button(page.locator('.dialog'), 'Create').click()
    await sees(alert, 'would allow nothing: the principal of every client begins with User:')
    assert.deepEqual((await api.call('GET /acls', {})).acls, [])
  })

  test('a user without rights is told that, and one who changes its own password that it is signed out', async t => {
    for (const user of ['guest', 'boss']) await api.call('PUT /users/:user', { user, password: 'secret' })
    const guest = await visit(t, '', 'guest')
    for (const view of ['SQL', 'Topics']) {
      await link(guest, view).click()
      await guest.getByRole('heading', { name: view }).waitFor()
      await sees(guest, 'guest has no permission to see any topics')
      assert.doesNotMatch(await guest.locator('main').innerText(), /Create|Attach|first record/)
    }
    const acl = {
      principal: 'User:guest',
      operation: 'CREATE',
      resourceType: 'TOPIC',
      resourceName: 'own-',
      patternType: 'PREFIXED',
    } as const
    await api.call('POST /acls', { acls: [acl], strict: true })
    await guest.reload()
    await button(guest, 'Create topic').waitFor()

    const boss = await visit(t, 'users', 'boss')
    await button(boss, 'Change the password for boss').click()
    await sees(boss, 'You will be signed out, and can sign in again with the new password.')
    await field(boss, 'Password').fill('another')
    await submit(boss, 'Save')
    await sees(boss, 'Your session has ended')
    await field(boss, 'User name').fill('boss')
    await field(boss, 'Password').fill('another')
    await boss.keyboard.press('Enter')
    await button(boss, 'Sign out').waitFor()
  })
})
