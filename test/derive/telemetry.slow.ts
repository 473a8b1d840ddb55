/** The declarations of `examples/telemetry`, with the same unusual batches in both encodings of OTLP. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import protobuf from 'protobufjs'
import { parse } from 'yaml'
import { apiOf, caughtUp, clusterOf, derivedValues, send } from './support.ts'

const text = readFileSync(new URL('../../examples/telemetry/telemetry.yaml', import.meta.url), 'utf8')
const { root } = protobuf.parse(parse(text).schemas[0].schema)

function anyValue(value: unknown): object {
  if (value === null) return {}
  if (Array.isArray(value)) return { arrayValue: value.length === 0 ? {} : { values: value.map(anyValue) } }
  if (typeof value === 'object') return { kvlistValue: { values: entries(value) } }
  if (typeof value === 'number') return Number.isInteger(value) ? { intValue: String(value) } : { doubleValue: value }
  return typeof value === 'string' ? { stringValue: value } : { boolValue: value }
}

const entries = (all: object) => Object.entries(all).map(([key, value]) => ({ ...(key && { key }), value: anyValue(value) }))

function encodings(message: string, batch: object): unknown[] {
  const withBytes = JSON.parse(JSON.stringify(batch), (name, value) => (name.endsWith('Id') ? Buffer.from(value, 'hex') : value))
  const type = root.lookupType(message)
  return [batch, type.encode(type.fromObject(withBytes)).finish()]
}

test('both encodings give the same rows', async t => {
  const broker = (await clusterOf(t, 1, { flags: { '--num-partitions': '1' } })).brokers[0]!
  const api = apiOf(broker)
  await api.call('POST /declarations', { text })
  const rowsOf = async (topic: string) => {
    const rows = (await derivedValues(broker, topic)).map(value => JSON.parse(value!))
    const { failed, warnings } = await caughtUp(api, topic)
    assert.deepEqual({ failed, warnings }, { failed: 0, warnings: [] })
    assert.deepEqual(rows.slice(rows.length / 2), rows.slice(0, rows.length / 2))
    return rows.slice(rows.length / 2)
  }
  const now = Date.now()
  const nanos = (ms: number) => `${now + ms}000000`
  const resource = { attributes: entries({ 'service.name': 'shop' }) }
  const traceId = '5B8EFFF798038103D269B633813FC60C'
  const nested = { user: { name: 'a "b"', '': [1, 2.5, [true, null, []], {}] }, text: '{"stringValue":1}' }
  const attributes = [
    ...entries({ '': 'empty', twice: 1, zero: 0, no: false, none: null, list: ['x', 'y'] }),
    ...entries({ twice: 2, nested }),
  ]

  const span = { traceId, spanId: 'EEE19B7EC3C1B174', name: 'work', startTimeUnixNano: nanos(-5), endTimeUnixNano: nanos(0) }
  const spans = [
    { ...span, attributes, status: { code: 2 } },
    { ...span, startTimeUnixNano: nanos(7_200_000), endTimeUnixNano: nanos(7_200_001) },
    { ...span, startTimeUnixNano: '18446744073709000000', endTimeUnixNano: '18446744073709000000' },
  ]
  await send(api, 'otlp_spans', encodings('TracesData', { resourceSpans: [{ resource, scopeSpans: [{ spans }] }] }), { timestamp: now })
  const [first, ...odd] = await rowsOf('spans')
  assert.deepEqual(first, {
    service: 'shop',
    name: 'work',
    durationMs: 5,
    isError: true,
    traceId: traceId.toLowerCase(),
    spanId: 'eee19b7ec3c1b174',
    parentSpanId: null,
    attributes: { '': 'empty', twice: '2', zero: '0', no: 'false', none: null, list: '["x","y"]', nested: JSON.stringify(nested) },
  })
  assert.deepEqual(
    odd.map(({ durationMs }) => durationMs),
    [1, 0],
  )
  const { records } = await api.call('GET /topics/:topic/records', { topic: 'spans', from: 'earliest' })
  assert.deepEqual(
    records.map(({ timestamp }) => timestamp - now),
    [-5, 0, 0, -5, 0, 0],
  )

  const logRecords = [
    { timeUnixNano: nanos(7_200_000), body: anyValue(nested), traceId: traceId.toLowerCase(), severityNumber: 9, severityText: 'INFO' },
    { observedTimeUnixNano: nanos(0), body: anyValue('plain'), attributes: entries({ n: 1 }) },
    {},
  ]
  await send(api, 'otlp_logs', encodings('LogsData', { resourceLogs: [{ resource, scopeLogs: [{ logRecords }] }] }))
  const empty = { service: 'shop', severity: null, severityNumber: null, body: null, traceId: null, spanId: null, attributes: {} }
  assert.deepEqual(await rowsOf('logs'), [
    { ...empty, severity: 'INFO', severityNumber: 9, body: JSON.stringify(nested), traceId: first.traceId },
    { ...empty, body: 'plain', attributes: { n: '1' } },
    empty,
  ])
  const { topics } = await api.call('POST /topic-summaries', { topics: ['spans'] })
  assert.equal(topics[0].records, 6)
})
