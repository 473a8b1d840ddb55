/** Clusters whose clients go through a front, and ways to make their leaders slow. */
import { once } from 'node:events'
import { Socket, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { freshName } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker, TestCluster } from '../support/cluster.ts'

export const quiet = {
  '--broker-session-timeout-ms': '600000',
  '--offsets-topic-num-partitions': '1',
  '--transaction-state-log-num-partitions': '1',
  '--share-coordinator-state-topic-num-partitions': '1',
}

/** Raw clients do not connect to what they are told. */
export const behindOneAddress = { ...quiet, '--one-address': '127.0.0.1:19092' }

export async function topicAt(cluster: TestCluster, leader: ClusterBroker, partitions = 1): Promise<TestTopic> {
  const name = freshName()
  return { name, id: await cluster.createTopic(name, leader, partitions) }
}

/** The sum of the series of a metric that have all these labels. */
export async function metric({ services }: ClusterBroker, name: string, labels: Record<string, string> = {}): Promise<number> {
  const { values } = await services.metrics.registry.getSingleMetric(name)!.get()
  const matching = values.filter(one => Object.entries(labels).every(([label, value]) => one.labels[label] === value))
  return matching.reduce((sum, { value }) => sum + value, 0)
}

/** Lets the writes of a broker to the store wait until the returned function is called, or the test ends. */
export function holdWrites(t: TestContext, { store }: ClusterBroker): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  const put = store.putIfAbsent.bind(store)
  const mock = t.mock.method(store, 'putIfAbsent', async (...call: Parameters<typeof put>) => {
    await promise
    return await put(...call)
  })
  const release = (): void => {
    mock.mock.restore()
    resolve()
  }
  t.after(release)
  return release
}

/**
 * Gives each connection to the next of the brokers that `targets` returns. `cut` closes all, as the end of a process does. After `freeze`
 * it accepts connections and passes nothing on, like a process that hangs.
 */
export async function startBalancer(
  targets: () => readonly ClusterBroker[],
): Promise<{ address: string; close(): void; cut(): void; freeze(): void }> {
  let turn = 0
  let isFrozen = false
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true, allowHalfOpen: true }, near => {
    const far = new Socket({ allowHalfOpen: true }).setNoDelay()
    near.on('error', () => far.destroy())
    far.on('error', () => near.destroy())
    sockets.push(near, far)
    // Peers connect to an advertised address before the start of its broker has resolved.
    void eventually('a broker behind the balancer', () => near.destroyed || targets().length > 0).then(() => {
      if (near.destroyed || isFrozen) return
      const brokers = targets()
      const { address, addresses } = brokers[turn++ % brokers.length]!
      far.connect(addresses.endpoints[0]!.address.port, address.split(':')[0]!)
      near.pipe(far).pipe(near)
    })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => void server.close(),
    cut: () => sockets.forEach(socket => socket.destroy()),
    freeze() {
      isFrozen = true
      for (const socket of sockets) socket.unpipe()
    },
  }
}
