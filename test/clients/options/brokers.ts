/** The two sides of the comparison, each behind taps. Both have their defaults, but groups do not wait for further members. */
import { KafkaError } from '../../../protocol/errors.ts'
import { ListOffsets } from '../../../protocol/messages/02-list-offsets.ts'
import { FindCoordinator } from '../../../protocol/messages/10-find-coordinator.ts'
import { ListGroups } from '../../../protocol/messages/16-list-groups.ts'
import { createTopic, metadata } from '../../api/support.ts'
import { lowAddress } from '../../failover/brokers.ts'
import { RealKafka } from '../../link/real-kafka.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../../support/broker.ts'
import type { TestBroker } from '../../support/broker.ts'
import { RawClient } from '../../support/raw-client.ts'
import { startTap } from './tap.ts'

export interface Side {
  readonly name: 'kafka' | 'bayou'
  readonly address: string
  stop(): Promise<void>
}

export interface Bayou extends Side {
  /** Afterwards, all records are only in the tables. With `rebalances`, topics soon move, which delays the fetches that meet a move. */
  restart(rebalances: boolean): Promise<void>
  /** The bytes that all brokers have read from tables since their start. */
  tableBytes(): Promise<number>
}

async function tappedPort(): Promise<{ port: number; address: string }> {
  const port = Number((await lowAddress()).split(':')[1])
  return { port, address: await startTap(port) }
}

/** One broker. It is the reference for three brokers of Bayou too, which is the stricter test, and costs less. */
export async function startKafka(): Promise<Side> {
  const { port, address } = await tappedPort()
  const settings = {
    // The further listener is the only one that is advertised, also to the broker itself.
    'advertised.listeners': `TAPPED://${address}`,
    'inter.broker.listener.name': 'TAPPED',
    'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,TAPPED:PLAINTEXT',
    'offsets.topic.num.partitions': 1,
    'broker.session.timeout.ms': 60_000,
    'log.cleaner.backoff.ms': 15_000,
    'log.retention.check.interval.ms': 300_000,
  }
  const kafka = await RealKafka.start(1, settings, () => [`TAPPED://127.0.0.1:${port}`])
  await untilCoordinates(address)
  return { name: 'kafka', address, stop: () => kafka.stop() }
}

/** Kafka creates and loads its internal topics at their first use, and kafkajs gives up meanwhile. */
function untilCoordinates(address: string): Promise<unknown> {
  return withClient(address, client =>
    eventually('the coordinators of Kafka', async () => {
      const found = await Promise.all([0, 1].map(keyType => client.send(FindCoordinator, 3, { key: 'first', keyType })))
      return [...found, await client.send(ListGroups, 3, {})].every(({ errorCode }) => errorCode === KafkaError.NONE)
    }),
  )
}

/** `program`: that of another release. */
export async function startBayou(count: number, program?: string): Promise<Bayou> {
  const store = await freshStore()
  const taps = await Promise.all(Array.from({ length: count }, tappedPort))
  const brokers: TestBroker[] = []
  const start = async (rebalances: boolean): Promise<void> => {
    const starting = taps.map(async ({ port, address }, id) => {
      const args = ['--node-id', `${id}`, '--advertised-listeners', `PLAINTEXT://${address}`, '--group-initial-rebalance-delay-ms', '0']
      args.push('--lane-retention-bytes', '0', '--broker-session-timeout-ms', '60000', '--shutdown-timeout-ms', '120000')
      args.push('--auto-leader-rebalance-enable', `${rebalances}`)
      brokers[id] = await startTestBroker({ store, port, args, ...(program !== undefined && { program }) })
    })
    await Promise.all(starting)
  }
  await start(true)
  return {
    name: 'bayou',
    address: taps[0]!.address,
    async restart(rebalances) {
      const codes = await Promise.all(brokers.map(broker => broker.stop()))
      if (codes.some(code => code !== 0)) throw new Error(`brokers have stopped with ${codes.join()}`)
      await start(rebalances)
    },
    async tableBytes() {
      const texts = await Promise.all(brokers.map(async ({ http }) => await (await fetch(`${http}/metrics`)).text()))
      return texts.reduce((sum, text) => sum + Number(/^bayou_read_bytes_total\{source="table"\} (\S+)/m.exec(text)?.[1] ?? 0), 0)
    },
    async stop() {
      await Promise.all(brokers.map(broker => broker.kill()))
      await removeStore(store)
    },
  }
}

async function withClient<T>(address: string, use: (client: RawClient) => Promise<T>): Promise<T> {
  const client = await RawClient.connect(address, { answerMs: 120_000 })
  return await use(client).finally(() => client.close())
}

export async function createTopics({ address }: Side, names: readonly string[], partitions: number): Promise<void> {
  for (const name of names) await withClient(address, client => createTopic(client, { name, partitions }))
}

/** Waits until the topics are served and have at least so many offsets, which acks=0 does not do. Returns the number of their leaders. */
export async function untilServed({ address }: Side, names: readonly string[], offsetsMin: number): Promise<number> {
  return await eventually(`${offsetsMin} offsets in ${names.join()}`, async () => {
    const { brokers, topics } = await withClient(address, client =>
      metadata(
        client,
        names.map(name => ({ name })),
      ),
    )
    const leaders = new Set<number>()
    let offsets = 0
    for (const { name, partitions } of topics) {
      const leader = brokers.find(({ nodeId }) => nodeId === partitions[0]?.leaderId)
      if (leader === undefined) return null
      leaders.add(leader.nodeId)
      const asked = [{ name: name!, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, timestamp: -1 })) }]
      const response = await withClient(`${leader.host}:${leader.port}`, client =>
        client.send(ListOffsets, 7, { replicaId: -1, topics: asked }),
      )
      for (const { errorCode, offset } of response.topics[0]!.partitions) offsets += errorCode === KafkaError.NONE ? offset : -Infinity
    }
    return offsets >= offsetsMin ? leaders.size : null
  })
}
