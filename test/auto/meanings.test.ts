/** Money in quotes, codes among numbers, names in another case and objects with many rare keys keep their meaning in the columns. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { parseSchema, withColumns } from '../../storage/delta/schema.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { foreign } from '../storage/delta/support.ts'
import { assertComeBack, fuzzOf } from '../storage/values/json/support.ts'
import { fc } from '../support/fast-check.ts'
import { Scene, auto } from './scene.ts'

const xs = (...values: unknown[]): string[] => values.map(x => JSON.stringify({ x }))
const many = <T>(count: number, one: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => one(n))

/** Runs a check after the messages have come in one flush, and after they have come in these parts. */
function howeverFlushed(title: string, parts: readonly string[][], check: (scene: Scene) => Promise<void>): void {
  for (const flushes of [[parts.flat()], parts])
    test(`${title}, in ${flushes.length} flushes`, () =>
      Scene.run({ values: auto, maxMessageBytes: 1e6 }, async scene => {
        for (const flush of flushes) await scene.flush(...flush)
        await scene.env.clock.sleep(120_000)
        await check(scene)
        assert.equal(scene.progress!.files, 0)
      }))
}

const hasColumn = (type: string, values: readonly unknown[]) => async (scene: Scene) =>
  assert.deepEqual([scene.types['x'], await scene.column('x')], [type, values])

howeverFlushed(
  'money is a DECIMAL',
  [xs('99.95'), xs('832.91', '-0.50', 'n/a', 7)],
  hasColumn('decimal(18,2)', [99.95, 832.91, -0.5, null, 7]),
)
howeverFlushed('a number widens it', [xs('99.95'), xs(0.125)], hasColumn('decimal(38,18)', [99.95, 0.125]))
howeverFlushed('versions stay two values', [xs('2.10'), xs('2.1', '2.11')], hasColumn('string', ['2.10', '2.1', '2.11']))
howeverFlushed('a rare amount with other places changes no type', [xs(...many(200, () => '1.50')), xs('1.5')], async scene =>
  assert.deepEqual(scene.types, { x: 'decimal(18,2)', x_string: 'string' }),
)

test('amounts are stored once, and all similar strings come back', async () => {
  const amounts = xs('0.00', '-0.01', '9999999999999999.99', '-9007199254740993.01', '10.50')
  const { valuesAsBytes, added } = await assertComeBack(amounts)
  assert.deepEqual([valuesAsBytes, added], [0, [{ name: 'x', type: 'decimal(18,2)', sqlType: 'amount' }]])
  const text = fc.string({ unit: fc.constantFrom('0', '1', '.', '-', '.00', '.25', '99999999', 'e'), maxLength: 5 })
  const table = [{ name: 'x', type: 'decimal(18,2)', sqlType: 'amount' }]
  await assertComeBack(xs('1.00', '-0.00', ...(await fc.sample(text, fuzzOf(2000)))), { table, checksAll: true })
})

const numbers = many(150, n => 10_000 + n)
for (const [order, parts] of Object.entries({ after: [numbers, ['01067', 'SW1A 1AA']], before: [['01067', 'SW1A 1AA'], numbers] }))
  howeverFlushed(
    `codes ${order} numbers make a text column for good`,
    parts.map(part => xs(...part)),
    async scene => {
      const { epoch } = typingOf(scene.snapshot.metadata)!
      await scene.flush(...xs(...many(1000, () => 1)))
      assert.deepEqual([scene.types, typingOf(scene.snapshot.metadata)!.epoch], [{ x: 'string' }, epoch])
      assert.deepEqual((await scene.column('x'))!.slice(0, 152), parts.flat().map(String))
    },
  )

for (const odd of [['01067'], ['n/a', 'n/a', 'error 500', '12 kg', '5px', '']])
  howeverFlushed(`${odd.join()} among 150 numbers changes no type`, [xs(...numbers), xs(...odd)], async scene =>
    assert.deepEqual(scene.types, { x: 'long', x_string: 'string' }),
  )

const spelled = ['{"userId":1,"a":[{"Id":1},{"ID":2}]}', '{"userid":2}', '{"USERID":null}', '{"userid":"me"}', '{"userId":5}']
howeverFlushed(
  'names in another case share a column',
  spelled.map(one => [one]),
  async scene => {
    assert.deepEqual(scene.types, { userId: 'long', 'a.(list).element.Id': 'long', userId_string: 'string' })
    assert.deepEqual(
      [await scene.column('userId'), await scene.column('userId_string')],
      [
        [1n, 2n, null, null, 5n],
        [null, null, null, 'me', null],
      ],
    )
  },
)
howeverFlushed('unless a message has both', [['{"t":1}'], ['{"T":2}'], ['{"T":3,"t":4}'], ['{"t":5,"T":null}']], async scene =>
  assert.deepEqual(
    [await scene.column('t'), await scene.column('T_2')],
    [
      [1n, null, 4n, 5n],
      [null, 2n, 3n, null],
    ],
  ),
)

test('the second of such names is a flaw if no column is left', () =>
  Scene.run({ values: { ...auto, columnsMax: 1 } }, async scene => {
    await scene.flush('{"t":1,"T":2}', '{"T":4,"t":3}')
    assert.match(columnFlawsOf(scene.topic.table).join(), /^some fields have no column/)
    assert.deepEqual(await scene.column('t'), [1n, 3n])
  }))

for (const [common, types] of [
  [{ source: 'google' }, { 'x.(map).key': 'string', 'x.(map).value': 'string' }],
  [
    { source: 'google', visits: 3 },
    { 'x.source': 'string', 'x.visits': 'long' },
  ],
] as const)
  test(`rare keys leave the meaning of ${Object.keys(common).join(' and ')}`, () =>
    Scene.run({ values: auto, maxMessageBytes: 1e6 }, async scene => {
      for (let i = 0; i < 5; i++) await scene.flush(...xs(...many(50, n => ({ ...common, [`exp_${i * 50 + n}`]: 'A' }))))
      assert.deepEqual(Object.fromEntries(Object.entries(scene.types).filter(([name]) => !name.includes('exp_'))), types)
      assert.equal(scene.progress!.files, 0)
    }))

test('while the cluster may roll back, none of these rules applies', () =>
  Scene.run({ values: { ...auto, mayRollBack: true } }, async scene => {
    await scene.flush('{"x":1,"price":"1.50"}', '{"x":2}', '{"x":"01067"}', '{"X":3}')
    assert.deepEqual(scene.types, { x: 'long', price: 'string', x_string: 'string', X_2: 'long' })
  }))

for (const type of ['decimal(18,2)', 'decimal(12,2)'])
  test(`a column that another program has added as ${type} takes amounts with any places, and codes do not make it text`, () =>
    Scene.run({ values: auto }, async scene => {
      await scene.topic.ensureTable()
      const { metadata, version } = scene.snapshot
      const columns = [...parseSchema(metadata.schemaString)!, { name: 'x', type, nullable: true, metadata: {} }]
      await foreign(scene.store, version + 1, { metadata: withColumns(metadata, columns) }, 'ADD COLUMNS')
      await scene.topic.table.poll()
      await scene.flush(...xs('2.50'))
      await scene.flush(...xs('5.5', '5.50', '7', 3, 4, 5, 6, 'A1'))
      await scene.env.clock.sleep(120_000)
      await hasColumn(type, [2.5, 5.5, 5.5, 7, 3, 4, 5, 6, null])(scene)
    }))

test('a derived topic has these rules too, but a text of its query stays text', () =>
  Scene.run({ values: { ...auto, sqlTypes: [[['a', 'version'], 'plain']] } }, async scene => {
    await scene.flush('{"price":"99.95","userId":1,"a":[{"version":"10.15"}]}', '{"userid":2}')
    assert.deepEqual(scene.types, { price: 'decimal(18,2)', userId: 'long', 'a.(list).element.version': 'string' })
  }))
