/** After an UPDATE by delta-rs, a column that was NULL before does not pass for an update, which would replace its message. */
import { lastRelease } from '../../releases/releases.ts'
import { auto, testUpdates, twoColumns, updateFirst } from './foreign-updates.ts'

const noBackfill = { 'bayou.table.retype.bytes.max': '0' }
const addColumn = `t.alter.add_columns([deltalake.Field('b', 'long')])`

testUpdates(lastRelease, {
  nanos: {
    name: 'nanoseconds that got their column later',
    configs: auto,
    flushes: [
      ['{"id":0}', String.raw`{"id":1,"at":"2026-03-01T12:00:00.5Z","by":"O\u0027Neil"}`],
      ['{"id":2,"at":"2026-03-01T12:00:00.1234567Z"}'],
    ],
  },
  wider: {
    name: 'a number that waits for a wider column',
    configs: { ...auto, ...noBackfill },
    flushes: [['{"id":0,"price":1}'], ['{"id":1,"price":2.0}'], ['{"id":2,"price":2.5}']],
    job: `t.update({'id': 'CASE WHEN id = 0 THEN 7 ELSE id END'}, predicate='id < 2')`,
  },
  added: {
    name: 'a field whose column is newer than its row',
    configs: { ...twoColumns, ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    before: addColumn,
    later: ['{"id":2,"b":3}'],
  },
  hidden: {
    name: "the same behind the program's checkpoint",
    configs: { ...twoColumns, ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    before: addColumn,
    later: ['{"id":2,"b":3}'],
    job: `${updateFirst}; t.create_checkpoint()`,
  },
  copied: {
    name: 'the same in a file that the program has rewritten before',
    configs: twoColumns,
    flushes: [['{"id":0}', '{"id":1,"a":1,"b":2}']],
    job: `t.update({'id': '6'}, predicate='id = 0'); ${addColumn}; ${updateFirst}`,
  },
  untyped: {
    name: 'the other fields of a row that is not typed yet',
    configs: { 'bayou.value.format': 'bytes', ...noBackfill },
    flushes: [['{"id":0}', '{"id":1,"note":"x"}']],
    laterConfigs: auto,
    later: ['{"id":2,"note":"y"}'],
    job: `t.update({'id': '7'}, predicate='"offset" < 2')`,
  },
  optimized: {
    name: 'the same in a file of the program that a checkpoint has',
    configs: { 'bayou.value.format': 'bytes', ...noBackfill },
    flushes: [['{"id":0}'], ['{"id":1,"note":"x"}']],
    before: 't.optimize.compact(); t.create_checkpoint()',
    laterConfigs: auto,
    later: ['{"id":2,"note":"y"}'],
    job: `t.update({'id': '7'}, predicate='"offset" < 2')`,
  },
})
