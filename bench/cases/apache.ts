/** Apache Kafka's own performance tool, as its users know it. */
import { runProducerPerformance } from '../peers/kafka-tools.ts'
import type { Case } from './case.ts'
import { bandwidth, clientPerGb, cpuPerGb, lanePutRate, p50, p99, recordRate, storePerGb, withKafka } from './case.ts'
import { MB, Meter, load } from './parts.ts'

const topic = 'apache'
const size = 100

export const apacheCase: Case = {
  name: 'apache-producer',
  theme: "Apache Kafka's own tools",
  about: 'ProducerPerformance, 100 B, as fast as it goes, acks=all, its defaults otherwise',
  subjects: withKafka,
  stores: ['minio'],
  needs: 'kafka-tools',
  columns: [recordRate, bandwidth, p50, p99, lanePutRate, cpuPerGb, storePerGb, clientPerGb],
  async run(context) {
    const records = context.quick ? 1_000_000 : 2_000_000
    const target = await context.start()
    await load(context, target, 'create', { topic })
    const meter = await Meter.start(target)
    const numbers = await runProducerPerformance(context.kafkaTools(), {
      topic,
      'num-records': records,
      'record-size': size,
      throughput: -1,
      'bootstrap-server': target.address,
      'command-property': 'acks=all',
      'warmup-records': records / 2,
    })
    const cost = await meter.stop((records * size) / MB)
    await target.stop()
    return { ...numbers, ...cost }
  },
}
