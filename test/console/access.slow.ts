/** The console where the broker asks for credentials, refuses something, stands behind a proxy, or stops. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { httpClient } from '../../src/http/api/contract/http-client.ts'
import { startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { assertAccessible, button, field, link, needsBrowser, rowsOf, sees, useBrowser } from './browser.ts'

async function start(t: TestContext, args: readonly string[]): Promise<TestBroker> {
  const broker = await startTestBroker({ store: 'memory:', args })
  t.after(() => broker.kill())
  return broker
}

describe('access to the console', needsBrowser, () => {
  const open = useBrowser()

  test('with http.auth basic, users sign in and out, and ACLs count', async t => {
    const authorizer = ['--authorizer-class-name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']
    const broker = await start(t, ['--http-auth', 'basic', '--sasl-users', 'alice:sécret', ...authorizer, '--super-users', 'User:admin'])
    const page = await open(t, `${broker.http}/#/users`)
    await field(page, 'User name').fill('alice')
    await field(page, 'Password').fill('wrong')
    await page.keyboard.press('Enter')
    await sees(page, 'Invalid user name or password.')
    await assertAccessible(page)
    await field(page, 'Password').fill('sécret')
    await page.keyboard.press('Enter')
    await sees(page.locator('.notice'), /ACL|DESCRIBE/)
    await page.reload()
    await button(page, 'Sign out').click()
    await sees(page, 'Sign in to Bayou')
    // Only other clients get the challenge for which a browser opens its own dialog.
    const [own] = await Promise.all([page.waitForResponse('**/api/v1/session'), page.reload()])
    assert.equal(own.headers()['www-authenticate'], 'x-Basic realm="bayou"')
    assert.equal((await fetch(`${broker.http}/api/v1/session`)).headers.get('www-authenticate'), 'Basic realm="bayou"')
  })

  test('with http.auth bearer, the token opens the live tail; a stopped broker is reported', async t => {
    const token = 'a-token-of-sufficient-length-0123456789'
    const broker = await start(t, ['--http-auth', 'bearer', '--http-token', token])
    const api = httpClient({ url: broker.http, headers: { authorization: `Bearer ${token}` } })
    await api.call('POST /topics', { name: 'events' })
    const page = await open(t, `${broker.http}/#/topics/events`)
    await field(page, 'Token').fill(token)
    await page.keyboard.press('Enter')
    await sees(page, 'No messages yet')
    await api.call('POST /topics/:topic/records', { topic: 'events', records: [{ value: 'just now' }] })
    await sees(rowsOf(page, 'Messages'), 'just now')
    await broker.kill()
    await sees(page.getByRole('alert'), 'The broker is not responding.')
  })

  test('it works below the path of a proxy, and says what to set where the API refuses', async t => {
    const broker = await start(t, [])
    await httpClient({ url: broker.http }).call('POST /topics', { name: 'events' })
    const proxy = createServer((incoming, response) => {
      if (!incoming.url!.startsWith('/kafka/')) return void response.writeHead(404).end()
      const options = { method: incoming.method, headers: { ...incoming.headers, via: '1.1 proxy' } }
      const passed = request(broker.http + incoming.url!.slice('/kafka'.length), options, answer =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      )
      incoming.pipe(passed).on('error', () => response.destroy())
    }).listen(0, '127.0.0.1')
    await once(proxy, 'listening')
    t.after(() => proxy.close().closeAllConnections())
    const page = await open(t, `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/kafka/#/topics`)
    await link(page, 'events').click()
    await sees(page.locator('.notice'), 'http.api')
    await button(page, 'Produce').click()
    await sees(page.getByRole('dialog'), 'http.api')
    assert.ok(await button(page, 'Send').isDisabled())
  })
})
