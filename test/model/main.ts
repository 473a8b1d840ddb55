/**
 * Explores a scope of the model: `node test/model/main.ts [--brokers 3] [--bundles 2] [--records 1] [--changes 2] [--locks 0]
 * [--walks 10000]`.
 */
import { parseArgs } from 'node:util'
import { searchAll, walk } from './search.ts'
import type { Scope } from './state.ts'

const option = { type: 'string' } as const
const { values } = parseArgs({
  options: { brokers: option, bundles: option, records: option, changes: option, locks: option, walks: option },
})
const scope: Scope = {
  brokers: Number(values.brokers ?? 3),
  bundles: values.bundles === '1' ? 1 : 2,
  records: Number(values.records ?? 1),
  changes: Number(values.changes ?? 2),
  locks: Number(values.locks ?? 0),
}
const { states, trace } = values.walks === undefined ? searchAll(scope) : walk(scope, Number(values.walks))
console.log([`${states} states, ${trace.length === 0 ? 'no violation' : 'a violation:'}`, ...trace].join('\n  '))
process.exitCode = trace.length === 0 ? 0 : 1
