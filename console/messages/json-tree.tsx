/** Foldable JSON. Each token is taken from the text, so that no number is rounded and no field is moved. */
import { parseTree } from 'jsonc-parser'
import type { Node, ParseError } from 'jsonc-parser'
import { ChevronRight } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import { replaceNonFinite } from '../../storage/json/message-json.ts'
import { count, plural } from '../lib/format.ts'
import { shownText } from './shown-text.ts'

const childrenPerStep = 100

/** Returns null unless the text is a JSON object or array. */
export function treeOf(text: string): Node | null {
  if (!/^\s*[[{]/.test(text)) return null
  const errors: ParseError[] = []
  try {
    // Only the positions of tokens are used, so any number of the same length can stand for NaN.
    const strict = replaceNonFinite(text, name => '1'.repeat(name.length))
    const tree = parseTree(strict, errors, { disallowComments: true })
    return errors.length === 0 ? (tree ?? null) : null
  } catch {
    // Nested deeper than the stack allows; it is shown as text.
    return null
  }
}

interface JsonProps {
  readonly text: string
  readonly node: Node
  readonly depth?: number
  readonly isLast?: boolean
}

export function JsonTree({ text, node: entry, depth = 0, isLast = true }: JsonProps): ReactNode {
  const [name, node] = entry.type === 'property' ? (entry.children as [Node, Node]) : [null, entry]
  const children = node.children ?? []
  const [isOpen, setOpen] = useState(depth === 0 || (depth === 1 && children.length <= 12))
  const [shown, setShown] = useState(childrenPerStep)
  const source = ({ offset, length }: Node): string => shownText(text.slice(offset, offset + length))
  const label = name && <span className="token-name">{source(name)}: </span>
  const comma = isLast ? '' : ','
  if (children.length === 0) {
    return (
      <div className="json-line">
        {label}
        <span className={`token-${node.type}`}>{source(node)}</span>
        {comma}
      </div>
    )
  }
  const [open, close, noun] = node.type === 'array' ? ['[', ']', 'item'] : ['{', '}', 'field']
  return (
    <div>
      <button type="button" className="expander" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <ChevronRight />
        <span>
          {label}
          {open}
          {!isOpen && (
            <>
              <span className="muted"> {plural(children.length, noun)} </span>
              {close + comma}
            </>
          )}
        </span>
      </button>
      {isOpen && (
        <>
          <div className="json-children">
            {children.slice(0, shown).map((child, index) => (
              <JsonTree key={child.offset} text={text} node={child} depth={depth + 1} isLast={index === children.length - 1} />
            ))}
            {children.length > shown && (
              <button type="button" className="button" onClick={() => setShown(shown * 3)}>
                {count(children.length - shown)} more
              </button>
            )}
          </div>
          <div className="json-line">{close + comma}</div>
        </>
      )}
    </div>
  )
}
