/** Tells from a table with which formats it was written. Needed for topics of releases before 0.7.0, whose records in the journal do not say. */
import { statedPaths, unpackStats } from '../../storage/delta/column-stats.ts'
import { newestRecordMs } from '../../storage/delta/retained.ts'
import type { SnapshotView, TableFile } from '../../storage/delta/snapshot.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { declaredFieldsOf, hasTemplateColumn, valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { isOwnDataFile } from '../../storage/paths.ts'
import { formatHash } from '../../storage/values/auto/marks.ts'
import { keyOwner, ownerOf, schemaOwner } from '../../storage/values/value-fields.ts'
import type { ColumnPath } from '../../storage/values/value-fields.ts'
import { isAuto } from '../../storage/values/value-formats.ts'
import type { Config } from '../config/settings.ts'
import { storedName } from '../../storage/record-names.ts'
import { logConfigOf } from './topic-log-config.ts'

type Configs = Readonly<Record<string, string>>

const [VALUE, KEY, COLUMNS] = ['bayou.value.format', 'bayou.key.format', 'bayou.value.columns.max']
const COLUMNS_MAX = 1000
const pairs = ['auto', 'bytes', 'json', 'schema'].flatMap(value => ['bytes', 'auto', 'schema'].map(key => ({ [VALUE]: value, [KEY]: key })))

/** `configs`: those of the topic. The result is empty if the table has no typed columns, or the topic's formats are the table's anyway. */
export function formatsOfTable(table: SnapshotView, configs: Configs, config: Config): Configs {
  const hash = typingOf(table.metadata)?.format
  if (hash === 'bytes' || hash === formatHash(logConfigOf(configs, config).values)) return {}
  const matching = hash === undefined ? undefined : formatsWithHash(hash, configs, config)
  if (matching !== undefined || !hasTemplateColumn(table.metadata)) return matching ?? {}
  const declared = declaredFieldsOf(table.metadata)
  const owners = valueFieldsOf(table.metadata)
    .filter(field => !declared.includes(field))
    .map(ownerOf)
  const [hasKeys, hasValues] = [owners.includes(keyOwner), owners.some(owner => owner !== keyOwner)]
  // Another config has changed since the last backfill.
  if (hash !== undefined) return { ...(hasValues && { [VALUE]: 'auto' }), ...(hasKeys && { [KEY]: 'auto' }) }
  // The columns of `json` and `schema` outlast these formats, so only the newest rows tell whether they were still in force.
  // The newest file can have older ones too, after a merge.
  if (table.wasLastFlushUntyped || !endsTyped(table)) return {}
  return { [VALUE]: owners.includes(schemaOwner) ? 'schema' : 'json', ...(hasKeys && { [KEY]: 'schema' }) }
}

/** A search takes milliseconds, and most tables of a cluster have the same hash. */
const byHash = new Map<string, Configs>()

function formatsWithHash(hash: string, configs: Configs, config: Config): Configs | undefined {
  if (byHash.has(hash)) return byHash.get(hash)
  const candidates = pairs
    .map(pair => ({ pair, values: logConfigOf({ ...configs, ...pair }, config).values }))
    .filter(({ values }) => isAuto(values))
  const limits = [candidates[0]!.values!.columnsMax, ...Array.from({ length: COLUMNS_MAX }, (_, at) => at + 1)]
  for (const columnsMax of limits) {
    const found = candidates.find(({ values }) => formatHash({ ...values, columnsMax }) === hash)
    if (found !== undefined) return byHash.set(hash, { ...found.pair, [COLUMNS]: String(columnsMax) }).get(hash)
  }
  return undefined
}

/** False only if Bayou's newest file shows that it has no typed values. A message can have both those and its bytes. */
function endsTyped(table: SnapshotView): boolean {
  let newest: TableFile | undefined
  for (const file of table.allFiles())
    if (isOwnDataFile(file.key) && (newest === undefined || newestRecordMs(file) > newestRecordMs(newest))) newest = file
  if (newest === undefined) return true
  const { columnStats, records, names = '' } = newest
  const nullsOf = (path: ColumnPath): number | undefined => unpackStats(columnStats)(path, 'binary').nulls
  const columns = new Set(valueFieldsOf(table.metadata).map(({ name }) => storedName(names, name)))
  const hasValues = (path: ColumnPath): boolean => columns.has(path[0]!) && (nullsOf(path) ?? records) !== records
  return columnStats !== undefined && (nullsOf([storedName(names, 'value')]) === records || statedPaths(columnStats).some(hasValues))
}
