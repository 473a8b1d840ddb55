/** Before 0.10.0, only pages of zstd had a checksum. In the others, a level that no row can have must not become another message. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { joinBody } from '../../../storage/objects/keys.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { pagesOf } from '../../../storage/parquet/format/page-codec.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { JsonTable } from './support.ts'

/** The checksum of a page as its header has it: a zigzag varint. */
function checksumOf(body): Buffer {
  const sum = crc32(body) | 0
  const bytes = []
  for (let rest = ((sum << 1) ^ (sum >> 31)) >>> 0; rest > 0; rest >>>= 7) bytes.push((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0))
  return Buffer.from(bytes)
}

for (const [column, levelMax] of Object.entries({ valueTemplate: 1, text: 1, outer: 2 }))
  test(`a level of ${column} above its maximum is refused`, async () => {
    const table = new JsonTable()
    await table.flush(Array.from({ length: 20 }, (_, n) => `{ "text": "t${n % 2}", "outer": { "inner": "i${n % 2}" } }`))
    const merged = await new InlineParquet().mergeByOffset({ files: table.files, compression: 'none', partitionColumn: 0 })
    const file = joinBody(merged.parquet!)
    const { start, end } = footerOf(file).rowGroups[0]!.chunks.find(chunk => chunk.column === column)!
    const { body } = pagesOf(file.subarray(start, end)).at(-1)!
    // The length of the levels, and one run of 20.
    assert.deepEqual([...body.subarray(0, 6)], [2, 0, 0, 0, 40, levelMax])
    const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
    const intact = checksumOf(body)
    body[5] = 3
    table.files = [file]
    await assert.rejects(table.consumed(), { name: 'ParquetFormatError', message: new RegExp(`${column}: wrong checksum`) })
    // With a matching checksum, the damage gets as far as in a file without one.
    assert.equal(checksumOf(body).length, intact.length)
    checksumOf(body).copy(bytes, bytes.lastIndexOf(intact, end))
    await assert.rejects(table.consumed(), { name: 'ParquetFormatError', message: new RegExp(`${column}: a level above`) })
  })
