/** Habits of the programs that write JSON: loggers repeat a field, PHP writes `[]` for an empty object, and Lua `{}` for an empty list. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { columnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { rowsIn } from '../storage/values/nested-table.ts'
import { Scene, auto } from './scene.ts'

const maxMessageBytes = 1e6
const times = (count, text) => Array(count).fill(text)

const formats = { auto, json: { format: 'json', columnsMax: 200 } }
for (const [name, values] of Object.entries(formats))
  test(`with ${name}, a column has the last value of a field that comes twice, which is no flaw`, () =>
    Scene.run({ values, maxMessageBytes }, async scene => {
      const lines = [
        '{"user":"nobody","user":"ada","request":{"id":1}}',
        '{"user":"nobody","request":{"id":2,"path":"/"},"user":null,"request":{"id":3}}',
        String.raw`{"request":{"id":4,"id":5},"user":"nobody","\u0075ser":"grace"}`,
        '{"request":{"id":6},"request":null}',
      ]
      await scene.flush(...times(100, lines).flat())
      const parsed = scene.sent.map(line => JSON.parse(line))
      assert.deepEqual(
        await scene.column('user'),
        parsed.map(({ user }) => user ?? null),
      )
      assert.deepEqual(
        await scene.column('request.id'),
        parsed.map(({ request }) => request && BigInt(request.id)),
      )
      assert.ok(((await scene.column('request.path')) ?? []).every(path => path === null))
      assert.deepEqual(columnFlawsOf(scene.topic.table), [])
    }))

for (const { writer, full, empty, leaf, stored } of [
  { writer: 'PHP', full: '{"percent":10}', empty: '[]', leaf: 'x.percent', stored: {} },
  { writer: 'Lua', full: '[10]', empty: '{}', leaf: 'x.(list).element', stored: [] },
]) {
  const [some, none] = [`{"id":1,"x":${full}}`, `{"id":2,"x":${empty}}`]
  const orders = {
    'after the first value': [times(3, some), times(300, none), times(3, some)],
    'before it': [times(300, none), times(3, some), times(300, none)],
    'in its flush': [[...times(300, none), some, ...times(300, none)]],
  }
  for (const [when, flushes] of Object.entries(orders))
    test(`the empty values of ${writer} have no vote on a type, ${when}`, () =>
      Scene.run({ values: auto, maxMessageBytes }, async scene => {
        for (const flush of flushes) await scene.flush(...flush)
        await scene.flush(none)
        await scene.env.clock.sleep(600_000)
        assert.deepEqual(scene.types, { id: 'long', [leaf]: 'long' })
        assert.deepEqual([columnFlawsOf(scene.topic.table), typingOf(scene.snapshot.metadata).isComplete], [[], true])
        assert.deepEqual(rowsIn((await scene.files()).at(-1)).at(-1), { id: 2, x: stored })
      }))
}
