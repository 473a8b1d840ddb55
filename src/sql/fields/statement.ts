/** What the views of one statement share. */
import type { Inspection } from '../calls.ts'
import type { Span } from '../edits.ts'
import type { Suggestion } from '../errors.ts'
import type { Job } from '../job.ts'
import type { Gaps } from './gaps.ts'
import type { FieldServices } from './topic-view.ts'

export interface Statement {
  readonly job: Job
  readonly services: FieldServices
  /** Its `names` include the internal ones that they may stand for. */
  readonly inspection: Inspection
  /** The names as they are written, in lower case. */
  readonly written: ReadonlySet<string>
  /** The names of the inspection, in lower case. */
  readonly names: ReadonlySet<string>
  readonly gaps: Gaps
  readonly isErasure: boolean
  /** Whether the condition of the erasure reads the text of the messages. */
  readonly searchesMessages: boolean
  /** Returns the statement with a change, unless that does not help. */
  suggest(change: Change): Promise<Suggestion[]>
}

export interface Change {
  readonly label: string
  /** It is applied at `spans`, or else at each mention of `name`. */
  readonly name: string
  readonly spans?: readonly Span[] | undefined
  readonly apply: (written: string) => string
  /** By default, a statement helps if it binds. */
  readonly helps?: (sql: string) => Promise<boolean>
}
