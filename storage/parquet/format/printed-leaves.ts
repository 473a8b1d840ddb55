/**
 * Finds the leaves of a row group that its templates need for printing. Most leaves of a large schema are *void*: they have no value in
 * any row. Such a leaf matters only if it alone says whether a struct or list is null, or how long a list is.
 */
import { LAYOUTS_LENGTH_MAX, leafNamesOf } from '../../values/layout/layout-template.ts'
import { isMapKey, repetitionOf } from '../../values/repeats.ts'
import { pathName } from '../../values/value-fields.ts'
import { isJsonTemplate } from '../../values/value-formats.ts'
import { highestLevelIn } from './chunk-pages.ts'
import { orFormatError } from './column-reader.ts'
import { columnChunk, columnMeta } from './footer.ts'
import type { ColumnChunk, ParquetFooter, RowGroup } from './footer.ts'
import { numberField, structField } from './thrift-compact.ts'
import { readTemplates } from './typed-reader.ts'
import { chunkOf, entriesOf, typedSchemaOf } from './typed-schema.ts'
import type { TypedLeaf } from './typed-schema.ts'

/** Field of Statistics. */
const nullCount = 3

/** The highest definition level of each void leaf. */
type Voids = Map<TypedLeaf, number>

/** A step of the paths, with the highest level that a leaf below it is known to have. */
interface Step {
  readonly reach: number
  readonly next: Map<string, Step>
}

/** Returns all leaves unless each template is one of Avro or Protobuf. `group` must be whole, because its statistics are used. */
export function printedLeaves(footer: ParquetFooter, group: RowGroup, bytesOf: (chunk: ColumnChunk) => Uint8Array): readonly TypedLeaf[] {
  const { leaves } = typedSchemaOf(footer)
  const candidates = leaves.filter(leaf => countsOnlyNulls(chunkOf(group, leaf)))
  const templates = candidates.length === 0 ? [] : (readTemplates(footer, group, bytesOf)?.templates ?? [])
  // Parsing so many templates would push those that the job's rows need out of the cache.
  if (templates.reduce((sum, { length }) => sum + length, 0) > LAYOUTS_LENGTH_MAX / 2) return leaves
  const layouts = new Set(templates.some(isJsonTemplate) ? [] : templates.map(leafNamesOf))
  if (layouts.size === 0 || layouts.has(null)) return leaves
  const byName = new Map(leaves.map(leaf => [pathName(leaf.path), leaf]))
  const voids: Voids = new Map()
  for (const leaf of candidates) {
    // Wrong statistics must not hide values, so the levels decide.
    const reach = highestLevelOf(leaf, group, bytesOf)
    if (reach < leaf.path.length) voids.set(leaf, reach)
  }
  // A printer looks only at the leaves of its own template.
  const needed = new Set(
    [...layouts].flatMap(names =>
      neededVoids(
        names!.flatMap(name => byName.get(name) ?? []),
        voids,
      ),
    ),
  )
  return leaves.filter(leaf => !voids.has(leaf) || needed.has(leaf))
}

export function countsOnlyNulls(chunk: ColumnChunk | undefined): boolean {
  const meta = chunk && structField(chunk.struct, columnChunk.metaData)
  const stated = meta && structField(meta, columnMeta.statistics)
  return stated !== undefined && numberField(stated, nullCount) === entriesOf(chunk)
}

function highestLevelOf(leaf: TypedLeaf, group: RowGroup, bytesOf: (chunk: ColumnChunk) => Uint8Array): number {
  const { path } = leaf
  const chunk = chunkOf(group, leaf)!
  // Keys are required in a file, so they have one level less.
  const definitionMax = path.length - Number(isMapKey(path))
  const level = orFormatError(chunk.column, () =>
    highestLevelIn(chunk, bytesOf(chunk), { definitionMax, repetitionMax: repetitionOf(path) }),
  )
  return level === definitionMax ? path.length : level
}

function neededVoids(leaves: readonly TypedLeaf[], voids: Voids): TypedLeaf[] {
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
    const reach = voids.get(leaf)!
    note(leaf, reach)
    return reach > known
  })
}
