/**
 * The chain of a backup target (the store that holds the backups): an empty object for each backup, whose key says when the backup expires
 * and which one it follows. With it, an expiry reads only the neighbours of the backups that it deletes
 * (docs/internals/adr/0026-backups.md).
 */
export const chainPrefix = 'chain/'

/** Values of `follows` that are not a backup id. */
export const FIRST = 'first'
export const REVIVES = 'revives'
export const UNKNOWN = 'unknown'

export interface ChainEntry {
  readonly id: string
  readonly atMs: number
  readonly expiresMs: number | null
  /** The entry counts only while the manifest has this size. */
  readonly manifestBytes: number
  /**
   * The id of the previous backup, or `FIRST`. Both guarantee that any object shared with an earlier backup is also in the previous one.
   * `REVIVES` if this backup shares an object with an earlier backup that the previous one lacks.
   */
  readonly follows: string
}

/** Returns the keys of all objects that a backup keeps in the target; null if the backup is damaged. */
export type KeysOf = (id: string) => Promise<readonly string[] | null>

export interface Sweep {
  readonly unused: readonly string[]
  /** The entries of the backups that stay. */
  readonly chain: readonly ChainEntry[]
}

export function chainKey({ id, atMs, expiresMs, manifestBytes, follows }: ChainEntry): string {
  return `${chainPrefix}${[id, atMs, expiresMs ?? 'never', manifestBytes, follows].join('_')}`
}

/** Parses a key that `chainKey` made. Returns null for other keys, such as `chain/<id>`, which marks a backup that has only begun. */
export function chainEntryOf(key: string): ChainEntry | null {
  const [id, atMs, expires, bytes, follows] = key.slice(chainPrefix.length).split('_')
  if (id === undefined || follows === undefined) return null
  const entry = { id, atMs: Number(atMs), expiresMs: expires === 'never' ? null : Number(expires), manifestBytes: Number(bytes), follows }
  return chainKey(entry) === key && !Number.isNaN(entry.atMs) ? entry : null
}

export function byAge(a: Pick<ChainEntry, 'id' | 'atMs'>, b: Pick<ChainEntry, 'id' | 'atMs'>): number {
  return a.atMs - b.atMs || (a.id < b.id ? -1 : 1)
}

/** Finds the objects that only the `expired` backups have, from their neighbours. Returns null if the chain does not allow that. */
export async function sweepByChain(all: readonly ChainEntry[], expired: ReadonlySet<string>, keysOf: KeysOf): Promise<Sweep | null> {
  const isOver = (entry: ChainEntry | undefined): boolean => entry !== undefined && expired.has(entry.id)
  if (!all.every((entry, at) => entry.follows === (all[at - 1]?.id ?? FIRST) || (entry.follows === REVIVES && !isOver(entry)))) return null
  const kept = all.filter(entry => !isOver(entry))
  const chain = kept.map((entry, at) => (entry.follows === REVIVES ? entry : { ...entry, follows: kept[at - 1]?.id ?? FIRST }))
  if (kept.length === all.length) return { unused: [], chain }
  // The newest backup is always read, because it may have copied a lost object again, which looks like a new object.
  const witnesses = all.filter(
    (entry, at) => !isOver(entry) && (isOver(all[at - 1]) || isOver(all[at + 1]) || entry.follows === REVIVES || entry === kept.at(-1)),
  )
  const unused = new Set<string>()
  for (const entry of [...all.filter(isOver), ...witnesses]) {
    const keys = await keysOf(entry.id)
    if (keys === null) return null
    for (const key of keys) {
      if (isOver(entry)) unused.add(key)
      else unused.delete(key)
    }
  }
  return { unused: [...unused], chain }
}

/** Reads all remaining backups and rebuilds their chain. `present`: all objects in the target. */
export async function sweepByContents(
  kept: readonly ChainEntry[],
  present: readonly string[],
  keysOf: KeysOf,
): Promise<Sweep | { readonly damaged: string }> {
  /** The position of the last backup that has each object. */
  const lastUse = new Map<string, number>()
  const chain: ChainEntry[] = []
  for (const [at, entry] of kept.entries()) {
    const keys = await keysOf(entry.id)
    if (keys === null) return { damaged: entry.id }
    const revives = keys.some(key => (lastUse.get(key) ?? at) < at - 1)
    for (const key of keys) lastUse.set(key, at)
    chain.push({ ...entry, follows: revives ? REVIVES : (kept[at - 1]?.id ?? FIRST) })
  }
  return { unused: present.filter(key => !lastUse.has(key)), chain }
}
