/** Code to copy. */
import { Check, Copy } from 'lucide-react'
import { useId, useState } from 'react'
import type { KeyboardEvent, ReactNode } from 'react'

export interface Snippet {
  readonly name: string
  readonly code: string
}

/** The tabs are plain buttons, because those of the library would take the console beyond its budget of bytes. */
export function Snippets({ label, snippets }: { label: string; snippets: readonly Snippet[] }): ReactNode {
  const [id, [chosen, choose]] = [useId(), useState<string>()]
  const shown = snippets.find(({ name }) => name === chosen) ?? snippets[0]
  if (shown === undefined) return null
  const at = snippets.indexOf(shown)
  const onKeyDown = (event: KeyboardEvent<HTMLElement>): void => {
    const next = { ArrowLeft: at - 1, ArrowRight: (at + 1) % snippets.length, Home: 0, End: -1 }[event.key]
    if (next === undefined) return
    event.preventDefault()
    ;[...event.currentTarget.parentElement!.querySelectorAll('button')].at(next)!.focus()
  }
  return (
    <div className="snippets">
      <div className="tabs" role="tablist" aria-label={label}>
        {snippets.map(({ name }, index) => (
          <button
            key={name}
            id={`${id}-${index}`}
            type="button"
            role="tab"
            aria-selected={index === at}
            aria-controls={index === at ? id : undefined}
            tabIndex={index === at ? 0 : -1}
            onFocus={() => choose(name)}
            onClick={() => choose(name)}
            onKeyDown={onKeyDown}
          >
            {name}
          </button>
        ))}
      </div>
      <div key={shown.name} id={id} className="snippet" role="tabpanel" aria-labelledby={`${id}-${at}`}>
        <CopyButton label="Copy the code" text={shown.code} />
        <pre tabIndex={0}>{colored(shown.code)}</pre>
      </div>
    </div>
  )
}

/** Marks comment lines and strings, which look alike in all languages of the snippets. */
function colored(code: string): ReactNode {
  return code.split(/(^(?:\/\/|#|--) .*|"(?:[^"\\\n]|\\.)*"|'[^'\n]*')/m).map((part, index) => (
    <span key={index} className={index % 2 === 0 ? undefined : /^["']/.test(part) ? 'token-string' : 'muted'}>
      {part}
    </span>
  ))
}

export function CopyButton({ label, text }: { label: string; text: string }): ReactNode {
  const [isCopied, setCopied] = useState(false)
  const onClick = async (): Promise<void> => {
    await copy(text)
    setCopied(true)
    setTimeout(() => setCopied(false), 1500)
  }
  return (
    <button type="button" className="button icon" aria-label={isCopied ? 'Copied' : label} title={label} onClick={() => void onClick()}>
      {isCopied ? <Check /> : <Copy />}
    </button>
  )
}

async function copy(text: string): Promise<void> {
  if (isSecureContext) return await navigator.clipboard.writeText(text)
  // Pages without TLS on other machines have no `navigator.clipboard`.
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', fill, { once: true })
  document.execCommand('copy')
}
