/** Creates, expires and restores backups, given the addresses of the stores. The operations throw BackupError and StoreError. */
import { createBackup, forgetBackups } from '../../storage/backup/create.ts'
import type { BackupOptions } from '../../storage/backup/create.ts'
import type { ErasureSources } from '../../storage/backup/erasures.ts'
import { BackupError } from '../../storage/backup/errors.ts'
import { lacksFiles } from '../../storage/backup/lost-files.ts'
import type { OnProgress } from '../../storage/backup/objects.ts'
import { BackupReader, readSavedBackup } from '../../storage/backup/reader.ts'
import { restoreCluster, restoreTopic } from '../../storage/backup/restore.ts'
import type { RestoredErasures, TopicChoice } from '../../storage/backup/restore.ts'
import type { AddedSchema } from '../../storage/backup/schemas.ts'
import { BackupTarget } from '../../storage/backup/target.ts'
import type { Expiry, Manifest, Owner } from '../../storage/backup/target.ts'
import { ThreadedCheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import type { LaneStoreAddress } from '../../storage/journal/cluster-changes.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { storedTopics } from '../../storage/journal/soft-deleted-topics.ts'
import { listSegments } from '../../storage/lane/listing.ts'
import type { LaneId } from '../../storage/lane/types.ts'
import { isBucketAddress } from '../../storage/objects/bucket/address.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { fullAddress, openExistingStore, openForeignStore, openStore } from '../../storage/objects/open-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import type { S3Credentials } from '../../storage/objects/s3/credentials.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { LaneStores } from '../../storage/recovery/lane-stores.ts'
import { isInternalTopic, reservedNameProblem, topicNameProblem } from '../topics/topic-names.ts'
import { wake } from '../cluster/wake.ts'
import { laneStoreOptions } from '../config/store-settings.ts'
import { realEnv as env } from '../runtime/real-env.ts'
import { awaitBufferedCommits } from './buffered-commits.ts'
import { groupsOf, leftOutOf } from './left-out.ts'
import type { LeftOut } from './left-out.ts'
import { assertApart } from './places.ts'
import { openWithKey } from './target-key.ts'
import { transactionLogOf } from './transaction-log.ts'

/** Time limit of a store request. A backup copies whole files, which takes longer than the requests of a broker. */
const REQUEST_MS = 300_000
const TAKE_OVER_MS = 15_000

export interface Places {
  readonly target: LaneStoreAddress
  readonly options: OpenStoreOptions
  /**
   * The KMS key for writes to the target. Default: the store's key if the target accepts it, otherwise the default of the target's bucket.
   */
  readonly kmsKeyId?: string | undefined
  /** Wraps each store that a backup opens, to count its requests. */
  readonly metered?: (store: ObjectStore) => ObjectStore
}

/** Options for opening a target for writing. */
interface Writer {
  readonly warn: (message: string) => void
  readonly owner?: Owner
}

export interface Created {
  readonly backup: Manifest
  readonly expired: Expiry['expired']
}

/** Makes a backup, and then deletes those that have expired. */
export async function backUp(places: Places, url: string, options: BackupOptions): Promise<Created> {
  await using open = new AsyncDisposableStack()
  assertApart(places.target, url)
  const { store: main, journal, checkpoints } = await openCluster(open, places, url, true)
  assertApart(places.target, url, main.endpoint)
  const openLanes = (at: LaneStoreAddress): Promise<ObjectStore> =>
    openExistingStore(at.address, env, laneStoreOptions(places.options, at)).then(places.metered)
  const store = closed(open, new LaneStores({ env, main, mainAddress: fullAddress(url), open: openLanes }))
  await store.start(journal, true).catch((error: unknown) => {
    throw error instanceof LaneStoreError ? new BackupError(error.message) : error
  })
  const owner: Owner = { clusterId: journal.state.clusterId!, store: main.url, wasAt: at => wasAt(main, at) }
  const target = await openTarget(open, places, { warn: options.warn, owner })
  await awaitBufferedCommits(journal.state, env.clock)
  const backup = await createBackup({ store, env, journal, checkpoints, transactions: transactionLogOf(store) }, target, options)
  try {
    const isOver = lacksFiles(backup) ? await expiryRuleOf(target, options.warn) : hasExpired
    const { expired, isSwept, damaged } = await target.expire(isOver, options.isFull)
    if (damaged !== undefined) options.warn(unsweptText(damaged))
    if (isSwept) await forgetBackups(main, target, backup.atMs)
    return { backup, expired }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    options.warn(`the backup is complete, but expired ones may remain: ${error.message}`)
    return { backup, expired: [] }
  }
}

export function unsweptText(damaged: string): string {
  return `the backup ${damaged} is damaged, so the target keeps the files of all deleted backups. bayou backup expire --id ${damaged} deletes it`
}

/**
 * Whether `store` may be the store that was at `url` earlier. Never for buckets, which have one URL at all their endpoints. A directory may
 * have been mounted elsewhere: then the earlier path has no store, or shows a probe object that is written to `store`.
 */
async function wasAt(store: ObjectStore, url: string): Promise<boolean> {
  if (isBucketAddress(url) || isBucketAddress(store.url)) return false
  await using open = new AsyncDisposableStack()
  const other = closed(open, await openForeignStore(url, env))
  if ((await other.list(journalPrefix, { limit: 1 })).length === 0) return true
  const key = `probe/${env.uuid()}`
  await store.put(key, [])
  open.defer(() => store.delete([key]))
  return (await other.head(key)) !== null
}

/**
 * Returns a function that tells whether a backup has expired. The last complete backup does not expire while later ones lack files: it may
 * have the only copy of their records, in the files from before a merge.
 */
export async function expiryRuleOf(
  target: BackupTarget,
  warn: (message: string) => void,
): Promise<(backup: Pick<Manifest, 'id' | 'expiresMs'>) => boolean> {
  const { backups } = await target.list()
  const complete = backups.findLast(backup => !lacksFiles(backup))
  if (complete !== undefined && complete !== backups.at(-1) && hasExpired(complete))
    warn(`the backup ${complete.id} has expired, but stays until a later one lacks no file, or bayou backup expire --id deletes it`)
  return backup => backup.id !== complete?.id && hasExpired(backup)
}

function hasExpired({ expiresMs }: Pick<Manifest, 'expiresMs'>): boolean {
  return expiresMs !== null && expiresMs <= env.clock.now()
}

export async function withTarget<T>(places: Places, use: (target: BackupTarget) => Promise<T>, writer?: Writer): Promise<T> {
  await using open = new AsyncDisposableStack()
  return await use(await openTarget(open, places, writer))
}

export interface Choice {
  readonly id?: string | undefined
  /** The newest backup up to this time. */
  readonly atMs?: number | undefined
}

export interface Restored extends RestoredErasures {
  readonly backup: Manifest
  readonly clusterId: string
  /** What the restore of a topic has added to the registry. */
  readonly schemas: readonly AddedSchema[]
  readonly leftOut: LeftOut
}

export interface RestoreRequest extends Choice {
  /** A store whose erasures the restore repeats. The store from which the backup was made is read anyway. */
  readonly erasuresFrom?: string | undefined
  readonly allowsIncompleteErasures: boolean
  readonly topic?: TopicChoice | undefined
  readonly keepsRecords: boolean
  readonly onProgress: OnProgress
  readonly warn: (message: string) => void
}

type ErasureStores = ErasureSources['erasuresFrom']

export async function restore(places: Places, url: string, request: RestoreRequest): Promise<Restored> {
  const { topic, keepsRecords, allowsIncompleteErasures, onProgress, warn } = request
  await using open = new AsyncDisposableStack()
  assertApart(places.target, url)
  const target = await openTarget(open, places)
  const { backups, damaged } = await target.list()
  const { id, atMs = Infinity } = request
  const newest = backups.findLast(one => one.atMs <= atMs)?.startedMs ?? 0
  // Fail if the requested backup is damaged; otherwise an older one would be restored silently. Ids have a precision of one second.
  const meant = damaged.find(one => (id === undefined ? one.startedMs > newest - 1000 && one.startedMs <= atMs : one.id === id))
  if (meant !== undefined) throw new BackupError(`${meant.key} ${meant.problem}`, 'Choose another backup with --id.')
  const backup = chosen(backups, request)
  for (const warning of backup.warnings) warn(warning)
  const named = request.erasuresFrom === undefined ? [] : [await openOriginal(open, places, request.erasuresFrom, backup)]
  const how = { target, backup, env, keepsRecords, allowsIncompleteErasures, onProgress, warn }
  const withOriginal = async (erasuresFrom: ErasureStores): Promise<Pick<ErasureSources, 'erasuresFrom' | 'originalProblem'>> => {
    if (erasuresFrom.some(({ clusterId }) => clusterId === backup.clusterId)) return { erasuresFrom }
    const address = await target.originalStore()
    if (address === null) return { erasuresFrom, originalProblem: 'the backups do not name their original store' }
    try {
      const original = await openOriginal(open, places, address, backup)
      return { erasuresFrom: [...erasuresFrom, original], originalProblem: `${address} no longer has the cluster ${backup.clusterId}` }
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof BackupError)) throw error
      return { erasuresFrom, originalProblem: `the original store cannot be read: ${error.message}` }
    }
  }
  const saved = await readSavedBackup(target, backup)
  if (topic === undefined) {
    const [sources, checkpoints] = [await withOriginal(named), closed(open, new ThreadedCheckpointEngine(env.clock))]
    const store = closed(open, await openStore(url, env, { ...places.options, deadlineMs: REQUEST_MS }))
    const leftOut = { ...leftOutOf(saved, [...storedTopics(saved.state)]), groups: [] }
    return { backup, schemas: [], leftOut, ...(await restoreCluster({ ...how, ...sources, store, checkpoints })) }
  }
  const problem = topicNameProblem(topic.name) ?? reservedNameProblem(topic.name)
  if (problem !== null || isInternalTopic(topic.name)) throw new BackupError(problem ?? `${topic.name} is the name of an internal topic`)
  const { store, journal, checkpoints } = await openCluster(open, places, url, false)
  const clusterId = journal.state.clusterId!
  const sources = await withOriginal([...named, { store, clusterId }])
  const { lane, original, ...restored } = await restoreTopic({ ...how, ...sources, store, checkpoints }, journal, topic)
  if (topic.skipsSchemas === true) warn('the schemas are not compared: ids in the records mean what they mean in this cluster')
  const [broker] = liveIncarnations(journal.state)
  await wake(broker?.endpoints ?? [])
  if (broker === undefined || !(await isTakenOver(store, lane))) warn('no broker has taken the topic yet; the next one that runs does')
  const reader = new BackupReader(target, saved, env.clock, checkpoints)
  const groups = await groupsOf(reader, { id: original.id, name: topic.from }, request)
  return { backup, clusterId, ...restored, leftOut: { ...leftOutOf(saved, [{ ...original, name: topic.name }]), groups } }
}

/**
 * Opens the store of the backed-up cluster, only to read it. If its journal is lost, `clusterId` is null and it counts as the store of
 * another cluster, whose list of erasures may be incomplete.
 */
async function openOriginal(
  open: AsyncDisposableStack,
  { options }: Places,
  url: string,
  backup: Manifest,
): Promise<{ store: ObjectStore; clusterId: string | null }> {
  const store = closed(open, await openExistingStore(url, env, options))
  if ((await store.list('meta/', { limit: 1 })).length === 0)
    throw new BackupError(`no broker has used ${url}`, `--erasures-from names the store of the cluster ${backup.clusterId}.`)
  try {
    return { store, clusterId: closed(open, await Journal.open(store, env, { isReadOnly: true })).state.clusterId }
  } catch (error) {
    if (!(error instanceof StoreError) || error.retriable) throw error
    return { store, clusterId: null }
  }
}

/** Waits until a broker has fenced the lane, so that clients find the topic. */
async function isTakenOver(store: ObjectStore, lane: LaneId): Promise<boolean> {
  for (const untilMs = env.clock.monotonic() + TAKE_OVER_MS; env.clock.monotonic() < untilMs; await env.clock.sleep(200))
    for await (const { kind } of listSegments(store, lane, 0)) if (kind === 'fence') return true
  return false
}

export function chosen(backups: readonly Manifest[], { id, atMs = Infinity }: Choice): Manifest {
  const backup = backups.findLast(one => one.atMs <= atMs && (id === undefined || one.id === id))
  if (backup !== undefined) return backup
  const wanted = id ?? (atMs === Infinity ? 'that is complete' : `from ${new Date(atMs).toJSON()} or before`)
  throw new BackupError(`there is no backup ${wanted}`, 'bayou backup list shows the backups.')
}

async function openTarget(
  open: AsyncDisposableStack,
  { target, options, kmsKeyId, metered }: Places,
  writer?: Writer,
): Promise<BackupTarget> {
  const opener = writer?.owner === undefined ? openExistingStore : openStore
  const openAs = async (how: OpenStoreOptions): Promise<ObjectStore> => closed(open, await opener(target.address, env, how).then(metered))
  const { s3 } = laneStoreOptions(options, target)
  const credentials = target.address.startsWith('s3://') ? await targetKeys() : null
  const usual = { ...options, s3: { ...s3, ...(credentials !== null && { credentials }) }, deadlineMs: REQUEST_MS }
  const store = writer === undefined ? await openAs(usual) : await openWithKey(openAs, usual, env, { kmsKeyId, warn: writer.warn })
  return await BackupTarget.open(store, env, writer?.owner)
}

/** The access keys of an S3 target, if it has others than the store. Only S3 needs the SDK, which takes long to load. */
async function targetKeys(): Promise<S3Credentials | null> {
  const { prefixedKeys } = await import('../../storage/objects/s3/credentials.ts')
  return await prefixedKeys(env.variables, 'BACKUP_')
}

async function openCluster(
  open: AsyncDisposableStack,
  { options, metered }: Places,
  url: string,
  isReadOnly: boolean,
): Promise<{ store: ObjectStore; journal: Journal; checkpoints: ThreadedCheckpointEngine }> {
  const store = closed(open, await openExistingStore(url, env, { ...options, deadlineMs: REQUEST_MS }).then(metered))
  const journal = closed(open, await Journal.open(store, env, { isReadOnly }))
  if (journal.state.clusterId === null) throw new BackupError(`no broker has used ${url}`)
  return { store, journal, checkpoints: closed(open, new ThreadedCheckpointEngine(env.clock)) }
}

function closed<T extends { close(): Promise<void> }>(open: AsyncDisposableStack, resource: T): T {
  return open.adopt(resource, () => resource.close())
}
