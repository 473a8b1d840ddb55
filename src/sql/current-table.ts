/**
 * Builds `current.<topic>`: the rows of the topic's current-state table, combined with the changes that are not upserted yet. Without
 * such a table, all records of the topic are upserted in memory.
 *
 * A *step* is as many of the records that wait for an upsert as fit into memory at once. A *flaw* is a known way in which a row may differ
 * from its source.
 */
import { Backlog, noRecords } from '../../storage/current/backlog.ts'
import type { BacklogStep } from '../../storage/current/backlog.ts'
import { TABLE } from '../../storage/current/debezium/moments.ts'
import {
  DOUBTFUL,
  acceptAdvice,
  compactionFlawsOf,
  concerns,
  criteriaOf,
  formerColumnsIn,
  tableFlawsOf,
} from '../../storage/current/flaws.ts'
import type { RowFacts } from '../../storage/current/flaws.ts'
import { currentTableOf } from '../../storage/current/location.ts'
import { hasFirstRecords, mayHaveLost, notedStartOf, withEdits } from '../../storage/current/losses.ts'
import { hasChangedColumns } from '../../storage/current/changed-columns.ts'
import { appIds, fileFactsOf, withValues } from '../../storage/current/table-format.ts'
import type { Facts, RowFlaw } from '../../storage/current/table-format.ts'
import { envelopesOf } from '../../storage/current/envelopes.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { typingProgress } from '../../storage/delta/typing-progress.ts'
import type { TypingProgress } from '../../storage/delta/typing-progress.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { idHeaders } from '../../storage/values/schema/schema-ids.ts'
import { fileColumn, rowColumn } from './calls.ts'
import { emptyFor, hasReturnedToBytes, readStep, storedOf } from './changes/apply.ts'
import type { ReadStep, Source, StepParts, Stored } from './changes/apply.ts'
import { changedOf, flawsColumn, goneColumn, hasKeyOf, keysOf, messageColumns, momentColumns, namesOf } from './changes/columns.ts'
import { outlasting, rankColumn, storedColumns } from './changes/columns.ts'
import { shapeOf, storedValue } from './changes/shape.ts'
import { structIn } from './declared-decimals.ts'
import { SqlError } from './errors.ts'
import { hasTypedRows, hiddenColumns } from './fields/topic-view.ts'
import { folded, identifier, literal } from './sql-text.ts'
import { typedList } from './sql-types.ts'
import { tableOf } from './tables.ts'
import type { MaintainedRows, MaintainedTopic, ViewFlaw } from './view.ts'
import { configsOf } from '../topics/topic-configs.ts'

/** Returns null if the topic has no Delta table yet. Throws SqlError if the rows need a current-state table that does not exist. */
export async function maintainedRowsOf(maintained: MaintainedTopic): Promise<MaintainedRows | null> {
  const { job, id, topic, table, current, values, layouts, lacks } = maintained
  if (table.state === null) return null
  const source = { ...table, state: table.state }
  const progress = typingProgress(source.state, values)
  const hasTable = currentTableOf(topic) !== null
  const start = startOf(maintained, source, progress)
  const { step, upserted, isAnew } = start
  let { stored } = start
  const readWith = (): Promise<ReadStep> =>
    readStep({ job, id, source, values, layouts, stored, step, upserted, nowMs: 0, scalesDecimals: !hasTable })
  let read = await readWith()
  const isMistaken = ({ signs }: ReadStep, { isDatabase, keysHaveIds }: Facts): boolean =>
    isDatabase ? signs.keysHaveIds && !keysHaveIds : signs.isDatabase
  while (isAnew && isMistaken(read, stored.facts)) {
    stored = emptyFor(source, { isDatabase: true, keysHaveIds: read.signs.keysHaveIds })
    read = await readWith()
  }
  const fields = [...stored.columns, ...storedColumns]
  const place = current === null || isAnew ? { ...table, partitionColumns: [] } : tableOf({ ...table, location: current.location }, current)
  const mounted = await job.mount({ ...place, fields, files: stored.files })
  const path = `${id} stored.parquet`
  if (read.touched.length > 0) {
    const touched = `(FROM ${mounted} WHERE ${fileColumn} IN (${read.touched.join(', ')}) AND ${hasKeyOf(keysOf(id))})`
    await job.save(
      read.storedRowsOf(touched, column => read.leftOut.includes(column)),
      path,
    )
  }
  const outcome = await read.fold(read.touched.length > 0 ? `read_parquet(${literal(path)})` : null, {
    waitsSinceMs: null,
  })

  const { files: changed } = outcome
  const scaled = new Set(read.columns.flatMap(({ field, isScaled }) => (isScaled ? `scale:${field.name}` : [])))
  const isFlaw = (flaw: RowFlaw): boolean => !scaled.has(flaw)
  const columns = read.columns.map(({ field }) => field)
  const old = changed.length === 0 ? mounted : `(FROM ${mounted} WHERE NOT ${hasKeyOf(changedOf(id))})`
  const ofFiles = `SELECT ${read.columns.map(storedValue).join(', ')}, ${namesOf(storedColumns)}, ${fileColumn}, ${rowColumn} FROM ${old}`
  // The rank is a key's position among the sorted keys of the step, so the rows of one key in several tables of the database share it.
  // Ordering by the moment of the change too makes each statement assign the same number to a row.
  const rowNumber = `row_number() OVER (ORDER BY ${rankColumn}, ${namesOf(momentColumns)})`
  const ofChanges = `SELECT ${namesOf([...columns, ...storedColumns])}, ${stored.files.length}, ${rowNumber} FROM ${changedOf(id)} WHERE NOT ${goneColumn}`
  const rows = `(${ofFiles} WHERE ${outlasting(stored.facts, outcome.facts)}${changed.length === 0 ? '' : ` UNION ALL ${ofChanges}`})`

  const isMisread = stored.facts.isMisread === true || (read.signs.isDatabase && !read.facts.isDatabase)
  const facts = withEdits({ ...outcome.facts, isMisread }, source.state)
  if (read.isDoubtful) lacks.push(`current.${topic.name} ${DOUBTFUL}. Try again.`)
  const found = await flawedPartsOf(maintained, rows, stored, facts, outcome.flaws.filter(isFlaw))
  const parts = found.map(part => ({ ...part, flaws: part.flaws.filter(isFlaw) }))
  const flaws = tableFlawsOf(facts, parts).map((flaw): ViewFlaw => ({
    texts: [
      `current.${topic.name} differs from ${facts.isDatabase ? 'the database' : 'its source'}: ${flaw.text}.`,
      ...(hasTable ? [acceptAdvice(topic.name)] : []),
    ],
    affects: flaw.columns && (name => concerns(flaw, name)),
  }))
  if (!hasTable && isCompacted(topic))
    for (const text of compactionFlawsOf(facts)) lacks.push(`current.${topic.name} may differ from its source: ${text}.`)
  // Hides former columns (which the topic has lost by a change of its format) if they are all null, as the table will after the upsert.
  // Such a column would hide the field of the same name in `value`.
  const emptied = formerColumnsIn(facts, parts).length === 0 ? facts.formerColumns : undefined
  const shown = columns.filter(({ name }) => emptied?.includes(name) !== true)
  const ofRecords = recordValuesOf(columns, source, facts)
  return {
    rows: `(SELECT ${typedList(shown)}, ${hiddenColumns(name => ofRecords.get(name))} FROM ${rows})`,
    columns: shown,
    names: facts.names ?? '',
    dropped: read.dropped,
    hasTable,
    hasMessagesInTopic: hasTypedRows(maintained),
    flaws: [...backfillFlawsOf(maintained, source, progress), ...flaws],
    files: [...stored.files.map(file => withValues(file, facts)), ...step.files],
  }
}

interface Start {
  readonly stored: Stored
  /** Whether the query builds all rows from the topic. */
  readonly isAnew: boolean
  readonly step: BacklogStep
  readonly upserted: StepParts['upserted']
}

/** Returns what the next upsert will do, if that fits into one step. Otherwise notes the lack, or refuses if no table is kept. */
function startOf(maintained: MaintainedTopic, source: Source, progress: TypingProgress | null): Start {
  const { topic, current, values, limits, passing } = maintained
  const { state, fields } = source
  const whole = (): BacklogStep => new Backlog(state, topic.partitions, () => 0).take(limits)
  const inOneStep = (backlog: Backlog): BacklogStep => {
    const [waiting, step] = [backlog.rows, backlog.take(limits)]
    if (!step.isLast)
      passing.push(`current.${topic.name} lacks about ${waiting} records that are not merged into its table yet. Try again.`)
    return step.isLast ? step : noRecords
  }
  const isTyping = progress !== null && progress.files > 0
  const partitions = Array.from({ length: topic.partitions }, (_, partition) => partition)
  const stored = current && storedIn(current, topic.name)
  const hasOtherColumns = stored !== null && differsInColumns(stored, source, values, progress)
  if (current === null || stored === null) {
    const isDue = currentTableOf(topic) !== null
    const step = isDue ? inOneStep(new Backlog(state, topic.partitions, () => 0)) : whole()
    const refusal = (why: string, hint: string): SqlError =>
      new SqlError('unsupported', `current.${topic.name} cannot be served: ${why}`, hint)
    const setConfig = `Run bayou topics alter ${topic.name} --config bayou.current.table=true`
    if (!step.isLast && !isDue)
      throw refusal(
        `without bayou.current.table=true, its topic may have at most ${limits.rows} records and ${limits.bytes} bytes`,
        setConfig,
      )
    const hasLost = partitions.some(partition => notedStartOf(state, topic, partition) > 0)
    if (hasLost && !isDue)
      throw refusal(
        'retention or DeleteRecords has removed records, and only bayou.current.table=true keeps the keys of such records',
        `${setConfig}, which builds the table from the records that remain.`,
      )
    if (hasLost)
      passing.push(`current.${topic.name} may lack keys: its topic does not begin at offset 0, and its table is not made yet. Try again.`)
    return { stored: emptyFor(source), isAnew: true, step, upserted: [] }
  }

  const upsertedOf = (partition: number): number => current.txns.get(appIds.partition(partition)) ?? 0
  if (mayHaveLost(state, topic, upsertedOf))
    passing.push(
      `current.${topic.name} may lack changes: retention or compaction has passed records that are not merged into its table yet. Try again.`,
    )
  if (!isTyping && hasOtherColumns) {
    const step = whole()
    const getsRows = stored.facts.shape === 'records' && shapeOf(state.metadata, fields, stored.facts.isDatabase).kind !== 'records'
    if (step.isLast && getsRows && hasFirstRecords(state, topic) && withEdits(stored.facts, state).isEdited !== true)
      return { stored: emptyFor(source), isAnew: true, step, upserted: [] }
    if (step.isLast) return { stored, isAnew: false, step, upserted: partitions.map(partition => [partition, upsertedOf(partition)]) }
    passing.push(`Rows of current.${topic.name} may lack values until the new columns of its topic are merged into its table.`)
  }
  return { stored, isAnew: false, step: inOneStep(new Backlog(state, topic.partitions, upsertedOf)), upserted: [] }
}

function differsInColumns(stored: Stored, source: Source, values: MaintainedTopic['values'], progress: TypingProgress | null): boolean {
  return (progress !== null && hasChangedColumns(stored.facts, source.state)) || hasReturnedToBytes(stored, source, values)
}

/** A backfill that only changes the types of some columns concerns no statement that reads others. Any field of an envelope may decide on a row. */
function backfillFlawsOf({ topic, current, values }: MaintainedTopic, source: Source, progress: TypingProgress | null): ViewFlaw[] {
  if (progress === null || progress.files === 0) return []
  const { stale, changing, problem } = progress
  const rowPrefixes = envelopesOf(source.state.metadata).flatMap(outer => ['before', 'after'].map(name => [...outer, name, ''].join('.')))
  const isOfRow = (path: string): boolean =>
    rowPrefixes.length === 0 ? !path.startsWith('_') : rowPrefixes.some(prefix => path.startsWith(prefix))
  const hasOtherColumns = current !== null && differsInColumns(storedIn(current, topic.name), source, values, progress)
  const isOfAll = hasOtherColumns || stale.length > 0 || changing.length === 0 || !changing.every(isOfRow)
  const flaw = { text: '', causes: [], columns: changing.flatMap(path => path.split('.')) }
  const text = `Rows of current.${topic.name} may lack values until its topic is typed again: bayou table ${topic.name} shows how far that is.`
  return [{ texts: [text], mayPass: problem === undefined, affects: isOfAll ? undefined : name => concerns(flaw, name) }]
}

function isCompacted(topic: TopicRecord): boolean {
  return configsOf(topic)['cleanup.policy']?.includes('compact') === true
}

/** Throws SqlError if another program has changed the files of the current-state table. */
export function storedIn(current: TableState, topic: string): Stored {
  const stored = storedOf(current)
  if (stored !== null) return stored
  const hint = `RESTORE it, or delete the folder ${current.location}, which is then built from the topic.`
  throw new SqlError('unsupported', `another program has changed the files of the current-state table of ${topic}`, hint)
}

/**
 * Returns the flaws that the rows actually have. Rows are read only if a file or a change has a flaw, since a later change may have removed
 * it.
 */
async function flawedPartsOf(
  { job }: MaintainedTopic,
  rows: string,
  { facts: stored, files }: Stored,
  facts: Facts,
  ofChanges: readonly RowFlaw[],
): Promise<RowFacts[]> {
  const ofFacts = tableFlawsOf(facts, [])
  const mayHave =
    tableFlawsOf(
      facts,
      files.map(file => fileFactsOf(file)!),
    ).length > ofFacts.length
  // A row of the step can be outdated only by another record of the step.
  const isNewlyOutdated = criteriaOf(facts) !== criteriaOf(stored)
  if (!mayHave && ofChanges.length === 0 && !isNewlyOutdated) return []
  const renamed = facts.renames?.map(({ from }) => from) ?? []
  const groups = [...renamed.map(name => [name]), ...(facts.formerColumns === undefined ? [] : [facts.formerColumns])]
  const areNull = groups.map(names => names.map(name => `${identifier(name)} IS NULL`).join(' AND '))
  const list = [flawsColumn.name, `min(${momentColumns[2].name})::DOUBLE`, `coalesce(${momentColumns[TABLE]!.name}, 0)::DOUBLE`, ...areNull]
  const found = (await job.select(`SELECT ${list.join(', ')} FROM ${rows} GROUP BY ALL`, 10_000)).rows as [
    string | null,
    number,
    number,
    ...boolean[],
  ][]
  return found.map(([flaws, oldestMs, table, ...isNull]): RowFacts => ({
    flaws: JSON.parse(flaws ?? '[]') as RowFlaw[],
    oldestMs,
    tables: { [table]: oldestMs },
    empty: groups.filter((_, at) => isNull[at]).flat(),
  }))
}

/** Returns a SQL expression, by column name, for each column of the topic's table that can be computed from a stored row. */
export function recordValuesOf(columns: readonly DeltaField[], { state, fields }: Source, { shape }: Facts): Map<string, string> {
  const names = new Set(columns.map(({ name }) => folded(name)))
  const structOf = (members: readonly DeltaField[]): string =>
    `{${members.map(({ name }) => `${literal(name)}: ${names.has(folded(name)) ? identifier(name) : 'NULL'}`).join(', ')}}`
  const [value, schema] = messageColumns.map(({ name }) => name)
  const own = new Map<string, string>([[templateColumn, `CASE WHEN ${shape === 'records' ? '"value"' : value} IS NULL THEN '' END`]])
  if (shape !== 'records') own.set('value', value!).set('headers', `[{'key': ${literal(idHeaders.value.toString())}, 'value': ${schema}}]`)
  for (const envelope of shape === 'envelopes' ? envelopesOf(state.metadata) : []) {
    const members = [...envelope, 'after'].reduce(structIn, fields)
    if (members.length > 0) own.set(envelope[0] ?? 'after', envelope.length === 0 ? structOf(members) : `{'after': ${structOf(members)}}`)
  }
  const isKept = ({ name }: DeltaField): boolean => (shape === 'records' || shape === 'flattened') && names.has(folded(name))
  for (const field of fields) if (!own.has(field.name) && isKept(field)) own.set(field.name, identifier(field.name))
  return own
}
