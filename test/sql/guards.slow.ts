/** The process of a query: what it can reach, its limits, and its end. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { formatsOf } from '../../src/topics/topic-log-config.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { dataPath } from '../../src/sql/calls.ts'
import { headStart, likelyTopics } from '../../src/sql/head-start.ts'
import type { Job } from '../../src/sql/job.ts'
import { runQuery } from '../../src/sql/query.ts'
import type { Table } from '../../src/sql/tables.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { attachedPrefix } from '../../storage/paths.ts'
import { apiAt, newTopic, produce, refused, startCluster, urlOf } from '../admin/support.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import { ended, never, noProc, processesIn, runnerWith, started } from './processes.ts'
import { endless, parquetOf, patient, rowsOf, tempFolder } from './support.ts'

const MiB = 1024 * 1024
const store = new MemoryStore()

async function tableWith(version: number, key: string, select: string): Promise<Table> {
  const file = await parquetOf(select)
  await store.put(`t/${key}`, [file])
  const files = [{ key, objectBytes: file.length, deletionVector: null } as TableFile]
  const fields = [{ name: 'n', physicalName: 'n', type: { kind: 'primitive', name: 'long' } }] as const
  return { store, location: 't', version, fields, partitionColumns: [], files, state: null, log: { clock: realEnv.clock } }
}

/** It lowers its priority after a second of work, so it is within its statement by then. */
const working = (folder: string): Promise<string> =>
  eventually(
    'a working process',
    () => processesIn(folder).find(id => readFileSync(`/proc/${id}/stat`, 'utf8').split(' ')[18] === '19'),
    150_000,
  )

describe('the process of a query', { concurrency: 2 }, () => {
  test('reaches no other file, no network and no setting, even without the check of statements', async t => {
    const { run, select, scratch } = runnerWith()
    const secret = join(scratch, 'secret.txt')
    writeFileSync(secret, 'secret')
    let requests = 0
    const server = createServer((_, response) => response.end(String(++requests))).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    for (const sql of [
      "FROM read_text('../secret.txt')",
      `COPY (SELECT 1) TO '${secret}'`,
      `FROM read_csv('${url}/a.csv')`,
      `INSTALL x FROM '${url}'`,
    ])
      await assert.rejects(select(sql), /Permission Error/, sql)
    await assert.rejects(select("SET memory_limit = '1TB'"), /configuration has been locked/)
    assert.deepEqual([requests, readFileSync(secret, 'utf8'), readdirSync(scratch)], [0, 'secret', ['secret.txt']])
    const table = await tableWith(0, 'own.parquet', 'SELECT 1 AS n')
    await run(async job => {
      const view = await job.mount(table)
      await job.select(`SELECT n FROM ${view}`, 1)
      const path = dataPath(JSON.parse(view) as string, 0)
      assert.equal(statSync(job.folder).mode & 0o077, 0)
      await job.execute(`COPY (SELECT 2 AS n, 3 AS m) TO '${path}' (USE_TMP_FILE false)`)
      if (noProc !== false) return
      const variables = readFileSync(`/proc/${await started(scratch)}/environ`, 'utf8').split('\0')
      assert.deepEqual(
        variables.filter(variable => !/^(NODE_CHANNEL_|NODE_V8_COVERAGE|NODE_COMPILE_CACHE=|$)/.test(variable)),
        ['TZ=UTC'],
      )
    })
    assert.equal((await store.head('t/own.parquet'))!.bytes, table.files[0]!.objectBytes)
  })

  test('ends at the limits of time, memory and spill', async () => {
    await assert.rejects(runnerWith({ 'sql.timeout.ms': 100 }).select(endless), {
      kind: 'timeout',
      hint: /"since".*sql\.timeout\.ms.*Iceberg/,
    })
    const { select, scratch } = runnerWith({ 'sql.memory.bytes': 256 * MiB, 'sql.spill.bytes.max': MiB })
    // DuckDB's own limit does not count such a string.
    await assert.rejects(select("SELECT repeat(repeat('x', 1000), 400000)"), { kind: 'memory', message: /sql\.memory\.bytes/ })
    await assert.rejects(select('SELECT count(DISTINCT range) FROM range(12000000)'), { kind: 'spill' })
    assert.deepEqual(readdirSync(scratch), [])
  })

  test('cuts a result at 16 MiB, and refuses a larger row', async () => {
    const { run } = runnerWith()
    const work = run(async job => {
      assert.equal(JSON.stringify((await job.select("SELECT {'__proto__': 1}", 1)).rows), '[[{"__proto__":1}]]')
      const { rows, cutAt } = await job.select(`SELECT repeat(repeat('x', 1024), 6 * 1024 + range) FROM range(3)`, 10)
      assert.deepEqual([rows.length, cutAt], [2, 'bytes'])
      await job.select(`SELECT repeat(repeat('x', 1024), 17 * 1024)`, 10)
    })
    await assert.rejects(work, { kind: 'result' })
  })

  test('waits for its turn in a short queue', async () => {
    const { run } = runnerWith()
    const leaving = new AbortController()
    const jobs = Array.from({ length: 17 }, () => run(job => job.select(endless, 1), leaving.signal))
    const last = run(async () => {})
    await assert.rejects(last, { kind: 'busy' })
    leaving.abort()
    await Promise.all(jobs.map(job => assert.rejects(job, { name: 'AbortError' })))
    await assert.rejects(runnerWith({ 'sql.queries.max': 0 }).select('SELECT 1'), { kind: 'unavailable' })
  })

  test('a holder that fills the queue makes way for the query of another, and its own starts again', async () => {
    const { runner } = runnerWith()
    const leaving = new AbortController()
    let starts = 0
    const work = (job: Job) => {
      starts++
      return job.select(endless, 1)
    }
    const jobs = Array.from({ length: 17 }, () => runner.run(work, leaving.signal, 'alice'))
    const ended = Promise.all(jobs.map(job => assert.rejects(job, { name: 'AbortError' })))
    assert.equal(await runner.run(async () => starts, never, 'bob'), 1)
    leaving.abort()
    await ended
  })

  test('takes a newer version if a file is vacuumed during the copy, and copies large files in pieces', async () => {
    const versions = [await tableWith(1, 'old.parquet', 'SELECT 1 AS n')]
    versions.push(await tableWith(2, 'new.parquet', 'SELECT (hash(range) >> 1)::BIGINT AS n FROM range(700000)'))
    assert.ok(versions[1]!.files[0]!.objectBytes > 4 * MiB)
    await store.delete(['t/old.parquet'])
    const topic = { id: 't', name: 't', location: `${attachedPrefix}t`, configs: {} } as TopicRecord
    const query = { sql: 'SELECT sum(n) = (SELECT sum(hash(range) >> 1) FROM range(700000)) FROM t', sinceMs: null, limit: 1 }
    const { run } = runnerWith()
    const over = (tables: Table[]) =>
      run(job =>
        runQuery(job, query, {
          formatsOf: () => formatsOf({ configs: {} }, defaultConfig()),
          find: async () => topic,
          open: async () => async () => tables.shift()!,
        }),
      )
    assert.partialDeepStrictEqual(await over([...versions]), { rows: ['[true]'], tables: [{ version: 2, files: 1 }] })
    await assert.rejects(over([versions[0]!, versions[0]!]), /old\.parquet is gone/)
    const outside = { ...versions[1]!, files: [{ ...versions[1]!.files[0]!, key: '../t/new.parquet' }] }
    await assert.rejects(
      run(job => job.mount(outside)),
      /outside of the table/,
    )
  })

  test('uses the flush of its head start, and survives a wrong guess', async () => {
    const table = await tableWith(0, 'early.parquet', 'SELECT 7 AS n')
    const query = { sql: 'SELECT n FROM topics."t" JOIN wrong', sinceMs: null, limit: 1 }
    const likely = likelyTopics(query.sql).map(id => ({ id }) as TopicRecord)
    const opened: string[] = []
    const { rows } = await runnerWith().run(async job => {
      const open = headStart(job, likely, async ({ id }) => {
        opened.push(id)
        return id === 't' ? async () => table : assert.fail('no table')
      })
      const newest = await open(likely[0]!, job.signal)
      return await job.select(`SELECT n FROM ${await job.mount(await newest())}`, 1)
    })
    assert.deepEqual([opened, rows], [['t', 'wrong'], [[7]]])
  })

  test('deletes folders that killed processes have left, and no others', async () => {
    const { run, scratch } = runnerWith()
    const kept = [`bayou-sql-${Date.now() + 600_000}-abcdef`, 'other']
    for (const name of [...kept, 'bayou-sql-1000-abcdef']) mkdirSync(join(scratch, name, 'files'), { recursive: true })
    await run(async () => {})
    assert.deepEqual(readdirSync(scratch).sort(), kept)
  })

  test('is refused past the limits of its scan and its text', async () => {
    const [broker] = (await startCluster(1, { ...patient, '--sql-scan-bytes-max': '100' })).brokers
    const api = apiAt(urlOf(broker!))
    const topic = await newTopic(api)
    await produce(api, topic, ['a'])
    await refused(rowsOf(api, `FROM "${topic}"`), 422, 'SQL_SCAN_LIMIT', /sql\.scan\.bytes\.max \(100\).*"since".*Iceberg/)
    await refused(rowsOf(api, `SELECT 1${' '.repeat(100_000)}`), 400, 'INVALID_INPUT', /at most 100,000/)
  })

  // No query ends by itself, so no process waits, and a new one shows that a query has begun.
  test('ends when its client leaves and when its broker stops', { skip: noProc }, async () => {
    const scratch = tempFolder()
    const [broker] = (await startCluster(1, { ...patient, '--sql-scratch-dir': scratch })).brokers
    const api = apiAt(urlOf(broker!))
    const client = new AbortController()
    const left = assert.rejects(api.call('POST /sql', { sql: endless }, client.signal))
    await started(scratch)
    client.abort()
    await Promise.all([left, ended(scratch)])
    const metrics = async (): Promise<string> => await (await fetch(`${urlOf(broker!)}/metrics`)).text()
    await eventually('the metric', async () => (await metrics()).includes('bayou_sql_queries_total{outcome="cancelled"} 1'))
    const stopped = assert.rejects(rowsOf(api, endless))
    await started(scratch)
    await Promise.all([stopped, broker!.stop()])
    await ended(scratch)
  })

  test('ends when its broker is killed, and deletes its folder, also while it waits', { skip: noProc }, async t => {
    const scratch = tempFolder()
    const broker = await startTestBroker({ args: [...Object.entries(patient).flat(), '--sql-scratch-dir', scratch], readyMs: 150_000 })
    t.after(() => broker.kill().then(() => removeStore(broker.store)))
    const api = apiAt(broker.http)
    const query = assert.rejects(rowsOf(api, endless))
    await working(scratch)
    // This one gets the second slot, and its process then waits.
    await rowsOf(api, 'SELECT 1')
    assert.equal(processesIn(scratch).length, 2)
    await Promise.all([query, broker.kill()])
    await ended(scratch)
  })
})
