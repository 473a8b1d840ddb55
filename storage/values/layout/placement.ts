/**
 * Finds the columns for a layout (the names and types of an Avro or Protobuf schema), and adds those that the table lacks. A record or
 * union becomes a struct if the column limit leaves a leaf for each of its fields. Otherwise, or if it is empty or contains itself, it
 * becomes one BINARY leaf.
 */
import { nodesBelow, sizeOf } from '../field-node.ts'
import type { FieldNode, Shape } from '../field-node.ts'
import type { LeafType } from '../leaf-column.ts'
import { pathLengthMax } from '../schema-growth.ts'
import type { ValueSchema } from '../schema-growth.ts'
import { joinedType } from '../wider-types.ts'
import type { ColumnField, ColumnLayout, ColumnType, GroupType } from './column-layout.ts'
import { filledIn, innermostOf, isGroup, mergedIn, nullBranchOf, resolved, rootGroupOf, withoutNull } from './layout.ts'
import type { EnumType, Group, Layout, LayoutField, LayoutType, Merged, RecordType } from './layout.ts'
import { leafTypeOf } from './leaf-types.ts'
import type { LeafKind } from './leaf-types.ts'

export interface Placement extends ColumnLayout {
  /** Whether the columns have all that is needed to print a value. */
  readonly isComplete: boolean
}

/** `zeroOf` returns the bytes, in hex, that stand for NULL in a BINARY part. */
export function place(layout: Layout, schema: ValueSchema, parent: FieldNode, zeroOf: (type: LayoutType) => string): Placement {
  return new Placer(layout, schema, zeroOf).placeRoot(parent)
}

/** The only member of a struct of which the query of a derived topic asks only whether it is there. Stored plans have this name. */
export const noMemberName = '__bayou_none'

const timeField = 'time'
/** Maximum number of fields below the top level. A type can be used many times, so a small schema can expand to very many. */
const fieldsMax = 20_000
/** Maximum name length for the fields of a struct. It leaves space for a suffix. */
const nameLengthMax = 240

class Placer {
  readonly #layout: Layout
  readonly #schema: ValueSchema
  readonly #zeroOf: (type: LayoutType) => string
  readonly #enums = new Map<EnumType, number>()
  readonly #members = new Map<Group, readonly LayoutField[]>()
  readonly #leaves = new Map<Group, number>()
  /** The records and unions that enclose the current field. */
  readonly #open = new Set<Group>()
  readonly #empty: ReadonlySet<unknown>
  readonly #matched: ReadonlySet<unknown>
  readonly #local: ReadonlySet<string>
  /** Leaves that later fields of the open groups need. */
  #reserved = 0
  #fields = 0
  #isComplete = true

  constructor(layout: Layout, schema: ValueSchema, zeroOf: (type: LayoutType) => string) {
    this.#layout = layout
    this.#schema = schema
    this.#zeroOf = zeroOf
    this.#local = new Set(layout.local)
    this.#empty = new Set(layout.empty?.map(index => layout.types[index]))
    this.#matched = new Set(layout.matched?.map(index => layout.types[index]))
  }

  placeRoot(parent: FieldNode): Placement {
    const group = rootGroupOf(this.#layout)
    const merged = mergedIn(group)
    const root = merged === undefined ? this.#group(group, parent) : this.#merged(group, merged, parent)
    return { root, enums: [...this.#enums.keys()], isComplete: this.#isComplete }
  }

  #group(group: Group, node: FieldNode): GroupType {
    const members = this.#membersOf(group)
    const needs = new Map(members.map(member => [member, this.#need(node, member)]))
    for (const need of needs.values()) this.#reserved += need
    this.#open.add(group)
    const columns = new Map<LayoutField, ColumnField>()
    const index = this.#local.size === 0 ? -1 : this.#layout.types.indexOf(group as RecordType)
    for (const field of this.#byPriority(members)) {
      const [name, type, ...wire] = field
      this.#reserved -= needs.get(field)!
      const [column, placed] = this.#field(node, name, type) ?? [name, ['none', { type }]]
      if (placed[0] !== 'none' && group[0] === 'record')
        this.#noteSqlType(node.children.get(column.toLowerCase())!, type, `${index} ${name}`)
      if (placed[0] === 'none') this.#isComplete = false
      this.#schema.hasCutSchema ||= placed[0] === 'none'
      columns.set(field, [column, placed, ...wire])
    }
    const filled = filledIn(group, this.#layout).flatMap(([name, type, value]) => {
      const placed = this.#field(node, name, type)
      return placed === null ? [] : [[...placed, value] as const]
    })
    this.#open.delete(group)
    const fields = (group[0] === 'union' ? group[1] : members).map((field): ColumnField => columns.get(field) ?? [field[0], 'null'])
    return filled.length === 0 ? [group[0], fields] : ['record', fields, { filled }]
  }

  /** Only a schema as it was registered knows which times are local, so one that is resolved against another says nothing. */
  #noteSqlType(column: FieldNode, type: LayoutType, key: string): void {
    if (this.#layout.filled !== undefined) return
    const inner = innermostOf(type, this.#layout)
    if (inner === 'google-struct' || inner === 'google-value' || inner === 'google-list') this.#schema.noteSqlType(column, 'JSON')
    const leaves = inner[0] === 'record' ? [] : [column, ...nodesBelow(column)].filter(node => node.type === 'timestamp')
    for (const leaf of leaves) {
      const isOwn = leaf.column === column || (inner[0] === 'union' && leaf.column.parent === column.innermost)
      if (isOwn) this.#schema.noteSqlType(leaf, this.#local.has(key) ? 'TIMESTAMP' : 'plain')
    }
  }

  /** Places all branches of a union in the same column. */
  #merged([, branches]: Group, { main, unresolved }: Merged, node: FieldNode): GroupType {
    const fits = (type: LayoutType): boolean => {
      const inner = resolved(type, this.#layout)
      return isGroup(inner) ? node.type === 'struct' : joinedType(node.type as LeafType, leafTypeOf(inner as LeafKind)) === node.type
    }
    this.#isComplete = false
    const fields = branches.map(([name, type], at): ColumnField => {
      if (type === 'null') return [name, type]
      const hasColumn = at === main || (!unresolved.includes(at) && fits(type))
      const none: ColumnType = ['none', { type }]
      // A record without columns still makes the struct present.
      if (!hasColumn && node.type === 'struct' && node.byField.has(noMemberName)) return [name, ['record', [[name, none]]]]
      return [name, (hasColumn ? this.#type(type, node) : null) ?? none]
    })
    return ['merged', fields]
  }

  /**
   * Returns the fields in the order in which they get columns: that of the schema. But if leaves are scarce, the `before` of a change event
   * comes last, since most queries read `after`.
   */
  #byPriority(members: readonly LayoutField[]): readonly LayoutField[] {
    const before = members.find(([name]) => name === 'before')
    if (before === undefined || !members.some(([name]) => name === 'after')) return members
    const isScarce = this.#leavesOf(['record', members], 0) > this.#schema.leavesLeft
    return isScarce ? [...members.filter(member => member !== before), before] : members
  }

  /** Counts the leaves that a type needs if all its records and unions become structs. */
  #leavesOf(reference: LayoutType, depth: number): number {
    const around = sizeOf(this.#shape(reference, 'binary')).leaves
    const inner = innermostOf(reference, this.#layout)
    if (inner === 'timestamp') return around + 1
    if (!isGroup(inner) || depth >= pathLengthMax) return around
    if (!this.#leaves.has(inner)) {
      // A record inside itself is one leaf.
      this.#leaves.set(inner, 1)
      const sum = this.#membersOf(inner).reduce((leaves, [, type]) => leaves + this.#leavesOf(type, depth + 1), 0)
      this.#leaves.set(inner, Math.max(1, sum))
    }
    return around - 1 + this.#leaves.get(inner)!
  }

  /** Returns null if the field gets no leaf. */
  #field(parent: FieldNode, name: string, given: LayoutType): readonly [string, ColumnType] | null {
    const type = parent.byField.get(name)?.hasShape('long') === true ? withLongAsMain(given) : given
    if (type === 'timestamp') return this.#timestamp(parent, name)
    const shape = this.#shape(type, 'struct')
    const inner = innermostOf(type, this.#layout)
    const mayBeStruct = isGroup(inner) && !this.#staysBinary(parent, name, type, inner)
    const isStruct = mayBeStruct && this.#isStruct(parent, name, type, inner)
    if (mayBeStruct && !isStruct) this.#schema.hasCutSchema = true
    const wanted = isStruct ? shape : this.#leafShape(parent, name, type)
    // A timestamp's struct needs two leaves: the time and its nanoseconds.
    const isTight = inner === 'timestamp' && sizeOf(shape).leaves >= this.#schema.leavesLeft
    if (isTight && !this.#schema.hasColumn(parent, name, shape)) return null
    const node = this.#schema.column(parent, name, wanted)
    const placed = typeof node === 'string' ? null : this.#type(type, node)
    return placed === null ? null : [(node as FieldNode).name, placed]
  }

  /** The shape of a column that is no struct. A query keeps its BIGINT for a field that has become unsigned; too large a value is a miss. */
  #leafShape(parent: FieldNode, name: string, type: LayoutType): Shape {
    const inner = innermostOf(type, this.#layout)
    const isUnsigned = this.#layout.queried === 'newer' && (inner === 'uint64' || inner === 'fixed64')
    const signed = isUnsigned ? this.#shape(type, 'binary', 'long') : null
    return signed !== null && parent.byField.get(name)?.hasShape(signed) === true ? signed : this.#shape(type, 'binary')
  }

  #timestamp(parent: FieldNode, name: string): readonly [string, readonly ['timestamp', string]] | null {
    const time = this.#schema.column(parent, name, 'timestamp')
    if (typeof time === 'string') return null
    // The space becomes `_` in the column name. No field of a schema has a space, so this name cannot collide with one.
    const nanos = this.#schema.column(parent, `${name} nanos`, 'long')
    return typeof nanos === 'string' ? null : [time.name, ['timestamp', nanos.name]]
  }

  /** Places an `epoch-nanos` field. The nanoseconds below a microsecond get no column inside a list or map, or if leaves are scarce. */
  #nanos(time: FieldNode): ColumnType {
    const { type, byField } = time.parent!
    const hasRoom = type === 'struct' && (byField.has(`${time.owner}:nanos`) || this.#schema.leavesLeft > this.#reserved)
    const beside = hasRoom ? this.#schema.beside(time, 'nanos', 'long') : 'limit'
    return typeof beside === 'string' ? 'epoch-nanos' : ['timestamp', beside.name]
  }

  #type(reference: LayoutType, node: FieldNode): ColumnType | null {
    const type = resolved(reference, this.#layout)
    const around = (inner: ColumnType | null, wrap: (inner: ColumnType) => ColumnType): ColumnType | null => inner && wrap(inner)
    const branch = nullBranchOf(type)
    if (branch >= 0) return around(this.#type((type as Group)[1][1 - branch]![1], node), inner => ['nullable', branch, inner])
    const merged = mergedIn(type)
    if (merged !== undefined) {
      const group = this.#merged(type as Group, merged, node)
      return group[1][merged.main]![1][0] === 'none' ? null : group
    }
    if (type === 'null' || (isGroup(type) && node.type !== 'struct')) return ['raw', this.#zeroOf(type), { type: reference }]
    if (type === 'timestamp') {
      const placed = this.#timestamp(node, timeField)
      return placed && [...placed[1], placed[0]]
    }
    if (type === 'epoch-nanos') return this.#nanos(node)
    if (typeof type === 'string') return type
    switch (type[0]) {
      case 'record':
      case 'union': {
        if ((this.#fields += type[1].length) > fieldsMax) return null
        const group = this.#group(type, node)
        const hasFilled = group.length > 2
        return hasFilled || group[1].some(([, field]) => field !== 'null' && field[0] !== 'none') ? group : null
      }
      case 'array':
        return around(this.#type(type[1], node.element), element => ['array', element])
      case 'map':
        return around(this.#type(type[2], node.value), value => ['map', type[1] as ColumnType, value])
      case 'enum':
        if (!this.#enums.has(type)) this.#enums.set(type, this.#enums.size)
        return ['enum', this.#enums.get(type)!]
      case 'fixed':
      case 'decimal':
        return type
      default:
        return type satisfies never
    }
  }

  /** Whether a group is BINARY for a reason other than a limit. */
  #staysBinary(parent: FieldNode, name: string, type: LayoutType, group: Group): boolean {
    if (this.#fieldsOf(group).length === 0 || this.#open.has(group)) return true
    // A query keeps the BINARY column of a record. So does a table for one that was empty, because the newer schema has chosen its columns.
    const isFixed = this.#matched.has(group) || this.#empty.has(group) || this.#open.values().some(open => this.#empty.has(open))
    const has = (form: 'struct' | 'binary'): boolean => this.#schema.hasColumn(parent, name, this.#shape(type, form))
    return isFixed && !has('struct') && has('binary')
  }

  #isStruct(parent: FieldNode, name: string, type: LayoutType, group: Group): boolean {
    const shape = this.#shape(type, 'struct')
    const members = this.#fieldsOf(group)
    if (this.#schema.hasColumn(parent, name, shape)) return true
    const { leaves, steps } = sizeOf(shape)
    const stepsLeft = pathLengthMax - (parent.path.length + 1 + steps)
    let leavesLeft = this.#schema.leavesLeft - this.#reserved - (leaves - 1)
    if (this.#fields + group[1].length > fieldsMax) return false
    return members.every(member => {
      const isNamed = member[0].length <= nameLengthMax
      return isNamed && sizeOf(this.#shape(member[1], 'binary')).steps <= stepsLeft && (leavesLeft -= this.#need(null, member)) >= 0
    })
  }

  /** The fewest leaves that a field adds. */
  #need(parent: FieldNode | null, [name, type]: LayoutField): number {
    const shapes: Shape[] = type === 'timestamp' ? [type] : [this.#shape(type, 'binary'), this.#shape(type, 'struct')]
    if (parent !== null && shapes.some(shape => this.#schema.hasColumn(parent, name, shape))) return 0
    return sizeOf(shapes[0]!).leaves + (innermostOf(type, this.#layout) === 'timestamp' ? 1 : 0)
  }

  /** Returns the shape of a type's column. `group` is the shape to use for a record or union in it, and `scalar` for a scalar. */
  #shape(reference: LayoutType, group: 'struct' | 'binary', scalar?: LeafType): Shape {
    const type = withoutNull(reference, this.#layout)
    if (isGroup(type)) return group
    if (type === 'timestamp') return 'struct'
    if (typeof type === 'string') return scalar ?? leafTypeOf(type)
    if (type[0] === 'array') return { element: this.#shape(type[1], group, scalar) }
    if (type[0] === 'map') return { key: this.#shape(type[1], group) as LeafType, value: this.#shape(type[2], group, scalar) }
    return leafTypeOf(type)
  }

  /** The members of a group, or if it has none, its filled fields. */
  #fieldsOf(group: Group): readonly LayoutField[] {
    const members = this.#membersOf(group)
    return members.length > 0 ? members : filledIn(group, this.#layout).map(([name, type]) => [name, type])
  }

  /** The fields or branches whose type is not `null`; only these take bytes in a value. */
  #membersOf(group: Group): readonly LayoutField[] {
    const members = this.#members.get(group) ?? group[1].filter(([, type]) => type !== 'null')
    this.#members.set(group, members)
    return members
  }
}

/** A query reads a record again with a BIGINT if its DOUBLE cannot hold a long. The other branches of the merged union then have no column. */
function withLongAsMain(type: LayoutType): LayoutType {
  if (typeof type !== 'object' || type[0] !== 'union' || type[2] === undefined) return type
  const [, branches, { main }] = type
  const long = branches.findIndex(([, branch]) => branch === 'long')
  if (long < 0 || (branches[main]?.[1] !== 'double' && branches[main]?.[1] !== 'float')) return type
  return ['union', branches, { main: long, unresolved: [...branches.keys()].filter(at => at !== long && branches[at]![1] !== 'null') }]
}
