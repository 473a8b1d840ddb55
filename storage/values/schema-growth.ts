/**
 * How the typed columns of a topic grow with the fields of its messages. A column of the table keeps its type here. One that only the
 * current file has may still change: then the file is encoded again with the new type. With `widens`, a column of the table notes the type
 * that it would need, and the table is backfilled later (`maintenance/backfill/`).
 *
 * JSON asks with `inferred`, and takes the type that a column has. A format with a schema asks with `column`, from the top down:
 *
 *     const items = schema.column(schema.root, 'items', { element: 'struct' })
 *     const id = schema.column(items.element, 'id', 'long')
 *     const leaf = columns.leaf('long', id.path)
 */
import { partNamed, storedName } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import { CandidateTypes } from './auto/candidate-types.ts'
import { growingMaps, hasIdKeys, isKey, largestStructs } from './crowded-objects.ts'
import { FieldNode, nodesBelow, shapeName, sizeOf } from './field-node.ts'
import type { Shape } from './field-node.ts'
import { isMoney } from './json-forms/quoted-values.ts'
import type { LeafType } from './leaf-column.ts'
import { MissedFields } from './missed-fields.ts'
import type { MissReason } from './missed-fields.ts'
import { foldedName, isFreeName } from './readable-names.ts'
import { isRepeatedStep, listStep, mapStep } from './repeats.ts'
import { joinedSqlType } from './sql-types.ts'
import type { FieldSqlType, SqlType } from './sql-types.ts'
import { columnName, groupKind, keyColumn, keyOwner, ownedBy, ownerOf, pathName, schemaColumn, schemaOwner } from './value-fields.ts'
import type { ColumnPath, ValueField } from './value-fields.ts'
import { inferredType, joinedType, widestOf } from './wider-types.ts'

export { fitsInto, joinedFields, pathName, withDoubles } from './value-fields.ts'
export type { ColumnPath, ValueField } from './value-fields.ts'

export interface GrowthLimits {
  /** Maximum number of leaves. Fields beyond it have no column of their own. */
  readonly columnsMax: number
  /** The same for fields that a schema declares. Default: `declaredColumnsMax` with `widens`, otherwise `columnsMax`. */
  readonly declaredMax?: number
  /** If set, no columns are added, and new columns do not change their type. */
  readonly isFixed?: boolean
  /** Objects whose keys get no further columns, by `pathName`. */
  readonly maps?: readonly string[]
  /** Whether a field keeps one column while its type widens. */
  readonly widens?: boolean
  /** Set if release 0.10.0 or an earlier one has typed the table, for which numbers in quotes and local times were texts. */
  readonly hasOldRules?: boolean
  /** With `widens`: whether JSON gets columns of money, codes make a column text, and names that differ in case share a column. */
  readonly hasNewRules?: boolean
  /** See `RecordFormats`. */
  readonly mayRollBack?: boolean
  /** See `RecordFormats`. */
  readonly addsNoAmounts?: boolean
  /** The names of the table, once it has chosen them. */
  readonly names?: RecordNames | undefined
  /** For a derived topic: the SQL types of its query, which count whatever the values look like. */
  readonly sqlTypes?: readonly FieldSqlType[]
  /** Whether the missed values of a field are counted by its name, however many other fields have some. */
  readonly isWatched?: (field: string) => boolean
}

/**
 * Maximum number of leaves for declared fields with the format `auto`. Change events of a table with 2,000 columns have each column twice.
 */
export const declaredColumnsMax = 4096
/** Maximum number of new structs in a file, for each column that the limit allows. */
const structsPerColumn = 8
/** Maximum number of steps in a path: one for a struct, two for a list or map. Readers parse the schema of a table by recursion. */
export const pathLengthMax = 32
/** Names beyond this length get no column. */
const nameLengthMax = 255
/** Maximum number of names without a column that are remembered per object. */
const refusedMax = 2000

export class ValueSchema {
  readonly root = new FieldNode(null, '', 'struct', false, -1)
  /** Leaves in the order in which they were found. */
  readonly leaves: FieldNode[] = []
  readonly missed: MissedFields
  /** Whether a limit has left a field of a registered schema without a column. `missed` does not count its values. */
  hasCutSchema = false
  /** The objects of JSON with a field for which no column was left. */
  readonly gaps = new Set<FieldNode>()
  /** The fields of JSON without a column of their own that lack no value: empty objects and arrays, and those that use a `namesake`. */
  readonly empties: { readonly parent: FieldNode; readonly field: string }[] = []
  /** The dotted names of the fields with strays: values that went to a sibling column (`json-forms/strays.ts`). */
  readonly moved = new Set<string>()
  readonly candidates = new CandidateTypes()
  /** Whether a field keeps one column while its type widens. */
  readonly widens: boolean
  readonly mayRollBack: boolean
  /** The top-level fields that are named like a part of the record, and have been null or empty. */
  readonly blankParts = new Set<string>()
  readonly hasNewRules: boolean
  readonly addsAmounts: boolean
  /** Set once it is certain that a new struct will become text, so that the file is encoded again. */
  losesStructs = false
  #isCrowded = false
  /** The objects that have found no column left since `isCrowded` was last read. */
  readonly #full = new Set<FieldNode>()
  #columnsMax: number
  readonly #declaredMax: number
  readonly #isFixed: boolean
  readonly #maps = new Set<FieldNode>()
  readonly #sqlTypes: readonly FieldSqlType[]
  readonly #names: RecordNames
  #newStructs = 0
  /** Table columns that go to another field in the next encoding attempt, because that field has exactly the column's name. */
  readonly #nextOwners = new Map<FieldNode, string>()
  #isSettled = false
  readonly #newMaps = new Set<FieldNode>()
  #hasLateColumns = false

  /** `table`: columns that the table has. `added`: those that an earlier attempt to encode the same file has found. */
  constructor(table: readonly ValueField[], added: readonly ValueField[], limits: GrowthLimits) {
    const { columnsMax, isFixed = false, maps = [], widens = false, declaredMax = widens ? declaredColumnsMax : 0, isWatched } = limits
    this.missed = new MissedFields(isWatched)
    this.widens = widens
    this.hasNewRules = widens && limits.hasNewRules === true
    this.addsAmounts = limits.addsNoAmounts !== true
    this.mayRollBack = limits.mayRollBack === true
    this.#columnsMax = columnsMax
    this.#declaredMax = Math.max(columnsMax, declaredMax)
    this.#isFixed = isFixed
    this.#sqlTypes = limits.sqlTypes ?? []
    this.#names = limits.names ?? ''
    this.#load(this.root, table, false)
    if (!widens || limits.hasOldRules === true) for (const leaf of this.leaves) leaf.widensForTexts = false
    this.#load(this.root, added, true)
    if (maps.length > 0)
      for (const node of [this.root, ...nodesBelow(this.root)]) if (maps.includes(pathName(node.path))) this.#maps.add(node)
  }

  /**
   * Whether the file has to be encoded again with `fields` and `maps`. Use this getter, `fields` and `maps` only after the file's last
   * document.
   */
  get needsOtherTypes(): boolean {
    this.#settle()
    return (
      this.#newMaps.size > 0 ||
      this.#hasLateColumns ||
      this.#nextOwners.size > 0 ||
      nodesBelow(this.root).some(({ wanted }) => wanted !== null)
    )
  }

  /** The `pathName` of each object that is used as a map, and whose keys get no further columns. */
  get maps(): string[] {
    this.#settle()
    return Array.from(this.#maps, ({ path }) => pathName(path))
  }

  /** The paths of those `maps` that have ids as keys. */
  get idMaps(): ColumnPath[] {
    this.#settle()
    return [...this.#maps].filter(hasIdKeys).map(({ path }) => path)
  }

  isMap(object: FieldNode): boolean {
    return this.#maps.has(object)
  }

  /** All columns, or only what the table lacks, with the types that they should have. */
  fields(newOnly = false): ValueField[] {
    this.#settle()
    return this.#fieldsOf(this.root, newOnly)
  }

  /** Returns the column of a field, or why it has none; null if it needs none yet. The caller keeps paths within `pathLengthMax`. */
  inferred(parent: FieldNode, field: string, type: Shape | null): FieldNode | MissReason | null {
    if (field === '' || field === schemaOwner || field.length > nameLengthMax) return type === null ? null : 'name'
    const known = parent.byField.get(field)
    if (known !== undefined) return known
    const usual = columnName(field, parent === this.root)
    if (parent === this.root && type === null && partNamed(field) !== undefined) this.blankParts.add(field)
    // If the table keeps the name `key` for that field, it stores the column `value_key` under it.
    const isKept = parent === this.root && partNamed(field) === undefined && partNamed(storedName(this.#names, usual)) !== undefined
    let name = usual
    // A field whose name is not free, as it differs from another only by case, gets a number.
    for (let n = 2; (isKept && name === usual) || !isFreeName(parent, name, type); name = `${usual}_${n++}`) {
      const there = parent.children.get(name.toLowerCase())
      if (there === undefined) continue
      if (there.owner === null && (there.isDeclared || there.name === name)) return this.#own(there, field, true)
      if (there.isTaken && !there.isNew && there.name === field && !this.#isFixed) this.#nextOwners.set(there, field)
    }
    if (type === null) return null
    if (parent !== this.root && this.#maps.has(parent)) return 'map'
    return this.#withinLimit(parent, field, name, type)
  }

  /** Whether the query of a derived topic has chosen the type of the field with this dotted name. */
  hasSqlType(name: string): boolean {
    return this.#sqlTypes.some(([path]) => path.join('.') === name)
  }

  /** Returns the leaf of another field whose name differs only in case, if `field` has no column of its own. */
  namesake(parent: FieldNode, field: string): FieldNode | null {
    if (!this.hasNewRules || parent.byField.has(field)) return null
    const there = parent.children.get(columnName(field, parent === this.root).toLowerCase())
    return there?.owner?.toLowerCase() === field.toLowerCase() && there.leaf >= 0 && !there.isStated && !there.isDeclared ? there : null
  }

  /** Returns the column `<name>_<shapeName>` for values of JSON that the column `main` cannot hold, and adds it if it is missing. */
  sibling(main: FieldNode, shape: Shape): FieldNode | 'name' | 'map' | 'limit' {
    const parent = main.parent!
    const [owner, usual] = [`${main.owner}:${shapeName(shape)}`, `${main.name}_${shapeName(shape)}`]
    const known = parent.byField.get(owner)
    if (known !== undefined) return known.isRenamed && known.hasShape(shape) ? known : 'name'
    if (parent !== this.root && this.#maps.has(parent)) return 'map'
    return this.#withinLimit(parent, owner, freeName(parent, usual, shape), shape)
  }

  #withinLimit(parent: FieldNode, field: string, name: string, type: Shape): FieldNode | 'limit' {
    // Empty objects have no leaves, so the limit of columns does not count them.
    if (this.#isFixed || (sizeOf(type).steps > 0 && this.#newStructs >= this.#columnsMax * structsPerColumn)) return 'limit'
    if (this.leaves.length + sizeOf(type).leaves <= Math.max(this.leaves.length, this.#columnsMax))
      return this.#own(this.#addShape(parent, name, type), field, true)
    if (parent.refused.size < refusedMax) parent.refused.add(field)
    // A search for each refusal would take quadratic time.
    if ((parent.refused.size & (parent.refused.size - 1)) !== 0) return 'limit'
    this.losesStructs ||= this.#newStructs > 0 && largestStructs(this.root).length > 0
    this.#full.add(parent)
    return 'limit'
  }

  /** Whether a map has used up the columns, so that the file is encoded again. Use it between documents: half an object looks like a map. */
  get isCrowded(): boolean {
    if (this.#full.size === 0) return this.#isCrowded
    this.#isCrowded ||= this.#growingMaps.some(node => this.#full.has(node))
    this.#full.clear()
    return this.#isCrowded
  }

  get #growingMaps(): FieldNode[] {
    return growingMaps(this.root, this.leaves.length, this.#columnsMax).filter(node => !this.#maps.has(node))
  }

  /** Runs `infer` with the column limit for declared fields instead of the usual one. */
  asDeclared(infer: () => void): void {
    const usual = this.#columnsMax
    this.#columnsMax = this.#declaredMax
    try {
      infer()
    } finally {
      this.#columnsMax = usual
    }
  }

  /** Leaves that can still be added for declared fields. */
  get leavesLeft(): number {
    return this.#isFixed ? 0 : Math.max(0, this.#declaredMax - this.leaves.length)
  }

  /**
   * Returns the column with this shape for a field of the struct `parent`, and adds it if it is missing. If the field has a column of
   * another shape, the name is `<name>_<shapeName>`, so a template has to state the names of its columns. The caller must add at least one
   * field to each struct; a leaf is left for that. Returns `limit` if there would be too many leaves, or the path would be too deep.
   */
  column(parent: FieldNode, field: string, shape: Shape): FieldNode | 'name' | 'limit' {
    if (field === '' || field.length > nameLengthMax) return 'name'
    const usual = columnName(field, parent === this.root)
    const first = parent.byField.get(field) ?? this.#unowned(parent, usual)
    if (first === undefined || first.hasShape(shape)) return this.#stated(parent, field, usual, shape)
    const [leaf, wider] = this.#widened(first, shape) ?? []
    if (leaf !== undefined && wider === leaf.type) return this.#state(first, field)
    const widest = leaf === undefined ? this.#widestSibling(parent, field, shape) : undefined
    if (widest !== undefined) return this.#state(widest, widest.owner!)
    const type = shapeName(shape)
    const sibling = this.#stated(parent, `${field}:${type}`, `${usual}_${type}`, shape)
    if (leaf !== undefined && this.#want(leaf, wider!) && sibling instanceof FieldNode) sibling.main = leaf
    return sibling
  }

  /** Whether `column` would return a column that exists. */
  hasColumn({ byField }: FieldNode, field: string, shape: Shape): boolean {
    const first = byField.get(field)
    const [leaf, wider] = (first && this.#widened(first, shape)) ?? []
    if (leaf !== undefined && wider === leaf.type) return true
    return [first, byField.get(`${field}:${shapeName(shape)}`)].some(node => node?.hasShape(shape) === true)
  }

  /** The type of the leaf with this path, if there is one. */
  typeAt(path: ColumnPath): LeafType | undefined {
    const node = path.reduce<FieldNode | undefined>((parent, name) => parent?.children.get(name.toLowerCase()), this.root)
    return node !== undefined && node.leaf >= 0 ? (node.type as LeafType) : undefined
  }

  /** Returns the path with the main column of each field in place of a new column beside it. */
  mainPathOf(path: ColumnPath): ColumnPath {
    let node: FieldNode | undefined = this.root
    return path.map(name => {
      node = node?.children.get(name.toLowerCase())
      const field = node?.isNew === true ? node.owner?.replace(/:\w+$/, '') : undefined
      return (field === undefined ? undefined : node?.parent?.byField.get(field)?.name) ?? name
    })
  }

  /** Returns the struct that says which schema a row has. */
  schemaStruct(): FieldNode | 'name' | 'limit' {
    return this.#stated(this.root, schemaOwner, schemaColumn, 'struct')
  }

  /** Returns the column `<name>_<part>` for a part of the values of a field that its column cannot hold. */
  beside(main: FieldNode, part: string, type: LeafType): FieldNode | 'name' | 'limit' {
    const node = this.#stated(main.parent!, `${main.owner}:${part}`, `${main.name}_${part}`, type)
    if (node instanceof FieldNode) node.main = main
    return node
  }

  /** Records the SQL type of some values of a node. A column whose values are all `plain` states no type. */
  noteSqlType({ column }: FieldNode, type: SqlType): void {
    if (type === 'plain') column.hasPlainValues = true
    else column.sqlType = joinedSqlType(column.sqlType, type)
    if (column.hasPlainValues && column.sqlType !== undefined) column.sqlType = 'plain'
  }

  /** Requests another encoding attempt, because earlier rows of the file have values for a column that was added after them. */
  encodeAgain(): void {
    this.#hasLateColumns = !this.#isFixed
  }

  /** Returns the struct for the fields of keys, or `name` if a field of the values already has that column name. */
  keyStruct(): FieldNode | 'name' | 'limit' {
    const there = this.root.children.get(keyColumn.toLowerCase())
    if (there !== undefined && (there.name !== keyColumn || there.type !== 'struct' || (there.owner ?? keyOwner) !== keyOwner))
      return 'name'
    return this.#stated(this.root, keyOwner, keyColumn, 'struct')
  }

  /** Records that a value does not fit a column. If the column is new, it gets another type in the next encoding attempt. */
  widen(node: FieldNode, type: LeafType): void {
    const before = node.wanted ?? node.type
    if (this.widens) {
      const wider = this.widerType(node, type)
      if (wider !== null) this.#want(node, wider)
      return
    }
    if (!node.isNew && !this.#isFixed && before === 'long' && type === 'double') node.hasFraction = true
    if (this.#isFixed || !node.isNew || node.isStated || before === 'string' || before === 'other' || type === before) return
    node.wanted = (before === 'long' && type === 'double') || (before === 'double' && type === 'long') ? 'double' : 'string'
  }

  /** With `widens`: the type that a column gets for a value of JSON which it cannot hold. Null if the column stays as it is. */
  widerType(node: FieldNode, value: LeafType): LeafType | null {
    const isFixed = node.leaf < 0 || node.isDeclared || (node.isStated && /^(date|time)/.test(node.type))
    return isFixed ? null : inferredType(node.type as LeafType, value, isMoney(node))
  }

  /**
   * Returns the leaf in which a column differs from a shape, and the type that holds the values of both. Null if widening cannot join them.
   */
  #widened(node: FieldNode, shape: Shape): readonly [FieldNode, LeafType] | null {
    const [leaf, type] = (this.widens ? node.leafFor(shape) : null) ?? []
    const wider = leaf === undefined ? null : joinedType(leaf.type as LeafType, type!)
    return wider === null ? null : [leaf!, wider]
  }

  /** The widest of the columns `<name>_<type>` of a field that take the values of a shape. */
  #widestSibling(parent: FieldNode, field: string, shape: Shape): FieldNode | undefined {
    let widest: readonly [column: FieldNode, type: LeafType] | undefined
    for (const [owner, node] of parent.byField) {
      const isSibling = node.isRenamed && owner.startsWith(`${field}:`) && owner !== `${field}:nanos`
      const [leaf, wider] = (isSibling ? this.#widened(node, shape) : null) ?? []
      if (leaf === undefined || wider !== leaf.type) continue
      if (widest === undefined || joinedType(widest[1], wider) === wider) widest = [node, wider]
    }
    return widest?.[0]
  }

  /** Asks for a wider type of a leaf. Returns false if another program has chosen its type. */
  #want(leaf: FieldNode, type: LeafType): boolean {
    if (leaf.isDeclared) return false
    const part = leaf.isNew && !this.#isFixed ? 'wanted' : 'wish'
    const before = leaf[part] as LeafType | null
    leaf[part] = before === null ? type : widestOf(before, type)
    return true
  }

  #unowned(parent: FieldNode, name: string): FieldNode | undefined {
    const there = parent.children.get(name.toLowerCase())
    return there?.owner === null && (there.isDeclared || there.name === name) ? there : undefined
  }

  #stated(parent: FieldNode, owner: string, usual: string, shape: Shape): FieldNode | 'name' | 'limit' {
    let node = parent.byField.get(owner) ?? this.#unowned(parent, usual)
    if (node?.hasShape(shape) !== true) {
      if (parent.byField.has(owner)) return 'name'
      const { leaves, steps } = sizeOf(shape)
      if (leaves > this.leavesLeft || parent.path.length + 1 + steps > pathLengthMax) return 'limit'
      node = this.#addShape(parent, freeName(parent, usual, shape), shape)
    }
    return this.#state(node, owner)
  }

  #state(node: FieldNode, owner: string): FieldNode {
    if (node.owner === null) this.#own(node, owner, true)
    for (let inner = node; ; inner = inner.type === 'list' ? inner.element : inner.value) {
      inner.isStated = true
      if (inner.type !== 'list' && inner.type !== 'map') return node
    }
  }

  #addShape(parent: FieldNode, name: string, shape: Shape): FieldNode {
    if (typeof shape === 'string') return this.#add(parent, name, shape, true)
    const isList = 'element' in shape
    const node = this.#add(parent, name, isList ? 'list' : 'map', true)
    const step = this.#add(node, isList ? listStep : mapStep, 'repeated', true)
    if (!isList) this.#addShape(step, 'key', shape.key)
    this.#addShape(step, isList ? 'element' : 'value', isList ? shape.element : shape.value)
    return node
  }

  /**
   * Frees columns if they are scarce. Objects used as maps become JSON text, or stop growing if the table already has them. If there are no
   * such objects, the largest new structs become JSON text.
   */
  #settle(): void {
    if (this.#isSettled) return
    this.#isSettled = true
    for (const [path, type] of this.#sqlTypes) {
      const node = path.reduce<FieldNode | undefined>((parent, name) => parent?.innermost.byField.get(name), this.root)
      if (node !== undefined && (type !== 'plain' || node.tableSqlType !== undefined)) node.sqlType = joinedSqlType(node.tableSqlType, type)
    }
    if (this.#isFixed) return
    const maps = this.#growingMaps
    for (const node of maps.length > 0 ? maps : largestStructs(this.root)) {
      if (node.isNew) {
        node.wanted = 'string'
        node.column.sqlType = 'JSON'
      } else {
        this.#maps.add(node)
        this.#newMaps.add(node)
      }
    }
  }

  #fieldsOf(parent: FieldNode, newOnly: boolean): ValueField[] {
    const fields: ValueField[] = []
    const nextOwners = new Set([...parent.children.values()].flatMap(node => this.#nextOwners.get(node) ?? []))
    for (const node of parent.children.values()) {
      const { name, isNew, isTaken, sqlType } = node
      const owner = this.#nextOwners.get(node) ?? node.owner
      if (isNew && nextOwners.has(owner!)) continue
      if (isNew && this.#newMaps.has(parent) && isKey(parent, owner!) && !(parent === this.root && this.candidates.isCommon(node))) continue
      if (isNew && node.main?.wanted != null) continue
      const wanted = node.wanted ?? node.type
      const type = isGroup(wanted) ? this.#fieldsOf(node, newOnly) : wanted
      const hasChildren = typeof type !== 'string' && type.length > (isNew && name === mapStep ? 1 : 0)
      // Parquet has no structs without fields. An empty object stays in the template.
      if (isNew ? isGroup(wanted) && !hasChildren : newOnly && !isTaken && !hasChildren && sqlType === node.tableSqlType) continue
      const field = { name, type, ...(sqlType && { sqlType }) }
      fields.push(owner === null ? { ...field, ...(node.isDeclared && { isDeclared: true }) } : ownedBy(owner, field))
    }
    return fields
  }

  #load(parent: FieldNode, fields: readonly ValueField[], isNew: boolean): void {
    for (const field of fields) {
      const { name, type } = field
      const kind = kindOf(field)
      const owner = ownerOf(field)
      const known = parent.children.get(name.toLowerCase())
      const isFree = owner !== null && !parent.byField.has(owner)
      // Since the earlier attempt, the table may have got a column for this field, or given the name to another field.
      if (isNew && (known === undefined ? !isFree : known.owner !== null && known.owner !== owner)) continue
      const node = known ?? this.#add(parent, name, kind, isNew)
      node.isDeclared ||= field.isDeclared === true
      node.sqlType = joinedSqlType(node.sqlType, field.sqlType)
      if (!isNew) node.tableSqlType = node.sqlType
      if (isFree && node.owner === null) this.#own(node, owner, isNew)
      if (typeof type !== 'string' && node.type === kind) this.#load(node, type, isNew)
    }
  }

  #own(node: FieldNode, field: string, isTaken: boolean): FieldNode {
    const parent = node.parent!
    node.owner = field
    node.isTaken = isTaken
    node.isRenamed = node.name.toLowerCase() !== columnName(field, parent === this.root).toLowerCase()
    parent.byField.set(field, node)
    return node
  }

  #add(parent: FieldNode, name: string, type: FieldNode['type'], isNew: boolean): FieldNode {
    const isLeaf = !isGroup(type) && type !== 'other'
    const node = new FieldNode(parent, name, type, isNew, isLeaf ? this.leaves.length : -1)
    if (isLeaf) this.leaves.push(node)
    parent.children.set(name.toLowerCase(), node)
    parent.foldedNames.add(foldedName(name))
    if (isNew && type === 'struct') this.#newStructs++
    return node
  }
}

function freeName(parent: FieldNode, usual: string, shape: Shape): string {
  let name = usual
  for (let n = 2; !isFreeName(parent, name, shape); n++) name = `${usual}_${n}`
  return name
}

function isGroup(type: FieldNode['type']): type is 'struct' | 'list' | 'map' | 'repeated' {
  return type === 'struct' || type === 'list' || type === 'map' || type === 'repeated'
}

function kindOf({ name, type }: ValueField): FieldNode['type'] {
  if (typeof type === 'string') return type
  if (isRepeatedStep(name)) return 'repeated'
  return groupKind(type)
}
