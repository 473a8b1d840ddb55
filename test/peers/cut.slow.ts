/** Real brokers and a default kafkajs client, while a firewall drops what the brokers send each other. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { NetworkHealedError } from '../../src/wiring/open-member.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'

/** Starts a broker behind the firewall. Only brokers begin with a TLS handshake. */
async function addBehind(t: TestContext, cluster: TestCluster, nodeId: number, firewall: { isCut: boolean }): Promise<string> {
  const server = createServer({ allowHalfOpen: true }, near => {
    t.after(() => near.destroy())
    near
      .on('error', () => {})
      .once('data', (first: Buffer) => {
        const passes = (): boolean => !firewall.isCut || first[0] !== 0x16
        const port = cluster.brokers[nodeId]?.addresses.endpoints[0].address.port
        if (port === undefined || !passes()) return void near.destroy()
        const far = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => near.destroy())
        t.after(() => far.destroy())
        far.write(first)
        for (const [from, to] of [
          [near, far],
          [far, near],
        ])
          from.on('data', bytes => passes() && to.write(bytes)).on('end', () => passes() && to.end())
      })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  await cluster.add(nodeId, { '--advertise': address, '--http': '127.0.0.1:0' })
  return address
}

async function get({ addresses }: ClusterBroker, path: string): Promise<string> {
  return await (await fetch(`http://127.0.0.1:${addresses.http!.port}${path}`)).text()
}

test(
  'commits that a cut has caught succeed, one broker withdraws and says so, and it returns afterwards',
  { timeout: 180_000 },
  async t => {
    const cluster = await TestCluster.start(0)
    const firewall = { isCut: false }
    const producers = []
    t.after(() => Promise.all(producers.map(producer => producer.disconnect())))
    t.after(() => cluster.stop())
    const brokers = [await addBehind(t, cluster, 0, firewall), await addBehind(t, cluster, 1, firewall)]
    const shows = async (line: string): Promise<boolean> =>
      (await Promise.all(cluster.brokers.map(broker => get(broker, '/metrics')))).every(text => text.includes(`\n${line}\n`))
    await eventually('the lifelines', () => shows('bayou_cluster_lifelines 1'))
    const ids = await Promise.all(cluster.brokers.map((broker, i) => cluster.createTopic(`t${i}`, broker)))
    for (let i = 0; i < 8; i++) {
      const kafka = new Kafka({ brokers, clientId: `app-${i}`, logLevel: logLevel.NOTHING })
      producers.push(kafka.producer({ transactionalId: `app-${i}`, createPartitioner: Partitioners.DefaultPartitioner }))
      await producers[i].connect()
    }
    const begin = async producer => {
      const transaction = await producer.transaction()
      for (const topic of ['t0', 't1']) await transaction.send({ topic, messages: [{ value: 'x' }] })
      return transaction
    }

    const caught = await Promise.all(producers.map(begin))
    firewall.isCut = true
    await Promise.all(caught.map(transaction => transaction.commit()))
    const gone = await eventually('a withdrawal', () =>
      cluster.brokers.find(({ journal, incarnation }) => journal.state.incarnations.get(incarnation)!.status === 'draining'),
    )
    const stays = cluster.brokers[1 - gone.nodeId]
    await Promise.all(producers.map(async producer => (await begin(producer)).commit()))
    await eventually('the moves', () => ids.every(id => stays.engine.bundles.statusOf(id) === 'serving'))
    for (const id of ids) {
      const log = stays.services.topics.partition(id, 0)!
      await eventually('the markers', () => log.lastStableOffset === log.logEndOffset && log.logEndOffset >= 4 * producers.length)
    }
    assert.match(await get(gone, '/health/ready'), /cut off from other brokers/)
    assert.match(await get(stays, '/api/v1/doctor'), /cluster\.cut/)
    assert.ok(await shows('bayou_cluster_cut_peers 1'))

    firewall.isCut = false
    assert.ok((await gone.fatal) instanceof NetworkHealedError)
    assert.ok(await shows('bayou_cluster_cut_peers 0'))
  },
)
