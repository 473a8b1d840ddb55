/** Each kind of message with a schema on its whole way, into a typed table and back, in turns with the same content as JSON. */
import kafkajs from 'kafkajs'
import { kcatConsume } from '../peers/kcat.ts'
import { cpuSecondsOf } from '../process-usage.ts'
import { messagesOf, schemaKindTitles, schemaKinds } from '../schema-kinds.ts'
import type { Messages } from '../schema-kinds.ts'
import { median } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case } from './case.ts'
import { bayouAlone } from './case.ts'
import { replayArgs } from './events.ts'
import { MB, atRest, flushed } from './parts.ts'

/** So much JSON is generated, and sent several times to each topic. */
const DISTINCT_BYTES = 10 * MB
const BATCH_BYTES = 0.9 * MB
const args = [...replayArgs, '--table-flush-interval-ms', '1000', '--table-compaction-enable', 'false']
const formats = ['json', 'schema'] as const

type Format = (typeof formats)[number]

export const schemaKindCases: readonly Case[] = schemaKinds.map(kind => ({
  name: `schema-kinds-${kind}`,
  theme: 'Topics with schemas',
  about: `30 MB of JSON and the same content with a schema (${schemaKindTitles[kind]}) in turns, into tables with \`auto\`, and back after a new start`,
  subjects: bayouAlone,
  stores: ['minio'],
  columns: [
    { key: 'inRatio', title: 'CPU into the table, over JSON', unit: '×', better: 'lower' },
    { key: 'replayRatio', title: 'CPU of a replay, over JSON', unit: '×', better: 'lower' },
    { key: 'inMicros', title: 'into the table', unit: 'µs/message', better: 'lower' },
    { key: 'replayMicros', title: 'replay', unit: 'µs/message', better: 'lower' },
  ],
  async run(context) {
    const [turns, copies] = context.quick ? [1, 1] : [2, 3]
    const messages = messagesOf(kind, DISTINCT_BYTES)
    const count = messages.json.length * copies
    /** Returns the median CPU time of the broker for a message with the schema, and its ratio to JSON. The first turn warms up. */
    const measure = async (target: Target, step: (topic: string, format: Format) => Promise<unknown>): Promise<[number, number]> => {
      const seconds: Record<Format, number[]> = { json: [], schema: [] }
      for (let turn = 0; turn <= turns; turn++) {
        for (const format of formats) {
          await atRest(target)
          const before = await cpuSecondsOf(target.pid)
          await step(`${format}-${turn}`, format)
          if (turn > 0) seconds[format].push((await cpuSecondsOf(target.pid)) - before)
        }
      }
      return [(median(seconds.schema) * 1e6) / count, median(seconds.schema) / median(seconds.json)]
    }

    const first = await context.start({ args })
    const values = { json: messages.json, schema: await registered(first, messages) }
    const [inMicros, inRatio] = await measure(first, (topic, format) => fill(first, topic, values[format], copies))
    if (((await first.metrics())['bayou_values_whole_total'] ?? 0) > 0) throw new Error('a value is not in columns alone')
    await first.stop()
    const second = await context.start({ args, url: first.store })
    const [replayMicros, replayRatio] = await measure(second, topic => kcatConsume(second.address, topic, count))
    await second.stop()
    return { inRatio, replayRatio, inMicros, replayMicros }
  },
}))

/** Registers the schema, and returns the values with its id. */
async function registered({ http }: Target, { schema, schemaType, values }: Messages): Promise<Uint8Array[]> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ schema, schemaType }) }
  const response = await fetch(`${http}/subjects/messages/versions`, request)
  if (!response.ok) throw new Error(`the schema was refused: ${await response.text()}`)
  const prefix = Buffer.alloc(schemaType === 'AVRO' ? 5 : 6)
  prefix.writeInt32BE(((await response.json()) as { id: number }).id, 1)
  return values.map(value => Buffer.concat([prefix, value]))
}

async function fill(target: Target, topic: string, values: readonly Uint8Array[], copies: number): Promise<void> {
  const kafka = new kafkajs.Kafka({ brokers: [target.address], logLevel: kafkajs.logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  const all = Array.from({ length: copies }, () => values).flat()
  for (let at = 0; at < all.length;) {
    const messages: kafkajs.Message[] = []
    for (let bytes = 0; at < all.length && bytes < BATCH_BYTES; bytes += all[at++]!.length + 12)
      messages.push({ value: Buffer.from(all[at]!) })
    await producer.send({ topic, messages })
  }
  await producer.disconnect()
  await flushed(target)
}
