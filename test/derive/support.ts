/** Clusters with derived topics, and what their consumers see. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { TxnOffsetCommit } from '../../protocol/messages/28-txn-offset-commit.ts'
import { LocalConnection } from '../../src/calls/local-connection.ts'
import type { Api } from '../../src/contract/routes.ts'
import { apiAt, quickFlags, urlOf } from '../admin/support.ts'
import { TopicClient } from '../readers/support.ts'
import { patiently } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker, TestClusterOptions } from '../support/cluster.ts'

export const flags = { ...quickFlags, '--sql-timeout-ms': '150000', '--sql-queries-max': '2' }

export async function clusterOf(t: TestContext, count: number, options: TestClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start(count, { ...options, flags: { ...flags, ...options.flags } })
  t.after(() => cluster.stop())
  return cluster
}

export const apiOf = (broker: ClusterBroker): Api => apiAt(urlOf(broker))

/** Through any broker. A text is the value as it is. */
export async function send(api: Api, topic: string, values: readonly unknown[], more: object = { partition: 0 }): Promise<void> {
  const valueOf = (one: unknown) =>
    one instanceof Uint8Array
      ? { base64: Buffer.from(one).toString('base64') }
      : typeof one === 'string' || one === null
        ? one
        : JSON.stringify(one)
  await api.call('POST /topics/:topic/records', { topic, records: values.map(one => ({ value: valueOf(one), ...more })) })
}

export async function create(api: Api, name: string, values: readonly unknown[], configs = {}, partitions = 1): Promise<void> {
  await api.call('POST /topics', { name, partitions, configs })
  await send(api, name, values)
}

/** The rows of the next steps are written, and their offsets are refused. Returns whether a later step has sent its offsets. */
export function abortSteps(t: TestContext, count: number): () => boolean {
  const original = Reflect.get(LocalConnection.prototype, 'send')
  t.mock.method(LocalConnection.prototype, 'send', function (api, version, request) {
    if (api !== TxnOffsetCommit || count-- <= 0) return original.call(this, api, version, request)
    return Promise.resolve({ topics: [{ partitions: [{ errorCode: KafkaError.REQUEST_TIMED_OUT }] }] })
  })
  return () => count < 0
}

export function statusWhen(api: Api, topic: string, holds: (status) => boolean) {
  return patiently(`the status of ${topic} with ${String(holds)}`, async () => {
    const status = await api.call('GET /derived-topics/:topic', { topic })
    return holds(status) ? status : null
  })
}

export async function caughtUp(api: Api, topic: string) {
  const status = await statusWhen(api, topic, ({ lag, state }) => lag === 0 || state === 'stopped')
  assert.equal(status.state, 'running', status.problem)
  return status
}

export async function stopped(api: Api, topic: string, reason: RegExp): Promise<void> {
  assert.match((await statusWhen(api, topic, ({ state }) => state === 'stopped')).problem, reason)
}

/** The values of a partition as a consumer of its leader gets them, by default one that reads uncommitted records. */
export async function consumed(leader: Pick<ClusterBroker, 'address'>, topic: string, partition = 0): Promise<(string | null)[]> {
  const client = await TopicClient.connect(leader)
  try {
    const [committed, all] = [await client.consumeCommitted(topic, partition), await client.consume(topic, partition)]
    assert.deepEqual(all.records, committed.records, 'the isolation levels differ')
    return all.records.map(({ value }) => value && Buffer.from(value, 'base64').toString())
  } finally {
    client.close()
  }
}

/** The values of partition 0 when it has read all of its sources. */
export async function derivedValues(broker: ClusterBroker, topic: string): Promise<(string | null)[]> {
  await caughtUp(apiOf(broker), topic)
  return await consumed(broker, topic)
}
