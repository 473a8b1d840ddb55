import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FlushBacklog } from '../../../storage/shard/flush-backlog.ts'

const A = 'AAAAAAAAAAAAAAAAAAAAAA'
const B = 'BBBBBBBBBBBBBBBBBBBBBB'

test('waiters are called in their order as flushes make room', () => {
  const backlog = new FlushBacklog(100)
  const called: number[] = []
  backlog.whenRoom(() => called.push(0))
  backlog.add(A, 60)
  backlog.add(B, 60)
  assert.equal(backlog.hasRoom, false)
  for (const n of [1, 2, 3]) {
    backlog.whenRoom(() => {
      called.push(n)
      backlog.add(A, 30)
    })
  }
  assert.deepEqual(called, [0])
  backlog.remove(A, 60)
  assert.deepEqual(called, [0, 1, 2], 'each one closes the door behind itself when it fills the room')
  backlog.remove(B, 60)
  assert.deepEqual(called, [0, 1, 2, 3])
  assert.equal(backlog.bytes, 90)
})

test('a topic that cannot be flushed holds up nobody, and counts again when it can', () => {
  const backlog = new FlushBacklog(100)
  let called = 0
  backlog.add(A, 150)
  backlog.whenRoom(() => called++)
  backlog.setHeldBack(A, Infinity)
  assert.equal(called, 1)
  backlog.add(A, 50)
  backlog.add(B, 10)
  assert.equal(backlog.bytes, 10)
  backlog.remove(A, 20)
  assert.equal(backlog.bytes, 10)
  backlog.setHeldBack(A, Infinity)
  backlog.setHeldBack(A, 0)
  assert.equal(backlog.bytes, 190)
  assert.equal(backlog.hasRoom, false)
})

test('what an open transaction holds back counts for nobody, and what comes after that does', () => {
  const backlog = new FlushBacklog(100)
  let called = 0
  backlog.add(A, 150)
  backlog.whenRoom(() => called++)
  backlog.setHeldBack(A, 120)
  assert.deepEqual([backlog.bytes, called], [30, 1])
  backlog.add(A, 40)
  assert.equal(backlog.bytes, 70)
  backlog.setHeldBack(A, 160)
  assert.equal(backlog.bytes, 30)
  backlog.remove(A, 170)
  assert.equal(backlog.bytes, 0, 'the transaction has ended and was flushed')
  backlog.setHeldBack(A, 0)
  assert.equal(backlog.bytes, 20)
})

test('nobody waits for a lane that is over', () => {
  const backlog = new FlushBacklog(1)
  let called = 0
  backlog.add(A, 5)
  backlog.whenRoom(() => called++)
  backlog.release()
  assert.equal(called, 1)
})

test('half full, flushes hurry; and for everybody who waits', () => {
  let hurried = 0
  const backlog = new FlushBacklog(100, () => hurried++)
  backlog.add(A, 49)
  assert.equal(hurried, 0)
  backlog.add(A, 1)
  backlog.add(A, 49)
  assert.equal(hurried, 1)
  backlog.add(A, 1)
  backlog.whenRoom(() => undefined)
  assert.equal(hurried, 2)
})

test('a topic whose batches no flush can take is stuck at the limit, and no other one', () => {
  const backlog = new FlushBacklog(1_000_000, () => undefined, 10)
  for (let i = 0; i < 20; i++) backlog.add(A, 1)
  for (let i = 0; i < 20; i++) backlog.add(B, 1)
  assert.deepEqual([backlog.isStuck(A), backlog.isStuck(B)], [false, false])
  backlog.setHeldBack(A, Infinity)
  // A transaction of the other topic is open, as at any time.
  backlog.setHeldBack(B, 2)
  assert.deepEqual([backlog.isStuck(A), backlog.isStuck(B)], [true, false])
  for (let i = 0; i < 15; i++) backlog.remove(A, 1)
  assert.equal(backlog.isStuck(A), false)
  for (let i = 0; i < 15; i++) backlog.add(A, 1)
  assert.equal(backlog.isStuck(A), true)
  backlog.setHeldBack(A, 0)
  assert.equal(backlog.isStuck(A), false)
})

const MiB = 1024 * 1024

/** Gives each shard a batch in turn, and flushes a shard when it is hurried or has 4 MiB. Returns the mean size of the later flushes. */
function steadyLoad(shards: number, batchBytes: number, rounds: number) {
  const batches = new Map(Array.from({ length: shards }, (_, n) => [`shard ${n}`, 0]))
  const sizes: number[] = []
  const flush = (id: string) => {
    sizes.push(batches.get(id)! * batchBytes)
    for (let left = batches.get(id)!; left > 0; left--) backlog.remove(id, batchBytes)
    batches.set(id, 0)
  }
  const backlog = new FlushBacklog(96 * MiB, ids => ids!.forEach(flush))
  let peakBytes = 0
  for (let round = 0; round < rounds; round++) {
    for (const [id, count] of batches) {
      batches.set(id, count + 1)
      backlog.add(id, batchBytes)
      peakBytes = Math.max(peakBytes, backlog.bytes)
      if (batches.get(id)! * batchBytes >= 4 * MiB) flush(id)
    }
  }
  const later = sizes.slice(sizes.length / 2)
  return { flushBytes: later.reduce((sum, size) => sum + size) / later.length, peakBytes }
}

test('many busy shards gather large flushes, within the allowance', () => {
  for (const [shards, bytesMin] of [
    [120, 4e6],
    [500, 1.4e6],
  ] as const) {
    const { flushBytes, peakBytes } = steadyLoad(shards, 50_000, 400)
    assert.ok(flushBytes >= bytesMin && peakBytes <= 400 * MiB, `${shards} shards: ${flushBytes} bytes a flush, ${peakBytes} in all`)
  }
})

test('small batches are flushed before they leave memory', () => {
  assert.ok(steadyLoad(120, 4000, 400).peakBytes <= 48 * MiB)
})

test('a flood of one shard hurries no other, and has to wait', () => {
  const hurried: string[] = []
  const backlog = new FlushBacklog(96 * MiB, ids => hurried.push(...ids!))
  backlog.add(B, MiB)
  backlog.add(B, 100)
  for (let n = 0; n < 100; n++) backlog.add(A, MiB)
  assert.deepEqual([hurried, backlog.hasRoom], [[A], false])
})

test('a broker that has used its allowance inherits as much again without stopping producers', () => {
  const backlog = new FlushBacklog(MiB)
  backlog.add(A, 4 * MiB)
  backlog.add(B, 4 * MiB, true)
  assert.equal(backlog.hasRoom, true)
  backlog.remove(B, 4 * MiB, true)
  backlog.add(B, MiB)
  assert.equal(backlog.hasRoom, false)
})
