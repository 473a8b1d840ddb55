/** What is needed to read the logs of tables. */
import type { AttachedTopics } from '../../storage/attached/attached-topics.ts'
import type { CheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'

export interface TableAccess {
  readonly journal: Journal
  readonly store: ObjectStore
  readonly checkpoints: CheckpointEngine
  readonly attached: AttachedTopics
  readonly reader: FreshTables
}
