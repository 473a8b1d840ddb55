/** What the commands of derived topics need: only the broker that runs a derived topic knows how it fares. */
import type { CallContext } from '../../calls/call-context.ts'
import type { Notes } from '../../sql/derive/calls.ts'

/** One for each live broker, by the id of the derived topic. Null if the broker does not answer. */
type Reports<T> = readonly { readonly report: Record<string, T> | null }[]

export interface DeriveContext extends CallContext {
  /** What holds up each derived topic. */
  askForProblems(): Promise<Reports<string>>
  /** By the id of the source. */
  askForNotes(): Promise<Reports<Record<string, Notes>>>
}
