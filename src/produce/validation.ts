/** With `bayou.value.validate`, a batch waits for the check of its values. */
import { KafkaError } from '../../protocol/errors.ts'
import type { ValidationRules } from '../../storage/schemas/validation/value-validation.ts'
import { oneBatch } from './call.ts'
import type { Call, Part } from './call.ts'
import { fail } from './errors.ts'
import { keepOrder } from './order.ts'
import { settle } from './outcome.ts'

/** Checks the values of a part against their schemas. Returns false if the batch was refused; the result then has the error. */
export async function validate(part: Part, rules: ValidationRules, call: Call, untilMs: number): Promise<boolean> {
  const batch = oneBatch(part.records)!
  const verdict = await call.broker.engine.validation.check(batch, part.topic!.name, rules, untilMs)
  if (verdict.kind === 'valid') return (part.isValidated = true)
  // A damaged batch gets its usual error, after which the producer may send it again.
  const judged = await part.log!.judgeLarge(batch, 'client')
  if (judged.kind !== 'accepted') settle(part, batch, judged, call)
  else if (verdict.kind === 'unavailable') {
    keepOrder(part, batch, call)
    // Clients of all versions retry after this error, and so do fronts.
    fail(part.result, KafkaError.NOT_ENOUGH_REPLICAS, verdict.reason)
  } else {
    settle(part, batch, { kind: 'invalidRecord', reason: verdict.reason }, call)
    part.result.recordErrors = verdict.records.map(({ index, problem }) => ({ batchIndex: index, batchIndexErrorMessage: problem }))
  }
  return false
}
