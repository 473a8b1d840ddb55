/** What the record says about the code of a work tree. */
import type { RunRecord } from './record.ts'
import type { Stage } from './stage.ts'

/** Returns a line for each stage that has not passed with its key. */
export function lacking(record: RunRecord, stages: readonly Stage[], keyOf: (stage: Stage) => string): string[] {
  return stages.flatMap(stage => {
    const [now, earlier] = [record.last(stage.name, keyOf(stage)), record.last(stage.name)]
    if (now !== undefined) return now.result === 'passed' ? [] : `failed: ${stage.name} (${now.log})`
    return `not run: ${stage.name}${earlier === undefined ? '' : ` (${earlier.result} on ${earlier.commit}, with the seed ${earlier.seed})`}`
  })
}

export function unsteady(record: RunRecord, stages: readonly Stage[]): string[] {
  return stages.flatMap(({ name }) => {
    const failure = record.unsteady(name)
    if (failure === undefined) return []
    return `unsteady: ${name} both failed and passed on ${failure.commit} (${failure.log}). Say why: .ci/run ${name} --cause '…'`
  })
}
