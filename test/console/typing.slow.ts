/** From bytes to columns with one button, in Chromium. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { avro, base64, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { startTestBroker } from '../support/broker.ts'
import { assertAccessible, button, needsBrowser, rowsOf, sees, useBrowser } from './browser.ts'

describe('the format auto in the console', needsBrowser, () => {
  const open = useBrowser()

  test('a topic of Avro shows the columns that it would get, gets them, and shows what is left to type', async t => {
    const broker = await startTestBroker({ store: 'memory:', args: ['--sql-timeout-ms', '150000'] })
    t.after(() => broker.kill())
    const api = httpClient({ url: broker.http })
    const placed = { name: 'placed', type: { type: 'long', logicalType: 'timestamp-millis' } }
    const items = { name: 'items', type: { type: 'array', items: JSON.parse(record('Item', { name: 'sku', type: 'string' })) } }
    const schema = record('Order', { name: 'amount', type: 'long' }, placed, items)
    const { id } = await new RestClient(broker.http).register('orders-value', schema)
    const records = [1, 2].map(n => ({ key: `{"id":${n}}`, value: base64(withId(id, avro(n, 0, 0))) }))
    // Without a budget, the older rows wait.
    await api.call('POST /topics', { name: 'orders', partitions: 1, configs: { 'bayou.table.retype.bytes.max': '0' } })
    await api.call('POST /topics/:topic/records', { topic: 'orders', records })
    await api.call('POST /sql', { sql: 'SELECT count(*) FROM orders' })

    const page = await open(t, `${broker.http}/#/topics/orders/table`)
    await sees(page, 'Detected message format: Avro')
    await sees(rowsOf(page, 'Columns with the auto format').filter({ hasText: 'placed' }), 'timestamp')
    await button(rowsOf(page, 'Columns with the auto format'), 'array<struct> 1 field').click()
    await sees(page, 'sku: string')
    await assertAccessible(page)
    await button(page, 'Use these columns').click()
    await sees(page, 'Remaining: 2 rows in 1 file')
    await button(page, 'Use these columns').waitFor({ state: 'detached' })
    await assertAccessible(page)

    await api.call('PATCH /topics/:topic/configs', { topic: 'orders', configs: { 'bayou.table.retype.bytes.max': null } })
    await button(rowsOf(page, 'Columns').filter({ hasText: 'keyFields' }), 'struct 1 field').click()
    await sees(rowsOf(page, 'Columns'), 'id: long')
    await page.getByText('Backfilling typed columns for older rows').waitFor({ state: 'detached' })
    const { rows, warnings } = await api.call('POST /sql', { sql: 'SELECT sum(amount), sum(keyFields.id) FROM orders' })
    assert.deepEqual([rows, warnings], [[[3, 3]], []])
  })
})
