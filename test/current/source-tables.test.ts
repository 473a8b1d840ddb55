/** What one upsert makes of the changes of several database tables in one topic. databases.slow.ts has the stored table and SQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import type { Sent } from './databases.ts'
import { Table } from './folded-table.ts'
import { record } from './support.ts'

async function scan(sent: readonly Sent[]): Promise<{ rows: number[][]; warnings: string }> {
  const table = new Table()
  await table.upsert(sent)
  return { rows: table.state.rows, warnings: table.state.warnings.join('\n') }
}

/** Each message is `<op> <table> <id>`, a second after the one before it. A snapshot has the position that follows. */
function history(connector: string, ...messages: string[]): Sent[] {
  return messages.map((message, n) => {
    const [op, table, id, snapshotLsn] = message.split(' ')
    const source = { connector, table, collection: table, lsn: Number(snapshotLsn ?? 100 + n), snapshot: `${op === 'r'}` }
    const value =
      op === 'tombstone' ? null : { after: 'dtp'.includes(op!) ? null : { id: Number(id), n }, source, op: op === 'p' ? 'u' : op }
    return { partition: 0, record: record(id ?? null, value, 1000 * n) }
  })
}

const scanned = (...messages: string[]) => scan(history('postgresql', ...messages))

test('a snapshot belongs to its table', async () => {
  assert.equal((await scanned('r a 1 5', 'r b 2 5', 'u a 1', 'r b 2 9')).warnings, '')
  assert.match((await scanned('r a 1 5', 'r b 2 5', 'r b 3 5', 'r b 2 9')).warnings, /older than the snapshot/)
})

test('a second snapshot without a position shows in the keys that it reads again', async () => {
  assert.match((await scan(history('mongodb', 'r a 1', 'r a 2', 'r a 3', 'r a 1', 'r a 3'))).warnings, /older than the snapshot/)
  const newest = history('mongodb', 'r a 1', 'c a 2', 'c a 3', 'd a 3', 'r a 1')
  // The second has its older records in a file that is read later.
  for (const sent of [newest, newest.map((one, at) => ({ ...one, partition: Number(at === 4) }))])
    assert.match((await scan(sent)).warnings, /older than the snapshot/)
  assert.equal((await scan(history('mongodb', 'r a 1', 'r a 2', 'r a 1', 'r a 2'))).warnings, '')
})

test('a truncate without a table, and a tombstone without a delete, count for all tables', async () => {
  assert.deepEqual(await scanned('r a 1 5', 'r b 1 5', 't', 'c a 2'), { rows: [[2, 3]], warnings: '' })
  assert.deepEqual((await scanned('r a 1 5', 'r b 1 5', 'r b 2 5', 'tombstone - 1')).rows, [[2, 2]])
})

test('a tombstone that removes the rows of several tables is warned of until these begin anew', async () => {
  const both = ['r a 1 5', 'r b 1 5', 'r b 2 5']
  assert.match((await scanned(...both, 'tombstone - 1')).warnings, /a tombstone without a delete has removed its key from "a", "b"/)
  assert.match((await scanned(...both, 'tombstone - 1', 'r a 1 9')).warnings, /its key from "b",/)
  for (const more of [['tombstone - 2'], ['d a 1', 'tombstone - 1'], ['tombstone - 1', 't'], ['tombstone - 1', 'r a 1 9', 'r b 2 9']])
    assert.equal((await scanned(...both, ...more)).warnings, '', more.join())
})

test('a truncate of MySQL may name its table in another letter case, unless that is another table', async () => {
  assert.deepEqual(await scan(history('mysql', 'r a 1', 'r b 1', 't A')), { rows: [[1, 1]], warnings: '' })
  assert.deepEqual(await scan(history('mysql', 'r a 1', 'r A 1', 't A')), { rows: [[1, 0]], warnings: '' })
})

test('it warns if the messages do not tell a renamed table from another one', async () => {
  const doubt = /do not tell whether "b" is "a" under a new name/
  assert.match((await scanned('r a 1 5', 'c b 2', 't b')).warnings, doubt)
  assert.match((await scanned('r a 1 5', 'r b 1 9')).warnings, doubt)
  assert.match((await scanned('c a 1', 'u b 1', 'u a 1')).warnings, doubt)
  assert.equal((await scanned('r a 1 5', 'c b 2', 't b', 'u a 1')).warnings, '')
  assert.equal((await scanned('r a 1 5', 'r b 1 9', 'u a 1')).warnings, '')
})

/** As `history`, but a row has the same values in each table, unless that is `other`. */
function copies(messages: readonly string[], keyOf = (id: number, _table: string): object => ({ id })): Sent[] {
  return history('postgresql', ...messages).map((one, at) => {
    const [, table, id] = messages[at]!.split(' ')
    const value = JSON.parse(Buffer.from(one.record.value!).toString()) as { after: object | null; source: object }
    const [after, source] = [
      { id: Number(id), n: Number(table === 'other') },
      { ...value.source, name: 'shop', schema: 'app' },
    ]
    const key = id === undefined ? null : JSON.stringify(keyOf(Number(id), table!))
    return { ...one, record: record(key, { ...value, after: value.after && after, source }, one.record.timestamp) }
  })
}

test('it warns of a partitioned table that a snapshot has read beside its partitions, whatever their names and keys are', async () => {
  const [parent, parts] = [
    ['r all 1 5', 'r all 2 5'],
    ['r eu 1 5', 'r us 2 5'],
  ]
  const keys = [
    undefined,
    (id: number, table: string) => ({ schema: { name: `${table}.Key` }, payload: { id } }),
    (id: number, table: string) => (table === 'all' ? { id } : { id, table: `shop.app.${table}` }),
  ]
  for (const keyOf of keys)
    for (const snapshot of [
      [...parent, ...parts],
      [...parts, ...parent],
    ]) {
      const { warnings } = await scan(copies([...snapshot, 'd eu 1', 'u us 2'], keyOf))
      assert.match(
        warnings,
        /"shop.app.all" has rows only from a snapshot.*"shop.app.(eu|us)".*two shards with an equal row.*table\.exclude\.list/,
      )
    }
  const after = async (...messages: string[]) => (await scan(copies([...parent, ...parts, ...messages]))).warnings
  assert.match(await after('u all 1'), /"shop.app.(eu|us)" has rows only from a snapshot/)
  assert.match(await after('r eu 1 20', 'r us 2 20'), /only from a snapshot/)
  assert.match((await scan(copies(['c all 1', 'r all 1 200', 'r eu 1 200', 'u eu 1 300']))).warnings, /"shop.app.all" has rows only/)
  assert.equal(await after('t', 'r eu 1 20', 'r us 2 20'), '')
})

test('a partitioned table beside its partitions also shows in an incremental snapshot, and in flattened changes', async () => {
  type Envelope = { after: object; source: { table: string; lsn: number }; op: string }
  const forms = [
    ({ source, ...rest }: Envelope) => ({ ...rest, source: { ...source, snapshot: rest.op === 'r' ? 'incremental' : 'false' } }),
    ({ after, source, op }: Envelope) => ({ ...after, __deleted: 'false', __op: op, __connector: 'postgresql', __table: source.table }),
  ]
  for (const form of forms) {
    const warningsOf = async (...messages: string[]) => {
      const valueOf = ({ value }: RecordToEncode) => Buffer.from(JSON.stringify(form(JSON.parse(Buffer.from(value!).toString()))))
      return (await scan(copies(messages).map(one => ({ ...one, record: { ...one.record, value: valueOf(one.record) } })))).warnings
    }
    assert.match(await warningsOf('r all 1', 'r eu 1', 'r all 2', 'r us 2', 'u eu 1', 'u us 2'), /all" has rows only from a snapshot/)
    assert.doesNotMatch(await warningsOf('r a 1', 'r other 1', 'u a 1'), /only from a snapshot/)
    assert.equal(await warningsOf('r a 1', 'r b 1', 'u a 1', 'u b 1'), '')
  }
})

test('shards with equal keys are not taken for a partitioned table', async () => {
  assert.equal((await scan(copies(['r a 1 5', 'r other 1 5', 'u a 1']))).warnings, '')
  assert.equal((await scan(copies(['r a 1 5', 'r b 1 5', 'u a 1', 'u b 1']))).warnings, '')
  assert.equal((await scanned('r a 1 5', 'r a_archive 2 5')).warnings, '')
})

test('it warns of a renamed table whose keys have its name', async () => {
  const routed = (...messages: string[]) =>
    history('postgresql', ...messages).map((one, at) => {
      const [, table, id] = messages[at]!.split(' ')
      return { ...one, record: { ...one.record, key: Buffer.from(JSON.stringify({ id, table: `shop..${table}` })) } }
    })
  assert.match((await scan(routed('r a 1 5', 'c b 2', 'u b 1'))).warnings, /do not tell whether/)
  assert.equal((await scan(routed('r a 1 5', 'c b 1', 'u b 1'))).warnings, '')
})

test('an update without its document is a flaw until the next whole one', async () => {
  assert.match((await scan(history('mongodb', 'r a 1', 'p a 1'))).warnings, /capture\.mode=change_streams_update_full/)
  assert.match((await scanned('p a 1')).warnings, /without their row/)
  assert.equal((await scan(history('mongodb', 'r a 1', 'p a 1', 'u a 1'))).warnings, '')
})

test('an operation that its connector does not have is no row', async () => {
  assert.deepEqual(await scanned('c a 1', 'x a 1', 'x a 2', 'm a 3'), { rows: [[1, 0]], warnings: '' })
  assert.deepEqual((await scan(history('own', 'c a 1', 'i a 2'))).rows.length, 2)
})
