/** Lets delta-rs update the first message of each of some topics, and expects their other messages to stay as they are. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { apiAt } from '../../admin/support.ts'
import { consumed, send } from '../../derive/support.ts'
import { programOf } from '../../releases/releases.ts'
import type { Release } from '../../releases/releases.ts'
import { patiently, removeStore, startTestBroker } from '../../support/broker.ts'
import { noDeltaReaders } from '../../support/delta-reader.ts'

export const auto = { 'bayou.value.format': 'auto' }
export const twoColumns = { ...auto, 'bayou.value.columns.max': '2' }
export const updateFirst = `t.update({'id': '7'}, predicate='"offset" = 0')`

interface Case {
  readonly name: string
  /** Whether the release that creates the store writes the `flushes`. */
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

/** `cases` are by the names of their topics. */
export function testUpdates(release: Release, cases: Readonly<Record<string, Case>>): void {
  test("another program's UPDATE leaves other messages as they are", { skip: noDeltaReaders }, t => expectUnchanged(t, release, cases))
}

async function expectUnchanged(t: TestContext, release: Release, cases: Readonly<Record<string, Case>>): Promise<void> {
  const store = await mkdtemp(join(tmpdir(), 'bayou-test-'))
  const args = ['--lane-retention-bytes=0', '--table-compaction-enable=false', '--table-flush-interval-ms=100']
  let broker = await startTestBroker({ store, args, program: programOf(release) })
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
}
