/** With `bayou.value.validate`, a batch waits for the check of its values. */
import { KafkaError } from '../../protocol/errors.ts'
import type { ColumnTrial, ValidationRules } from '../../storage/schemas/validation/value-validation.ts'
import { oneBatch } from './call.ts'
import type { Call, Part } from './call.ts'
import { fail } from './errors.ts'
import { keepOrder } from './order.ts'
import { settle } from './outcome.ts'

/** Checks the values of a part against their schemas or the table's columns. Returns false if the batch was refused; the result then has the error. */
export async function validate(part: Part, rules: ValidationRules | 'columns', call: Call, untilMs: number): Promise<boolean> {
  const batch = oneBatch(part.records)!
  const { engine } = call.broker
  const trial: ColumnTrial = async attempt => {
    const shard = engine.shard(part.log!.shardId)
    if (shard === null) throw new Error('this broker no longer leads the partition')
    await shard.ensureTable()
    return await shard.encoding.trial(attempt)
  }
  const verdict = await (rules === 'columns'
    ? engine.validation.checkColumns(batch, trial, untilMs)
    : engine.validation.check(batch, part.topic!.name, rules, untilMs))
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
