/** Which objects in the folder of a table a clean-up may delete. */
import type { ObjectStore } from '../objects/object-store.ts'
import { changeDataFolder, isOwnDataFile } from '../paths.ts'
import { isAbsolutePath } from './actions.ts'

const DELETED_AT_ONCE = 1000

/** Deletes those of the decoded `paths` that can be data files. Throws StoreError. */
export async function deleteDataFiles(store: ObjectStore, location: string, paths: readonly string[]): Promise<void> {
  const keys = paths.filter(path => isDataPath(path) || isChangeData(path)).map(path => `${location}/${path}`)
  for (let at = 0; at < keys.length; at += DELETED_AT_ONCE) await store.delete(keys.slice(at, at + DELETED_AT_ONCE))
}

/** Whether a decoded path may be that of a data file: inside the table's folder, and neither hidden nor part of the log. */
export function isDataPath(path: string): boolean {
  // The random names of Bayou's own files may begin with an underscore.
  if (isOwnDataFile(path)) return true
  return !isAbsolutePath(path) && path.split('/').every(name => name !== '' && !name.startsWith('.') && !name.startsWith('_'))
}

/** Whether a file belongs to the change data feed. No add action refers to it, and it is needed for as long as removed files are. */
function isChangeData(path: string): boolean {
  return path.startsWith(`${changeDataFolder}/`)
}

export function isSweepable(path: string): boolean {
  return path.endsWith('.parquet') && (isDataPath(path) || isChangeData(path))
}
