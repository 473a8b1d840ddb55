/**
 * Detects that the newest entries of the journal or of the schema registry are lost, as in a lagging replica of the store. Such a loss
 * leaves no gap, so it shows only in other objects that were written after those entries.
 */
import { listAll } from '../../storage/backup/objects.ts'
import { isRestoredLane } from '../../storage/backup/restore.ts'
import type { SnapshotView } from '../../storage/delta/snapshot.ts'
import { topicIdProperty } from '../../storage/delta/schema.ts'
import { decodeEntry } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { ownLocation } from '../../storage/journal/locations.ts'
import { provingAbsence } from '../../storage/objects/absence.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { heartbeatPrefix, journalBasePrefix, journalKey, journalSnapshotPrefix, schemaLogKey } from '../../storage/paths.ts'
import { schemaSnapshotPrefix, topicsFolder } from '../../storage/paths.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Finding } from './finding.ts'

const advice =
  'Restore meta/ from a copy of the store, or restore the cluster from a backup. Otherwise a broker on this store either fails to start, or starts without these entries.'

export interface EntryCheck {
  readonly store: ObjectStore
  readonly journal: Journal
  /** Null if the table cannot be read. */
  readonly load: (location: string) => Promise<SnapshotView | null>
}

/** Throws StoreError. */
export async function checkNewestEntries(check: EntryCheck): Promise<Finding[]> {
  return [...(await ofJournal(check)), ...(await unknownTables(check)), ...(await ofSchemas(check))]
}

async function ofJournal({ store, journal }: EntryCheck): Promise<Finding[]> {
  const named = await Promise.all([journalSnapshotPrefix, journalBasePrefix, heartbeatPrefix].map(prefix => numbered(store, prefix)))
  for (const broker of await foldersIn(store, 'lanes/'))
    for (const key of await foldersIn(store, broker)) {
      const [brokerId, incarnation] = key.split('/').slice(1).map(Number) as [number, number]
      if (!isRestoredLane({ brokerId, incarnation })) named.push([{ key, version: incarnation }])
    }
  await journal.poll()
  const { version } = journal.state
  const later = named.flat().find(one => one.version > version)
  if (later === undefined) return []
  const message = `${journalKey(version + 1)} and all later entries of the metadata journal are missing: ${later.key} refers to entry ${later.version}. The topics, configs, users and brokers recorded in these entries are lost, and so are records that only those brokers held.`
  return [{ id: 'store.journal', severity: 'error', subject: 'store', message, advice }]
}

/** Finds tables that a broker created after the journal's last entry, for topics that the journal lacks. */
async function unknownTables({ store, journal, load }: EntryCheck): Promise<Finding[]> {
  const findings: Finding[] = []
  for (const folder of await foldersIn(store, `${topicsFolder}/`)) {
    const location = folder.slice(0, -1)
    const metadata = journal.state.locations.has(location) ? undefined : (await load(location))?.metadata
    const { name, createdTime = 0, configuration: { [topicIdProperty]: property } = {} } = metadata ?? {}
    const id = property as TopicId | undefined
    if (id === undefined || name === undefined || ![`${topicsFolder}/${name}`, ownLocation(name, id)].includes(location)) continue
    await journal.poll()
    const { state } = journal
    const last = await store.get(journalKey(state.version))
    if (storedTopic(state, id) !== undefined || last === null) continue
    if (createdTime < decodeEntry(JSON.parse(new TextDecoder().decode(last)), state.version).atMs) continue
    const message = `${journalKey(state.version + 1)} and all later entries of the metadata journal are missing: the journal does not contain this topic, although its table exists at ${location}.`
    findings.push({ id: 'store.journal', severity: 'error', subject: `topic ${name}`, message, advice })
  }
  return findings
}

async function ofSchemas({ store }: EntryCheck): Promise<Finding[]> {
  const newest = (await numbered(store, schemaSnapshotPrefix)).at(-1)
  if (newest === undefined || (await provingAbsence(store).head(schemaLogKey(newest.version))) !== null) return []
  const message = `${schemaLogKey(newest.version)} is missing, although ${newest.key} was written after it. Schema ids may be reused for different schemas.`
  return [{ id: 'store.schemas', severity: 'error', subject: 'store', message, advice }]
}

/** The objects whose names begin with a version. */
async function numbered(store: ObjectStore, prefix: string): Promise<{ key: string; version: number }[]> {
  const objects = (await listAll(store, prefix)).map(({ key }) => ({ key, version: Number.parseInt(key.slice(prefix.length), 10) }))
  return objects.filter(({ version }) => Number.isFinite(version))
}

/**
 * Returns the folders directly below `prefix`, each ending in a slash. Lists at most two pages of a folder, however many objects it has.
 */
async function foldersIn(store: ObjectStore, prefix: string): Promise<string[]> {
  const folders = new Set<string>()
  const folderOf = (key: string): string => key.slice(0, key.indexOf('/', prefix.length) + 1)
  for (let after = prefix; ;) {
    const page = await store.list(prefix, { after })
    if (page.length === 0) return [...folders].filter(folder => folder !== '')
    for (const { key } of page) folders.add(folderOf(key))
    const { key } = page.at(-1)!
    // Skips the rest of this folder: no name that Bayou uses sorts after the tilde.
    const end = `${folderOf(key)}~`
    after = folderOf(key) !== '' && end > key ? end : key
  }
}
