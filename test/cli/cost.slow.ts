/** `bayou cost` for a real broker. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runCli } from '../../src/cli/program.ts'
import { costReport } from '../../src/cost/report.ts'
import { batchOf, createTopic, produceOk, useBroker } from '../api/support.ts'
import { eventually } from '../support/broker.ts'

const subject = useBroker()

async function cost(...args: string[]): Promise<{ code: number; out: string; error: string }> {
  const result = { out: '', error: '' }
  const never = (): never => assert.fail('not this command')
  const code = await runCli(['cost', ...args], {
    environment: {},
    out: text => void (result.out += text),
    error: text => void (result.error += text),
    serve: never,
    drain: never,
    addUser: never,
  })
  return { code, ...result }
}

/** Dollars on S3 Standard in a row of the table. */
function standard(report: string, row: string): number {
  const line = report.split('\n').find(candidate => candidate.startsWith(row))
  assert.ok(line !== undefined, report)
  return Number(line.slice(row.length).trim().split(/\s+/)[0])
}

test('a month is priced by cause, from the metrics of a broker, from its store, or both', async () => {
  const { client, broker } = subject
  const topic = await createTopic(client)
  const metrics = ['--metrics', `${broker.http}/metrics`]
  await produceOk(client, topic, batchOf(['a']))
  assert.match((await cost(...metrics, '--seconds', '1')).out, /^From \d+ seconds of requests\./)
  const { code, out } = await cost(...metrics)
  assert.equal(code, 0)
  assert.match(out, /^Only this broker is counted\./m)
  assert.match(out, /S3 Standard +S3 Express One Zone +Cloudflare R2 +GCS Standard +Azure Hot ZRS/)
  assert.ok(standard(out, 'write-ahead log') > 0, out)
  const rows = ['write-ahead log', 'commits to tables', 'merging and clean-up', 'consumers that are behind', 'metadata', 'storage']
  const sum = rows.reduce((total, row) => total + standard(out, row), 0)
  assert.ok(Math.abs(sum - standard(out, 'total')) < 0.1, out)

  await eventually('commits are in the store', async () => standard((await cost('--store', broker.store)).out, 'commits to tables') > 0)
  const both = await cost(...metrics, '--store', broker.store)
  assert.match(both.out, /^From \d+ (seconds|minutes) of requests and \d+ objects\./)
})

test('the growth of topics without a retention limit is priced', async () => {
  const { client, broker } = subject
  await produceOk(client, await createTopic(client), batchOf(['a']))
  assert.match(
    (await cost('--url', broker.http)).out,
    /^Topics without a retention limit grow by \d\S* k?B a day\.\nAfter a year, storage costs \$\d+\.\d\d a month, and the total is \$\d/m,
  )
})

test('the settings that would save most are named, with what they would save', () => {
  const lane = { cause: 'lane', operation: 'putIfAbsent', requests: 6000, bytes: 1e6 } as const
  const report = costReport({ seconds: 60, requests: [lane], storedBytes: 100e9 }, 'a test')
  // 100 writes per second for 2,592,000 seconds at $5 per million, and 100 GB.
  assert.deepEqual([standard(report, 'write-ahead log'), standard(report, 'storage'), standard(report, 'total')], [1296, 2.3, 1298.3])
  assert.match(report, /up to \$1244\.16 less with lane\.interval\.ms=250: 4 writes per second instead of 100/)
  assert.match(costReport({ seconds: 60, requests: [], storedBytes: 0 }, 'a test'), /No setting would change much/)
})

test('what cannot be read is one line, without a stack', async () => {
  const { broker } = subject
  assert.equal((await cost('--store', `${broker.store}/nothing`)).code, 1)
  assert.match(
    (await cost('--metrics', `${broker.http}/health/live`)).error,
    /returned no object store metrics from a Bayou broker; check that the URL path is \/metrics\n$/,
  )
  assert.match((await cost('--metrics', 'http://127.0.0.1:1/metrics')).error, /cannot read \S+: .+\n$/)
})
