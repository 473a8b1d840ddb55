/** The console where the broker asks for credentials, refuses something, stands behind a proxy, or stops. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import type { Page } from 'playwright-core'
import { httpClient } from '../../src/contract/http-client.ts'
import { login } from '../admin/support.ts'
import { startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { assertAccessible, button, field, link, needsBrowser, rowsOf, sees, submit, useBrowser } from './browser.ts'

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

  test('a user lands on what it may see, and learns what deleting an account does and why its session has ended', async t => {
    const authorizer = ['--authorizer-class-name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer']
    const broker = await start(t, [
      '--http-auth',
      'basic',
      '--sasl-users',
      'first:secret',
      ...authorizer,
      '--allow-everyone-if-no-acl-found',
      'true',
    ])
    const api = httpClient({ url: broker.http, headers: login('first', 'secret') })
    await api.call('POST /topics', { name: 'orders' })
    for (const user of ['root', 'bob', 'bobby']) await api.call('PUT /users/:user', { user, password: 'secret' })
    const onOrders = { operation: 'READ', resourceType: 'TOPIC', resourceName: 'orders' } as const
    await api.call('POST /acls', {
      acls: [
        { principal: 'User:bob', ...onOrders },
        { principal: 'User:bobby', ...onOrders },
        { principal: 'User:root', operation: 'ALL', resourceType: 'CLUSTER', resourceName: 'kafka-cluster' },
      ],
    })
    const signIn = async (user: string): Promise<Page> => {
      const page = await open(t, broker.http)
      await field(page, 'User name').fill(user)
      await field(page, 'Password').fill('secret')
      await page.keyboard.press('Enter')
      return page
    }
    const [bob, root] = [await signIn('bob'), await signIn('root')]
    await sees(rowsOf(bob, 'Topics'), 'Regular')
    assert.equal(await bob.locator('.notice').count(), 0)

    await link(root, 'Users').click()
    await link(root, 'ACLs for bob').click()
    await sees(root, '1 ACL of User:bob')
    assert.deepEqual(await rowsOf(root, 'ACLs').locator('td:first-child').allInnerTexts(), ['User:bob'])
    await root.goBack()
    await button(root, 'Delete bob').click()
    assert.equal(await root.locator('.dialog .notice').count(), 0)
    await submit(root, 'Delete user')
    await sees(bob, 'Your session has ended, because the password was changed or the user was deleted.')
    assert.equal(await bob.evaluate('sessionStorage.length'), 0)

    await button(root, 'Delete root').click()
    await sees(root, 'This is your own account.')
    await sees(root, 'root is the last administrator')
    await field(root, /to confirm/).fill('root')
    await submit(root, 'Delete user')
    await sees(root, 'Your session has ended')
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
