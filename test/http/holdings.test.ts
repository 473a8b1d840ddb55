/** The shares of memory and of slots, in simulated time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BUDGET_BYTES, Holdings, UNREAD_MS, UNREAD_WHEN_SHORT_MS, WAIT_MS } from '../../src/callers/holdings.ts'
import { FairSlots } from '../../src/quotas/fair-slots.ts'
import { SimEnv } from '../simulation/sim-env.ts'

const MIB = 1024 * 1024
const busy = { code: 'BUSY' }

function setUp() {
  const env = new SimEnv(1)
  const holdings = new Holdings(env.clock)
  const open = (name: string, bytes = 0, isAssured = true) => {
    const ending = new AbortController()
    const request = { closed: null, isDeleted: false, end: () => ending.abort() }
    const close = reason => {
      request.closed = reason
      ending.abort()
    }
    const hold = holdings.open({ name, isAssured }, bytes, { signal: ending.signal, close, isRevoked: () => request.isDeleted })
    return Object.assign(request, hold)
  }
  const fill = (name: string, bytes: number, isAssured = true) => {
    const requests = []
    assert.throws(() => {
      for (;;) requests.push(open(name, bytes, isAssured))
    }, busy)
    return requests
  }
  return { env, holdings, open, fill }
}

test('one holder takes half of the budget, and a user gets through however many have filled it', () => {
  const { holdings, open, fill } = setUp()
  const requests = fill('alice', 8 * MIB)
  assert.equal(holdings.usedBytes, BUDGET_BYTES / 2)
  for (let address = 0; address < 500; address++) requests.push(...fill(`address ${address}`, 8 * MIB, false))
  assert.ok(holdings.usedBytes <= 2 * BUDGET_BYTES + 8 * MIB)
  const admin = open('admin')
  admin.settle(8 * MIB)
  for (const request of [admin, ...requests]) request.end()
  assert.equal(holdings.usedBytes, 0)
})

test('an unread response ends at its deadline, a paused stream only if its memory is needed', async () => {
  const { env, open, fill } = setUp()
  const [page, other] = [open('alice'), open('bob')]
  const streams = fill('alice', 8 * MIB)
  page.awaitClient(UNREAD_MS)
  for (const stream of [other, ...streams]) stream.awaitClient(Infinity)
  await env.pass(UNREAD_WHEN_SHORT_MS - 1)
  assert.throws(() => open('alice'), busy)
  await env.pass(UNREAD_MS)
  assert.deepEqual([page.closed, streams.filter(({ closed }) => closed !== null)], ['unread', []])
  open('alice')
  assert.deepEqual([other.closed, streams.filter(({ closed }) => closed === 'unread').length], [null, 1])
})

test('a deleted user loses what it holds', async () => {
  const { env, holdings, open } = setUp()
  const request = open('alice', 8 * MIB)
  request.isDeleted = true
  await env.pass(5000)
  assert.deepEqual([request.closed, holdings.usedBytes], ['revoked', 0])
})

test('requests that all need more than their share get it in turns', async () => {
  const { env, holdings, fill } = setUp()
  let most = 0
  const work = async request => {
    await request.take(8 * MIB)
    await request.take(64 * MIB)
    most = Math.max(most, holdings.usedBytes)
    await env.clock.sleep(10)
    request.end()
  }
  await env.run(Promise.all(fill('alice', 0).map(work)))
  assert.ok(most <= BUDGET_BYTES, `${most / MIB} MiB`)
})

test('a request that gets no room is refused, and so is a response that does not fit', async () => {
  const { env, open, fill } = setUp()
  const [waiting, answering] = [open('alice'), open('alice')]
  fill('alice', 8 * MIB)
  assert.throws(() => answering.settle(8 * MIB), busy)
  await env.run(assert.rejects(waiting.take(8 * MIB), busy), WAIT_MS + 2000)
})

test('holders take turns at slots, and one has only its part of them', async () => {
  const { signal } = new AbortController()
  const order: string[] = []
  const slots = new FairSlots(1)
  await Promise.all('aaaabbc'.split('').map(holder => slots.run(holder, async () => order.push(holder), signal)))
  assert.equal(order.join(''), 'abcabaa')

  const shared = new FairSlots(3, 2)
  const leaving = new AbortController()
  const entered = 'aaab'.split('').map(holder => shared.enter(holder, leaving.signal))
  leaving.abort()
  assert.deepEqual(await Promise.all(entered), [true, true, false, true])
})
