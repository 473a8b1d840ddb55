/** A transaction that stays open while a job runs, also across a kill of the broker. */
import assert from 'node:assert/strict'
import { KafkaError, errorName, isRetriable } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { eventually } from '../support/broker.ts'
import type { RawClient } from '../support/raw-client.ts'
import type { Connections } from './killed-broker.ts'

export interface OpenTransaction {
  readonly baseOffset: number
  readonly end: (committed: boolean) => Promise<unknown>
}

/** Begins a transaction with one batch. */
export async function openTransaction(
  broker: Connections,
  topic: string,
  partition: number,
  records: readonly RecordToEncode[],
): Promise<OpenTransaction> {
  const transactionalId = topic
  const { producerId, producerEpoch } = await ask(broker, client =>
    client.send(InitProducerId, 5, { transactionalId, transactionTimeoutMs: 900_000 }),
  )
  const batch = encodeBatch({ baseOffset: 0, producerId, producerEpoch, baseSequence: 0, transactional: true, records })
  const topicData = [{ name: topic, topicId: 'AAAAAAAAAAAAAAAAAAAAAA', partitionData: [{ index: partition, records: [batch] }] }]
  const { baseOffset } = await ask(broker, async client => {
    const { responses } = await client.send(Produce, 12, { transactionalId, acks: -1, timeoutMs: 30_000, topicData })
    return responses[0]!.partitionResponses[0]!
  })
  return {
    baseOffset,
    end: committed => ask(broker, client => client.send(EndTxn, 5, { transactionalId, producerId, producerEpoch, committed })),
  }
}

function ask<T extends { readonly errorCode: number }>(broker: Connections, request: (client: RawClient) => Promise<T>): Promise<T> {
  const attempt = async (): Promise<T | null> => {
    const answer = await broker.use(({ raw }) => request(raw))
    if (answer.errorCode === KafkaError.NONE) return answer
    assert.ok(isRetriable(answer.errorCode), errorName(answer.errorCode))
    return null
  }
  return eventually('a request of the transaction', attempt, 180_000)
}
