/** Ordinary queries of JSON that others wrote yield the rows of plain code, for a consumer, for delta-rs and for SQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt } from '../admin/support.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { realJson } from '../support/real-json.ts'
import { queries } from './real/queries.ts'
import { caughtUp, consumed, flags, send } from './support.ts'

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null && !Array.isArray(value)

/** A member that is null equals one that is missing. */
function withoutNulls(value: unknown, scalar = (one: unknown) => one): unknown {
  if (Array.isArray(value)) return value.map(item => withoutNulls(item ?? null, scalar))
  if (!isObject(value)) return value === null ? null : scalar(value)
  return Object.fromEntries(Object.entries(value).flatMap(([name, inner]) => (inner == null ? [] : [[name, withoutNulls(inner, scalar)]])))
}

/** Readers print times in their own ways, and a text column has other values as their JSON. */
const asInTable = (value: unknown) =>
  /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:.*(Z|\+00:00)$/.test(String(value)) ? Date.parse(String(value)) : String(value)

test('queries of real data', { skip: noDeltaReaders }, async t => {
  const broker = await startEmbeddedBroker({ args: Object.entries(flags).map(pair => pair.join('=')) })
  const [api, reader] = [apiAt(broker.http), new DeltaReader()]
  t.after(() => Promise.all([broker.stop(), reader.close()]))
  for (const [number, [source, ofSet]] of Object.entries(queries).entries())
    await t.test(source, async () => {
      const messages = realJson[source]()
      await api.call('POST /topics', {
        name: source,
        partitions: 1,
        configs: { 'bayou.value.format': number % 2 === 0 ? 'auto' : 'bytes' },
      })
      const count = Math.ceil((messages.length * 200_000) / messages.join().length)
      for (let at = 0; at < messages.length; at += Math.min(count, 500))
        await send(api, source, messages.slice(at, at + Math.min(count, 500)))
      for (const [at, [sql, rowsOf]] of Object.entries(ofSet).entries()) {
        const [name, rows] = [`${source}_${at}`, messages.flatMap(text => rowsOf(JSON.parse(text)))]
        await api.call('POST /derived-topics', { name, sql })
        const { failed, warnings } = await caughtUp(api, name)
        assert.deepEqual([rows.length > 0, failed, warnings], [true, 0, []], sql)
        const values = await consumed(broker, name)
        assert.deepEqual(withoutNulls(values.map(value => JSON.parse(value))), withoutNulls(rows), sql)

        // A table keeps the objects of a star only as far as its columns go.
        const columns = Object.keys(rows[0]).filter(one => rows.some(row => row[one] != null) && !rows.some(row => isObject(row[one])))
        const list = columns.map(one => `"${one}"`).join(', ')
        const wanted = withoutNulls(
          rows.map(row => columns.map(one => row[one])),
          asInTable,
        )
        const answer = await api.call('POST /sql', { sql: `SELECT ${list} FROM ${name} ORDER BY "offset"`, limit: 10_000 })
        assert.deepEqual([withoutNulls(answer.rows, asInTable), answer.warnings], [wanted, []], sql)
        const read = await reader.query('deltalake', `${broker.store}/topics/${name}`, `SELECT ${list} FROM {} ORDER BY "offset"`)
        assert.deepEqual(withoutNulls(read, asInTable), wanted, sql)
      }
    })
})
