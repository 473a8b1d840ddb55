/**
 * Finds the columns that a table should have with the newest schemas, and the marks that its files should have. A *mark* is a note on a
 * data file in the Delta log that says how its rows were typed, such as with which schema. A *layout* is what an Avro or Protobuf schema
 * says about the fields of a value.
 */
import { nodesBelow } from '../field-node.ts'
import type { FieldNode } from '../field-node.ts'
import type { Layout } from '../layout/layout.ts'
import type { LeafType } from '../leaf-column.ts'
import { ValueSchema, declaredColumnsMax } from '../schema-growth.ts'
import { keyParent } from '../schema/schema-readers.ts'
import type { FileSchemas } from '../schema/schema-readers.ts'
import { columnName, pathName, withTypes, withoutColumns } from '../value-fields.ts'
import type { ColumnPath, ValueField } from '../value-fields.ts'
import { widestOf } from '../wider-types.ts'
import { withWinningTypes } from './winning-types.ts'
import { jsonMark, parsedSchemaKey, parsedWish, partsOf, subjectKey } from './marks.ts'
import type { RecordPart } from './marks.ts'
import { addColumns, readingOf, withDeclaredTypes } from './readings.ts'
import type { Reading } from './readings.ts'
import type { CandidateType } from './candidate-types.ts'

export interface ColumnPlanOptions {
  readonly columns: readonly ValueField[]
  readonly columnsMax: number
  /** The marks of all files. */
  readonly marks: readonly string[]
  /** The schemas that the marks name. */
  readonly schemas: FileSchemas
  /** The winning types of JSON fields. Each takes over the name of its column, unless a registered schema defines that column. */
  readonly winners?: readonly CandidateType[]
}

export interface ColumnPlan {
  /** The value that a mark with each of these keys should have. */
  readonly expected: Readonly<Record<string, string>>
  /** `options.columns` with their new types, and without those of `dropped`. Encoding adds what is missing. */
  readonly columns: readonly ValueField[]
  readonly dropped: readonly ColumnPath[]
  /** The columns that are dropped or get another type. If there are any, all files have to be replaced at once. */
  readonly changed: readonly ColumnPath[]
}

interface Known extends Reading {
  readonly part: RecordPart
  readonly writer: Layout
}

export function planColumns(options: ColumnPlanOptions): ColumnPlan {
  const { columns, marks, schemas } = options
  const expected: Record<string, string> = {}
  const known: Known[] = []
  for (const key of new Set(marks.map(mark => partsOf(mark)[0]))) {
    if (key === subjectKey && schemas.latestId !== undefined) expected[key] = 'known'
    const named = parsedSchemaKey(key)
    const found = named === null ? undefined : schemas.byRef.get(named.ref)
    if (named === null || found === undefined || found === 'registry' || found === 'unknown-schema') continue
    if (named.part === null) expected[key] = 'known'
    if (named.part === null || typeof found === 'string') continue
    const layout = withDeclaredTypes(found)
    if (named.message !== undefined && layout.types[named.message]?.[0] !== 'record') continue
    const writer = { ...layout, root: named.message ?? layout.root }
    const reading = readingOf(named.part, named.ref, writer, schemas.newest)
    expected[key] = reading.hash
    known.push({ ...reading, part: named.part, writer })
  }

  const schema = new Placed(options)
  schema.add(known, 'reader')
  const displaced = schema.displaced()
  schema.add(known, 'layout')
  const types = new Map<string, LeafType>()
  const wishes = [
    ...marks.flatMap(mark => parsedWish(mark) ?? []),
    ...schema.nodes.flatMap(({ path, wish: type }) => (type === null ? [] : { path, type })),
  ]
  for (const { path, type } of wishes) {
    const node = schema.find(path)
    if (node === undefined || node.leaf < 0) continue
    const wider = widestOf(types.get(pathName(path)) ?? (node.type as LeafType), type)
    if (wider !== node.type) types.set(pathName(path), wider)
  }
  const widened = schema.nodes.filter(({ path }) => types.has(pathName(path)))
  // Only the rows themselves show which columns JSON fills, so with JSON no column counts as unused.
  const vacated = marks.includes(jsonMark) ? [] : schema.vacated(known, options)
  const winners = (options.winners ?? []).filter(({ path }) => schema.find(path)?.isStated === false && !schema.find(path)!.isDeclared)
  const passed = winners.map(({ path }) => schema.find(path)!)
  const siblings = [...widened.map(({ column }) => column), ...displaced, ...passed].flatMap(siblingsOf)
  const nanos = passed.flatMap(({ parent, owner }) => parent!.byField.get(`${owner}:nanos`) ?? [])
  const leaving = new Set([...displaced, ...vacated, ...siblings, ...nanos].filter(({ isNew }) => !isNew))
  const numbered = schema.nodes.filter(node => isNumberedFor(node, leaving))
  const dropped = Array.from(new Set([...leaving, ...numbered]), ({ path }) => path)
  return {
    expected,
    columns: withWinningTypes(withTypes(withoutColumns(columns, dropped), types), winners),
    dropped,
    changed: [...new Set([...widened, ...passed].map(({ path }) => path)), ...dropped],
  }
}

/** The columns of a table, into which layouts are placed. The columns that a layout uses become `isStated`. */
class Placed {
  readonly #schema: ValueSchema
  readonly #keys: () => FieldNode | null

  constructor({ columns, columnsMax }: ColumnPlanOptions) {
    // Allow extra columns: one that is about to be dropped must not keep its replacement from being noticed.
    this.#schema = new ValueSchema(columns, [], { columnsMax, declaredMax: 2 * declaredColumnsMax, widens: true })
    this.#keys = keyParent(this.#schema)
  }

  /** The columns that the table already has. */
  get nodes(): FieldNode[] {
    return [...nodesBelow(this.#schema.root)].filter(({ isNew }) => !isNew)
  }

  add(known: readonly Known[], which: 'reader' | 'layout' | 'writer'): void {
    for (const one of known) {
      const parent = one.part === 'key' ? this.#keys() : this.#schema.root
      if (parent !== null) addColumns(one[which], this.#schema, parent)
    }
  }

  find(path: ColumnPath): FieldNode | undefined {
    const node = path.reduce<FieldNode | undefined>((parent, name) => parent?.children.get(name.toLowerCase()), this.#schema.root)
    return node?.isNew === false ? node : undefined
  }

  /**
   * Returns the columns that have the name of a field, although the layouts added so far store that field in a sibling column, and no wider
   * type joins the two.
   */
  displaced(): FieldNode[] {
    const hasWish = (node: FieldNode): boolean => [node, ...nodesBelow(node)].some(({ wish }) => wish !== null)
    return this.nodes.filter(
      node => !node.isStated && !node.isDeclared && !hasWish(node) && siblingsOf(node).some(({ isStated }) => isStated),
    )
  }

  /**
   * Returns the columns that the layouts added so far do not use, among the sibling columns and those that the writers' own schemas would
   * use.
   */
  vacated(known: readonly Known[], options: ColumnPlanOptions): FieldNode[] {
    const own = new Placed(options)
    own.add(known, 'writer')
    const { nodes } = this
    const siblings = new Set(nodes.flatMap(siblingsOf))
    const isWaiting = (node: FieldNode): boolean => node.isDeclared || [node, ...nodesBelow(node)].some(({ wish }) => wish !== null)
    return nodes.filter(node => !node.isStated && !isWaiting(node) && (siblings.has(node) || own.find(node.path)?.isStated === true))
  }
}

/** Whether a column has a number in its name only because a column in `leaving` had the plain name. */
function isNumberedFor({ parent, owner, isRenamed }: FieldNode, leaving: ReadonlySet<FieldNode>): boolean {
  const holder = isRenamed ? parent!.children.get(columnName(owner!, parent!.parent === null).toLowerCase()) : undefined
  return holder !== undefined && leaving.has(holder)
}

/** Returns the *siblings* of a column: the columns `<name>_<type>` of the same field (`ValueSchema.column`). */
function siblingsOf({ parent, owner }: FieldNode): FieldNode[] {
  if (owner === null || owner === '') return []
  const isSibling = ({ owner: other, isRenamed }: FieldNode): boolean =>
    isRenamed && other?.startsWith(`${owner}:`) === true && other !== `${owner}:nanos`
  return [...parent!.children.values()].filter(isSibling)
}
