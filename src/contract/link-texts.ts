/** Texts about links that the command line and the console share. */
import type { LinkStatus } from './links.ts'
import type { Output } from './routes.ts'

export function readinessText({ isReady, missing, halted }: LinkStatus['applications'][number]): string {
  if (isReady) return 'ready to move'
  if (missing.length > 0) return `lacks ${missing.join(', ')}`
  // If both lists are empty, the cause is a topic that the caller may not describe.
  return halted.length > 0 ? `${halted.join(', ')} not being copied` : 'not ready'
}

/** What a promoted mirror may lack. */
export function promotionWarnings({
  missing,
  isSourceKnown,
  mayCutTransactions,
}: Output<'POST /links/:link/promote'>['topics'][number]): string[] {
  return [
    missing > 0 && `It is missing ${missing.toLocaleString('en-US')} offset${missing === 1 ? '' : 's'} from the source.`,
    !isSourceKnown && 'The source did not respond, so any records written to it since the last fetch are missing.',
    mayCutTransactions && 'Its last transactions may be incomplete.',
  ].filter(warning => warning !== false)
}
