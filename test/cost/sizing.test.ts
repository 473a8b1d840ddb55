/** The sizing model of bench/README.md, and `bayou cost --in`. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { InvalidArgumentError } from 'commander'
import { byteRate } from '../../src/cli/cost-load.ts'
import { defaultConfig, presets } from '../../src/config/settings.ts'
import { monthlyBill } from '../../src/cost/bill.ts'
import { storePrices } from '../../src/cost/prices.ts'
import { sizedUsage } from '../../src/cost/sized-usage.ts'
import { TARGET_UTILIZATION, flushOf, sizeCluster } from '../../src/cost/sizing.ts'
import { commitBytesMax } from '../../storage/flush/table-position.ts'
import { SHARDS_MAX } from '../../storage/journal/shards.ts'
import { bayou } from '../cli/support.ts'
import { fc } from '../support/fast-check.ts'

const cost = (line: string) => bayou({}, `cost ${line}`)
const sized = async (line: string, values = 'bytes') => JSON.parse((await cost(`${line} --values ${values} --json`)).out)

test('a load gets brokers, a bill, its first limit and the assumptions, with typed columns as in a new topic', async () => {
  const { code, out } = await cost('--in 200MB/s --out 600MB/s --tables 2')
  assert.equal(code, 0)
  assert.match(out, /It needs 8 brokers, with 16 cores and 8 GiB of memory in all, and 4 shards/)
  assert.match(out, /^First limit, at [\d.]+ GB\/s in: [^]*^total +\d+\.[^]*assumes:[^]*lacks:/m)
  assert.match(out, /^- flat JSON events .* several times the CPU$/m)
})

test('nested JSON needs more brokers than flat JSON', async () => {
  const brokersOf = async (values: string) => (await sized('--in 1GB/s --out 0', values)).brokers
  assert.deepEqual([await brokersOf('json'), await brokersOf('nested')], [33, 40])
  assert.match((await cost('--in 1MB/s --values nested')).out, /^- nested JSON events /m)
})

test('10 GB/s into one table meet the limits that the page names', async () => {
  const page = readFileSync(new URL('../../bench/README.md', import.meta.url), 'utf8')
  for (const values of ['bytes', 'json']) {
    const { out } = await cost(`--in 10GB/s --out 0 --values ${values}`)
    const rates = Array.from(out.matchAll(/at (\S+ \S+) in:/g), ([, rate]) => rate)
    assert.match(out, /out of reach/)
    assert.equal(rates.length, 3)
    for (const rate of rates) assert.ok(page.includes(`| ${rate} |`), rate)
  }
  assert.equal((await sized('--in 10GB/s --out 0')).limits[0].name, 'commits')
  const { fits, brokers, stores } = await sized('--in 10GB/s --out 0 --tables 2 --retention-hours 24')
  assert.deepEqual([fits, brokers, Math.round(stores[0].total / 1000)], [true, 128, 43])
})

test('a table is split when its commits need it', async () => {
  assert.equal((await sized('--in 90MB/s --out 0')).shardsPerTable, 1)
  assert.equal((await sized('--in 100MB/s --out 0')).shardsPerTable, 2)
})

test('consumers can make the main threads the first limit', async () => {
  const { fits, shardsPerTable, limits } = await sized('--in 100MB/s --out 45GB/s')
  assert.deepEqual([fits, shardsPerTable, limits[0].name], [true, 64, 'main-threads'])
  assert.equal((await sized('--in 100MB/s --out 50GB/s')).fits, false)
})

test('a trickle costs the budget, and a busy broker its full segments', async () => {
  assert.equal(Math.round((await sized('--in 10kB/s --retention-hours 24')).stores[0].total), 140)
  const [{ byCause, storage }] = (await sized('--in 80MiB/s --retention-hours 9')).stores
  // Ten PUTs a second. 40 MiB/s are kept for nine hours, with 28 % less 512 MiB of removed files, and 4 GiB of segments.
  assert.deepEqual([byCause.lane.toFixed(2), storage.toFixed(2)], ['129.60', '40.09'])
})

test('standbys add their heartbeats to a small load, and each leader of a larger one adds its budget', async () => {
  const totalOf = async (line: string) => Math.round((await sized(`${line} --tables 6 --retention-hours 1`)).stores[0].total)
  const [alone, three, ten] = [
    await totalOf('--in 50kB/s'),
    await totalOf('--in 50kB/s --brokers 3'),
    await totalOf('--in 50kB/s --brokers 10'),
  ]
  assert.deepEqual([alone, three - alone, ten - three], [140, 19, 60])
  assert.ok((await totalOf('--in 20MB/s --brokers 3')) > 3 * 140)
  assert.match((await cost('--in 50kB/s --brokers 3')).out, /^The store for 3 brokers,[^]*^Only 1 of the 3 brokers would lead/m)
  assert.match((await cost('--in 200MB/s --brokers 2')).out, /^The load needs 7 brokers, so 2 would not keep up/m)
})

test('without a retention limit, as in a new topic, the bill is that after a year', async () => {
  // Half a MB/s of Parquet makes 15,768 GB in a year, at $0.023. Files for streams come on top.
  const { storage } = (await sized('--in 1MB/s')).stores[0]
  assert.ok(storage > 362.6 && storage < 1.03 * 362.6, String(storage))
  const week = (await sized('--in 1MB/s --retention-hours 168')).stores[0].total.toFixed(2)
  assert.match(
    (await cost('--in 1MB/s --values bytes')).out,
    new RegExp(`after a year without a retention limit:[^]* stays at \\$${week}\\.`),
  )
})

test('many tables have smaller flushes, which are rewritten more often', () => {
  const figures = [1, 100, 1000].map(tables => {
    const load = {
      inBytesPerSecond: 20 * 1024 ** 2,
      outBytesPerSecond: 0,
      tables,
      values: 'bytes',
      retentionHours: 24,
      brokers: null,
    } as const
    const puts = sizedUsage(load, sizeCluster(load), storePrices[0]).requests.filter(({ operation }) => operation === 'put')
    const [flushes, merges] = ['tables', 'maintenance'].map(of => puts.find(({ cause }) => cause === of)!)
    return `${(20 / flushes!.requests).toFixed(1)} MiB, ${merges!.bytes / flushes!.bytes}`
  })
  assert.deepEqual(figures, ['20.0 MiB, 1', '4.0 MiB, 1', '1.5 MiB, 2'])
})

test('the broker allows the commits of the model', () => {
  const config = { flushBytes: defaultConfig(presets.balanced)['table.flush.bytes'] }
  assert.equal(flushOf.whole.bytes, commitBytesMax({ config, isSplit: false } as never))
  assert.equal(flushOf.shard.bytes, commitBytesMax({ config, isSplit: true } as never))
  assert.equal(commitBytesMax({ config: { flushBytes: Infinity }, isSplit: true } as never), 128 * 1024 ** 2)
})

test('no load overloads a thread, or needs fewer brokers than half of it', async () => {
  const rates = fc.integer({ min: 0, max: 1200 }).map(power => 10 ** (power / 100))
  const counts = fc.oneof(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 100_000 }))
  const loads = fc.record({
    inBytesPerSecond: rates,
    outBytesPerSecond: rates,
    tables: counts,
    values: fc.constantFrom('bytes', 'json', 'nested'),
    retentionHours: fc.option(counts),
    brokers: fc.option(counts),
  })
  const holds = fc.property(loads, load => {
    const sizing = sizeCluster(load)
    const { main, parquet } = sizing.utilization
    assert.ok(Math.max(main, parquet) <= (sizing.shardsPerTable === SHARDS_MAX ? 1 : TARGET_UTILIZATION) + 1e-9)
    assert.ok(sizeCluster({ ...load, inBytesPerSecond: load.inBytesPerSecond / 2 }).brokers <= sizing.brokers)
    for (const prices of storePrices) assert.ok(Number.isFinite(monthlyBill(sizedUsage(load, sizing, prices), prices).total))
  })
  await fc.assert(holds, { numRuns: 500 })
})

test('a rate is parsed or refused', async () => {
  assert.deepEqual(['0', '1.5GB/s', '2 MiB/s', '3kB'].map(byteRate), [0, 1.5e9, 2_097_152, 3000])
  const pieces = fc.array(fc.constantFrom('1', '9999', '.', '-', 'e', ' ', 'GB', 'KiB', '/s', 'constructor'), { maxLength: 4 })
  const holds = fc.property(pieces, parts => {
    try {
      const rate = byteRate(parts.join(''))
      return Number.isInteger(rate) && rate >= 0 && rate <= 1e12
    } catch (error) {
      return error instanceof InvalidArgumentError
    }
  })
  await fc.assert(holds, { numRuns: 1000 })
})

test('bad input is refused with its reason', async () => {
  for (const [line, reason] of [
    ['--in 100', /such as 100MB\/s/],
    ['--in 100Mb/s', /such as 100MB\/s/],
    ['--in 1001GB/s', /maximum is 1000GB/],
    ['--in 0', /above 0/],
    ['--out 0', /requires --in/],
    ['--tables 2 --json', /"code":"INVALID_INPUT"/],
    ['--in 1MB/s --brokers 0', /from 1 to/],
    ['--in 1MB/s --tables 0', /from 1 to/],
    ['--in 1MB/s --retention-hours 1.5', /non-negative integer/],
    ['--in 1MB/s --values avro', /bytes, json/],
    ['--in 1MB/s --store memory:', /cannot be used with/],
  ] as const) {
    const { code, out, error } = await cost(line)
    assert.deepEqual([code, out], [2, ''], line)
    assert.match(error, reason)
  }
})
