/**
 * Chooses the types with which a record is run again if it has values that the types of the query cannot hold. A number gets a wider type.
 * Any other value keeps its own, provided that the query only casts it or asks whether it is there.
 */
import { hash } from 'node:crypto'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { LeafType } from '../../../../../storage/values/leaf-column.ts'
import { withTypes } from '../../../../../storage/values/value-fields.ts'
import type { Column } from '../../../fields/columns.ts'
import { applicationsOf, haveSameOperations, readsItems } from '../bound-plan.ts'
import { isNanos } from '../nanoseconds.ts'
import { relationWith } from '../readings.ts'
import { leafPathOf, leafTypeOf } from '../relations.ts'
import type { Query } from './wider-numbers.ts'

export interface Change {
  readonly column: Column
  readonly type: LeafType
  readonly isWider: boolean
}

/** A column that lacks a value, and the one that has it, or itself for an unresolved item. `isRounded`: no wider number can hold it. */
export type Misfit = readonly [column: Column, other: Column | null, isRounded?: boolean]

const WIDEST = 'decimal(38,18)'
/** The next wider type. A DOUBLE does not widen to a decimal, because that would also accept codes such as `"007"`. */
const next: Readonly<Record<string, LeafType>> = { integer: 'long', long: 'double', float: 'double' }
/** An INTEGER may become a BIGINT, a DOUBLE, a text, and then what a schema declares. */
const CHANGES_MAX = 4
const KNOWN_MAX = 1000
/** Whether a statement has the same operations with other types, by the statement and these types. */
const known = new Map<string, boolean>()

/** Returns the misfits without those in the items of lists and maps that the query does not read. */
export async function neededOf(connection: DuckDBConnection, { shape, over }: Query, misfits: readonly Misfit[]): Promise<Misfit[]> {
  const statement = misfits.some(([column, other]) => other === column) ? over(relationWith(shape, null)) : ''
  // The final ORDER BY takes a list that is no field.
  const applications = statement === '' ? null : await applicationsOf(connection, statement.replace(/ ORDER BY \w+, \w+$/, ''))
  const isRead = ({ steps }: Column): boolean => {
    const id = steps.find(step => typeof step === 'object')?.into === 'map' ? 'MAP' : 'LIST'
    // UNNEST in a FROM is no application.
    return applications === null || (id === 'LIST' && /unnest|unlist/i.test(statement)) || applications.some(one => readsItems(one, id))
  }
  return misfits.flatMap((misfit): Misfit[] => (misfit[0] !== misfit[1] ? [misfit] : isRead(misfit[0]) ? [[misfit[0], null]] : []))
}

/** Returns the changes `before` and one more for each misfit, or the first column for which there is none. */
export async function changesFor(
  connection: DuckDBConnection,
  query: Query,
  before: readonly Change[],
  misfits: readonly Misfit[],
): Promise<Change[] | Column> {
  const changes = [...before]
  for (const misfit of misfits) {
    const [column] = misfit
    const earlier = changes.filter(one => leafPathOf(one.column) === leafPathOf(column))
    const change = changeFor(misfit, earlier)
    if (change === null || earlier.length === CHANGES_MAX) return column
    changes.push(change)
    if (!change.isWider && !(await isIndifferent(connection, query, changes))) return column
  }
  return changes
}

/** Later changes of a column replace earlier ones. */
export function withChanges({ shape }: Query, changes: readonly Change[]): Query['shape']['fields'] {
  return changes.length === 0
    ? shape.fields
    : withTypes(shape.fields, new Map(changes.map(({ column, type }) => [leafPathOf(column), type])))
}

function changeFor([column, other, isRounded = false]: Misfit, earlier: readonly Change[]): Change | null {
  // A cast of the time's text would take the producer's day and hour, and not those in UTC.
  if (other !== null && isNanos(other)) return null
  const [type, otherType] = [leafTypeOf(column), other === null ? '' : leafTypeOf(other)]
  const isAlike = otherType !== '' && other!.steps.length === column.steps.length
  const mayWiden = !isRounded && (other === null || (isAlike && /^(long|integer|double|float|decimal)/.test(otherType)))
  const wider = type.startsWith('decimal') && type !== WIDEST ? WIDEST : next[type]
  if (mayWiden && wider !== undefined) return { column, type: wider, isWider: true }
  if (type !== 'string') return type === '' ? null : { column, type: 'string', isWider: false }
  // A text holds any JSON, but a schema or a hint keeps its own type.
  if (isAlike) return { column, type: otherType as LeafType, isWider: false }
  // A union may have a long beside its double.
  return earlier.some(one => leafTypeOf(one.column) === 'double') ? { column, type: 'long', isWider: false } : null
}

async function isIndifferent(connection: DuckDBConnection, query: Query, changes: readonly Change[]): Promise<boolean> {
  const retyped = changes.filter(({ isWider }) => !isWider)
  const statements = [[], retyped].map(some => query.over(relationWith({ ...query.shape, fields: withChanges(query, some) }, null)))
  const key = hash('sha256', statements.join())
  if (known.has(key)) return known.get(key)!
  const [usual, changed] = [await applicationsOf(connection, statements[0]!), await applicationsOf(connection, statements[1]!)]
  const isSame = usual !== null && changed !== null && haveSameOperations(usual, changed)
  if (known.size >= KNOWN_MAX) known.delete(known.keys().next().value!)
  known.set(key, isSame)
  return isSame
}
