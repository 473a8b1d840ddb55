/** Finds the conversions in a plan that can give a wrong result without an error. */
import type { Conversion } from '../../calls.ts'
import { typeOf } from '../derive/bound-plan.ts'
import { argumentsOf, expressionsIn, hasType, isJson, isJsonFunction, isNumber, nameOf, operatorsIn } from './expressions.ts'
import type { BoundNode } from './expressions.ts'

export function conversionsIn(plan: BoundNode, isWritten: (cast: BoundNode) => boolean): Conversion[] {
  const found = new Set<Conversion>()
  for (const operator of operatorsIn(plan)) {
    for (const argument of isJsonFunction(operator) ? argumentsOf(operator) : [])
      found.add(hasBytes(typeOf(argument)) ? 'bytes as text' : 'text as JSON')
    for (const node of expressionsIn(operator)) {
      const [operand, key] = node.children ?? []
      const [isCast, to] = [nameOf(node) === '__cast', typeOf(node)]
      if (operand === undefined || operand.value !== undefined || !(isCast || isJsonFunction(node))) continue
      const from = typeOf(operand)
      if ((!isCast || to.id === 'VARCHAR') && node.children!.map(typeOf).some(hasBytes)) found.add('bytes as text')
      if (from.id !== 'VARCHAR') continue
      if (!isCast || isJson(to)) found.add('text as JSON')
      // DuckDB makes the key of `a.b` up, so it has no place in the statement.
      const isMember = key?.value !== undefined && !Number.isSafeInteger(key.query_location)
      if (isCast && isNumber(to) && !isWritten(node)) found.add('text as number')
      if (!isCast && isJson(from) && isMember) found.add('JSON as struct')
    }
  }
  return [...found]
}

/** A whole record counts as none: its text shows bytes as a result does. */
function hasBytes(type: ReturnType<typeof typeOf>): boolean {
  return hasType(type, 'BLOB') && type.type_info?.child_types?.some(({ first }) => first === 'timestampType') !== true
}
