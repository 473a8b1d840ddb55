/** Makes `value` the message in the views of a topic, although its table has NULL there for rows whose typed columns hold all of it. */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { messageColumn } from '../calls.ts'
import type { Job } from '../job.ts'
import { folded } from '../sql-text.ts'
import type { Table } from '../tables.ts'
import type { TableUse } from './table-use.ts'
import { rowsText } from './topic-view.ts'
import type { Messages, TopicView } from './topic-view.ts'

export function hasTypedRows({ topic, table }: { readonly topic: TopicRecord; readonly table: Table }): boolean {
  return !isAttached(topic) && table.fields.some(({ name }) => name === templateColumn)
}

/** `rows` must have `messageColumn`. */
export function withMessages(rows: string): string {
  return `(SELECT * REPLACE (${messageColumn} AS "value") FROM ${rows})`
}

export function namesValue({ uses }: TopicView): boolean {
  return uses.some(({ paths }) => paths.some(([name]) => folded(name!) === 'value'))
}

/** Whether a star or a whole row has `value` among its columns. */
export function includesValue({ stars, rowNames }: TableUse): boolean {
  return rowNames.length > 0 || stars.some(except => !except.includes('value'))
}

/** The rows of a current state have no templates, so their messages come from `records`, the rows of the topic. Some of these may be gone. */
export function messagesOfKeys(job: Job, view: TopicView, records: string): Required<Messages> | undefined {
  if (!view.columns.some(({ name }) => name === 'offset')) return undefined
  const messages = `(SELECT "partition", "offset", ${messageColumn} FROM ${records}) USING ("partition", "offset")`
  return {
    records,
    async select() {
      const gone = `SELECT count(*) FROM (${view.select}) ANTI JOIN ${messages} WHERE "value" IS NULL AND ${view.filter}`
      const [[count]] = (await job.select(gone, 1)).rows as [[number]]
      const lack = `"value" is NULL in ${rowsText(count)} of current.${view.topic}, whose records have left the topic. Name the columns instead.`
      const value = `coalesce(c."value", ${messageColumn}) AS "value"`
      return { select: `SELECT c.* REPLACE (${value}) FROM (${view.select}) c LEFT JOIN ${messages}`, lacks: count > 0 ? [lack] : [] }
    },
  }
}
