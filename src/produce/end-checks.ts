/** After a crash, a batch waits until its log was compared with its table (`storage/recovery/end-checks.ts`). */
import { KafkaError } from '../../protocol/errors.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Call, Part } from './call.ts'
import { fail } from './errors.ts'
import { keepOrder } from './order.ts'

/** The later requests of the connection wait too. */
const WAIT_MS_MAX = 5000

export function needsEndCheck({ log }: Part): boolean {
  return Boolean(log?.endCheck)
}

export async function waitForEndChecks(parts: readonly Part[], { broker }: Call): Promise<void> {
  await withTimeout(broker.env.clock, WAIT_MS_MAX, Promise.all(parts.map(async ({ log }) => await log?.endCheck?.())))
}

export function refuseUnchecked(part: Part, batch: Uint8Array, call: Call): void {
  keepOrder(part, batch, call)
  // Clients of all versions retry after this error, and so do fronts.
  fail(
    part.result,
    KafkaError.NOT_ENOUGH_REPLICAS,
    'after a crash, the topic takes records only when its table was read: see the log of the broker',
  )
}
