/** How much of a table a statement reads. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileColumn } from '../../src/sql/calls.ts'
import { checkpointKey, lastCheckpointKey } from '../../storage/delta/log-files.ts'
import { join } from '../../storage/parquet/format/footer.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { field, jobInProcess, struct, tableWith } from './in-process.ts'
import { flipped, sampleFile } from '../storage/parquet/flipped-bits.ts'
import { parquetOf } from './support.ts'

const [FILES, GROUPS, ROWS] = [4, 2, 5000]
const fields = [
  field('id', 'long'),
  field('timestamp', 'timestamp'),
  field('n', 'long'),
  field('text', 'string'),
  field('s', struct(field('a', 'long'), field('text', 'string'))),
]
const rowsFrom = (first: number, rows: number): string =>
  `SELECT range AS id, to_timestamp(range) AS timestamp, range % 7 AS n, md5(range::VARCHAR) AS text, {a: range, text: md5((-range)::VARCHAR)} AS s FROM range(${first}, ${first + rows})`
const adds = await Promise.all(
  Array.from({ length: FILES }, async (_, file) => {
    const groups = Array.from({ length: GROUPS }, (__, group) => parquetOf(rowsFrom((file * GROUPS + group) * ROWS, ROWS)))
    return { parquet: join(await Promise.all(groups), null), stats: `{"numRecords":${GROUPS * ROWS}}` }
  }),
)
const table = await tableWith(fields, adds)
const tableBytes = adds.reduce((sum, { parquet }) => sum + parquet.length, 0)

test('a statement reads the columns and row groups that it needs', async t => {
  const job = await jobInProcess(t)
  // A row group is an eighth of the table, a text column almost half, and the ends of all files a fiftieth.
  for (const [sql, first, shareMax] of [
    ['SELECT count(*) FROM {}', 40_000, 0],
    ['DESCRIBE FROM {}', 'id', 0],
    ['SELECT sum(n) FROM {}', 119_995, 0.04],
    ['SELECT max(s.a) FROM {}', 39_999, 0.08],
    ['FROM {} LIMIT 10', 0, 0.14],
    ['FROM {}', 0, 0.14],
    ['FROM {} WHERE n = 3 LIMIT 10', 3, 0.14],
    ['FROM {} JOIN (VALUES (3)) AS v(n) USING (n) LIMIT 1', 3, 0.14],
    ['SELECT min(id), max(text) FROM (FROM {} LIMIT 10)', 0, 0.14],
    ['FROM {} ORDER BY timestamp DESC LIMIT 10', 39_999, 0.16],
    ['FROM {} WHERE n = 0 ORDER BY s.a DESC', 39_998, 0.16],
    ['FROM {} WHERE id IN (22000, 22007)', 22_000, 0.16],
    ['FROM {} WHERE s.a BETWEEN 22000 AND 22001', 22_000, 0.16],
    ["FROM {} WHERE id = 7 OR timestamp::DATE > '2000-01-01'", 7, 0.16],
    ['SELECT count(text) FROM {} WHERE timestamp > now() - INTERVAL 1 DAY', 0, 0.03],
    ['WITH c AS MATERIALIZED (FROM {} WHERE id < 9) SELECT count(a.text) FROM c a JOIN c b USING (n)', 13, 0.16],
    [`FROM {} WHERE ${fileColumn} IN (1, 3) LIMIT 1`, 10_000, 0.14],
    ['PIVOT (SELECT n FROM {}) ON n', 5715, 0.04],
    ['SELECT "0" FROM (PIVOT (SELECT n FROM {}) ON n)', 5715, 1.01],
  ] as const) {
    const [view, before] = [await job.mount(table), job.scanBytes]
    const { rows } = await job.select(sql.replace('{}', view), 10)
    const share = (job.scanBytes - before) / tableBytes
    assert.equal(rows[0]![0], first, sql)
    assert.ok(share <= shareMax, `${sql}: ${share}`)
  }
})

test('a later statement fetches only what it lacks, also of the rows that the query covers', async t => {
  const job = await jobInProcess(t)
  const old = { parquet: await parquetOf("SELECT -1::BIGINT AS n, to_timestamp(0) AS timestamp, 'old' AS text") }
  const view = await job.mount(await tableWith(fields, [...adds, old]))
  const covered = async (sql: string) => {
    await job.selectJson(sql, 10)
    return (await job.select(`SELECT count(*), count(*) FILTER (text = 'old') FROM ${view}`, 1, 'covered')).rows[0]
  }
  assert.deepEqual(await covered(`FROM ${view} WHERE id = 7`), [ROWS + 1, 1])
  const bytes = job.scanBytes
  assert.deepEqual(await covered(`SELECT text FROM ${view} LIMIT 1`), [ROWS, 0])
  assert.equal(job.scanBytes, bytes)
  assert.deepEqual(await covered(`FROM ${view} ORDER BY id DESC LIMIT 1`), [ROWS + 1, 1])
  await assert.rejects(job.execute(`CREATE TABLE all_rows AS FROM ${view}`), /only a query can read/)
})

test('with many files, their statistics in the log save the footers', async t => {
  const job = await jobInProcess(t)
  const parquet = await parquetOf(rowsFrom(0, 1))
  const bounds = (id: number): string => JSON.stringify({ minValues: { s: { a: id } }, maxValues: { s: { a: id } } })
  const many = await tableWith(fields, [...Array.from({ length: 50 }, (_, id) => ({ parquet, stats: bounds(id) })), { parquet }])
  assert.deepEqual((await job.select(`SELECT id FROM ${await job.mount(many)} WHERE s.a = 0`, 10)).rows, [[0], [0]])
  assert.equal(job.readOf(many).files, 2)

  const { store, location, log } = many
  const commits = [await store.get(deltaCommitKey(location, 0))]
  const built = await log.checkpoints.run({ kind: 'build', log: { parts: [], commits }, removedSinceMs: 0 })
  await store.delete([deltaCommitKey(location, 0)])
  const filesRead = async (): Promise<number> => {
    const later = await jobInProcess(t)
    assert.equal((await later.select(`SELECT id FROM ${await later.mount(many)} WHERE s.a = 0`, 100)).rows[0]![0], 0)
    return later.readOf(many).files
  }
  assert.equal(await filesRead(), 51)
  await store.put(checkpointKey(location, 0), [built.parquet])
  await store.put(lastCheckpointKey(location), [Buffer.from(`{"version":0,"size":${built.actions}}`)])
  assert.equal(await filesRead(), 2)
})

test("thousands of Bayou's files are skipped without the log, and a scan of all is refused before it begins", async t => {
  const job = await jobInProcess(t, 100_000)
  const parquet = await parquetOf(rowsFrom(4400, 1))
  const own = Array.from({ length: 4500 }, (_, id) => {
    const bounds = { id, 'odd":[0]': 1, s: { a: id } }
    const stats = JSON.stringify({ numRecords: 1, minValues: bounds, maxValues: bounds, nullCount: { n: Number(id !== 4400) } })
    return { parquet, stats, path: `data/${String(id).padStart(22, 'a')}.parquet` }
  })
  const view = await job.mount(await tableWith(fields, [{ parquet }, ...own]))
  assert.deepEqual((await job.select(`SELECT count(*) FROM ${view}`, 1)).rows, [[4501]])
  for (const filter of ['s.a = 4400', 'id = 4400', 'n IS NOT NULL'])
    assert.deepEqual((await job.select(`SELECT id FROM ${view} WHERE ${filter}`, 10)).rows, [[4400], [4400]], filter)
  await assert.rejects(job.select(`SELECT sum(id) FROM ${view}`, 1), /needs at least \d{7} bytes/)
  assert.equal(job.progress, `it has read ${2 * parquet.length} bytes, from 2 of 4501 files`)
})

test('hundreds of files are read in batches, and a failure in one leaves the job whole', async t => {
  const job = await jobInProcess(t)
  const [small, large] = [await parquetOf(rowsFrom(1, 1)), await parquetOf(rowsFrom(0, 1000))]
  const files = Array.from({ length: 300 }, (_, at) => ({ parquet: at % 3 === 0 ? large : small }))
  const many = await tableWith(fields, files)
  const sql = `SELECT sum(id), count(DISTINCT text) FROM ${await job.mount(many)}`
  await many.store.delete([`${many.location}/200.parquet`])
  await assert.rejects(job.select(sql, 1), /200\.parquet is gone/)
  await many.store.put(`${many.location}/200.parquet`, [small])
  assert.deepEqual((await job.select(sql, 1)).rows, [[100 * 499_500 + 200, 1000]])

  const damaged = Buffer.from(small).fill(0xff, small.length - 300, small.length - 8)
  const other = await tableWith(fields, [{ parquet: damaged }, ...files])
  const view = await job.mount(other)
  await assert.rejects(job.select(`SELECT sum(id) FROM ${view}`, 1), /data file 0\.parquet cannot be read/)
  // The next batch was under way, and has ended.
  assert.equal(job.readOf(other).files, 256)
})

test('the scan limit refuses before the chunks are read, and names the largest columns', async t => {
  const job = await jobInProcess(t, tableBytes / 4)
  const view = await job.mount(table)
  await assert.rejects(job.select(`SELECT max(text), max(n) FROM ${view}`, 1), {
    kind: 'scan',
    hint: /^Name fewer columns \("text" has \d+ bytes, "n" has/,
  })
  assert.ok(job.scanBytes < tableBytes / 30)
  assert.deepEqual((await job.select(`SELECT max(n) FROM ${view}`, 1)).rows, [[6]])
})

test('a damaged file is refused by its name', async t => {
  const job = await jobInProcess(t)
  const parquet = await parquetOf(rowsFrom(0, 1))
  for (const damaged of [
    Buffer.from('PAR1'),
    parquet.subarray(0, -1),
    Buffer.from(parquet).fill(0xff, parquet.length - 300, parquet.length - 8),
  ]) {
    const view = await job.mount(await tableWith(fields, [{ parquet: damaged }]))
    await assert.rejects(job.select(`FROM ${view}`, 1), { kind: 'unsupported', message: /data file 0\.parquet cannot be read/ })
  }
})

test('a footer with a wrong checksum is refused', async t => {
  const job = await jobInProcess(t)
  const { file } = await sampleFile()
  const countIn = async (parquet: Uint8Array) =>
    job.select(`SELECT count(id) FROM ${await job.mount(await tableWith(fields, [{ parquet: Buffer.from(parquet) }]))}`, 1)
  assert.ok(Number((await countIn(file)).rows[0]![0]) > 0)
  await assert.rejects(
    countIn(flipped(file, Buffer.from(file).lastIndexOf('\x18\x02id') + 2, 1)),
    /0\.parquet cannot be read: .*wrong checksum/,
  )
})

test('positions stay those of the file when row groups are skipped', async t => {
  const job = await jobInProcess(t)
  const deleting = await job.mount(await tableWith(fields, [adds[0]!, { ...adds[1]!, deleted: [0, ROWS + 1] }]))
  const counted = `SELECT list(id ORDER BY id) FROM ${deleting} WHERE id BETWEEN 15000 AND 15002 UNION ALL SELECT [count(*)] FROM ${deleting}`
  assert.deepEqual((await job.select(counted, 2)).rows, [[[15_000, 15_002]], [[19_998]]])
})
