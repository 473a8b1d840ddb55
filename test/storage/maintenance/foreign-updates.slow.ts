/** After an UPDATE by delta-rs, a column that was NULL before does not pass for an update, which would replace its message. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { apiAt } from '../../admin/support.ts'
import { consumed, send } from '../../derive/support.ts'
import { programOf, releaseNamed } from '../../releases/releases.ts'
import { patiently, removeStore, startTestBroker } from '../../support/broker.ts'
import { noDeltaReaders } from '../../support/delta-reader.ts'

const auto = { 'bayou.value.format': 'auto' }
const noBackfill = { 'bayou.table.retype.bytes.max': '0' }
const twoColumns = { ...auto, 'bayou.value.columns.max': '2' }
const addColumn = `t.alter.add_columns([deltalake.Field('b', 'long')])`
const updateFirst = `t.update({'id': '7'}, predicate='"offset" = 0')`

interface Case {
  readonly name: string
  /** Whether release 0.10.0 writes the `flushes`. */
  readonly isOld?: boolean
  readonly configs: Record<string, string>
  /** Each becomes a file. The first message is updated, and the second one is at risk. */
  readonly flushes: string[][]
  /** The following steps in their order. `before` and `job` are Python with the table `t`. */
  readonly before?: string
  readonly laterConfigs?: Record<string, string>
  readonly later?: string[]
  readonly job?: string
}

const cases: Record<string, Case> = {
  nanos: {
    name: 'nanoseconds that got their column later',
    configs: auto,
    flushes: [
      ['{"id":0}', String.raw`{"id":1,"at":"2026-03-01T12:00:00.5Z","by":"O\u0027Neil"}`],
      ['{"id":2,"at":"2026-03-01T12:00:00.1234567Z"}'],
    ],
  },
  wider: {
    name: 'a number that waits for a wider column',
    configs: { ...auto, ...noBackfill },
    flushes: [['{"id":0,"price":1}'], ['{"id":1,"price":2.0}'], ['{"id":2,"price":2.5}']],
    job: `t.update({'id': 'CASE WHEN id = 0 THEN 7 ELSE id END'}, predicate='id < 2')`,
  },
  added: {
    name: 'a field whose column is newer than its row',
    configs: { ...twoColumns, ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    before: addColumn,
    later: ['{"id":2,"b":3}'],
  },
  hidden: {
    name: "the same behind the program's checkpoint",
    configs: { ...twoColumns, ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    before: addColumn,
    later: ['{"id":2,"b":3}'],
    job: `${updateFirst}; t.create_checkpoint()`,
  },
  copied: {
    name: 'the same in a file that the program has rewritten before',
    configs: twoColumns,
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    job: `t.update({'id': '6'}, predicate='id = 0'); ${addColumn}; ${updateFirst}`,
  },
  quoted: {
    name: 'a number in quotes for which 0.10.0 had no column',
    isOld: true,
    configs: twoColumns,
    flushes: [['{"id":0,"n":1}', '{"id":1,"n":"5","note":"x"}', '{"id":2,"n":2}']],
  },
  local: {
    name: 'a local time that 0.10.0 took for a text',
    isOld: true,
    configs: auto,
    flushes: [
      [
        '{"id":0,"at":"2026-03-01T12:00:00.1234567Z"}',
        String.raw`{"id":1,"at":"2026-03-01T12:00:00.1234567","by":"O\u0027Neil"}`,
        '{"id":2,"at":"2026-03-01T12:00:00Z"}',
      ],
    ],
  },
  untyped: {
    name: 'the other fields of a row that is not typed yet',
    configs: { 'bayou.value.format': 'bytes', ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"note":"x"}']],
    laterConfigs: auto,
    later: ['{"id":2,"note":"y"}'],
    job: `t.update({'id': '7'}, predicate='"offset" < 2')`,
  },
  optimized: {
    name: 'the same in a file of the program that a checkpoint has',
    configs: { 'bayou.value.format': 'bytes', ...noBackfill },
    flushes: [['{"id":0}'], ['{"id":1,"note":"x"}']],
    before: 't.optimize.compact(); t.create_checkpoint()',
    laterConfigs: auto,
    later: ['{"id":2,"note":"y"}'],
    job: `t.update({'id': '7'}, predicate='"offset" < 2')`,
  },
}

test("another program's UPDATE leaves other messages as they are", { skip: noDeltaReaders }, async t => {
  const store = await mkdtemp(join(tmpdir(), 'bayou-test-'))
  const args = ['--lane-retention-bytes=0', '--table-compaction-enable=false', '--table-flush-interval-ms=100']
  let broker = await startTestBroker({ store, args, program: programOf(releaseNamed('0.10.0')) })
  t.after(async () => {
    await broker.kill()
    await removeStore(store)
  })
  const all = Object.entries(cases).map(([topic, one]) => ({ topic, ...one }))
  const api = () => apiAt(broker.http)
  const stateOf = (topic: string) => api().call('GET /topics/:topic/table', { topic })
  const flush = async (topic: string, values: string[]) => {
    const { rows } = await stateOf(topic)
    await send(api(), topic, values)
    await patiently('the flush', async () => (await stateOf(topic)).rows === (rows ?? 0) + values.length)
  }
  const fill = async ({ topic, configs, flushes }) => {
    await api().call('POST /topics', { name: topic, partitions: 1, configs })
    for (const values of flushes) await flush(topic, values)
    await api().call('POST /sql', { sql: `SELECT count(*) FROM ${topic}` })
  }
  const restartAfter = async (jobOf: (one) => string | undefined) => {
    await broker.stop()
    const jobs = all.map(one => `t = deltalake.DeltaTable(${JSON.stringify(join(store, 'topics', one.topic))}); ${jobOf(one) ?? 'pass'}`)
    await promisify(execFile)(process.env['BAYOU_PYTHON']!, ['-B', '-c', ['import deltalake', ...jobs].join('\n')])
    broker = await startTestBroker({ store, args })
  }

  for (const one of all) if (one.isOld) await fill(one)
  await broker.stop()
  broker = await startTestBroker({ store, args })
  for (const one of all) if (!one.isOld) await fill(one)
  await restartAfter(({ before }) => before)
  for (const { topic, laterConfigs, later } of all) {
    if (laterConfigs) await api().call('PATCH /topics/:topic/configs', { topic, configs: laterConfigs })
    if (later) await flush(topic, later)
  }
  await restartAfter(({ job = updateFirst }) => job)

  for (const { topic, name, flushes, later = [] } of all) {
    await t.test(name, async () => {
      await api().call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.table.retype.bytes.max': null } })
      await patiently('the backfill', async () => {
        await api().call('POST /sql', { sql: `SELECT count(*) FROM ${topic}` })
        return (await stateOf(topic)).typing?.files === 0
      })
      assert.deepEqual((await consumed(broker, topic)).slice(1), [...flushes.flat(), ...later].slice(1))
    })
  }
})
