/** What the parts of a step that use the encoder of flushes have in common. */
import type { MissedField } from '../../../../../storage/values/missed-fields.ts'
import type { ValueEncoder, ValueOptions } from '../../../../../storage/values/value-encoder.ts'

/** How the values of a source are read. */
export type SourceOptions = Omit<ValueOptions, 'table' | 'added'>

/** Returns a function that returns what the encoder has missed since its last call. */
export function newMisses(): (encoder: ValueEncoder) => MissedField[] {
  const counts = new Map<string, number>()
  return encoder =>
    encoder.missed.filter(
      ({ field, reason, values }) => counts.get(`${reason} ${field}`) !== values && counts.set(`${reason} ${field}`, values),
    )
}
