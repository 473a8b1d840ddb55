/** The type of a column. The fields of a struct inside it are a tree that folds. */
import { ChevronRight } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import { plural } from '../lib/format.ts'
import type { Type } from './types.ts'

export function TypeTree({ type }: { type: Type }): ReactNode {
  return (
    <div className="mono type-tree">
      <Branch type={type} />
    </div>
  )
}

function Branch({ name, type: { title, fields } }: { name?: string; type: Type }): ReactNode {
  const [isOpen, setOpen] = useState(false)
  const label = (
    <>
      {name !== undefined && <span className="token-name">{name}: </span>}
      <span className="token-number">{title}</span>
    </>
  )
  if (fields.length === 0) return <div className="json-line">{label}</div>
  return (
    <>
      <button type="button" className="expander" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <ChevronRight />
        <span>
          {label} <span className="muted">{plural(fields.length, 'field')}</span>
        </span>
      </button>
      {isOpen && (
        <div className="json-children">
          {fields.map((field, at) => (
            <Branch key={at} {...field} />
          ))}
        </div>
      )}
    </>
  )
}
