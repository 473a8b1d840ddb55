/** The end of the output of a run: the time of each stage, the costliest last, and what failed. */
import type { Outcome } from './runner.ts'

const column = (seconds: number): string => `${Math.round(seconds)} s`.padStart(9)
const having = (outcomes: readonly Outcome[], wanted: Outcome['result']): Outcome[] => outcomes.filter(({ result }) => result === wanted)

function rowOf({ suite, stage, cpuSeconds, seconds, result }: Outcome): string {
  return `${column(cpuSeconds)}${column(seconds)}  ${result.padEnd(9)}${suite.name.padEnd(13)}${stage.name}`
}

export function summaryOf(outcomes: readonly Outcome[]): string {
  const left = having(outcomes, 'left').length
  return [
    '\n CPU time     took  result   suite        stage',
    ...outcomes
      .filter(({ result }) => result !== 'left')
      .sort((a, b) => a.cpuSeconds - b.cpuSeconds)
      .map(rowOf),
    ...having(outcomes, 'failed').map(({ stage, output }) => `\n=== why ${stage.name} failed\n${excerptOf(output)}`),
    ...outcomes.flatMap(({ output }) => output.match(/^\S+: flaky: .*/gm) ?? []),
    ...having(outcomes, 'skipped').map(({ stage }) => `not run: ${stage.name} needs the data in ${stage.data}`),
    ...having(outcomes, 'failed').map(({ stage }) => `failed: ${stage.name}`),
    ...(left > 0 ? [`${left} stages were not started. A run with --resume continues where a run with --report has stopped.`] : []),
  ].join('\n')
}

export function countsOf(outcomes: readonly Outcome[]): string {
  const skipped = having(outcomes, 'skipped').length + having(outcomes, 'left').length
  return `${having(outcomes, 'passed').length} passed, ${having(outcomes, 'failed').length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`
}

function excerptOf(output: string): string {
  const failures = output.match(/^(?:test at |not ok|FAIL).*(?:\n.*){0,8}/gm)?.join('\n')
  const lines = (failures ?? output).split('\n').slice(-50)
  return lines.map(line => line.slice(0, 300)).join('\n')
}
