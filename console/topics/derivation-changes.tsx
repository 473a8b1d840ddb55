/** The buttons that run a derived topic. */
import { Pause, Pencil, Play, SkipForward, Wand } from 'lucide-react'
import type { ReactNode } from 'react'
import type { DerivedTopic } from '../../src/contract/derived.ts'
import { recordText } from '../../src/contract/failed-record.ts'
import { api, useApi } from '../lib/api.ts'
import { useSession } from '../lib/session.ts'
import { QueryDialog } from '../sql/query-dialog.tsx'
import type { Query } from '../sql/query-dialog.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Checkbox, SelectField } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import type { Outcome } from '../ui/toasts.tsx'

const filterings: Options = [
  ['', 'As before'],
  ['skip', 'Are skipped'],
  ['delete', 'Delete their keys'],
]

export function DerivationChanges({ derived }: { derived: DerivedTopic }): ReactNode {
  const { name: topic, state, failedRecord, sql, onError } = derived
  const mayTest = useSession().mayReadRecords && failedRecord !== undefined
  const tested = useApi('GET /derived-topics/:topic/failed-record', { topic }, { enabled: mayTest, isFixed: true, of: [failedRecord, sql] })
  const pause = async (): Promise<string> => {
    await api.call('POST /derived-topics/:topic/pause', { topic })
    return `Paused ${topic}`
  }
  const resume = async (values: Values): Promise<string> => {
    if (mayTest && (await api.call('GET /derived-topics/:topic/failed-record', { topic })).failure !== null)
      throw new Error(`The ${recordText(failedRecord)} still fails, so the topic would stop again. Edit the query, or skip the record.`)
    await api.call('POST /derived-topics/:topic/resume', { topic, skipLost: values.optional('skipLost') !== undefined })
    return `Resumed ${topic}`
  }
  const skip = async (): Promise<string> => {
    const now = (await api.call('GET /derived-topics/:topic', { topic })).failedRecord
    if (now !== undefined && recordText(now) !== recordText(failedRecord!))
      throw new Error('Another record has stopped the topic meanwhile. Nothing was skipped.')
    await api.call('POST /derived-topics/:topic/resume', { topic, skipFailed: true })
    return `Skipped the record, and resumed ${topic}`
  }
  const edit = async (query: Query, values: Values): Promise<Outcome> => {
    const skipFiltered = { skip: true, delete: false }[values.text('filtered')] ?? query.skipFiltered
    // A choice that the user has left alone may have been changed elsewhere.
    const changes = { ...query, skipFiltered, onError: query.onError === onError ? undefined : query.onError }
    const { warnings } = await api.call('PATCH /derived-topics/:topic', { topic, ...changes })
    return { title: `Changed the query of ${topic}`, warnings }
  }
  const editor = (first: string): ReactNode => (
    <QueryDialog
      title={`Edit the query of ${topic}`}
      description="It applies to the records that are not processed yet, and runs with your permissions. A stopped topic resumes."
      action="Save"
      first={{ sql: first, replaces: sql!, onError }}
      onSubmit={edit}
    >
      <SelectField label="Filtered-out records" name="filtered" options={filterings} />
    </QueryDialog>
  )
  return (
    <>
      {tested.data?.suggestions.map(suggestion => (
        <DialogButton key={suggestion.label} label={suggestion.label} icon={Wand}>
          {editor(suggestion.sql)}
        </DialogButton>
      ))}
      {state !== 'running' && (
        <DialogButton label="Resume topic" icon={Play}>
          <FormDialog title={`Resume ${topic}`} description="The query continues with its next record." action="Resume" onSubmit={resume}>
            {state === 'stopped' && failedRecord === undefined && (
              <Checkbox label="Go on without source records that were deleted before the query read them" name="skipLost" />
            )}
          </FormDialog>
        </DialogButton>
      )}
      {failedRecord !== undefined && (
        <DialogButton label="Skip this record" icon={SkipForward}>
          <FormDialog
            title="Skip this record"
            description={`${topic} will never have rows for the ${recordText(failedRecord)}, and lists it under its failed records.`}
            action="Skip and resume"
            isDestructive
            onSubmit={skip}
          />
        </DialogButton>
      )}
      {sql !== null && (
        <DialogButton label="Edit query" icon={Pencil}>
          {editor(sql)}
        </DialogButton>
      )}
      {state === 'running' && (
        <DialogButton label="Pause topic" icon={Pause}>
          <FormDialog
            title={`Pause ${topic}`}
            description="It gets no rows until you resume it. The retention of its sources does not wait for that."
            action="Pause topic"
            onSubmit={pause}
          />
        </DialogButton>
      )}
    </>
  )
}
