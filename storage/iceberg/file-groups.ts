/** Divides the files of a table among manifests, so that a new or removed file changes one of them, on every broker alike. */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { dataFileKey } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { Turns } from '../turns.ts'
import { NotIcebergError } from './errors.ts'

export interface FileGroup {
  readonly files: readonly TableFile[]
  /** Of their paths and sizes. */
  readonly hash: string
  readonly bytes: number
  /** The files that have a deletion vector. */
  readonly withVector: readonly TableFile[]
}

/** A group ends at a file whose path has a checksum that is divisible by this. */
const GROUP_FILES = 1024
const GROUP_FILES_MAX = 8 * GROUP_FILES
const SORTED_AT_ONCE = 1024
const STEP_FILES = 128

/** Remembers the group of each file, so that the next version of a table costs only a look-up for each file of an unchanged group. */
export class FileGrouper {
  readonly #groups = new WeakMap<TableFile, FileGroup>()

  /** Oldest first. Throws NotIcebergError. */
  async group(files: readonly TableFile[], turns: Turns): Promise<FileGroup[]> {
    const { whole, loose } = await this.#divide(files, turns)
    const groups: FileGroup[] = []
    let open: TableFile[] = []
    const add = async (sorted: readonly TableFile[]): Promise<void> => {
      for (const [at, file] of sorted.entries()) {
        if (at % STEP_FILES === 0 && turns.isOver) await turns.next()
        open.push(file)
        if (!isFull(open)) continue
        groups.push(await this.#groupOf(open, turns))
        open = []
      }
    }
    let next = 0
    for (const group of whole) {
      const start = next
      while (next < loose.length && byAge(loose[next]!, group.files.at(-1)!) < 0) next++
      if (next === start && open.length === 0 && isFull(group.files)) groups.push(group)
      else await add(await merge(group.files, loose.slice(start, next), turns))
    }
    await add(loose.slice(next))
    return open.length === 0 ? groups : [...groups, await this.#groupOf(open, turns)]
  }

  /** Returns the known groups of which no file is missing, and all other files; both oldest first. */
  async #divide(files: readonly TableFile[], turns: Turns): Promise<{ whole: FileGroup[]; loose: TableFile[] }> {
    const found = new Map<FileGroup | undefined, TableFile[]>()
    for (let at = 0; at < files.length; at++) {
      if (at % STEP_FILES === 0 && turns.isOver) await turns.next()
      const group = this.#groups.get(files[at]!)
      const members = found.get(group)
      if (members === undefined) found.set(group, [files[at]!])
      else members.push(files[at]!)
    }
    const whole = [...found.keys()].filter((group): group is FileGroup => group?.files.length === found.get(group)!.length)
    for (const group of whole) found.delete(group)
    whole.sort((a, b) => byAge(a.files[0]!, b.files[0]!))
    return { whole, loose: await sort(([] as TableFile[]).concat(...found.values()), turns) }
  }

  async #groupOf(files: readonly TableFile[], turns: Turns): Promise<FileGroup> {
    const hash = createHash('sha256')
    let bytes = 0
    for (const [at, file] of files.entries()) {
      if (at % STEP_FILES === 0 && turns.isOver) await turns.next()
      if (dataFileKey('', file) === null) throw new NotIcebergError(`its file ${file.path} lies outside of its folder`)
      if (file.objectBytes < 0) throw new NotIcebergError(`its log has an impossible size for the file ${file.path}`)
      hash.update(`${file.path} ${file.objectBytes}\n`)
      bytes += file.objectBytes
    }
    const group = { files, hash: hash.digest('base64url'), bytes, withVector: files.filter(file => file.deletionVector !== null) }
    for (const file of files) this.#groups.set(file, group)
    return group
  }
}

export function hashOf(...values: readonly unknown[]): string {
  return createHash('sha256').update(JSON.stringify(values)).digest('base64url').slice(0, 22)
}

function isFull(files: readonly TableFile[]): boolean {
  return files.length === GROUP_FILES_MAX || crc32(files.at(-1)!.key) % GROUP_FILES === 0
}

function byAge(a: TableFile, b: TableFile): number {
  return a.modifiedMs - b.modifiedMs || (a.key < b.key ? -1 : 1)
}

/** A merge sort, because the built-in one cannot be interrupted. */
async function sort(files: readonly TableFile[], turns: Turns): Promise<TableFile[]> {
  if (turns.isOver) await turns.next()
  if (files.length <= SORTED_AT_ONCE) return files.toSorted(byAge)
  const left = await sort(files.slice(0, files.length >> 1), turns)
  return await merge(left, await sort(files.slice(files.length >> 1), turns), turns)
}

async function merge(left: readonly TableFile[], right: readonly TableFile[], turns: Turns): Promise<TableFile[]> {
  const merged: TableFile[] = []
  let [l, r] = [0, 0]
  while (l < left.length && r < right.length) {
    if (merged.length % SORTED_AT_ONCE === 0 && turns.isOver) await turns.next()
    merged.push(byAge(left[l]!, right[r]!) < 0 ? left[l++]! : right[r++]!)
  }
  return merged.concat(left.slice(l), right.slice(r))
}
