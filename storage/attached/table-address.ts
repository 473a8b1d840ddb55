/** Resolves the address of a table that a client names, and decides whether the broker may read it. */
import { resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isBucketAddress, schemeOf } from '../objects/bucket/address.ts'
import { topicsFolder } from '../paths.ts'

interface Place {
  readonly location: string
  /**
   * Set if no setting names the table, and its path looks like a topic of another Bayou installation. Lists the prefixes in the table's
   * store at which that installation would be. The table may be read only if there is no installation at any of them.
   */
  readonly unlessInstalledAt?: readonly string[]
}

export type TableAddress =
  /** In the store of the broker itself. */
  | (Place & { readonly kind: 'own' })
  /**
   * In another folder of a bucket or disk; `store` is the address of a folder above it. `mayBeLink`: a setting names this very folder on a
   * disk, so it may be a symbolic link.
   */
  | (Place & { readonly kind: 'other'; readonly store: string; readonly mayBeLink?: true })
  /** `reason` says what to do. */
  | { readonly kind: 'refused'; readonly reason: string }

/**
 * `address`: a place in a bucket (`s3://bucket/path`), `file:///path`, an absolute path, or a path in the store. `store`: the address of
 * the broker's store. `allowed`: addresses below which tables may be read; if empty, the store itself. `searched`: further such addresses.
 * `isAttached`: a topic has this table already. Releases up to 0.10.0 allowed the store's whole bucket by default, and such topics go on.
 */
export function tableAddress(
  address: string,
  store: string,
  allowed: readonly string[],
  searched: readonly string[],
  isAttached = false,
): TableAddress {
  const isMemory = store === 'memory:'
  if (isMemory && !isAbsolute(address)) return own(address)
  const root = isMemory ? store : normal(store)
  const absolute = (path: string): string | null => normal(isAbsolute(path) ? path : `${root}/${path}`)
  const table = absolute(address)
  if (table === null || root === null)
    return {
      kind: 'refused',
      reason: `${address} is no address of a table: use s3://bucket/path (or gs://, az://), file:///path or a path in the store`,
    }
  const isNamed =
    allowed.some(place => contains(normal(place), table)) || searched.map(absolute).includes(table.slice(0, table.lastIndexOf('/')))
  const guarded = (found: TableAddress): TableAddress => {
    if (isNamed || found.kind === 'refused') return found
    const prefixes = installationPrefixes(found.location).filter(prefix => found.kind !== 'own' || prefix !== '')
    return prefixes.length === 0 ? found : { ...found, unlessInstalledAt: prefixes }
  }
  if (table.startsWith(`${root}/`)) return guarded(own(table.slice(root.length + 1)))
  const given = allowed.length > 0 || isMemory ? allowed : [(isAttached ? bucketOf(root) : null) ?? root]
  const roots = [...given, ...searched.filter(isAbsolute)].map(normal).filter(place => place !== null)
  // Take the innermost allowed folder, because symbolic links below it are not followed.
  const [above] = roots.filter(place => contains(place, table)).sort((a, b) => b.length - a.length)
  if (above === undefined) {
    const places = roots.length === 0 ? 'in its store' : `below ${roots.join(', ')}`
    return {
      kind: 'refused',
      reason: `the broker may not read ${address}, only tables ${places}: name its folder in the setting attach.allow`,
    }
  }
  if (table === bucketOf(table) || table === '/')
    return { kind: 'refused', reason: `${address} is a ${table === '/' ? 'root' : 'bucket'}: the table must be in a folder of it` }
  // Tables below an allowed folder share its store, so that clients cannot make the broker open any number of them.
  const at = table === above ? table.lastIndexOf('/') : above.replace(/\/$/, '').length
  const mayBeLink = table === above && bucketOf(table) === null
  return guarded({ kind: 'other', store: table.slice(0, at) || '/', location: table.slice(at + 1), ...(mayBeLink && { mayBeLink }) })
}

function contains(folder: string | null, address: string): boolean {
  return folder !== null && `${address}/`.startsWith(folder === '/' ? folder : `${folder}/`)
}

/** Returns each prefix of `location` that is followed by the topics folder. Ignores letter case, as some file systems do. */
function installationPrefixes(location: string): string[] {
  const names = location.split('/')
  return names.flatMap((name, i) => (name.toLowerCase() === topicsFolder ? [[...names.slice(0, i), ''].join('/')] : []))
}

/** Whether an address is not relative to the store. */
export function isAbsolute(address: string): boolean {
  return isBucketAddress(address) || address.startsWith('file:') || address.startsWith('/')
}

function own(location: string): TableAddress {
  const names = location.split('/').filter(name => name !== '')
  if (names.length === 0 || names.includes('..') || names.includes('.'))
    return { kind: 'refused', reason: `${location} is no folder of a table in the store` }
  return { kind: 'own', location: names.join('/') }
}

/** `s3://bucket/a/b` or `/a/b`, without a slash at the end; null for text that is neither. */
function normal(address: string): string | null {
  const scheme = schemeOf(address)
  if (scheme !== null) {
    const names = address
      .slice(`${scheme}://`.length)
      .split('/')
      .filter(name => name !== '')
    return names.length === 0 || names.includes('..') || names.includes('.') ? null : `${scheme}://${names.join('/')}`
  }
  try {
    const path = resolve(address.startsWith('file:') ? fileURLToPath(address) : address)
    return path.split(sep).join('/')
  } catch {
    return null
  }
}

function bucketOf(address: string): string | null {
  return isBucketAddress(address) ? address.split('/', 3).join('/') : null
}
