/**
 * Spark follows a table with the stream that `bayou table` prints, through pauses of six days and the expiry of records and commits. The
 * days pass in virtual time, and Spark reads a copy of the store.
 */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { sparkStream } from '../../src/contract/table-places.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { DAY, FollowedTopic, location } from '../storage/maintenance/followed-topic.ts'
import { Programs } from './programs.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-living-'))
const programs = new Programs(folder)
const topic = await FollowedTopic.start()
const recipe = sparkStream({ location: join(folder, location), endpoint: null })
const received: string[] = []

for (const days of [1, 6, 6, 4]) {
  for (let day = 0; day < days; day++) await topic.produce(DAY, day % 2)
  rmSync(join(folder, location), { recursive: true, force: true })
  for (const key of await topic.keys()) {
    mkdirSync(dirname(join(folder, key)), { recursive: true })
    writeFileSync(join(folder, key), (await topic.store.get(key))!)
  }
  received.push(...(await programs.resume(recipe)))
  assert.deepEqual(received.toSorted(), topic.sent.toSorted())
}
assert.ok(
  topic.broker.log(topic.id).logStartOffset > 0 && !existsSync(join(folder, deltaCommitKey(location, 1))),
  'the first days have expired',
)
console.log(`ok: ${received.length} records of 17 days, each once, after ${process.uptime().toFixed(0)} s`)
rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
process.exit(0)
