/**
 * The view `current.<topic>` (docs/CDC.md). The broker finds the current rows, as it does for the Iceberg catalog, and passes DuckDB one
 * bit per row that says whether the row is current.
 */
import { NoCurrentStateError } from '../../storage/current/current-rows.ts'
import { envelopesOf } from '../../storage/current/envelopes.ts'
import { DOUBTFUL, MOVED_KEYS, compactionFlawsOf, doubtsOf, droppedWarningsOf, flawsOf } from '../../storage/current/flaws.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { whyNoCurrentState } from '../topics/current-topics.ts'
import { maintainedRowsOf } from './current-table.ts'
import { structIn, withDecimals } from './declared-decimals.ts'
import { SqlError } from './errors.ts'
import { identifier } from './sql-text.ts'
import type { View, ViewSource } from './view.ts'
import { unpacked, withParts } from './wide-structs.ts'
import { configsOf } from '../topics/topic-configs.ts'

/** The `after` struct of Debezium's envelopes, which holds a row of the database. */
interface After {
  /** The SQL expression for the struct. */
  readonly value: string
  readonly fields: readonly DeltaField[]
}

export const current: View = {
  takesSince: () => false,
  maintained: maintainedRowsOf,

  check(topic, config) {
    const reason = whyNoCurrentState(topic, config)
    if (reason === null) return null
    if (isAttached(topic)) throw refusal(topic.name, reason)
    return `current.${topic.name} may lack keys: ${reason}.`
  },

  hasRecords: source => aftersOf(source).length === 0,

  columns(source) {
    const afters = aftersOf(source)
    if (afters.length === 0) return source.fields.filter(({ name }) => name !== templateColumn)
    const byName = Map.groupBy(
      afters.flatMap(({ fields }) => fields),
      ({ name }) => name.toLowerCase(),
    )
    return Array.from(byName.values(), same => same[0]!)
  },

  async narrow({ job, topic, table, rows, currentRows, columnNames, warnings }) {
    const { state, files } = table
    if (state === null || files.length === 0) return rows
    const {
      files: found,
      database,
      hasMovedKeys,
    } = await job.unlessEnded(currentRows.withFacts(state, job.signal)).catch((error: unknown) => {
      throw error instanceof NoCurrentStateError ? refusal(topic.name, error.message) : error
    })
    const kept = files.filter(file => found.has(file))
    const mounted = await job.mount(
      { ...table, files: kept },
      kept.map(file => found.get(file)!.bits),
    )
    if (hasMovedKeys) warnings.push(`current.${topic.name} may have outdated rows: ${MOVED_KEYS}.`)
    if (database === null) return mounted
    const differs = (text: string): void => void warnings.push(`current.${topic.name} differs from the database: ${text}.`)
    // Flaws of the kind `columns` are skipped: they get a separate warning, if the statement needs the values that those rows lack.
    for (const { kind, text } of flawsOf(database)) if (kind !== 'columns') differs(text)
    for (const text of doubtsOf(database)) differs(text)
    warnings.push(...droppedWarningsOf(topic.name, columnNames, database.schema))
    if (database.isDoubtful) warnings.push(`current.${topic.name} ${DOUBTFUL}.`)
    if (configsOf(topic)['cleanup.policy']?.includes('compact') === true)
      for (const text of compactionFlawsOf(database)) warnings.push(`current.${topic.name} may differ from the database: ${text}.`)
    return withDecimals(mounted, table.fields, database.schemas)
  },

  select(source, rows) {
    const [first, second] = aftersOf(source).map(({ value, fields }) => {
      const { parts, values } = unpacked(value, fields)
      const columns = fields.map(({ name }, at) => `${values[at]} AS ${identifier(name)}`)
      return `SELECT ${columns.join(', ')} FROM ${withParts(rows, parts)}`
    })
    if (second !== undefined) return `${first} WHERE payload['op'] IS NULL UNION ALL BY NAME ${second} WHERE payload['op'] IS NOT NULL`
    const names = current.columns(source).map(({ name }) => identifier(name))
    return first ?? `SELECT ${names.join(', ')} FROM ${rows}`
  },
}

/**
 * Returns the `after` structs that have columns. `after` has none while all its values have been null, or with MongoDB, where it is JSON
 * text. The result is then empty, and the view has the columns of the topic.
 */
function aftersOf({ metadata, fields: columns }: ViewSource): After[] {
  return (metadata === null ? [] : envelopesOf(metadata)).flatMap(envelope => {
    const fields = [...envelope, 'after'].reduce(structIn, columns)
    return fields.length === 0 ? [] : [{ value: envelope.length === 0 ? '"after"' : `payload['after']`, fields }]
  })
}

function refusal(topic: string, reason: string): SqlError {
  return new SqlError('unsupported', `current.${topic} cannot be served: ${reason}`)
}
