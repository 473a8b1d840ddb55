import { useState } from 'react'
import type { ReactNode } from 'react'
import { effectsText } from '../../src/contract/group-texts.ts'
import type { Input, Output } from '../../src/contract/routes.ts'
import { api, useApi } from '../lib/api.ts'
import { count, plural } from '../lib/format.ts'
import { useSession } from '../lib/session.ts'
import { adviceText } from '../lib/wording.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextField } from '../ui/fields.tsx'
import type { Options } from '../ui/fields.tsx'
import { Loaded, Notice } from '../ui/states.tsx'

type Route = 'POST /groups/:group/reset'
type Move = Output<Route>['partitions'][number]

/** The length of a cursor is limited. */
const partitionsPerRequest = 5000

const targets: Options = [
  ['earliest', 'Earliest'],
  ['latest', 'Latest'],
  ['time', 'Timestamp'],
  ['offset', 'Specific offset'],
  ['shift', 'Shift by'],
]

/** Null while the amount is missing. */
function targetOf(kind: string, amount: string): Input<Route>['to'] | null {
  if (kind === 'earliest' || kind === 'latest') return kind
  if (amount === '') return null
  return kind === 'time' ? { time: new Date(amount).getTime() } : kind === 'offset' ? { offset: Number(amount) } : { shift: Number(amount) }
}

function amountProblem(kind: string, amount: string): string | null {
  if (amount === '') return null
  if (kind === 'time') return new Date(amount).getTime() >= 0 ? null : 'Enter a time after 1970.'
  if (!Number.isSafeInteger(Number(amount))) return 'Enter a whole number.'
  return kind === 'offset' && Number(amount) < 0 ? 'An offset cannot be negative. To rewind by some records, choose “Shift by”.' : null
}

/** Returns the requests that set exactly the offsets of a preview, whatever has been produced since. */
function requestsFor(group: string, moves: readonly Move[]): Input<Route>[] {
  const parts = Map.groupBy(moves, ({ topic, partition }) => `${topic} ${Math.floor(partition / partitionsPerRequest)}`)
  return Array.from(parts.values(), part => ({
    group,
    topic: part[0]!.topic,
    partitions: part.map(({ partition }) => partition),
    to: { cursor: part.map(({ partition, to }) => `${partition}:${to}`).join(',') },
  }))
}

const keyOf = ({ topic, partition }: Pick<Move, 'topic' | 'partition'>): string => `${topic} ${partition}`
const effectOf = (move: Move): string => `${keyOf(move)} ${move.from} ${move.to}`

const columns: readonly Column<Move>[] = [
  { title: 'Topic', cell: ({ topic }) => <span className="name">{topic}</span> },
  { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
  { title: 'Current offset', kind: 'number', cell: ({ from }) => count(from) },
  { title: 'New offset', kind: 'number', cell: ({ to }) => <strong>{count(to)}</strong> },
  { title: 'New lag', kind: 'number', cell: ({ lag }) => count(lag) },
]

export function ResetOffsets({ id, topics }: { id: string; topics: readonly string[] }): ReactNode {
  const { mayChange } = useSession()
  const group = useApi('GET /groups/:group', { group: id }).data
  const members = group?.members.length ?? 0
  const [choice, setChoice] = useState({ topic: '', partitions: '', kind: 'earliest', amount: '' })
  const { topic, kind, amount } = choice
  const numbers = topic === '' || /^\s*all\s*$/i.test(choice.partitions) ? [] : choice.partitions.split(/[\s,]+/).filter(Boolean)
  const problem = numbers.every(text => /^\d+$/.test(text)) ? amountProblem(kind, amount) : 'Enter the partitions as numbers, such as 0, 2.'
  const to = problem === null ? targetOf(kind, amount) : null
  const input = {
    group: id,
    topic: topic || undefined,
    partitions: numbers.length > 0 ? numbers.map(Number) : undefined,
    to: to ?? 'earliest',
  }
  const preview = useApi(
    'POST /groups/:group/reset',
    { ...input, preview: true, explain: true },
    { enabled: to !== null && mayChange, isFixed: true },
  )
  const reset = async (): Promise<string> => {
    const moves = preview.data!.partitions
    const [requests, shown] = [requestsFor(id, moves), new Set(moves.map(effectOf))]
    for (const request of requests) {
      const { partitions } = await api.call('POST /groups/:group/reset', { ...request, preview: true })
      if (partitions.every(move => shown.has(effectOf(move)))) continue
      await preview.refetch()
      throw new Error('The group has committed, or records were deleted, since the preview. Nothing was reset. Check the new preview.')
    }
    for (const request of requests) await api.call('POST /groups/:group/reset', request)
    return `Reset the offsets of ${plural(moves.length, 'partition')}`
  }
  return (
    <FormDialog
      title="Reset offsets"
      description="The preview shows what will change."
      action="Reset offsets"
      isDestructive
      isWide
      isBlocked={members > 0 || to === null || !preview.isSuccess}
      onSubmit={reset}
    >
      {members > 0 && (
        <Notice tone="warning" title={`The group has ${plural(members, 'member')}.`}>
          Stop its consumers first, or they will overwrite the new offsets.
        </Notice>
      )}
      <div className="fields">
        <SelectField
          label="Topic"
          options={[['', 'All topics in the group'], ...topics]}
          onChange={event => setChoice({ ...choice, topic: event.target.value })}
        />
        <TextField
          label="Partitions"
          placeholder={topic === '' ? 'All' : 'All, or a list: 0, 2'}
          disabled={topic === ''}
          onChange={event => setChoice({ ...choice, partitions: event.target.value })}
        />
        <SelectField
          label="Reset to"
          options={targets}
          onChange={event => setChoice({ ...choice, kind: event.target.value, amount: '' })}
        />
        {kind !== 'earliest' && kind !== 'latest' && (
          <TextField
            key={kind}
            label={kind === 'time' ? 'Local time' : kind === 'offset' ? 'Offset' : 'Records (negative to rewind)'}
            type={kind === 'time' ? 'datetime-local' : 'number'}
            step={1}
            onChange={event => setChoice({ ...choice, amount: event.target.value })}
          />
        )}
      </div>
      {problem !== null && <Notice tone="danger" title={problem} />}
      {to !== null && mayChange && <Loaded query={preview}>{result => <Preview {...result} />}</Loaded>}
    </FormDialog>
  )
}

function Preview({ partitions: moves, effects }: Output<Route>): ReactNode {
  return (
    <div className="card">
      <p className="strip" role="status">
        {effects && adviceText(effectsText(effects))}
      </p>
      <DataTable label="Preview" rows={moves} columns={columns} keyOf={keyOf} pageSize={6} />
    </div>
  )
}
