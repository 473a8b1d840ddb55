/**
 * The *target*: the store that holds the backups of one cluster (docs/internals/FORMATS.md, "Backups"). A backup is complete once its
 * manifest exists.
 *
 * The *chain* has an empty object for each backup, whose key says when the backup expires and which one it follows, so that an expiry need
 * not read all backups. A *sweep* deletes the objects that no backup names. A *cut* is a consistent state of the cluster, as a backup has
 * read it from the store.
 */
import { gunzipSync, gzipSync } from 'node:zlib'
import { provingAbsence } from '../objects/absence.ts'
import { bodyBytes } from '../objects/keys.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { Env } from '../env.ts'
import { removeTemps } from '../objects/directory-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { UNKNOWN, byAge, chainEntryOf, chainKey, chainPrefix, sweepByChain, sweepByContents } from './chain.ts'
import type { ChainEntry, KeysOf } from './chain.ts'
import type { Cut } from './cut.ts'
import { BackupError } from './errors.ts'
import { checksumOf, eachObject, listAll, readObject, sizesOf } from './objects.ts'
import type { OnProgress } from './objects.ts'
import { isInFuture } from '../tasks/in-future.ts'

const FORMAT = 1
const LABEL_KEY = 'bayou-backups.json'
const MANIFESTS = 'manifests/'
const LEASES = 'running/'
const SWEEP = 'sweep-'
const LEASE_MS = 120_000
const RENEW_MS = 10_000

/** Copies of the store's objects, which backups share. */
export const sharedPrefix = 'objects/'
/** Objects that belong to a single backup. */
const ownPrefix = 'backups/'

export const ownKey = (id: string, name: string): string => `${ownPrefix}${id}/${name}`

export interface Copy {
  /** The key of the copy in the target. */
  readonly at: string
  readonly bytes: number
  /** CRC-32C. */
  readonly crc: number
}

export interface ObjectCopy extends Copy {
  /** The key of the original in the cluster's store. */
  readonly key: string
  /** With key and size, it tells whether an earlier backup has this content. 0 for a file whose name is never used again. */
  readonly stamp: number
}

export interface Manifest {
  readonly id: string
  readonly clusterId: string
  /** When the backup began to read tables. */
  readonly startedMs: number
  /** The backup has everything that was acknowledged before this time. */
  readonly atMs: number
  /** Null if it never expires. */
  readonly expiresMs: number | null
  /** Number of topics, without internal and deleted ones. */
  readonly topics: number
  readonly bytes: number
  /** The bytes that earlier backups did not have. */
  readonly copiedBytes: number
  readonly warnings: readonly string[]
  /** The one of `warnings` that names lost files, or null. Absent before 0.6.0, so read it with `lossWarningOf`. */
  readonly lossWarning?: string | null
  /** The attached tables, for which the backup has only the offsets of the rows. Absent if there are none, and in backups of 0.3.0. */
  readonly attachedTables?: readonly AttachedTable[]
  readonly contents: Copy
}

export interface AttachedTable {
  readonly topic: string
  /** The address of the table. */
  readonly table: string
}

export interface Contents {
  /** A snapshot of the journal. */
  readonly journal: Copy
  /** The body of a lane checkpoint, whose batch references point into `batches`. */
  readonly partitions: Copy
  readonly batches: readonly Copy[]
  readonly objects: readonly ObjectCopy[]
  /** Absent in backups of 0.3.0. */
  readonly aborted?: Cut['aborted']
  /** The keys of copies for a cut that was given up. They are deleted with the backup. */
  readonly strays?: readonly string[]
}

export interface Damage {
  readonly key: string
  readonly problem: string
}

/** A backup whose manifest cannot be read. */
export interface UnknownBackup extends Damage {
  readonly id: string
  /** Derived from the id; NaN if the id is malformed. */
  readonly startedMs: number
}

export interface Expiry {
  /** The ids of the expired backups. */
  readonly expired: readonly string[]
  /** False if unused objects had to stay, because a backup is running or damaged. */
  readonly isSwept: boolean
  /** The id of a backup that stays and whose objects are not known. */
  readonly damaged?: string
}

/** The cluster whose backups a target holds. */
export interface Owner {
  readonly clusterId: string
  /** The URL of its store. */
  readonly store: string
  /** Whether the store at another URL is this one, or has become this one by a move. */
  wasAt(url: string): Promise<boolean>
}

export function backupId(startedMs: number, env: Env): string {
  return `${new Date(startedMs).toISOString().replaceAll(/[-:]|\.\d+/g, '')}-${Buffer.from(env.uuid(), 'base64url').toString('hex', 0, 3)}`
}

const startOf = (id: string): number => Date.parse(id.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\dZ)-.*/, '$1-$2-$3:$4:$5'))

/** Methods throw BackupError and StoreError. */
export class BackupTarget {
  readonly store: ObjectStore
  readonly #env: Env

  private constructor(store: ObjectStore, env: Env) {
    this.store = store
    this.#env = env
  }

  /**
   * With `owner`, an empty store becomes that cluster's target. Refuses the target of another cluster, and the target of the original if
   * the owner's store is a copy. Backups do not depend on the label object.
   */
  static async open(store: ObjectStore, env: Env, owner?: Owner): Promise<BackupTarget> {
    const target = new BackupTarget(store, env)
    const isEmpty = (await store.list('', { limit: 100 })).every(({ key }) => key.startsWith(`${LEASES}probe-`))
    const bytes = await provingAbsence(store).get(LABEL_KEY)
    if (bytes === null && (await store.list(MANIFESTS, { limit: 1 })).length === 0) {
      if (owner === undefined) throw new BackupError(`${store.url} has no backups`)
      if (!isEmpty) throw new BackupError(`${store.url} is not empty, and holds no backups`, 'Choose an empty folder or prefix.')
    }
    if (owner === undefined) return target
    const label = bytes === null ? null : labelOf(bytes)
    const clusterId = (label ?? (await target.list()).backups.at(-1))?.clusterId ?? owner.clusterId
    if (clusterId !== owner.clusterId)
      throw new BackupError(`${store.url} holds the backups of another cluster, ${clusterId}`, 'Choose an empty folder or prefix.')
    if (label?.store === owner.store) return target
    if (label !== null && !(await owner.wasAt(label.store)))
      throw new BackupError(
        `${store.url} holds the backups of ${label.store}, of which ${owner.store} is a copy`,
        `Choose an empty folder or prefix. If the store has moved for good, delete ${LABEL_KEY} in the target.`,
      )
    await store.put(LABEL_KEY, [encode({ clusterId, store: owner.store })])
    return target
  }

  /** The address of the store from which the last backup was made. Null if the label is missing or damaged. */
  async originalStore(): Promise<string | null> {
    const bytes = await provingAbsence(this.store).get(LABEL_KEY)
    return (bytes && labelOf(bytes)?.store) ?? null
  }

  /** Returns the backups, oldest first. Reads every manifest. */
  async list(): Promise<{ readonly backups: Manifest[]; readonly damaged: UnknownBackup[] }> {
    return await this.#manifests(await this.ids())
  }

  /** The ids of all backups, including damaged ones. */
  async ids(): Promise<string[]> {
    return [...(await this.#manifestSizes()).keys()]
  }

  /**
   * Corrects the times of backups that were made by a clock that was ahead. They would count as newer than later backups and erasures. A
   * time is wrong if it is in the future both for this machine and for the target. Returns the corrected backups. Must be called within
   * `whileWriting(id)`.
   */
  async redate(id: string): Promise<Manifest[]> {
    const ahead = (await this.ids()).filter(other => isInFuture(startOf(other), this.#env.clock.now()))
    if (ahead.length === 0) return []
    const nowMs = Math.max(this.#env.clock.now(), (await this.store.head(`${chainPrefix}${id}`))?.modifiedMs ?? Infinity)
    const wrong = (await this.#manifests(ahead)).backups.filter(({ atMs }) => isInFuture(atMs, nowMs))
    const corrected: Manifest[] = []
    // The oldest comes first, so that the order is right after each step.
    for (const [at, backup] of wrong.entries()) {
      const writtenMs = Math.floor((await this.store.head(manifestKey(backup.id)))?.modifiedMs ?? Infinity)
      const atMs = Math.min(Math.max(writtenMs, corrected.at(-1)?.atMs ?? 0), startOf(id) - wrong.length + at)
      const errorMs = backup.atMs - atMs
      const manifest = { ...backup, atMs, startedMs: backup.startedMs - errorMs, expiresMs: backup.expiresMs && backup.expiresMs - errorMs }
      await this.store.delete((await listAll(this.store, `${chainPrefix}${backup.id}`)).map(({ key }) => key))
      await this.store.put(manifestKey(backup.id), [encode(manifest)])
      corrected.push(manifest)
    }
    return corrected
  }

  /** The newest backup whose contents can be read. */
  async newest(): Promise<{ readonly backup: Manifest; readonly contents: Contents } | null> {
    return await this.#newestOf((await this.#chain()).entries)
  }

  async contentsOf({ contents }: Manifest): Promise<Contents> {
    return JSON.parse(gunzipSync(Buffer.concat(await this.read(contents))).toString()) as Contents
  }

  /** Throws BackupError if the object is missing or differs from what was written. */
  async read(copy: Copy): Promise<Uint8Array[]> {
    const parts = await readObject(this.store, copy.at, copy.bytes)
    const problem = problemOf(parts, copy)
    if (problem !== null)
      throw new BackupError(`${copy.at} in ${this.store.url} ${problem}`, 'bayou backup verify says which backups are whole.')
    return parts!
  }

  async write(at: string, parts: readonly Uint8Array[]): Promise<Copy> {
    await this.store.put(at, parts)
    return { at, bytes: bodyBytes(parts), crc: checksumOf(parts) }
  }

  /**
   * Completes a backup by writing its contents, its chain entry and its manifest. `follows` is the id of the previous backup, or one of the
   * special values of `ChainEntry.follows`.
   */
  async complete(summary: Omit<Manifest, 'contents'>, contents: Contents, follows = UNKNOWN): Promise<Manifest> {
    // A sweep may have run while this process was paused for longer than its lease.
    const present = await this.sizesOf(copiesOf(contents))
    const gone = copiesOf(contents).find(({ at, bytes }) => present.get(at) !== bytes)
    if (gone !== undefined) throw new BackupError(`${gone.at} was deleted from ${this.store.url} during the backup`, 'Run it again.')
    const written = await this.write(ownKey(summary.id, 'contents.json.gz'), [gzipSync(JSON.stringify(contents))])
    const manifest = { ...summary, contents: written }
    const body = encode(manifest)
    await this.store.put(chainKey({ ...summary, manifestBytes: body.length, follows }), [])
    await this.store.delete([`${chainPrefix}${summary.id}`])
    await this.store.put(manifestKey(summary.id), [body])
    return manifest
  }

  /** The sizes that these copies have now, by `at`. */
  async sizesOf(copies: readonly Copy[]): Promise<Map<string, number>> {
    const keys = copies.map(({ at }) => at)
    const folders = Map.groupBy(keys, key => (key.startsWith(sharedPrefix) ? sharedPrefix : key.slice(0, key.lastIndexOf('/') + 1)))
    const sizes = await Promise.all(Array.from(folders, ([prefix, inFolder]) => sizesOf(this.store, prefix, inFolder)))
    return new Map(sizes.flatMap(some => [...some]))
  }

  /** Reads every object of these backups once, and returns the damage of each backup. */
  async verify(backups: readonly Manifest[], onProgress: OnProgress): Promise<Map<Manifest, Damage[]>> {
    const damage = new Map(backups.map(backup => [backup, [] as Damage[]]))
    const wanted = new Map<string, Copy & { readonly users: Manifest[] }>()
    for (const backup of backups) {
      const { at, bytes } = backup.contents
      const problem = problemOf(await readObject(this.store, at, bytes), backup.contents)
      if (problem !== null) damage.get(backup)!.push({ key: at, problem })
      for (const copy of problem === null ? copiesOf(await this.contentsOf(backup)) : []) {
        const name = `${copy.at}/${copy.crc}`
        ;(wanted.get(name) ?? wanted.set(name, { ...copy, users: [] }).get(name)!).users.push(backup)
      }
    }
    await eachObject([...wanted.values()], 'Verifying', onProgress, async copy => {
      const problem = problemOf(await readObject(this.store, copy.at, copy.bytes), copy)
      if (problem !== null) for (const backup of copy.users) damage.get(backup)!.push({ key: copy.at, problem })
    })
    return damage
  }

  /**
   * Deletes the backups that `isOver` picks, except the newest one whose objects are known, and then all objects that no backup names. It
   * reads all backups only with `isThorough`, or if their chain is broken.
   */
  async expire(isOver: (backup: Pick<Manifest, 'id' | 'atMs' | 'expiresMs'>) => boolean, isThorough = false): Promise<Expiry> {
    return await this.#leased(`${SWEEP}${this.#env.uuid()}`, async others => {
      const isAlone = (await others()).length === 0
      const { entries, damaged, keys } = await this.#chain(isThorough)
      const all = [...entries, ...damaged.map(({ id, startedMs }) => ({ id, atMs: startedMs, expiresMs: null }))]
      const over = all.filter(one => isOver(one))
      const newest = over.length === 0 ? null : await this.#newestOf(entries)
      const expired = over.map(({ id }) => id).filter(id => newest !== null && id !== newest.backup.id)
      const keysOf: KeysOf = async id => {
        const found = await this.#readable(id)
        return found === null ? null : [found.backup.contents.at, ...keysIn(found.contents)]
      }
      // Any other key comes from an interrupted backup or expiry, which may have left objects behind.
      const isWhole = damaged.length === 0 && keys.size === entries.length && entries.every(entry => keys.has(chainKey(entry)))
      const quick = isAlone && isWhole && !isThorough ? await sweepByChain(entries, new Set(expired), keysOf) : null
      await this.store.delete(expired.map(manifestKey))
      const stays = ({ id }: { readonly id: string }): boolean => !expired.includes(id)
      const unknown = damaged.find(stays)
      if (!isAlone || unknown !== undefined) return { expired, isSwept: false, ...(unknown && { damaged: unknown.id }) }
      const sweep = quick ?? (await sweepByContents(entries.filter(stays), await this.#objectKeys(), keysOf))
      if ('damaged' in sweep) return { expired, isSwept: false, damaged: sweep.damaged }
      // If this process was paused, a new backup may have begun to use the unused objects.
      const known = new Set(all.map(({ id }) => id))
      if ((await others()).length > 0 || (await this.ids()).some(id => !known.has(id))) return { expired, isSwept: false }
      await this.store.delete(sweep.unused)
      await removeTemps(this.store.url, this.#env.clock.now())
      const wanted = new Set(sweep.chain.map(chainKey))
      const lacking = [...wanted].filter(key => !keys.has(key))
      await atOnce(16, lacking, key => this.store.put(key, []))
      await this.store.delete([...keys].filter(key => !wanted.has(key)))
      return { expired, isSwept: true }
    })
  }

  /** Runs `work` while nothing is swept. Backups may run at the same time. */
  async whileWriting<T>(id: string, work: () => Promise<T>): Promise<T> {
    return await this.#leased(id, async others => {
      while ((await others()).some(name => name.startsWith(SWEEP))) await this.#env.clock.sleep(1000)
      await this.store.put(`${chainPrefix}${id}`, [])
      return await work()
    })
  }

  /** An entry for each backup, the oldest first, and all keys of the chain. Reads the manifests that the chain lacks, or all. */
  async #chain(readsAll = false): Promise<{ entries: ChainEntry[]; damaged: UnknownBackup[]; keys: Set<string> }> {
    const [sizes, listed] = await Promise.all([this.#manifestSizes(), listAll(this.store, chainPrefix)])
    const keys = new Set(listed.map(({ key }) => key))
    const stored = readsAll ? [] : [...keys].flatMap(key => chainEntryOf(key) ?? [])
    const entries = new Map(stored.filter(({ id, manifestBytes }) => sizes.get(id) === manifestBytes).map(entry => [entry.id, entry]))
    const { backups, damaged } = await this.#manifests([...sizes.keys()].filter(id => !entries.has(id)))
    for (const { id, atMs, expiresMs } of backups)
      entries.set(id, { id, atMs, expiresMs, manifestBytes: sizes.get(id) ?? 0, follows: UNKNOWN })
    return { entries: [...entries.values()].sort(byAge), damaged, keys }
  }

  /** The size of each manifest, by backup id. */
  async #manifestSizes(): Promise<Map<string, number>> {
    const manifests = (await listAll(this.store, MANIFESTS)).filter(({ key }) => key.endsWith('.json'))
    return new Map(manifests.map(({ key, bytes }) => [key.slice(MANIFESTS.length, -'.json'.length), bytes]))
  }

  async #manifests(ids: readonly string[]): Promise<{ backups: Manifest[]; damaged: UnknownBackup[] }> {
    const [backups, damaged]: [Manifest[], UnknownBackup[]] = [[], []]
    await atOnce(16, ids, async id => {
      const key = manifestKey(id)
      const bytes = await provingAbsence(this.store).get(key)
      try {
        if (bytes !== null) backups.push(decode(bytes, key) as Manifest)
      } catch (error) {
        if (!(error instanceof BackupError)) throw error
        damaged.push({ id, startedMs: startOf(id), key, problem: error.message.slice(key.length + 1) })
      }
    })
    return { backups: backups.sort(byAge), damaged }
  }

  /** Null if the backup is damaged or gone. */
  async #readable(id: string): Promise<{ backup: Manifest; contents: Contents } | null> {
    const [backup] = (await this.#manifests([id])).backups
    const contents = backup === undefined ? null : await this.contentsOf(backup).catch(unlessDamaged)
    return contents === null ? null : { backup: backup!, contents }
  }

  async #newestOf(entries: readonly ChainEntry[]): Promise<{ backup: Manifest; contents: Contents } | null> {
    for (const { id } of entries.toReversed()) {
      const found = await this.#readable(id)
      if (found !== null) return found
    }
    return null
  }

  /** The keys of all objects that a backup can refer to. */
  async #objectKeys(): Promise<string[]> {
    const objects = await Promise.all([sharedPrefix, ownPrefix].map(prefix => listAll(this.store, prefix)))
    return objects.flat().map(({ key }) => key)
  }

  /**
   * Runs `work` under a lease. Each process writes its lease before it lists the others, so that at least one of two sees the other. Only
   * the store's clock is used.
   */
  async #leased<T>(name: string, work: (others: () => Promise<string[]>) => Promise<T>): Promise<T> {
    const key = `${LEASES}${name}`
    return await whileRenewed(this.store, this.#env, key, () =>
      work(async () => {
        await this.store.put(key, [])
        const leases = await listAll(this.store, LEASES)
        const nowMs = Math.max(...leases.map(({ modifiedMs }) => modifiedMs))
        const lapsed = leases.filter(({ modifiedMs }) => nowMs - modifiedMs > LEASE_MS)
        await this.store.delete(lapsed.map(lease => lease.key))
        return leases.filter(lease => lease.key !== key && !lapsed.includes(lease)).map(lease => lease.key.slice(LEASES.length))
      }),
    )
  }
}

/** Keeps rewriting an empty object during `work`. It expires by itself, so neither a renewal nor its deletion has to succeed. */
export async function whileRenewed<T>(store: ObjectStore, { clock }: Env, key: string, work: () => Promise<T>): Promise<T> {
  const ended = new AbortController()
  const renewing = (async (): Promise<void> => {
    while (!ended.signal.aborted) {
      await Promise.allSettled([store.put(key, [])])
      await clock.sleep(RENEW_MS, ended.signal)
    }
  })()
  try {
    return await work()
  } finally {
    ended.abort()
    await renewing
    await Promise.allSettled([store.delete([key])])
  }
}

/** Throws StoreError unless the target accepts writes. The probe object counts as a lease, so it expires if it is left behind. */
export async function probeWrite(store: ObjectStore, env: Env): Promise<void> {
  const key = `${LEASES}probe-${env.uuid()}`
  await store.put(key, [])
  await store.delete([key])
}

export function unlessDamaged(error: unknown): null {
  if (error instanceof BackupError) return null
  throw error
}

export function copiesOf({ journal, partitions, batches, objects }: Contents): Copy[] {
  return [journal, partitions, ...batches, ...objects]
}

/** The keys in the target that these contents keep from being deleted. */
export function keysIn(contents: Contents): string[] {
  return [...copiesOf(contents).map(({ at }) => at), ...(contents.strays ?? [])]
}

const manifestKey = (id: string): string => `${MANIFESTS}${id}.json`

function problemOf(parts: readonly Uint8Array[] | null, { bytes, crc }: Copy): string | null {
  if (parts === null) return 'is missing'
  if (bodyBytes(parts) !== bytes) return `does not have ${bytes} bytes`
  return checksumOf(parts) === crc ? null : 'has another checksum'
}

function encode(fields: object): Uint8Array {
  return Buffer.from(`${JSON.stringify({ v: FORMAT, ...fields, crc: checksumOf([Buffer.from(JSON.stringify(fields))]) })}\n`)
}

class NewerBackupError extends BackupError {}

function decode(bytes: Uint8Array, key: string): object {
  let parsed: { readonly v?: unknown; readonly crc?: unknown }
  try {
    parsed = { ...(JSON.parse(Buffer.from(bytes).toString()) as object) }
  } catch {
    throw new BackupError(`${key} is damaged`)
  }
  const { v, crc, ...fields } = parsed
  if (typeof v === 'number' && v > FORMAT) throw new NewerBackupError(`${key} was written by a newer release`)
  if (crc !== checksumOf([Buffer.from(JSON.stringify(fields))])) throw new BackupError(`${key} is damaged`)
  return fields
}

/** Returns null if the label is damaged. */
function labelOf(bytes: Uint8Array): Omit<Owner, 'wasAt'> | null {
  try {
    return decode(bytes, LABEL_KEY) as Omit<Owner, 'wasAt'>
  } catch (error) {
    if (error instanceof NewerBackupError) throw error
    return null
  }
}
