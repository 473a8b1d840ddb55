/** Compiles the query of a derived topic into the SQL statement that is run in each step, that is, on each portion of source records. */
import { isDeepStrictEqual } from 'node:util'
import type { DuckDBConnection } from '@duckdb/node-api'
import { columnName, withDoubles } from '../../../../storage/values/value-fields.ts'
import type { DeriveCalls, QuerySource } from '../../derive/calls.ts'
import { unprovedOf } from '../../derive/forms.ts'
import { elementName, evaluationOf, hiddenPrefix, rowName, orderName, separator } from '../../derive/plan.ts'
import type { SourceShape } from '../../derive/plan.ts'
import { SqlError } from '../../errors.ts'
import { folded, literal } from '../../sql-text.ts'
import { constructsIn } from './constructs.ts'
import { functionsOf, readsTodaysOffset } from './functions.ts'
import { leavesIn } from './leaves.ts'
import { outlineOf } from './outlines.ts'
import { partsOf } from './outputs.ts'
import type { Output } from './outputs.ts'
import { probesOf } from './probes.ts'
import { relationWith } from './readings.ts'
import { impliedParts } from './record-names.ts'
import { over } from './relations.ts'
import { Rewriter, fillsAfter } from './rewrite.ts'
import { isFurther } from './source-use.ts'
import { aliasOf, namesIn, nodesOf, refusal, selectOf } from './tree.ts'
import type { Node } from './tree.ts'

type Result = ReturnType<DeriveCalls['compile']>

const UNKNOWN_NAME = /(?:Referenced column|does not have a column named|^Binder Error: Column) "([^"]+)"/
const DECLARED_MAX = 200

export async function compile(connection: DuckDBConnection, sql: string, given: readonly QuerySource[]): Promise<Result> {
  const serialized = await textOf(connection, 'json_serialize_sql($1::VARCHAR, skip_null := true, skip_empty := true)', sql)
  // Drop source locations: the largest one does not fit a JavaScript number, and none is needed.
  const withoutLocations = (name: string, value: unknown): unknown => (name.startsWith('query_location') ? undefined : value)
  const query = (JSON.parse(serialized, withoutLocations) as { statements?: { node: Node }[] }).statements?.[0]?.node
  if (query === undefined) throw refusal('this statement', 'It takes a SELECT.')
  const cast = [...nodesOf(query)].flatMap(node => (node.class === 'CAST' && (node['child'] as Node).column_names?.at(-1)) || [])
  // A cast declares a field that no record has yet. It is added as a string, which accepts any value.
  for (const declared: string[] = []; ;) {
    try {
      return await compileBoth(connection, query, given, declared)
    } catch (error) {
      const unknown = error instanceof SqlError ? folded(UNKNOWN_NAME.exec(error.message)?.[1] ?? '') : ''
      const name = cast.find(one => folded(one) === unknown && columnName(one, true) === one)
      if (name === undefined || declared.includes(name) || declared.length === DECLARED_MAX) throw error
      declared.push(name)
    }
  }
}

/** Compiles the query over typed fields, as earlier releases run it, and then over the text of fields if it reads any (ADR 145). */
async function compileBoth(connection: DuckDBConnection, query: Node, given: readonly QuerySource[], declared: string[]): Promise<Result> {
  const sources = given.map(({ paths, fields }) => {
    const lacked = declared.filter(name => !fields.some(field => folded(field.name) === folded(name)))
    return { paths, fields: [...fields, ...lacked.map(name => ({ name, type: 'string', field: name }) as const)] }
  })
  const functions = await functionsOf(connection)
  const rewriterOf = (readsTexts: boolean): Rewriter => new Rewriter(structuredClone(query), sources, functions, readsTexts)
  const typed = await compileTree(connection, query, rewriterOf(false), given, declared)
  const rewriter = rewriterOf(true)
  if (!rewriter.passed.hasTexts) return typed
  // If the query does not bind in the same way over texts, it keeps its typed fields, which `unproved` then names.
  try {
    const { printing: _, ...result } = await compileTree(connection, query, rewriter, given, declared)
    return isDeepStrictEqual(result.columns, typed.columns) ? { ...result, withoutTexts: evaluationOf(typed) } : typed
  } catch (error) {
    if (error instanceof SqlError) return typed
    throw error
  }
}

async function compileTree(
  connection: DuckDBConnection,
  written: Node,
  rewriter: Rewriter,
  given: readonly QuerySource[],
  declared: string[],
): Promise<Result> {
  const constructs = constructsIn(written)
  const isOfOneTable = written.from_table?.type === 'BASE_TABLE' && written.cte_map?.map === undefined
  const sqlOf = (node: Node): Promise<string> =>
    textOf(connection, 'json_deserialize_sql($1::JSON)', JSON.stringify({ error: false, statements: [{ node }] }))
  const tree = rewriter.rewrite()
  const { uses, passed, bare, mayDrop, readsChanges, choosesDeletes, passesTruncates } = rewriter
  for (const [item, former] of passed.unnamed) item.alias = (await sqlOf(selectOf([former]))).replace('SELECT ', '')
  const rewritten = await sqlOf(tree)
  const typed = uses.map((use, at): SourceShape => {
    const [{ fields: named, ...shape }, fields, stars] = [use.shape, passed.usedOf(at), passed.starsOf(at)]
    const isAll = JSON.stringify(named) === JSON.stringify(fields)
    return {
      ...shape,
      fields,
      ...(!isAll && { named }),
      ...(stars.length > 0 && { stars }),
      ...(bare.length > 0 && { bare }),
      ...(passed.hasTexts && { texts: passed.texts[at]! }),
    }
  })
  const outputsWith = (relationOf: (shape: SourceShape, source: number) => string): Promise<Output[]> =>
    outputsOf(connection, over(typed.map(relationOf), `SELECT * FROM (${rewritten})`))
  const empty = typed.map(shape => relationWith(shape, null))
  const outputs = await outputsWith((_, at) => empty[at]!)
  const parts = partsOf(
    outputs,
    fieldNamesOf(
      uses.map(use => use.shape),
      tree,
    ),
  )
  const copies = passed.copies.map(all =>
    all.map(({ name, member, ...copy }) => {
      if (name !== '' && folded(outputs[member]?.name ?? '') !== folded(name))
        throw refusal(`the column ${name} at this place`, 'Name all columns.')
      return {
        ...copy,
        member: Math.max(
          0,
          parts.members.findIndex(one => one.name === outputs[member]!.name),
        ),
      }
    }),
  )
  const shapes = typed.map((shape, at) => (copies[at]!.length === 0 ? shape : { ...shape, copies: copies[at]! }))
  const computed = [...parts.members.keys()].filter(at => !copies.every(all => all.some(({ member }) => member === at)))
  const hasMembers = parts.members.length > 0 && copies.some(all => all.length > 0)
  const texts = computed.map(at => parts.members[at]!.json)
  const value = !hasMembers ? parts.value : texts.length === 0 ? null : `concat_ws(${literal(separator)}, ${texts.join(', ')})`
  const key = rewriter.keepsKey ? null : parts.key
  const keyPlace = outputs.findIndex(({ name }) => folded(name) === 'key')
  const others = [key, parts.timestamp, parts.headers, ...(copies.flat().some(copy => 'listDepth' in copy) ? [elementName] : [])]
  const statementWith = (message: string | null): string =>
    `SELECT ${[rowName, message, ...others].map(part => part ?? 'NULL').join(', ')} FROM (${rewritten}) ORDER BY ${rowName}, ${orderName}`
  const statement = statementWith(value)
  await outputsOf(connection, over(empty, statement))
  if (await readsTodaysOffset(connection, over(empty, statement)))
    throw refusal(
      'a time of day AT TIME ZONE, which takes the offset that the zone has today',
      'Convert the timestamp, and cast the result.',
    )
  const probes: string[] = []
  for (const { select, around } of probesOf(tree)) {
    const probe = around(await sqlOf(select))
    if (await connection.run(over(empty, probe)).then(Boolean, () => false)) probes.push(probe)
  }
  // If a source has times with nanoseconds, a time that the query passes on unchanged becomes a text, which keeps them. So the computed
  // outputs that are still timestamps have only microseconds. They are collected for a warning.
  const isComputed = ({ name }: Output): boolean => !passed.copies.every(all => all.some(copy => outputs[copy.member]!.name === name))
  const inMicroseconds = uses.some((use, at) => use.hasNanos(typed[at]!.fields))
    ? (await outputsWith((shape, at) => relationWith(shape, null, new Map(), uses[at]!.all))).filter(isCut).filter(isComputed)
    : []
  const widened = await outputsWith(shape => relationWith({ ...shape, fields: withDoubles(shape.fields) }, null)).catch(() => outputs)
  const onlyCopies = isOfOneTable && !mayDrop && !rewriter.multiplies && [value, ...others].every(part => part === null)
  return {
    statement,
    probe: probes.length === 0 ? null : probes.join(' UNION ALL '),
    ...(hasMembers && { members: parts.members.map(({ field }) => field), computed, printing: statementWith(parts.value) }),
    ...(onlyCopies && { onlyCopies }),
    columns: outputs.map(({ name, type }) => ({ name, type: type.alias ?? type.toString() })),
    sets: { key: key !== null, timestamp: parts.timestamp !== null, headers: parts.headers !== null },
    ...(key !== null && mapsKeys(written, keyPlace) && { mapsKeys: true }),
    multiplies: rewriter.multiplies,
    unproved: unprovedOf(constructs, [...passed.converted]),
    sources: shapes,
    findings: {
      starred: uses.map(use => use.inStars),
      constructs,
      inMicroseconds: inMicroseconds.map(({ name }) => name),
      leaves: leavesIn(
        parts,
        outputs,
        widened,
        given.map(({ fields }, at) => ({ fields, copies: copies[at]! })),
      ),
      outlines: given.map(({ fields }, at) => outlineOf(parts, copies[at]!, fields)),
      declared,
      mayDrop,
      readsChanges,
      choosesDeletes,
      fillsAfter: fillsAfter(written),
      impliedParts: impliedParts(written, outputs, shapes),
      passesTruncates,
    },
  }
}

/** Whether the column `key`, which is at `place`, is known to depend on nothing but the key of the record. */
function mapsKeys(query: Node, place: number): boolean {
  if (query.cte_map?.map !== undefined) return false
  if (query.type === 'SET_OPERATION_NODE')
    return !String(query['setop_type']).endsWith('BY_NAME') && query.children!.every(child => mapsKeys(child, place))
  const [table, items] = [query.from_table!, query.select_list!]
  // After a star, the place of an item is not that of its column.
  const item = items.some(one => one.class === 'STAR') ? items.find(({ alias }) => folded(alias ?? '') === 'key') : items[place]
  if (table.type !== 'BASE_TABLE' || item === undefined) return false
  return namesIn([...nodesOf(item)]).every(path => ['key', `${folded(aliasOf(table))}.key`].includes(folded(path.join('.'))))
}

async function textOf(connection: DuckDBConnection, expression: string, argument: string): Promise<string> {
  return (await connection.runAndReadAll(`SELECT ${expression}`, [argument])).value(0, 0) as string
}

function isCut({ name, type }: Output): boolean {
  return folded(name) !== 'timestamp' && /\bTIMESTAMP\b/.test(type.toString())
}

/**
 * Maps lower-case column names to their original field names, for fields whose names are not valid column names. Names that the query
 * assigns with AS are left out.
 */
function fieldNamesOf(shapes: readonly SourceShape[], query: Node): Map<string, string> {
  const given = new Set(nodesOf(query).flatMap(({ alias, column_name_alias = [] }) => [alias ?? '', ...column_name_alias].map(folded)))
  return new Map(
    shapes
      .flatMap(({ fields }) => fields)
      .flatMap(column =>
        column.field === undefined || isFurther(column) || given.has(folded(column.name))
          ? []
          : [[folded(column.name), column.field] as const],
      ),
  )
}

/** Runs the statement, so that the errors of its constants show. */
async function outputsOf(connection: DuckDBConnection, sql: string): Promise<Output[]> {
  try {
    const result = await connection.run(sql)
    const types = result.columnTypes()
    return result.columnNames().flatMap((name, at) => (name.startsWith(hiddenPrefix) ? [] : [{ name, type: types[at]! }]))
  } catch (error) {
    const { message } = error as Error
    if (message.startsWith('Out of Memory')) throw error
    // Cut off the rest of the message: it shows the rewritten statement, and suggests only columns that the query already uses.
    const reason = message.replace(/\s*(Candidate (bindings|Entries)|LINE \d+):.*/s, '')
    const lacks = /not found in FROM|before it is defined|does not have a column|Could not find key/.test(reason)
    throw new SqlError(
      'invalid',
      reason,
      lacks
        ? 'A field gets its type from the records or the schema of its source. If none has it yet, cast it: amount::DOUBLE.'
        : undefined,
    )
  }
}
