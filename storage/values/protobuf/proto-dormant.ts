/**
 * Most fields of a large schema never occur. The leaves of such *dormant* fields in one message all get the same levels, so only the first
 * of them is filled, and the others are its *twins* (`LeafColumn.twin`). That needs a codec that alone writes these leaves.
 */
import type { LeafColumn } from '../leaf-column.ts'
import type { Field, Message } from './proto-fields.ts'

/** Makes the fields dormant that have not occurred yet, or wakes all. */
export function setDormant(root: Message, isAllowed: boolean): void {
  const visit = ({ fields }: Message): void => {
    for (const field of fields) {
      const wake = (): void => {
        field.wake = null
        regroup(root)
      }
      field.wake = isAllowed && field.mayBeNull && field.lastMessage === 0 ? wake : null
      if (field.message !== undefined) visit(field.message)
    }
  }
  visit(root)
  regroup(root)
}

function regroup(message: Message): void {
  const firsts: LeafColumn[] = []
  for (const field of message.fields) {
    if (field.wake === null && field.message !== undefined) regroup(field.message)
    else for (const { column } of field.leaves) column.setTwin(field.wake === null ? column : (firsts[kindOf(field, column)] ??= column))
    field.filled = field.leaves.filter(({ column }) => column.twin === null)
  }
  message.filled = message.fields.filter(({ mayBeNull, filled }) => !mayBeNull || filled.length > 0)
}

/** An absent list is empty and not null, so it has another level. And only repeated leaves have repetition levels. */
function kindOf(field: Field, column: LeafColumn): number {
  return Number(field.isRepeated) * 2 + Number(column.repeats === null)
}
