/** A source and a target of whole brokers in virtual time, so that rounds, erasures and time-outs cost nothing. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Connection } from '../../src/client/connection.ts'
import { record } from '../current/support.ts'
import type { Cluster } from '../together/cluster.ts'
import { Run } from '../together/run.ts'
import { VirtualWorld } from '../together/virtual/world.ts'

function sideOf(world: VirtualWorld, run: Run, cluster: Cluster) {
  const call = async (method: string, path: string, body?: object) => {
    const answer = await cluster.api(method, path, body)
    assert.ok(answer.isDone, JSON.stringify(answer.body))
    return answer.body
  }
  /** The services of the running brokers. */
  const brokers = () => Array.from(cluster.brokers.values(), ({ kafkaPort }) => world.at(kafkaPort)!.running.services)
  const connect = (port = cluster.anyBroker()!.kafkaPort) => {
    const options = { tls: null, clientId: 'test', connectMs: 90_000, responseBytesMax: 1 << 26, clock: world.clock }
    const connection = new Connection({ ...options, addresses: [{ host: '127.0.0.1', port }] })
    return { send: (api, version, request) => connection.send(api, version, request, 90_000) }
  }
  return {
    cluster,
    call,
    brokers,
    connect,
    create: (name: string, partitions = 1, configs = {}) => call('POST', '/topics', { name, partitions, configs }),
    /** Each value is also its key. */
    async write(topic: string, values: readonly string[], partition = 0) {
      const records = values.map(value => record(value, value, run.nowMs))
      await cluster.kafka.produce(await cluster.kafka.producer(null), { topic, partition }, records)
    },
    /** Reads up to the end that the cluster tells. */
    async values(topic: string, partition = 0) {
      return (await cluster.kafka.consume({ topic, partition })).records.map(({ value }) => Buffer.from(value!).toString())
    },
    warnings: async (topic: string) =>
      (await call('POST', '/sql', { sql: `SELECT count(*) FROM ${topic}`, allowIncomplete: true })).warnings.join('\n'),
  }
}

async function pairIn(world: VirtualWorld, run: Run, [sources, targets]: readonly number[]) {
  const other = await run.otherCluster()
  while (other.size < sources) await run.addBroker(other)
  while (run.main.size < targets) await run.addBroker(run.main)
  const [source, target] = [other, run.main].map(cluster => sideOf(world, run, cluster))
  const bootstrap = `127.0.0.1:${other.anyBroker()!.kafkaPort}`
  return {
    run,
    source,
    target,
    sideOf: (cluster: Cluster) => sideOf(world, run, cluster),
    /** The link `old` copies all topics. */
    link: (settings = {}) => target.call('POST', '/links', { name: 'old', bootstrap, topics: '.*', schemaRegistry: '', ...settings }),
    /** Returns the first result that is not false, null or undefined. Gives up after a quarter of an hour. */
    until: async (what: string, look: () => unknown) => {
      for (let seconds = 0; seconds < 900; seconds += 5, await run.sleep(5000)) {
        const found = await look()
        if (found) return found
      }
      assert.fail(`${what} does not come`)
    },
  }
}

export type Pair = Awaited<ReturnType<typeof pairIn>>

/** `brokers`: those of the source and of the target. */
export async function withPair<T>(steps: (pair: Pair) => Promise<T>, { brokers = [1, 1], python = null, seed = 1 } = {}): Promise<T> {
  const world = new VirtualWorld(seed, python)
  const run = new Run(world, 2)
  const result = await world.run(async () => {
    try {
      return await steps(await pairIn(world, run, brokers))
    } finally {
      await Promise.all(run.clusters.map(cluster => cluster.end()))
    }
  })
  assert.deepEqual(world.bugs, [])
  return result
}

export function pairTest(title: string, steps: (pair: Pair) => Promise<void>, { skip = false, ...options } = {}): void {
  test(title, { skip }, () => withPair(steps, options))
}
