/** Limits how long a hand-over waits for a call to another shard. */
import { StoreError } from '../objects/object-store.ts'
import { withTimeout } from '../timeout.ts'
import type { AppendedDependencies } from './types.ts'

/** Consumers of other shards may be waiting meanwhile. */
const CALL_WAIT_MAX_MS = 10_000

/** Returns the result of a call. Throws a StoreError that names the `callee` after the timeout, or when the signal aborts. */
export async function inTime<T>(
  { env, signal }: Pick<AppendedDependencies, 'env' | 'signal'>,
  callee: string,
  call: Promise<T>,
): Promise<T> {
  const result = await withTimeout(env.clock, CALL_WAIT_MAX_MS, call, signal)
  if (result === undefined) throw new StoreError('timeout', `${callee} does not answer`)
  return result
}
