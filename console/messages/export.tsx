import { useEffect, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import type { TopicRecord } from '../../src/contract/records.ts'
import { api } from '../lib/api.ts'
import { download } from '../lib/bytes.ts'
import { bytes, count, plural } from '../lib/format.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { exportFormats } from './export-formats.ts'
import type { Selection } from './selection.ts'
import { wholeRecord } from './whole-record.ts'

/** The file is made in the memory of the browser. */
const bytesMax = 250e6
const recordsMax = 100_000
const hitsMax = 10_000

const formats: Options = [
  ['jsonl', 'JSON Lines (lossless)'],
  ['csv', 'CSV (for spreadsheets)'],
]

interface ExportProps {
  readonly selection: Selection
  readonly shown: readonly TopicRecord[]
  /** The search that has found `shown` has not finished. */
  readonly isPartial?: boolean
}

export function Export({ selection, shown, isPartial = false }: ExportProps): ReactNode {
  const { source, start, position, search } = selection
  const [exported, setExported] = useState(0)
  const running = useRef<AbortController>(null)
  useEffect(() => () => running.current?.abort(), [])

  async function* recordsOf(
    scope: string,
    signal: AbortSignal,
  ): AsyncGenerator<{ records: readonly TopicRecord[]; warning?: string | undefined }> {
    const input = { ...source, ...(start === 'latest' ? { from: 'earliest' as const } : position) }
    if (scope === 'shown') for (const record of shown) yield { records: [await wholeRecord(source.topic, record, signal)] }
    else if (search) yield* api.stream('GET /topics/:topic/records/search', { ...input, ...search, limit: hitsMax }, signal)
    else yield* api.stream('GET /topics/:topic/records/follow', { ...input, untilEnd: true, limit: recordsMax }, signal)
  }

  const save = async (values: Values): Promise<Outcome> => {
    running.current = new AbortController()
    const extension = values.text('format') === 'csv' ? 'csv' : 'jsonl'
    const format = exportFormats[extension]
    const parts = [new Blob([format.head])]
    let [total, size] = [0, 0]
    let warnings: string[] = []
    for await (const { records, warning } of recordsOf(values.text('scope'), running.current.signal)) {
      if (warning !== undefined) warnings = [warning]
      parts.push(new Blob(records.map(record => format.line(record))))
      size += parts.at(-1)!.size
      if (size > bytesMax)
        throw new Error(`The export exceeds ${bytes(bytesMax)}. Choose a later start position or a single partition, or query the table.`)
      total += records.length
      setExported(total)
    }
    download(`${source.topic}.${extension}`, parts, format.type)
    if (total === (search ? hitsMax : recordsMax)) warnings = ['The export has reached its limit. For all messages, query the table.']
    return { title: `Exported ${plural(total, 'message')}`, warnings }
  }

  const from = start === 'offset' || start === 'time' ? `this ${start}` : 'the beginning'
  const scopes: Options = [
    ['shown', isPartial ? `Only the ${count(shown.length)} found so far` : `Listed messages (${count(shown.length)})`],
    ['all', search ? `All matches, up to ${count(hitsMax)}` : `All messages from ${from}, up to ${count(recordsMax)}`],
  ]
  return (
    <FormDialog title="Export messages" action="Download" onlyReads onSubmit={save}>
      <SelectField label="Messages" name="scope" options={scopes} defaultValue={isPartial ? 'all' : 'shown'} />
      <SelectField
        label="Format"
        name="format"
        options={formats}
        hint="In CSV, values that look like formulas are prefixed with an apostrophe."
      />
      {exported > 0 && <p className="muted">{plural(exported, 'message')} read</p>}
    </FormDialog>
  )
}
