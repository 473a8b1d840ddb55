/** The views of the schema registry, and decoded messages, in Chromium. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, before, describe, test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { avro, base64, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { assertAccessible, button, field, link, needsBrowser, rowsOf, sees, submit, useBrowser } from './browser.ts'

const markup = '<img src=x onerror=alert(1)>'
const big = 2n ** 63n - 1n

describe('schemas in the console', needsBrowser, () => {
  const open = useBrowser()
  let broker: TestBroker
  let bytes: Buffer
  before(async () => {
    broker = await startTestBroker()
    const registry = new RestClient(broker.http)
    await registry.register(markup, record('Money', { name: 'cents', type: 'long', doc: markup }))
    const references = [{ name: 'Money', subject: markup, version: 1 }]
    const total = { name: 'total', type: 'Money' }
    const first = await registry.register('orders-value', record('Order', total), { references })
    await registry.register('archive-value', first.schema, { references })
    await registry.register('orders-value', record('Order', total, { name: 'coupon', type: 'string', default: '' }), { references })
    bytes = withId(first.id, avro(big))
    const records = [bytes, withId(first.id, avro(5))].map(value => ({ value: base64(value), partition: 0 }))
    await httpClient({ url: broker.http }).call('POST /topics/:topic/records', { topic: 'orders', records })
  })
  after(async () => {
    await broker.kill()
    await removeStore(broker.store)
  })

  test('a subject is found, and shows its level, its changes and its references', async t => {
    const page = await open(t, `${broker.http}/#/schemas`, { colorScheme: 'dark' })
    await field(page, 'Filter subjects').fill('ORD')
    await sees(page, '1 of 3 subjects')
    await sees(rowsOf(page, 'Subjects'), 'BACKWARD')
    await link(page, 'orders-value').click()
    await sees(page, 'A new version must be able to read data written with the previous version')
    await button(page, 'Changes').click()
    await sees(page.locator('ins'), '"coupon"')
    await assertAccessible(page)
    await link(rowsOf(page, 'References'), markup).click()
    await sees(page.getByRole('group', { name: 'Schema', exact: true }), markup)
    await sees(rowsOf(page, 'Referenced by'), 'archive-value')
  })

  test('a schema is registered, with a reference; one that is not compatible is refused with the reason', async t => {
    const page = await open(t, `${broker.http}/#/schemas`)
    const register = async (...fields: object[]) => {
      await field(page.getByRole('dialog'), 'Schema').fill(record('Refund', ...fields))
      await field(page.getByRole('dialog'), 'References').fill(`Money ${markup} 1\n`)
      await submit(page, 'Register')
    }
    await button(page, 'Register schema').click()
    await field(page.getByRole('dialog'), 'Subject').fill('a/b?#')
    await assertAccessible(page)
    await register({ name: 'total', type: 'Money' })
    await sees(page, '1 version in total')
    await button(page, 'Register schema').click()
    await field(page.getByRole('dialog'), 'Schema').fill(record('Refund', { name: 'reason', type: 'string' }))
    await button(page.getByRole('dialog'), 'Register').click()
    await sees(page.getByRole('alert'), 'reason')
    await register({ name: 'reason', type: 'string', default: '' })
    await sees(page, '2 versions in total')
  })

  test('messages are searched, shown and exported decoded, keep their bytes, and lead to their version', async t => {
    const page = await open(t, `${broker.http}/#/topics/orders/schemas`)
    await sees(rowsOf(page, 'Subjects'), 'orders-value')
    await page.goto(`${broker.http}/#/topics/orders/messages?q=775807`)
    await sees(page, 'in all 2 offsets')
    await rowsOf(page, 'Messages').click()
    await sees(page.locator('.json-line'), String(big))
    await assertAccessible(page)
    const downloaded = async (action: Promise<void>) =>
      readFile(await (await Promise.all([page.waitForEvent('download'), action]))[0].path())
    assert.deepEqual(await downloaded(button(page, 'Download the value').click()), bytes)
    await button(page, 'Export').click()
    const line = String(await downloaded(submit(page, 'Download')))
    assert.ok(line.endsWith(`,"valueJson":{"total":{"cents":${big}}}}\n`), line)
    assert.deepEqual(JSON.parse(line).value, base64(bytes))
    await link(page, 'Avro, id 2').click()
    await page.waitForURL(/#\/schemas\/orders-value\?version=1$/)
    await sees(rowsOf(page, 'Same schema'), 'archive-value')
    await page.goBack()
    await rowsOf(page, 'Messages').waitFor()
  })

  test('a new message is encoded with the schema, and plain text gets a warning', async t => {
    const page = await open(t, `${broker.http}/#/topics/orders/messages`)
    const dialog = page.getByRole('dialog')
    await button(page, 'Produce').click()
    await sees(dialog, 'will be encoded with schema 3 (Avro, orders-value)')
    await field(dialog, 'Value').fill('{"total":{"cents":"many"}}')
    await field(dialog, 'Value format').selectOption('text')
    await sees(dialog, 'Plain text will break consumers')
    await assertAccessible(page)
    await button(dialog, 'Encode the value').click()
    await button(dialog, 'Send').click()
    await sees(page.getByRole('alert'), 'total.cents must be long')
    await field(dialog, 'Value').fill('{"total":{"cents":42}}')
    await submit(page, 'Send')
    await sees(rowsOf(page, 'Messages'), '{"total":{"cents":42},"coupon":""}')
  })

  test('the JSON of Python is found and shown with its letters and its NaN', async t => {
    const records = [{ value: String.raw`{"name": "M\u00fcller", "size": NaN}` }]
    await httpClient({ url: broker.http }).call('POST /topics/:topic/records', { topic: 'people', records })
    const page = await open(t, `${broker.http}/#/topics/people/messages?q=müller`)
    await sees(page.locator('mark'), 'Müller')
    await rowsOf(page, 'Messages').click()
    await sees(page.locator('.token-string'), 'Müller')
    await sees(page.locator('.token-number'), 'NaN')
  })
})
