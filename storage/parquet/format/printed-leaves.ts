/**
 * Finds the leaves of a row group that its templates need for printing. Most leaves of a large schema are *void*: they have no value in
 * any row. Such a leaf matters only if it alone says whether a struct or list is null, or how long a list is.
 */
import { leafNamesOf } from '../../values/layout/layout-template.ts'
import { pathName } from '../../values/value-fields.ts'
import { isJsonTemplate } from '../../values/value-formats.ts'
import { columnChunk, columnMeta } from './footer.ts'
import type { ColumnChunk, ParquetFooter, RowGroup } from './footer.ts'
import { numberField, structField } from './thrift-compact.ts'
import { highestLevelOf, readTemplates } from './typed-reader.ts'
import { chunkOf, entriesOf, typedSchemaOf } from './typed-schema.ts'
import type { TypedLeaf } from './typed-schema.ts'

/** Fields of Statistics. */
const statistics = { nulls: 3, bounds: [1, 2, 5, 6] } as const

/** A step of the paths, with the highest level that a leaf below it is known to have. */
interface Step {
  readonly reach: number
  readonly next: Map<string, Step>
}

/** Returns all leaves unless each template is one of Avro or Protobuf. `group` must be whole, because its statistics are used. */
export function printedLeaves(footer: ParquetFooter, group: RowGroup, bytesOf: (chunk: ColumnChunk) => Uint8Array): readonly TypedLeaf[] {
  const { leaves } = typedSchemaOf(footer)
  const voids = new Set(leaves.filter(leaf => isVoid(chunkOf(group, leaf))))
  const templates = voids.size === 0 ? [] : (readTemplates(footer, group, bytesOf)?.templates ?? [])
  const layouts = new Set(templates.some(isJsonTemplate) ? [] : templates.map(leafNamesOf))
  if (layouts.size === 0 || layouts.has(null)) return leaves
  const byName = new Map(leaves.map(leaf => [pathName(leaf.path), leaf]))
  const reaches = new Map<TypedLeaf, number>()
  const reachOf = (leaf: TypedLeaf): number =>
    reaches.get(leaf) ?? reaches.set(leaf, highestLevelOf(leaf, group, bytesOf) ?? Infinity).get(leaf)!
  // A printer looks only at the leaves of its own template.
  const needed = new Set(
    [...layouts].flatMap(names =>
      neededVoids(
        names!.flatMap(name => byName.get(name) ?? []),
        voids,
        reachOf,
      ),
    ),
  )
  return leaves.filter(leaf => !voids.has(leaf) || needed.has(leaf))
}

function isVoid(chunk: ColumnChunk | undefined): boolean {
  const meta = chunk && structField(chunk.struct, columnChunk.metaData)
  const stated = meta && structField(meta, columnMeta.statistics)
  return stated !== undefined && numberField(stated, statistics.nulls) === entriesOf(chunk) && !statistics.bounds.some(id => stated.has(id))
}

/** `reachOf` returns the highest level of a leaf, for which it has to decode it. */
function neededVoids(leaves: readonly TypedLeaf[], voids: ReadonlySet<TypedLeaf>, reachOf: (leaf: TypedLeaf) => number): TypedLeaf[] {
  const root: Step = { reach: Infinity, next: new Map() }
  const note = ({ path }: TypedLeaf, reach: number): void => {
    let step = root
    for (const name of path) step = step.next.get(name) ?? step.next.set(name, { reach, next: new Map() }).get(name)!
  }
  for (const leaf of leaves) if (!voids.has(leaf)) note(leaf, Infinity)
  return leaves.filter(leaf => {
    const { path } = leaf
    let [step, known] = [root, 0]
    while (step.next.has(path[known]!)) step = step.next.get(path[known++]!)!
    // Another leaf stands for its parent, or has shown that one of its ancestors is always null.
    if (known >= path.length - 1 || step.reach < known) return false
    const reach = reachOf(leaf)
    note(leaf, reach)
    return reach > known
  })
}
