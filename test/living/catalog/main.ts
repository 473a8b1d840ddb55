/**
 * PyIceberg, DuckDB and Spark against delta-rs, at every snapshot that the Iceberg catalogs of three brokers serve: beside producers,
 * transactions, changes of delta-rs and kill -9. Runs each change once on each topic, and goes on until the time is over. Needs what
 * test/living/main.ts needs.
 *
 *   node test/living/catalog/main.ts [--seconds 180] [--minio] [--without Spark] [--kills 0.3] [--seed N]
 *
 * After a failure the folder with the tables and all logs is kept.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { startMinio } from '../../../scripts/minio.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { openStore } from '../../../storage/objects/open-store.ts'
import { seededRandom } from '../../support/env.ts'
import { Programs, icebergReaders } from '../programs.ts'
import { KilledCluster, nodeIds } from './killed-cluster.ts'
import { ServedTopic, changes } from './served-topic.ts'
import { firstSeed } from '../../support/seeds.ts'

const KILLED_WITHIN_MS = 2500

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '0' },
    minio: { type: 'boolean', default: false },
    without: { type: 'string' },
    kills: { type: 'string', default: '0.3' },
    seed: { type: 'string', default: String(firstSeed) },
  },
})

// The handlers of `exit` end the child processes.
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => process.exit(1))
const folder = mkdtempSync(join(tmpdir(), 'bayou-catalog-'))
console.log(`seed ${options.seed}, in ${folder}`)
const minio = options.minio ? await startMinio({ dir: join(folder, 'minio') }) : null
if (minio !== null) Object.assign(process.env, minio.env, { AWS_ALLOW_HTTP: 'true', AWS_EC2_METADATA_DISABLED: 'true' })
const cluster = await KilledCluster.start(minio === null ? join(folder, 'store') : `s3://${minio.bucket}/catalog`, folder)
const random = seededRandom(Number(options.seed))
const stage = {
  cluster,
  random,
  store: await openStore(cluster.store, realEnv),
  programs: new Programs(folder),
  readers: icebergReaders.filter(reader => reader !== options.without),
}
const topics = [new ServedTopic(stage, 'json'), new ServedTopic(stage, 'bytes')]
const steps = changes.flatMap(change => topics.map(topic => ({ topic, change })))
let [passed, failed] = [0, 0]

async function perhapsKill(): Promise<string> {
  if (random() >= Number(options.kills)) return ''
  const id = Math.floor(random() * nodeIds.length)
  await sleep(random() * KILLED_WITHIN_MS)
  await cluster.restart(id)
  return `; kill -9 of broker ${id}`
}

async function report(title: string, check: Promise<string>): Promise<void> {
  try {
    const remark = await check
    console.log(`ok   ${process.uptime().toFixed(0).padStart(4)} s  ${title}${remark}`)
    passed++
  } catch (error) {
    console.log(`FAIL ${title}: ${String(error)}`)
    failed++
  }
}

for (const topic of topics) await topic.create()
for (let at = 0; at < steps.length || process.uptime() < Number(options.seconds); at++) {
  const { topic, change } = steps[at] ?? steps[Math.floor(random() * steps.length)]!
  const killing = perhapsKill()
  await report(
    `${topic.name} ${change}`,
    topic.step(change).then(() => killing),
  )
  await killing
}
for (const topic of topics) {
  const { loads, snapshots, earlier } = topic.counts
  await report(
    `${topic.name}: ${loads} loads, ${snapshots} current and ${earlier} earlier snapshots`,
    topic.checkObjects().then(count => `, ${count} objects`),
  )
}
await cluster.stop()
await minio?.stop()
console.log(`${cluster.kills} kills; ${passed} passed, ${failed} failed`)
if (failed === 0) process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
process.exit(failed === 0 ? 0 : 1)
