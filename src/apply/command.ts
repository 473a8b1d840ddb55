/** `bayou apply`: applies a file with the rights of its caller. */
import { invalid } from '../calls/context.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Checked, Output } from '../contract/routes.ts'
import { readDeclarations } from '../declarations/declarations.ts'
import { literalWarnings } from '../security/acl-warnings.ts'
import { applySteps, entriesOf, planSteps } from './apply.ts'
import type { ApplyContext } from './context.ts'
import { unlistedAcls } from './unlisted-acls.ts'

export async function applyFile(
  { text, dryRun }: Checked<'POST /declarations'>,
  context: ApplyContext,
): Promise<Output<'POST /declarations'>> {
  const { caller, parts, clock } = context
  const read = await readDeclarations({ text, config: parts.broker.config }, clock)
  if ('problem' in read) throw invalid(read.problem, 'See docs/DECLARATIONS.md for the file format.')
  const asOwner = (owner = caller.principal.name): ApplyContext => {
    if (owner === caller.principal.name) return context
    throw new ApiError(403, 'POLICY_VIOLATION', `The declared owner is ${owner}, and only that user can apply this declaration.`)
  }
  await parts.broker.leaders.refresh('declarations')
  const entries = entriesOf(read)
  const notes = [...literalWarnings(read.acls), ...(await unlistedAcls(read, context))]
  const steps = await planSteps(entries, { ...context, asOwner, note: note => notes.push(note) })
  if (!dryRun && steps.every(({ difference }) => difference.problem === null)) await applySteps(steps, context)
  return { differences: steps.map(({ difference }) => difference), unchanged: entries.length - steps.length, notes }
}
