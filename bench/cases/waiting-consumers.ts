/** Consumers that wait for each commit, on S3 Standard: with durable and with buffered commits. */
import { join } from 'node:path'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { besideKafkajsConsumer } from '../peers/kafkajs-defaults.ts'
import { runToEnd } from '../peers/processes.ts'
import { median } from '../stats.ts'
import type { Numbers } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone, lanePutRate, p50, recordRate, withKafka } from './case.ts'
import { Meter, load, rates, secondsOf } from './parts.ts'

const common = { theme: 'Default clients on S3', stores: ['s3'] } as const
const args = ['--profile', 'balanced', '--group-initial-rebalance-delay-ms', '0']
const RATE = 1500
const GROUP_RESOURCE = 32

const kafkajs: Case = {
  ...common,
  name: 'waiting-kafkajs',
  subjects: bayouAlone,
  needs: 'python',
  about: 'librdkafka sends 1,500 records a second, which two groups of kafkajs consume: one with durable and one with buffered commits',
  columns: [
    { ...p50, key: 'buffered24P50Ms', title: '24 partitions, buffered' },
    { ...p50, key: 'durable24P50Ms', title: '24 partitions, durable' },
    { ...p50, key: 'buffered100P50Ms', title: '100 partitions, buffered' },
    { ...p50, key: 'durable100P50Ms', title: '100 partitions, durable' },
    lanePutRate,
  ],
  async run(context) {
    const target = await context.start({ args })
    // This warm-up spends what the budget has saved for a burst, and lets the durable group make two rounds of its partitions.
    const ofHundred = await delays(context, target, 100, 22, secondsOf(context, 10, 3))
    const meter = await Meter.start(target)
    const numbers = { ...ofHundred, ...(await delays(context, target, 24, 5, secondsOf(context, 3, 2))), ...(await meter.stop()) }
    await target.kill()
    return numbers
  },
}

const kafkaGo: Case = {
  ...common,
  name: 'waiting-kafka-go',
  subjects: withKafka,
  about: "kafka-go's ReadMessage reads a backlog, and waits for a commit after each record, which Bayou buffers",
  columns: [recordRate],
  async run(context) {
    const target = await context.start({ args: [...args, '--group-commit-durability', 'buffered'] })
    const [warmup, seconds] = [3, secondsOf(context, 3, 1)]
    await load(context, target, 'create', {})
    await load(context, target, 'produce', { records: 25_000 * (warmup + seconds), seconds: 60, warmup: 0 })
    const result = await load(context, target, 'reader', { warmup, seconds: warmup + seconds })
    await target.kill()
    return rates(result)
  },
}

/** The median times from the producer to both groups. */
async function delays(context: CaseContext, target: Target, partitions: number, warmup: number, seconds: number): Promise<Numbers> {
  const { address } = target
  const [topic, groupId] = [`keyed-${partitions}`, `buffered-${partitions}`]
  await load(context, target, 'create', { topic, partitions })
  await bufferCommits(address, groupId)
  const steady = [join(import.meta.dirname, '../peers/steady_producer.py'), address, topic, RATE, warmup, seconds]
  const produce = (): Promise<string> => runToEnd(context.python(), steady.map(String), { timeoutMs: 900_000 })
  const besideBuffered = (): Promise<[string, number[]]> => besideKafkajsConsumer(address, topic, produce, 1, groupId)
  const [[, buffered], durable] = await besideKafkajsConsumer(address, topic, besideBuffered)
  return {
    [`buffered${partitions}P50Ms`]: median(buffered.slice(-RATE * seconds)),
    [`durable${partitions}P50Ms`]: median(durable.slice(-RATE * seconds)),
  }
}

async function bufferCommits(address: string, groupId: string): Promise<void> {
  const client = await RawClient.connect(address)
  const configs = [{ name: 'bayou.commit.durability', configOperation: 0, value: 'buffered' }]
  const resources = [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }]
  const { responses } = await client.send(IncrementalAlterConfigs, 1, { resources, validateOnly: false }).finally(() => client.close())
  if (responses[0]!.errorCode !== 0) throw new Error(`the group config was refused: ${responses[0]!.errorMessage}`)
}

export const waitingConsumerCases: readonly Case[] = [kafkajs, kafkaGo]
