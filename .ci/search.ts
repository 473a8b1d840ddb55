/** The search for faults with fresh seeds, and the seeds with which it has found one. All other stages take their seeds from `--seed`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { matching, queuedFile, root, stage, tests } from './stage.ts'
import type { Stage } from './stage.ts'

/** Values of `FUZZ_SEED` with which a file has failed. The usual list repeats each. A small input is better kept as a test of its own. */
const failedSeeds: readonly (readonly [file: string, seed: number])[] = []

export const keptSeeds: readonly Stage[] = failedSeeds.map(([file, seed]) => {
  const usual = queuedFile(file)
  return { ...usual, name: `${file}/seed-${seed}`, command: `FUZZ_SEED=${seed} ${usual.command}` }
})

/** Files that draw their input, and start no broker in a process. */
const seeded = matching('test/!(ci)/**/*.{test,slow}.ts').filter(file => {
  const code = readFileSync(join(root, file), 'utf8')
  return /support\/(fast-check|seeds)\.ts|FUZZ_SEED/.test(code) && !code.includes('startTestBroker')
})

export const search: Stage = {
  ...stage(
    'search',
    'export FUZZ_SEED=$((SRANDOM % 1000000))',
    `trap 'echo "FAIL with FUZZ_SEED=$FUZZ_SEED: add it and the file to .ci/search.ts"' ERR`,
    `nice -n 19 ${tests(...seeded)}`,
  ),
  usesBundle: true,
}
