/** The scripts of rounds: those of the model, fitted to a cluster that goes on. */
import { drawScript } from '../together/script.ts'
import type { Script } from '../together/script.ts'

/** What a round of the earlier release plays after the upgrade. */
export const SEQUEL: Script = ['check', 'restoreTopic newest aged here', 'write a b', 'derive', 'check']

/** The brokers are there already. A restore of the cluster is a drill beside it, so it comes last. */
export function scriptOf(seed: number, isOld: boolean): Script {
  const drawn = drawScript(seed).filter(line => line !== 'join')
  const isDrill = (line: string): boolean => line.replace(/^@\d+ /, '').startsWith('restoreCluster')
  const drill = drawn.findLast(isDrill)
  const script = drawn.filter(line => !isDrill(line))
  // The topics of an old round must outlast the upgrade.
  return isOld || drill === undefined ? script : [...script, drill, 'write a b', 'check']
}
