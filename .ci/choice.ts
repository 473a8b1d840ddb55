/** Chooses stages by their names. */
import type { Stage, Suite } from './stage.ts'

/** A name is that of a suite, of a stage, or of a folder of test files. */
function isCalled(name: string, suite: Suite, stage: Stage): boolean {
  return name === suite.name || `${stage.name}/`.startsWith(name.endsWith('/') ? name : `${name}/`)
}

/** Returns the suites with only the stages that have one of the names. */
export function called(suites: readonly Suite[], names: readonly string[]): Suite[] {
  return only(suites, (stage, suite) => names.some(name => isCalled(name, suite, stage)))
}

export function only(suites: readonly Suite[], isWanted: (stage: Stage, suite: Suite) => boolean): Suite[] {
  return suites
    .map(suite => ({ ...suite, stages: suite.stages.filter(stage => isWanted(stage, suite)) }))
    .filter(({ stages }) => stages.length > 0)
}
