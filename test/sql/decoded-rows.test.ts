/** Decoding the values of rows for one query. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { decodeRows } from '../../src/sql/fields/decoded-rows.ts'
import { literal } from '../../src/sql/sql-text.ts'
import { TrialTyping } from '../../storage/flush/trial-typing.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { jobInProcess } from './in-process.ts'

const cases = {
  'an object becomes text': [['{"n":1,"big":{"a":1,"b":2,"c":3,"d":4}}'], [[1, '{"a":1,"b":2,"c":3,"d":4}']]],
  'a column gets a wider type': [
    ['{"n":1}', '{"n":1.5}'],
    [[1], [1.5]],
  ],
}

for (const [name, [messages, expected]] of Object.entries(cases))
  test(`rows are decoded if the first attempt is discarded because ${name}`, async t => {
    const job = await jobInProcess(t)
    const typing = new TrialTyping({ env: realEnv, parquet: new InlineParquet(), layouts: {} })
    const selects = messages.map((one, at) => `SELECT ${at}::BIGINT, encode(${literal(one)}), NULL::BLOB`)
    const trial = { topic: 't', config: { format: 'auto', columnsMax: 4 }, table: null }
    const decoded = await decodeRows(job, { from: `(${selects.join(' UNION ALL ')})` }, trial, { typing })
    assert.equal(decoded.rowCount, messages.length)
    assert.deepEqual((await job.select(`SELECT COLUMNS('^(n|big)$') FROM ${decoded.rows} ORDER BY n`, 10)).rows, expected)
  })
