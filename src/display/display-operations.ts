/** The operations of the display thread, which format schemas and record values for people, and encode what they type. */
import { schemaLimits } from '../../storage/schemas/refusal.ts'
import { runWithin } from '../../storage/threads/interruptible.ts'
import { hunksOf, linesOf } from './changes.ts'
import type { SchemaText } from './changes.ts'
import { decodeValues } from './decode-values.ts'
import type { DecodeOptions, Decodings, Encoded } from './decode-values.ts'
import { encodeValues } from './encode-values.ts'

export const displayOperations = {
  decode: (values: readonly Encoded[], options: DecodeOptions): Decodings =>
    decodeValues(values, options, task => runWithin(schemaLimits.jobMs, task)),
  encode: encodeValues,
  indent: (schema: SchemaText): string => linesOf(schema).join('\n'),
  compare: hunksOf,
}

export type DisplayOperations = typeof displayOperations

export interface DisplayJob {
  readonly name: keyof DisplayOperations
  readonly input: readonly unknown[]
}
