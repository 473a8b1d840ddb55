/** The end of the output of a run. The output is long, so this repeats what failed. */
import type { PlanStep } from './plan.ts'
import type { Outcome } from './runner.ts'

const column = (seconds: number): string => `${Math.round(seconds)} s`.padStart(9)
const having = (outcomes: readonly Outcome[], wanted: Outcome['result']): Outcome[] => outcomes.filter(({ result }) => result === wanted)

export function rowOf({ suite, stage }: PlanStep): string {
  return `  ${suite.name.padEnd(13)}${stage.name.padEnd(23)}${column(stage.seconds)}`
}

export function reportOf(outcomes: readonly Outcome[]): string {
  const inOrder = outcomes.toSorted((a, b) => a.startedAt - b.startedAt)
  return [
    ...having(outcomes, 'failed').map(({ stage, output }) => `\n=== why ${stage.name} failed\n${excerptOf(output)}`),
    ...outcomes.flatMap(({ output }) => output.match(/^\S+: unsteady: .*/gm) ?? []),
    '\n  suite        stage                    planned     took    began',
    ...inOrder.map(one => `${rowOf(one)}${column(one.seconds)}${column(one.startedAt)}  ${one.result}`),
    ...having(outcomes, 'skipped').map(({ stage }) => `not run: ${stage.name} needs the data in ${stage.data}`),
    ...having(outcomes, 'failed').map(({ stage }) => `failed: ${stage.name}`),
  ].join('\n')
}

export function countsOf(outcomes: readonly Outcome[]): string {
  const skipped = having(outcomes, 'skipped').length
  return `${having(outcomes, 'passed').length} passed, ${having(outcomes, 'failed').length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`
}

function excerptOf(output: string): string {
  const failures = output.match(/^(?:test at |not ok|FAIL).*(?:\n.*){0,8}/gm)?.join('\n')
  const lines = (failures ?? output).split('\n').slice(-50)
  return lines.map(line => line.slice(0, 300)).join('\n')
}
