/** After a change of the format, the rows of a current-state table have the new columns, or every reader learns that they lack them. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { Run } from '../together/run.ts'
import { VirtualWorld } from '../together/virtual/world.ts'
import { record } from './support.ts'

const python = noDeltaReaders ? null : new DeltaReader(new URL('../together/other_program.py', import.meta.url))
after(() => python?.close())

/** Each change of the topic is followed by enough virtual time for its flush, typing and upsert. */
function topicIn(run: Run) {
  const cluster = run.main
  const call = async (method: string, path: string, body?: object) => {
    const answer = await cluster.api<{ rows: unknown[][]; warnings: string[] }>(method, path, body)
    assert.ok(answer.isDone, JSON.stringify(answer.body))
    return answer.body
  }
  const change = async (...request: Parameters<typeof call>) => call(...request).then(() => run.sleep(70_000))
  /** The rows and warnings of SQL, and the flaws of the table. */
  const read = async (columns: string) => {
    const { rows, warnings } = await call('POST', '/sql', { sql: `SELECT ${columns} FROM current.t ORDER BY ALL`, allowIncomplete: true })
    const { currentFlaws = [] } = await cluster.get<{ currentFlaws?: string[] }>('/topics/t/table')
    return { rows, warnings: warnings.join(), flaws: currentFlaws.join() }
  }
  return {
    create: (format: string) =>
      call('POST', '/topics', { name: 't', partitions: 1, configs: { 'bayou.value.format': format, 'bayou.current.table': 'true' } }),
    setFormat: (format: string) => change('PATCH', '/topics/t/configs', { configs: { 'bayou.value.format': format } }),
    trim: (before: number) => change('DELETE', `/topics/t/records?partition=0&before=${before}`),
    async write(id: number, value: object) {
      await cluster.kafka.produce(await cluster.kafka.producer(null), { topic: 't', partition: 0 }, [
        record(`{"id":${id}}`, value, run.nowMs),
      ])
      await run.sleep(70_000)
    },
    expectRight: async (columns: string, rows: unknown[][]) => assert.deepEqual(await read(columns), { rows, warnings: '', flaws: '' }),
    async expectFlawed(columns: string, rows: unknown[][], flaw: RegExp, warning = flaw) {
      const found = await read(columns)
      assert.deepEqual(found.rows, rows)
      assert.match(found.warnings, warning)
      assert.match(found.flaws, flaw)
    },
  }
}

function testFrom(format: string, title: string, steps: (topic: ReturnType<typeof topicIn>) => Promise<void>): void {
  test(title, { skip: noDeltaReaders }, async () => {
    const world = new VirtualWorld(1, python)
    const run = new Run(world, 1)
    await world.run(async () => {
      try {
        await run.addBroker(run.main)
        const topic = topicIn(run)
        await topic.create(format)
        await steps(topic)
      } finally {
        await run.main.end()
      }
    })
  })
}

const values = (id: number, n: number) => ({ id, n })
const changes = (id: number, n: number, more = {}) => ({
  before: null,
  after: { id, n, ...more },
  source: { connector: 'postgresql', lsn: n },
  op: 'u',
})

for (const [kind, valueOf] of Object.entries({ values, changes })) {
  testFrom('auto', `rows of ${kind} get their bytes, and their columns again, if the topic has all records`, async topic => {
    await topic.write(1, valueOf(1, 10))
    await topic.setFormat('bytes')
    await topic.expectRight('decode(value)', [[JSON.stringify(valueOf(1, 10))]])
    await topic.setFormat('auto')
    await topic.expectRight('n', [[10]])
  })

  testFrom('auto', `only rows of ${kind} whose records are gone keep their columns, with a warning until they change`, async topic => {
    await topic.write(1, valueOf(1, 10))
    await topic.trim(1)
    await topic.write(2, valueOf(2, 20))
    await topic.setFormat('bytes')
    await topic.expectFlawed(
      'n, "offset"',
      [
        [10, kind === 'values' ? 0 : null],
        [kind === 'values' ? 20 : null, 1],
      ],
      /earlier format \(.*"n"/,
    )
    await topic.setFormat('auto')
    await topic.expectRight('n', [[10], [20]])
    await topic.setFormat('bytes')
    await topic.write(1, valueOf(1, 30))
    await topic.expectRight('count(value)::INTEGER', [[2]])
  })
}

testFrom('bytes', 'changes that were upserted as bytes and are gone are warned of under auto', async topic => {
  await topic.write(1, changes(1, 10))
  await topic.trim(1)
  await topic.setFormat('auto')
  await topic.write(2, changes(2, 20))
  await topic.expectFlawed('n', [[20], [null]], /earlier format \(.*"value"/)
})

testFrom('auto', 'rows that leave the columns of an emptied topic NULL are right in SQL, and a flaw until auto fills them', async topic => {
  await topic.write(1, changes(1, 10))
  await topic.trim(1)
  await topic.setFormat('bytes')
  await topic.expectRight('n', [[10]])
  await topic.write(2, changes(2, 20))
  await topic.expectFlawed('n', [[10], [20]], /the format is bytes/, /^$/)
  await topic.setFormat('auto')
  await topic.expectRight('n', [[10], [20]])
})

testFrom('auto', 'a value that was carried over from a record that is gone outlasts the format bytes', async topic => {
  await topic.write(1, changes(1, 1, { text: 'long' }))
  await topic.trim(1)
  await topic.write(1, changes(1, 2, { text: '__debezium_unavailable_value' }))
  await topic.setFormat('bytes')
  await topic.expectFlawed('n, text', [[2, 'long']], /earlier format/)
  await topic.setFormat('auto')
  await topic.expectRight('n, text', [[2, 'long']])
})

testFrom('auto', 'a time keeps its column when texts take the name, if its record has left the topic', async topic => {
  await topic.write(1, changes(1, 10, { note: '2026-03-01T10:00:00+02:00' }))
  await topic.write(2, changes(2, 20, { note: 'soon' }))
  await topic.trim(2)
  for (const id of [3, 4]) await topic.write(id, changes(id, 10 * id, { note: 'later' }))
  const rows = [
    [2, 'soon'],
    [3, 'later'],
    [4, 'later'],
  ]
  await topic.expectFlawed('id, note', [[1, null], ...rows], /format \("note_timestamp"\)/)
  await topic.write(1, changes(1, 50, { note: 'now' }))
  await topic.expectRight('id, note', [[1, 'now'], ...rows])
})

testFrom('auto', 'a date and a text that looks like money stay in their columns as these widen, if their record has left', async topic => {
  await topic.write(1, { due: '2026-03-01', version: '2.10' })
  await topic.trim(1)
  await topic.write(2, { due: '2026-03-02 10:00:00', version: '2.10.1' })
  await topic.expectRight('due::VARCHAR, version', [
    ['2026-03-01 00:00:00', '2.10'],
    ['2026-03-02 10:00:00', '2.10.1'],
  ])
})

testFrom('auto', 'a column of the envelope that outlasts the format auto is no column of a flattened row', async topic => {
  await topic.write(1, { ...changes(1, 10), before: { id: 1 } })
  await topic.write(1, changes(1, 20))
  await topic.trim(1)
  await topic.setFormat('bytes')
  await topic.write(1, changes(1, 30))
  await topic.expectRight('decode(value)', [[JSON.stringify(changes(1, 30))]])
})
