/** JSON takes six characters for a control character, so a record that compresses well can be a response of hundreds of megabytes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CODEC_ZSTD } from '../../protocol/records/batch.ts'
import { jsonPieces } from '../../src/http/json-pieces.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { apiAt, newTopic, startCluster, urlOf, valuesOf } from './support.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const broker = (await startCluster(1)).brokers[0]!
const api = apiAt(urlOf(broker))

test('a large record is never encoded at once, in a page or in a stream', async t => {
  const topic = await newTopic(api)
  const values = ['\0"😀'.repeat(800_000), 'next']
  const client = await broker.connect()
  for (const value of values) await produceOk(client, { name: topic }, batchOf([value], { codec: CODEC_ZSTD }), { version: 9 })
  const stringify = t.mock.method(JSON, 'stringify')
  const page = await api.call('GET /topics/:topic/records', { topic })
  const events = await Array.fromAsync(api.stream('GET /topics/:topic/records/follow', { topic, untilEnd: true }))
  const longest = stringify.mock.calls.reduce((most, { result }) => Math.max(most, result?.length ?? 0), 0)
  stringify.mock.restore()
  assert.ok(JSON.stringify([valuesOf(page), valuesOf(...events)]) === JSON.stringify([values, values]))
  assert.ok(longest < 4_000_000, `${longest} characters at once`)
})

test('the pieces are the JSON of the value, wherever they are cut', async () => {
  const property = fc.property(fc.jsonValue({ stringUnit: 'binary', maxDepth: 3 }), fc.integer({ min: 1, max: 60 }), async (json, size) => {
    const value = { absent: undefined, json, list: [undefined, json] }
    const pieces = await Array.fromAsync(jsonPieces(value, realEnv.clock, size))
    assert.deepEqual(JSON.parse(pieces.map(piece => piece.toWellFormed()).join('')), JSON.parse(JSON.stringify(value)))
  })
  await fc.assert(property, { seed: firstSeed + 6, numRuns: 30 })
})
