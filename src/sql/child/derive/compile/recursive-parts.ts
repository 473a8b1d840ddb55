/** What a query does with the recursive parts of its sources (`src/sql/derive/decoded-fields.ts`). */
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { DeriveCalls, Leaf, QuerySource } from '../../../derive/calls.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import { folded } from '../../../sql-text.ts'
import { jsonOperandOf } from '../../inspect.ts'
import { ownColumns } from '../relations.ts'
import { namesIn, nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'

type Result = ReturnType<DeriveCalls['compile']>

/** Any name may stand for a part, unless only plain fields have it. */
export function mayParsePart(query: Node, given: readonly QuerySource[]): boolean {
  const allOf = (field: ValueField): ValueField[] => [field, ...(typeof field.type === 'string' ? [] : field.type.flatMap(allOf))]
  const all = given.flatMap(({ fields }) => fields.flatMap(allOf))
  const plain = new Set([...ownColumns, ...all].map(({ name }) => folded(name)))
  for (const field of all) if (hasDecodedFields([field])) plain.delete(folded(field.name))
  return nodesOf(query).some(node => namesIn([...nodesOf(jsonOperandOf(node))]).some(path => !plain.has(folded(path.at(-1)!))))
}

/** A part becomes a text, since the paths of a tree would use up all columns. In a list, which that hint would replace, it is a map of texts. */
export function withPartHints(result: Result, isPart: (leaf: Leaf) => boolean): Result {
  const leaves = result.findings.leaves.flatMap(leaf => {
    if (leaf.json === undefined || !isPart(leaf)) return leaf
    const text = { ...leaf, hint: 'text' }
    return leaf.json === 'value'
      ? text
      : [
          { ...leaf, hint: 'map' },
          { ...text, path: [...leaf.path, '*'] },
        ]
  })
  return { ...result, findings: { ...result.findings, leaves } }
}
