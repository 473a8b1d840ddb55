/** A broker joins those of the previous release, refuses older ones that run, and takes over from older ones that are dead. */
import assert from 'node:assert/strict'
import { clusterLevel, rollbackLevel } from '../../../storage/journal/cluster-changes.ts'
import { announceStop } from '../../../storage/engine/membership.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { OldBrokerError, previousRelease, raisesTo } from '../../../storage/journal/levels.ts'
import { heartbeatKey } from '../../../storage/paths.ts'
import { clusterTest, session } from './support.ts'
import type { Members } from './support.ts'

/** A cluster at level 2 whose broker 0 exists only in the journal, and understands no level above `level`. */
async function clusterOf(cluster: Members, level: number, host: Record<string, string> = {}): Promise<Journal> {
  const journal = await Journal.open(cluster.store, cluster.env)
  await journal.append(state => [
    { type: 'cluster-created', clusterId: cluster.env.uuid() },
    ...raisesTo(state, 2),
    { type: 'incarnation-started', brokerId: 0, host, level, endpoints: [{ name: 'test', host: 'old', port: 0 }] },
  ])
  return journal
}

clusterTest('a new cluster has the highest level from its first entry on', async cluster => {
  await cluster.add(0)
  const { level, keptUpTo } = await cluster.state()
  assert.deepEqual([level, keptUpTo], [clusterLevel, 1])
})

for (const release of [previousRelease, '0.11.1', '0.12.0', '1.0.0'])
  clusterTest(`a broker joins one of ${release} at once, and raises the level only as far as that release reads`, async cluster => {
    await clusterOf(cluster, rollbackLevel, { release })
    const startedMs = cluster.env.clock.monotonic()
    await cluster.add(1)
    assert.ok(cluster.env.clock.monotonic() - startedMs < session.intervalMs)
    assert.deepEqual([await cluster.liveIds(), (await cluster.state()).level], [[0, 1], rollbackLevel])
  })

clusterTest('a running broker of 0.10.0 keeps its topics, also if it was idle, and the new one leaves at once', async cluster => {
  const old = await cluster.add(0, { release: '0.10.0' })
  const topic = await old.createTopic()
  await cluster.pass(60_000)
  await assert.rejects(cluster.add(1), { name: 'OldBrokerError', message: /^broker 0 runs 0\.10\.0, .* before 0\.11\.0$/ })
  assert.deepEqual([await cluster.liveIds(), await old.broker.produce(topic, ['record'])], [[0], 'durable'])
})

clusterTest('a refused start writes no level that the running broker cannot read', async cluster => {
  await clusterOf(cluster, 4)
  const refusal = assert.rejects(cluster.add(1), OldBrokerError)
  for (let n = 0; n < 3; n++) {
    await cluster.pass(session.intervalMs)
    await cluster.store.put(heartbeatKey(1), [Buffer.from(`{"v":1,"n":${n}}`)])
  }
  await refusal
  assert.deepEqual([await cluster.liveIds(), (await cluster.state()).level], [[0], 2])
})

clusterTest('a killed broker of 0.10.0 is replaced, and its records are served', async cluster => {
  const old = await cluster.add(0, { release: '0.10.0' })
  const topic = await old.createTopic()
  await cluster.produce([topic])
  old.kill()
  const next = await cluster.add(1)
  assert.deepEqual(await cluster.liveIds(), [1])
  await cluster.produce([topic])
  assert.equal(next.broker.engine.partition(topic, 0)!.highWatermark, 2)
})

for (const [how, nodeId, stops] of [
  ['is found silent', 1, false],
  ['has the same id', 0, false],
  ['stops meanwhile', 1, true],
] as const)
  clusterTest(`the level is raised once a broker of 0.2.0 ${how}`, async cluster => {
    const journal = await clusterOf(cluster, 4)
    const start = cluster.add(nodeId)
    await cluster.pass(1000)
    if (stops) await announceStop(journal, 1, new AbortController().signal)
    await start
    assert.deepEqual([await cluster.liveIds(), (await cluster.state()).level], [[nodeId], rollbackLevel])
  })
