/** Makes `value` the message in the views of a topic, although its table has NULL there for rows whose typed columns hold all of it. */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { messageColumn } from '../calls.ts'
import type { Job } from '../job.ts'
import { folded } from '../sql-text.ts'
import type { Table } from '../tables.ts'
import { rowsText } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

export function hasTypedRows({ topic, table }: { readonly topic: TopicRecord; readonly table: Table }): boolean {
  return !isAttached(topic) && table.fields.some(({ name }) => name === templateColumn)
}

/** `rows` must have `messageColumn`. */
export function withMessages(rows: string): string {
  return `(SELECT * REPLACE (${messageColumn} AS "value") FROM ${rows})`
}

/**
 * The rows of a current state have no templates, so a statement that names `value` gets it from their `records`, the rows of the topic.
 * Adds a lack if some of these are gone.
 */
export async function withMessagesOfKeys(job: Job, view: TopicView, records: string, lacks: string[]): Promise<TopicView> {
  const isNamed = view.uses.some(({ paths }) => paths.some(([name]) => folded(name!) === 'value'))
  if (!isNamed || !view.hasRecords || !view.columns.some(({ name }) => name === 'offset')) return view
  const messages = `(SELECT "partition", "offset", ${messageColumn} FROM ${records}) USING ("partition", "offset")`
  const gone = `SELECT count(*) FROM (${view.select}) ANTI JOIN ${messages} WHERE "value" IS NULL AND ${view.filter}`
  const [[count]] = (await job.select(gone, 1)).rows as [[number]]
  if (count > 0)
    lacks.push(
      `"value" is NULL in ${rowsText(count)} of current.${view.topic}, whose records have left the topic. Name the fields instead.`,
    )
  const value = `coalesce(c."value", ${messageColumn}) AS "value"`
  return { ...view, select: `SELECT c.* REPLACE (${value}) FROM (${view.select}) c LEFT JOIN ${messages}` }
}
