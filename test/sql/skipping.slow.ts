/**
 * Generated statements over a table whose files and row groups are skipped answer as they do over a plain table with the same rows. SEEDS=20
 * runs more of them.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { typeText } from '../../src/sql/sql-text.ts'
import { join } from '../../storage/parquet/format/footer.ts'
import { seededRandom } from '../support/env.ts'
import { field, jobInProcess, struct, tableWith } from './in-process.ts'
import type { Add } from './in-process.ts'
import { connection, parquetOf } from './support.ts'
import { seedRange } from '../support/seeds.ts'

const STATEMENTS = 120
const long = 'a-long-prefix-'
const times = [
  '1969-12-31 23:59:59.9995',
  '2026-01-01 00:00:00',
  '2026-01-01 00:00:00.000999',
  '2026-01-01 23:59:59.999999',
  '2026-01-02 00:00:00',
  '2026-01-02 00:00:00.0015',
  '2026-03-01 12:00:00',
  'infinity',
]
/** `values` ascend. `old` is the type in some of the files. */
const columns = [
  {
    name: 'n',
    type: 'long',
    old: 'INTEGER',
    values: ['-9223372036854775808', '-2', '0', '1', '7', '2147483647', '9007199254740992', '9007199254740993', '9007199254740995'],
  },
  {
    name: 'f',
    type: 'double',
    old: 'FLOAT',
    values: ['-inf', '-1.1', '-0.0', '0.0', '1e-30', '0.1', '1.1', '1.100000023841858', 'inf', 'nan'],
  },
  {
    name: 'd',
    type: 'decimal(30,2)',
    old: 'DECIMAL(9,1)',
    values: ['-99999999999999999999.99', '-1.5', '0', '0.07', '1.1', '1.15', '99999999999999999999.98', '99999999999999999999.99'],
  },
  {
    name: 't',
    type: 'string',
    values: ['', 'A', 'a', long, `${long}a`, `${long}z`, `${long}é`, `${long}😀`, 'z'.repeat(300), '\ufffd', '😀'],
  },
  { name: 'b', type: 'binary', values: ['', '\\x00', 'a', 'a\\x5Cx00', '\\x80', '\\xFF', '\\xFF\\xFF'] },
  { name: 'timestamp', type: 'timestamp', values: times },
  { name: 'local', type: 'timestamp_ntz', old: 'DATE', values: times },
  { name: 'day', type: 'date', values: ['1500-01-01', '1969-12-31', '2026-01-01', '2026-01-02', '2026-03-01'] },
  { name: 'ok', type: 'boolean', values: ['false', 'true'] },
  { name: 's.a', type: 'integer', old: 'SMALLINT', values: ['-1', '0', '1', '2', '3', '70000'] },
  { name: 's.t', type: 'string', values: ['a', 'b', 'c', 'd'] },
].map(column => ({ ...column, sqlType: typeText(field('', column.type).type) }))
const partition = { name: 'p', type: 'integer', sqlType: 'INTEGER', values: ['-1', '2', '10'] }
const flat = columns.filter(({ name }) => !name.includes('.'))

for (const seed of seedRange(2)) {
  test(`seed ${seed}`, async t => {
    const random = seededRandom(seed)
    const below = (count: number): number => Math.floor(random() * count)
    const pick = <T>(items: readonly T[]): T => items[below(items.length)]!
    // Even seeds have column mapping, and so many files that the statistics in the log are used.
    const [stored, fileCount] = seed % 2 === 0 ? [(name: string) => `col-${name}`, 36] : [(name: string) => name, 12]
    const mapped = (name: string, type) => field(name, type, stored(name))
    const fields = [
      mapped('id', 'long'),
      ...flat.map(({ name, type }) => mapped(name, type)),
      mapped('s', struct(mapped('a', 'integer'), mapped('t', 'string'))),
      mapped('p', 'integer'),
    ]
    const job = await jobInProcess(t)
    await job.execute(`CREATE TABLE plain (${fields.map(({ name, type }) => `"${name}" ${typeText(type)}`).join()})`)

    const adds: Add[] = []
    for (let file = 0, id = 0; file < fileCount; file++) {
      const isOld = random() < 0.3
      const present = columns.filter(({ name }) => name === 's.t' || random() < 0.9)
      const centers = present.map(({ values }) => below(values.length))
      const firstId = id
      const groups = Array.from({ length: 1 + below(3) }, () => {
        const nulls = present.map(() => pick([0, 0, 0, 0.3, 1]))
        const rows = Array.from({ length: 1 + below(4) }, () => {
          const texts = present.map(({ values }, at) =>
            random() < nulls[at]! ? 'NULL' : `'${values[centers[at]! + below(2)] ?? values[0]}'`,
          )
          return `(${id++}, ${random() < 0.9}, ${texts.join()})`
        })
        return (nameOf: (name: string) => string): string => {
          const cast = present.map(({ name, sqlType, old }, at) => ({ name, sql: `TRY_CAST(c${at} AS ${(isOld && old) || sqlType})` }))
          const inner = cast.filter(({ name }) => name.includes('.')).map(({ name, sql }) => `"${nameOf(name.slice(2))}": ${sql}`)
          const outer = cast.filter(({ name }) => !name.includes('.')).map(({ name, sql }) => `${sql} AS "${nameOf(name)}"`)
          return `SELECT id::BIGINT AS "${nameOf('id')}", ${outer.join()}, CASE WHEN has THEN {${inner.join()}} END AS "${nameOf('s')}"
            FROM (VALUES ${rows.join()}) AS v(id, has, ${present.map((_, at) => `c${at}`).join()})`
        }
      })
      const all = groups.map(group => group(name => name)).join(' UNION ALL ')
      const p = pick([...partition.values, null])
      const deleted = random() < 0.2 ? [...new Set([0, below(id - firstId)])] : undefined
      await job.execute(
        `INSERT INTO plain BY NAME SELECT *, ${p} AS p FROM (${all}) WHERE NOT list_contains([${deleted?.join() ?? ''}], id - ${firstId})`,
      )
      const parquet = join(await Promise.all(groups.map(group => parquetOf(group(stored)))), null)
      const stats =
        random() < 0.1 ? pick([undefined, '{', '{"minValues":7}']) : await lossyStats(all, present, stored, pick(['', '\ufffd']))
      adds.push({ parquet, partitionValues: { [stored('p')]: p }, stats, deleted })
    }
    const table = await tableWith(fields, adds, ['p'])
    const view = await job.mount(table)

    const ids = { name: 'id', type: 'long', sqlType: 'BIGINT', values: ['0', '9', '20', '55', '140'] }
    const atom = (): string => {
      const { name, type, sqlType, values } = pick([...columns, partition, ids])
      const value = (): string => `'${pick(values)}'::${sqlType}`
      const operator = pick(['=', '=', '<>', '<', '<=', '>', '>='])
      return pick([
        `${name} ${operator} ${value()}`,
        `${name} ${operator} ${value()}`,
        `${value()} ${operator} ${name}`,
        `${pick([name, name, 's'])} IS ${pick(['', 'NOT'])} NULL`,
        `${name} IS ${pick(['', 'NOT'])} DISTINCT FROM ${value()}`,
        `${name} ${pick(['', 'NOT'])} IN (${value()}, ${value()}, ${pick([value(), 'NULL'])})`,
        `${name} ${pick(['', 'NOT'])} BETWEEN ${value()} AND ${value()}`,
        type === 'string'
          ? pick([`${name} LIKE '${Array.from(pick(values)).slice(0, 15).join('')}%'`, `${name} COLLATE NOCASE = 'A'`])
          : type.startsWith('timestamp')
            ? `${name}::DATE ${operator} DATE '${pick(values).slice(0, 10)}'`
            : type === 'boolean'
              ? name
              : `TRY_CAST(${name} AS ${pick(['TINYINT', 'DOUBLE', 'VARCHAR'])}) ${pick(['IS NULL', `${operator} '1'`])}`,
      ])
    }
    const filter = (depth = 2): string =>
      depth === 0 || random() < 0.5
        ? atom()
        : `${pick(['', '', '', 'NOT '])}(${filter(depth - 1)} ${pick(['AND', 'OR'])} ${filter(depth - 1)})`
    const order = (): string =>
      `${pick(['id', 'n', 'timestamp', 'local', 'day', 's.a', 'p', 'f'])} ${pick(['DESC', 'DESC', 'ASC', 'DESC NULLS FIRST'])}, id`
    const column = (): string => pick([...columns, partition, { name: 's' }]).name
    const statements = [
      () => `SELECT id, ${column()} FROM {} WHERE ${filter()} ORDER BY hash(id)`,
      () => `SELECT count(*), sum(id), count(${column()}) FROM {} WHERE ${filter()}`,
      () => `SELECT count(*) FROM {} WHERE ${filter(0)}`,
      () =>
        `SELECT id, ${column()} FROM {} WHERE ${pick(['true', filter(1)])} ORDER BY ${order()} LIMIT ${1 + below(8)} OFFSET ${below(3)}`,
      () =>
        `SELECT sum(id) FROM (FROM {} WHERE ${pick(['true', 'true', filter(0)])} ORDER BY ${order()} LIMIT ${1 + below(8)}) WHERE ${filter(0)}`,
      () => `SELECT 1 FROM {} WHERE ${filter()} LIMIT ${below(30)} OFFSET ${below(3)}`,
      () =>
        `SELECT 1 FROM {} ${pick(['', 'LEFT', 'RIGHT', 'FULL', 'SEMI', 'ANTI'])} JOIN (SELECT 2 * range AS id FROM range(60)) USING (id) WHERE ${pick(['true', 'id > 4'])} LIMIT ${below(90)}`,
      () =>
        `SELECT count(*), sum(a.id), sum(b.id) FROM (FROM {} WHERE ${filter(1)}) a ${pick(['', 'LEFT', 'FULL'])} JOIN (FROM {} WHERE ${filter(1)}) b USING (${pick(flat).name})`,
      () =>
        `WITH c AS ${pick(['', 'MATERIALIZED'])} (FROM {} WHERE ${filter(0)}) SELECT sum(id), (SELECT sum(id) FROM c WHERE ${filter(0)}) FROM c WHERE ${filter(0)}`,
      () => `SELECT sum(id) FROM {} a WHERE ${filter(0)} AND ${pick(['', 'NOT'])} EXISTS (FROM {} WHERE id = a.id + 1 AND ${filter(0)})`,
      () => `SELECT sum(place) FROM (SELECT *, row_number() OVER (ORDER BY id) AS place FROM {}) WHERE ${filter(0)}`,
      () => `FROM (PIVOT (SELECT id, ok, s.t AS k FROM {} WHERE ${filter(0)}) ON k USING sum(id) GROUP BY ok) WHERE ok`,
    ]
    // With its optimizers, DuckDB would skip by the statistics of the plain table.
    const unskipped = '(SELECT unnest(row) FROM (SELECT unnest(list(plain)) AS row FROM plain))'
    await job.execute(`CREATE VIEW unskipped AS FROM ${unskipped}`)
    for (let count = 0; count < STATEMENTS; count++) {
      const sql = pick(statements)()
      const limit = pick([1000, 1000, 5])
      const [actual, expected] = [
        await job.select(sql.replaceAll('{}', view), limit),
        await job.select(sql.replaceAll('{}', 'unskipped'), limit),
      ]
      assert.deepEqual(actual, expected, sql)
    }
    assert.deepEqual((await job.select(`SELECT count(*) FROM ${view}`, 1)).rows, (await job.select('SELECT count(*) FROM plain', 1)).rows)
  })
}

/** As writers leave them: texts cut, times in milliseconds, numbers as doubles, and NaN left out. */
async function lossyStats(rows: string, present: typeof columns, stored: (name: string) => string, cutMark: string): Promise<string> {
  const stats = { numRecords: 0, minValues: {}, maxValues: {}, nullCount: {} }
  const lossy = ({ name, type }, bound: string): string => {
    const value = `${bound}(${name})`
    if (type === 'double') return `(${value} FILTER (NOT isnan(${name})))::VARCHAR::DOUBLE`
    if (type === 'string') return `left(${value}, 14) || if(length(${value}) > 14, '${bound === 'max' ? cutMark : ''}', '')`
    if (type.startsWith('timestamp')) return `strftime(${value}::TIMESTAMP, '%Y-%m-%dT%H:%M:%S.%g${type === 'timestamp' ? 'Z' : ''}')`
    return type === 'date' ? `${value}::VARCHAR` : type === 'boolean' ? value : type === 'binary' ? 'NULL' : `${value}::DOUBLE`
  }
  const described = [{ name: 'id', type: 'long' }, ...present]
  const parts = described.map(column => `${lossy(column, 'min')}, ${lossy(column, 'max')}, (count(*) - count(${column.name}))::INTEGER`)
  const values = (await connection.runAndReadAll(`SELECT count(*)::INTEGER, ${parts.join()} FROM (${rows})`)).getRows()[0]!
  stats.numRecords = values.shift()
  for (const { name } of described) {
    const path = name.split('.').map(stored)
    for (const kind of ['minValues', 'maxValues', 'nullCount'])
      path.slice(0, -1).reduce((parent, key) => (parent[key] ??= {}), stats[kind])[path.at(-1)] = values.shift()
  }
  return JSON.stringify(stats)
}
