/**
 * What Bayou may ask of the store for each thing that a user waits for, at one size and at ten times that. The requests in a row decide the time
 * on a bucket, and all requests decide the bill. The counts come from virtual time, so they are the same on every machine.
 *
 * Lower a budget when a change has earned it. `--test-name-pattern` chooses rows. With CHAINS=1, each test prints its requests in a row, and all its requests by kind.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ENTRY_START_BYTES } from '../../storage/journal/audit.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { Bucket, longestChain } from './bucket.ts'
import { scenes } from './scenes.ts'

type Budget = readonly [size: number, inARow: number, requests: number, kilobytesRead: number]

// oxfmt-ignore
const budgets: Record<keyof typeof scenes, readonly [Budget, Budget]> = {
  'start, by topics': [[50, 16, 105, 90], [500, 16, 105, 1005]],
  'start after a kill, by topics with unflushed records': [[50, 20, 310, 320], [500, 23, 2150, 3200]],
  'stop, by topics with unflushed records': [[50, 6, 210, 14], [500, 14, 2700, 141]],
  'take-over until a record is acknowledged, by topics': [[50, 35, 240, 165], [500, 16, 1000, 800]],
  'first fetch after a kill, by unflushed segments': [[200, 4, 210, 170], [2000, 32, 2010, 1650]],
  'first commit of a large group after a kill, by minutes of small commits': [[6, 6, 20, 100], [60, 5, 16, 95]],
  'first record of a new topic, by other topics': [[50, 4, 4, 1], [500, 4, 4, 1]],
  // The wait for further members overlaps one listing of the check of the journal, for which no client waits.
  'join, by groups that join at once': [[5, 10, 13, 0], [50, 12, 16, 0]],
  'commit, by partitions': [[5, 2, 2, 0], [50, 2, 2, 0]],
  'commit of the same offsets, by partitions': [[5, 0, 0, 0], [50, 0, 0, 0]],
  'transaction with offsets, by partitions': [[1, 5, 5, 0], [10, 9, 11, 0]],
  'replay of 100,000 records, by partitions': [[5, 8, 27, 5900], [50, 8, 27, 5900]],
  'sum of a column, by records': [[10000, 7, 34, 150], [100000, 9, 60, 2000]],
  'findings of the doctor, by topics whose records are only in their tables': [[3, 9, 20, 12], [30, 16, 75, 72]],
  'an idle hour of three brokers, by topics, with a tenth as many groups': [[20, 31500, 31500, 800], [200, 55500, 55500, 1750]],
  'an hour of the eighth day, by kB/s': [[50, 660, 980, 1070], [500, 2100, 4300, 7300]],
}

for (const [name, scene] of Object.entries(scenes))
  for (const [size, ...budget] of budgets[name as keyof typeof scenes])
    test(`${name}: ${size}`, async t => {
      const bucket = new Bucket()
      const all = await bucket.run(async () => {
        try {
          return await scene(bucket, size)
        } finally {
          await bucket.cluster.end()
        }
      })
      // No user waits for the two reads that check the journal every 25 seconds, so they count only in the idle hour.
      const requests = all.filter(
        ({ kind, key, readBytes }) =>
          name.includes('idle') || !(key.startsWith(journalPrefix) && (kind === 'HEAD' || readBytes === ENTRY_START_BYTES)),
      )
      const chain = longestChain(requests)
      const counts = [chain.length, requests.length, Math.ceil(requests.reduce((sum, { readBytes }) => sum + readBytes, 0) / 1000)]
      t.diagnostic(`${counts[0]} in a row, ${counts[1]} requests, ${counts[2]} kB read`)
      if (process.env['CHAINS'] !== undefined) {
        for (const { kind, key, startMs } of chain.slice(0, 300))
          t.diagnostic(`${(startMs - chain[0]!.startMs).toFixed(0)} ms: ${kind} ${key}`)
        const byKind = Map.groupBy(
          requests,
          ({ kind, key }) => `${kind} ${key.replace(/^(topics|lanes)\/[^/]+/, '$1/*').replace(/[^/]*$/, '')}`,
        )
        for (const [kind, some] of byKind) t.diagnostic(`${some.length} × ${kind}`)
      }
      assert.deepEqual(bucket.bugs, [])
      assert.ok(
        counts.every((count, n) => count <= budget[n]!),
        `in a row, requests and kB read are ${counts.join(', ')}; the budget is ${budget.join(', ')}`,
      )
    })
