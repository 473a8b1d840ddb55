/** Describes a topic under one name in a statement, with what the checks of message fields need to know about it. */
import { envelopesOf } from '../../../storage/current/envelopes.ts'
import { columnFlawsIn } from '../../../storage/delta/column-flaws.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { marksIn, typingOf } from '../../../storage/delta/typing.ts'
import { typingProgress } from '../../../storage/delta/typing-progress.ts'
import type { TypingProgress } from '../../../storage/delta/typing-progress.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import type { TrialTyping } from '../../../storage/flush/trial-typing.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import type { ValuesConfig } from '../../../storage/partition/types.ts'
import type { SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import { parsedSchemaKey } from '../../../storage/values/auto/marks.ts'
import type { Inspection, TableReference } from '../calls.ts'
import type { Table } from '../tables.ts'
import type { View } from '../view.ts'
import type { TableUse } from './table-use.ts'

export interface Formats {
  /** Undefined if values and keys are bytes. */
  readonly values: ValuesConfig | undefined
  /** The config that the topic would have with `bayou.value.format=auto`. */
  readonly auto: ValuesConfig
}

/** How a view of typed rows gets to their messages. */
export interface Messages {
  /** A SQL relation with the rows of the topic's table that the view's rows come from. */
  readonly records: string
  /** Returns the SELECT of the view in which `value` is the message. Absent if the view's own SELECT always is. */
  select?(): Promise<{ readonly select: string; readonly lacks: readonly string[] }>
}

export interface TopicView extends Formats {
  readonly topic: string
  /** The name of the view in SQL. */
  readonly name: string
  /** The SELECT that defines the view. */
  readonly select: string
  /** Returns that SELECT for another relation in place of `rows`. Absent if the view reads a current-state table. */
  readonly selectFrom?: ((rows: string) => string) | undefined
  /** Absent unless the view has records, and its table typed rows. */
  readonly messages?: Messages | undefined
  readonly columns: readonly DeltaField[]
  readonly table: Table
  /**
   * A SQL relation with the topic's rows as the table has them, and two more columns: the index of each row's file, and its position in
   * that file.
   */
  readonly rows: string
  /** Whether the view's columns are those of a topic's own table. */
  readonly hasRecords: boolean
  /**
   * The paths of the structs in the table whose fields are the view's columns: one empty path if `hasRecords`, and none for an attached
   * table.
   */
  readonly roots: readonly (readonly string[])[]
  /** The columns in `roots` that the view rightly lacks, because the database has dropped them. */
  readonly dropped?: ReadonlySet<string> | undefined
  readonly references: readonly TableReference[]
  readonly uses: readonly TableUse[]
  /** If set, only these names of the statement are the user's, so no other is ambiguous. */
  readonly writtenNames?: readonly string[] | undefined
  /** A SQL condition for the rows that the statement is about. */
  readonly filter: string
  /** The progress of the backfill. Null unless the values have the format `auto`. */
  readonly progress: TypingProgress | null
}

/** `start` and `end` are positions in the UTF-8 bytes of the statement. */
export interface Edit {
  readonly start: number
  readonly end: number
  readonly text: string
}

/** One way to remove a lack. */
export interface Rewording {
  readonly label: string
  readonly edits: readonly Edit[]
  /** To be used if DuckDB rejects the statement with `edits`. */
  readonly otherEdits?: readonly Edit[]
}

/** What a check has found. Each text ends with its remedy. */
export interface Findings {
  /** What the result is known to lack. Any entry refuses the query. */
  readonly lacks?: readonly string[]
  readonly warnings?: readonly string[]
  /** For some of the lacks, the ways to change the statement so that it no longer has them. */
  readonly choices?: readonly (readonly Rewording[])[]
}

export interface FieldServices {
  formatsOf(topic: TopicRecord): Formats
  readonly typing: TrialTyping
  readonly schemas: SchemaLookup
  readonly layouts: Layouts
}

/** `path`: the name in the statement. `rows`: the relation that `select` is made of. */
export function topicViewOf(
  {
    view,
    topic,
    path,
    references,
  }: Pick<TopicView, 'references'> & { readonly view: View; readonly topic: TopicRecord; readonly path: readonly string[] },
  { name, select, selectFrom, rows, table }: Pick<TopicView, 'name' | 'select' | 'selectFrom' | 'rows' | 'table'>,
  formats: Formats,
  { tableUses }: Inspection,
): TopicView {
  const metadata = table.state?.metadata ?? null
  const source = { topic, fields: table.fields, metadata }
  const hasRecords = view.hasRecords(source)
  const roots = hasRecords ? [[]] : metadata === null || isAttached(topic) ? [] : envelopesOf(metadata).map(outer => [...outer, 'after'])
  const uses = tableUses.filter(use => use.table.join('\0') === path.join('\0'))
  const filters = uses.map(({ filter }) => filter).filter(filter => filter !== 'false')
  const isCut = hasRecords && !filters.includes(null)
  const filter = filters.length === 0 ? 'false' : isCut ? `((${filters.join(') OR (')}))` : 'true'
  const progress =
    metadata !== null && formats.values?.format === 'auto' ? typingProgress({ metadata, files: table.files }, formats.values) : null
  return {
    ...formats,
    progress,
    topic: topic.name,
    name,
    select,
    selectFrom,
    columns: view.columns(source),
    table,
    rows,
    hasRecords,
    roots,
    references,
    uses,
    filter,
  }
}

/** Whether the log of the topic's table says that every value is in its column. */
export function isComplete({ table: { state }, progress }: TopicView): boolean {
  if (state === null || progress?.files !== 0) return false
  return typingOf(state.metadata)?.isComplete === true && columnFlawsIn(state).length === 0
}

/** Returns one key for each schema that the values of these files have. */
export function schemaKeysIn(files: readonly TableFile[]): string[] {
  const keys = new Set(
    marksIn(files)
      .values()
      .map(mark => mark.split('=')[0]!),
  )
  return [...keys].filter(key => parsedSchemaKey(key)?.part === 'value')
}

export function joinedFindings(...all: Findings[]): Required<Findings> {
  return {
    lacks: all.flatMap(({ lacks = [] }) => lacks.map(text => text.trim())),
    warnings: all.flatMap(({ warnings = [] }) => warnings.map(text => text.trim())),
    choices: all.flatMap(({ choices = [] }) => choices),
  }
}

export function rowsText(count: number): string {
  return count === 1 ? '1 row' : `${count} rows`
}

/** Returns a sentence that tells the user how the values of all rows get into their columns. */
export function cureOf({ topic, progress }: TopicView): string {
  if (progress === null) return 'With bayou.value.format=auto, all rows get the columns of the newest messages, also the older ones.'
  if (progress.problem !== undefined) return `bayou.value.format=auto cannot type these rows again: ${progress.problem}.`
  return progress.files === 0 ? '' : `bayou.value.format=auto is typing older rows again: bayou table ${topic} shows how far it is.`
}

/** The first few of a list. */
export function listText(items: readonly string[]): string {
  return items.slice(0, 10).join(', ') + (items.length > 10 ? `, and ${items.length - 10} more` : '')
}
