/** The default profile of each store, what the log says of the cost, and what `bayou cost` says of the budget. No request is sent. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { presets } from '../../src/config/settings.ts'
import { slowLaneWarnings, writeBudget } from '../../src/cost/budget.ts'
import { costCeiling } from '../../src/cost/ceiling.ts'
import { sampleOf, usageBetween } from '../../src/cost/metrics-usage.ts'
import { withStoreDefaults } from '../../src/cost/providers.ts'
import { costReport } from '../../src/cost/report.ts'
import { watchCostGauges } from '../../src/metrics/cost-gauges.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { engineOptions } from '../../src/wiring/engine-options.ts'

// The SDK finds endpoints in the environment of the process.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, { AWS_REGION: 'us-east-1', AWS_CONFIG_FILE: '/dev/null', AWS_EC2_METADATA_DISABLED: 'true' })

const settle = (values: Record<string, unknown>, variables = {}) =>
  withStoreDefaults(loadConfig({ flags: {}, environment: {}, values }), variables)
const at = (endpoint: string) => ({ 'lane.store': 's3://wal', 'lane.store.endpoint': endpoint })
const azure = { AZURE_STORAGE_ACCOUNT_NAME: 'account' }
const express = { store: 's3://bucket', 'lane.store': 's3://wal--use1-az4--x-s3' }

test('balanced is the default on stores that charge for requests, and only there', async () => {
  const cases: [string | null, Record<string, unknown>, object?][] = [
    ['AWS S3', { store: 's3://bucket/p' }],
    ['AWS S3', { store: 's3://with.dots' }],
    ['AWS S3', { 'lane.store': 's3://wal', 'lane.store.region': 'cn-north-1' }],
    ['AWS S3', at('https://bucket.vpce-1a-2b.s3.us-east-1.vpce.amazonaws.com')],
    ['S3 Express', express],
    ['GCS', { store: 'gs://bucket' }],
    ['Azure Blob', { store: 'az://container' }, azure],
    ['R2', at('https://0123.r2.cloudflarestorage.com')],
    ['Tigris', at('https://t3.storage.dev')],
    ['Tigris', at('https://t3.storageapi.dev')],
    [null, {}],
    [null, { store: 'memory:' }],
    [null, at('http://127.0.0.1:9000')],
    [null, at('https://minio.example.com')],
    [null, at('http://s3-minio-1.us-east-1.elb.amazonaws.com')],
    [null, at('http://ec2-1-2-3-4.compute-1.amazonaws.com:9000')],
    [null, { store: 'gs://bucket' }, { STORAGE_EMULATOR_HOST: '127.0.0.1:4443' }],
    [null, { store: 'az://container' }, { ...azure, AZURE_STORAGE_ENDPOINT: 'http://127.0.0.1:10000/account' }],
  ]
  for (const [name, values, variables] of cases) {
    const { config, origins } = (await settle(values, variables)).loaded
    const expected = name === null ? ['low-latency', 0, 'default'] : ['balanced', 140, `default on ${name}`]
    assert.deepEqual([config.profile, config['cost.budget.dollars'], origins.profile], expected, JSON.stringify(values))
  }
})

test('explicit settings win over the default profile', async () => {
  const configOf = async (values: object) => (await settle({ store: 'gs://bucket', ...values })).loaded.config
  assert.equal((await configOf({ profile: 'low-latency' }))['cost.budget.dollars'], 0)
  assert.equal((await configOf({ 'table.flush.interval.ms': 1000 }))['table.flush.interval.ms'], 1000)
  assert.equal((await configOf({ 'lane.interval.ms': 20 }))['cost.budget.dollars'], 0)
  assert.equal((await configOf({ 'lane.interval.ms': 20, 'cost.budget.dollars': 500 }))['cost.budget.dollars'], 500)
})

test('rows make a flush worthwhile only where requests are free', async () => {
  const rowsOf = async (values: Record<string, unknown>) => engineOptions((await settle(values)).loaded.config).flush.worthwhileRows
  assert.equal(await rowsOf(at('http://127.0.0.1:9000')), 5000)
  for (const values of [{ store: 'gs://bucket' }, { profile: 'balanced' }, { profile: 'low-cost' }, { 'cost.budget.dollars': 500 }])
    assert.equal(await rowsOf(values), undefined, JSON.stringify(values))
})

test('impossible budgets and lane stores are refused', () => {
  assert.throws(() => settle({ 'cost.budget.dollars': 3 }), /0 for no budget, or at least 10/)
  assert.throws(() => settle({ 'lane.store': 'memory:' }), /expected a path/)
  assert.throws(() => settle({ 'lane.store.region': 'eu-west-1' }), /no effect unless lane.store begins with s3/)
})

test('the log says what the settings can cost', async () => {
  const lineOf = async (values: Record<string, unknown>) => {
    const { loaded, providers } = await settle(values)
    return costCeiling(loaded, providers)?.message
  }
  assert.equal(await lineOf({}), undefined)
  assert.match((await lineOf({ store: 'gs://bucket' }))!, /^writes cost at most \$140 a month \S+ unless full segments/)
  assert.match((await lineOf({ store: 'gs://bucket', 'cost.budget.dollars': 90 }))!, /^writes cost at most \$90 a month \S+ unless/)
  assert.match((await lineOf({ store: 'gs://bucket', profile: 'low-cost' }))!, /^writes can cost up to \$55 a month/)
})

test('settings that can leave the log fewer than four writes a second are named, and no profile has such', async () => {
  const warningsOf = async (values: Record<string, unknown>) => {
    const { loaded, providers } = await settle(values, azure)
    return slowLaneWarnings(loaded.config, providers).map(({ settings, message }) => `${settings.join()}: ${message.split(': ')[1]}`)
  }
  const s3 = { store: 's3://bucket' }
  for (const store of [{}, s3, express, { store: 'gs://bucket' }, { store: 'az://container' }, at('https://0123.r2.cloudflarestorage.com')])
    for (const profile of Object.keys(presets)) assert.deepEqual(await warningsOf({ ...store, profile }), [], profile)
  assert.deepEqual(await warningsOf({ ...s3, 'cost.budget.dollars': 103 }), ['cost.budget.dollars: raise the budget to 104'])
  assert.deepEqual(await warningsOf({ ...s3, 'cost.budget.dollars': 104 }), [])
  assert.deepEqual(await warningsOf({ ...express, 'cost.budget.dollars': 40 }), [])
  assert.deepEqual(await warningsOf({ ...s3, ...at('http://127.0.0.1:9000'), 'cost.budget.dollars': 10 }), [])
  assert.deepEqual(await warningsOf({ 'lane.interval.ms': 251 }), ['lane.interval.ms: lower the interval to 250'])
})

test('the report knows the profile, the budget and the prices of both stores', async () => {
  const { loaded, providers } = await settle(express)
  const metrics = new Metrics({ process: false })
  watchCostGauges(metrics, loaded.config, providers, writeBudget(loaded.config, providers))
  const sample = sampleOf(`${await metrics.registry.metrics()}
process_start_time_seconds 0
bayou_store_operations_total{cause="lane",operation="putIfAbsent"} 100000000
bayou_store_operations_total{cause="tables",operation="put"} 1000000
`)!
  const report = costReport(usageBetween(null, sample, 30 * 86_400), 'a month', sample.setup)
  assert.match(report, /profile balanced\. Its writes cost \$118\.00 of a budget of \$140\./)
  assert.match(report, /log on S3 Express One Zone and the rest on S3 Standard, the total is \$118\.00/)
  assert.match(report, /less with cost\.budget\.dollars=70/)
  assert.doesNotMatch(report, /time out/)
})

test('the report advises an interval, and packing only where several brokers write a small load', () => {
  const setup = { profile: 'balanced', budgetDollars: 140, store: 'S3 Standard', laneStore: 'S3 Standard' }
  const reportOf = (leaders: number, bytes: number): string => {
    const lane = { cause: 'lane', operation: 'putIfAbsent', requests: 10, bytes } as const
    const usageOf = (length: number) => ({ seconds: 1, storedBytes: 0, requests: Array.from({ length }, () => lane) })
    return costReport(usageOf(leaders), 'a second', setup, { busiest: { name: 'Broker 1', usage: usageOf(1) } })
  }
  assert.match(reportOf(3, 1e5), /up to \$259\.20 less with leader\.packing\.enable=true .* pauses all clients/)
  assert.match(reportOf(3, 1e5), /cost\.budget\.dollars=70: .* a bulk load can time out/)
  assert.match(reportOf(3, 1e5), /up to \$77\.76 less with lane\.interval\.ms=250: 4 writes per second instead of 10;/)
  assert.doesNotMatch(reportOf(1, 1e5), /packing/)
  assert.doesNotMatch(reportOf(3, 1e7), /packing/)
})
