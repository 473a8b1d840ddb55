/** Chooses the stages of a run: the short ones, and the long ones whose turn it is. */
import type { Mode, Stage, Suite } from './stages.ts'

/** What the plan of a turn may take, by the figures of its stages. A test checks it: a run drops no stage, however late it is. */
export const PLAN_SECONDS = 44 * 60
/** Each long stage runs once in this many successive turns. */
export const ROUNDS = 10
/** How many shared suites run at a time. Most of them wait for a part of their time, so three fill two cores. */
export const LANES = 3
/** The part of its seconds that a stage adds to a run. The background mostly uses time that would be idle. */
const weights: Readonly<Record<Mode, number>> = {
  alone: 1,
  foreground: 1,
  shared: 1 / LANES,
  background: 1 / (2 * LANES),
}

export interface PlanStep {
  readonly suite: Suite
  readonly stage: Stage
  readonly reason: 'always' | 'turn' | 'asked'
}

/** The seconds that the steps add to a run. */
export function costOf(steps: readonly PlanStep[]): number {
  return steps.reduce((sum, { suite, stage }) => sum + stage.seconds * weights[suite.mode], 0)
}

/** All stages, in the order of stages.ts. */
export function everything(suites: readonly Suite[]): PlanStep[] {
  return suites.flatMap((suite): PlanStep[] => [
    ...suite.always.map(stage => ({ suite, stage, reason: 'always' as const })),
    ...(suite.more ?? []).map(stage => ({ suite, stage, reason: 'asked' as const })),
  ])
}

/** The long stages in `ROUNDS` groups of about the same cost, one for each turn. */
export function roundsOf(suites: readonly Suite[]): PlanStep[][] {
  const rounds = Array.from({ length: ROUNDS }, (): PlanStep[] => [])
  const long = everything(suites).filter(({ reason }) => reason !== 'always')
  for (const step of long.sort((a, b) => costOf([b]) - costOf([a]))) rounds.toSorted((a, b) => costOf(a) - costOf(b))[0]!.push(step)
  return rounds
}

export function planFor(suites: readonly Suite[], turn: number): PlanStep[] {
  const long = new Set(roundsOf(suites)[turn % ROUNDS]!.map(({ stage }) => stage))
  return everything(suites).flatMap(step => (step.reason === 'always' ? step : long.has(step.stage) ? { ...step, reason: 'turn' } : []))
}

/** Lets a stage that has parts run all of them. */
export function withAllParts(step: PlanStep): PlanStep {
  const { name, seconds, command, parts } = step.stage
  if (parts === undefined) return step
  return { ...step, stage: { name, seconds: seconds * parts, command: `for TURN in {1..${parts}}; do\n${command}\ndone` } }
}
