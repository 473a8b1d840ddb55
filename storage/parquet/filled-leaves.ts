/** Finds the typed columns in which a data file has values, from its footer. */
import { readFooter } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import { countsOnlyNulls } from './format/printed-leaves.ts'
import { chunkOf, typedSchemaOf } from './format/typed-schema.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import { topicFooter } from './format/footer.ts'

/** A leaf without statistics counts as filled. Throws ParquetFormatError, and whatever the reader rejects with. */
export async function filledLeaves(reader: RangeReader): Promise<ColumnPath[]> {
  const footer = await readFooter(reader, topicFooter)
  const { leaves } = typedSchemaOf(footer)
  return leaves.filter(leaf => footer.rowGroups.some(group => !countsOnlyNulls(chunkOf(group, leaf)))).map(({ path }) => path)
}
