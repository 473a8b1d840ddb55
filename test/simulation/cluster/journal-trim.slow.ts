/** The runs that trim the journal can fail: without the check of the floor, one of them finds a process that is misled. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JournalFloor } from '../../../storage/journal/floor.ts'
import { runOne } from '../runs.ts'

Error.stackTraceLimit = 0

/** Far more than the fault needs: each change of the code leads to other runs. */
const SEEDS_MAX = 3000

test('the simulation finds a planted fault: the end of the journal is trusted for ever', async t => {
  const trusting = t.mock.method(JournalFloor.prototype, 'isRecent', () => true)
  for (let seed = 1; seed <= SEEDS_MAX; seed += 3) {
    const [broken] = (await runOne('clusterShort', seed)).violations
    trusting.mock.resetCalls()
    if (broken === undefined) continue
    trusting.mock.restore()
    assert.deepEqual((await runOne('clusterShort', seed)).violations, [], 'also without the fault')
    return t.diagnostic(`seed ${seed}, ${broken}`)
  }
  assert.fail('no run has found it')
})
