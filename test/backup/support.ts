import { Kafka, logLevel } from 'kafkajs'
import type { Admin } from 'kafkajs'
import { output } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import type { EmbeddedBroker } from '../support/embedded-broker.ts'

export const kafkaOf = (...addresses: string[]) =>
  new Kafka({ brokers: addresses, logLevel: logLevel.NOTHING, retry: { retries: 8, maxRetryTime: 500 } })
export const variablesOf = ({ address, http }: EmbeddedBroker) => ({ BAYOU_BROKER: address, BAYOU_URL: http })

export interface Row {
  readonly partition: number
  readonly offset: number
  readonly value: string
}

/** The committed records of a topic. */
export async function recordsOf(broker: EmbeddedBroker, topic: string): Promise<Row[]> {
  const lines = await output(variablesOf(broker), `consume ${topic} --until-end --json`)
  const rows = lines.split('\n').flatMap(line => (line === '' ? [] : [JSON.parse(line) as Row]))
  return rows
    .map(({ partition, offset, value }) => ({ partition, offset, value }))
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}

/** The offsets of a group in a topic. kafkajs does not repeat this request while the coordinator loads. */
export async function offsetsOf(admin: Admin, groupId: string, topic: string) {
  const unlessLoading = (error: { type?: string }) => (error.type === 'GROUP_LOAD_IN_PROGRESS' ? null : Promise.reject(error))
  const [offsets] = await eventually('the coordinator', () => admin.fetchOffsets({ groupId, topics: [topic] }).catch(unlessLoading))
  return offsets!.partitions
}
