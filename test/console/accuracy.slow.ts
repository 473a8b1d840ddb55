/** What the console shows is what happens. The tests share three brokers, and the console is not served by the leader of the topics. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Page } from 'playwright-core'
import type { NewRecord } from '../../src/contract/records.ts'
import type { Api } from '../../src/contract/routes.ts'
import { apiAt, quickFlags, refused, urlOf } from '../admin/support.ts'
import { RestClient, record } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { assertAccessible, assertInSight, button, choose, field, link, needsBrowser, rowsOf, sees, submit, useBrowser } from './browser.ts'

describe('the console of three brokers', needsBrowser, () => {
  const open = useBrowser()
  let cluster: TestCluster
  let url: string
  let api: Api
  before(async () => {
    cluster = await TestCluster.start(3, { flags: quickFlags })
    url = urlOf(cluster.brokers[2]!)
    api = apiAt(url)
  })
  after(() => cluster.stop())
  const visit = (t: TestContext, route: string) => open(t, `${url}/#/${route}`, { viewport: { width: 1366, height: 650 } })
  const produce = (topic: string, records: NewRecord[]) => api.call('POST /topics/:topic/records', { topic, records })
  const read = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic })).records
  const many = (length: number, partition = 0): NewRecord[] => Array.from({ length }, () => ({ value: 'x', partition }))
  async function fill(name: string, partitions: number, records: NewRecord[], configs = {}): Promise<void> {
    await api.call('POST /topics', { name, partitions, configs })
    await produce(name, records)
  }
  const column = (page: Page, at: number) => rowsOf(page, 'Messages').locator(`td:nth-child(${at})`).allInnerTexts()

  test('lag counts the records of partitions that no member has, and of those without a commit', async t => {
    await fill('parcels', 1, many(5))
    const kafka = new Kafka({ brokers: [cluster.brokers[0]!.address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
    const consumer = kafka.consumer({ groupId: 'couriers', maxWaitTimeInMs: 100 })
    t.after(() => consumer.disconnect())
    await consumer.subscribe({ topic: 'parcels', fromBeginning: true })
    await consumer.run({ eachMessage: async () => {} })
    await api.call('POST /topics/:topic/partitions', { topic: 'parcels', partitions: 4 })
    await produce(
      'parcels',
      [0, 1, 2, 3].flatMap(partition => many(150, partition)),
    )
    const page = await visit(t, 'groups/couriers')
    const lag = page.locator('.stat', { hasText: 'with no committed offset' })
    await sees(lag, /^450$/)
    await sees(page.locator('.notice'), 'No member is assigned the 450 records in partitions 1')

    await consumer.disconnect()
    await produce(
      'parcels',
      [1, 2, 3].flatMap(partition => many(100, partition)),
    )
    await sees(lag, /^750$/)
    await button(page, 'Reset offsets').click()
    await field(page, 'Reset to').selectOption('latest')
    await sees(page, 'skip 750.')
  })

  test('without a commit, the lag is at least the records that have arrived since the group got the partition', async t => {
    await fill('archive', 2, [...many(30, 0), ...many(20, 1)])
    await fill('backlog', 1, many(7))
    const kafka = new Kafka({ brokers: [cluster.brokers[1]!.address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
    for (const [topic, fromBeginning] of Object.entries({ backlog: true, archive: false })) {
      const consumer = kafka.consumer({ groupId: `of-${topic}`, maxWaitTimeInMs: 100 })
      t.after(() => consumer.disconnect())
      await consumer.subscribe({ topic, fromBeginning })
      if (fromBeginning) consumer.on(consumer.events.GROUP_JOIN, () => consumer.pause([{ topic }]))
      await consumer.run({ eachMessage: async () => {} })
    }
    const page = await visit(t, 'groups/of-archive')
    await sees(page.locator('.stat', { hasText: /^Lag.*Unconsumed records/ }), /^at least 0$/)
    assert.equal(await page.locator('.notice').count(), 0)
    await produce('backlog', many(3))
    await page.goto(`${url}/#/groups/of-backlog`)
    await sees(page.locator('.stat', { hasText: 'with no committed offset' }), /^at least 3$/)
  })

  test('a reset sets the offsets of its preview, or shows a new one', async t => {
    await fill('jobs', 2, [...many(100, 0), ...many(50, 1)])
    await api.call('POST /groups/:group/reset', { group: 'workers', topic: 'jobs', partitions: [0], to: { offset: 20 } })
    const page = await visit(t, 'groups/workers')
    await button(page, 'Reset offsets').click()
    await field(page, 'Reset to').selectOption('latest')
    await sees(page, 'skip 80.')
    await api.call('POST /groups/:group/reset', { group: 'workers', topic: 'jobs', to: 'earliest' })
    await button(page.locator('.dialog'), 'Reset offsets').click()
    await sees(page.getByRole('alert'), 'Nothing was reset')
    await sees(page, 'skip 150.')
    await produce('jobs', many(400))
    await submit(page, 'Reset offsets')
    assert.equal((await api.call('GET /groups/:group', { group: 'workers' })).lag, 400)
  })

  test('a search lists the oldest hits of all partitions in order, is repeated, and drops deleted records', async t => {
    const hits = Array.from({ length: 330 }, (_, n) => ({ value: `hit ${n}`, partition: n % 3, timestamp: Date.now() - 60_000 + 100 * n }))
    await fill('hits', 3, hits)
    const page = await visit(t, 'topics/hits?q=hit')
    await sees(page, '100 results')
    assert.deepEqual(
      await column(page, 5),
      hits.slice(0, 100).map(({ value }) => value),
    )
    await page.getByRole('searchbox').fill('late')
    await button(page, 'Search').click()
    await sees(page, '0 results in all 330 offsets')
    await produce('hits', [{ value: 'a late one' }])
    await button(page, 'Search').click()
    await sees(rowsOf(page, 'Messages'), 'a late one')
    await api.call('DELETE /topics/:topic/records', { topic: 'hits', before: 'end' })
    await sees(page, 'No matching messages')
  })

  test('transactions add no records to a count, and an open one ends a search with a notice', async t => {
    await api.call('POST /topics', { name: 'paid', partitions: 1, configs: { 'bayou.table.flush.interval.ms': '3600000' } })
    const kafka = new Kafka({ brokers: [cluster.brokers[0]!.address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
    const producer = kafka.producer({ transactionalId: 'paid', transactionTimeout: 600_000 })
    await producer.connect()
    t.after(() => producer.disconnect())
    const send = async () => {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'paid', messages: [{ value: 'in a transaction' }] })
      return transaction
    }
    for (const end of ['commit', 'abort', 'commit', 'commit', 'commit'] as const) await (await send())[end]()
    const page = await visit(t, 'topics/paid/partitions')
    await sees(page, '4 records in 1 partition')
    await button(page, 'Offsets').waitFor()
    await link(page.getByRole('navigation', { name: 'Main' }), 'Topics').click()
    await sees(rowsOf(page, 'Topics').filter({ hasText: 'paid' }).locator('td:nth-child(3)'), /^4$/)

    const unfinished = await send()
    await produce('paid', [{ value: 'behind' }])
    await page.goto(`${url}/#/topics/paid?q=behind`)
    await sees(page.locator('.notice.warning'), 'An open transaction is blocking')
    await sees(page, '0 results in the first 10 offsets')
    await unfinished.abort()
    await api.call('DELETE /topics/:topic', { topic: 'paid' })
  })

  test('the table loses deleted records at once, also if they have expired', async t => {
    await fill('aging', 2, [...many(50, 0), ...many(50, 1)], { 'retention.ms': '1' })
    const page = await visit(t, 'topics/aging/table')
    const rows = page.locator('.stat', { hasText: 'Rows' })
    await sees(rows, /^100$/)
    await choose(page, 'Delete records')
    await field(page.locator('.dialog'), 'Partition').selectOption('0')
    await field(page, /to confirm/).fill('aging')
    await submit(page, 'Delete records')
    await sees(rows, /^50$/)
  })

  test('commits are no table lag, and a finding says when it was checked', async t => {
    await fill('source', 1, [{ value: '{"id":1}' }])
    await api.call('POST /derived-topics', { name: 'copy', sql: 'SELECT id FROM source' })
    await api.call('POST /derived-topics/:topic/pause', { topic: 'copy' })
    const page = await visit(t, '')
    const finding = page.locator('.notice', { hasText: 'The derived topic is paused' })
    await sees(finding, /Checked (just now|\d.* ago)\./)
    assert.equal(await link(finding, 'Open the topic').getAttribute('href'), '#/topics/copy')
    await api.call('POST /derived-topics/:topic/resume', { topic: 'copy' })
    await button(finding, 'Check again').click()
    await finding.waitFor({ state: 'detached' })

    await eventually('the copy', async () => (await read('copy')).length === 1)
    await eventually('its flush', async () => (await api.call('GET /topics/:topic/table', { topic: 'copy' })).rows === 1)
    await eventually('all flushes', async () =>
      (await api.call('GET /overview', {})).brokers.every(({ status }) => status!.unflushedRecords === 0),
    )
    for (let commits = 0; commits < 10; commits++) {
      await api.call('POST /groups/:group/reset', { group: 'idle', topic: 'source', to: 'latest' })
      for (const { status } of (await api.call('GET /overview', {})).brokers)
        assert.deepEqual([status!.unflushedRecords, status!.flushLagSeconds], [0, 0])
    }
    await sees(page, 'All records are flushed')

    await page.goto(`${url}/#/topics/source`)
    await choose(page, 'Delete topic')
    await sees(page.locator('.dialog'), 'These derived topics read it, and will stop: copy.')
  })

  test('a chart has a series for each group, or says that it has not; a time range is not dropped in silence', async t => {
    const page = await visit(t, 'sql?view=chart&since=1h')
    const rows = `FROM (VALUES ('de', 1), ('fr', 2)) c(country, n), range(3) d(i)`
    await field(page, 'Statement').fill(`SELECT DATE '2026-01-01' + i::INT AS day, country, n, 10 * n AS total ${rows} ORDER BY ALL`)
    await button(page, 'Run').click()
    await sees(page.locator('.legend'), 'de10fr20')
    assert.equal(await page.locator('.notice').count(), 0)
    await field(page, 'Split by').selectOption('-1')
    await sees(page, 'Several rows have the same day.')
    await field(page, 'Statement').fill(`SELECT 'day ' || i AS day, country, n ${rows}`)
    await button(page, 'Run').click()
    await sees(field(page, 'Bars'), 'day 2, fr')

    await field(page, 'Statement').fill(`SELECT${'\n'.repeat(40)}nothing`)
    await button(page, 'Run').click()
    await assertInSight(page.getByRole('alert').locator('strong'))
    await button(page, 'Save as topic').click()
    await sees(page.locator('.dialog'), 'The time range “Last hour” does not apply')
  })

  test('a query is saved unedited, and its topic is skipped forward, paused, edited and resumed from its page', async t => {
    const click = (id: number) => ({ key: `k${id}`, value: JSON.stringify({ id, timestamp: 'noon' }) })
    await fill('clicks', 1, [click(1)])
    await api.call('POST /sql', { sql: 'SELECT count(*) FROM clicks' })
    const page = await visit(t, 'topics/clicks')
    await link(page, 'Query').click()
    await button(page, 'Newest records').click()
    await sees(rowsOf(page, 'Result'), 'noon')
    await fill('later', 1, [{ key: 'k', value: '{"id":1}' }])
    await api.call('POST /sql', { sql: 'SELECT count(*) FROM later' })
    await produce('later', [click(2)])
    await field(page, 'Statement').fill('SELECT timestamp FROM later')
    await button(page, 'Run').click()
    await button(page, 'Use the timestamp of the messages').click()
    await sees(rowsOf(page, 'Result'), 'noon')
    await page.goto(`${url}/#/topics/clicks`)
    await link(page, 'Query').click()
    await button(page, 'Save as topic').click()
    await field(page, 'Name').fill('seen')
    await submit(page, 'Create')
    await sees(rowsOf(page, 'Messages'), 'k1')

    await produce('clicks', [{ key: 'k', value: 'no JSON' }, click(2)])
    const stopped = page.getByRole('alert')
    await sees(stopped, 'its value is neither a JSON object nor valid for its schema')
    assert.doesNotMatch(await stopped.innerText(), /--|bayou/)
    await assertAccessible(page)
    await button(page, 'Skip this record').click()
    await submit(page, 'Skip and resume')
    await sees(rowsOf(page, 'Messages'), 'k2')
    await link(page, '1 failed record').click()
    await sees(rowsOf(page, 'Failed records'), 'Its value is neither a JSON object')
    await assertAccessible(page)
    await link(page, 'View the record at offset 1 of partition 0 of clicks').click()
    await sees(rowsOf(page, 'Messages').first(), 'no JSON')
    await page.goBack()

    await api.call('POST /derived-topics', { name: 'noons', sql: 'SELECT key, value_timestamp FROM seen' })
    await button(page, 'Pause topic').click()
    await submit(page, 'Pause topic')
    await sees(page, 'This derived topic is paused.')
    await button(page, 'Edit query').click()
    const dialog = page.locator('.dialog')
    await field(dialog, 'Query').fill('SELECT 10 * id AS id FROM clicks')
    await button(dialog, 'Save').click()
    await assertInSight(button(dialog, 'Leave the keys out'))
    await assertAccessible(page)
    await button(dialog, 'Keep the keys').press('Enter')
    await page.keyboard.press('Enter')
    await button(dialog, 'Stop the derived topics that the new query breaks').waitFor()
    assert.doesNotMatch(await dialog.innerText(), /--/)
    await button(dialog, 'Stop the derived topics that the new query breaks').click()
    await submit(page, 'Save')
    await sees(page.locator('.toast'), 'noons reads')
    await button(page, 'Resume topic').click()
    await submit(page, 'Resume')
    await produce('clicks', [click(3)])
    await link(page, 'Messages').click()
    await sees(rowsOf(page, 'Messages').filter({ hasText: 'k3' }), '{"id":30}')
    await page.locator('.toast', { hasText: 'Resumed seen' }).waitFor({ state: 'detached' })
    const warning = page.locator('.toast', { hasText: 'noons reads' })
    assert.doesNotMatch(await warning.innerText(), /--|bayou /)
    await button(warning, 'Dismiss').click()
    await warning.waitFor({ state: 'detached' })
  })

  test('a refused query has a way out', async t => {
    await fill('stock', 1, [{ key: 'a', value: '{"id":1}' }], { 'cleanup.policy': 'compact' })
    const page = await visit(t, 'sql')
    await field(page, 'Statement').fill('SELECT id AS key, id FROM stock')
    await button(page, 'Save as topic').click()
    await field(page, 'Name').fill('changes')
    await page.keyboard.press('Enter')
    await button(page, /^Accept a log of events/).click()
    await submit(page, 'Create')
    await sees(rowsOf(page, 'Messages'), '{"id":1}')

    await produce('stock', [{ key: 'b', value: 'no JSON' }])
    await sees(page, 'This derived topic has stopped.')
    await link(page, 'Query').click()
    await button(page, 'Run').click()
    await sees(page.getByRole('alert'), 'The result would be incomplete.')
    assert.doesNotMatch(await page.getByRole('alert').innerText(), /--|bayou/)
    await button(page, 'Show the incomplete result').click()
    await rowsOf(page, 'Result').waitFor()
    await sees(page.locator('.notice.warning'), 'stopped')
  })

  test('a subject is trimmed, and the text of an older version is not reported as new', async t => {
    const registry = new RestClient(url)
    const first = record('Order', { name: 'id', type: 'long' })
    await registry.register('orders-value', first)
    await registry.register('orders-value', record('Order', { name: 'id', type: 'long' }, { name: 'note', type: 'string', default: '' }))
    const page = await visit(t, 'schemas')
    await button(page, 'Register schema').click()
    const dialog = page.locator('.dialog')
    await field(dialog, 'Subject').fill('orders-value ')
    for (const [schema, error] of [
      [first, 'already version 1 of orders-value.'],
      [record('Order', { name: 'id', type: 'boolean' }), /incompatible/i],
    ] as const) {
      await field(dialog, 'Schema').fill(schema)
      await button(dialog, 'Register').click()
      await sees(page.getByRole('alert'), error)
      await assertInSight(page.getByRole('alert'))
    }
    await assertAccessible(page)
    await assert.rejects(registry.register('orders-value ', first), /begins or ends with a space/)
  })

  test('a double click sends one record, a change under way cannot be cancelled, and a copy keeps an empty key', async t => {
    await fill('notes', 1, [{ key: '', value: 'original' }])
    const page = await visit(t, 'topics/notes')
    await rowsOf(page, 'Messages').click()
    await button(page, 'Produce a copy').click()
    const held = Promise.withResolvers<void>()
    await page.route('**/records', route => held.promise.then(() => route.continue()))
    const dialog = page.locator('.dialog')
    await button(dialog, 'Send').click({ trial: true })
    await button(dialog, 'Send').evaluate((send: { click(): void }) => (send.click(), send.click()))
    await button(dialog, 'Cancel').and(page.locator(':disabled')).waitFor()
    await page.keyboard.press('Escape')
    assert.ok(await dialog.isVisible())
    held.resolve()
    await sees(page, 'Produced to partition 0 at offset 1')
    await button(page, 'Produce').click()
    await field(dialog, 'Value').fill(' new ')
    await button(dialog, 'Send').dblclick()
    await sees(page, 'Produced to partition 0 at offset 2')
    assert.deepEqual(
      (await read('notes')).map(({ key, value }) => [key, value]),
      [
        ['', 'original'],
        ['', 'original'],
        [null, ' new '],
      ],
    )
  })

  test('the name of a user is trimmed or refused', async t => {
    const page = await visit(t, 'users')
    await button(page, 'Create user').click()
    await field(page, 'Name').fill('svc:etl')
    await field(page, 'Password').fill('secret')
    await page.keyboard.press('Enter')
    await sees(page.getByRole('alert'), 'must not contain a colon')
    await field(page, 'Name').fill('bob ')
    await submit(page, 'Save')
    await refused(api.call('PUT /users/:user', { user: 'bob ', password: 'secret' }), 400, 'INVALID_INPUT', /space/)
    assert.deepEqual(
      (await api.call('GET /users', {})).users.map(({ name }) => name),
      ['bob'],
    )
  })
})
