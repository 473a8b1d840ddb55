/**
 * Messy JSON and varied statements, against a reading of the same messages in JavaScript: each answer is equal, or refused. SQL_SEEDS has
 * the seeds, with commas, and SQL_STATEMENTS the number of statements for each. And a healthy topic is never refused.
 */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiError } from '../../src/contract/api-error.ts'
import { apiAt, startCluster, urlOf } from '../admin/support.ts'
import { fc } from '../support/fast-check.ts'
import { patient, rowsOf } from './support.ts'

const cluster = await startCluster(1, patient)
const api = apiAt(urlOf(cluster.brokers[0]!))

const send = (topic: string, values: readonly (string | null)[]) =>
  api.call('POST /topics/:topic/records', { topic, records: values.map(value => ({ key: randomUUID(), value })) })

const quoted = ['3', '7', '2.5', '-1']
/** Kinds of values, as JSON. */
const kinds = {
  whole: fc.integer({ min: -3, max: 9 }).map(String),
  fraction: fc.constantFrom('2.5', '0.125', '7.0', '4e0'),
  quoted: fc.constantFrom(...quoted.map(text => `"${text}"`)),
  long: fc.constantFrom('9007199254740993', '0.12345678901234567890123', '123456789012345678901234'),
  word: fc.constantFrom('"n/a"', '"Köln"', '""'),
  figure: fc.constantFrom('"$4,000"', '"A-7"'),
  flag: fc.constantFrom('true', 'false'),
  nested: fc.constantFrom('{"a":1}', '[1,2]', '{}', '[]'),
  none: fc.constant('null'),
  zoned: fc.constantFrom('"2026-03-01T10:00:00Z"', '"2026-03-01T14:00:00Z"'),
  local: fc.constantFrom('"2026-03-01 10:30:00"', '"2026-03-01 13:30:00"'),
}
const numbers = ['whole', 'fraction', 'quoted', 'long', 'word', 'word', 'figure', 'flag', 'nested', 'none'] as const
const times = ['zoned', 'local', 'word', 'none'] as const

/** A relation over the topic `%`, and the expression that has the field's values in it. */
type Source = readonly [from: string, value: string]

const topLevel = (name: string): Source[] => [
  ['%', name],
  ['% AS r /* it\'s "r" */', `r.${name}`],
  [`(SELECT ${name} AS x FROM %)`, 'x'],
  [`(SELECT ${name} FROM %) AS s(x)`, 'x'],
  [`(SELECT * RENAME (${name} AS x) FROM %)`, 'x'],
  ['(WITH c AS MATERIALIZED (FROM %) FROM c)', name],
  ['(SELECT r FROM % AS r) AS s', `s.r.${name}`],
  ['(FROM % WHERE partition = 0 AND "offset" < 9 UNION ALL FROM % WHERE "offset" >= 9)', name],
  ['% JOIN range(1) AS one(n) ON partition = n', name],
]

/** A message has a field under at most one of its paths. A path with `[]` has two values. */
const fields: Record<string, { paths: string[][]; kinds: readonly (keyof typeof kinds)[]; sources: Source[] }> = {
  amount: {
    paths: [['amount']],
    kinds: numbers,
    sources: [
      ...topLevel('amount'),
      ["(SELECT COLUMNS('^amount$') FROM %) AS s(x)", 'x'],
      ['(SELECT DISTINCT "offset", amount FROM %)', 'amount'],
    ],
  },
  userId: { paths: [['userId'], ['userid'], ['UserID']], kinds: numbers, sources: topLevel('userId') },
  order: { paths: [['Order ID'], ['Order_ID']], kinds: numbers, sources: topLevel('Order_ID') },
  quote: { paths: [["it's-odd"]], kinds: numbers, sources: topLevel(`"it's-odd"`) },
  size: {
    paths: [['req', 'size']],
    kinds: numbers,
    sources: [
      ['%', 'req.size'],
      ['%', "req['size']"],
      ['%', "struct_extract(req, 'size')"],
      ['(SELECT req.* FROM %)', 'size'],
      ['(SELECT unnest(req) FROM %)', 'size'],
      ['(SELECT req AS other FROM %)', 'other.size'],
    ],
  },
  price: {
    paths: [['items', '[]', 'unit-price']],
    kinds: numbers,
    sources: [
      ['%, unnest(items) AS u(item)', 'item."unit-price"'],
      ["%, unnest(items) AS u(item) -- today's lines\n", `struct_extract(item, 'unit-price')`],
      ['(SELECT unnest([one."unit-price" FOR one IN items]) AS x FROM %)', 'x'],
      ['(SELECT unnest(items, max_depth := 2) FROM %)', '"unit-price"'],
    ],
  },
  offset: {
    paths: [['offset']],
    kinds: numbers,
    sources: [
      ['%', 'value_offset'],
      ['%', '"offset"'],
    ],
  },
  seen: { paths: [['seen']], kinds: times, sources: topLevel('seen').slice(0, 7) },
}

/** In each file, a field has a usual kind and path, and some others. */
const file = fc
  .tuple(
    ...Object.values(fields).map(({ paths, kinds: all }) =>
      fc.tuple(fc.constantFrom(all[0], all[0], ...all), fc.subarray([...all], { maxLength: 1 }), fc.constantFrom(paths[0]!, ...paths)),
    ),
  )
  .chain(habits => {
    const members = habits.map(([usual, rare, path]) => {
      const value = fc.oneof({ arbitrary: kinds[usual], weight: 6 }, ...rare.map(kind => ({ arbitrary: kinds[kind], weight: 1 })))
      const textOf = ([name, ...rest]: string[], values: string[]): string =>
        name === undefined
          ? values[0]
          : name === '[]'
            ? `[${values.map(one => textOf(rest, [one])).join()}]`
            : `{"${name}":${textOf(rest, values)}}`
      return fc.option(fc.tuple(value, value).map(values => textOf(path, values).slice(1, -1)))
    })
    const message = fc.tuple(...members).map(some => `{${some.filter(member => member !== null).join()}}`)
    return fc.array(fc.oneof({ arbitrary: message, weight: 20 }, fc.constantFrom(null, '{"amount":')), { minLength: 5, maxLength: 12 })
  })

/** Returns the values of a field, with null for a row without one. */
function valuesOf(messages: readonly (string | null)[], paths: string[][]): unknown[] {
  const at = (value, [step, ...rest]: string[]): unknown[] =>
    step === undefined ? [value ?? null] : step === '[]' ? (value ?? []).flatMap(one => at(one, rest)) : at(value?.[step], rest)
  return messages.flatMap(text => {
    const all = paths.map(path => at(text?.endsWith('}') === true ? JSON.parse(text) : null, path))
    return all.find(values => values.some(value => value !== null)) ?? all[0]
  })
}

const numberOf = (value: unknown): number =>
  typeof value === 'number' || (typeof value === 'string' && /^-?\d/.test(value)) ? Number(value) : Number.NaN
const timeOf = (value: unknown): number => Date.parse(String(value).replace(/ (.*)/, 'T$1Z'))
const reduced = (values: number[], reduce: (a: number, b: number) => number) => (values.length === 0 ? null : values.reduce(reduce))
const sum = (values: number[]) => reduced(values, (a, b) => a + b)

/** A number is the same in quotes, and a struct has NULL for the members that an object lacks. A column takes `[]` and `{}` for each other. */
function canonical(value: unknown): string {
  if (typeof value === 'string' && /^[{[]|^(true|false)$/.test(value)) return canonical(JSON.parse(value))
  if (Array.isArray(value) && value.length > 0) return `[${value.map(canonical).join()}]`
  if (typeof value === 'object' && value !== null) return `{${value.a == null ? '' : canonical(value.a)}}`
  return Number.isNaN(numberOf(value)) ? String(value) : numberOf(value).toPrecision(12)
}

/**
 * As in DuckDB's `read_json`, a column of text has `4` and `4e0` as two groups, and a number that messages have in quotes may be a group
 * beside the plain one.
 */
function withJoinedTexts(counts: unknown[][]): unknown[][] {
  return [...Map.groupBy(counts, ([value]) => canonical(value))].flatMap(([key, same]) => {
    const others = same.filter(([value]) => typeof value !== 'string' && key !== '{}').length
    const isOne = others === 0 || (others === 1 && quoted.some(text => canonical(text) === key))
    return isOne ? [[same[0][0], sum(same.map(([, count]) => Number(count)))]] : same
  })
}

const sorted = (rows: unknown[][]) => rows.map(row => row.map(canonical).join(' ')).sort()

/** Statements over `#` and `@`, which stand for the two parts of a source, with their right rows. NaN is in those that have none. */
function questionsOf(all: unknown[], isTime: boolean): [sql: string, right: unknown[][]][] {
  const values = all.filter(value => value !== null)
  const one = (items: string, ...right: unknown[]): [string, unknown[][]] => [`SELECT ${items}`, [right]]
  // A comparison with a number fails at a text with digits.
  const hasFigures = values.some(value => typeof value === 'string' && /^[$A]/.test(value))
  const compared = (right: unknown) => (hasFigures ? Number.NaN : right)
  const where = (condition: string, holds: (value: unknown) => boolean) =>
    one(`count(*) FROM # WHERE ${condition}`, values.filter(holds).length)
  const whereNumber = (condition: string, holds: (value: number) => boolean) =>
    one(`count(*) FROM # WHERE ${condition}`, compared(values.map(numberOf).filter(holds).length))
  const ofAll = [
    one('count(@) FROM #', values.length),
    one('count(*) FROM # WHERE @ IS NULL', all.length - values.length),
    where("@ = 'n/a'", value => value === 'n/a'),
    where("@ NOT IN ('n/a', 'Köln')", value => value !== 'n/a' && value !== 'Köln'),
    where("@::VARCHAR LIKE 'K%'", value => value === 'Köln'),
    one(
      '(100 - null_percentage > 0)::INT, (null_percentage > 0)::INT FROM (SUMMARIZE SELECT @ FROM #)',
      Number(values.length > 0),
      Number(values.length < all.length),
    ),
  ]
  if (isTime)
    return [...ofAll, where(`TRY_CAST(@ AS TIMESTAMPTZ) < '2026-03-01 12:00:00Z'`, value => timeOf(value) < Date.UTC(2026, 2, 1, 12))]
  const [figures, noWords] = [values.map(numberOf), values.filter(value => value !== 'n/a').map(numberOf)]
  const large = figures.filter(value => value > 2)
  const castable = figures.filter(value => !Number.isNaN(value))
  const isAllFlags = values.every(value => typeof value === 'boolean')
  return [
    ...ofAll,
    ['SELECT @ FROM #', all.map(value => [value])],
    ['SELECT @, count(*) FROM # GROUP BY ALL ORDER BY 1', Array.from(Map.groupBy(all, canonical).values(), same => [same[0], same.length])],
    ['SELECT @ FROM # WHERE @ > 2 ORDER BY @', large.map(value => [compared(value)])],
    one("count(@ ->> 'a') FROM #", values.filter(value => value.a === 1).length),
    ...(isAllFlags
      ? []
      : [
          whereNumber('@ > 2', value => value > 2),
          whereNumber('@ BETWEEN 2.5 AND 7', value => value >= 2.5 && value <= 7),
          whereNumber('@ IN (3, 7)', value => value === 3 || value === 7),
          whereNumber('@ <> 7', value => value !== 7),
          whereNumber('@ = 2', value => value === 2),
          whereNumber('@ < (SELECT 3)', value => value < 3),
          one('count(@), count(*) FILTER (@ > 2) FROM #', values.length, compared(large.length)),
          one('sum(@) FROM #', sum(figures)),
          one('sum(@ * 2) FROM # WHERE @ > 2', compared(sum(large.map(value => 2 * value)))),
          one('sum(CASE WHEN @ > 2 THEN @ ELSE 0 END) FROM #', compared(sum([0, ...large]))),
          one("avg(@) FROM # WHERE @ <> 'n/a'", noWords.length === 0 ? null : sum(noWords) / noWords.length),
          one("sum(nullif(@, 'n/a')) FROM #", sum(noWords)),
          one('max(@) FROM # WHERE @ > 2', compared(reduced(large, (a, b) => Math.max(a, b)))),
          // SQL casts true to 1, and the same in a column of text to NULL.
          one(`sum(TRY_CAST(nullif(nullif(@::VARCHAR, 'true'), 'false') AS DOUBLE)) FROM #`, sum(castable)),
          ...(values.some(value => typeof value === 'boolean') ? [] : [one('sum(TRY_CAST(@ AS DOUBLE)) FROM #', sum(castable))]),
        ]),
  ]
}

const formats = [
  { 'bayou.value.format': 'bytes' },
  {},
  { 'bayou.value.columns.max': '5' },
  { 'bayou.table.retype.bytes.max': '0' },
  { 'bayou.value.format': 'json' },
]

test('each answer about messy JSON is right or refused', async t => {
  const [wrong, counts] = [[] as string[], { right: 0, INCOMPLETE: 0, ambiguous: 0, INVALID_SQL: 0, rightlyRefused: 0 }]
  for (const seed of (process.env['SQL_SEEDS'] ?? '1,2,5,9').split(',').map(Number)) {
    const [topic, files] = [`messy_${seed}`, await fc.sample(file, { seed, numRuns: 3, plugins: [fc.unbiased()] })]
    const configs = formats[seed % formats.length]
    await api.call('POST /topics', { name: topic, partitions: 1, configs })
    for (const values of files) await send(topic, values).then(() => rowsOf(api, `SELECT count(*) FROM ${topic}`))
    const all = Object.values(fields).flatMap(({ paths, kinds: own, sources }) =>
      questionsOf(valuesOf(files.flat(), paths), own === times).flatMap(([sql, right]) =>
        sources.map(([from, value]) => {
          // Other statements would have two meanings of `offset`.
          const table = value.includes('offset')
            ? from
            : from
                .replaceAll('"offset"', 'record."offset"')
                .replaceAll(/FROM %(?= WHERE|\)$)/g, found => (from.includes('offset') ? 'FROM % AS record' : found))
          return { sql: sql.replaceAll('@', () => value).replace('#', () => table.replaceAll('%', topic)), right }
        }),
      ),
    )
    const numRuns = Number(process.env['SQL_STATEMENTS'] ?? 25)
    for (const { sql, right } of await fc.sample(fc.constantFrom(...all), { seed, numRuns, plugins: [fc.unbiased()] })) {
      const compare = async (statement: string): Promise<void> => {
        const rows = await rowsOf(api, statement)
        const found = statement.includes('GROUP BY ALL') ? withJoinedTexts(rows) : rows
        if (!isDeepStrictEqual(sorted(found), sorted(right)))
          wrong.push(`${JSON.stringify(configs)} ${statement} is ${sorted(found).join(', ')}, not ${sorted(right).join(', ')}`)
      }
      try {
        await compare(sql)
        counts.right++
      } catch (error) {
        if (!(error instanceof ApiError) || !Object.hasOwn(counts, error.code)) throw new Error(sql, { cause: error })
        const isAmbiguous = error.message.includes('is ambiguous')
        const kind = isAmbiguous ? 'ambiguous' : right.flat().some(value => Number.isNaN(value)) ? 'rightlyRefused' : error.code
        counts[kind]++
        if (process.env['SQL_REFUSALS'] && kind === error.code) t.diagnostic(`${sql}: ${error.message.split('\n')[0]}`)
        // What is suggested runs, unless the messages have another gap.
        for (const suggestion of error.suggestions)
          await rowsOf(api, suggestion.sql).catch(next => assert.notEqual(next.message, error.message, suggestion.sql))
      }
    }
  }
  t.diagnostic(JSON.stringify(counts))
  assert.deepEqual(wrong, [])
  assert.ok(counts.right > 3 * (counts.INCOMPLETE + counts.INVALID_SQL), JSON.stringify(counts))
})

test('steady traffic is never refused beside backfills, merges, upserts and derived topics', async () => {
  const configs = { 'bayou.value.format': 'auto', 'bayou.table.flush.interval.ms': '1000', 'bayou.current.table': 'true' }
  await api.call('POST /topics', { name: 'steady', partitions: 2, configs })
  let sent = 0
  const produce = async (count: number, more: () => object): Promise<void> => {
    await send(
      'steady',
      Array.from({ length: count }, (_, at) => JSON.stringify({ id: sent + at, ...(at % 2 === 0 && { note: 'a' }), ...more() })),
    )
    sent += count
  }
  // A flush waits for smaller backfills by itself.
  while (sent < 800) await produce(100, () => ({ amount: 1, noise: randomBytes(24_000).toString('base64') }))
  await api.call('POST /derived-topics', { name: 'slim', sql: 'SELECT key, id, note FROM steady' })
  await api.call('POST /derived-topics', { name: 'slimmer', sql: 'SELECT key, id FROM slim' })
  const [traffic, seen] = [new AbortController(), { backfill: false, merge: false }]
  const producing = (async () => {
    for (let round = 0; !traffic.signal.aborted; round++) {
      await produce(10, () => ({ amount: round < 3 ? 1 : 1.5, [`field${Math.min(round, 20)}`]: round }))
      const { typing } = await api.call('GET /topics/:topic/table', { topic: 'steady' })
      seen.backfill ||= (typing?.files ?? 0) > 0
      await sleep(100)
    }
  })()
  try {
    for (let [files, isLast] = [0, false]; !isLast;) {
      isLast = seen.backfill && seen.merge
      for (const item of [
        'count(amount + 1) FROM steady',
        'count(amount + 1) FROM current.steady',
        'count(note) * 2 FROM steady',
        'count(id) FROM slimmer',
        'count(value) FROM slim',
      ]) {
        const before = sent
        const { rows, warnings, tables } = await api.call('POST /sql', { sql: `SELECT ${item}` })
        assert.deepEqual([(rows[0]![0] as number) >= before, warnings], [true, []], `${item} is ${String(rows)} of ${before}`)
        if (item.endsWith('slim')) [seen.merge, files] = [seen.merge || tables[0]!.files < files, tables[0]!.files]
      }
    }
  } finally {
    traffic.abort()
    await producing
  }
})
