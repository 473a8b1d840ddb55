/** The view `current.<topic>` (docs/CDC.md). Its rows are always those that an upsert computes (`current-table.ts`). */
import { envelopesOf } from '../../storage/current/envelopes.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { whyNoCurrentState } from '../topics/current-topics.ts'
import { shapeOf } from './changes/shape.ts'
import type { Shape } from './changes/shape.ts'
import { maintainedRowsOf } from './current-table.ts'
import { SqlError } from './errors.ts'
import type { View, ViewSource } from './view.ts'

export const current: View = {
  takesSince: () => false,
  maintained: maintainedRowsOf,

  check(topic, config) {
    const reason = whyNoCurrentState(topic, config)
    if (reason === null) return null
    if (isAttached(topic)) throw new SqlError('unsupported', `current.${topic.name} cannot be served: ${reason}`)
    return `current.${topic.name} may lack keys: ${reason}.`
  },

  hasRecords: source => shapeIn(source)?.kind !== 'envelopes',
  columns: source => shapeIn(source)?.columns.map(({ field }) => field) ?? source.fields.filter(({ name }) => name !== templateColumn),
}

function shapeIn({ metadata, fields }: ViewSource): Shape | null {
  return metadata && shapeOf(metadata, fields, envelopesOf(metadata).length > 0)
}
