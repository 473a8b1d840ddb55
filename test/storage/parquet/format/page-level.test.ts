import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { compressBody } from '../../../../storage/parquet/format/page-codec.ts'
import { PageLevel } from '../../../../storage/parquet/format/page-level.ts'

/** Levels of that many pages, and their bytes. */
function write(pages: readonly Uint8Array[], level: number): { levels: number[]; bytes: number } {
  const chooser = new PageLevel(level)
  const levels: number[] = []
  let bytes = 0
  for (const page of pages) {
    levels.push(chooser.next)
    const body = compressBody(page, 'zstd', chooser.next)
    chooser.wrote(page.length, body.length)
    bytes += body.length
  }
  return { levels, bytes }
}

const atLevel = (pages: readonly Uint8Array[], level: number): number =>
  pages.reduce((sum, page) => sum + compressBody(page, 'zstd', level).length, 0)

test('random bytes get the fast level from the second page on, and are no larger for it', () => {
  const pages = Array.from({ length: 4 }, () =>
    Buffer.concat(Array.from({ length: 200 }, () => [randomBytes(512), Buffer.alloc(512, 'abcdefgh')]).flat()),
  )
  const { levels, bytes } = write(pages, 1)
  assert.deepEqual(levels.slice(0, 3), [1, -5, -16])
  assert.ok(bytes < atLevel(pages, 1) * 1.01, `${bytes} bytes`)
})

test('pages that become much smaller keep their level', () => {
  const page = Buffer.from(
    JSON.stringify(
      Array.from({ length: 2000 }, (_, id) => ({ id, event: ['click', 'view', 'buy'][id % 3], at: 1_764_298_000_000 + id * 37 })),
    ),
  )
  assert.deepEqual(write([page, page, page], 3).levels, [3, 3, 3])
})

test('where the fast level costs bytes, it is tried once', () => {
  // Words in random order: half of the size with a good match finder, hardly smaller with a hasty one.
  let seed = 1
  const random = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below
  const words = Array.from({ length: 12_000 }, () => Buffer.from(Array.from({ length: 6 }, () => 97 + random(26))).toString())
  const pages = Array.from({ length: 4 }, () => Buffer.from(Array.from({ length: 20_000 }, () => words[random(words.length)]).join(' ')))
  const { levels, bytes } = write(pages, 1)
  assert.deepEqual(levels, [1, -5, 1, 1])
  assert.ok(bytes < atLevel(pages, -5))
})

test('a second level is kept only if it costs hardly any bytes', () => {
  const after = (...sizes: number[]): number => {
    const level = new PageLevel(3)
    for (const size of sizes) level.wrote(1000, size)
    return level.next
  }
  assert.deepEqual([after(500, 510, 512), after(500, 510, 520), after(500, 540, 502), after(500, 540, 510)], [-16, -5, 1, 3])
})

test('an empty page tells nothing', () => {
  const level = new PageLevel(1)
  level.wrote(0, 9)
  assert.equal(level.next, 1)
})

test('the usual level returns when the content changes', () => {
  const pages = Array.from({ length: 20 }, (_, page) => (page < 3 ? randomBytes(10_000) : Buffer.alloc(10_000, 'text')))
  const { levels } = write(pages, 1)
  assert.deepEqual([levels[2], levels[19]], [-16, 1])
})
