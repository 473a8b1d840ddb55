/** `current.<topic>` equals a consumer's map of keys in every reader, before and after compaction and beside other writers. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import type { Commit } from '../../storage/delta/actions.ts'
import { deletionVectorKey } from '../../storage/delta/deletion-vector.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { topicSchemaString } from '../../storage/delta/schema.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { alterTopic } from '../api/support.ts'
import { avroEncoder, avroType, changeHistory, compacted, consumerMap, plainHistory, record, withSchema } from '../current/support.ts'
import { deletionVectorFile, deletionVectorOf } from '../storage/delta/support.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { realClock, seededRandom, testEnv } from '../support/env.ts'
import { TopicClient } from './support.ts'

type Fields = Readonly<Record<string, unknown>>

interface Kind {
  readonly configs: Record<string, string>
  readonly history: (random: () => number, count: number, partition: number) => RecordToEncode[]
  /** Returns the envelope of a value, for topics of Debezium. */
  readonly decode?: (value: Buffer) => Fields
  readonly isPartitioned?: boolean
}

const PARTITIONS = 2
const headers = { authorization: `Basic ${btoa('ann:ann-secret')}` }
const json = { 'bayou.value.format': 'json' }
const sorted = (rows: readonly unknown[]): string[] => rows.map(row => JSON.stringify(row)).sort()

test('the current state is the map of a consumer', { skip: noDeltaReaders, concurrency: true }, async t => {
  const access = ['--http-auth', 'basic', '--sasl-users', 'ann:ann-secret', '--sql-timeout-ms', '150000', '--sql-queries-max', '2']
  const broker = await startTestBroker({ args: [...access, '--table-compaction-enable', 'false', '--log-cleaner-backoff-ms', '100'] })
  const objects = await openStore(broker.store, testEnv())
  const script = fileURLToPath(new URL('read_iceberg.py', import.meta.url))
  const python = spawn(process.env['BAYOU_PYTHON']!, [script, `${broker.http}/iceberg`, 'ann', 'ann-secret'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const answers = createInterface({ input: python.stdout })[Symbol.asyncIterator]()
  const delta = new DeltaReader()
  const client = await TopicClient.connect(broker)
  t.after(async () => {
    python.kill()
    client.close()
    await Promise.all([delta.close(), broker.kill(), objects.close()])
    await removeStore(broker.store)
  })
  const snapshotOf = async (topic: string) =>
    (await loadTable(objects, realClock, `topics/${topic}`, new InlineCheckpointEngine())).snapshot
  const commit = (topic: string, actions: Partial<Commit>): Promise<boolean> =>
    eventually('a free version', async () => {
      const key = deltaCommitKey(`topics/${topic}`, (await snapshotOf(topic)).version + 1)
      return (await objects.putIfAbsent(key, [encodeCommit({ commitInfo: { operation: 'WRITE' }, ...actions })])).kind === 'created'
    })

  const sql = async (text: string): Promise<unknown[][]> => {
    const init = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify({ sql: text }) }
    const answer = (await (await fetch(`${broker.http}/api/v1/sql`, init)).json()) as { rows?: unknown[][] }
    return answer.rows ?? assert.fail(JSON.stringify(answer))
  }

  /** Returns the places of the current rows. The consumer reads last, so that it does not bring the table up to date. */
  const compare = async (topic: string, decode?: Kind['decode'], readers: readonly string[] = []): Promise<string[]> => {
    const inSql = await sql(`SELECT ${decode ? '*' : `concat("partition", '@', "offset")`} FROM current.${topic}`)
    if (readers.length > 0) python.stdin.write(`${JSON.stringify({ topic, namespace: 'current' })}\n`)
    const found = (readers.length > 0 ? JSON.parse((await answers.next()).value as string) : {}) as Record<string, string[]>
    const { entries, places } = await consumerMap(client, topic, PARTITIONS, value => decode?.(value)['op'] === 'd')
    const afters = decode && sorted(entries.map(({ value }) => decode(value)['after']))
    for (const reader of readers) {
      const rows = found[reader]!.map(row => JSON.parse(row) as Fields)
      if (afters) assert.deepEqual(sorted(rows.map(({ id, total }) => ({ id, total }))), afters, reader)
      else assert.deepEqual(rows.map(row => [row['partition'], row['offset']].map(Number).join('@')).sort(), places, reader)
    }
    assert.deepEqual(
      decode ? sorted(inSql.map(([id, total]) => ({ id, total }))) : inSql.flat().map(String).sort(),
      afters ?? places,
      'SQL',
    )
    return places
  }

  const avro = await avroEncoder(broker.http, headers)
  const changes =
    (encode: (value: object) => unknown): Kind['history'] =>
    (random, count, partition) =>
      changeHistory(random, count, encode, 60, 60 * partition)
  /** Each partition has its own keys, as with one partitioner. */
  const plain: Kind['history'] = (random, count, partition) =>
    plainHistory(random, count).map(one => ({ ...one, key: Buffer.concat([one.key!, Buffer.alloc(partition, '1')]) }))
  const kinds: Record<string, Kind> = {
    bytes: { configs: {}, history: plain },
    json: { configs: json, history: plain },
    partitioned: { configs: {}, history: plain, isPartitioned: true },
    envelopes: { configs: json, history: changes(value => value), decode: value => JSON.parse(value.toString()) },
    payloads: { configs: json, history: changes(withSchema), decode: value => JSON.parse(value.toString()).payload },
    avro: { configs: { 'bayou.value.format': 'schema' }, history: changes(avro), decode: value => avroType.fromBuffer(value.subarray(5)) },
  }
  const histories = Object.entries(kinds).map(([topic, { configs, history, decode, isPartitioned }], seed) =>
    t.test(topic, async () => {
      const random = seededRandom(seed + 1)
      await client.create(topic, PARTITIONS, { ...compacted, ...configs, 'delete.retention.ms': '0' })
      if (isPartitioned) {
        const { metadata } = await snapshotOf(topic)
        await commit(topic, { metadata: { ...metadata, schemaString: topicSchemaString, partitionColumns: ['partition'] } })
      }
      for (let round = 0; round < 3; round++) {
        for (let partition = 0; partition < PARTITIONS; partition++) await client.produce(topic, partition, history(random, 100, partition))
        await fetch(`${broker.http}/iceberg/v1/namespaces/topics/tables/${topic}`, { headers })
      }
      const before = await compare(topic, decode)
      assert.ok(before.length > 50)
      await alterTopic(client.raw, { name: topic }, 'min.compaction.lag.ms', '0')
      await eventually('compaction', async () => (await consumerMap(client, topic, PARTITIONS)).records <= 60 * PARTITIONS, 120_000)
      assert.deepEqual(await compare(topic, decode), before)
      await alterTopic(client.raw, { name: topic }, 'bayou.current.table', 'true')
      const url = `${broker.http}/iceberg/v1/namespaces/current/tables/${topic}`
      await eventually('the current-state table', async () => (await fetch(url, { headers })).ok, 120_000)
      assert.deepEqual(await compare(topic, decode, ['PyIceberg', 'DuckDB']), before)
    }),
  )

  const others = t.test('an append, a Z-ORDER, a DELETE and a deletion vector of other programs', async () => {
    const [topic, table] = ['shared', `${broker.store}/topics/shared`]
    await client.create(topic, PARTITIONS, { 'retention.ms': '-1' })
    const values = (keys: string): RecordToEncode[] => Array.from(keys, key => record(key, 'x'))
    await client.produce(topic, 0, values('abcab'))
    assert.deepEqual(await compare(topic), ['0@2', '0@3', '0@4'])
    const appended = `SELECT 0::INT AS "partition", 1000::BIGINT AS "offset", 'c'::BLOB AS key, 'y'::BLOB AS value`
    await delta.ask({ op: 'insert-select', table, sql: appended })
    const hasOffset = async (): Promise<boolean> => {
      const [[last]] = (await sql('SELECT max("offset") FROM current.shared')) as [[number]]
      assert.ok(last <= 5, 'the offset that the row claims does not count')
      return last === 5
    }
    await eventually('the appended row', hasOffset, 120_000)
    assert.deepEqual(await compare(topic), ['0@3', '0@4', '0@5'])
    await delta.ask({ op: 'zorder', table, columns: ['key'] })
    await delta.ask({ op: 'delete', table, where: '"offset" = 3' })
    await client.produce(topic, 0, values('dddee'))
    await eventually('consumers see the deletion', async () => (await consumerMap(client, topic, 1)).records === 10, 120_000)
    assert.deepEqual(await compare(topic), ['0@0', '0@10', '0@4', '0@5', '0@8'])
    const { path, objectBytes: size, partitionValues } = [...(await snapshotOf(topic)).allFiles()].find(({ first }) => first === 6)!
    const data = deletionVectorOf([2, 3, 4])
    const deletionVector = { storageType: 'u', pathOrInlineDv: '^-aqEH.-t@S}K{vb[*k^', offset: 1, sizeInBytes: data.length, cardinality: 3 }
    await objects.put(deletionVectorKey(`topics/${topic}`, deletionVector)!, [deletionVectorFile(data)])
    await commit(topic, {
      protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: ['deletionVectors'], writerFeatures: ['deletionVectors'] },
      removes: [{ path, dataChange: true }],
      adds: [{ path, size, partitionValues, modificationTime: 1, dataChange: true, deletionVector }],
    })
    assert.deepEqual(await compare(topic), ['0@0', '0@4', '0@5', '0@7'])
    await client.produce(topic, 0, values('abc'))
    assert.deepEqual(await compare(topic), ['0@11', '0@12', '0@13', '0@7'])
  })
  await Promise.all([...histories, others])
})
