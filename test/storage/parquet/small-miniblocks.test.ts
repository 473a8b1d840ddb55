/** DuckDB's files of version 2 have delta-encoded pages with large miniblocks. They can be read from any row. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { DuckDBInstance } from '@duckdb/node-api'
import { rangeReaderOf } from '../../../storage/parquet/byte-source.ts'
import { rowsAsRecords } from '../../../storage/parquet/foreign/rows-as-records.ts'
import { array, field, place, shapeOf, valuesOf, wholeTopic } from './foreign-tables.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-miniblocks-'))
after(() => rmSync(folder, { recursive: true }))
const connection = await (await DuckDBInstance.create()).connect()

const ROWS = 4400
const query = `SELECT range AS id, if(range % 7 = 0, NULL, range * range % 100003)::INT AS n, 'x' || range AS s, [range, -range * range] AS l FROM range(${ROWS})`
const shape = shapeOf([field('id', 'long'), field('n', 'integer'), field('s', 'string'), field('l', array('long'))])
const expected = Array.from({ length: ROWS }, (_, id) =>
  JSON.stringify({ id, n: id % 7 === 0 ? undefined : (id * id) % 100_003, s: `x${id}`, l: [id, -id * id] }),
)

for (const codec of ['uncompressed', 'snappy', 'zstd', 'gzip', 'brotli', 'lz4_raw'])
  test(`a consumer resumes in the middle of a delta-encoded page (${codec})`, async () => {
    const path = join(folder, `${codec}.parquet`)
    await connection.run(`COPY (${query}) TO '${path}' (PARQUET_VERSION V2, COMPRESSION '${codec}')`)
    const encodings = await connection.runAndReadAll(`SELECT encodings FROM parquet_metadata('${path}') WHERE path_in_schema = 'id'`)
    assert.deepEqual(encodings.getRowsJS(), [['DELTA_BINARY_PACKED']])
    for (const fromOffset of [1000, 2049, ROWS - 1]) {
      const records = await rowsAsRecords([rangeReaderOf(readFileSync(path))], { ...wholeTopic, fromOffset, places: [place], shape })
      assert.deepEqual(valuesOf(records), expected.slice(fromOffset))
    }
  })
