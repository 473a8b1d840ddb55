/** Ordinary queries on published JSON, against DuckDB's `read_json` of the same messages: none is wrong, and hardly any is refused. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { jsonValue } from '../../src/sql/child/json-values.ts'
import { apiAt, startCluster, urlOf } from '../admin/support.ts'
import { root } from '../support/source-scan.ts'
import { filmNames, queries } from './published-queries.ts'
import { connection, patient, rowsOf, tempFolder } from './support.ts'

const packages = join(execFileSync(join(root, 'test/support/real-json.sh'), { encoding: 'utf8' }).trim(), 'node_modules')
const read = (path: string) => JSON.parse(readFileSync(join(packages, path), 'utf8'))

const sets: Record<keyof typeof queries, object[]> = {
  hooks: read('@octokit/webhooks-examples/api.github.com/index.json').flatMap(({ name, examples }) =>
    examples.map(one => ({ event: name, ...one })),
  ),
  movies: read('vega-datasets/data/movies.json'),
  quakes: read('vega-datasets/data/earthquakes.json').features,
  films: read('vega-datasets/data/movies.json').map(movie =>
    Object.fromEntries(Object.entries(movie).map(([name, value]) => [filmNames[name] ?? name, value])),
  ),
  readings: read('vega-datasets/data/earthquakes.json').features.map(({ id, properties: { time, mag, tz, net, status } }) => ({
    key: id,
    timestamp: new Date(time).toISOString(),
    value: mag,
    offset: tz,
    partition: net,
    headers: { status },
  })),
  cars: read('vega-datasets/data/cars.json'),
  countries: read('world-countries/countries.json'),
  features: Object.entries(read('web-features/data.json').features).map(([id, feature]) => ({ id, ...feature })),
}

/** DuckDB has a field of several types as JSON text, and a struct has NULL for the members that an object lacks. */
function canonical(value: unknown, isJson = false): unknown {
  if (isJson && typeof value === 'string') return canonical(JSON.parse(value))
  if (Array.isArray(value)) return value.map(one => canonical(one, isJson))
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).flatMap(([name, member]) => (member === null ? [] : [[name, canonical(member)]])))
  if (typeof value === 'number' || /^-?\d+(\.\d+)?$/.test(String(value))) return Number(value).toPrecision(10)
  // A text column has a boolean among its texts as a text.
  return typeof value === 'string' ? value.replace(/^(\d{4}-.*T.*)Z$/, '$1') : value === null ? null : JSON.stringify(value)
}

const sorted = (rows: unknown[][], types: string[]) =>
  rows
    .map(row => row.map((value, at) => canonical(value, types[at].startsWith('JSON'))))
    .sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))

test('ordinary queries on published JSON equal those of DuckDB', async t => {
  const api = apiAt(urlOf((await startCluster(1, patient)).brokers[0]!))
  const [folder, wrong, refused] = [tempFolder(), [] as string[], [] as string[]]
  await connection.run("SET TimeZone = 'UTC'")
  for (const [topic, messages] of Object.entries(sets)) {
    const lines = messages.map(message => JSON.stringify(message))
    writeFileSync(join(folder, topic), lines.join('\n'))
    // DuckDB would take a whole webhook for a map.
    const maps = topic === 'features' ? '' : ', map_inference_threshold = -1, field_appearance_threshold = 0'
    await connection.run(`CREATE TABLE ${topic} AS FROM read_json('${join(folder, topic)}', sample_size = -1${maps})`)
    await api.call('POST /topics', { name: topic })
    for (let at = 0, step = Math.ceil(lines.length / 8); at < lines.length; at += step) {
      await api.call('POST /topics/:topic/records', { topic, records: lines.slice(at, at + step).map(value => ({ value })) })
      if (at % (3 * step) === 0) await rowsOf(api, `SELECT count(*) FROM ${topic}`)
    }
    for (const sql of queries[topic]) {
      const reader = await connection.runAndReadAll(sql).catch((error: Error) => void wrong.push(`DuckDB refuses ${sql}: ${error.message}`))
      const answer = await api
        .call('POST /sql', { sql, limit: 100_000 })
        .catch((error: Error) => void refused.push(`${sql}: ${error.message}`))
      if (answer === undefined || reader === undefined) continue
      const types = reader.columnTypes()
      const right = sorted(
        reader.getRows().map(row => row.map((value, at) => jsonValue(value, types[at]))),
        types.map(type => String(type.alias ?? type.valueType?.alias)),
      )
      const found = sorted(
        answer.rows,
        answer.columns.map(({ type }) => type),
      )
      const at = Math.max(
        0,
        right.findIndex((row, index) => !isDeepStrictEqual(row, found[index])),
      )
      if (!isDeepStrictEqual(found, right))
        wrong.push(`${sql}: ${JSON.stringify(found[at])}, not ${JSON.stringify(right[at])}`.slice(0, 600))
    }
  }
  const count = Object.values(queries).flat().length
  t.diagnostic(`${count} queries, of which these are refused: ${refused.join('\n')}`)
  assert.deepEqual(wrong, [])
  assert.ok(refused.length <= 0.05 * count, refused.join('\n'))
})
