/** Ordinary queries over published schemas yield what the official libraries decode. `published/record.py` has recorded that. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { planOf } from '../../src/sql/derive/plan.ts'
import { urlOf } from '../admin/support.ts'
import { apiOf, caughtUp, clusterOf, consumed, create } from './support.ts'

const { topics, queries } = JSON.parse(readFileSync(join(import.meta.dirname, 'published', 'recorded.json'), 'utf8'))

/** Keeps all digits of large integers. */
const parsed = (text: string) =>
  JSON.parse(text, (_, value, { source }) => (Number.isInteger(value) && /^-?\d{16,}$/.test(source) ? BigInt(source) : value))

test('queries over published schemas', async t => {
  const [broker] = (await clusterOf(t, 1)).brokers
  const api = apiOf(broker)
  for (const { name, type, files, message, values } of topics) {
    for (const [file, { schema, imports }] of Object.entries(files)) {
      const references = imports.map(other => ({ name: other, subject: other, version: 1 }))
      const response = await fetch(`${urlOf(broker)}/subjects/${encodeURIComponent(file)}/versions`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ schemaType: type, schema, references }),
      })
      assert.equal(response.status, 200, await response.text())
    }
    const configs = { 'bayou.value.subject': Object.keys(files).at(-1), ...(message && { 'bayou.value.message': message }) }
    const bodies = values.map(value => Buffer.from(value, 'base64'))
    await create(api, name, bodies, { 'bayou.value.format': 'auto', ...configs })
  }

  for (const [at, { sql, rows }] of queries.entries())
    await t.test(sql, async () => {
      await api.call('POST /derived-topics', { name: `rows_${at}`, sql })
      assert.equal((await caughtUp(api, `rows_${at}`)).failed, 0)
      assert.deepEqual((await consumed(broker, `rows_${at}`)).map(parsed), rows.map(parsed))
    })

  await t.test('only a plan whose expressions read a recursive part has the format that release 0.8.0 does not run', () => {
    const formatOf = (start: string) =>
      planOf(broker.services.topics.byName(`rows_${queries.findIndex(({ sql }) => sql.startsWith(start))}`).derivation).v
    assert.deepEqual(['SELECT s.*', 'SELECT list_filter', 'SELECT intField', 'SELECT recordField.children[-1]'].map(formatOf), [2, 2, 2, 4])
  })
})
