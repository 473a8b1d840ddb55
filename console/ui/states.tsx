/** What a view shows while it loads, when it has nothing, and when a request has failed. */
import type { UseQueryResult } from '@tanstack/react-query'
import { CircleAlert, Info, TriangleAlert } from 'lucide-react'
import type { LucideIcon } from 'lucide-react'
import type { ReactNode } from 'react'
import { ApiError } from '../../src/contract/api-error.ts'
import { hasStatus, isPassing } from '../lib/api.ts'
import { adviceText, warningText } from '../lib/wording.ts'

const icons = { plain: Info, warning: TriangleAlert, danger: CircleAlert }

interface NoticeProps {
  readonly tone?: keyof typeof icons
  readonly title: string
  /** Lines that keep their columns. */
  readonly details?: string
  readonly action?: ReactNode
  /** Buttons below the text. */
  readonly choices?: ReactNode
  readonly children?: ReactNode
}

export function Notice({ tone = 'plain', title, details, action, choices, children }: NoticeProps): ReactNode {
  const Icon = icons[tone]
  return (
    <div className={`notice ${tone}`} role={tone === 'danger' ? 'alert' : 'status'}>
      <Icon />
      <div>
        <strong>{title}</strong>
        {details && <pre tabIndex={0}>{details}</pre>}
        {children && <p>{children}</p>}
        {choices && <div className="row">{choices}</div>}
      </div>
      {action}
    </div>
  )
}

export function Failure({ error, retry }: { error: Error; retry?: () => unknown }): ReactNode {
  // That is how `fetch` fails.
  const isUnreachable = error instanceof TypeError
  const hint =
    error instanceof ApiError
      ? adviceText(error.hint ?? '')
      : isUnreachable && 'Check that it is running, and that it is reachable at this address.'
  const action = retry && isPassing(error) && (
    <button type="button" className="button" onClick={() => void retry()}>
      Try again
    </button>
  )
  const title = isUnreachable ? 'The broker is not responding.' : warningText(error.message)
  return (
    <Notice tone={hasStatus(error, 403) ? 'warning' : 'danger'} title={title} action={action}>
      {hint}
    </Notice>
  )
}

export function Skeleton(): ReactNode {
  return (
    <div className="skeleton" role="status" aria-label="Loading" aria-busy="true">
      <span />
      <span />
      <span />
    </div>
  )
}

interface LoadedProps<Data> {
  readonly query: UseQueryResult<Data>
  /** Shown in place of an error with the status 404. */
  readonly missing?: ReactNode
  readonly children: (data: Data) => ReactNode
}

/** While the broker does not answer, the last data stays below the error. */
export function Loaded<Data>({ query, missing, children }: LoadedProps<Data>): ReactNode {
  const { data, error } = query
  if (missing && hasStatus(error, 404)) return <div className="card">{missing}</div>
  if (error !== null && (data === undefined || !isPassing(error))) return <Failure error={error} retry={query.refetch} />
  if (data === undefined) return <Skeleton />
  return (
    <>
      {error && <Failure error={error} retry={query.refetch} />}
      {children(data)}
    </>
  )
}

interface EmptyProps {
  readonly icon: LucideIcon
  readonly title: string
  readonly action?: ReactNode
  readonly children?: ReactNode
}

export function Empty({ icon: Icon, title, action, children }: EmptyProps): ReactNode {
  return (
    <div className="empty">
      <span className="empty-icon">
        <Icon />
      </span>
      <strong>{title}</strong>
      {children && <p className="muted">{children}</p>}
      {action}
    </div>
  )
}
