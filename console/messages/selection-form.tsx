/** The position, the partition and the search of the messages. It writes them into the URL. */
import type { ChangeEvent, ReactNode } from 'react'
import { dateTime } from '../lib/format.ts'
import { setParams } from '../lib/router.ts'
import type { Params } from '../lib/router.ts'
import { Checkbox, SearchInput, Select, partitionOptions, valuesOf } from '../ui/fields.tsx'
import type { Options } from '../ui/fields.tsx'
import type { Selection } from './selection.ts'

const starts: Options = [
  ['latest', 'Newest'],
  ['earliest', 'Oldest'],
  ['offset', 'From offset'],
  ['time', 'From time'],
]
const parts: Options = [
  ['', 'Everywhere'],
  ['key', 'In keys'],
  ['value', 'In values'],
  ['headers', 'In headers'],
]

function select(changes: Params): void {
  setParams({ ...changes, before: null, after: null }, 'push')
}

function apply(form: HTMLFormElement): void {
  if (!form.reportValidity()) return
  const values = valuesOf(form)
  const start = values.text('start')
  const time = values.optional('time')
  const hourAgo = Math.floor(Date.now() / 60_000 - 60) * 60_000
  select({
    from: start === 'earliest' ? start : null,
    offset: start === 'offset' ? (values.number('offset') ?? 0) : null,
    time: start === 'time' ? (time === undefined ? hourAgo : Math.max(0, new Date(time).getTime())) : null,
    partition: values.text('partition'),
    q: values.exact('q'),
    in: values.text('in'),
    case: values.optional('case') && 'yes',
  })
}

interface SelectionFormProps {
  readonly selection: Selection
  readonly partitions: number
  /** The user has asked for messages, even if the selection is the same. */
  readonly onSubmit: () => void
}

export function SelectionForm({ selection, partitions, onSubmit }: SelectionFormProps): ReactNode {
  const { start, position, source, search } = selection
  const onChange = (event: ChangeEvent<HTMLSelectElement | HTMLInputElement>): void => apply(event.target.form!)
  // The Back button changes the URL under a text input.
  const showing = (value: string) => (input: HTMLInputElement | null) => {
    if (input === null || input.dataset['shown'] === value) return
    input.value = input.dataset['shown'] = value
  }
  return (
    <form
      className="toolbar"
      onSubmit={event => {
        event.preventDefault()
        apply(event.currentTarget)
        onSubmit()
      }}
    >
      <Select aria-label="Start" name="start" options={search ? starts.slice(1) : starts} value={start} onChange={onChange} />
      {start === 'offset' && <input aria-label="Offset" name="offset" type="number" min={0} ref={showing(String(position.offset))} />}
      {start === 'time' && (
        <input aria-label="Time" name="time" type="datetime-local" step={1} ref={showing(dateTime(position.time).replace(' ', 'T'))} />
      )}
      <Select
        aria-label="Partition"
        name="partition"
        options={partitionOptions(partitions, 'All partitions')}
        value={source.partition ?? ''}
        onChange={onChange}
      />
      <SearchInput label="Search keys, values and headers" name="q" maxLength={1000} ref={showing(search?.text ?? '')} />
      {search && (
        <>
          <Select aria-label="Search in" name="in" options={parts} value={search.in === 'all' ? '' : search.in} onChange={onChange} />
          <Checkbox label="Match case" name="case" checked={search.matchCase} onChange={onChange} />
        </>
      )}
      <button className="button">{start === 'offset' || start === 'time' ? 'Go' : 'Search'}</button>
      {search && (
        <button type="button" className="button" onClick={() => select({ q: null, in: null, case: null })}>
          Clear
        </button>
      )}
    </form>
  )
}
