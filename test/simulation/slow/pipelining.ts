/** A producer like librdkafka with its defaults: no idempotence, and many requests in flight on one connection. */
import { Produce } from '../../../protocol/messages/00-produce.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { anonymous } from '../../../src/security/principal.ts'
import type { PartitionLedger } from '../ledger.ts'
import { Client } from '../wide/client.ts'
import { SimConnection } from '../wide/network.ts'
import type { WideWorld } from '../wide/world.ts'

/** Together, these fill the smallest window of the uplink three times. */
const UNACKNOWLEDGED_MAX = 48
const RECORD_BYTES = 16_384
const PAUSE_MS = 400

/** Sends new records for `ms`, and resolves when all are acknowledged. The checker wants their first copies in order. */
export async function pipeline(world: WideWorld, ledger: PartitionLedger, ms: number): Promise<void> {
  const { env } = world
  const [untilMs, timestamp] = [env.nowMs + ms, env.clock.now()]
  const client = new Client(world)
  const leader = client.leaderOf(ledger)
  const unacknowledged = new Set<number>()
  const connections = new Map<number, SimConnection>()
  const hasWork = (): boolean => (env.nowMs < untilMs || unacknowledged.size > 0) && world.violations.length === 0
  let hasFailed = false
  const send = async (connection: SimConnection, index: number): Promise<void> => {
    const record = { timestamp, key: null, value: Buffer.from(`${ledger.name} pipelined ${index}`.padEnd(RECORD_BYTES)) }
    unacknowledged.add(index)
    ledger.noteSent('the pipelining producer', index, record, false, true)
    const partitionData = [{ index: ledger.partition, records: [encodeBatch({ baseOffset: 0, records: [record] })] }]
    const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData: [{ name: ledger.topic.record.name, partitionData }] }
    const result = (await connection.send(Produce, 10, request, 60_000))?.responses[0]!.partitionResponses[0]
    world.count(`pipelined requests ${result?.errorCode === 0 ? 'acknowledged' : 'failed'}`)
    world.trace(`pipelined record ${index}: ${JSON.stringify(result)}`)
    if (result?.errorCode !== 0) return void (hasFailed = true)
    unacknowledged.delete(index)
    ledger.noteAcked(result.baseOffset, [record], 'its leader')
  }
  for (let next = 0; hasWork(); leader.forget(), await env.clock.sleep(PAUSE_MS)) {
    const nodeId = await leader.find()
    const host = world.at(nodeId)
    if (host === null) continue
    if (connections.get(nodeId)?.isOpen !== true) connections.set(nodeId, new SimConnection(env, host, anonymous))
    const connection = connections.get(nodeId)!
    const goesOn = (): boolean => !hasFailed && connection.isOpen && hasWork()
    hasFailed = false
    const sent = [...unacknowledged].map(index => send(connection, index))
    for (; goesOn(); await env.clock.sleep(PAUSE_MS))
      if (env.nowMs < untilMs && unacknowledged.size < UNACKNOWLEDGED_MAX) sent.push(send(connection, next++))
    await Promise.all(sent)
  }
  for (const connection of connections.values()) connection.close()
  client.close()
}
