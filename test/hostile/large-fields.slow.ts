/**
 * Every field that can be large, as large as it can be: nothing breaks, and another client waits at most 200 ms for any of its answers. The fields come from
 * the declarations, so an API that is added is attacked without a change here.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { STRING_BYTES_MAX } from '../../protocol/wire/reader.ts'
import { bytesOf, fetchOne, produceOk } from '../api/support.ts'
import { messageOf } from '../support/message-sets.ts'
import { RawClient } from '../support/raw-client.ts'
import { Attack } from './attack.ts'
import { frameWithContent, largeFields, requestWithArray } from './large-fields.ts'
import type { LargeField } from './large-fields.ts'
import { Witness } from './witness.ts'

const PAUSE_MS_MAX = 200
/** A pause counts if it comes every time: processor caches and neighbours make single ones longer. */
const ATTEMPTS = 5
const AT_ONCE = 16
const MiB = 1024 * 1024
const GZIP = 1

describe('fields that are as large as they can be', () => {
  let attack: Attack
  before(async () => {
    attack = await Attack.start()
  })
  after(async () => {
    assert.equal(await attack.end(), 0)
  })

  /** The longest pause of the witness while `work` is done, at the best of some attempts. */
  async function pauseDuring(witness: Witness, work: () => Promise<void>): Promise<number> {
    let least = Infinity
    for (let attempt = 0; attempt < ATTEMPTS && least > PAUSE_MS_MAX; attempt++) {
      await witness.begin()
      await work()
      least = Math.min(least, (await witness.longest()).ms)
    }
    return least
  }

  test('message sets of very many empty messages, or of very many compressed ones, in and out', async () => {
    const empty = messageOf(1, '')
    const repeated = (message: Buffer, count: number): Buffer => Buffer.alloc(message.length * count, message)
    const sets = [messageOf(1, repeated(empty, 300_000), GZIP), repeated(messageOf(1, empty, GZIP), 10_000), repeated(empty, 100_000)]
    const client = await RawClient.connect(attack.broker.address, { answerMs: 170_000 })
    const topic = { name: attack.vocabulary.topics[0]!, id: '' }
    const witness = await watch()
    const ms = await pauseDuring(witness, async () => {
      for (const set of sets) {
        const offset = await produceOk(client, topic, set, { version: 2, timeoutMs: 120_000 })
        assert.ok(
          bytesOf(await fetchOne(client, topic, offset, { version: 2, partitionMaxBytes: 50 * MiB, minBytes: 1, maxWaitMs: 60_000 }))
            .length > 0,
        )
      }
    })
    await witness.end()
    client.close()
    assert.ok(ms <= PAUSE_MS_MAX, `${ms} ms`)
  })

  test('strings and byte strings, in every version: the longest, longer ones, and ones that grow when they are decoded', async () => {
    const fields = largeFields().filter(({ kind }) => kind !== 'array')
    assert.ok(fields.length > 400, `${fields.length} fields`)
    const contents = [Buffer.alloc(STRING_BYTES_MAX, 'a'), Buffer.alloc(STRING_BYTES_MAX, 0xff), Buffer.alloc(STRING_BYTES_MAX + 1, 'a')]
    const frames = fields.flatMap(field =>
      contents
        // Where the length is an int16, a longer string cannot even be said.
        .filter(({ length }) => length <= STRING_BYTES_MAX || field.version >= field.api.flexibleSince)
        .map(content => frameWithContent(field, content, attack.vocabulary)),
    )
    for (let at = 0; at < frames.length; at += AT_ONCE) await attack.send(frames.slice(at, at + AT_ONCE))
  })

  test('arrays, of one element again and again and of many different ones', { timeout: 600_000 }, async () => {
    const newest = new Map(largeFields().flatMap(field => (field.kind === 'array' ? [[nameOf(field), field]] : [])))
    assert.ok(newest.size > 70, `${newest.size} arrays`)
    const tooLong: string[] = []
    const witness = await watch()
    for (const field of newest.values()) {
      for (const filling of ['same', 'different'] as const) {
        const { request } = requestWithArray(field, filling, attack.vocabulary)
        const ms = await pauseDuring(witness, () => ask(field, request))
        if (ms > PAUSE_MS_MAX) tooLong.push(`${nameOf(field)}, ${filling}: ${Math.round(ms)} ms`)
      }
    }
    await witness.end()
    assert.deepEqual(tooLong, [])
  })

  test('twenty of the largest requests at once do not exhaust the heap', async () => {
    for (const name of ['Produce topicData', 'AddPartitionsToTxn transactions', 'Fetch topics']) {
      const field = largeFields().findLast(each => each.kind === 'array' && nameOf(each) === name)!
      const { request } = requestWithArray(field, 'same', attack.vocabulary)
      await Promise.all(Array.from({ length: 20 }, () => ask(field, request)))
    }
    await attack.settled()
  })

  for (const { connections, requests, megabytes } of [
    { connections: 20, requests: 10, megabytes: 3 },
    { connections: 40, requests: 1, megabytes: 60 },
  ]) {
    test(`${connections * requests} batches of ${megabytes} MB, compressed to a thousandth`, async t => {
      const records = [{ timestamp: Date.now(), key: null, value: new Uint8Array(megabytes * MiB) }]
      const request = produceOf(attack.vocabulary.topics[0]!, encodeBatch({ baseOffset: 0, codec: GZIP, records }))
      const witness = await watch()
      const ms = await pauseDuring(witness, async () => {
        const connect = (): Promise<RawClient> => RawClient.connect(attack.broker.address, { answerMs: 170_000 })
        const clients = await Promise.all(Array.from({ length: connections }, connect))
        const answers = await Promise.all(
          clients.flatMap(client => Array.from({ length: requests }, () => client.send(Produce, 9, request))),
        )
        for (const client of clients) client.close()
        for (const { responses } of answers) assert.equal(responses[0]!.partitionResponses[0]!.errorCode, 0)
      })
      await witness.end()
      t.diagnostic(`longest pause: ${Math.round(ms)} ms`)
      assert.ok(ms <= PAUSE_MS_MAX, `${ms} ms`)
    })
  }

  async function watch(): Promise<Witness> {
    const { address, process: child } = attack.broker
    return await Witness.start({ address, pid: child.pid!, topic: attack.vocabulary.topics[1]! })
  }

  async function ask(field: LargeField, request: unknown): Promise<void> {
    const client = await RawClient.connect(attack.broker.address, { answerMs: 60_000 })
    client.post(field.api, field.version, request)
    // A broker may close the connection instead of answering, but it does one of them.
    await client.frame().catch((error: unknown) => assert.match(String(error), /closed/))
    client.close()
  }
})

function nameOf({ api, path }: LargeField): string {
  return `${api.name} ${path.join('.')}`
}

function produceOf(topic: string, batch: Uint8Array) {
  return { acks: -1, timeoutMs: 60_000, topicData: [{ name: topic, partitionData: [{ index: 0, records: [Buffer.from(batch)] }] }] }
}
