/**
 * Lets one key with two schema ids be one row, in a topic without database changes. Such keys are compared as bytes, so an id is replaced by
 * the first one that was seen for the same kind of key. Binary keys can look as if they had an id, so only ids of the topic's key subject count.
 */
import type { TableFile } from '../delta/table-file.ts'
import { nameOf } from '../values/auto/readings.ts'
import { refAt } from '../values/schema/schema-ids.ts'
import { keyFormOf } from './source-schema.ts'
import type { Layouts } from './source-schema.ts'
import { appIds, fileFactsOf } from './table-format.ts'
import type { Facts, KeyIds } from './table-format.ts'

export const KEY_IDS_MAX = 100
const ID_END = 5

/** Returns the schema id that a key begins with, or -1. */
export function idOfKey(key: Uint8Array): number {
  return key[0] === 0 && key.length >= ID_END ? (refAt(key, 0) as number) : -1
}

export function hasAliases(ids: KeyIds = {}): boolean {
  return Object.entries(ids).some(([id, first]) => Number(id) !== first)
}

/** After an upsert that has not advanced `keyedEnds`, a key may have a row for each id, so the ids no longer count as one. */
export function withKeyIdsInForce(facts: Facts, txns: ReadonlyMap<string, number>): Facts {
  const isKept = facts.keyIds === undefined || txns.get(appIds.keyedEnds) === txns.get(appIds.ends)
  return isKept ? facts : { ...facts, keyIds: undefined, comparedKeyIds: facts.keyIds }
}

/** Returns the form of a key in which it is compared. */
export function withFirstId(key: Buffer, ids: KeyIds | undefined): Buffer {
  const id = ids === undefined ? -1 : idOfKey(key)
  return id < 0 || (ids![id] ?? id) === id ? key : withId(key, ids![id]!)
}

/** Returns a key with each of the ids that it may have had. */
export function withAllIds(key: Uint8Array, ids: KeyIds = {}): Uint8Array[] {
  const first = ids[idOfKey(key)]
  return first === undefined ? [key] : Object.entries(ids).flatMap(([id, other]) => (other === first ? [withId(key, Number(id))] : []))
}

function withId(key: Uint8Array, id: number): Buffer {
  const copy = Buffer.from(key)
  copy.writeInt32BE(id, 1)
  return copy
}

/** Returns the facts that the new ids in `seen` change, or null if the registry does not answer. Rejects if `registry.byRef` does. */
export async function followKeyIds(
  { facts, files }: { readonly facts: Facts; readonly files: readonly TableFile[] },
  seen: readonly number[],
  subject: string,
  registry: Layouts,
): Promise<Pick<Facts, 'keyIds' | 'comparedKeyIds'> | null> {
  const known = facts.keyIds ?? facts.comparedKeyIds
  // A stored key begins with its length.
  const ofRows =
    known === undefined && seen.length > 0 ? files.map(file => idOfKey(Buffer.from(fileFactsOf(file)!.key, 'hex').subarray(1))) : []
  const news = [...new Set([...ofRows, ...seen])].filter(id => id > 0).slice(0, KEY_IDS_MAX - Object.keys(known ?? {}).length)
  if (news.length === 0) return {}
  const all = [...new Set([...Object.values(known ?? {}), ...news])]
  const kinds = await Promise.all(all.map(id => kindOf(id, subject, registry)))
  if (kinds.includes(null)) return null
  const ids = { ...known, ...Object.fromEntries(news.map(id => [id, all[kinds.indexOf(kinds[all.indexOf(id)]!)]!])) }
  return facts.keyIds === undefined ? { comparedKeyIds: ids } : { keyIds: ids }
}

/** Returns a text that is equal for schemas in which equal bytes are the same key. */
async function kindOf(id: number, subject: string, registry: Layouts): Promise<string | null> {
  const subjects = await registry.subjectsOf(id)
  const schema = subjects === undefined ? 'registry' : subjects.includes(subject) ? (await registry.byRef(id)).schema : 'unknown-schema'
  if (typeof schema === 'string') return schema === 'registry' ? null : schema === 'json' ? schema : String(id)
  // Only in Avro does the meaning of the bytes depend on the order of the fields.
  return JSON.stringify([schema.format, nameOf(schema) ?? schema.root, schema.format === 'avro' && keyFormOf(schema)])
}
