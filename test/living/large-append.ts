/**
 * One commit with a gigabyte of rows, beside a producer and a kill -9: kafkajs and DuckDB must find each id once. Run by hand.
 *
 *   node test/living/large-append.ts [delta-rs | DuckDB | Spark] [rows of 1,000 bytes]
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { eventually } from '../support/broker.ts'
import { flushed } from '../readers/support.ts'
import { writers } from './cases.ts'
import { assertAscending, assertOnce, idOf, placeOf } from './checker.ts'
import type { PlacedRow } from './checker.ts'
import { KilledBroker } from './killed-broker.ts'
import { Programs } from './programs.ts'
import { Traffic, partitions } from './traffic.ts'

const topic = 'large'
const writer = writers.find(name => name === (process.argv[2] ?? 'delta-rs'))
if (writer === undefined) throw new Error(`the writer must be one of: ${writers.join(', ')}`)
const count = Number(process.argv[3] ?? 1_000_000)
const folder = mkdtempSync(join(tmpdir(), 'bayou-living-'))
const broker = new KilledBroker(folder)
const programs = new Programs(folder)
// The values are too large to be compared, so the key is the note as well.
const table = { path: join(broker.store, 'topics', topic), id: 'key', note: 'key', isBinary: true }

await broker.use(client => client.create(topic, partitions.length))
await programs.appendMany(writer, table, count)
console.log(`appended after ${process.uptime().toFixed(0)} s`)
const stop = new AbortController()
let serial = 0
const producing = new Traffic(broker, topic, true).produce(() => [{ id: `produced-${serial++}`, note: '' }], stop.signal)
await sleep(5000)
await broker.restart()

const consumed: PlacedRow[] = []
const running = await broker.use(async (_, current) => current)
const consumer = new Kafka({ brokers: [running.address], logLevel: logLevel.ERROR }).consumer({ groupId: 'checker' })
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({
  eachBatch: async ({ batch: { partition, messages } }) => {
    for (const { key, offset } of messages) consumed.push({ id: String(key), note: '', partition, offset: Number(offset) })
  },
})
await eventually('the appended rows', () => consumed.length >= count, 900_000)
stop.abort()
const ids = [...Array.from({ length: count }, (_, n) => String(n)), ...(await producing).map(idOf)]
await eventually('all records', () => consumed.length >= ids.length, 120_000)
await consumer.disconnect()
assertOnce('kafkajs', consumed.map(idOf), ids)
assertAscending('kafkajs', consumed)
await flushed(running, topic)
await broker.kill()
assertOnce('DuckDB', (await programs.read('DuckDB', table, null)).map(placeOf), consumed.map(placeOf))
console.log(`ok: ${ids.length} records after ${process.uptime().toFixed(0)} s`)
rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
process.exit(0)
