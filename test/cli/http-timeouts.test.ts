/** How long a command waits for the HTTP port. */
import assert from 'node:assert/strict'
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { ClientRequest } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { fetchOf } from '../../src/cli/client/http.ts'
import { ANSWER_MS, QUERY_MS } from '../../src/cli/client/unreachable.ts'

test('a request that runs queries may take as long as a query', async t => {
  let sent: ClientRequest
  subscribe('http.client.request.start', message => (sent = (message as { request: ClientRequest }).request))
  // Answers with the timeout that the client has while it waits.
  const server = createServer((_, response) => response.setHeader('content-type', 'application/json').end(String(sent.socket!.timeout)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/behind-a-proxy`
  const send = fetchOf({ url, authorization: null, tls: null })
  const timeoutOf = async (route: string): Promise<unknown> => {
    const [method, path] = route.split(' ') as [string, string]
    return await (await send(`${url}/api/v1${path}`, { method })).json()
  }
  const slow = [
    'POST /sql',
    'POST /sql/export',
    'POST /declarations',
    'POST /derived-topics',
    'POST /derived-topic-trials',
    'PATCH /derived-topics/large',
  ]
  for (const route of slow) assert.equal(await timeoutOf(route), QUERY_MS, route)
  for (const route of ['GET /derived-topics', 'POST /topics', 'POST /topics/declarations/records'])
    assert.equal(await timeoutOf(route), ANSWER_MS, route)
})
