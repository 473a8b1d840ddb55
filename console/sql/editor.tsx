/** A text area over a coloured copy of its text, with a list of completions. Selection, undo and input methods are the browser's own. */
import { useId, useLayoutEffect, useMemo, useRef, useState } from 'react'
import type { KeyboardEvent, ReactNode, RefObject } from 'react'
import { completionAt } from './completion.ts'
import type { Names, Suggestion } from './completion.ts'
import { tokensOf } from './tokens.ts'

/** A longer statement has neither colours nor completion, so that typing stays quick. */
export const assistedLengthMax = 20_000
const shownSuggestions = 8

interface EditorProps {
  readonly area: RefObject<HTMLTextAreaElement | null>
  readonly sql: string
  readonly names: Names
  readonly onChange: (sql: string) => void
}

export function Editor({ area, sql, names, onChange }: EditorProps): ReactNode {
  const id = useId()
  const [copy, list] = [useRef<HTMLPreElement>(null), useRef<HTMLUListElement>(null)]
  const [request, setRequest] = useState<{ caret: number; isAsked: boolean } | null>(null)
  const [chosen, setChosen] = useState(0)
  const isAssisted = sql.length <= assistedLengthMax
  const coloured = useMemo(() => (isAssisted ? colouredText(sql) : sql), [sql, isAssisted])
  const completion = request && isAssisted ? completionAt(sql, request.caret, names, request.isAsked) : null
  const { start = 0, end = 0, suggestions = [] } = completion ?? {}
  const isComplete = (suggestion: Suggestion | undefined): boolean => suggestion?.text.toLowerCase() === sql.slice(start, end).toLowerCase()
  const isOpen = suggestions.length > (isComplete(suggestions[0]) ? 1 : 0)
  const active = Math.min(chosen, suggestions.length - 1)
  const first = Math.max(0, active - shownSuggestions + 1)

  useLayoutEffect(() => {
    if (list.current === null) return
    const [word, frame] = [rectAt(copy.current!, start), list.current.offsetParent!.getBoundingClientRect()]
    list.current.style.top = `${word.bottom - frame.top + 4}px`
    list.current.style.left = `${Math.max(0, Math.min(word.left - frame.left - 14, frame.width - list.current.offsetWidth))}px`
  })

  const offer = (caret: number, isAsked: boolean): void => {
    setRequest({ caret, isAsked })
    setChosen(0)
  }
  const accept = ({ text }: Suggestion): void => {
    area.current!.setSelectionRange(start, end)
    // Unlike a new value, this can be undone.
    document.execCommand('insertText', false, text)
    setRequest(null)
  }
  const onKeyDown = (event: KeyboardEvent<HTMLTextAreaElement>): void => {
    const { key, ctrlKey, metaKey, shiftKey, nativeEvent, currentTarget } = event
    if (nativeEvent.isComposing) return
    const isForList = isOpen && !ctrlKey && !metaKey && !shiftKey
    const step = key === 'ArrowDown' ? 1 : key === 'ArrowUp' ? -1 : 0
    if (key === ' ' && ctrlKey) offer(currentTarget.selectionEnd, true)
    else if (isForList && step !== 0) setChosen((active + step + suggestions.length) % suggestions.length)
    else if (isForList && key === 'Escape') setRequest(null)
    else if (isForList && (key === 'Tab' || (key === 'Enter' && !isComplete(suggestions[active])))) accept(suggestions[active]!)
    else return key === 'Enter' ? setRequest(null) : undefined
    event.preventDefault()
  }

  return (
    <div className="editor">
      <div className="editor-text" tabIndex={-1}>
        <div>
          <pre ref={copy} aria-hidden="true">
            {coloured}{' '}
          </pre>
          <textarea
            ref={area}
            aria-label="Statement"
            aria-autocomplete="list"
            aria-controls={isOpen ? id : undefined}
            aria-activedescendant={isOpen ? `${id}-${active}` : undefined}
            autoCapitalize="off"
            autoComplete="off"
            autoCorrect="off"
            spellCheck={false}
            value={sql}
            onChange={({ target, nativeEvent }) => {
              onChange(target.value)
              const { inputType, data } = nativeEvent as InputEvent
              const isTyped = inputType === 'deleteContentBackward' ? isOpen : /^insert(Composition)?Text$/.test(inputType) && data !== null
              if (isTyped) offer(target.selectionEnd, false)
              else setRequest(null)
            }}
            onSelect={({ currentTarget }) => setRequest(last => (last?.caret === currentTarget.selectionStart ? last : null))}
            onBlur={() => setRequest(null)}
            onKeyDown={onKeyDown}
          />
        </div>
      </div>
      {isOpen && (
        // The focus stays in the text.
        <ul ref={list} id={id} className="menu" role="listbox" aria-label="Completions" onMouseDown={event => event.preventDefault()}>
          {suggestions.slice(first, first + shownSuggestions).map((suggestion, at) => (
            <li
              key={first + at}
              id={`${id}-${first + at}`}
              role="option"
              aria-selected={first + at === active}
              aria-posinset={first + at + 1}
              aria-setsize={suggestions.length}
              onClick={() => accept(suggestion)}
            >
              <span className="mono">{suggestion.text}</span> <span className="muted">{suggestion.note}</span>
            </li>
          ))}
        </ul>
      )}
    </div>
  )
}

function colouredText(sql: string): ReactNode {
  return tokensOf(sql).map(({ kind, text }, at) => (
    <span key={at} className={`token-${kind}`}>
      {text}
    </span>
  ))
}

/** Where the character at `position` of the element's text is on the screen. */
function rectAt(element: HTMLElement, position: number): DOMRect {
  const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT)
  const range = new Range()
  for (let rest = position; rest >= 0 && texts.nextNode(); rest -= texts.currentNode.nodeValue!.length) {
    if (rest >= texts.currentNode.nodeValue!.length) continue
    range.setStart(texts.currentNode, rest)
    range.setEnd(texts.currentNode, rest + 1)
  }
  return range.getClientRects()[0] ?? element.getBoundingClientRect()
}
