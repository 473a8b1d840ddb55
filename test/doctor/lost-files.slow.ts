/** A broker whose store has lost data files and an entry of the schema registry. */
import assert from 'node:assert/strict'
import { rm, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import { schemaLogKey } from '../../storage/paths.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { eventually, freshStore, removeStore } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

test('the doctor names what is lost, and a repair gives up only that', async t => {
  const path = await freshStore()
  const store = await openExistingStore(path, realEnv, {})
  const flags = { '--http': '127.0.0.1:0', '--table-flush-interval-ms': '50', '--cache-bytes': '0', '--lane-retention-bytes': '0' }
  const cluster = await TestCluster.start(1, { store, flags })
  t.after(async () => {
    await cluster.stop()
    await removeStore(path)
  })
  const broker = cluster.brokers[0]!
  const url = `http://127.0.0.1:${broker.addresses.http!.port}`
  const env = { BAYOU_URL: url }
  const id = await cluster.createTopic('orders', broker)
  const filesOf = (topicId: string) => {
    const { table } = broker.engine.shard(topicId)!
    return table.isLoaded ? [...table.snapshot.allFiles()].map(file => join(path, table.location, file.path)) : []
  }
  for (const [i, value] of ['a', 'b', 'c', 'd'].entries()) {
    await output(env, 'produce orders', { input: `${value}\n` })
    await eventually('a flush', () => filesOf(id).length > i)
  }
  const verify = ['doctor', '--store', path, '--verify']
  assert.match((await bayou({}, verify)).out, /All data files/)
  const [, second, third] = filesOf(id)
  await rm(second!)
  await truncate(third!, 10)
  const { code, out } = await bayou({}, verify)
  assert.equal(code, 1)
  assert.match(
    out,
    /is missing\. The file contained 1 record: offsets 1 to 1 of partition 0\.\n +A broker may still be able to rewrite the file/,
  )
  assert.match(out, /is not a Parquet file of the expected size \(\d+ bytes\)\. The file contained 1 record: offsets 2 to 2 /)
  await fails(bayou({}, 'doctor --verify'), 2, /requires --store/)

  const later = { ...realEnv, clock: { ...realEnv.clock, now: () => Date.now() + 3_600_000 } }
  const repaired = await examineStore(path, later, () => undefined, { files: 'repair' })
  assert.deepEqual(
    repaired.flatMap(({ id: check, severity }) => (check === 'table.file' ? [severity] : [])),
    ['warning', 'warning'],
  )
  assert.match((await bayou({}, verify)).out, /All data files/)
  await eventually('the gap', async () => (await bayou(env, 'consume orders --from earliest --until-end')).out === 'a\nd\n')

  await store.put(schemaLogKey(2), [Buffer.from('{}')])
  assert.match((await bayou({}, verify)).out, /error +store: The schema registry cannot be read: .*1\.json is missing/)
  const readiness = async () => await (await fetch(`${url}/health/ready`)).text()
  await eventually('the health says so, unasked by clients', async () => (await readiness()).includes('"unserved":["schemas"]'))
  assert.match((await bayou(env, 'doctor')).out, /error +broker 0: This broker cannot serve schemas/)
  assert.match(await (await fetch(`${url}/metrics`)).text(), /^bayou_unserved 1$/m)
  assert.match(await (await fetch(`${url}/api/v1/overview`)).text(), /"degraded".*cannot serve schemas/)
  await output({}, [...verify, '--repair'])
  await eventually('the health is back', async () => (await readiness()) === '{"status":"ready"}')
  const send = (method: string, route: string, body: object) =>
    fetch(url + route, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }).then(reply => reply.json())
  assert.deepEqual(await send('POST', '/subjects/new/versions', { schema: '"int"' }).then(reply => (reply as { id: number }).id), 3)
  await send('PUT', '/mode/lost', { mode: 'IMPORT' })
  assert.match(JSON.stringify(await send('POST', '/subjects/lost/versions', { schema: '"long"', id: 1, version: 1 })), /"id":1\b/)
})
