/** Applies the checks of a new query to the plans that releases before 0.9.0 have stored. Each broker does so once for a definition. */
import type { Derivation } from '../../../storage/journal/derivations.ts'
import { SqlError } from '../errors.ts'
import type { Review } from './calls.ts'
import type { RunJob } from './evaluator.ts'
import { planOf } from './plan.ts'

const reviews = new WeakMap<Derivation, Review>()

export async function reviewOf(derivation: Derivation, run: RunJob): Promise<Review> {
  if (!reviews.has(derivation)) {
    const { rules, columns, sources } = planOf(derivation)
    const input = { sql: derivation.sql, columns, sources }
    reviews.set(derivation, rules ? { isFaithful: true, lostMask: null } : await run(job => job.derive('review', input)))
  }
  return reviews.get(derivation)!
}

/** Must precede each use of a stored plan's SQL. Throws SqlError. */
export async function assertFaithful(derivation: Derivation, run: RunJob): Promise<void> {
  const { isFaithful, lostMask } = await reviewOf(derivation, run)
  if (lostMask !== null)
    throw new SqlError(
      'invalid',
      `its query tries to hide the ${lostMask} of the source, but readers get it. Set the query again with bayou derive alter`,
    )
  if (isFaithful) return
  const reason = 'an earlier release has misread a quoted name in its query. Set the query again with bayou derive alter'
  throw new SqlError('invalid', reason)
}
