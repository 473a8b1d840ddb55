/** Completes the columns of a source with the fields that a query names, which a table may lack because of the other fields (ADR 24). */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { groupKind, ownerOf } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import type { Job } from '../job.ts'
import { folded } from '../sql-text.ts'
import type { QuerySource, Survey } from './calls.ts'

const FILE = 'sample'

/**
 * `fields` are the columns that the whole messages get, and `sample` is a batch of the newest. `columnsOf` types a batch without a limit on
 * columns. Returns null if no message is JSON without a schema of its own.
 */
export async function withNamedFields(
  job: Job,
  sql: string,
  fields: readonly ValueField[],
  sample: Uint8Array,
  columnsOf: (batch: Uint8Array) => Promise<readonly ValueField[]>,
): Promise<(Survey & Pick<QuerySource, 'fields' | 'added'>) | null> {
  await writeFile(join(job.folder, FILE), sample)
  const survey = await job.derive('survey', { sql, file: FILE, fields })
  if (survey === null) return null
  const all = joined(fields, await columnsOf(await readFile(join(job.folder, FILE))))
  return { ...survey, fields: all, added: all.slice(fields.length).map(({ name }) => name) }
}

/** A field keeps its column, unless that is a scalar and the query needs an object or a list. */
function joined(fields: readonly ValueField[], named: readonly ValueField[]): ValueField[] {
  const idOf = (field: ValueField): string => ownerOf(field) ?? field.name
  const [byOwner, owners, names] = [
    new Map(named.map(one => [idOf(one), one.type])),
    new Set(fields.map(idOf)),
    new Set(fields.map(({ name }) => folded(name))),
  ]
  const known = fields.map(field => {
    const [{ type }, other] = [field, byOwner.get(idOf(field))]
    if (typeof other !== 'object' || (typeof type === 'object' && groupKind(type) !== groupKind(other))) return field
    return typeof type === 'object' ? { ...field, type: joined(type, other) } : { ...field, type: other, sqlType: undefined }
  })
  return [...known, ...named.filter(field => !owners.has(idOf(field)) && !names.has(folded(field.name)))]
}
