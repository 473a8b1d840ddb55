import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SPARE_BYTES_MAX, SpareBuffers } from '../../../storage/partition/spare-buffers.ts'
import { SimEnv } from '../../simulation/sim-env.ts'

const MiB = 1024 * 1024
const filled = (length: number, byte: number) => Buffer.alloc(length, byte)

test('a buffer that is used again shows nothing of its last read, and old views show nothing of the new one', () => {
  const spares = new SpareBuffers()
  const first = spares.join([filled(6 * MiB, 1)])
  const view = first.subarray(10, 20)
  spares.keep(first)
  spares.keep(first)
  assert.equal(spares.bytes, 6 * MiB)
  const second = spares.join([filled(4 * MiB, 2), filled(7, 3)])
  assert.equal(spares.bytes, 0)
  assert.equal(second.length, 4 * MiB + 7)
  assert.ok(Buffer.concat([filled(4 * MiB, 2), filled(7, 3)], 6 * MiB).equals(Buffer.from(second.buffer)))
  assert.deepEqual([first.length, view.length], [0, 0])
  assert.notEqual(spares.join([filled(4 * MiB + 7, 4)]).buffer, second.buffer)
})

test('a read takes no buffer that is too small or far too large', () => {
  const spares = new SpareBuffers()
  spares.keep(spares.join([filled(8 * MiB + 1, 1)]))
  for (const length of [0, 100, 4 * MiB - 1, 5 * MiB, 9 * MiB + 1]) assert.equal(spares.join([filled(length, 2)]).length, length)
  assert.equal(spares.bytes, 9 * MiB)
  spares.join([filled(9 * MiB, 2)])
  assert.equal(spares.bytes, 0)
})

test('the spare buffers stay within their limit, and are freed when the replay is over', async () => {
  const env = new SimEnv(1)
  const spares = new SpareBuffers(env.clock)
  for (const length of [8 * MiB, 16 * MiB, SPARE_BYTES_MAX + 1, 9 * MiB, MiB]) spares.keep(new Uint8Array(length))
  assert.equal(spares.bytes, 25 * MiB)
  await env.run(env.clock.sleep(5000))
  assert.equal(spares.bytes, 0)
})
