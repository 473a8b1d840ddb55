/** The reuse of the memory of large responses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { returnBuffer, takeBuffer } from '../../src/client/spare-buffers.ts'

const MB = 1_000_000

test('memory is used again for a frame of about its size, and no view of its last use shows the new bytes', () => {
  const first = takeBuffer(MB).fill(7)
  const view = first.subarray(100, 200)
  returnBuffer(first.buffer as ArrayBuffer)
  assert.equal(view.length, 0)
  for (const size of [MB / 2, 2 * MB]) assert.ok(takeBuffer(size).buffer.byteLength <= 1.25 * size)
  const second = takeBuffer(MB + 1000)
  assert.equal(second.length, MB + 1000)
  assert.ok(second.subarray(0, MB).every(byte => byte === 7))
  takeBuffer(MB).fill(9)
  assert.equal(second[0], 7, 'a buffer has one user at a time')
})

test('only the newest 16 MiB are kept', () => {
  const buffers = Array.from({ length: 10 }, () => takeBuffer(4 * MB))
  const { byteLength } = buffers[0]!.buffer
  for (const { buffer } of buffers) returnBuffer(buffer as ArrayBuffer)
  // A new buffer for this size would be a little larger.
  const isReused = (): boolean => takeBuffer(4 * MB + 1000).buffer.byteLength === byteLength
  assert.deepEqual(Array.from({ length: 5 }, isReused), [true, true, true, false, false])
})
