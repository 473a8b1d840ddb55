/** The main job of each view, in Chromium. Most tests share a broker, and run in order. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cp, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import type { Page } from 'playwright-core'
import { httpClient } from '../../src/contract/http-client.ts'
import type { NewRecord } from '../../src/contract/records.ts'
import type { Api } from '../../src/contract/routes.ts'
import { writeBackupNote } from '../../storage/backup/notes.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { backupNotePrefix, erasuresPrefix } from '../../storage/paths.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { root } from '../support/source-scan.ts'
import { assertAccessible, button, choose, field, link, needsBrowser, rowsOf, sees, submit, useBrowser } from './browser.ts'

const markup = '<img src=x onerror=alert(1)><script>alert(2)</script>'

describe('the console', needsBrowser, () => {
  const open = useBrowser()
  let broker: TestBroker
  let api: Api
  before(async () => {
    const authorizer = [
      '--authorizer-class-name',
      'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      '--super-users',
      'User:ANONYMOUS',
    ]
    broker = await startTestBroker({ args: ['--group-initial-rebalance-delay-ms', '0', '--table-flush-interval-ms', '100', ...authorizer] })
    api = httpClient({ url: broker.http })
    await fill('greetings', [{ value: 'hello' }])
  })
  after(async () => {
    await broker.kill()
    await removeStore(broker.store)
  })
  const at = (route: string): string => `${broker.http}/#/${route}`
  const produce = (topic: string, records: NewRecord[]) => api.call('POST /topics/:topic/records', { topic, records })
  const read = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic })).records
  async function fill(name: string, records: NewRecord[], configs = {}): Promise<void> {
    await api.call('POST /topics', { name, partitions: 1, configs })
    await produce(name, records)
  }
  async function exported(page: Page, scope: string, format: string): Promise<string> {
    await button(page, 'Export').click()
    await field(page.getByRole('dialog'), 'Messages').selectOption(scope)
    await field(page, 'Format').selectOption(format)
    const [download] = await Promise.all([page.waitForEvent('download'), submit(page, 'Download')])
    return await readFile(await download.path(), 'utf8')
  }

  test('a new user sends a first record with one click, or with the code for kafkajs; the first load is small', async t => {
    const own = await startTestBroker()
    const page = await open(t, String(own.log.find(({ msg }) => msg === 'ready')!['console']))
    t.after(() => own.kill().then(() => removeStore(own.store)))
    const code = await page.getByRole('tabpanel').locator('pre').innerText()
    await assertAccessible(page)
    const sizes = await page.evaluate<[string, number][]>(`document.fonts.ready.then(() =>
      performance.getEntries().filter(entry => 'transferSize' in entry).map(entry => [entry.name, entry.transferSize]))`)
    const loaded = sizes.filter(([name]) => !name.includes('/api/')).reduce((total, [, size]) => total + size, 0)
    assert.ok(loaded > 100_000 && loaded <= 300_000, `${loaded} bytes`)

    await button(page, 'Send').click()
    await sees(rowsOf(page, 'Messages'), '{"hello": "Bayou"}')
    await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', code], { cwd: root })
    await sees(rowsOf(page, 'Messages'), '{"hello":"kafkajs"}')
    const { rows } = await httpClient({ url: own.http }).call('POST /sql', { sql: 'SELECT hello FROM greetings ORDER BY 1' })
    assert.deepEqual(rows, [['Bayou'], ['kafkajs']])
    await link(page, 'Overview').click()
    await button(page, 'Check again').last().click()
    await page.locator('.findings li').first().waitFor()
    await button(page, 'Check again').and(page.locator('[aria-busy=false]')).last().waitFor()
    assert.equal(await page.locator('.page-title .badge').innerText(), 'Healthy', await page.locator('.findings').first().innerText())
    await sees(page.getByRole('group', { name: 'Last backup' }).locator('.badge.plain'), 'Not scheduled')
  })

  test('the badge follows the doctor', async t => {
    const page = await open(t, at(''))
    await page.locator('.findings li').first().waitFor()
    for (const [severity, badge] of Object.entries({ warning: 'Needs attention', info: 'Healthy' })) {
      const findings = [{ id: 'a.check', severity, subject: 'topic a', message: `One ${severity}.`, advice: null }]
      await page.route(/\/v1\/doctor/, route => route.fulfill({ json: { findings } }))
      await button(page, 'Check again').first().click()
      await sees(page, `One ${severity}.`)
      await sees(page, badge)
      assert.equal(await page.getByText('topic a: One').count(), severity === 'warning' ? 1 : 0)
    }
  })

  test('the overview shows health, live rates, the bill, findings and brokers', async t => {
    const page = await open(t, at(''), { colorScheme: 'dark' })
    await page.locator('.findings li').first().waitFor()
    await sees(page, (await page.locator('.findings :is(li.warning, li.error)').count()) === 0 ? 'Healthy' : 'Needs attention')
    const legend = page.locator('.chart', { hasText: 'Produce latency' }).locator('.legend')
    await eventually('a latency in the chart', async () => {
      await produce('greetings', [{ value: 'x' }])
      return /\d m?s/.test(await legend.innerText())
    })
    await sees(page.locator('.bill-total'), /^\$[\d,]+\.\d\d$/)
    await sees(page.getByRole('group', { name: 'Last backup' }), 'Not scheduled')
    await assertAccessible(page)
    await link(page, 'Broker 0').click()
    await field(page, 'Filter settings').fill('table.flush.interval.ms')
    await sees(rowsOf(page, 'Settings'), /^100$/)
    await button(page, 'Use the light theme').click()
    await page.reload()
    await button(page, 'Use the dark theme').waitFor()
    await assertAccessible(page)
  })

  test('a latency chart is empty while nothing is produced, and shows a single value as a point', async t => {
    const page = await open(t, at('topics'))
    const now = Date.now()
    const latencies = Array.from({ length: 360 }, (_, step) => (step < 20 ? 2 : step === 240 ? 9 : null))
    const rates = latencies.map((ms, step) => ({ time: now - (360 - step) * 10_000, produceP50: ms, produceP99: ms }))
    await page.route('**/history', route => route.fulfill({ json: { rates } }))
    await page.goto(at(''))
    const canvas = page.locator('.chart', { hasText: 'Produce latency' }).locator('canvas')
    // The grid and the labels are gray.
    const isDrawn = (from, to) =>
      canvas.evaluate(
        (element, [from, to]) =>
          element
            .getContext('2d')
            .getImageData(from * element.width, 0, (to - from) * element.width, element.height)
            .data.some((red, at, data) => at % 4 === 0 && data[at + 3] > 200 && red - data[at + 2] > 80),
        [from, to],
      )
    await eventually('the point', () => isDrawn(0.6, 0.8))
    assert.deepEqual([await isDrawn(0, 0.25), await isDrawn(0.25, 0.6)], [true, false])
  })

  test('the overview shows the groups with the largest lag, and how old their next record is', async t => {
    const own = await startTestBroker({ store: 'memory:' })
    const client = httpClient({ url: own.http })
    const records = Array.from({ length: 9 }, () => ({ value: 'x', partition: 0, timestamp: Date.now() - 7_200_000 }))
    await client.call('POST /topics', { name: 'jobs', partitions: 1 })
    await client.call('POST /topics/:topic/records', { topic: 'jobs', records })
    for (let lag = 1; lag <= 6; lag++)
      await client.call('POST /groups/:group/reset', { group: `g${lag}`, topic: 'jobs', to: { offset: 9 - lag } })
    const page = await open(t, own.http)
    t.after(() => own.kill())
    await sees(rowsOf(page, 'Highest consumer lag').first(), '2 h')
    assert.deepEqual(await rowsOf(page, 'Highest consumer lag').getByRole('link').allInnerTexts(), ['g6', 'g5', 'g4', 'g3', 'g2'])
    await assertAccessible(page)
  })

  test('the overview of any broker shows the last backup, an erasure and the maintenance that waits', async t => {
    // The next backup is not due for a day. A schedule needs the address of a store, which is not opened.
    const [store, target] = [new MemoryStore(), join(tmpdir(), 'bayou-never-written')]
    await writeBackupNote(store, { id: '1', target, startedMs: Date.now() - 7_200_000, expiresMs: null, isComplete: true })
    const flags = { '--store': `${target}-store`, '--http': '127.0.0.1:0', '--backup-target': target, '--backup-interval-ms': '86400000' }
    const cluster = await TestCluster.start(2, { store, flags })
    const [first, second] = [cluster.brokers[0]!, cluster.brokers[1]!]
    const url = `http://127.0.0.1:${second.addresses.http!.port}`
    const page = await open(t, url, { viewport: { width: 400, height: 800 } })
    t.after(() => cluster.stop())
    const panel = (name: string) => page.getByRole('group', { name })
    await sees(panel('Last backup'), /^2 h agoOn schedule$/)
    await sees(panel('Erasures'), 'None in progress')

    // These faults last, so the erasure and the backup stay as they are.
    const unreadOrder = { operations: ['get'], prefix: erasuresPrefix, failBefore: 1, error: 'denied' } as const
    first.store.rules = [unreadOrder]
    second.store.rules = [unreadOrder, { prefix: backupNotePrefix, failBefore: 1, error: 'denied' }]
    await cluster.createTopic('people', first)
    await cluster.move(internalBundle, second)
    await httpClient({ url }).call('POST /topics/:topic/erasures', { topic: 'people', keys: ['a-personal-key'] })
    t.mock.getter(first.engine, 'maintenanceBacklog', () => ({ tables: 1, lagMs: 1_200_000, topic: 'people' }))
    await page.reload()
    await sees(panel('Last backup'), /can write to backup\.target/)
    await sees(panel('Erasures').locator('li', { hasText: 'people' }), 'Step 1 of 3')
    await sees(panel('Pending maintenance'), 'pending for 20 min on broker 0, for topic people')
    await sees(panel('Pending maintenance'), 'table.worker.threads')
    assert.doesNotMatch(await page.content(), /a-personal-key/)
    await assertAccessible(page)
  })

  test('topics are created, found, sorted and changed, by the keyboard too; what destroys data asks first', async t => {
    const page = await open(t, at('topics'))
    await button(page, 'Create topic').press('Enter')
    await field(page, 'Name').fill('wide')
    await field(page, 'Partitions').fill('9')
    await field(page, 'Additional configs').fill('no.such.config=1')
    await field(page, 'Name').press('Enter')
    await sees(page.getByRole('alert'), 'no.such.config')
    await assertAccessible(page)
    await field(page, 'Additional configs').fill('')
    await submit(page, 'Create')
    await sees(page, '0 records in 9 partitions')

    await link(page.getByRole('navigation', { name: 'Main' }), 'Topics').click()
    await button(page, 'Partitions').click()
    await sees(rowsOf(page, 'Topics').first(), 'wide')
    await button(page, 'Records').click()
    await sees(rowsOf(page, 'Topics').first(), 'greetings')
    await button(page, 'Size').click()
    await sees(rowsOf(page, 'Topics').first(), /greetings.*Regular.*\d k?B.*Forever/)
    await button(page, 'Records/s').click()
    await eventually('a rate', async () => {
      await produce('greetings', [{ value: 'x' }])
      return /[1-9]/.test(await rowsOf(page, 'Topics').first().locator('td').nth(5).innerText())
    })
    await page.keyboard.press('/')
    await page.keyboard.type('WID')
    await page.reload()
    await sees(page, '1 of 2 topics')
    await assertAccessible(page)

    await produce('wide', [{ value: 'a' }])
    await page.goto(at('topics/wide/configs?q=retention.ms'))
    await button(page, 'Edit retention.ms').click()
    await field(page, 'Value').fill('172800000')
    assert.ok(await button(page, 'Save').isDisabled())
    await field(page, /to confirm/).fill('wide')
    await submit(page, 'Save')
    await sees(page, '2 days')

    await link(page, 'Partitions').click()
    for (const [action, outcome] of [
      ['Delete records', '0 records in 9 partitions'],
      ['Delete topic', /^1 topic$/],
    ] as const) {
      await choose(page, action)
      await field(page, /to confirm/).fill('wid')
      await page.keyboard.press('Enter')
      assert.ok(await button(page, action).isDisabled())
      assert.equal((await api.call('GET /topics/:topic', { topic: 'wide' })).records, action === 'Delete records' ? 1 : 0)
      await field(page, /to confirm/).fill('wide')
      await submit(page, action)
      await sees(page, outcome)
    }
    await page.goBack()
    await sees(page, 'Topic not found')

    await page.goto(at('topics'))
    await button(page, 'Undelete wide').click()
    await field(page, 'Name').fill('again')
    await submit(page, 'Undelete')
    await sees(rowsOf(page, 'Topics'), 'again')
    await api.call('DELETE /topics/:topic', { topic: 'again' })
    await button(page, 'Purge again').click()
    await field(page, /to confirm/).fill('again')
    await submit(page, 'Purge')
    assert.deepEqual((await api.call('GET /deleted-topics', {})).topics, [])
  })

  test('messages are paged, found by offset, time and text, and followed', async t => {
    const start = Math.floor(Date.now() / 1000) * 1000 - 3_600_000
    const numbered = (_: unknown, n: number) => ({ key: `k${n}`, value: n % 2 ? `odd ${n}` : `even ${n}`, timestamp: start + n * 1000 })
    await fill('numbers', Array.from({ length: 300 }, numbered))
    const page = await open(t, at('topics/numbers'))
    const first = rowsOf(page, 'Messages').first()
    await sees(first, 'odd 299')
    await button(page, 'Older').click()
    await sees(first, 'odd 249')
    await field(page, 'Start').selectOption('offset')
    await field(page, 'Offset').fill('120')
    await button(page, 'Go').click()
    await sees(first, 'even 120')
    await field(page, 'Start').selectOption('time')
    await field(page, 'Time').fill(new Date(start + 200_000 + 9 * 3_600_000).toISOString().slice(0, 19).replace(/:00$/, ''))
    await button(page, 'Go').click()
    await sees(first, 'even 200')

    await field(page, 'Start').selectOption('latest')
    await page.getByRole('searchbox').fill('ODD')
    await page.keyboard.press('Enter')
    await sees(page, '100 results')
    await button(page, 'Continue').click()
    await sees(page, '150 results in all 300 offsets')
    assert.equal((await exported(page, 'all', 'jsonl')).trim().split('\n').length, 150)
    await field(page, 'Search in').selectOption('key')
    await sees(page, 'No matching messages')

    await button(page, 'Clear').click()
    await field(page, 'Start').selectOption('latest')
    await sees(first, 'odd 299')
    // More than the tail keeps.
    await produce('numbers', [...Array.from({ length: 1000 }, () => ({ value: 'flood' })), { value: 'after the flood' }])
    await sees(first, 'after the flood')
    assert.ok((await rowsOf(page, 'Messages').count()) <= 300)
    await button(page, 'Pause').click()
    await produce('numbers', [{ value: 'while paused' }])
    await button(page, 'Resume').click()
    await sees(first, 'while paused')
  })

  test('an export says what an open transaction holds back', async t => {
    await fill('held', [{ value: 'before' }])
    const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
    const producer = kafka.producer({ transactionalId: 'held', transactionTimeout: 600_000 })
    await producer.connect()
    t.after(() => producer.disconnect())
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'held', messages: [{ value: 'open' }] })
    const page = await open(t, at('topics/held'))
    await sees(rowsOf(page, 'Messages'), 'before')
    assert.equal((await exported(page, 'all', 'jsonl')).trim().split('\n').length, 1)
    const warning = page.locator('.toast', { hasText: /Exported 1 message\s+An open transaction is blocking/ })
    await warning.waitFor()
    await assertAccessible(page)
    // A confirmation without a warning goes by itself.
    await exported(page, 'shown', 'jsonl')
    await page.locator('.toast').nth(1).waitFor({ state: 'detached' })
    await button(warning, 'Dismiss').click()
    await warning.waitFor({ state: 'detached' })
    await transaction.abort()
  })

  test('a search can be stopped', async t => {
    const page = await open(t, at('topics/numbers'))
    // Holds the request back, as a long search would.
    await page.route('**/records/search?*', () => {})
    await page.getByRole('searchbox').fill('odd')
    await Promise.all([page.waitForRequest('**/records/search?*'), page.keyboard.press('Enter')])
    await Promise.all([page.waitForEvent('requestfailed', request => request.url().includes('/search')), button(page, 'Stop').click()])
    await sees(page, 'No matches so far')
  })

  test('messages stay text: markup, big numbers, bytes and formulas', async t => {
    const json = `{"id":12345678901234567891,"deep":{"deeper":{"text":"${markup}"}}}`
    const long = `${'x'.repeat(10_000)}the end`
    await fill('odd', [
      { value: long },
      { key: '=1+1', value: '@SUM(A1),"x"' },
      { key: markup, value: json, headers: [{ key: markup, value: markup }] },
    ])
    const page = await open(t, at('topics/odd'), { colorScheme: 'dark' })
    await page.locator('.message button').first().press('Enter')
    const detail = page.locator('.detail')
    await sees(detail, '12345678901234567891')
    await button(detail, /"deeper"/).click()
    assert.equal(await detail.getByText(markup).count(), 4)
    assert.equal(await page.locator('main img, main script').count(), 0)
    await assertAccessible(page)
    await page.locator('.message').last().click()
    await sees(detail, 'the end')

    await button(page, 'Produce').click()
    await field(page.getByRole('dialog'), 'Value').fill('00 ff 41')
    await field(page, 'Value format').selectOption('hex')
    await button(page, 'Add header').click()
    await field(page, 'Header name').fill('from')
    await field(page, 'Header value').fill('console')
    await submit(page, 'Send')
    await sees(rowsOf(page, 'Messages').first(), '00 ff 41')
    const { key, value, headers } = (await read('odd')).at(-1)!
    assert.deepEqual({ key, value, headers }, { key: null, value: { base64: 'AP9B' }, headers: [{ key: 'from', value: 'console' }] })

    const csv = await exported(page, 'shown', 'csv')
    assert.ok(csv.includes(`,"'=1+1","'@SUM(A1),""x""",`) && csv.includes(long), csv.slice(0, 600))
    const lines = (await exported(page, 'all', 'jsonl')).trim().split('\n')
    assert.deepEqual(
      lines.map(line => (JSON.parse(line) as NewRecord).value),
      [long, '@SUM(A1),"x"', json, { base64: 'AP9B' }],
    )
  })

  test('the table shows its columns, history and versions, and can be attached', async t => {
    await fill('orders', [{ value: '{"amount":3}' }], { 'bayou.value.format': 'json' })
    const flushed = (rows: number) =>
      eventually('the flush', async () => (await api.call('GET /topics/:topic/table', { topic: 'orders' })).rows === rows)
    await flushed(1)
    await produce('orders', [{ value: '{"amount":"three"}' }])
    await flushed(2)
    const page = await open(t, at('topics/orders/table'))
    await sees(rowsOf(page, 'Columns'), 'amount')
    await sees(rowsOf(page, 'Fields without a column'), 'The value’s type does not match the column type.')
    await sees(rowsOf(page, 'Commits'), /bayou/i)
    await sees(rowsOf(page, 'Files'), '.parquet')
    await page.getByRole('tab', { name: 'Polars' }).click()
    await sees(page, `pl.scan_delta("${join(broker.store, 'topics', 'orders')}")`)
    const { version } = await api.call('GET /topics/:topic/table/version', { topic: 'orders', offset: 0 })
    await field(page, 'Offset').fill('0')
    await button(page, 'Find version').click()
    await sees(page, `was added in version ${version}.`)
    await assertAccessible(page)
    await link(page, 'View messages').click()
    await sees(page, '1 message, oldest first')
    await sees(rowsOf(page, 'Messages'), 'three')

    await cp(join(broker.store, 'topics', 'orders'), join(broker.store, 'lake', 'copy'), { recursive: true })
    await page.goto(at('topics'))
    await button(page, 'Attach table').click()
    await field(page, 'Table location').fill(join(broker.store, 'lake', 'copy'))
    await submit(page, 'Attach')
    // The list shows only the start of a row, and its template comes before its fields.
    await sees(rowsOf(page, 'Messages'), '"valueTemplate"')
    const { records } = await api.call('GET /topics/:topic/records', { topic: 'copy' })
    assert.ok(records.some(({ value }) => JSON.parse(value as string).amount === 3))
  })

  test('a group shows its members and lag, is reset after a preview, and deleted after a question', async t => {
    const id = `a/b?c#%20${markup}`
    const consumer = new Kafka({ brokers: [broker.address], clientId: markup, logLevel: logLevel.NOTHING }).consumer({
      groupId: id,
      maxWaitTimeInMs: 100,
    })
    t.after(() => consumer.disconnect())
    await fill(
      'jobs',
      Array.from({ length: 10 }, () => ({ value: 'job', timestamp: Date.now() - 3 * 3_600_000 })),
    )
    await consumer.subscribe({ topic: 'jobs', fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })
    await consumer.commitOffsets([{ topic: 'jobs', partition: 0, offset: '3' }])
    const page = await open(t, at('topics/jobs/groups'), { viewport: { width: 360, height: 800 } })
    const isLagInSight = async (table: string) => {
      const { x, width } = (await rowsOf(page, table).locator('td').last().boundingBox())!
      return x + width <= 360
    }
    assert.ok(await isLagInSight('Groups'))
    await link(page, id).click()
    await sees(rowsOf(page, 'Members'), markup)
    assert.ok(await isLagInSight('Lag by partition'))
    assert.deepEqual((await rowsOf(page, 'Lag by partition').locator('td').allInnerTexts()).slice(3), ['3', '10', '3 h', '7'])

    // A real cause takes five minutes.
    const causes = [true, false].map(isFault => ({
      kind: 'no-member',
      topic: `${isFault}`,
      message: `Fault: ${isFault}`,
      advice: '',
      isFault,
    }))
    const detail = { ...(await api.call('GET /groups/:group', { group: id })), causes }
    await page.route('**/api/v1/groups/*', route => route.fulfill({ json: detail }))
    await page.reload()
    await sees(page.locator('.notice.warning'), 'Fault: true')
    await sees(page.locator('.notice.plain'), 'Fault: false')
    await page.unrouteAll()

    await button(page, 'Reset offsets').click()
    await sees(page, 'Stop its consumers first')
    await consumer.disconnect()
    await field(page, 'Reset to').selectOption('offset')
    await field(page, 'Offset').fill('8')
    await sees(page, 'reprocess 0 records and skip 5')
    await assertAccessible(page)
    const lag = async () => (await api.call('GET /groups/:group', { group: id })).lag
    assert.equal(await lag(), 7)
    await submit(page, 'Reset offsets')
    assert.equal(await lag(), 2)

    await choose(page, 'Delete group')
    await page.getByRole('alertdialog').waitFor()
    assert.equal(await lag(), 2)
    await submit(page, 'Delete group')
    await sees(page, 'No groups yet')
  })

  test('users, ACLs and quotas are created and deleted, in a narrow window', async t => {
    const page = await open(t, at('users'), { viewport: { width: 380, height: 800 } })
    async function removes(table: string, action: string, emptyTitle: string): Promise<void> {
      await sees(rowsOf(page, table), markup)
      await assertAccessible(page)
      assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 380)
      await button(page, /^Delete/).click()
      await submit(page, action)
      await sees(page, emptyTitle)
    }
    await button(page, 'Create user').click()
    await field(page, 'Name').fill(markup)
    await field(page, 'Password').fill('secret')
    await submit(page, 'Save')
    await removes('Users', 'Delete user', 'No users stored in the cluster')

    await link(page, 'ACLs').click()
    await button(page, 'Create ACLs').click()
    await field(page, 'Principal').fill(`User:${markup}`)
    await field(page, 'Name').fill(' ')
    await field(page, 'WRITE').check()
    await button(page.locator('.dialog'), 'Create').click()
    await sees(page.getByRole('alert'), /name/i)
    await field(page, 'Name').fill('orders ')
    await submit(page, 'Create')
    const { acls } = await api.call('GET /acls', {})
    assert.deepEqual(
      acls.map(acl => [acl.permission, acl.operation, acl.resourceType, acl.resourceName, acl.patternType, acl.host]),
      [['ALLOW', 'WRITE', 'TOPIC', 'orders', 'LITERAL', '*']],
    )
    await removes('ACLs', 'Delete ACL', 'No ACLs yet')

    await link(page, 'Quotas').click()
    await button(page, 'Set quota').click()
    await field(page, 'User').fill(markup)
    await field(page, 'Produce (bytes/s)').fill('5000000')
    await submit(page, 'Save')
    await sees(page, '5 MB/s')
    await removes('Quotas', 'Delete quota', 'No quotas')
  })

  test('a link is created, paused and deleted; the warning of a forced promotion stays', async t => {
    const source = await startTestBroker({ store: 'memory:' })
    t.after(() => source.kill())
    await httpClient({ url: source.http }).call('POST /topics', { name: 'elsewhere', partitions: 1 })
    const page = await open(t, at('links'))
    await button(page, 'Create link').click()
    await field(page, 'Name').fill('old')
    await field(page, 'Source bootstrap servers').fill(source.address)
    await submit(page, 'Create')
    await link(page, 'old').click()
    await sees(rowsOf(page, 'Mirrors'), 'copying')
    await assertAccessible(page)
    await button(page, 'Pause').click()
    await submit(page, 'Pause link')
    await sees(rowsOf(page, 'Mirrors'), 'paused')
    await source.kill()
    await button(page, 'Promote elsewhere').click()
    await field(page, /Force: promote even if the source/).check()
    await field(page, /to confirm/).fill('elsewhere')
    await submit(page, 'Promote')
    await sees(rowsOf(page, 'Mirrors'), 'promoted')
    await button(page, 'Delete').click()
    await field(page, /to confirm/).fill('old')
    await submit(page, 'Delete link')
    await sees(page, 'No links yet')
    await page.locator('.toast', { hasText: 'Deleted old' }).waitFor({ state: 'detached' })
    assert.match(await page.locator('.toast.warning').innerText(), /^Promoted elsewhere\nThe source did not respond/)
  })
})
