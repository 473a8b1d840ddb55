/**
 * Objects as files of a local directory: the embedded default.
 *
 * An object appears whole or not at all, even if the process is killed: its bytes are written to `.tmp/`, synced, and then linked
 * (create) or renamed (replace) to their name, and the folder is synced before the write is acknowledged. `link()` fails if the
 * name is taken, even by another process, which makes it the conditional write. `exists` is returned only after a sync of the
 * folder, because the process that created the object may have died between its link and its sync.
 *
 * Other programs write to the folders of tables. Their symbolic links must not make the broker read, list, write or delete anything else.
 * So only links that the operator has made are followed: the root, the folders in it, and those in Bayou's own folders, such as
 * `topics/orders`. In a foreign store only the root may be a link.
 */
import * as fs from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path'
import type { Env } from '../env.ts'
import { partBytes } from '../limits.ts'
import { ownFolders } from '../paths.ts'
import { DurableFolders, makeFolders, racesMax, syncFolder } from './durable-folders.ts'
import {
  close,
  codeOf,
  fdatasync,
  fstat,
  identityOf,
  isAbsent,
  isFolder,
  link,
  lstat,
  mkdir,
  open,
  orNull,
  readFully,
  readdir,
  rename,
  stat,
  unlink,
  writeFully,
} from './file-calls.ts'
import { assertKey, assertPrefix, assertRange, compareKeys, tempFolder } from './keys.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome, StoreErrorKind } from './object-store.ts'
import { StoreError, fullHint } from './object-store.ts'

/** A file in `.tmp/` that was not touched for this long is left over; a live writer that loses it writes it again. */
const staleTempMs = 10 * 60_000
/** Maximum concurrent `stat` calls in a listing. */
const statsInFlight = 32
/** Without O_NONBLOCK, opening a named pipe would hold a thread of the pool for ever. */
const readFlags = fs.constants.O_RDONLY | fs.constants.O_NONBLOCK | fs.constants.O_NOFOLLOW

/**
 * Opens (and creates) a directory store. Left-over temporary files are removed.
 * Throws StoreError: `denied` without permission, `unsupported` if the file system has no hard links, `invalid` if the path is no folder.
 */
export async function openDirectoryStore(path: string, env: Pick<Env, 'clock' | 'uuid'>): Promise<DirectoryStore> {
  const root = resolve(path)
  const store = new DirectoryStore(root, env)
  await store.prepare()
  return store
}

/** If the store at `url` is a directory, removes the files of unfinished writes that were last touched before a time. Throws StoreError. */
export async function removeTemps(url: string, beforeMs: number): Promise<void> {
  if (!isAbsolute(url)) return
  const folder = join(url, tempFolder)
  try {
    for (const name of (await orNull(readdir(folder))) ?? []) {
      const info = await orNull(lstat(join(folder, name)))
      if (info !== null && info.mtimeMs < beforeMs) await orNull(unlink(join(folder, name)))
    }
  } catch (error) {
    throw storeError(error, `clear ${folder}`)
  }
}

export class DirectoryStore implements ObjectStore {
  readonly description: string
  readonly url: string
  readonly endpoint = null
  readonly #root: string
  readonly #temp: string
  readonly #env: Pick<Env, 'clock' | 'uuid'>
  readonly #folders: DurableFolders
  readonly #tempName: string
  readonly #isForeign: boolean
  #tempCount = 0
  /** Identity of the root folder when it was opened; empty until a foreign root has been seen. */
  #identity = ''

  /** Use {@link openDirectoryStore}, or `isForeign` for a folder of other programs that is only read. `root` is absolute. */
  constructor(root: string, env: Pick<Env, 'clock' | 'uuid'>, { isForeign = false } = {}) {
    this.#isForeign = isForeign
    this.description = `directory ${root}`
    this.url = root.replace(/\/$/, '')
    this.#root = root
    this.#temp = join(root, tempFolder)
    this.#env = env
    this.#folders = new DurableFolders(root, () => this.#assertSameRoot())
    this.#tempName = env.uuid()
  }

  /** Creates the root and `.tmp/`, and removes left-over temporary files. */
  async prepare(): Promise<void> {
    try {
      await this.#makeTemp()
      this.#identity = identityOf(await stat(this.#root))
    } catch (error) {
      throw storeError(error, `open ${this.#root}`)
    }
    // Left-over files only take space: a failure is ignored, so that a read-only disk can still be read.
    await removeTemps(this.#root, this.#env.clock.now() - staleTempMs).catch(() => undefined)
  }

  /** Creates `.tmp/`. If the file system takes no writes, it is enough that the root can be read; otherwise throws. */
  async #makeTemp(): Promise<void> {
    try {
      for (const folder of await makeFolders(this.#temp)) {
        // A folder without read permission cannot be opened, and so not be synced.
        await syncFolder(dirname(folder)).catch((error: unknown) => {
          if (codeOf(error) !== 'EACCES') throw error
        })
      }
    } catch (error) {
      const refused = ['ENOSPC', 'EDQUOT', 'EROFS', 'EACCES'].includes(codeOf(error) ?? '')
      if (!refused || (await orNull(readdir(this.#root)).catch(() => null)) === null) throw error
    }
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#read(key, 0, bytesMax ?? null)
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    assertRange(start, endExclusive)
    return this.#read(key, start, endExclusive)
  }

  async head(key: string): Promise<ObjectMeta | null> {
    assertKey(key)
    try {
      const [info] = await Promise.all([this.#stat(key), this.#assertNoLink(key)])
      if (info?.isSymbolicLink() === true) throw linkError(key)
      return info?.isFile() === true ? metaOf(key, info) : null
    } catch (error) {
      throw storeError(error, `head ${key}`)
    }
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    assertKey(key)
    const path = this.#path(key)
    let linked = false
    try {
      const taken = await this.#write(key, body, async temp => {
        try {
          await link(temp, path)
          linked = true
          return false
        } catch (error) {
          if (codeOf(error) !== 'EEXIST') throw error
          return true
        }
      })
      if (taken && (await orNull(lstat(path)))?.isDirectory() === true) {
        throw new StoreError('invalid', `${key} is a folder of other keys`)
      }
      return { kind: taken ? 'exists' : 'created' }
    } catch (error) {
      if (linked) return { kind: 'unknown', cause: error }
      throw storeError(error, `create ${key}`)
    }
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    assertKey(key)
    const path = this.#path(key)
    try {
      await this.#write(key, body, temp => rename(temp, path))
    } catch (error) {
      throw storeError(error, `put ${key}`)
    }
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    assertKey(key)
    const id = step.kind === 'begin' ? this.#env.uuid() : step.id
    // An id may come from a note that another program has changed.
    const temp = join(this.#temp, `upload-${id.replaceAll(/[^\w-]/g, '').slice(0, 64)}`)
    try {
      if (step.kind === 'begin') await this.#writeTemp(temp, [])
      else if (step.kind === 'part') await this.#writeTemp(temp, step.body, step.index * partBytes)
      else if (step.kind === 'complete') await this.#write(key, [], () => rename(temp, this.#path(key)))
      else await orNull(unlink(temp))
      return id
    } catch (error) {
      throw storeError(error, `upload ${key}`)
    }
  }

  async list(prefix: string, options: ListOptions = {}): Promise<readonly ObjectMeta[]> {
    assertPrefix(prefix)
    const limit = options.limit ?? 1000
    const after = options.after ?? ''
    const found: ObjectMeta[] = []
    try {
      // Only the folder that the prefix names and what is below it can hold matches.
      const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1)
      await this.#assertNoLink(folder)
      let keys: string[] = []
      const flush = async (): Promise<void> => {
        for (let i = 0; i < keys.length; i += statsInFlight) {
          const some = keys.slice(i, i + statsInFlight)
          const infos = await Promise.all(some.map(key => this.#stat(key)))
          for (const [at, info] of infos.entries()) if (info?.isFile() === true && found.length < limit) found.push(metaOf(some[at]!, info))
        }
        keys = []
      }
      for await (const key of this.#walk(folder, prefix, after)) {
        keys.push(key)
        if (keys.length >= limit - found.length) await flush()
        if (found.length >= limit) return found
      }
      await flush()
      return found
    } catch (error) {
      throw storeError(error, `list ${prefix}`)
    }
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const key of keys) assertKey(key)
    const folders = new Set<string>()
    let absent = false
    try {
      for (let i = 0; i < keys.length; i += statsInFlight) {
        await Promise.all(
          keys.slice(i, i + statsInFlight).map(async key => {
            if ((await this.#linkBefore(key)) !== null) return
            const path = this.#path(key)
            try {
              await unlink(path)
              folders.add(dirname(path))
            } catch (error) {
              // EPERM and EISDIR: the key names a folder, so there is no such object.
              if (!isAbsent(error) && !(await isFolder(path))) throw error
              absent = true
            }
          }),
        )
      }
      if (absent) await this.#assertSameRoot()
      for (const folder of folders) await this.#folders.prune(folder)
    } catch (error) {
      throw storeError(error, `delete ${keys.length} objects, the first ${keys[0] ?? ''}`)
    }
  }

  async close(): Promise<void> {}

  #path(key: string): string {
    return this.#root + sep + key
  }

  async #stat(key: string): Promise<fs.Stats | null> {
    const info = await orNull(lstat(this.#path(key)))
    if (info === null) await this.#assertSameRoot()
    return info
  }

  /** How many of the first names of a key may be symbolic links to folders. */
  #linkedLevels(key: string): number {
    if (this.#isForeign) return 0
    return ownFolders.has(key.slice(0, key.indexOf('/'))) ? 2 : 1
  }

  /** The first folder of a key or prefix that is a link and must not be one, or null. */
  async #linkBefore(key: string): Promise<string | null> {
    const names = key.split('/')
    for (let level = this.#linkedLevels(key) + 1; level < names.length; level++) {
      const folder = names.slice(0, level).join('/')
      const info = await orNull(lstat(this.#path(folder)))
      if (info === null) return null
      if (info.isSymbolicLink()) return folder
    }
    return null
  }

  async #assertNoLink(key: string): Promise<void> {
    const linked = await this.#linkBefore(key)
    if (linked !== null) throw linkError(linked)
  }

  async #read(key: string, start: number, endExclusive: number | null): Promise<Uint8Array | null> {
    assertKey(key)
    let fd: number | null = null
    try {
      fd = await orNull(open(this.#path(key), readFlags))
      if (fd === null) {
        await Promise.all([this.#assertSameRoot(), this.#assertNoLink(key)])
        return null
      }
      const [info] = await Promise.all([fstat(fd), this.#assertNoLink(key)])
      if (!info.isFile()) return null
      const end = Math.min(info.size, endExclusive ?? info.size)
      const bytes = new Uint8Array(Math.max(0, end - start))
      const filled = await readFully(fd, bytes, start)
      return filled === bytes.byteLength ? bytes : bytes.subarray(0, filled)
    } catch (error) {
      throw codeOf(error) === 'ELOOP' ? linkError(key) : storeError(error, `read ${key}`)
    } finally {
      if (fd !== null) await close(fd)
    }
  }

  /**
   * Writes a synced temporary file, ensures that the folder exists, publishes the file and syncs the folder. Starts again if another
   * process removes the file or the folder before the file is published.
   */
  async #write<T>(key: string, body: readonly Uint8Array[], publish: (temp: string) => Promise<T>): Promise<T> {
    const path = this.#path(key)
    for (let attempt = 0; ; attempt++) {
      const temp = join(this.#temp, `${this.#tempName}-${this.#tempCount++}`)
      let published = false
      try {
        const folder = this.#assertNoLink(key).then(() => this.#folders.ensure(dirname(path)))
        // Handled by the await below; without this, a failed write would leave it unhandled.
        folder.catch(() => undefined)
        await this.#writeTemp(temp, body)
        await folder
        const result = await publish(temp)
        published = true
        await Promise.all([orNull(unlink(temp)), this.#folders.sync(dirname(path))])
        return result
      } catch (error) {
        await orNull(unlink(temp)).catch(() => undefined)
        if (published || codeOf(error) !== 'ENOENT' || attempt >= racesMax) throw error
        await this.#assertSameRoot()
        this.#folders.forget(dirname(path))
        await mkdir(this.#temp).catch((failure: unknown) => {
          if (codeOf(failure) !== 'EEXIST') throw failure
        })
      }
    }
  }

  /**
   * Throws StoreError `unavailable` if the root was removed, unmounted or replaced since it was opened. Such a root is never created again:
   * objects written there would be lost, hidden, or mixed with those of the real root when it comes back. Until then a missing file does
   * not mean that the object does not exist. So this is called whenever something is missing, and before a folder is created.
   *
   * The owner of a foreign root may create it late or replace it. A folder with content is taken; an empty one may be a bare mount point.
   */
  async #assertSameRoot(): Promise<void> {
    const info = await orNull(stat(this.#root))
    if (info !== null && identityOf(info) === this.#identity) return
    if (this.#isForeign) {
      const hasContent = info !== null && ((await orNull(readdir(this.#root))) ?? []).length > 0
      if (hasContent) this.#identity = identityOf(info)
      if (hasContent || this.#identity === '') return
    }
    const what = info === null ? 'is gone' : 'is another folder now'
    throw new StoreError('unavailable', `${this.#root} ${what}: it was removed or unmounted while it was in use`)
  }

  /** With `position`, writes into a file that exists. */
  async #writeTemp(temp: string, body: readonly Uint8Array[], position?: number): Promise<void> {
    const fd = await open(temp, position === undefined ? 'wx' : 'r+')
    try {
      await writeFully(fd, body, position)
      await fdatasync(fd)
    } finally {
      // Closing a synced file does not wait for the disk. In the thread pool it would wait behind other writes.
      fs.closeSync(fd)
    }
  }

  /** Keys below `folder` (empty or ending in `/`) that start with the prefix and sort after `after`, in key order. */
  async *#walk(folder: string, prefix: string, after: string): AsyncGenerator<string> {
    const entries = await orNull(readdir(join(this.#root, folder), { withFileTypes: true }))
    if (entries === null || folder === '') await this.#assertSameRoot()
    if (entries === null) return
    // A folder sorts as its name with the slash that all keys in it have: `a-b` comes before `a/b`.
    const names: string[] = []
    for (const entry of entries) {
      const key = folder + entry.name
      if ((!key.startsWith(prefix) && !prefix.startsWith(`${key}/`)) || key === tempFolder) continue
      if (entry.isSymbolicLink() && folder.split('/').length > this.#linkedLevels(folder)) continue
      const isDirectory = entry.isDirectory() || (entry.isSymbolicLink() && (await isFolder(join(this.#root, folder, entry.name))))
      names.push(isDirectory ? `${key}/` : key)
    }
    for (const name of names.sort(compareKeys)) {
      if (name.endsWith('/')) {
        // Every key in the folder starts with its name: all are before `after` unless `after` is inside or before it.
        if (after !== '' && !after.startsWith(name) && compareKeys(name, after) < 0) continue
        yield* this.#walk(name, prefix, after)
      } else if (name.startsWith(prefix) && (after === '' || compareKeys(name, after) > 0)) {
        yield name
      }
    }
  }
}

function metaOf(key: string, info: fs.Stats): ObjectMeta {
  return { key, bytes: info.size, modifiedMs: Math.floor(info.mtimeMs) }
}

function linkError(name: string): StoreError {
  return new StoreError('invalid', `${name} is a symbolic link, which is not followed in this place`)
}

const kindByCode: Readonly<Record<string, StoreErrorKind>> = {
  ENOSPC: 'full',
  EDQUOT: 'full',
  EACCES: 'denied',
  EROFS: 'denied',
  ENAMETOOLONG: 'invalid',
  ENOTDIR: 'invalid',
  EEXIST: 'invalid',
  EISDIR: 'invalid',
  ELOOP: 'invalid',
  EINVAL: 'invalid',
  EFBIG: 'too-large',
  EPERM: 'unsupported',
  ENOTSUP: 'unsupported',
  EOPNOTSUPP: 'unsupported',
  EXDEV: 'unsupported',
  EMLINK: 'unsupported',
}

function storeError(error: unknown, doing: string): StoreError {
  if (error instanceof StoreError) return error
  const code = codeOf(error)
  const kind = (code === undefined ? undefined : kindByCode[code]) ?? 'unavailable'
  const hint = kind === 'unsupported' ? ' (the directory needs one local file system with hard links)' : kind === 'full' ? fullHint : ''
  return new StoreError(kind, `${doing}: ${error instanceof Error ? error.message : basename(String(error))}${hint}`, { cause: error })
}
