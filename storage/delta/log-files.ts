/**
 * The names in `_delta_log/` and how to find the newest of them (Delta PROTOCOL, "Delta Log Entries", "Checkpoints").
 *
 * Names sort by version, and everything that is not numbered (`_last_checkpoint`, `_sidecars/`, temporary files of other writers) sorts
 * after them. Files of other kinds (`.crc`, `.compacted.json`) are ignored.
 */
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaLogPrefix, digits20 } from '../paths.ts'

export type LogFile =
  | { readonly kind: 'commit'; readonly version: number; readonly key: string; readonly bytes: number; readonly modifiedMs: number }
  | {
      readonly kind: 'checkpoint'
      readonly version: number
      readonly key: string
      readonly bytes: number
      readonly modifiedMs: number
      readonly format: 'parquet' | 'json'
      /** 1-based place among the parts of a multi-part checkpoint; 1 of 1 otherwise. */
      readonly part: number
      readonly parts: number
      /** The UUID in the name of a v2 checkpoint. */
      readonly unique?: string
    }
  /** Numbered, and of a kind that is not read; cleaned up with its version. */
  | { readonly kind: 'other'; readonly version: number; readonly key: string; readonly bytes: number; readonly modifiedMs: number }

/** A checkpoint that has all its parts. */
export interface CheckpointFiles {
  readonly version: number
  readonly format: 'parquet' | 'json'
  readonly keys: readonly string[]
  /** Without sidecars. */
  readonly bytes: number
  readonly modifiedMs: number
}

export interface LogListing {
  /** In order. */
  readonly commits: readonly number[]
  /** The size of each of them. */
  readonly commitBytes: readonly number[]
  /** Complete ones, oldest first. */
  readonly checkpoints: readonly CheckpointFiles[]
  /** Whether any file of a checkpoint was listed, even of an incomplete one. */
  readonly hasCheckpointFiles: boolean
  /** The listing ended at `filesMax`; more files may follow. */
  readonly truncated: boolean
  /** Number of numbered files of any kind in the pages that were listed. */
  readonly seen: number
}

/** Reading so many bytes of JSON takes about a tenth of a second. They describe some thousand files. */
const largeLogBytes = 2 * 1024 * 1024
/** About how many bytes of JSON a byte of a checkpoint stands for. */
const checkpointExpansion = 8

/** Whether reading a checkpoint and the commits after it takes so long that other tables must not wait for it. */
export function isLargeLog(checkpointBytes: number, commitBytes: number): boolean {
  return checkpointExpansion * checkpointBytes + commitBytes > largeLogBytes
}

export function lastCheckpointKey(location: string): string {
  return `${deltaLogPrefix(location)}_last_checkpoint`
}

export function checkpointKey(location: string, version: number): string {
  return `${deltaLogPrefix(location)}${digits20(version)}.checkpoint.parquet`
}

/** Upper bound for versions. No log gets that far, and sums of two versions stay exact. */
const versionMax = 2 ** 50

/** Parses the key of a file in the log. Returns null if the file is not numbered, or has an impossible number. */
export function parseLogFile(
  prefix: string,
  file: { readonly key: string; readonly bytes: number; readonly modifiedMs: number },
): LogFile | null {
  const name = file.key.slice(prefix.length)
  const match = /^(\d{20})\.(.+)$/.exec(name)
  if (match === null) return null
  const version = Number(match[1])
  if (version > versionMax) return null
  const base = { version, key: file.key, bytes: file.bytes, modifiedMs: file.modifiedMs }
  const rest = match[2] as string
  if (rest === 'json') return { kind: 'commit', ...base }
  if (rest === 'checkpoint.parquet') return { kind: 'checkpoint', ...base, format: 'parquet', part: 1, parts: 1 }
  const multi = /^checkpoint\.(\d{10})\.(\d{10})\.parquet$/.exec(rest)
  if (multi !== null) return { kind: 'checkpoint', ...base, format: 'parquet', part: Number(multi[1]), parts: Number(multi[2]) }
  const v2 = /^checkpoint\.([0-9a-zA-Z-]{36})\.(json|parquet)$/.exec(rest)
  if (v2 !== null) {
    const format = v2[2] === 'json' ? 'json' : 'parquet'
    return { kind: 'checkpoint', ...base, format, part: 1, parts: 1, unique: v2[1] as string }
  }
  return { kind: 'other', ...base }
}

/** Everything numbered from `fromVersion` on, a page at a time. */
export async function* listLogFiles(store: ObjectStore, location: string, fromVersion: number): AsyncGenerator<LogFile[]> {
  const prefix = deltaLogPrefix(location)
  for await (const page of listPages(store, prefix, { after: prefix + digits20(fromVersion) })) {
    const files: LogFile[] = []
    let numbered = true
    for (const file of page) {
      const parsed = parseLogFile(prefix, file)
      if (parsed !== null) files.push(parsed)
      else if (file.key.slice(prefix.length) > '9') numbered = false
    }
    yield files
    if (!numbered) return
  }
}

export interface ListLogOptions {
  /** Last version, inclusive. Default: the end. */
  readonly toVersion?: number
  /** The listing ends with the page that reaches this number of files. */
  readonly filesMax?: number
}

/** Commits and complete checkpoints from `fromVersion` on. */
export async function listLog(
  store: ObjectStore,
  location: string,
  fromVersion: number,
  { toVersion = Infinity, filesMax = Infinity }: ListLogOptions = {},
): Promise<LogListing> {
  const commits: number[] = []
  const commitBytes: number[] = []
  const files: LogFile[] = []
  let seen = 0
  const listing = (truncated: boolean): LogListing => ({
    commits,
    commitBytes,
    checkpoints: completeCheckpoints(files),
    hasCheckpointFiles: files.length > 0,
    truncated,
    seen,
  })
  for await (const page of listLogFiles(store, location, fromVersion)) {
    seen += page.length
    for (const file of page) {
      if (file.version > toVersion) return listing(false)
      if (file.kind === 'commit') {
        commits.push(file.version)
        commitBytes.push(file.bytes)
      } else if (file.kind === 'checkpoint') files.push(file)
    }
    if (seen >= filesMax) return listing(true)
  }
  return listing(false)
}

/** Groups the parts of checkpoints; those that lack a part are left out. Oldest first. */
export function completeCheckpoints(files: readonly LogFile[]): CheckpointFiles[] {
  const groups = new Map<string, Extract<LogFile, { kind: 'checkpoint' }>[]>()
  for (const file of files) {
    if (file.kind !== 'checkpoint') continue
    const group = `${digits20(file.version)}/${file.unique ?? ''}/${file.format}/${file.parts}`
    groups.getOrInsert(group, []).push(file)
  }
  const complete: CheckpointFiles[] = []
  for (const members of groups.values()) {
    const first = members[0]
    if (first === undefined || members.length !== first.parts || members.some(({ part, parts }) => part < 1 || part > parts)) continue
    complete.push({
      version: first.version,
      format: first.format,
      keys: members.toSorted((a, b) => a.part - b.part).map(member => member.key),
      bytes: members.reduce((sum, member) => sum + member.bytes, 0),
      modifiedMs: Math.max(...members.map(member => member.modifiedMs)),
    })
  }
  return complete.toSorted((a, b) => a.version - b.version)
}

/**
 * Returns the greatest version that has any file, or -1 if there is none. The number of list requests grows with the logarithm of the
 * version, so the end of a long log is found without a hint and without listing the whole log.
 */
export async function findTail(store: ObjectStore, location: string): Promise<number> {
  const prefix = deltaLogPrefix(location)
  const versionAtOrAfter = async (version: number): Promise<number> => {
    const [file] = await store.list(prefix, { after: prefix + digits20(version), limit: 1 })
    return file === undefined ? -1 : (parseLogFile(prefix, file)?.version ?? -1)
  }
  let low = await versionAtOrAfter(0)
  if (low === -1) return -1
  let step = 1024
  let high = Infinity
  while (high === Infinity) {
    const found = await versionAtOrAfter(low + step)
    if (found === -1) high = low + step
    else low = found
    step *= 2
  }
  // Some file is at `low`; none is at or after `high`.
  while (high - low > 1) {
    const middle = low + Math.floor((high - low) / 2)
    const found = await versionAtOrAfter(middle)
    if (found === -1) high = middle
    else low = found
  }
  return low
}
