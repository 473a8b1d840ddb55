import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inflateSync } from 'node:zlib'
import { DeletedRows } from '../../../storage/parquet/deleted-rows.ts'
import { ParquetFormatError } from '../../../storage/parquet/errors.ts'
import { deletionVectorOf } from '../delta/support.ts'
import { fc } from '../../support/fast-check.ts'

const golden = (text: string): Uint8Array => inflateSync(Buffer.from(text, 'base64'))

function deletedOf(vector: Uint8Array, rows: number): number[] {
  const deleted = new DeletedRows(vector, rows)
  return Array.from({ length: rows }, (_, row) => row).filter(row => deleted.has(row))
}

test('vectors that CRoaring wrote, with every kind of container', () => {
  const vectors: { text: string; rows: number; is: (row: number) => boolean }[] = [
    { text: 'eNq7eNkyhZEBAawMGBiYoWyQOIitAMRKQKwC5hcI2vMCAJAPA+o=', rows: 200_000, is: row => [3, 70_000, 199_999].includes(row) },
    { text: 'eNq7eNkyhZEBAawNmBjYGRjE/zAy/P/PxPDek5HhBTOIxwDkg8j3ngASvAw6', rows: 150_000, is: row => row >= 1000 },
    {
      text: 'eNrtx7EJgDAARcGfCXSLtLZmDzfIwsGFDFgI2UC4Kx68cZ+95NOO5P2t7rMXAAC/EwAAAAAAWDz79EE1',
      rows: 20_001,
      is: row => row < 20_000 && row % 2 === 0,
    },
    {
      text: 'eNq7eNkyhZEBAawNWBjkGRjiXzECMRMQMwMxC8P9ybpASWMgtgRieyB2BWKQRpBKbOT9yQAAkREp',
      rows: 300_000,
      is: row => row % 65_536 < 60_000,
    },
  ]
  for (const { text, rows, is } of vectors) {
    const deleted = new DeletedRows(golden(text), rows)
    for (let row = 0; row < rows; row++) if (deleted.has(row) !== is(row)) assert.fail(`row ${row} of ${rows}`)
  }
})

test('what the tests write for other programs reads as it should', () => {
  assert.deepEqual(deletedOf(deletionVectorOf([0, 5, 70_000]), 70_001), [0, 5, 70_000])
})

test('damaged vectors are a ParquetFormatError or rows of the file', async () => {
  const vector = golden('eNq7eNkyhZEBAawNmBjYGRjE/zAy/P/PxPDek5HhBTOIxwDkg8j3ngASvAw6')
  assert.throws(() => new DeletedRows(vector, 1000), ParquetFormatError, 'rows that the file does not have')
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(vector.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 }), changes => {
      const damaged = Uint8Array.from(vector)
      for (const [at, byte] of changes) damaged[at] = byte
      try {
        new DeletedRows(damaged, 150_000).has(0)
      } catch (error) {
        assert.ok(error instanceof ParquetFormatError, String(error))
      }
    }),
  )
})
