/**
 * Old releases of real clients. Each has a program (old/, go/old/) with the arguments ADDRESS TOPIC CODECS COUNT: it produces 100 records
 * per codec, reads COUNT records in a group, prints `partition offset key value headers` for each, and commits. The topic begins with a
 * transaction of a current client.
 *
 * Needs Maven, a JDK, micromamba and Go; the clients are installed into $BAYOU_CACHE (~/.cache/bayou). ALL=1 adds more releases. Those of
 * confluent-kafka have wheels for Python 3.7 only, which PYTHON_3_7 has to name.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { CompressionTypes, Kafka, logLevel } from 'kafkajs'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { createTopic, endOffset, fetchOne, quick, recordsIn, useBroker } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { classPath } from '../conformance/java-client.ts'

interface OldClient {
  readonly name: string
  /** Installs the client, runs its program, and returns the output. */
  readonly start: (args: readonly string[]) => Promise<string>
  /** The message format in which it produces. */
  readonly format: 0 | 1 | 2
  readonly codecs: readonly string[]
  /** False if the client has no groups that a broker coordinates. */
  readonly consumes: boolean
}

const here = import.meta.dirname
const cache = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache/bayou'), 'old-clients')
const python37 = process.env['PYTHON_3_7']
const allCodecs = ['none', 'gzip', 'snappy', 'lz4']
const PARTITIONS = [0, 1, 2]
const RECORDS = 100
const subject = useBroker(quick)
let compiled: Promise<unknown> | undefined

const clients = [java('0.9.0.1', 0), java('0.10.2.2', 1), java('0.11.0.3', 2), kafkaPython('0.10.2', 1), kafkaNode(), sarama('0.10.2.0', 1)]
if (process.env['ALL'] === '1') {
  clients.push({ ...java('0.8.2.2', 0), consumes: false }, ...['1.1.1', '2.0.1', '2.8.2', '3.9.1'].map(release => java(release, 2)))
  clients.push(kafkaPython('0.8.1', 0), kafkaPython('0.8.2', 0), kafkaPython('0.9', 0), kafkaPython('auto', 2))
  clients.push({ ...sarama('0.8.2.0', 0), codecs: allCodecs.slice(0, 3), consumes: false }, sarama('1.0.0', 2))
}
if (python37 !== undefined) clients.push(confluent('1.0.1', 'auto', 2), confluent('1.7.0', '0.9.0', 0), confluent('1.7.0', 'auto', 2))

for (const { name, start, format, codecs, consumes } of clients) {
  test(name, async () => {
    const topic = await createTopic(subject.client, { partitions: PARTITIONS.length })
    await produceTransaction(topic.name)
    const sent = ['new', ...codecs].flatMap(prefix => Array.from({ length: RECORDS }, (_, i) => `${prefix}-${i} value-${i}`))
    const output = await start([subject.address, topic.name, codecs.join(), String(consumes ? sent.length : 0)])

    const stored = await storedRecords(topic)
    assert.deepEqual(stored.map(({ text }) => text).toSorted(), sent.toSorted())
    for (const { isNew, timestamp } of stored) assert.equal(timestamp > 0, isNew || format > 0)
    if (!consumes) return
    const lines = stored.map(({ partition, offset, text, isNew }) => `${partition} ${offset} ${text} ${isNew && format === 2 ? 1 : 0}`)
    assert.deepEqual(
      output
        .trim()
        .split('\n')
        .toSorted((a, b) => Number.parseInt(a) - Number.parseInt(b)),
      lines,
    )
    const { topics } = await subject.client.send(OffsetFetch, 5, {
      groupId: topic.name,
      topics: [{ name: topic.name, partitionIndexes: PARTITIONS }],
    })
    for (const { partitionIndex, committedOffset } of topics[0]!.partitions) {
      assert.ok(committedOffset > stored.findLast(({ partition }) => partition === partitionIndex)!.offset, 'the end is committed')
    }
  })
}

test('the broker refused no request', () => {
  assert.deepEqual(
    subject.broker.log.filter(({ level, msg }) => level === 'error' || /cannot be answered/.test(String(msg))),
    [],
  )
})

async function produceTransaction(topic: string): Promise<void> {
  const producer = new Kafka({ brokers: [subject.address], logLevel: logLevel.NOTHING }).producer({ transactionalId: `new-${topic}` })
  await producer.connect()
  const transaction = await producer.transaction()
  const messages = Array.from({ length: RECORDS }, (_, i) => ({ key: `new-${i}`, value: `value-${i}`, headers: { h: 'x' } }))
  await transaction.send({ topic, messages, compression: CompressionTypes.GZIP })
  await transaction.commit()
  await producer.disconnect()
}

/** Returns the records as a current consumer gets them, without markers and aborted ones. */
async function storedRecords(topic: TestTopic) {
  const stored = []
  for (const partition of PARTITIONS) {
    for (let next = 0, end = await endOffset(subject.client, topic, partition); next < end;) {
      for (const { offset, timestamp, key, value } of recordsIn(await fetchOne(subject.client, topic, next, { partition }))) {
        if (value!.startsWith('value-'))
          stored.push({ partition, offset, timestamp, text: `${key} ${value}`, isNew: key!.startsWith('new-') })
        next = offset + 1
      }
    }
  }
  return stored
}

// ---- the clients --------------------------------------------------------------------------------------------------------------------

function java(release: string, format: OldClient['format']): OldClient {
  const jar = async (version: string): Promise<string> => (await run(join(here, '../../scripts/fetch-kafka-clients.sh'), [version])).trim()
  const start: OldClient['start'] = async args => {
    const classes = join(cache, 'classes')
    await (compiled ??= run('javac', ['-d', classes, '-cp', await jar('0.11.0.3'), join(here, 'old/OldClient.java')]))
    const clientJar = await jar(release)
    // Releases before 0.10 use internals of their own version of LZ4.
    const lz4 = format === 0 ? [join(clientJar, '../../../../../../net/jpountz/lz4/lz4/1.2.0/lz4-1.2.0.jar')] : []
    return await run('java', [
      '-XX:TieredStopAtLevel=1',
      '-cp',
      [...lz4, classPath(clientJar), classes].join(':'),
      'OldClient',
      ...args,
      String(format),
    ])
  }
  return { name: `Java ${release}`, start, format, codecs: allCodecs, consumes: true }
}

function kafkaPython(version: string, format: OldClient['format']): OldClient {
  // The copy of six in this release cannot be imported from Python 3.12 on.
  const start: OldClient['start'] = async args => {
    const bin = await run(join(here, '../support/conda.sh'), ['python-3.11', 'python=3.11', 'pip'])
    return await python(join(bin.trim(), 'python'), 'kafka-python==1.4.7', 'with_kafka_python.py', [...args, version])
  }
  return { name: `kafka-python 1.4.7, api_version ${version}`, start, format, codecs: ['none', 'gzip'], consumes: true }
}

function confluent(release: string, version: string, format: OldClient['format']): OldClient {
  const start: OldClient['start'] = args => python(python37!, `confluent-kafka==${release}`, 'with_confluent_kafka.py', [...args, version])
  return { name: `confluent-kafka ${release}, broker version ${version}`, start, format, codecs: allCodecs, consumes: true }
}

function kafkaNode(): OldClient {
  const start: OldClient['start'] = async args => {
    const folder = await installed('kafka-node@5.0.0', 'npm', ['install', '--omit=optional', '--ignore-scripts', '--no-audit', '--prefix'])
    return await run(process.execPath, [join(here, 'old/with-kafka-node.cjs'), ...args], { NODE_PATH: join(folder, 'node_modules') })
  }
  return { name: 'kafka-node 5.0.0', start, format: 1, codecs: ['none', 'gzip'], consumes: true }
}

/** 0.10.2.0 is the default of Telegraf's consumer; 0.8.2.0 and 1.0.0 were the defaults of sarama. */
function sarama(version: string, format: OldClient['format']): OldClient {
  const start: OldClient['start'] = async args => {
    await run('go', ['build', '-C', join(here, 'go'), '-buildvcs=false', '-o', join(cache, 'sarama'), './old'])
    return await run(join(cache, 'sarama'), [...args, version])
  }
  return { name: `sarama, version ${version}`, start, format, codecs: allCodecs, consumes: true }
}

async function python(interpreter: string, requirement: string, program: string, args: readonly string[]): Promise<string> {
  const PYTHONPATH = await installed(requirement, interpreter, ['-m', 'pip', 'install', '--quiet', '--target'])
  return await run(interpreter, [join(here, 'old', program), ...args], { PYTHONPATH })
}

/** Installs a package once, with a command that ends in the folder and the name. Returns the folder. */
async function installed(name: string, command: string, args: readonly string[]): Promise<string> {
  const folder = join(cache, name)
  if (existsSync(join(folder, 'installed'))) return folder
  mkdirSync(folder, { recursive: true })
  await run(command, [...args, folder, name])
  writeFileSync(join(folder, 'installed'), '')
  return folder
}

async function run(command: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
  return (await promisify(execFile)(command, args, { env: { ...process.env, ...env }, timeout: 240_000, killSignal: 'SIGKILL' })).stdout
}
