/** Lets `bayou apply` and the first coordinator apply declarations by the operations of the API. */
import { applyFile } from '../../../apply/command.ts'
import type { AppliedRoute, ApplyContext } from '../../../apply/context.ts'
import { Reconciler } from '../../../apply/reconciler.ts'
import { uncounted } from '../../../callers/holdings.ts'
import type { Operations } from '../../../calls/context.ts'
import type { declarationRoutes } from '../../../contract/declarations.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { Declarations } from '../../../declarations/declarations.ts'
import { securityOperations } from '../kafka/security.ts'
import { viewOperations, withHost } from '../views/operations.ts'
import { contextOf } from './context.ts'
import type { BrokerContext } from './context.ts'
import { derivedOperations } from './derived.ts'
import type { AdminParts } from './parts.ts'

const applied: { readonly [Key in AppliedRoute]: (input: Checked<Key>, context: BrokerContext) => Promise<Output<Key>> } = {
  ...securityOperations,
  ...derivedOperations,
  ...viewOperations,
}

export const declarationOperations: Operations<keyof typeof declarationRoutes, BrokerContext> = {
  'POST /declarations': (input, context) => applyFile(input, applyContextOf(context)),
}

export function reconcilerOf(declarations: Declarations, parts: AdminParts): Reconciler {
  return new Reconciler(declarations, parts, (caller, kafka) => applyContextOf(contextOf(parts, caller, kafka, uncounted)))
}

function applyContextOf(context: BrokerContext): ApplyContext {
  return { ...context, run: (key, input) => applied[key](input, context), withViews: work => withHost(context, work) }
}
