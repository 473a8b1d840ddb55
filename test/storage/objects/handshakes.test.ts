/** A burst of requests opens its TLS connections over several turns of the event loop. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createSecureContext } from 'node:tls'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { HttpPool } from '../../../storage/objects/http/http-pool.ts'
import { Patience } from '../../../storage/objects/http/patience.ts'
import { createAuthority } from '../../support/certificates.ts'

const REQUESTS = 18

test('eight handshakes begin at once, and a slow server still gets all requests at the same time', async t => {
  const authority = await createAuthority()
  const held: ServerResponse[] = []
  const server = createServer(await authority.issue([{ shortName: 'CN', value: 'store' }], { hosts: ['localhost'] }), (_, response) => {
    if (held.push(response) === REQUESTS) for (const one of held) one.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = `localhost:${(server.address() as AddressInfo).port}`
  const context = createSecureContext({ ca: authority.cert })
  const authorities = t.mock.fn(() => context)
  const pool = new HttpPool({
    origin: `https://${host}`,
    clock: realEnv.clock,
    connectionsMax: 128,
    patience: new Patience(60_000),
    authorities,
  })
  t.after(() => (pool.close(), server.close()))
  const responses = Promise.all(
    Array.from({ length: REQUESTS }, () => pool.request({ method: 'GET', path: '/', headers: { host }, body: [] })),
  )
  const inFirstTurn = authorities.mock.callCount()
  assert.ok((await responses).every(({ status }) => status === 200))
  assert.deepEqual([inFirstTurn, authorities.mock.callCount()], [8, REQUESTS])
})
