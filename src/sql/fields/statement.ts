/** What the views of one statement share. */
import type { Inspection } from '../calls.ts'
import type { Span } from '../edits.ts'
import type { Suggestion } from '../errors.ts'
import type { Job } from '../job.ts'
import type { Field } from './field-tree.ts'
import type { Gap, Gaps } from './gaps.ts'
import type { FieldServices } from './topic-view.ts'
import type { WholeView } from './whole-view.ts'

export interface Statement {
  readonly job: Job
  readonly services: FieldServices
  readonly inspection: Inspection
  /** The names of the inspection, in lower case. */
  readonly names: ReadonlySet<string>
  readonly gaps: Gaps
  readonly isErasure: boolean
  /** Returns the gap of a value that is not of its field's type. */
  misfitOf(view: WholeView, field: Field): Gap
  /** Whether the statement does nothing with some fields but show them. */
  onlyShows(view: WholeView, fields: readonly Field[]): Promise<boolean>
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
