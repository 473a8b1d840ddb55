/**
 * Every key in the bucket is made here (docs/internals/FORMATS.md). Numbers have 20 digits so that keys sort as numbers. A *hint* is an
 * object that only saves time: Bayou works without it, and writes it again.
 */
import type { Incarnation, LogVersion, TableVersion, TopicId, Uuid } from './types.ts'

export function digits20(n: number): string {
  return String(n).padStart(20, '0')
}

export const journalPrefix = 'meta/journal/'
export const heartbeatPrefix = 'meta/brokers/'
export const journalSnapshotPrefix = 'meta/snapshots/'
export const journalBasePrefix = 'meta/bases/'
/** Lists the tables that are not at `topics/<name>`; a hint (`shard/table-places.ts`). */
export const tablePlacesKey = 'meta/tables'

export function journalKey(version: LogVersion): string {
  return `${journalPrefix}${digits20(version)}.json`
}

export function journalSnapshotKey(version: LogVersion): string {
  return `${journalSnapshotPrefix}${digits20(version)}.json`
}

export function journalBaseKey(version: LogVersion, floor: LogVersion): string {
  return `${journalBasePrefix}${digits20(version)}-${digits20(floor)}.json`
}

/** Returns null for any other key. */
export function parseJournalBaseKey(key: string): { readonly version: LogVersion; readonly floor: LogVersion } | null {
  const match = /^meta\/bases\/(\d{20})-(\d{20})\.json$/.exec(key)
  return match === null ? null : { version: Number(match[1]), floor: Number(match[2]) }
}

export const schemaLogPrefix = 'meta/schemas/log/'
export const schemaSnapshotPrefix = 'meta/schemas/snapshots/'

export function schemaLogKey(version: LogVersion): string {
  return `${schemaLogPrefix}${digits20(version)}.json`
}

export function schemaSnapshotKey(version: LogVersion): string {
  return `${schemaSnapshotPrefix}${digits20(version)}.jsonl`
}

export const lanesPrefix = 'lanes/'

export function lanePrefix(brokerId: number, incarnation: Incarnation): string {
  return `lanes/${brokerId}/${incarnation}/`
}

/** The incarnation whose lane has this key or prefix; null if it is not in a lane. */
export function incarnationOfKey(key: string): Incarnation | null {
  const match = /^lanes\/\d+\/(\d+)\//.exec(key)
  return match === null ? null : Number(match[1])
}

/** Exists only in a store that holds nothing but lanes. It is under `lanes/`, so that deleting the lanes deletes it too. */
export const laneStoreLabelKey = 'lanes/store.json'

export function laneSegmentKey(brokerId: number, incarnation: Incarnation, seq: LogVersion): string {
  return `${lanePrefix(brokerId, incarnation)}${digits20(seq)}`
}

export function laneCheckpointPrefix(brokerId: number, incarnation: Incarnation): string {
  return `${lanePrefix(brokerId, incarnation)}checkpoints/`
}

export function laneCheckpointKey(brokerId: number, incarnation: Incarnation, seq: LogVersion): string {
  return `${laneCheckpointPrefix(brokerId, incarnation)}${digits20(seq)}`
}

export function laneTransferPrefix(brokerId: number, incarnation: Incarnation): string {
  return `${lanePrefix(brokerId, incarnation)}transfers/`
}

/** The state of topics that the owner of a lane has moved to another broker. */
export function laneTransferKey(brokerId: number, incarnation: Incarnation, number: number): string {
  return `${laneTransferPrefix(brokerId, incarnation)}${digits20(number)}`
}

/** Written to test a lane, and deleted at once. It is among the transfers, so that every Bayou release cleans up a leftover one. */
export function laneTrialKey(brokerId: number, incarnation: Incarnation, id: Uuid): string {
  return `${laneTransferPrefix(brokerId, incarnation)}trial-${id}`
}

/** A message for the broker `to`, which deletes it. It is among the transfers for the same reason. */
export function laneMessageKey(brokerId: number, incarnation: Incarnation, to: Incarnation, number: number): string {
  return `${laneTransferPrefix(brokerId, incarnation)}message-${to}-${number}`
}

export function isLaneMessage(key: string): boolean {
  return key.startsWith(lanesPrefix) && key.includes('/transfers/message-')
}

/** The mark of a lane (`lane/mark.ts`); a hint. It is among the transfers for the same reason. */
export function laneMarkKey(brokerId: number, incarnation: Incarnation): string {
  return `${laneTransferPrefix(brokerId, incarnation)}mark`
}

/** Whether a key is overwritten again and again, and only its newest content matters. `running/` is in the target of backups. */
export function isOverwritten(key: string): boolean {
  return /^(meta\/(brokers|state|pins|followers)|running)\/|^meta\/tables$|\/(_delta_log\/_last_checkpoint|_bayou_keys|transfers\/mark)$/.test(
    key,
  )
}

/** Overwritten while its broker process lives; a hint. */
export function heartbeatKey(incarnation: Incarnation): string {
  return `${heartbeatPrefix}${incarnation}`
}

/**
 * One of these is written while a heartbeat is late, in case the store has locked its key; hints. There are several, because each host of a
 * rolling restart may lock one. They follow the heartbeat in listings.
 */
export function spareHeartbeatKeys(incarnation: Incarnation): string[] {
  return [1, 2, 3, 4].map(n => `${heartbeatKey(incarnation)}.spare-${n}`)
}

/** Produce requests on their way to another zone. They are deleted by age, and no recovery reads them. */
export const parcelPrefix = 'parcels/'

export function parcelPrefixOf(incarnation: Incarnation): string {
  return `${parcelPrefix}${incarnation}-`
}

export function parcelKey(incarnation: Incarnation, number: number): string {
  return parcelPrefixOf(incarnation) + digits20(number)
}

/** Whether a delay of this request can get the broker fenced: true for heartbeats, the journal, and writes to lanes. */
export function keepsSession(key: string, isWrite: boolean): boolean {
  return key.startsWith(heartbeatPrefix) || key.startsWith(journalPrefix) || (isWrite && key.startsWith(lanesPrefix))
}

export const erasuresPrefix = 'meta/erasures/'

export const fingerprintsPrefix = `${erasuresPrefix}fingerprints/`
export const restoreNotePrefix = `${erasuresPrefix}restores/`

const ancestryPrefix = `${erasuresPrefix}ancestry/`

export function ancestryKey(topicId: TopicId): string {
  return `${ancestryPrefix}${topicId}.json`
}

/** Whether a key below `erasuresPrefix` is that of an erasure order. */
export function isOrderKey(key: string): boolean {
  return /\/[\w-]+\.json$/.test(key) && ![restoreNotePrefix, ancestryPrefix].some(prefix => key.startsWith(prefix))
}

export function erasureKey({ topicId, id }: { readonly topicId: TopicId; readonly id: Uuid }, kind: 'order' | 'found' | 'receipt'): string {
  return `${erasuresPrefix}${topicId}/${id}${kind === 'order' ? '' : `.${kind}`}.json`
}

export function topicOfErasureKey(key: string): TopicId {
  return key.split('/')[2] as TopicId
}

export function fingerprintsKey({ topicId, id }: { readonly topicId: TopicId; readonly id: Uuid }): string {
  return `${fingerprintsPrefix}${topicId}.${id}.json`
}

/** The links of other clusters that repeat the erasures of this one. */
export const followerPrefix = 'meta/followers/'

export const quarantinePrefix = 'quarantine/'

/** A segment whose index is damaged, so that the partitions of its records are unknown. */
export function quarantinedSegmentKey(brokerId: number, incarnation: Incarnation, seq: LogVersion): string {
  return `${quarantinePrefix}${laneSegmentKey(brokerId, incarnation, seq)}`
}

export const stateSnapshotPrefix = 'meta/state/'

/** State of a partition of an internal topic, so that a start need not read all its records; a hint. */
export function stateSnapshotKey(topicId: TopicId, partition: number): string {
  return `${stateSnapshotPrefix}${topicId}/${partition}`
}

/** Notes of the data files that are written ahead of a swap of a table's columns; hints. Their keys sort by `pass` and `number`. */
export function stagedNotePrefix(location: string): string {
  return `${location}/_bayou_staged/`
}

export function stagedNoteKey(location: string, pass: number, number: number, uuid: string): string {
  return `${stagedNotePrefix(location)}${pass}-${digits20(number)}-${uuid}.json`
}

/** Written and deleted to find out whether the store is full. */
export const roomProbeKey = 'probe/room'

/** What a table keeps for streaming readers; a hint. */
export function windowIndexKey(location: string): string {
  return `${location}/_bayou_window.json`
}

/** The hashes of the keys that have had a row in a derived topic since their last tombstone. */
export function rowKeysKey(location: string): string {
  return `${location}/_bayou_keys`
}

/** Folders of attached topics, whose tables belong to other programs. */
export const attachedPrefix = 'attached/'

/** Folder of the tables of topics. */
export const topicsFolder = 'topics'

/** Folder of the current-state tables of topics. */
export const currentFolder = 'current'

/** Returns null for a location that is not that of a topic's own table. */
export function currentLocation(location: string): string | null {
  return location.startsWith(`${topicsFolder}/`) ? currentFolder + location.slice(topicsFolder.length) : null
}

/** Folder of the notes of a current-state table: files that remember recent deletes and waiting changes between upserts. */
export function notesPrefix(location: string): string {
  return `${location}/_bayou_notes/`
}

export function notesKey(location: string, number: number): string {
  return `${notesPrefix(location)}${digits20(number)}.parquet`
}

/** Folder of the tables of views. */
export const viewsFolder = 'views'

export function viewLocation(name: string): string {
  return `${viewsFolder}/${name}`
}

/** The error or the warnings of a view's last refresh. They may quote its sources, so they are not in the folder that its readers can open. */
export function viewMessagesKey(name: string): string {
  return `meta/views/${name}`
}

/** The folders in the root of a store whose entries only Bayou and its operator create. */
export const ownFolders: ReadonlySet<string> = new Set([
  topicsFolder,
  currentFolder,
  'lanes',
  'meta',
  'attached',
  'quarantine',
  'parcels',
  'probe',
])

/** Entry of the offset log of an attached topic, which records the offsets that the table's rows have got. */
export function offsetLogKey(location: string, version: LogVersion): string {
  return `${location}/log/${digits20(version)}.json`
}

/** Snapshots of the offset log. */
export function offsetSnapshotPrefix(location: string): string {
  return `${location}/snapshots/`
}

export function offsetSnapshotKey(location: string, version: LogVersion): string {
  return `${offsetSnapshotPrefix(location)}${digits20(version)}.json`
}

/** Offsets of the rows of a file into which another program has moved rows. */
export function rowOffsetsKey(location: string, uuid: string): string {
  return `${location}/offsets/${uuid}.parquet`
}

/** `location` is what the journal recorded for the topic, e.g. `topics/orders`. */
export function deltaLogPrefix(location: string): string {
  return `${location}/_delta_log/`
}

export function deltaCommitKey(location: string, version: TableVersion): string {
  return `${deltaLogPrefix(location)}${digits20(version)}.json`
}

/** A commit far beyond the end of the log, which keeps other programs from reading the table (`shard/superseded-tables.ts`). */
export function supersededKey(location: string): string {
  return `${deltaLogPrefix(location)}09000000000000000000.json`
}

/** Folder of the data files of a table (`table-layout.ts`). */
export const sharedFilesFolder = 'data'

export function sharedFilePath(uuid: string): string {
  return `${sharedFilesFolder}/${uuid}.parquet`
}

/** Folder of a table for the files of its change data feed (Delta PROTOCOL, "Change Data Files"). */
export const changeDataFolder = '_change_data'

/**
 * Folders of a table for its Iceberg metadata. Because of the underscore, VACUUM leaves them alone. Only releases up to 0.10.0 wrote to
 * `current`, but erasures must still clean it.
 */
export const icebergFolders = { topics: '_iceberg', current: '_iceberg_current' } as const

/** `folder`: one of `icebergFolders`, with the location of its table. */
export function icebergMetadataKey(folder: string, number: number): string {
  return `${folder}/v${digits20(number)}.metadata.json`
}

/**
 * Returns whether Bayou wrote a data file. Other writers name their files differently, even if they copy rows with offsets from another
 * topic.
 */
export function isOwnDataFile(path: string): boolean {
  return /^(partition=\d+\/\d{20}-[\w-]+|data\/[\w-]{22})\.parquet$/.test(path)
}

/** Notes about the store's backups, which are stored elsewhere; hints. */
export const backupNotePrefix = 'meta/backups/'
/** Renewed while a backup copies the files of tables. */
export const pinPrefix = 'meta/pins/'
/** Names the backup while a restore fills the store. */
export const restoreMarkKey = 'meta/restoring'
