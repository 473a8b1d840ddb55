/** Chooses the stages of a run: the short ones, the long ones of the turn's round, and long ones for what has changed (ADR 124). */
import type { Changes } from './history.ts'
import { rounds } from './rounds.ts'
import type { Stage, Suite } from './stages.ts'

/** What a plan may take, by the figures of its stages. A run drops no stage, however late it is. */
export const PLAN_SECONDS = 45 * 60
/** How many shared suites run at a time. Most of them wait for a part of their time, so three fill two cores. */
export const LANES = 3

export interface PlanStep {
  readonly suite: Suite
  readonly stage: Stage
  readonly reason: 'always' | 'turn' | 'changed' | 'asked'
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

/** The seconds that a run of the steps takes. The background counts as shared, because the foreground may leave it no time. */
export function costOf(steps: readonly PlanStep[]): number {
  const serial: number[] = []
  const shared: number[] = []
  for (const [{ mode }, ofSuite] of Map.groupBy(steps, ({ suite }) => suite)) {
    const group = mode === 'alone' || mode === 'foreground' ? serial : shared
    group.push(sum(ofSuite.map(({ stage }) => stage.seconds)))
  }
  return sum(serial) + Math.max(sum(shared) / LANES, ...shared)
}

/** All stages, in the order of stages.ts. */
export function everything(suites: readonly Suite[]): PlanStep[] {
  return suites.flatMap((suite): PlanStep[] => [
    ...suite.always.map(stage => ({ suite, stage, reason: 'always' as const })),
    ...(suite.more ?? []).map(stage => ({ suite, stage, reason: 'asked' as const })),
  ])
}

export function planFor(suites: readonly Suite[], turn: number, changes: Changes): PlanStep[] {
  const reasons = new Map<string, PlanStep['reason']>(rounds[turn % rounds.length]!.map(name => [name, 'turn']))
  const plan = (): PlanStep[] =>
    everything(suites)
      .map(step => ({ ...step, reason: reasons.get(step.stage.name) ?? step.reason }))
      .filter(({ reason }) => reason !== 'asked')

  // The suites take one stage each, again and again, until none has another that fits.
  const queue = mostChangedFirst(suites, changes)
  while (queue.length > 0) {
    const suite = queue.shift()!
    const stage = rotated(suite.more ?? [], turn).find(
      one => !reasons.has(one.name) && costOf([...plan(), { suite, stage: one, reason: 'changed' }]) <= PLAN_SECONDS,
    )
    if (stage === undefined) continue
    reasons.set(stage.name, 'changed')
    queue.push(suite)
  }
  return plan()
}

/** Leaves out the suites in whose folders nothing has changed. */
function mostChangedFirst(suites: readonly Suite[], changes: Changes): Suite[] {
  const linesOf = ({ covers = [] }: Suite): number =>
    sum(Array.from(changes, ([path, lines]) => (covers.some(folder => path.startsWith(`${folder}/`)) ? lines : 0)))
  return suites.filter(suite => linesOf(suite) > 0).sort((a, b) => linesOf(b) - linesOf(a))
}

function rotated(stages: readonly Stage[], turn: number): Stage[] {
  return stages.map((_, index) => stages[(index + turn) % stages.length]!)
}

/** Returns a step for each part of a stage. Its name ends in a turn that has this part. */
export function withAllParts(step: PlanStep, turn: number): PlanStep[] {
  const { parts, ...stage } = step.stage
  if (parts === undefined) return [step]
  return Array.from({ length: parts }, (_, index) => ({
    ...step,
    stage: { ...stage, name: `${stage.name}@${turn + index}`, command: `TURN=${turn + index}\n${stage.command}` },
  }))
}
