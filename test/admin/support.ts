/** Brokers in this process with their HTTP API. Every response is checked against the contract. */
import assert from 'node:assert/strict'
import { after } from 'node:test'
import type { z } from 'zod'
import { ApiError } from '../../src/contract/api-error.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import type { TopicRecord } from '../../src/contract/records.ts'
import { routes } from '../../src/contract/routes.ts'
import type { Api, RouteKey } from '../../src/contract/routes.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'

export const quickFlags = { '--http': '127.0.0.1:0', '--table-flush-interval-ms': '50', '--group-initial-rebalance-delay-ms': '0' }

/** Stops after the tests of the file. */
export async function startCluster(count: number, flags: Record<string, string> = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start(count, { flags: { ...quickFlags, ...flags } })
  after(() => cluster.stop())
  return cluster
}

export function urlOf(broker: ClusterBroker): string {
  return `http://127.0.0.1:${broker.addresses.http!.port}`
}

export function apiAt(url: string, headers: Record<string, string> = {}): Api {
  const client = httpClient({ url, headers })
  const conforming = <T>(key: RouteKey, output: T): T => {
    assert.deepEqual((routes[key].output as z.ZodType).parse(output), output)
    return output
  }
  return {
    call: async (key, input, signal) => conforming(key, await client.call(key, input, signal)),
    async *stream(key, input, signal) {
      for await (const event of client.stream(key, input, signal)) yield conforming(key, event)
    },
  }
}

export function login(user: string, password: string): Record<string, string> {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
}

export async function refused(call: Promise<unknown>, status: number, code: string, message = /./): Promise<void> {
  await assert.rejects(call, error => {
    assert.ok(error instanceof ApiError, String(error))
    assert.deepEqual([error.status, error.code], [status, code], error.message)
    assert.match(`${error.message} ${error.hint}`, message)
    return true
  })
}

let count = 0

/** Creates a topic with a new name. */
export async function newTopic(api: Api, partitions = 1, configs: Record<string, string> = {}): Promise<string> {
  return (await api.call('POST /topics', { name: `topic-${++count}`, partitions, configs })).name
}

export async function produce(api: Api, topic: string, values: readonly string[], partition = 0): Promise<void> {
  await api.call('POST /topics/:topic/records', { topic, records: values.map(value => ({ value, partition })) })
}

export function valuesOf(...pages: readonly { readonly records: readonly TopicRecord[] }[]): TopicRecord['value'][] {
  return pages.flatMap(({ records }) => records.map(({ value }) => value))
}
