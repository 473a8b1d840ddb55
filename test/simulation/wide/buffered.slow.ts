/** Buffered commits on one, two and three whole brokers. `FUZZ_SEED` and `FUZZ_RUNS` choose other seeds. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bufferedRun } from './buffered-run.ts'

const first = Number(process.env['FUZZ_SEED'] ?? 1)

for (let seed = first; seed < first + Number(process.env['FUZZ_RUNS'] ?? 3); seed++) {
  test(`no record is skipped, and only a crash repeats some, seed ${seed}`, async () => {
    const { violations, counts } = await bufferedRun(seed)
    assert.deepEqual(violations, [])
    assert.ok(counts['commits undone']! > 0)
  })
}
