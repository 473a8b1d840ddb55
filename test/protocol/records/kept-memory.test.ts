/** Contexts of zstd and the output of codecs are reused. No result may depend on what they have seen before. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { constants, createZstdDecompress, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { CODEC_LZ4, CODEC_ZSTD } from '../../../protocol/records/batch.ts'
import { compress, decompress, freeDecompressed } from '../../../protocol/records/compression.ts'
import { checkedZstdFrame } from '../../../protocol/records/zstd-contexts.ts'
import { seededRandom } from '../../support/env.ts'

const text = Buffer.from(Array.from({ length: 60_000 }, (_, index) => `${index},${(index * 7919) % 1000};`).join(''))
const maxBytes = 1024 * 1024

function frameOf(content, windowLog, hasSize) {
  const params = { [constants.ZSTD_c_windowLog]: windowLog, [constants.ZSTD_c_contentSizeFlag]: Number(hasSize) }
  return zstdCompressSync(content, { params })
}

/** Not every Node refuses a frame that is cut off or followed by garbage. A whole frame is read up to its end and no further. */
function wholeFrame(frame, chunkSize) {
  const { engine } = zstdDecompressSync(Buffer.concat([frame, Buffer.alloc(8)]), { chunkSize: maxBytes, info: true })
  assert.equal(engine.bytesWritten, frame.length)
  return zstdDecompressSync(frame, { maxOutputLength: maxBytes, chunkSize })
}

function orNull(read) {
  try {
    return Buffer.from(read())
  } catch {
    return null
  }
}

test('this version of Node lets contexts be kept', t => {
  const frame = frameOf(text, 20, false)
  decompress(CODEC_ZSTD, frame, { maxBytes })
  const destroyed = t.mock.method(Object.getPrototypeOf(createZstdDecompress()), 'destroy')
  const created = t.mock.method(Object.getPrototypeOf(createZstdDecompress()), 'on')
  assert.ok(text.equals(decompress(CODEC_ZSTD, frame, { maxBytes })))
  assert.deepEqual([created.mock.callCount(), destroyed.mock.callCount()], [0, 0])
})

test('frames of all kinds, sound and damaged, give what a new context gives', () => {
  const random = seededRandom(1)
  const below = end => Math.floor(random() * end)
  const contents = [0, 1, 300, 5000, 70_000, 256 * 1024].map(size => text.subarray(0, size)).concat(Buffer.alloc(8192))
  const frames = contents.flatMap(content => [10, 12, 14, 16, 21].flatMap(log => [true, false].map(has => frameOf(content, log, has))))
  let refused = 0
  for (let i = 0; i < 600; i++) {
    const frame = Buffer.from(frames[below(frames.length)]!)
    // A smaller window in the header makes matches reach beyond it.
    if (i % 4 === 1 && (frame[4]! & 0b10_0000) === 0) frame[5] = below(frame[5]!)
    if (i % 4 === 2) frame[frame.length - 1 - below(Math.ceil(frame.length / 3))]! ^= 1 << below(8)
    const chunkSize = Math.min(256 * 1024, Math.max(4096, frame.length * 6))
    const expected = orNull(() => wholeFrame(frame, chunkSize))
    const found = orNull(() => decompress(CODEC_ZSTD, frame, { maxBytes }))
    assert.equal(found?.length, expected?.length, `frame ${i}`)
    if (i % 4 !== 1) assert.deepEqual(found, expected, `frame ${i}`)
    if (found === null) refused++
  }
  assert.ok(refused > 50 && refused < 300, `${refused} refused`)
})

test('a frame that was given up in its middle leaves nothing behind', () => {
  const frame = frameOf(text, 20, false)
  assert.throws(() => decompress(CODEC_ZSTD, frame, { maxBytes: 1000 }), { reason: 'too-large' })
  assert.ok(text.equals(decompress(CODEC_ZSTD, frame, { maxBytes })))
})

test('the bound counts over all frames of a batch', () => {
  const frames = Buffer.concat([frameOf(text, 20, false), frameOf(text, 16, true)])
  assert.ok(Buffer.concat([text, text]).equals(decompress(CODEC_ZSTD, frames, { maxBytes: 2 * text.length })))
  assert.throws(() => decompress(CODEC_ZSTD, frames, { maxBytes: 2 * text.length - 1 }), { reason: 'too-large' })
})

for (const codec of [CODEC_LZ4, CODEC_ZSTD]) {
  test(`a result of codec ${codec} stays until it is freed, and is empty afterwards`, () => {
    const read = (word, isBorrowed) => decompress(codec, compress(codec, Buffer.from(word)), { maxBytes, isBorrowed })
    const [owned, borrowed, other] = [read('owned', false), read('borrowed', true), read('other', true)]
    freeDecompressed(other)
    const next = read('next', true)
    assert.deepEqual(
      [owned, borrowed, other, next].map(bytes => (bytes.length === 0 ? '' : String(bytes))),
      ['owned', 'borrowed', '', 'next'],
    )
    assert.equal(owned.buffer.byteLength, 5)
  })
}

test('pages are compressed to the same bytes as by a new context, in any order of levels and sizes', () => {
  for (const size of [200_000, 0, 1, 30, 9000, 300_000, 30])
    for (const level of [1, -5, 3, -16, 2, 1, 4]) {
      const plain = text.subarray(level + 16, level + 16 + size)
      const params = { [constants.ZSTD_c_compressionLevel]: level, [constants.ZSTD_c_checksumFlag]: 1 }
      const expected = zstdCompressSync(plain, { params, pledgedSrcSize: size, chunkSize: size + (size >> 8) + 512 })
      assert.ok(expected.equals(checkedZstdFrame(plain, level)), `${size} bytes at level ${level}`)
    }
})
