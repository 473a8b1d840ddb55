/** Finds the leaves of a table's map columns that a file lacks although it has the map itself. */
import type { LeafType } from '../values/leaf-column.ts'
import { mapStep } from '../values/repeats.ts'
import { pathName } from '../values/value-fields.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import { readFooter } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import type { ParquetFooter } from './format/footer.ts'
import { typedSchemaOf } from './format/typed-schema.ts'
import { topicFooter } from './format/footer.ts'

export interface MapLeaf {
  readonly type: LeafType
  readonly path: ColumnPath
}

export interface MapLeavesOptions {
  /** Leaves inside maps. The result of a merge gets these leaves for each map that it contains. */
  readonly mapLeaves?: readonly MapLeaf[]
}

/** Returns the `wanted` leaves that are missing from the file's maps. Ignores columns that merges copy unchanged. */
export function missingLeaves(footer: ParquetFooter, wanted: readonly MapLeaf[]): MapLeaf[] {
  if (wanted.length === 0) return []
  const { leaves, unsupported } = typedSchemaOf(footer)
  const paths = leaves.map(({ path }) => path).filter(path => path.includes(mapStep) && !unsupported.includes(path[0]!))
  const maps = new Set(paths.map(outermostMap))
  const present = new Set(paths.map(pathName))
  return wanted.filter(({ path }) => maps.has(outermostMap(path)) && !present.has(pathName(path)))
}

export async function lacksLeaves(file: RangeReader, wanted: readonly MapLeaf[]): Promise<boolean> {
  return missingLeaves(await readFooter(file, topicFooter), wanted).length > 0
}

function outermostMap(path: ColumnPath): string {
  return pathName(path.slice(0, path.indexOf(mapStep)))
}
