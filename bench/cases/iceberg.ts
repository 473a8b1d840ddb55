/** What loads of a large table in the Iceberg catalog cost a producer of another topic. */
import { realEnv } from '../../src/real-env.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../../storage/delta/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { encodeStats } from '../../storage/delta/stats.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { loadMetadata } from '../../test/living/catalog/load.ts'
import { TopicClient } from '../../test/readers/support.ts'
import { median, quantiles } from '../stats.ts'
import type { Case } from './case.ts'
import { bayouAlone, minios, p99 } from './case.ts'
import { load, secondsOf, sleep } from './parts.ts'

const FILES = 100_000
const FILES_IN_COMMIT = 1000
/** With and without loads, so that both meet the same load of the machine. */
const TURNS = 8
const FIRST_LOAD_SECONDS = 6
const topic = 'large'
/** A merge would look for the files, which exist only in the log. */
const unmerged = { args: ['--table-compaction-enable', 'false'] }

export const icebergCases: readonly Case[] = [
  {
    name: 'iceberg-load',
    theme: 'Table freshness',
    about:
      'a client sends a record to a topic with 100,000 files and loads its Iceberg table, again and again; one record after the other is produced to another topic with and without that',
    subjects: bayouAlone,
    stores: [...minios, 'dir'],
    columns: [
      { key: 'ratioP99', title: 'p99 over that without loads', unit: '×', better: 'lower' },
      p99,
      { key: 'stallMs', title: 'longest delay of the main thread', unit: 'ms', better: 'lower' },
      { key: 'firstLoadMs', title: 'first load', unit: 'ms', better: 'lower' },
      { key: 'loadMs', title: 'later loads', unit: 'ms', better: 'lower' },
    ],
    async run(context) {
      const first = await context.start(unmerged)
      for (const name of [topic, 'one']) await load(context, first, 'create', { topic: name })
      const writer = await TopicClient.connect(first)
      for (let sent = 0; sent < FILES; sent += 10 * FILES_IN_COMMIT) await send(writer, 10 * FILES_IN_COMMIT)
      writer.close()
      await loadMetadata(first.http!, topic)
      await first.stop()
      const store = await context.store.open(first.store)
      await splitFiles(store)
      await store.close()

      const target = await context.start({ ...unmerged, url: first.store })
      const client = await TopicClient.connect(target)
      let files = FILES
      const timeLoad = async (): Promise<number> => {
        await send(client, 1)
        const startedMs = performance.now()
        const found = Number((await loadMetadata(target.http!, topic)).snapshots.at(-1)!.summary['total-data-files'])
        if (found <= files) throw new Error(`the table has ${found} files, but had ${files} before the last record`)
        files = found
        return performance.now() - startedMs
      }
      const produce = async (seconds = secondsOf(context, 2, 1)): Promise<readonly number[]> =>
        (await load(context, target, 'latency', { topic: 'one', seconds, warmup: 0.25, samples: true })).samplesMs!
      await send(client, 1)
      await produce()
      // Each request for the metrics begins a new maximum.
      const longestDelayMs = async (): Promise<number> => 1000 * (await target.metrics())['nodejs_eventloop_lag_max_seconds']!
      await longestDelayMs()
      const [firstLoadMs, besideFirst] = await Promise.all([sleep(500).then(timeLoad), produce(FIRST_LOAD_SECONDS)])
      const [alone, beside, loadsMs]: [number[], number[], number[]] = [[], [], []]
      for (let turn = 0; turn < TURNS; turn++) {
        alone.push(...(await produce()))
        const stop = new AbortController()
        const loadUntilStop = async (): Promise<void> => {
          while (!stop.signal.aborted) loadsMs.push(await timeLoad())
        }
        const [samples] = await Promise.all([produce().finally(() => stop.abort()), loadUntilStop()])
        beside.push(...samples)
      }
      const stallMs = await longestDelayMs()
      client.close()
      await target.stop()
      const [p99Ms, aloneP99Ms] = [quantiles(beside).p99, quantiles(alone).p99]
      return {
        ratioP99: p99Ms / aloneP99Ms,
        p99Ms,
        aloneP99Ms,
        firstLoadP99Ms: quantiles(besideFirst).p99,
        stallMs,
        firstLoadMs,
        loadMs: median(loadsMs),
        samples: beside.length,
      }
    },
  },
]

async function send(client: TopicClient, length: number): Promise<void> {
  await client.produce(
    topic,
    0,
    Array.from({ length }, () => ({ timestamp: Date.now(), key: null, value: Buffer.from('x') })),
  )
}

/** Replaces the files of the table by one for each record, in commits like those of a broker. */
async function splitFiles(store: ObjectStore): Promise<void> {
  const location = `topics/${topic}`
  const { snapshot } = await loadTable(store, realEnv.clock, location, new InlineCheckpointEngine())
  const now = Date.now()
  const removes = Array.from(snapshot.allFiles(), ({ path }) => ({ path, dataChange: false, deletionTimestamp: now }))
  for (let first = 0, version = snapshot.version + 1; first < FILES; first += FILES_IN_COMMIT, version++) {
    const adds = Array.from({ length: FILES_IN_COMMIT }, (_, at) => {
      const offset = first + at
      const times = { minTimestampMs: now, maxTimestampMs: now }
      const stats = encodeStats({ numRecords: 1, minOffset: offset, maxOffset: offset, partitions: { min: 0, max: 0 }, ...times })
      const path = `data/${realEnv.uuid()}.parquet`
      return { path, partitionValues: {}, size: 1000, modificationTime: now - FILES + offset, dataChange: false, stats }
    })
    const commitInfo = { operation: 'OPTIMIZE', bayouCommitId: realEnv.uuid() }
    await store.put(deltaCommitKey(location, version), [encodeCommit({ commitInfo, adds, removes: first === 0 ? removes : [] })])
  }
}
