/** Inputs with their labels. Forms keep their own state, and `valuesOf` reads it. */
import { Search } from 'lucide-react'
import { cloneElement, useId } from 'react'
import type { ComponentProps, HTMLAttributes, ReactElement, ReactNode } from 'react'
import { setParams, useRoute } from '../lib/router.ts'

export interface Values {
  /** Without spaces at its ends, which nobody would see in a name. */
  text(name: string): string
  /** As it was typed. */
  exact(name: string): string
  /** Undefined for an empty field. */
  optional(name: string): string | undefined
  number(name: string): number | undefined
  all(name: string): string[]
}

export function valuesOf(form: HTMLFormElement): Values {
  const data = new FormData(form)
  const all = (name: string): string[] => data.getAll(name).filter(value => typeof value === 'string')
  const exact = (name: string): string => all(name)[0] ?? ''
  const text = (name: string): string => exact(name).trim()
  return { all, exact, text, optional: name => text(name) || undefined, number: name => (text(name) ? Number(text(name)) : undefined) }
}

interface Labelled {
  readonly label: ReactNode
  readonly hint?: ReactNode
}

function Field({ label, hint, control }: Labelled & { control: ReactElement<HTMLAttributes<HTMLElement>> }): ReactNode {
  const [id, hintId] = [useId(), useId()]
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {cloneElement(control, { id, 'aria-describedby': hint ? hintId : undefined })}
      {hint && (
        <p id={hintId} className="muted">
          {hint}
        </p>
      )}
    </div>
  )
}

export function TextField({ label, hint, ...input }: Labelled & ComponentProps<'input'>): ReactNode {
  return <Field label={label} hint={hint} control={<input autoComplete="off" spellCheck={false} {...input} />} />
}

export function TextArea({ label, hint, ...area }: Labelled & ComponentProps<'textarea'>): ReactNode {
  return <Field label={label} hint={hint} control={<textarea className="mono" spellCheck={false} {...area} />} />
}

/** Values, or pairs of a value and its label. */
export type Options = readonly (string | readonly [string, string])[]

export function Select({ options, ...select }: { options: Options } & ComponentProps<'select'>): ReactNode {
  return (
    <select {...select}>
      {options.map(option => {
        const [value, label] = typeof option === 'string' ? [option, option] : option
        return (
          <option key={value} value={value}>
            {label}
          </option>
        )
      })}
    </select>
  )
}

export function SelectField({ label, hint, ...select }: Labelled & ComponentProps<typeof Select>): ReactNode {
  return <Field label={label} hint={hint} control={<Select {...select} />} />
}

export function Checkbox({ label, ...input }: { label: string } & ComponentProps<'input'>): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" {...input} />
      {label}
    </label>
  )
}

/** The key "/" moves the focus here. */
export function SearchInput({ label, ...input }: { label: string } & ComponentProps<'input'>): ReactNode {
  return (
    <span className="search">
      <Search />
      <input type="search" aria-label={label} placeholder={label} aria-keyshortcuts="/" autoComplete="off" spellCheck={false} {...input} />
      <kbd aria-hidden="true">/</kbd>
    </span>
  )
}

/** Filters a list by the parameter `q`, which `useFilter` reads. */
export function Filter({ label }: { label: string }): ReactNode {
  const { params } = useRoute()
  return <SearchInput label={label} value={params.get('q') ?? ''} onChange={event => setParams({ q: event.target.value, page: null })} />
}

/** Returns a test of whether a text has all words of the filter. */
export function useFilter(): (text: string) => boolean {
  const words = (useRoute().params.get('q') ?? '').toLowerCase().split(/\s+/).filter(Boolean)
  return text => words.every(word => text.toLowerCase().includes(word))
}

/** A checkbox for a parameter that is `yes` or absent. */
export function ParamCheckbox({ label, name }: { label: string; name: string }): ReactNode {
  const isOn = useRoute().params.has(name)
  return <Checkbox label={label} checked={isOn} onChange={() => setParams({ [name]: isOn ? null : 'yes', page: null })} />
}

export function partitionOptions(partitions: number, none: string): Options {
  return [['', none], ...Array.from({ length: partitions }, (_, index) => [String(index), `Partition ${index}`] as const)]
}
