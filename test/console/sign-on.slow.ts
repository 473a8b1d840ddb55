/** The console signs in at a real OpenID Connect provider, through a load balancer that sends each request to another broker. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import type { Page } from 'playwright-core'
import { httpClient } from '../../src/contract/http-client.ts'
import { AUTHORIZER } from '../security/support.ts'
import { clientSecret, startProvider } from '../sign-on/provider.ts'
import type { ProviderOptions } from '../sign-on/provider.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { assertAccessible, button, field, link, needsBrowser, rowsOf, sees, useBrowser } from './browser.ts'

describe('single sign-on in the console', needsBrowser, () => {
  const open = useBrowser()

  async function start(t: TestContext, options: ProviderOptions, hash: string, flags: Record<string, string> = {}) {
    const provider = await startProvider()
    const client = { '--console-oidc-client-id': 'console', '--console-oidc-client-secret': options.isPublic ? '' : clientSecret }
    const cluster = await TestCluster.start(2, { flags: { ...provider.flags, ...client, ...flags } })
    let turn = 0
    const balancer = createServer((incoming, response) => {
      const { port } = cluster.brokers[turn++ % 2]!.addresses.http!
      const target = {
        host: '127.0.0.1',
        port,
        path: incoming.url!.slice('/kafka'.length),
        method: incoming.method,
        headers: incoming.headers,
      }
      const passed = request(target, answer => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)))
      incoming.pipe(passed).on('error', () => response.destroy())
      response.on('close', () => passed.destroy())
    })
    await once(balancer.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(balancer.address() as AddressInfo).port}/kafka/`
    provider.configure({ ...options, redirectUri: url })
    const page = await open(t, url + hash, {}, provider.issuer)
    t.after(async () => {
      balancer.close().closeAllConnections()
      provider.stop()
      await cluster.stop()
    })
    return { provider, cluster, url, page }
  }

  async function signIn(page: Page, user: string): Promise<void> {
    await button(page, /^Sign in with 127/).click()
    await field(page, 'Account').fill(user)
    await button(page, 'Continue').click()
  }

  test('a user signs in, sees what the ACLs allow, stays signed in past the life of a token, and signs out', async t => {
    const acls = {
      '--authorizer-class-name': AUTHORIZER,
      '--super-users': 'User:alice',
      '--acls': 'TOPIC:LITERAL:open ALLOW READ * User:bob',
    }
    const { provider, cluster, url, page } = await start(t, {}, '#/topics', acls)
    const api = httpClient({ url, headers: { authorization: `Bearer ${await provider.tokenOf('alice')}` } })
    for (const name of ['open', 'closed']) await cluster.createTopic(name, cluster.brokers[0]!)
    await sees(page, 'Use a token')
    await assertAccessible(page)
    await signIn(page, 'mallory')
    await sees(page.getByRole('alert'), 'The provider refuses: <b>no</b> (access_denied).')
    await signIn(page, 'bob')
    await sees(rowsOf(page, 'Topics'), 'open')
    assert.deepEqual([page.url(), await rowsOf(page, 'Topics').count()], [`${url}#/topics`, 1])
    await sees(page.locator('.identity'), 'bob')

    await page.reload()
    await link(page, 'open').click()
    await sees(page, 'No messages yet')
    // Only the clock of the browser moves: the token is due there.
    await page.clock.setSystemTime(Date.now() + 3_000_000)
    await link(page, 'Partitions').click()
    await eventually('a renewal', () => provider.state.events.includes('refresh_token'))
    await api.call('POST /topics/:topic/records', { topic: 'open', records: [{ value: 'after the renewal' }] })
    await link(page, 'Messages').click()
    await sees(rowsOf(page, 'Messages'), 'after the renewal')
    assert.equal(provider.state.events.filter(event => event === 'refresh_token').length, 1)

    await button(page, 'Sign out').click()
    await button(page, 'Leave').waitFor()
    assert.ok(provider.state.events.includes('revoked'))
    await button(page, 'Leave').click()
    await button(page, /^Sign in with/).click()
    await field(page, 'Account').waitFor()
  })

  test('a public client with opaque access tokens uses the ID token; without renewal the user signs in again', async t => {
    const options = { isPublic: true, hasJwts: false, renews: false }
    const { url, page } = await start(t, options, '#/brokers', { '--sasl-oauthbearer-expected-audience': 'kafka,console' })
    await signIn(page, 'carol')
    await sees(page.locator('.identity'), 'carol')
    await page.clock.setSystemTime(Date.now() + 3_600_000)
    await sees(page.getByRole('alert'), 'Your session has ended.')
    // The provider still knows the user.
    await button(page, /^Sign in with/).click()
    await sees(page.locator('.identity'), 'carol')
    assert.equal(page.url(), `${url}#/brokers`)

    // A link with a code that this tab has not asked for changes nothing.
    await page.goto(`${url}?code=x&state=y`)
    await sees(page.locator('.identity'), 'carol')
    assert.equal(page.url(), url)
  })

  test('the live tail goes on when the broker closes its stream at the expiry of a token', async t => {
    const { provider, cluster, url, page } = await start(t, {}, '#/topics/events')
    const api = httpClient({ url, headers: { authorization: `Bearer ${await provider.tokenOf('alice')}` } })
    await cluster.createTopic('events', cluster.brokers[0]!)
    provider.state.lifeSeconds = 10
    const tokens = new Set<string | undefined>()
    page.on('request', sent => sent.url().includes('/follow') && tokens.add(sent.headers()['authorization']))
    await signIn(page, 'carol')
    await eventually('a stream with a second token', () => tokens.size > 1, 90_000)
    assert.equal(await page.getByRole('alert').count(), 0)
    await api.call('POST /topics/:topic/records', { topic: 'events', records: [{ value: 'later' }] })
    await sees(rowsOf(page, 'Messages'), 'later')
  })

  test('tokens that the Kafka port would refuse are explained', async t => {
    const { page } = await start(t, { hasJwts: false }, '')
    await signIn(page, 'carol')
    await sees(page.getByRole('alert'), /"aud" claim.*sasl\.oauthbearer\.expected\.audience/)
  })
})
