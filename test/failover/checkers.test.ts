/** Each checker finds the damage that it is for. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { violations } from './checkers.ts'
import { History } from './history.ts'

function topic(...values: string[]) {
  const records = values.map((value, offset) => ({ partition: 0, offset, value }))
  return { records, rows: records.map(record => ({ ...record, version: 1 })), counts: [0, values.length] }
}

function soundRun() {
  const history = new History('x')
  const audits = { 'x-in': topic('0', '1'), 'x-a': topic('2:0', '2:1'), 'x-b': topic('2:0', '2:1') }
  for (const line of ['acked 0 0 0', 'acked 0 1 1', 'sent 2', 'begun 1 2', 'aborted 1', 'begun 2 2', 'committed 2']) history.add(line)
  for (const [name, { records }] of Object.entries(audits)) history.reads.get(name)!.push(...records)
  return { history, audits }
}

test('repeated reads and commits with an unknown outcome are no violations', () => {
  const { history, audits } = soundRun()
  for (const line of ['read x-in 0 0 0', 'committing 1', 'committing 2']) history.add(line)
  assert.deepEqual(violations(history, audits), [])
})

const damages: Record<string, (run: ReturnType<typeof soundRun>) => unknown> = {
  lost: ({ audits }) => audits['x-in'].records.pop(),
  doubled: ({ audits }) => (audits['x-a'] = topic('2:0', '2:1', '3:1')),
  reordered: ({ audits }) => (audits['x-in'] = topic('1', '0')),
  'never sent': ({ history }) => history.add('sent 1'),
  'not where it was acknowledged': ({ history }) => history.add('acked 0 5 1'),
  'visible without a commit': ({ history }) => history.add('aborted 2'),
  torn: ({ audits }) => (audits['x-b'] = topic()),
  'in several versions': ({ audits }) => audits['x-a'].rows[1]!.version++,
  'read, but not in the topic': ({ history }) => history.add('read x-a 0 7 1:0'),
  'never read': ({ history }) => history.reads.get('x-b')!.shift(),
  'read out of order': ({ history }) => history.reads.get('x-b')!.sort((a, b) => b.offset - a.offset),
  'not in the table': ({ audits }) => audits['x-in'].rows.pop(),
  'only in the table': ({ audits }) => (audits['x-a'].rows[0]!.value = '1:0'),
  '3 rows for 2 records': ({ audits }) => audits['x-in'].rows.push(audits['x-in'].rows[0]!),
  'version 0 of the table': ({ audits }) => (audits['x-a'].counts[0] = 1),
}
for (const [finding, damage] of Object.entries(damages)) {
  test(`finds: ${finding}`, () => {
    const run = soundRun()
    damage(run)
    assert.match(violations(run.history, run.audits).join('\n'), new RegExp(finding))
  })
}
