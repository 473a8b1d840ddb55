/**
 * Messy JSON and simple queries, against a reading of the same messages in JavaScript: each answer is equal, or refused. SQL_SEEDS has the
 * seeds, with commas. And a healthy topic is never refused.
 */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiError } from '../../src/http/api/contract/api-error.ts'
import { apiAt, startCluster, urlOf } from '../admin/support.ts'
import { fc } from '../support/fast-check.ts'
import { patient, rowsOf } from './support.ts'

const cluster = await startCluster(1, patient)
const api = apiAt(urlOf(cluster.brokers[0]!))

const send = (topic: string, values: readonly (string | null)[]) =>
  api.call('POST /topics/:topic/records', { topic, records: values.map(value => ({ key: randomUUID(), value })) })

/** Kinds of values, as JSON. */
const kinds = {
  whole: fc.integer({ min: -3, max: 9 }).map(String),
  fraction: fc.constantFrom('2.5', '0.125', '7.0', '4e0'),
  quoted: fc.constantFrom('"3"', '"7"', '"2.5"', '"-1"'),
  long: fc.constantFrom('9007199254740993', '0.12345678901234567890123', '123456789012345678901234'),
  word: fc.constantFrom('"n/a"', '"Köln"', '""'),
  nested: fc.constantFrom('{"a":1}', '[1,2]', '{}', '[]'),
  none: fc.constant('null'),
  zoned: fc.constantFrom('"2026-03-01T10:00:00Z"', '"2026-03-01T14:00:00Z"'),
  local: fc.constantFrom('"2026-03-01 10:30:00"', '"2026-03-01 13:30:00"'),
}
const numbers = ['whole', 'fraction', 'quoted', 'long', 'word', 'nested', 'none'] as const
const times = ['zoned', 'local', 'word', 'none'] as const

/** By their names in SQL. A message has a field under at most one of its paths. */
const fields = {
  amount: { paths: [['amount']], kinds: numbers },
  userId: { paths: [['userId'], ['userid'], ['UserID']], kinds: numbers },
  'req.size': { paths: [['req', 'size']], kinds: numbers },
  Order_ID: { paths: [['Order ID'], ['Order_ID']], kinds: numbers },
  '"offset"': { paths: [['offset']], kinds: numbers },
  seen: { paths: [['seen']], kinds: times },
  timestamp: { paths: [['timestamp']], kinds: times },
}

/** In each file, a field has a usual kind and path, and some others. */
const file = fc
  .tuple(
    ...Object.values(fields).map(({ paths, kinds: all }) =>
      fc.tuple(fc.constantFrom(all[0], all[0], ...all), fc.subarray([...all], { maxLength: 2 }), fc.constantFrom(paths[0]!, ...paths)),
    ),
  )
  .chain(habits => {
    const members = habits.map(([usual, rare, path]) => {
      const value = fc.oneof({ arbitrary: kinds[usual], weight: 6 }, ...rare.map(kind => ({ arbitrary: kinds[kind], weight: 1 })))
      return fc.option(
        value.map(text => path.reduceRight((inner, name, at) => `${at > 0 ? '{' : ''}"${name}":${inner}${at > 0 ? '}' : ''}`, text)),
      )
    })
    const message = fc.tuple(...members).map(some => `{${some.filter(member => member !== null).join()}}`)
    return fc.array(fc.oneof({ arbitrary: message, weight: 20 }, fc.constantFrom(null, '{"amount":')), { minLength: 5, maxLength: 12 })
  })

function valuesOf(messages: readonly (string | null)[], name: keyof typeof fields): unknown[] {
  const parsed = messages.map(text => (text?.endsWith('}') === true ? JSON.parse(text) : null))
  const at = (message: unknown, path: readonly string[]) =>
    path.reduce((value, step) => (value as Record<string, unknown> | null)?.[step], message)
  return parsed.flatMap(message => fields[name].paths.map(path => at(message, path))).filter(value => value != null)
}

const numberOf = (value: unknown): number =>
  typeof value === 'number' || /^-?\d/.test(typeof value === 'string' ? value : '') ? Number(value) : Number.NaN
const timeOf = (value: unknown): number => Date.parse(String(value).replace(/ (.*)/, 'T$1Z'))
const sum = (values: readonly number[]) => (values.length === 0 ? null : values.reduce((a, b) => a + b))

/** Select items with their right results. NaN stands for a statement that has none. */
function questionsOf(messages: readonly (string | null)[]): [item: string, right: number | null][] {
  const ofFields = Object.entries(fields).flatMap(([name, field]): [string, number | null][] => {
    const values = valuesOf(messages, name as keyof typeof fields)
    const where = (condition: string, holds: (value: unknown) => boolean): [string, number] => [
      `count(*) FROM % WHERE ${condition}`,
      values.filter(holds).length,
    ]
    const ofAll: [string, number][] = [
      [`count(${name}) FROM %`, values.length],
      [`count(*) FROM % WHERE ${name} IS NULL`, messages.length - values.length],
      where(`${name} = 'n/a'`, value => value === 'n/a'),
    ]
    if (/offset|timestamp/.test(name)) return ofAll.slice(0, 2)
    const noon = Date.UTC(2026, 2, 1, 12)
    if (field.kinds === times)
      return [...ofAll, where(`TRY_CAST(${name} AS TIMESTAMPTZ) < '2026-03-01 12:00:00Z'`, value => timeOf(value) < noon)]
    return [
      ...ofAll,
      where(`${name} > 2`, value => numberOf(value) > 2),
      where(`${name} IN (3, 7)`, value => [3, 7].includes(numberOf(value))),
      where(`${name} <> 7`, value => numberOf(value) !== 7),
      [`sum(${name}) FROM %`, sum(values.map(numberOf))],
      [`sum(TRY_CAST(${name} AS DOUBLE)) FROM %`, sum(values.map(numberOf).filter(value => !Number.isNaN(value)))],
    ]
  })
  return [
    ...ofFields,
    ['count(value) FROM %', messages.filter(text => text !== null).length],
    ['sum(octet_length(value)) FROM %', Buffer.byteLength(messages.join(''))],
    [`count(*) FROM % WHERE decode(value) LIKE '%Köln%'`, messages.filter(text => text?.includes('Köln')).length],
  ]
}

test('each answer about messy JSON is right or refused', async t => {
  const [wrong, counts] = [[] as string[], { right: 0, INCOMPLETE: 0, ambiguous: 0, INVALID_SQL: 0 }]
  for (const seed of (process.env['SQL_SEEDS'] ?? '1,2,4').split(',').map(Number)) {
    const [topic, files] = [`messy_${seed}`, await fc.sample(file, { seed, numRuns: 3, plugins: [fc.unbiased()] })]
    const format = ['bytes', 'auto', 'auto', 'auto', 'json'][seed % 5]!
    await api.call('POST /topics', { name: topic, partitions: 1, configs: { 'bayou.value.format': format } })
    for (const values of files) await send(topic, values).then(() => rowsOf(api, `SELECT count(*) FROM ${topic}`))
    for (const [item, right] of questionsOf(files.flat())) {
      const sql = `SELECT ${item.replace('FROM %', `FROM ${topic}`)}`
      const compare = async (statement: string): Promise<void> => {
        const [[found]] = (await rowsOf(api, statement)) as [[unknown]]
        const isEqual = found === null || right === null ? found === right : Math.abs(Number(found) - right) <= Math.abs(right) * 1e-12
        if (!isEqual) wrong.push(`${format}: ${statement} is ${String(found)}, not ${right}`)
      }
      try {
        await compare(sql)
        counts.right++
      } catch (error) {
        if (!(error instanceof ApiError) || !Object.hasOwn(counts, error.code)) throw error
        counts[error.message.includes('is ambiguous') ? 'ambiguous' : error.code]++
        if (format !== 'auto') continue
        for (const suggestion of error.suggestions) await rowsOf(api, suggestion.sql)
        if (error.message.includes('is ambiguous')) await compare(error.suggestions[0]!.sql)
      }
    }
  }
  t.diagnostic(JSON.stringify(counts))
  assert.deepEqual(wrong, [])
  assert.ok(counts.right > 2 * counts.INCOMPLETE, JSON.stringify(counts))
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
