/** The seeds of all tests that draw their input, so that a commit always runs the same tests. `.ci/run --seed N` sets `FUZZ_SEED` to N + 1. */
import { seededRandom } from './env.ts'

export const firstSeed = Number(process.env['FUZZ_SEED'] ?? 1)

/** As many consecutive seeds as the variable `SEEDS` says, or else `count`. */
export function seedRange(count: number): number[] {
  return Array.from({ length: Number(process.env['SEEDS'] ?? count) }, (_, at) => firstSeed + at)
}

/** In place of `Math.random`, for the moments of kills and other choices of tests in real time. */
export const draw = seededRandom(firstSeed)
