import { CircleCheck, TriangleAlert, X } from 'lucide-react'
import { useSyncExternalStore } from 'react'
import type { ReactNode } from 'react'
import { warningText } from '../lib/wording.ts'

/** What a change has done. */
export type Outcome = string | { readonly title: string; readonly warnings?: readonly string[] | undefined }

interface Toast {
  readonly id: number
  readonly title: string
  readonly warnings: readonly string[]
}

const shownMs = 4000
const listeners = new Set<() => void>()
let toasts: readonly Toast[] = []
let lastId = 0

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}

function show(all: readonly Toast[]): void {
  toasts = all
  for (const listener of listeners) listener()
}

function dismiss(id: number): void {
  show(toasts.filter(other => other.id !== id))
}

/** Confirms a change. With warnings, the confirmation stays until it is dismissed. Errors stay where they happened. */
export function toast(outcome: Outcome): void {
  const { title, warnings = [] } = typeof outcome === 'string' ? { title: outcome } : outcome
  show([{ id: ++lastId, title, warnings }, ...toasts])
  if (warnings.length === 0) setTimeout(dismiss, shownMs, lastId)
}

export function Toasts(): ReactNode {
  return (
    <section className="toasts" aria-label="Notifications" aria-live="polite">
      {useSyncExternalStore(subscribe, () => toasts).map(({ id, title, warnings }) => (
        <div key={id} className={warnings.length === 0 ? 'toast' : 'toast warning'}>
          {warnings.length === 0 ? <CircleCheck /> : <TriangleAlert />}
          <p>{[title, ...warnings.map(warningText)].join('\n')}</p>
          {warnings.length > 0 && (
            <button type="button" className="button icon" aria-label="Dismiss" onClick={() => dismiss(id)}>
              <X />
            </button>
          )}
        </div>
      ))}
    </section>
  )
}
