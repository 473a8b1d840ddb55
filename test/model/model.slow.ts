/** The protocol between brokers in small scopes. `main.ts` explores larger ones. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { plantedFaults, plantedSkipFaults } from './faults.ts'
import { searchAll, walk } from './search.ts'
import type { Scope } from './state.ts'

const scopes: Readonly<Record<string, Scope>> = {
  'two bundles that part ways': { brokers: 3, bundles: 2, records: 1, changes: 1 },
  'two changes of the leader in a row': { brokers: 2, bundles: 1, records: 1, changes: 2 },
  'a skip races a change of the leader': { brokers: 2, bundles: 1, records: 2, changes: 1, locks: 1 },
}

for (const [name, scope] of Object.entries(scopes)) {
  test(`no state of the model breaks a promise: ${name}`, t => {
    const { states, trace } = searchAll(scope)
    assert.deepEqual(trace, [])
    assert(states > 1000, `only ${states} states`)
    t.diagnostic(`${states} states`)
  })
}

test('no random walk with four brokers, six changes of leaders and three locks breaks a promise', () => {
  assert.deepEqual(walk({ brokers: 4, bundles: 2, records: 6, changes: 6, locks: 3 }, 200).trace, [])
})

for (const fault of [...plantedFaults, ...plantedSkipFaults]) {
  const locks = Number(plantedSkipFaults.includes(fault))
  test(`the model finds a planted fault: ${fault}`, t => {
    const { trace } = searchAll({ brokers: 2, bundles: 1, records: 1, changes: 1, locks }, fault)
    assert.match(trace.at(-1) ?? 'nothing', /^P\d/)
    t.diagnostic(`${trace.length - 1} steps, ${trace.at(-1)}`)
  })
}
