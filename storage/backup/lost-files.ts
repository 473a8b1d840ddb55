/** A backup is made even if the store has lost data files, because it is needed most then. A warning in its manifest names these files. */
import { oldLossWarning } from '../old-formats/sentences.ts'
import type { Manifest } from './target.ts'

const NAMED_MAX = 20

export function lossWarningFor(keys: readonly string[]): string | null {
  if (keys.length === 0) return null
  const named = keys.toSorted().slice(0, NAMED_MAX).join(', ') + (keys.length > NAMED_MAX ? ' and others' : '')
  return (
    `this backup lacks ${keys.length === 1 ? 'a file' : `${keys.length} files`} that the store has lost: ${named}. ` +
    'bayou doctor --store STORE --verify names their offsets, and with --repair lets consumers pass them'
  )
}

/** Returns the warning that names the files which a backup lacks, or null if it is complete. */
export function lossWarningOf({ lossWarning, warnings }: Manifest): string | null {
  return lossWarning === undefined ? oldLossWarning(warnings) : lossWarning
}

export function lacksFiles(backup: Manifest): boolean {
  return lossWarningOf(backup) !== null
}
