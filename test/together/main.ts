/** Plays seeded scripts of all operations, and compares every result with the model. */
import { parseArgs } from 'node:util'
import { DeltaReader } from '../support/delta-reader.ts'
import { play } from './play.ts'
import type { Outcome } from './play.ts'
import { Violation } from './run.ts'
import { PAIRS, drawScript, pairsOf, shrink } from './script.ts'
import type { Script } from './script.ts'

const { values: options } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    seeds: { type: 'string' },
    /** No seed begins after this time. */
    seconds: { type: 'string' },
    steps: { type: 'string' },
    /** Its lines, with semicolons, in place of the one that the seed draws. */
    script: { type: 'string' },
    shrink: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    /** Real processes in real time, on the store of `.ci/on-minio.sh`. */
    real: { type: 'boolean', default: false },
  },
})
const first = Number(options.from)
const last = first + Number(options.seeds ?? (options.seconds === undefined ? 1 : Infinity)) - 1
const python = new DeltaReader(new URL('other_program.py', import.meta.url))
const Chosen = options.real ? (await import('./real-world.ts')).RealWorld : (await import('./virtual/world.ts')).VirtualWorld
const playIn = (seed: number, script: Script, trace?: (line: string) => void): Promise<Outcome> =>
  play(new Chosen(seed, python, trace), seed, script, trace)
const kindOf = (failure: Error | null): string | undefined => (failure instanceof Violation ? failure.kind : failure?.message.slice(0, 20))

const pairs = new Set<string>()
const refusals = new Map<string, number>()
let [passed, failed] = [0, 0]
for (let seed = first; seed <= last && process.uptime() < Number(options.seconds ?? Infinity); seed++) {
  const script = options.script?.split(/\s*;\s*/) ?? drawScript(seed, options.steps === undefined ? undefined : Number(options.steps))
  const { failure, played, refusals: ofRun } = await playIn(seed, script, options.trace ? console.log : undefined)
  for (const pair of pairsOf(played)) pairs.add(pair)
  for (const [reason, count] of ofRun) refusals.set(reason, (refusals.get(reason) ?? 0) + count)
  if (failure === null) {
    passed++
    continue
  }
  failed++
  console.log(`FAIL seed ${seed}: ${failure instanceof Violation ? failure.message : failure.stack}`)
  const failsAlike = async (shorter: Script): Promise<boolean> => kindOf((await playIn(seed, shorter)).failure) === kindOf(failure)
  const shown = options.shrink ? await shrink(played, failsAlike) : played
  console.log(`  node test/together/main.ts --from ${seed} --script '${shown.join('; ')}'${options.shrink ? '' : ' --shrink'}`)
}
await python.close()
for (const [reason, count] of [...refusals].sort((a, b) => b[1] - a[1])) console.log(`refused ${count} times: ${reason}`)
console.log(
  `${pairs.size} of ${PAIRS} ordered pairs of operations were drawn, in ${Math.round(process.cpuUsage().user / 1e6)} s of CPU time`,
)
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed === 0 ? 0 : 1)
