/** Compiles the query of a derived topic into the SQL statement that is run in each step, that is, on each portion of source records. */
import { isDeepStrictEqual } from 'node:util'
import type { DuckDBConnection } from '@duckdb/node-api'
import { withDoubles } from '../../../../../storage/values/value-fields.ts'
import type { DeriveCalls, Query, QuerySource } from '../../../derive/calls.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import { unprovedOf } from '../../../derive/forms.ts'
import { compilerVersion, elementName, hiddenPrefix, rowName, orderName, positionsName, separator } from '../../../derive/plan.ts'
import type { Compiled, SourceShape } from '../../../derive/plan.ts'
import { SqlError, undefinedIfInvalid } from '../../../errors.ts'
import { folded, literal } from '../../../sql-text.ts'
import { applicationsOf, castsBytes, takesElementByName } from '../bound-plan.ts'
import { constructsIn } from './constructs.ts'
import { Declarations } from './declarations.ts'
import { filtersOf } from '../filters.ts'
import { functionsOf, readsTodaysOffset } from './functions.ts'
import { hasNullKey, keyFormsOf } from './key-forms.ts'
import { leavesIn } from './leaves.ts'
import { shadowedIn } from './lost-parts.ts'
import { outlineOf } from './outlines.ts'
import { partsOf } from './outputs.ts'
import type { Output } from './outputs.ts'
import { checkJsonUses, reachOfParts, withForms } from './part-uses.ts'
import type { Access } from './passed-fields.ts'
import { printed } from '../print.ts'
import { probeOf } from './probes.ts'
import { relationWith } from '../readings.ts'
import { impliedParts } from './record-names.ts'
import { columnsOf, over } from '../relations.ts'
import { Rewriter, fillsAfter, selectsTombstones } from './rewrite.ts'
import { withSourceTypes } from './source-types.ts'
import { isFurther, singleScalarsIn } from '../typed-fields.ts'
import { aliasOf, aliasesIn, nameOf, namesIn, nodesOf, parsed, refusal, selectOf, selectsOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import { UsedMembers } from './used-members.ts'
import { toInternalNames } from './table-names.ts'

type Result = ReturnType<DeriveCalls['compile']>
/** The rewritten query with the columns that DuckDB infers, and functions that print and try further statements over its sources. */
type Bound = Awaited<ReturnType<typeof bind>>

const DECLARED_MAX = 200

export async function compile(connection: DuckDBConnection, input: Query): Promise<Result> {
  const result = await compileQuery(connection, input)
  if (result.omits?.includes('key') !== true || !input.sources.some(({ hasKeys }) => hasKeys)) return result
  const keyForms = await keyFormsOf(connection, input, sql => compileQuery(connection, { ...input, sql }).catch(undefinedIfInvalid))
  return { ...result, findings: { ...result.findings, keyForms } }
}

async function compileQuery(
  connection: DuckDBConnection,
  { sql, sources: given, copiesParts = false, fieldNames }: Query,
): Promise<Result> {
  const [query, functions] = [await parsed(connection, sql), await functionsOf(connection)]
  if (fieldNames !== undefined) toInternalNames(query, given, fieldNames)
  const declarations = new Declarations(query, given)
  const rewriterOf = (access: Access): Rewriter => new Rewriter(structuredClone(query), declarations.sources, functions, access)
  const compileBy = async (rewriter: Rewriter): Promise<Result> =>
    compileTree(connection, await bind(connection, query, rewriter, given), declarations, copiesParts)
  for (let mended = 0; ; mended++) {
    const rewriter = rewriterOf('types')
    try {
      return await withTexts(await compileBy(rewriter), rewriterOf, compileBy)
    } catch (error) {
      if (
        !(error instanceof SqlError) ||
        mended === DECLARED_MAX ||
        !declarations.mend(error.message, rewriterOf('positions').passed.unknown)
      )
        throw error
    }
  }
}

/**
 * Compiles the query again with the most exact kind of `Access` that it needs. If the query does not bind in the same way, it keeps its
 * typed fields.
 */
async function withTexts(
  typed: Result,
  rewriterOf: (access: Access) => Rewriter,
  compileBy: (rewriter: Rewriter) => Promise<Result>,
): Promise<Result> {
  const alike = async (rewriter: Rewriter): Promise<Result | undefined> => {
    const result = await compileBy(rewriter).catch(undefinedIfInvalid)
    return isDeepStrictEqual(result?.columns, typed.columns) ? result : undefined
  }
  const [withText, withPositions] = [rewriterOf('texts'), rewriterOf('positions')]
  const newest = withPositions.passed.levels > 1 || withPositions.passed.parsesBytes ? await alike(withPositions) : undefined
  return newest ?? (withText.passed.hasTexts ? await alike(withText) : undefined) ?? typed
}

async function compileTree(connection: DuckDBConnection, bound: Bound, { declared }: Declarations, copiesParts: boolean): Promise<Result> {
  const { written, rewriter } = bound
  const statement = await statementOf(connection, bound, copiesParts)
  const members = new UsedMembers(statement.applications, rewriter.passed.spreads)
  const sources = await shapesOf(bound, members)
  const planned = async (tree: Node) => await applicationsOf(connection, over(bound.empty, `FROM (${await bound.sqlOf(tree)})`))
  if (sources.some(({ fields }) => hasDecodedFields(fields))) await checkJsonUses(bound.tree, bound.outputs, planned)
  const shadowed = shadowedIn(written, bound.outputs, sources, nameOf)
  if (shadowed !== undefined) throw refusal(`two columns ${shadowed}`, `Leave the first one out, as in * EXCLUDE (${shadowed}).`)
  const [implied] = copiesParts ? [] : impliedParts(written, bound.outputs, sources)
  if (implied !== undefined)
    throw refusal(
      `a nested field that would become the ${implied} of the record`,
      `To keep it as a field, select it AS value_${implied}, and EXCLUDE it from a star. If it is meant for the record, select it AS "record.${implied}".`,
    )
  const { cutsTimes, ...findings } = await findingsOf(bound, sources, declared)
  const unproved = unprovedOf(findings.constructs, castsBytes(statement.applications))
  return { ...statement.compiled, compiler: compilerVersion, ...(cutsTimes && { cutsTimes }), unproved, sources, findings }
}

async function bind(connection: DuckDBConnection, written: Node, rewriter: Rewriter, given: readonly QuerySource[]) {
  const tree = rewriter.rewrite()
  const { uses, passed, bare } = rewriter
  for (const [item, former] of passed.unnamed) item.alias = (await printed(connection, selectOf([former]))).replace('SELECT ', '')
  const typed = uses.map((use, at): SourceShape => {
    const [shape, stars, withForm] = [use.shape, passed.starsOf(at), withForms(form => passed.usedOf(at, form))]
    return {
      ...shape,
      fields: passed.usedOf(at).map(withForm),
      named: shape.fields.map(withForm),
      ...(stars.length > 0 && { stars }),
      ...(bare.length > 0 && { bare }),
      ...(passed.hasTexts && { texts: passed.texts[at]! }),
    }
  })
  const withTypes = withSourceTypes(typed, given)
  const sqlOf = async (node: Node): Promise<string> => withTypes(await printed(connection, node))
  const rewritten = await sqlOf(tree)
  const outputsWith = (relations: readonly string[]): Promise<Output[]> =>
    outputsOf(connection, over(relations, `SELECT * FROM (${rewritten})`))
  const whole = typed.map(({ named, ...shape }) => ({ ...shape, fields: named! }))
  const empty = whole.map(shape => relationWith(shape, null))
  const outputs = await outputsWith(empty)
  const parts = partsOf(outputs, fieldNamesOf(whole, tree))
  const copies = passed.copies.map(all =>
    all.map(({ name, member, ...copy }) => {
      if (name !== '' && folded(outputs[member]?.name ?? '') !== folded(name))
        throw refusal(`the column ${name} at this place`, 'Name all columns.')
      const place = parts.members.findIndex(one => one.name === outputs[member]!.name)
      return { ...copy, member: Math.max(0, place) }
    }),
  )
  const binds = (select: string): Promise<boolean> => connection.run(over(empty, select)).then(Boolean, () => false)
  return { written, rewriter, given, tree, rewritten, typed, empty, outputs, parts, copies, sqlOf, outputsWith, binds }
}

/** Returns what each step runs, and the applications in DuckDB's plan of it. */
async function statementOf(connection: DuckDBConnection, bound: Bound, copiesParts: boolean) {
  const { written, rewriter, tree, rewritten, empty, outputs, parts, copies, sqlOf, binds } = bound
  const { passed, mayDrop } = rewriter
  const computed = [...parts.members.keys()].filter(at => !copies.every(all => all.some(({ member }) => member === at)))
  const hasMembers = parts.members.length > 0 && copies.some(all => all.length > 0)
  const texts = computed.map(at => parts.members[at]!.json)
  const isCopied = hasMembers ? computed.length === 0 : parts.members.length === 0 && copies.every(all => all.length > 0)
  const value = isCopied ? null : hasMembers ? `concat_ws(${literal(separator)}, ${texts.join(', ')})` : parts.value
  const omits = copiesParts || rewriter.isBare ? [] : (['key', 'headers'] as const).filter(part => parts[part] === null)
  const lacksKey = omits.includes('key') || (!copiesParts && hasNullKey(written))
  const key = lacksKey || rewriter.keeps('key') ? null : parts.key
  const headers = !copiesParts && rewriter.keeps('headers') ? null : parts.headers
  const keyPlace = outputs.findIndex(({ name }) => folded(name) === 'key')
  const elements = passed.positions.size > 0 ? positionsName : elementName
  const others = [key, parts.timestamp, headers, ...(copies.flat().some(copy => 'listDepth' in copy) ? [elements] : [])]
  const selected = [rowName, value, ...(lacksKey ? others.with(0, 'NULL::BLOB') : others)].map(part => part ?? 'NULL')
  const statement = `SELECT ${selected.join(', ')} FROM (${rewritten}) ORDER BY ${rowName}, ${orderName}`
  await outputsOf(connection, over(empty, statement))
  const applications = await applicationsOf(connection, over(empty, statement))
  if (readsTodaysOffset(applications ?? []))
    throw refusal(
      'a time of day AT TIME ZONE, which takes the offset that the zone has today',
      'Convert the timestamp, and cast the result.',
    )
  if (applications?.some(takesElementByName) === true)
    throw refusal('a name as the index of a list', "For a header, write decode(list_filter(headers, lambda h: h.key = 'name')[-1].value).")
  const probes: string[] = []
  for (const select of selectsOf(tree)) {
    const probe = await probeOf(select, select !== tree, sqlOf)
    if (probe !== null && (await binds(probe))) probes.push(probe)
  }
  const isOfOneTable = written.from_table?.type === 'BASE_TABLE' && written.cte_map?.map === undefined
  const onlyCopies = isOfOneTable && !mayDrop && !rewriter.multiplies && [value, ...others].every(part => part === null)
  const compiled: Compiled = {
    statement,
    probe: probes.length === 0 ? null : probes.join(' UNION ALL '),
    ...(hasMembers && { members: parts.members.map(({ field }) => field), computed }),
    ...(onlyCopies && { onlyCopies }),
    ...(rewriter.passesValue && { passesValue: true }),
    columns: outputs.map(({ name, type }) => ({ name, type: type.alias ?? type.toString() })),
    sets: { key: key !== null || lacksKey, timestamp: parts.timestamp !== null, headers: headers !== null || omits.includes('headers') },
    ...(omits.length > 0 && { omits }),
    ...(key !== null && mapsKeys(written, keyPlace) && { mapsKeys: true }),
    multiplies: rewriter.multiplies,
  }
  return { compiled, applications }
}

/** Returns the fields, copies and filters of each source. */
async function shapesOf(bound: Bound, members: UsedMembers): Promise<SourceShape[]> {
  const { rewriter, given, tree, typed, copies, sqlOf, binds } = bound
  const shapes: SourceShape[] = []
  for (const [at, { named, ...shape }] of typed.entries()) {
    const [fields, filters]: [SourceShape['fields'], NonNullable<SourceShape['filters']>[number][]] = [members.narrowed(typed[at]!), []]
    for (const { select, paths } of filtersOf(tree, at, shape)) {
      const rejects = await sqlOf(select)
      if (await binds(rejects)) filters.push({ rejects, paths })
    }
    const wholes = members.wholes.map(path => ({ path, members: rewriter.uses[at]!.shownMembersAt(path) }))
    const isAll = JSON.stringify(named) === JSON.stringify(fields, (name, value: unknown) => (name === 'isPartial' ? undefined : value))
    const used = new Set([...singleScalarsIn(named!), ...(shape.texts ?? []).map(text => text?.path.join('.'))])
    shapes.push({
      ...shape,
      fields,
      anyCase: singleScalarsIn(given[at]!.fields).filter(path => used.has(path)),
      ...(!isAll && { named: named! }),
      ...(copies[at]!.length > 0 && { copies: copies[at]! }),
      ...(wholes.length > 0 && { wholes }),
      ...(filters.length > 0 && { filters }),
    })
  }
  return shapes
}

async function findingsOf(bound: Bound, shapes: readonly SourceShape[], declared: Declarations['declared']) {
  const { written, given, outputs, parts, copies, outputsWith } = bound
  const { uses, passed, mayDrop, filters, passesTruncates } = bound.rewriter
  const used = new Set(shapes.flatMap(({ fields }) => columnsOf(fields).map(({ names }) => folded(names.join('.')))))
  // If a source has times with nanoseconds, a time that the query passes on unchanged becomes a text, which keeps them. So the computed
  // outputs that are still timestamps have only microseconds. A new query must say that it means that.
  const isCut = ({ name, type }: Output): boolean => folded(name) !== 'timestamp' && /\bTIMESTAMP\b/.test(type.toString())
  const isComputed = ({ name }: Output): boolean => !passed.copies.every(all => all.some(copy => outputs[copy.member]!.name === name))
  const isMeant = ({ name }: Output): boolean => cuttingItemsIn(written).has(folded(name)) || /^(CAST|date_trunc|time_bucket)\(/.test(name)
  const hasNanos = uses.some((use, at) => use.hasNanos(shapes[at]!.fields))
  const exact = hasNanos ? await outputsWith(shapes.map((shape, at) => relationWith(shape, null, new Map(), uses[at]!.all))) : outputs
  const cut = exact.filter(one => isCut(one) && isComputed(one) && !isMeant(one)).map(({ name }) => name)
  const withFractions = shapes.map(shape => relationWith({ ...shape, fields: withDoubles(shape.fields) }, null))
  const widened = await outputsWith(withFractions).catch(() => outputs)
  return {
    starred: uses.map(use => use.inStars),
    unlisted: uses.map(use => [...use.unlisted]),
    constructs: constructsIn(written),
    inMicroseconds: hasNanos ? cut : [],
    cutsTimes: !hasNanos && cut.length > 0,
    leaves: leavesIn(
      parts,
      outputs,
      widened,
      given.map(({ fields }, at) => ({ fields, copies: copies[at]! })),
      reachOfParts(
        written,
        given.flatMap(({ fields }) => fields),
      ),
    ),
    outlines: given.map(({ fields }, at) => outlineOf(parts, copies[at]!, fields)),
    declared: [...declared].flatMap(([path, { isSeen }]) => (!isSeen || used.has(folded(path)) ? path : [])),
    mayDrop,
    filters,
    fillsAfter: fillsAfter(written),
    selectsTombstones: selectsTombstones(written),
    hasNullKey: hasNullKey(written),
    passesTruncates,
  }
}

/** Returns the names of the columns that a query casts or truncates. */
function cuttingItemsIn(query: Node): Set<string> {
  const items = nodesOf(query).flatMap(({ select_list: list = [] }) => list)
  return new Set(items.filter(item => item.class === 'CAST' || /^(date_trunc|time_bucket)$/i.test(item.function_name ?? '')).map(nameOf))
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

/**
 * Maps lower-case column names to their original field names, for fields whose names are not valid column names. Names that the query
 * assigns with AS are left out.
 */
function fieldNamesOf(shapes: readonly SourceShape[], query: Node): Map<string, string> {
  const given = aliasesIn(query)
  const columns = shapes.flatMap(({ fields }) => fields).filter(column => !isFurther(column) && !given.has(folded(column.name)))
  return new Map(columns.flatMap(({ name, field }) => (field === undefined ? [] : [[folded(name), field] as const])))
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
    const lacks = /not found in FROM|before it is defined|does not have a column|Could not find key|Referenced table/.test(reason)
    throw new SqlError(
      'invalid',
      reason,
      lacks
        ? 'A field gets its type from the records or the schema of its source. If none has it yet, cast it: amount::DOUBLE.'
        : undefined,
    )
  }
}
