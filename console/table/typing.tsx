/** The way from bytes to columns: what the format `auto` would make of a topic, and how far its older rows have come. */
import { Sparkles } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Table } from '../../src/contract/tables.ts'
import { api, useApi, useChange } from '../lib/api.ts'
import { bytes, count, plural, sentence } from '../lib/format.ts'
import { useSession } from '../lib/session.ts'
import { Bar, Card } from '../ui/layout.tsx'
import { Failure, Notice } from '../ui/states.tsx'
import { toast } from '../ui/toasts.tsx'
import { ColumnList } from './columns.tsx'

export function FormatAdvice({ topic, hasRecords }: { topic: string; hasRecords: boolean }): ReactNode {
  const { mayReadRecords, mayChange } = useSession()
  const preview = useApi('GET /topics/:topic/table/preview', { topic }, { enabled: mayReadRecords && hasRecords, freshMs: 10_000 }).data
  const change = useChange(async (configs: Record<string, string>) => {
    await api.call('PATCH /topics/:topic/configs', { topic, configs })
    toast(`Enabled typed columns for ${topic}`)
  })
  if (preview === undefined || Object.keys(preview.configs).length === 0) return null
  const { format, formats, records, columns, configs } = preview
  const settings = Object.entries(configs).map(([name, value]) => `${name}=${value}`)
  const note = (
    <>
      With <span className="mono">{settings.join(', ')}</span>, the table gets the columns below, inferred from the latest{' '}
      {plural(records, 'record')}. Older records are backfilled, and consumers still receive the same bytes.
      {(format === 'json' || format === 'schema') && ' Existing columns may change name or type.'}
    </>
  )
  const action = mayChange && (
    <button type="button" className="button primary" disabled={change.isPending} onClick={() => change.start(configs)}>
      <Sparkles /> Use these columns
    </button>
  )
  return (
    <Card title={`Detected message format: ${formats.join(' and ')}`} note={note} actions={action}>
      {change.error && <Failure error={change.error} />}
      <ColumnList label="Columns with the auto format" rows={columns} />
    </Card>
  )
}

export function TypingProgress({ table: { typing, bytes: all } }: { table: Table }): ReactNode {
  if (typing === null || typing.files === 0) return null
  const done = Math.max(0, all - typing.bytes)
  const left = `${plural(typing.rows, 'row')} in ${plural(typing.files, 'file')} (${bytes(typing.bytes)})`
  const progress = (
    <Bar value={done} max={all}>
      {count(Math.floor((100 * done) / all))} % done
    </Bar>
  )
  return (
    <Card
      title="Backfilling typed columns for older rows"
      note={`Remaining: ${left}. Until the backfill finishes, SQL queries warn about what is missing from their results.`}
      actions={progress}
    >
      {typing.problem !== null && (
        <Notice tone="warning" title="The backfill is stalled.">
          {sentence(`The remaining rows are waiting because ${typing.problem}`)}
        </Notice>
      )}
    </Card>
  )
}
