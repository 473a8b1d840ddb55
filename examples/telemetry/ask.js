// Asks three questions over the HTTP port of the broker, and checks the answers against what the services did.
//
//   node ask.js COUNT      COUNT is the number of orders. BAYOU_URL is the HTTP port
const assert = require('node:assert/strict')
const { readFileSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')

const url = process.env.BAYOU_URL ?? 'http://127.0.0.1:9644'

async function query(sql) {
  const response = await fetch(`${url}/api/v1/sql`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ sql }),
  })
  const { error, columns, rows, warnings } = await response.json()
  if (error !== undefined) throw new Error(error)
  return { warnings, rows: rows.map(row => Object.fromEntries(columns.map(({ name }, at) => [name, row[at]]))) }
}

async function main(count) {
  const ids = [...Array(count).keys()]
  const timeouts = ids.filter(id => id % 20 === 10).length
  const declined = ids.filter(id => id % 100 === 1).length

  // An order has two spans in each service. Derived topics follow their sources a little later.
  const expected = { spans: 4 * count, logs: count + timeouts + declined }
  const counts = async () => (await query('SELECT (SELECT count(*) FROM spans) AS spans, (SELECT count(*) FROM logs) AS logs')).rows[0]
  const isWhole = ({ spans, logs }) => spans >= expected.spans && logs >= expected.logs
  for (const deadline = Date.now() + 120_000; !isWhole(await counts()) && Date.now() < deadline;) await sleep(500)
  assert.deepEqual(await counts(), expected)

  const answers = []
  for (const [, sql] of readFileSync(`${__dirname}/README.md`, 'utf8').matchAll(/^```sql\r?\n([^`]+)/gm)) {
    const { rows, warnings } = await query(sql)
    console.log(sql)
    console.table(rows)
    assert.deepEqual(warnings, [])
    answers.push(rows)
  }
  const [errors, slowest, causes] = answers
  assert.deepEqual(errors, [
    { service: 'billing', spans: 2 * count, errors: timeouts + declined },
    { service: 'checkout', spans: 2 * count, errors: 0 },
  ])
  assert.ok(slowest.find(({ name }) => name === 'charge card').p99Ms > 90, 'the timeouts are missing')
  assert.deepEqual(causes, [
    { country: 'jp', error: 'gateway timeout', orders: timeouts },
    { country: 'fr', error: 'card declined', orders: declined },
  ])
  console.log(`${expected.spans} spans and ${expected.logs} log records, each once`)
}

void main(Number(process.argv[2]))
