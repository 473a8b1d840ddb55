/**
 * Repairs a table after another writer has replaced a commit of ours. The commit that now has its version is the *winner*.
 *
 * Until the replacement is noticed, Bayou commits on top of a state that the log no longer has. A merge may then have taken files that the
 * winner had already rewritten, so that their rows are in the table twice. Such a merge is void: it is undone together with all merges of
 * its results.
 */
import type { AddFile, Commit, Metadata, RemoveFile } from './actions.ts'
import { fileKey } from './actions.ts'
import { appendedSuffix } from './app-ids.ts'
import type { TableChange } from './change.ts'
import type { VersionedCommit } from './load.ts'
import type { ReplacedCommit } from './recent-commits.ts'
import { partitionOfTxn } from './shard-commits.ts'
import type { Snapshot } from './snapshot.ts'
import { spansOf } from './spans.ts'
import { typingOf } from './typing.ts'
import { valueFieldsOf } from './value-columns.ts'
import { namesOf } from './schema.ts'

/** The log after a replaced commit, as it is now. */
export interface LaterLog {
  readonly snapshot: Snapshot
  /** All replaced commits that are known, by version. */
  readonly replaced: readonly ReplacedCommit[]
  /** All commits from the first of those versions on, with the winners. */
  readonly commits: readonly VersionedCommit[]
}

/**
 * Returns the change that puts the content of a replaced commit back into the table and undoes void merges, or null if nothing is missing.
 * A rewrite is given up if another commit has removed one of its inputs meanwhile, as it would be before its commit.
 */
export function repeatedChange(replaced: ReplacedCommit, log: LaterLog, commitId: string, nowMs: number): TableChange | null {
  const { commit } = replaced
  const { snapshot } = log
  const { lost, gone, undone, isGivenUp } = judgeReplaced(replaced, log)
  // A removed file is not live if the commit that added it was replaced as well. The files of this commit have its rows.
  const removes: RemoveFile[] = isGivenUp ? [] : commit.removes.filter(remove => snapshot.liveFile(remove) !== undefined)
  const isMissing = (add: AddFile): boolean => !snapshot.hasFile(add.path) && !gone.has(fileKey(add))
  const adds = isGivenUp ? [] : commit.adds.filter(isMissing)
  const txns = isGivenUp
    ? []
    : commit.txns
        .map(({ appId, version }) => ({ appId, from: snapshot.txn(appId) ?? null, to: version }))
        .filter(({ from, to }) => (from ?? -1) < to)
  const results = new Set([...lost, ...undone.flatMap(merge => merge.adds.map(fileKey))])
  const known = new Map([...log.replaced, ...log.commits].flatMap(one => one.commit.adds.map(add => [fileKey(add), add] as const)))
  for (const merge of undone) {
    for (const add of merge.adds) if (snapshot.liveFile(add) !== undefined) removes.push(removalOf(add, nowMs))
    for (const input of merge.removes) {
      const key = fileKey(input)
      const isBack = results.has(key) || gone.has(key) || snapshot.hasFile(input.path) || adds.some(add => fileKey(add) === key)
      if (!isBack) adds.push(known.get(key) ?? addOf(input, nowMs))
    }
  }
  if (adds.length + removes.length + txns.length === 0) return null
  const operation = removes.length === 0 ? 'STREAMING UPDATE' : removes.some(({ dataChange }) => dataChange) ? 'DELETE' : 'OPTIMIZE'
  const notes = {
    [UNDONE]: [...idsIn(commit, UNDONE), ...undone.map(idOf)],
    [REPEATED]: isGivenUp || commit.removes.length === 0 ? [] : [...idsIn(commit, REPEATED), replaced.commitId],
  }
  const noted = Object.entries(notes).filter(([, ids]) => ids.length > 0)
  const parameters = Object.fromEntries(noted.map(([name, ids]) => [name, JSON.stringify(ids)]))
  const operationParameters = noted.length === 0 ? {} : { operationParameters: { predicate: '[]', ...parameters } }
  const columns = commit.metadata === undefined ? {} : columnsAgain(commit.metadata, snapshot.metadata, isGivenUp)
  const names = commit.metadata === undefined || adds.length === 0 || isGivenUp ? {} : namesAgain(commit, snapshot.metadata)
  // Change data files must have all changes of their commit, and no others.
  const isSame = !isGivenUp && undone.length === 0 && adds.length === commit.adds.length && removes.length === commit.removes.length
  const cdc = isSame && commit.cdc !== undefined ? { cdc: commit.cdc } : {}
  return { commitId, operation, adds, removes, txns, ...operationParameters, ...columns, ...names, ...cdc }
}

/** Whether the replaced commit is a hand-over that cannot be redone, so that its rows get other offsets. */
export function isLostHandOver(replaced: ReplacedCommit, log: LaterLog): boolean {
  const { adds, txns } = replaced.commit
  if (adds.length === 0 || !txns.some(({ appId }) => appId.endsWith(appendedSuffix))) return false
  return !log.commits.some(({ commit }) => repeats(commit, replaced)) && judgeReplaced(replaced, log).isGivenUp
}

function judgeReplaced(
  { version, commit, commitId }: ReplacedCommit,
  log: LaterLog,
): LaterCommits & { readonly lost: ReadonlySet<string>; readonly isGivenUp: boolean } {
  const since = log.commits.filter(later => later.version >= version).map(later => later.commit)
  const lost = lostResults(log)
  const { gone, undone } = judgeLater(lost, log.snapshot, since)
  const isGivenUp =
    since.some(later => idsIn(later, UNDONE).includes(commitId)) ||
    commit.removes.some(remove => gone.has(fileKey(remove))) ||
    commit.adds.some(add => lost.has(fileKey(add)))
  return { lost, gone, undone, isGivenUp }
}

/** A first flush or a swap may have given the table its names. */
function namesAgain({ metadata }: Commit, now: Metadata): Pick<TableChange, 'names' | 'renames'> {
  const isLater = (typingOf(metadata!)?.epoch ?? 0) >= (typingOf(now)?.epoch ?? 0)
  return isLater && namesOf(metadata!) !== namesOf(now) ? { names: namesOf(metadata!), renames: true } : {}
}

/** Returns the column changes that redo a replaced commit with the metadata `ours`. */
function columnsAgain(ours: Metadata, now: Metadata, isGivenUp: boolean): Pick<TableChange, 'columns' | 'widens' | 'dropped' | 'typing'> {
  const [from, to] = [typingOf(now), typingOf(ours)]
  const columns = valueFieldsOf(ours)
  if (from === null || to === null || to.epoch <= from.epoch) return { columns, widens: !isGivenUp }
  // A swap that is given up is made anew by its job.
  return isGivenUp ? {} : { columns, dropped: (from.swap?.columns ?? []).map(name => name.split('.')), typing: { from, to } }
}

/**
 * Whether a later commit may have flushed records of a replaced flush once more. A successor does that if it has no copy of the flush, and
 * finds the table without it.
 */
export function isFlushedAgain({ version, commit }: ReplacedCommit, { commits }: LaterLog): boolean {
  const ends = new Map(commit.txns.map(txn => [txn.appId, txn.version]))
  const firsts = Map.groupBy(commit.adds.flatMap(spansOf), ({ partition }) => partition)
  return commits.some(later => {
    const txns = later.version < version ? [] : later.commit.txns.filter(({ appId }) => ends.has(appId))
    if (txns.some(txn => txn.version <= ends.get(txn.appId)!)) return true
    const moved = new Set(txns.map(partitionOfTxn))
    const spans = moved.size === 0 ? [] : later.commit.adds.flatMap(spansOf).filter(({ partition }) => moved.has(partition))
    return spans.some(({ partition, first, last }) => firsts.get(partition)?.some(span => span.first >= first && span.first <= last))
  })
}

/** Whether a commit has made a replaced rewrite again. */
export function repeats(commit: Commit, { commitId }: ReplacedCommit): boolean {
  return idsIn(commit, REPEATED).includes(commitId)
}

/** Operation parameter with the commit ids of merges that a commit has undone, as a JSON array. */
const UNDONE = 'undone'
/** Operation parameter with the commit ids of replaced rewrites that a commit has made again, as a JSON array. */
const REPEATED = 'repeated'

function idsIn({ commitInfo }: Commit, parameter: string): readonly string[] {
  const ids = commitInfo?.bayouCommitId === undefined ? undefined : commitInfo.operationParameters?.[parameter]
  return typeof ids === 'string' ? (JSON.parse(ids) as string[]) : []
}

function idOf({ commitInfo }: Commit): string {
  return commitInfo?.bayouCommitId ?? ''
}

/**
 * Results of replaced rewrites that cannot be made again, because their inputs were taken by others or are such results themselves. Rewrites
 * that a repair has already made again or undone are not among them.
 */
function lostResults({ snapshot, replaced, commits }: LaterLog): ReadonlySet<string> {
  const takenAt = new Map(commits.flatMap(({ version, commit }) => commit.removes.map(remove => [fileKey(remove), version] as const)))
  const settled = new Set(commits.flatMap(({ commit }) => [...idsIn(commit, REPEATED), ...idsIn(commit, UNDONE)]))
  const lost = new Set<string>()
  for (const { version, commitId, commit } of replaced) {
    const isTaken = (remove: RemoveFile): boolean =>
      lost.has(fileKey(remove)) || ((takenAt.get(fileKey(remove)) ?? -1) >= version && snapshot.liveFile(remove) === undefined)
    if (!settled.has(commitId) && (commit.removes.some(isTaken) || isAbandoned(commit, commits)))
      for (const add of commit.adds) lost.add(fileKey(add))
  }
  return lost
}

/**
 * Whether the commit is a hand-over whose offsets were declared a gap by a broker that did not know of it. Consumers may have passed them.
 */
function isAbandoned({ txns }: Commit, commits: LaterLog['commits']): boolean {
  const ends = new Map(txns.filter(({ appId }) => appId.endsWith(appendedSuffix)).map(({ appId, version }) => [appId, version]))
  return commits.some(({ commit }) => commit.adds.length === 0 && commit.txns.some(({ appId, version }) => ends.get(appId) === version))
}

interface LaterCommits {
  /** Files whose rows were deleted or are in other files. */
  readonly gone: ReadonlySet<string>
  /** Void merges of Bayou. */
  readonly undone: readonly Commit[]
}

function judgeLater(lost: ReadonlySet<string>, snapshot: Snapshot, since: readonly Commit[]): LaterCommits {
  const results = new Set(lost)
  const gone = new Set<string>()
  const undone: Commit[] = []
  const undoneBefore = new Set(since.flatMap(commit => idsIn(commit, UNDONE)))
  for (const commit of since) {
    if (undoneBefore.has(idOf(commit))) continue
    const isOwn = commit.commitInfo?.bayouCommitId !== undefined
    if (isOwn && commit.removes.some(remove => gone.has(fileKey(remove)) || results.has(fileKey(remove)))) {
      undone.push(commit)
      for (const add of commit.adds) results.add(fileKey(add))
      continue
    }
    for (const remove of commit.removes) gone.add(fileKey(remove))
    for (const add of commit.adds) gone.delete(fileKey(add))
  }
  // If another writer has merged the duplicate rows since, they can no longer be told apart.
  const inputs = new Set(undone.flatMap(({ removes }) => removes.map(fileKey)))
  const canUndo = undone.every(({ adds }) => adds.every(add => snapshot.liveFile(add) !== undefined || inputs.has(fileKey(add))))
  if (canUndo) return { gone, undone }
  for (const { removes } of undone) for (const remove of removes) gone.add(fileKey(remove))
  return { gone, undone: [] }
}

function removalOf(add: AddFile, nowMs: number): RemoveFile {
  const { path, partitionValues, size } = add
  return { path, dataChange: false, deletionTimestamp: nowMs, extendedFileMetadata: true, partitionValues, size }
}

/** The action that adds a removed file again. Its statistics are not in the log any more. Readers find the offsets in the file. */
export function addOf({ path, partitionValues = {}, size = 0, deletionVector }: RemoveFile, nowMs: number): AddFile {
  const vector = deletionVector === undefined ? {} : { deletionVector }
  return { path, partitionValues, size, modificationTime: nowMs, dataChange: false, ...vector }
}
