/**
 * In a message, a JSON value may follow a prefix with the id of its schema. The value's template then begins with `json <prefix in hex> `.
 */
import type { ValueFormat } from '../value-format.ts'
import { printerOf } from './template.ts'

/** Returns the printer for a JSON template, with or without a prefix, or null if the template is invalid. */
export const jsonPrinter: ValueFormat['printer'] = (template, leaves) => {
  const [head = '', hex = ''] = /^json ((?:[\da-f]{2})+) /.exec(String.fromCharCode(...template.subarray(0, 64))) ?? []
  return printerOf(template.subarray(head.length), leaves, Buffer.from(hex, 'hex'))
}
