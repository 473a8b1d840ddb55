/** The folders of a partitioned table are named after values of its rows, so not everybody who may list its files may see them. */
import { DeltaError } from '../../../../storage/delta/errors.ts'
import type { TableState } from '../../../../storage/delta/table-state.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { attachedFields } from '../../../sql/attached-fields.ts'
import { SqlError } from '../../../sql/errors.ts'
import { storedFieldsOf } from '../../../sql/tables.ts'
import { attachConfigOf } from '../../../topics/attachments.ts'
import { onCluster, onTopic } from '../../../callers/caller.ts'
import type { Caller } from '../../../callers/caller.ts'

/** Returns a function that gives the path of a data file as the caller may see it. */
export function pathsFor(caller: Caller, topic: TopicRecord, state: TableState | null): (path: string) => string {
  const isOpen = state === null || !isAttached(topic) || mayReadPartitionColumns(caller, topic, state)
  return path => (isOpen ? path : path.replace(/^.*\//s, '…/'))
}

/** The caller needs what a query of these columns needs. */
function mayReadPartitionColumns(caller: Caller, topic: TopicRecord, { metadata }: TableState): boolean {
  if (metadata.partitionColumns.length === 0) return true
  const config = attachConfigOf(topic.configs)
  if (!caller.permission.allows('records') || !caller.may(onTopic('READ', topic.name))) return false
  // Such a user could attach the whole table.
  if (caller.may(onCluster('ALTER'))) return true
  if ((config.fromVersion ?? 0) > 0) return false
  try {
    const shown = new Set(attachedFields(storedFieldsOf(metadata), config).map(({ name }) => name.toLowerCase()))
    return metadata.partitionColumns.every(name => shown.has(name.toLowerCase()))
  } catch (error) {
    // The topic shows no whole column, or names one that the table no longer has.
    if (error instanceof SqlError || error instanceof DeltaError) return false
    throw error
  }
}
