/** A user who misbehaves on any route slows only that user, and the broker stays within its memory. All clients have one address. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { after, test } from 'node:test'
import { CODEC_ZSTD } from '../../protocol/records/batch.ts'
import { apiAt, login, produce, valuesOf } from '../admin/support.ts'
import { batchOf, produceOk, useBroker } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { gridRoutes } from './route-grid.ts'

const GROWTH_MIB_MAX = 1000
const subject = useBroker([
  ...'--http-auth basic --sasl-users admin:admin-secret,bob:bob-secret --super-users User:admin;User:ANONYMOUS'.split(' '),
  '--authorizer-class-name',
  'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--acls',
  ['ALLOW READ * User:alice', 'ALLOW WRITE * User:alice', 'ALLOW READ * User:bob'].map(entry => `TOPIC:LITERAL:* ${entry}`).join('\n'),
])
const as = (user: string) => apiAt(subject.broker.http, login(user, `${user}-secret`))
const sockets = new Set()
after(() => sockets.forEach(socket => socket.destroy()))

function residentMiB(): number {
  const { pid } = subject.broker.process
  // This is asked for each route, and a start of ps is costly.
  if (process.platform === 'linux') return Number(/^VmRSS:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1]) / 1024
  return Number(execFileSync('ps', ['-o', 'rss=', '-p', `${pid}`])) / 1024
}

/** Sends text as alice, and reads nothing of the response. */
async function abandon(method: string, path: string, rest: string, times = 1) {
  const socket = connect({ host: '127.0.0.1', port: Number(new URL(subject.broker.http).port) }).on('error', () => undefined)
  sockets.add(socket.pause())
  await once(socket, 'connect')
  const { authorization } = login('alice', 'alice-secret')
  const head = `${method} ${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\nContent-Type: application/json\r\n`
  socket.write(`${head}${rest}`.repeat(times))
}

function release() {
  for (const socket of sockets) socket.destroy()
  sockets.clear()
}

let startMiB = 0

async function assertOthersAreServed(during: string) {
  for (const path of ['/health/ready', '/metrics', '/subjects', '/iceberg/v1/config', '/api/v1/topics']) {
    const response = await fetch(subject.broker.http + path, { headers: login('admin', 'admin-secret') })
    assert.equal(response.status, 200, `${path} during ${during}: ${(await response.text()).slice(0, 200)}`)
  }
  assert.deepEqual(valuesOf(await as('bob').call('GET /topics/:topic/records', { topic: 'small' })), ['a'], during)
  const growthMiB = residentMiB() - startMiB
  assert.ok(growthMiB < GROWTH_MIB_MAX, `${growthMiB} MiB more during ${during}`)
}

test('requests that are not sent to their end, or whose responses are not read, on every route', async () => {
  await as('admin').call('PUT /users/:user', { user: 'alice', password: 'alice-secret' })
  for (const name of ['small', 'large', 'packed']) await as('admin').call('POST /topics', { name, partitions: 1 })
  await produce(as('alice'), 'small', ['a'])
  startMiB = residentMiB()
  for (const route of gridRoutes) {
    const { method, path, body = '' } = route.request('other')
    await abandon(method, path, `Content-Length: ${body.length}\r\n\r\n${body}`, 5)
    if (body !== '') for (let count = 0; count < 20; count++) await abandon(method, path, 'Content-Length: 8000000\r\n\r\n{')
    await assertOthersAreServed(route.key)
    release()
  }
})

test('large pages and streams that are not read, on more connections than an address may have', async () => {
  for (let count = 0; count < 12; count++) await produce(as('admin'), 'large', Array(10).fill('x'.repeat(90_000)))
  await produceOk(subject.client, { name: 'packed' }, batchOf(Array(4000).fill('a'.repeat(10_000)), { codec: CODEC_ZSTD }), { version: 9 })
  for (const path of ['large/records', 'packed/records/follow?from=earliest', 'packed/records/search?text=a&limit=4000']) {
    release()
    await as('alice').call('GET /session', {})
    for (let count = 0; count < 120; count++) {
      await abandon('GET', `/api/v1/topics/${path}`, '\r\n')
      if (count % 20 === 19) await assertOthersAreServed(path)
    }
    assert.ok((await as('bob').call('GET /topics/:topic/records', { topic: 'large' })).records.length > 50)
    assert.equal((await as('bob').call('GET /topics/:topic/records', { topic: 'packed', limit: 5 })).records.length, 5)
  }
  await eventually('an unread response is closed', () => subject.broker.log.find(({ msg }) => String(msg).includes('does not read it')))
  await assertOthersAreServed('the wait')
})

test('a user that is deleted and made again has its whole share', async () => {
  await as('admin').call('DELETE /users/:user', { user: 'alice' })
  await as('admin').call('PUT /users/:user', { user: 'alice', password: 'alice-secret' })
  await eventually('alice is served', () =>
    as('alice')
      .call('GET /topics/:topic/records', { topic: 'packed', limit: 1 })
      .catch(error => assert.equal(error.code, 'BUSY')),
  )
})
