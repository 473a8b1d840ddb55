/** `information_schema.tables` and `information_schema.columns`, with the topics that the user may describe. The first has views too. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { SqlError } from './errors.ts'
import { columnsIn, isOwnName } from './fields/columns.ts'
import { fieldsAmong } from './fields/field-tree.ts'
import { shapeOf } from './fields/whole-fields.ts'
import type { Job } from './job.ts'
import { identifier, literal, typeText } from './sql-text.ts'
import { typedField } from './sql-types.ts'

export interface Catalog {
  describable(): readonly TopicRecord[]
  /** The names of the views of users. */
  describableViews(): readonly string[]
  /** As of the last flush. Rejects with DeltaError if the table cannot be read. */
  columnsOf(topic: TopicRecord): Promise<readonly DeltaField[]>
}

export const SHOW_TABLES = `SELECT if(table_schema = 'views', 'views.', '') || table_name AS name FROM information_schema.tables ORDER BY name`

/** The columns of a topic come from the log of its table. */
const DESCRIBED_MAX = 2000
const DESCRIBED_AT_ONCE = 16
const PLACE = "'bayou' AS table_catalog, if(is_view, 'views', 'topics') AS table_schema, table_name"

export function isSchemaView(path: readonly string[]): boolean {
  return path.length === 2 && /^information_schema\.(tables|columns)$/i.test(path.join('.'))
}

/** Returns the name of the view in SQL. */
export async function defineSchemaView(job: Job, path: readonly string[], catalog: Catalog): Promise<string> {
  const name = `bayou ${path.at(-1)!.toLowerCase()}`
  const topics = catalog.describable().toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const isOfTables = name.endsWith('tables')
  const views = catalog
    .describableViews()
    .toSorted()
    .map(view => ({ table_name: view, is_view: true }))
  const tables = [...topics.map(topic => ({ table_name: topic.name })), ...views]
  const rows = isOfTables ? tables.map(table => JSON.stringify(table)) : await columnRowsOf(job, topics, catalog)
  await writeFile(join(job.folder, name), rows.join('\n'))
  const items = isOfTables
    ? "if(is_view, 'VIEW', 'BASE TABLE') AS table_type"
    : "column_name, ordinal_position, NULL::VARCHAR AS column_default, 'YES' AS is_nullable, data_type"
  const types = "{table_name: 'VARCHAR', is_view: 'BOOLEAN', column_name: 'VARCHAR', ordinal_position: 'INTEGER', data_type: 'VARCHAR'}"
  const file = `read_json(${literal(name)}, format = 'newline_delimited', columns = ${types})`
  await job.execute(`CREATE OR REPLACE TABLE ${identifier(name)} AS SELECT ${PLACE}, ${items} FROM ${file}`)
  return identifier(name)
}

/** A table that cannot be read has no columns. */
async function columnRowsOf(job: Job, topics: readonly TopicRecord[], catalog: Catalog): Promise<string[]> {
  if (topics.length > DESCRIBED_MAX)
    throw new SqlError(
      'unsupported',
      `information_schema.columns lists at most ${DESCRIBED_MAX} topics`,
      'Use DESCRIBE and the name of a topic.',
    )
  const rowsOf = async (topic: TopicRecord): Promise<string[]> => {
    const fields = await catalog
      .columnsOf(topic)
      .catch((error: unknown) => (error instanceof DeltaError ? [] : Promise.reject(error as Error)))
    const rules = { names: new Set<string>(), split: <T>(twins: T): T[] => [twins], mayBeUnion: () => false, readingOf: () => undefined }
    // The columns are grouped by their fields, which only the internal names tell.
    const shown = new Map(isAttached(topic) ? [] : fields.map(({ name, physicalName }) => [physicalName, name]))
    const internal = isAttached(topic) ? fields : fields.map(field => ({ ...field, name: field.physicalName }))
    const columns = columnsIn(internal.map(typedField), [], ({ name }) => isAttached(topic) || isOwnName(name))
    return shapeOf(fieldsAmong(columns, rules), rules).map(({ name, type }, at) =>
      JSON.stringify({ table_name: topic.name, column_name: shown.get(name) ?? name, ordinal_position: at + 1, data_type: typeText(type) }),
    )
  }
  const rows: string[][] = []
  for (let at = 0; at < topics.length; at += DESCRIBED_AT_ONCE)
    rows.push(...(await job.unlessEnded(Promise.all(topics.slice(at, at + DESCRIBED_AT_ONCE).map(rowsOf)))))
  return rows.flat()
}
