/** The SQL editor in Chromium. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { describe, test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { startTestBroker } from '../support/broker.ts'
import { assertAccessible, button, field, link, needsBrowser, rowsOf, sees, useBrowser } from './browser.ts'

const markup = '=<img src=x onerror=alert(1)>'

describe('SQL in the console', needsBrowser, () => {
  const open = useBrowser()

  test('a statement is completed, run, charted, exported, shared and cancelled', async t => {
    const broker = await startTestBroker({ store: 'memory:', args: ['--sql-timeout-ms', '600000'] })
    t.after(() => broker.kill())
    const api = httpClient({ url: broker.http })
    await api.call('POST /topics', { name: 'web-orders', configs: { 'bayou.value.format': 'json', 'bayou.table.retention.ms': '-1' } })
    const orders = [markup, 'fr', 'fr', null].map((country, id) => ({ id, customer: { country } }))
    await api.call('POST /topics/:topic/records', {
      topic: 'web-orders',
      records: orders.map(order => ({ value: JSON.stringify(order), headers: [{ key: 'source', value: 'web' }] })),
    })
    await api.call('POST /sql', { sql: 'FROM "web-orders"' })

    const page = await open(t, `${broker.http}/#/topics/web-orders/partitions`, { colorScheme: 'dark' })
    const statements: string[] = []
    page.on('request', request => request.url().endsWith('/sql') && statements.push(request.postDataJSON().sql))
    await link(page, 'Query').click()
    const editor = field(page, 'Statement')
    assert.equal(await editor.inputValue(), 'SELECT timestamp, key, id, customer\nFROM "web-orders"\nLIMIT 100')
    await button(page, 'Latest row per key').waitFor()
    await editor.fill('')
    await page.keyboard.type('FROM web-')
    await page.keyboard.press('Tab')
    await page.keyboard.type(' SELECT countr')
    await sees(page.getByRole('listbox'), 'customer.country')
    await assertAccessible(page)
    await page.keyboard.press('Enter')
    await page.keyboard.insertText(', -sum(id) AS total GROUP BY 1 ORDER BY 1')
    await page.keyboard.press('Control+Enter')
    await sees(page, /web-orders at version \d/)
    assert.deepEqual(await rowsOf(page, 'Result').allInnerTexts(), [`${markup}\t0`, 'fr\t-3', 'NULL\t-3'])
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'CSV').click()])
    assert.equal(await readFile(await download.path(), 'utf8'), `\uFEFF"country","total"\r\n"'${markup}",0\r\n"fr",-3\r\n,-3\r\n`)
    const [json] = await Promise.all([page.waitForEvent('download'), button(page, 'JSON').click()])
    assert.deepEqual(JSON.parse(await readFile(await json.path(), 'utf8')), [
      { country: markup, total: 0 },
      { country: 'fr', total: -3 },
      { country: null, total: -3 },
    ])
    await button(page, 'Chart').click()
    await sees(field(page, 'Bars'), markup)
    await assertAccessible(page)

    const sql = 'FROM "web-orders" SELECT customer.country, -sum(id) AS total GROUP BY 1 ORDER BY 1'
    await page.reload()
    await button(page, sql).waitFor()
    assert.equal(await editor.inputValue(), sql)
    await editor.fill('SELECT count(*) FROM range(1000000000000000)')
    await button(page, 'Run').click()
    await button(page, 'Cancel').click()
    await sees(page, 'The query was cancelled.')
    // The broker runs one query at a time, so this one shows that the last has ended.
    await editor.fill('SELECT range AS x, x * x AS y FROM range(1001)')
    await button(page, 'Run').click()
    await sees(page, 'The result was truncated to 1,000 rows')
    await sees(page.locator('.legend'), '998,001')
    await editor.fill('SELEC 1')
    await button(page, 'Run').click()
    await sees(page.getByRole('alert'), /syntax error/)
    // No link has run its statement.
    assert.deepEqual(
      statements.filter(one => one.includes('web-orders')),
      [sql],
    )
    await editor.fill(`SELECT headers['source'] FROM "web-orders"`)
    await button(page, 'Run').click()
    await sees(page, "decode([h.value FOR h IN headers IF h.key = 'source'][-1])")
  })

  test('a statement is saved as a view, and a query of it says how old its result is', async t => {
    const broker = await startTestBroker({ store: 'memory:', args: ['--sql-timeout-ms', '150000'] })
    t.after(() => broker.kill())
    const page = await open(t, `${broker.http}/#/sql`)
    await field(page, 'Statement').fill('SELECT count(*) AS n FROM range(3)')
    await button(page, 'Save as view').click()
    await field(page, 'Name').fill('three')
    await field(page, 'Refresh a table').selectOption('Every hour')
    await assertAccessible(page)
    await button(page, 'Create').click()
    await sees(page, 'Created views.three')
    assert.equal((await httpClient({ url: broker.http }).call('GET /views/:view', { view: 'three' })).everyMs, 3_600_000)
    await field(page, 'Statement').fill('FROM views.three')
    await button(page, 'Run').click()
    await sees(page, /views\.three as of/)
  })

  test('a statement is saved as a topic, whose page has its query and its failed records', async t => {
    const broker = await startTestBroker({ store: 'memory:', args: ['--sql-timeout-ms', '150000'] })
    t.after(() => broker.kill())
    const api = httpClient({ url: broker.http })
    await api.call('POST /topics', { name: 'orders', configs: { 'bayou.value.format': 'auto' } })
    await api.call('POST /topics/:topic/records', { topic: 'orders', records: [{ value: '{"id":1}' }, { value: 'bad' }] })
    const page = await open(t, `${broker.http}/#/sql`)
    const save = async (sql: string): Promise<void> => {
      await field(page, 'Statement').fill(sql)
      await button(page, 'Save as topic').click()
      await field(page, 'Name').fill('ids')
      await page.getByLabel('Skip filtered-out records').check()
      await field(page, 'If a record fails').selectOption('list')
      await button(page, 'Create').click()
    }
    await save('SELECT id FROM orders LIMIT 100')
    await sees(page.getByRole('alert'), /LIMIT/)
    await assertAccessible(page)
    await page.keyboard.press('Escape')
    await save('SELECT id FROM orders')
    await sees(page, 'This topic is derived from other topics.')
    await link(page, '1 failed record').waitFor()
    await assertAccessible(page)

    await link(page.getByRole('navigation', { name: 'Main' }), 'Topics').click()
    await sees(rowsOf(page, 'Topics'), 'Derived')
    const row = rowsOf(page, 'Topics').filter({ has: link(page, 'ids') })
    // Its offsets also count the marker of a transaction.
    assert.equal(await row.getByRole('cell').nth(2).innerText(), '1')
    await api.call('PATCH /derived-topics/:topic', { topic: 'ids', onError: 'stop' })
    await api.call('POST /derived-topics', { name: 'none', sql: 'SELECT id FROM orders WHERE id < 0', from: 'latest', onError: 'list' })
    await api.call('POST /topics/:topic/records', { topic: 'orders', records: [{ value: 'bad' }] })
    await sees(row, 'Derived, stopped')
    await link(page, 'ids').click()
    await button(page.getByRole('alert'), 'Resume topic').waitFor()
    await assertAccessible(page)
    await link(page, /^View the record at offset \d of partition \d of orders$/).click()
    await page.getByRole('heading', { name: 'orders' }).waitFor()
    await sees(page.locator('tbody > tr').first(), /^bad$/)

    await link(page, 'Query').click()
    assert.match(await field(page, 'Statement').inputValue(), /LIMIT 100$/)
    await button(page, 'Save as topic').click()
    await sees(page, 'saved without the query’s LIMIT')
    await field(page, 'Name').fill('copy')
    await field(page, 'If a record fails').selectOption('list')
    await button(page, 'Create').click()
    await sees(page, 'This topic is derived from other topics.')
    assert.equal((await api.call('GET /derived-topics/:topic', { topic: 'copy' })).sql, 'SELECT timestamp, key, id\nFROM orders')

    await link(page.getByRole('navigation', { name: 'Main' }), 'Topics').click()
    await link(page, 'none').click()
    await sees(page, 'This topic is derived from other topics.')
    await sees(page, /^No messages/)
    assert.equal(await page.getByRole('tabpanel').count(), 0)
    await link(page.getByRole('navigation', { name: 'Main' }), 'Groups').click()
    await field(page, 'Internal groups').waitFor()
    await sees(page, 'No groups yet')
    await field(page, 'Internal groups').click()
    await sees(rowsOf(page, 'Groups'), '__derived.')
    await api.call('POST /groups/:group/reset', { group: 'readers', topic: 'orders', to: { offset: 0 } })
    await page.goto(broker.http)
    await sees(rowsOf(page, 'Highest consumer lag'), 'readers')
    assert.equal(await page.locator('main a[href="#/groups"]').innerText(), '1')
  })
})
