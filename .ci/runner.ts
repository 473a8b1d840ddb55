/** Runs suites, in the order and with the company that their modes ask for. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundleOptions } from '../test/runner/bundle/build.ts'
import { root } from './stage.ts'
import type { Mode, Stage, Suite } from './stage.ts'

export interface RunOptions {
  /** The folder for the output of each stage. */
  readonly logs: string
  readonly variables: Readonly<Record<string, string>>
  /** Whether a stage that lacks its data is skipped. Otherwise it fails. */
  readonly isWithoutData?: boolean | undefined
  /** No stage starts once this is true. */
  readonly isOver?: () => boolean
  readonly print: (text: string) => void
  /** Is not called for a stage that is interrupted. */
  readonly onEnd?: (outcome: Outcome) => void
}

export interface Outcome {
  readonly suite: Suite
  readonly stage: Stage
  /** `skipped` for want of data; `left` because a gate has failed, or the time was over. */
  readonly result: 'passed' | 'failed' | 'skipped' | 'left'
  readonly seconds: number
  /** Of all its processes that have ended before their parents. */
  readonly cpuSeconds: number
  readonly output: string
  /** The file with the output, if the stage has run. */
  readonly log?: string
}

/** How many stages run at a time, in the order of the modes. Most stages wait for a part of their time, so two cores need more than two. */
const LANES: Readonly<Record<Mode, number>> = { first: 2, alone: 1, queued: 4, shared: 3 }
/** Only ends a stage that hangs. */
const STAGE_SECONDS_MAX = 3600

export async function runSuites(suites: readonly Suite[], options: RunOptions): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  const take = async (suite: Suite, stage: Stage): Promise<void> => {
    const isOver = options.isOver?.() === true || outcomes.some(earlier => earlier.stage.isGate && earlier.result === 'failed')
    const outcome = isOver ? notRun(suite, stage, 'left') : await run(suite, stage, options)
    outcomes.push(outcome)
    options.onEnd?.(outcome)
  }
  for (const [mode, lanes] of Object.entries(LANES)) {
    const queue = suites
      .filter(suite => suite.mode === mode)
      .flatMap(suite => (mode === 'shared' ? suite : suite.stages.map(stage => ({ ...suite, stages: [stage] }))))
      .values()
    const lane = async (): Promise<void> => {
      for (const suite of queue) for (const stage of suite.stages) await take(suite, stage)
    }
    await Promise.all(Array.from({ length: lanes }, lane))
  }
  return outcomes
}

function notRun(suite: Suite, stage: Stage, result: Outcome['result'], output = ''): Outcome {
  return { suite, stage, result, seconds: 0, cpuSeconds: 0, output }
}

async function run(suite: Suite, stage: Stage, { logs, variables, isWithoutData, print }: RunOptions): Promise<Outcome> {
  if (stage.data !== undefined && !existsSync(stage.data)) {
    const output = `${stage.data} is missing: set BAYOU_TEST_DATA as docs/internals/TESTING.md says, or add --without-data\n`
    return notRun(suite, stage, isWithoutData === true ? 'skipped' : 'failed', output)
  }
  const bundle = stage.usesBundle && { NODE_OPTIONS: await bundleOptions() }
  const beganAt = process.uptime()
  const log = join(logs, stage.name.replaceAll('/', '-'))
  const script = [`trap 'times >"$0.times"' EXIT`, suite.isAsNewcomer ? '' : 'source .ci/tools.sh', stage.command].join('\n')
  const file = openSync(log, 'w')
  // In a session of its own, Linux gives a stage an equal share of the cores, whatever the priorities of its processes are.
  const child = spawn(
    'timeout',
    ['--verbose', '--kill-after=20', String(STAGE_SECONDS_MAX), 'bash', '-eo', 'pipefail', '-c', script, log],
    {
      cwd: root,
      env: { ...process.env, ...variables, ...bundle },
      detached: true,
      stdio: ['ignore', file, file],
    },
  )
  closeSync(file)
  const result = (await exitCodeOf(child)) === 0 ? 'passed' : 'failed'
  const [seconds, cpuSeconds] = [process.uptime() - beganAt, cpuSecondsIn(`${log}.times`)]
  const output = readFileSync(log, 'utf8')
  print(`\n=== ${stage.name}\n${output}=== ${result}: ${stage.name} (${Math.round(seconds)} s, ${Math.round(cpuSeconds)} s of CPU time)`)
  return { suite, stage, result, seconds, cpuSeconds, output, log }
}

/** Sums up the output of bash's `times`. A stage that was killed has none. */
function cpuSecondsIn(file: string): number {
  const times = existsSync(file) ? readFileSync(file, 'utf8') : ''
  return times.matchAll(/(\d+)m(\d+)\D(\d+)s/g).reduce((sum, [, min, s, part]) => sum + 60 * Number(min) + Number(`${s}.${part}`), 0)
}

async function exitCodeOf(child: ChildProcess): Promise<number | null> {
  // `timeout` has a process group of its own, which Ctrl-C does not reach.
  const interrupt = (): void => {
    // The stage has no result.
    child.removeAllListeners('exit').kill()
    setImmediate(() => process.exit(130))
  }
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt)
  const [code] = (await once(child, 'exit')) as [number | null]
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  return code
}
