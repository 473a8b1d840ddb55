/** What the planners of all kinds of entries share. A planner compares one entry with the cluster, checks rights, and writes nothing. */
import type { ApplyContext } from './context.ts'
import type { Difference } from '../contract/declarations.ts'

export interface Plan {
  readonly isNew: boolean
  readonly changes: readonly string[]
  /** What cannot be applied. `apply` then throws, after it has made the changes that do not depend on that. */
  readonly problems?: readonly string[]
  readonly warnings?: readonly string[]
  /** Returns warnings. */
  apply(): Promise<readonly string[]>
}

export interface PlanContext extends ApplyContext {
  /** The names of the earlier entries that differ. An entry that depends on one can be checked in full only after that is applied. */
  readonly pending: Readonly<Record<Difference['kind'], ReadonlySet<string>>>
  /** Returns the context of a derived topic's owner. Throws ApiError if the caller cannot act as that user. */
  asOwner(owner: string | undefined): ApplyContext
  /** The owner of every derived topic whose entry names none. Without it, such a topic keeps an owner who may still run it. */
  readonly defaultOwner?: string | undefined
  /** Tells of something that stays although the file seems to change it. */
  readonly note: (text: string) => void
}

/** The entry is wrong in any state of the cluster, as a query with a syntax error is. */
export class InvalidEntry extends Error {
  override readonly name = 'InvalidEntry'
}

export function changeText(name: string, from: string | number | undefined, to: string | number | null): string {
  return `${name}: ${from === undefined ? '' : `${from} -> `}${to ?? 'removed'}`
}
