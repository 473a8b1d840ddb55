/** The process that waits for the next query: which users may reuse it, what is left in it, and when it ends. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { realEnv } from '../../src/runtime/real-env.ts'
import type { Job } from '../../src/sql/job.ts'
import { READY_MS } from '../../src/sql/process-pool.ts'
import type { Clock } from '../../storage/env.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { eventually } from '../support/broker.ts'
import { ended, never, noProc, processesIn, runnerWith, started } from './processes.ts'
import { tempFolder } from './support.ts'

/** A process has its own folder, so the folder of a job tells its process. The memory limit is so high that none is too large to stay. */
function keeping(t: TestContext, settings: Parameters<typeof runnerWith>[0] = {}, clock: Clock = realEnv.clock) {
  const lifetime = new Scope(clock)
  t.after(() => lifetime.close())
  const parts = runnerWith({ 'sql.memory.bytes': 2 ** 31, ...settings }, lifetime, clock)
  const folderOf = (holder = ''): Promise<string> =>
    parts.runner.run(job => job.select('SELECT 1', 1).then(() => job.folder), never, holder)
  return { ...parts, lifetime, folderOf }
}

describe('a process that is kept ready', { skip: noProc }, () => {
  test('has nothing of the job before, and the same locks and limits', async t => {
    const { run, select, scratch, lifetime } = keeping(t)
    const secret = join(scratch, 'secret.txt')
    assert.deepEqual(readdirSync(scratch), [])
    const before = await run(async job => {
      await job.execute(`CREATE TABLE a AS SELECT 1; CREATE TEMP TABLE b AS SELECT 2; SET VARIABLE c = 3; COPY a TO 'a.csv';
        SET disabled_optimizers = 'top_n'`)
      return job
    })
    await eventually('an empty folder', () => readdirSync(before.folder).length === 0)
    await assert.rejects(select('SELECT wrong'), { kind: 'invalid' })
    writeFileSync(secret, 'secret')
    const sentMs = Date.now()
    await run(async job => {
      assert.equal(job.folder, before.folder)
      await assert.rejects(before.execute('CREATE TABLE late AS SELECT 1'), { name: 'AbortError' })
      const left = `SELECT (SELECT count(*) FROM duckdb_tables()), getvariable('c'), current_setting('disabled_optimizers'),
        epoch_ms(now()) >= ${sentMs}`
      assert.deepEqual((await job.select(left, 1)).rows, [[0, null, 'late_materialization', true]])
      await assert.rejects(job.select("FROM read_text('../secret.txt')", 1), /Permission Error/)
      await assert.rejects(job.execute("SET memory_limit = '1TB'"), /configuration has been locked/)
    })
    await lifetime.close()
    assert.deepEqual([processesIn(scratch), readdirSync(scratch)], [[], ['secret.txt']])
  })

  test('ends at the limit of memory as a new one does', async t => {
    const { select, scratch } = keeping(t, { 'sql.memory.bytes': 256 * 2 ** 20 })
    await select('SELECT 1')
    await assert.rejects(select("SELECT repeat(repeat('x', 1000), 400000)"), { kind: 'memory' })
    await ended(scratch)
  })

  test('serves one holder, and makes way for a new one while holders take turns', async t => {
    const { folderOf, scratch } = keeping(t)
    const alice = await folderOf('alice')
    const bob = await folderOf('bob')
    const unused = await eventually('a new process', () =>
      readdirSync(scratch)
        .map(name => join(scratch, name))
        .find(folder => folder !== bob),
    )
    assert.equal(new Set([alice, bob, unused]).size, 3)
    assert.deepEqual([await folderOf('bob'), await folderOf('bob'), readdirSync(scratch).length], [unused, unused, 1])
  })

  test('fails no query if it dies or loses its folder, and ends when it has waited too long', async t => {
    let expire = (): void => {}
    const schedule: Clock['schedule'] = (ms, task) => {
      if (ms === READY_MS) expire = task
      return realEnv.clock.schedule(ms, task)
    }
    const { folderOf, scratch } = keeping(t, {}, { ...realEnv.clock, schedule })
    const killed = await folderOf()
    process.kill(Number(await started(scratch)), 'SIGKILL')
    const homeless = await folderOf()
    rmSync(homeless, { recursive: true })
    assert.equal(new Set([killed, homeless, await folderOf()]).size, 3)
    expire()
    await ended(scratch)
  })

  test('is not used again while a call of its job is open', async t => {
    const { run, scratch } = keeping(t)
    await run(async (job: Job) => void job.select('SELECT 1', 1).catch(() => {}))
    assert.deepEqual([processesIn(scratch), readdirSync(scratch)], [[], []])
  })

  test('does not keep its program alive, and ends with it', async () => {
    const scratch = tempFolder()
    const from = (path: string): string => JSON.stringify(import.meta.resolve(`../../${path}.ts`))
    const program = `
      const { defaultConfig } = await import(${from('src/config/settings')})
      const { realEnv: env } = await import(${from('src/runtime/real-env')})
      const { SqlRunner } = await import(${from('src/sql/runner')})
      const { Scope } = await import(${from('storage/tasks/scope')})
      const config = defaultConfig({ 'sql.timeout.ms': 150000, 'sql.scratch.dir': ${JSON.stringify(scratch)} })
      const runner = new SqlRunner({ config, env, log: console, metrics: { sql: { ended() {}, ran() {} } } }, new Scope(env.clock))
      for (const n of [1, 2]) console.log((await runner.run(job => job.select('SELECT ' + n, 1), new AbortController().signal)).rows.join())`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { timeout: 200_000 })
    assert.equal(stdout, '1\n2\n')
    await ended(scratch)
  })
})
