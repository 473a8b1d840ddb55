/** How a command reads the replies of the HTTP port. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { fetchOf } from '../../src/cli/client/http.ts'

test('a byte-order mark before the body is dropped, as by fetch', async t => {
  const server = createServer((_, response) => response.setHeader('content-type', 'application/json').end('\uFEFF{"name":"é"}'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const send = fetchOf({ url, authorization: null, tls: null })
  assert.equal(await (await send(`${url}/metrics`)).text(), '{"name":"é"}')
  assert.deepEqual(await (await send(`${url}/api/v1/topics`)).json(), { name: 'é' })
})
