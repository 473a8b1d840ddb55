/** Runs the stages of a plan, in the order and with the company that their modes ask for. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LANES, costOf } from './plan.ts'
import type { PlanStep } from './plan.ts'
import { root } from './stages.ts'
import type { Mode } from './stages.ts'

export interface RunOptions {
  /** The folder for the output of each stage. */
  readonly logs: string
  readonly variables: Readonly<Record<string, string>>
  readonly print: (text: string) => void
}

export interface Outcome extends PlanStep {
  readonly result: 'passed' | 'failed' | 'skipped'
  /** The seconds from the start of the run to that of the stage. */
  readonly startedAt: number
  readonly seconds: number
  readonly output: string
}

const withTools = `export PATH=$PWD/node_modules/node/bin:$PATH NODE_COMPILE_CACHE=$PWD/node_modules/.cache/test TESTS_NEED_TOOLS=1
BAYOU_PYTHON=$(test/support/delta-python.sh)
export BAYOU_PYTHON`

export async function runSteps(steps: readonly PlanStep[], options: RunOptions): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  const inBackground = new Set<ChildProcess>()
  const run = async (step: PlanStep, isInBackground = false): Promise<void> => {
    const { name, data } = step.stage
    const startedAt = process.uptime()
    if (data !== undefined && !existsSync(join(root, data))) {
      outcomes.push({ ...step, result: 'skipped', startedAt, seconds: 0, output: '' })
      return
    }
    const child = start(step, options, isInBackground)
    if (isInBackground) {
      inBackground.add(child)
      setSessionNice(child, 19, options)
    }
    const result = (await exitCodeOf(child)) === 0 ? 'passed' : 'failed'
    inBackground.delete(child)
    const seconds = Math.round(process.uptime() - startedAt)
    const output = readFileSync(join(options.logs, name), 'utf8')
    outcomes.push({ ...step, result, startedAt, seconds, output })
    options.print(`\n=== ${name}\n${output}=== ${result}: ${name} (${seconds} s, planned ${step.stage.seconds} s)`)
  }

  const stepsOf = (mode: Mode): PlanStep[] => steps.filter(({ suite }) => suite.mode === mode)
  for (const step of stepsOf('alone')) await run(step)
  const fillers = stepsOf('background')
  const fill = async (): Promise<void> => {
    while (fillers.length > 0) await run(fillers.shift()!, true)
  }
  const background = fill()
  for (const step of stepsOf('foreground')) await run(step)

  // The lanes leave no idle time, so the stage that is still in the background becomes one of them.
  for (const child of inBackground) setSessionNice(child, 0, options)
  const queue = [...Map.groupBy(stepsOf('shared'), ({ suite }) => suite).values(), ...fillers.splice(0).map(step => [step])]
  queue.sort((a, b) => costOf(b) - costOf(a))
  const lane = async (): Promise<void> => {
    while (queue.length > 0) for (const step of queue.shift()!) await run(step)
  }
  await Promise.all([background.then(lane), ...Array.from({ length: LANES - 1 }, lane)])
  return outcomes
}

function start({ suite, stage }: PlanStep, { logs, variables }: RunOptions, isInBackground: boolean): ChildProcess {
  const script = [isInBackground ? 'renice -n 19 $$ >/dev/null' : '', suite.isAsNewcomer ? '' : withTools, stage.command].join('\n')
  // It leaves room for the builds of a first run, and in the background for the wait for idle cores.
  const limit = ['--verbose', '--kill-after=20', String((isInBackground ? 7200 : 1200) + 3 * stage.seconds)]
  const file = openSync(join(logs, stage.name), 'w')
  // In a session of its own, Linux gives a stage an equal share of the cores, whatever the priorities of its processes are.
  const child = spawn('timeout', [...limit, 'bash', '-eo', 'pipefail', '-c', script], {
    cwd: root,
    env: { ...process.env, ...variables },
    detached: true,
    stdio: ['ignore', file, file],
  })
  closeSync(file)
  return child
}

/** Linux shares the cores among sessions first, and then among their processes. */
function setSessionNice({ pid }: ChildProcess, nice: number, { print }: RunOptions): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice))
  } catch (error) {
    print(`a stage keeps its share of the cores: ${(error as Error).message}`)
  }
}

async function exitCodeOf(child: ChildProcess): Promise<number | null> {
  // `timeout` has a process group of its own, which Ctrl-C does not reach.
  const interrupt = (): void => {
    child.kill()
    setImmediate(() => process.exit(130))
  }
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt)
  const [code] = (await once(child, 'exit')) as [number | null]
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  return code
}
