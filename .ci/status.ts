/** What the record says about the code of a work tree. */
import type { Entry } from './record.ts'
import type { Stage } from './stage.ts'

type Entries = ReadonlyMap<string, Entry>

export function hasPassed(entry: Entry | undefined, key: string | undefined): boolean {
  return entry?.result === 'passed' && entry.key === key
}

/** Returns a line for each stage that has not passed with its key, and for each that is flaky without a named cause. */
export function statusOf(entries: Entries, stages: readonly Stage[], keyOf: (stage: Stage) => string): string[] {
  const lacking = stages.flatMap(stage => {
    const entry = entries.get(stage.name)
    if (entry === undefined) return `not run: ${stage.name}`
    if (entry.key !== keyOf(stage)) return `not run: ${stage.name} (${entry.result} on ${entry.commit}, with the seed ${entry.seed})`
    return entry.result === 'passed' ? [] : `failed: ${stage.name} (on ${entry.commit})`
  })
  return [...lacking, ...flaky(entries, stages)]
}

export function flaky(entries: Entries, stages: readonly Stage[]): string[] {
  return stages.flatMap(({ name }) => {
    const { flakyOn, cause } = entries.get(name) ?? {}
    if (flakyOn === undefined || cause !== undefined) return []
    return `flaky: ${name} both failed and passed on ${flakyOn}. Record the cause: .ci/run ${name} --cause '…'`
  })
}
