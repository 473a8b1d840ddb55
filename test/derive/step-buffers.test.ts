/** The buffers of a step of a derived topic: strings that are read from DuckDB's memory, and memory that the next step uses again. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import { StepMemory } from '../../src/sql/child/derive/step/step-memory.ts'
import { ChunkStrings, StringColumn } from '../../src/sql/child/string-column.ts'
import { duckdb } from '../../src/sql/child/duckdb.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { seededRandom } from '../support/env.ts'
import { compiled, message } from './in-process.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
const MiB = 1024 * 1024

test('a string column has the values that the package reads', async t => {
  const instance = await duckdb.DuckDBInstance.create(':memory:', { threads: '1' })
  const connection = await instance.connect()
  t.after(() => [connection, instance].forEach(one => one.closeSync()))
  const random = seededRandom(1)
  const texts = `SELECT i, CASE WHEN hash(i) % 5 > 0 THEN left(repeat(md5(i::VARCHAR), 99), CASE WHEN i % 97 = 0 THEN 3000 ELSE i % 41 END) END AS s
    FROM range(4500) AS r(i)`
  const columns = `s, encode(s), replace(s, 'a', '日'), s[3:], 'one text for all of the rows', repeat('x', 13) || i, NULL, NULL::BLOB, ''`
  // A filter, a sort and a join each place the values differently in memory.
  for (const rest of ['', 'WHERE i % 3 > 0', 'ORDER BY hash(i)', ', range(2) WHERE i < 1500']) {
    const result = await connection.stream(`SELECT ${columns} FROM (${texts}) ${rest}`)
    const all = result.columnNames().map(() => ({ column: new StringColumn(), expected: [] as (string | null)[] }))
    for await (const chunk of result) {
      for (const [index, { column, expected }] of all.entries()) {
        const count = random() < 0.5 ? chunk.rowCount : Math.floor(random() * chunk.rowCount)
        column.add(new ChunkStrings(chunk, index), count)
        for (const value of chunk.getColumnValues(index).slice(0, count))
          expected.push(value instanceof duckdb.DuckDBBlobValue ? Buffer.from(value.bytes).toString() : (value as string | null))
        if (random() < 0.5) column.truncate((expected.length = Math.floor(random() * expected.length)))
      }
    }
    for (const [index, { column, expected }] of all.entries()) {
      const bytes = Buffer.from(column.bytes)
      const found = expected.map((_, row) => (column.isNull(row) ? null : bytes.toString('utf8', column.startOf(row), column.endOf(row))))
      assert.deepEqual(found, expected, `column ${index} ${rest}`)
      assert.deepEqual([column.size, column.isNull(expected.length)], [Buffer.byteLength(expected.join('')), true])
    }
  }
})

test('a step shows no bytes of the step before', async t => {
  const job = await jobInProcess(t)
  const random = seededRandom(2)
  const below = (bound: number): number => Math.floor(random() * bound)
  const sample = { t: [{ s: 'x' }] }
  const queries = [
    await compiled(job, 'SELECT key, headers, s FROM t', sample),
    await compiled(job, "SELECT s || '' AS s, key, headers FROM t", sample),
    await compiled(job, 'SELECT * FROM t WHERE len(s) >= 0', sample),
  ]
  for (let step = 0; step < 18; step++) {
    // Each step has a letter of its own, and every other step is small.
    const text = (): string => String.fromCharCode(0x41 + step).repeat(below(step % 2 === 0 ? 300 : 20))
    const sent = Array.from({ length: 1 + below(step % 2 === 0 ? 100 : 5) }, () => ({ s: text(), key: text(), header: text() }))
    const records = sent.map(({ s, key, header }) => message({ s }, key, { headers: [{ key: 'h', value: Buffer.from(header) }] }))
    // The last message is cut off, and ends where the input ends.
    const { rows, failed, batches } = await queries[step % 3]!.run([...records, '{"s":"'], {
      target: { partitions: 20, batchBytesMax: 4000 },
    })
    assert.deepEqual(failed, [`${sent.length} unreadable`])
    assert.deepEqual(
      rows.map(({ key, value, headers }) => [key, value, headers[0]].join(' ')).sort(),
      sent.map(({ s, key, header }) => `${key} {"s":"${s}"} h=${header}`).sort(),
    )
    for (const [, batch] of batches) assert.deepEqual(batch, Buffer.from(encodeBatch({ baseOffset: 0, records: [...recordsOf(batch)] })))
  }
})

test('the memory for the next step does not keep the rows of the last one alive', async () => {
  const parts = await StepMemory.lend(async memory => {
    const [key, value] = [new Uint8Array(10), new Uint8Array(10)]
    memory.builder(100).append(0, 0, key, value)
    return [new WeakRef(key), new WeakRef(value)]
  })
  await setImmediate()
  collectGarbage()
  assert.deepEqual(
    parts.map(part => part.deref()),
    [undefined, undefined],
  )
})

test('the memory of a step is kept unless it is large, also by its headers', async () => {
  const lent = (headerBytes: number): Promise<StepMemory> =>
    StepMemory.lend(async memory => {
      memory.builder(100).append(0, 0, null, null, [{ key: 'h', value: new Uint8Array(headerBytes) }])
      return memory
    })
  const first = await lent(1)
  // A builder holds a header twice: alone, and in its batch.
  assert.equal(await lent(20 * MiB), first)
  assert.notEqual(await lent(1), first)
})
