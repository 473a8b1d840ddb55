/** The buttons that run a derived topic. */
import { Pause, Pencil, Play, SkipForward } from 'lucide-react'
import type { ReactNode } from 'react'
import type { DerivedTopic } from '../../src/http/api/contract/derived.ts'
import { recordText } from '../../src/http/api/contract/failed-record.ts'
import { api } from '../lib/api.ts'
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
  const pause = async (): Promise<string> => {
    await api.call('POST /derived-topics/:topic/pause', { topic })
    return `Paused ${topic}`
  }
  const resume = async (values: Values): Promise<string> => {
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
    const { warnings } = await api.call('PATCH /derived-topics/:topic', { topic, ...query, skipFiltered })
    return { title: `Changed the query of ${topic}`, warnings }
  }
  return (
    <>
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
          <QueryDialog
            title={`Edit the query of ${topic}`}
            description="It applies to the records that are not processed yet, and runs with your permissions. A stopped topic resumes."
            action="Save"
            first={{ sql, onError }}
            onSubmit={edit}
          >
            <SelectField label="Filtered-out records" name="filtered" options={filterings} />
          </QueryDialog>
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
