/** The bill of a broker has the requests of its scheduled backups, which run in other processes. */
import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { test } from 'node:test'
import { sampleOf, usageBetween } from '../../src/cost/metrics-usage.ts'
import { costReport } from '../../src/cost/report.ts'
import { eventually, freshStore, removeStore } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'

test('bayou cost counts the reads of a scheduled backup, and its writes to the target', async t => {
  const target = await freshStore()
  const broker = await startEmbeddedBroker({ args: ['--backup-target', target] })
  t.after(async () => {
    await broker.stop()
    await Promise.all([broker.store, target].map(removeStore))
  })
  await eventually('a backup', () => broker.log.some(({ msg }) => msg === 'a backup is complete'))
  const metrics = await (await fetch(`${broker.http}/metrics`)).text()
  const usage = usageBetween(null, sampleOf(`process_start_time_seconds 0\n${metrics}`)!, 60)
  const countOf = (kind: string): number =>
    usage.requests.reduce(
      (sum, { cause, operation, requests }) => sum + (cause === 'backups' && operation.startsWith(kind) ? requests : 0),
      0,
    )
  const files = (await readdir(target, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
  assert.ok(files.length > 0 && countOf('put') >= files.length, `${countOf('put')} writes for ${files.length} files`)
  assert.ok(countOf('get') > 0 && countOf('list') > 0)
  assert.match(costReport(usage, 'a test'), /^scheduled backups +\d/m)
})
