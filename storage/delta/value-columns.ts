/** Reads the typed columns from the schema of a table, and adds, widens or swaps them. */
import { parsedString } from '../values/json/json-syntax.ts'
import { parsedDecimalType } from '../values/decimal-type.ts'
import type { PlainType } from '../values/leaf-column.ts'
import { isRepeatedStep, listStep, mapStep } from '../values/repeats.ts'
import { joinedSqlType, sqlTypeIn, sqlTypeKey } from '../values/sql-types.ts'
import { groupKind, ownedBy, ownerOf, pathName } from '../values/value-fields.ts'
import type { ColumnPath, ValueField } from '../values/value-fields.ts'
import { internalName, namesFor, yieldedParts } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import type { Metadata } from './actions.ts'
import { currentProperty, internalColumnsOf, namesOf, parseSchema, topicFields, withColumns } from './schema.ts'
import type { DeltaField, DeltaType } from './schema.ts'

/** The column with the templates of documents, which belongs to the typed columns. */
const templateField: DeltaField = { name: 'valueTemplate', type: 'string', nullable: true, metadata: {} }
/** Key in a column's metadata for the name of its message field, escaped as in a JSON string. Only set if the column name is ambiguous. */
const ownerKey = 'bayou.field'
const ownNames: ReadonlySet<string> = new Set([...topicFields, templateField].map(({ name }) => name))

const known = new WeakMap<Metadata, readonly ValueField[]>()

/** Columns of the table that fields of messages can have; those of the topic schema are not among them. */
export function valueFieldsOf(metadata: Metadata): readonly ValueField[] {
  return known.getOrInsertComputed(metadata, () => {
    const columns = internalColumnsOf(metadata) ?? []
    const declared = declaredIn(columns)
    return columns
      .filter(({ name }) => !ownNames.has(name) && !isRepeatedStep(name))
      .map(column => valueField(column, declared.has(column)))
  })
}

/** The columns of `valueFieldsOf` that another program added before the first message, or whose type no message can fill. */
export function declaredFieldsOf(metadata: Metadata): readonly ValueField[] {
  const names = new Set(Array.from(declaredIn(internalColumnsOf(metadata) ?? []), ({ name }) => name))
  return valueFieldsOf(metadata).filter(({ name, type }) => names.has(name) || type === 'other')
}

/**
 * Returns the internal name of the column `value` if another program has added it beside `valueBytes`, as one does that appends keys and
 * values. It then has the messages of appended rows, and belongs to no field.
 */
export function addedValueColumnOf(metadata: Metadata): string | undefined {
  const names = namesOf(metadata)
  // A current-state table does not state the fields of its columns.
  if (names === '' || currentProperty in metadata.configuration) return undefined
  const column = parseSchema(metadata.schemaString)?.find(({ name }) => name === 'value')
  return column?.type === 'binary' && statedOwner(column) === null ? internalName(names, 'value') : undefined
}

/** The names of the record's parts that no field can get, because a column must keep them. */
export function takenNamesOf(metadata: Metadata): string[] {
  return [...metadata.partitionColumns, ...(addedValueColumnOf(metadata) === undefined ? [] : ['value'])]
}

/** The names of a table as queries see it: an `addedValueColumnOf` does not take the name of the message. */
export function queriedNamesOf(metadata: Metadata): RecordNames {
  const names = namesOf(metadata)
  return addedValueColumnOf(metadata) === undefined ? names : namesFor(yieldedParts(names).filter(part => part !== 'value'))
}

/** Whether messages of the table were ever flushed as typed columns. */
export function hasTemplateColumn({ schemaString }: Metadata): boolean {
  return (parseSchema(schemaString) ?? []).some(({ name }) => name === templateField.name)
}

/** Cache of the columns that a table is known to have, because most commits come with the same ones. */
const complete = new WeakMap<Metadata, readonly ValueField[]>()

/** Returns the metadata with further columns, or null if it has all of them. A column that exists keeps its type, unless it `widens`. */
export function withValueFields(metadata: Metadata, fields: readonly ValueField[], widens = false): Metadata | null {
  if (complete.get(metadata) === fields) return null
  const before = internalColumnsOf(metadata) ?? []
  const declared = declaredIn(before)
  const after = merged(hasTemplateColumn(metadata) ? before : [...before, templateField], fields, widens, column => declared.has(column))
  if (after !== before) return withColumns(metadata, after)
  complete.set(metadata, fields)
  return null
}

/**
 * Returns the metadata without the columns that contradict `fields`, and without those of `dropped` that `fields` lacks. A leaf that has
 * another type in `fields` gets it, and keeps its place. `withValueFields` adds what is missing.
 */
export function withSwappedFields(metadata: Metadata, fields: readonly ValueField[], dropped: readonly ColumnPath[]): Metadata {
  const gone = new Set(dropped.map(pathName))
  const swappedFields = (columns: readonly DeltaField[], wanted: readonly ValueField[], parent: ColumnPath): DeltaField[] =>
    columns.flatMap(column => {
      if (parent.length === 0 && ownNames.has(column.name)) return [column]
      const path = [...parent, column.name]
      const owner = ownerOf(valueField(column, false))
      const field = wanted.find(({ name }) => name.toLowerCase() === column.name.toLowerCase())
      const hasMoved = owner !== null && wanted.some(other => other !== field && ownerOf(other) === owner)
      const isAnother = field !== undefined && (field.name !== column.name || (statedOwner(column) ?? ownerOf(field)) !== ownerOf(field))
      const type =
        hasMoved || isAnother || (field === undefined && gone.has(pathName(path))) ? null : swappedType(column.type, field?.type, path)
      if (type === null) return []
      return [{ ...column, type: withZone(type, { isLocal: field?.isLocal ?? innermostOf(column.type) === LOCAL }) }]
    })
  const swappedType = (there: DeltaType, wanted: ValueField['type'] | undefined, path: ColumnPath): DeltaType | null => {
    if (typeof wanted === 'string') return wanted === 'other' ? there : wanted
    if (typeof there === 'string') return wanted === undefined ? there : null
    if (wanted !== undefined && groupKind(wanted) !== (there.type === 'array' ? 'list' : there.type)) return null
    if (there.type === 'struct') {
      const inner = swappedFields(there.fields, wanted ?? [], path)
      return inner.length === 0 ? null : { ...there, fields: inner }
    }
    const part = (type: DeltaType, name: string): DeltaType | null => {
      const inner = (wanted?.[0]!.type as readonly ValueField[] | undefined)?.find(field => field.name === name)
      return swappedType(type, inner?.type, [...path, there.type === 'array' ? listStep : mapStep, name])
    }
    const inner = there.type === 'array' ? part(there.elementType, 'element') : part(there.valueType, 'value')
    if (inner === null) return null
    return there.type === 'array'
      ? { ...there, elementType: inner }
      : { ...there, keyType: part(there.keyType, 'key') ?? there.keyType, valueType: inner }
  }
  const columns = swappedFields(internalColumnsOf(metadata) ?? [], fields, [])
  return withColumns(metadata, columns)
}

/** The columns that other programs added before the first message. Bayou's typed columns come after the template column. */
function declaredIn(columns: readonly DeltaField[]): ReadonlySet<DeltaField> {
  const end = columns.findIndex(({ name }) => name === templateField.name)
  return new Set(end < 0 ? columns : columns.slice(0, end))
}

/** Returns `before` itself if it has all fields. `isDeclared`: whether a column, or the struct around it, is in `declaredIn`. */
function merged(
  before: readonly DeltaField[],
  more: readonly ValueField[],
  widens: boolean,
  isDeclared: (column: DeltaField) => boolean,
): readonly DeltaField[] {
  const fields = new Map(before.map(field => [field.name.toLowerCase(), field]))
  let hasGrown = false
  for (const field of more) {
    const { name, type } = field
    const there = fields.get(name.toLowerCase())
    const declared = isDeclared(there ?? newColumn)
    const grown = mergedType(there?.type, type, widens, declared)
    // Another program has dropped a column that no file of ours has.
    if (grown === undefined) continue
    const stored = there === undefined ? withZone(grown, field) : grown
    let column: DeltaField = grown === there?.type ? there : { ...(there ?? { ...newColumn, name }), type: stored }
    const owner = ownerOf(field)
    if (owner !== null && statedOwner(column) === null && ownerOf(valueField(column, declared)) !== owner)
      column = { ...column, metadata: { ...column.metadata, [ownerKey]: JSON.stringify(owner).slice(1, -1) } }
    const sqlType = joinedSqlType(sqlTypeIn(column.metadata), field.sqlType)
    if (sqlType !== sqlTypeIn(column.metadata)) column = { ...column, metadata: { ...column.metadata, [sqlTypeKey]: sqlType } }
    if (column === there) continue
    fields.set(name.toLowerCase(), column)
    hasGrown = true
  }
  return hasGrown ? [...fields.values()] : before
}

const newColumn: DeltaField = { name: '', type: '', nullable: true, metadata: {} }

/**
 * Returns the existing type `there` with the parts of `type` that it lacks: `there` itself if it lacks none, or is of another kind. Returns
 * undefined if there is no existing type and `type` has nothing that can be a column.
 */
function mergedType(there: DeltaType | undefined, type: ValueField['type'], widens: boolean, isDeclared: boolean): DeltaType | undefined {
  if (typeof type === 'string') {
    if (widens && there === 'long' && type === 'double') return type
    return there ?? (type === 'other' ? undefined : type)
  }
  if (typeof there === 'string') return there
  const kind = groupKind(type)
  if (kind === 'struct') {
    if (there !== undefined && there.type !== 'struct') return there
    const before = there?.fields ?? []
    const fields = merged(before, type, widens, () => isDeclared)
    return fields === before ? there : { type: 'struct', fields }
  }
  const part = (name: string, before: DeltaType | undefined): DeltaType | undefined => {
    const inner = (type[0]!.type as readonly ValueField[]).find(field => field.name === name)
    return inner === undefined ? before : mergedType(before, inner.type, widens, isDeclared)
  }
  if (kind === 'list') {
    if (there !== undefined && there.type !== 'array') return there
    const elementType = part('element', there?.elementType)
    if (elementType === undefined || elementType === there?.elementType) return there
    return { type: 'array', elementType, containsNull: there?.containsNull ?? true }
  }
  if (there !== undefined && there.type !== 'map') return there
  const [keyType, valueType] = [there?.keyType ?? part('key', undefined), part('value', there?.valueType)]
  if (keyType === undefined || valueType === undefined || valueType === there?.valueType) return there
  return { type: 'map', keyType, valueType, valueContainsNull: there?.valueContainsNull ?? true }
}

const LOCAL = 'timestamp_ntz'

/** The type inside all lists and maps. Other programs may have written anything as a type. */
function innermostOf(type: DeltaType | undefined): DeltaType | undefined {
  if (typeof type !== 'object') return type
  return type?.type === 'array' ? innermostOf(type.elementType) : type?.type === 'map' ? innermostOf(type.valueType) : type
}

function withInnermost(type: DeltaType, inner: string): DeltaType {
  if (typeof type === 'string' || type.type === 'struct') return inner
  return type.type === 'array'
    ? { ...type, elementType: withInnermost(type.elementType, inner) }
    : { ...type, valueType: withInnermost(type.valueType, inner) }
}

function withZone(type: DeltaType, { isLocal }: Pick<ValueField, 'isLocal'>): DeltaType {
  return isLocal === true && innermostOf(type) === 'timestamp' ? withInnermost(type, LOCAL) : type
}

const localTimes = new WeakMap<Metadata, readonly string[]>()

/** Returns the `pathName` of each leaf of the type `timestamp_ntz`, including those that other programs added. */
export function localTimesOf(metadata: Metadata): readonly string[] {
  const pathsIn = (type: DeltaType | undefined, path: ColumnPath): string[] => {
    if (typeof type !== 'object') return type === LOCAL ? [pathName(path)] : []
    if (type?.type === 'array') return pathsIn(type.elementType, [...path, listStep, 'element'])
    if (type?.type === 'map')
      return [...pathsIn(type.keyType, [...path, mapStep, 'key']), ...pathsIn(type.valueType, [...path, mapStep, 'value'])]
    return Array.isArray(type?.fields) ? type.fields.flatMap(field => pathsIn(field?.type, [...path, field?.name])) : []
  }
  const columns = (): readonly DeltaField[] => (metadata.schemaString.includes(LOCAL) && internalColumnsOf(metadata)) || []
  return localTimes.getOrInsertComputed(metadata, () => pathsIn({ type: 'struct', fields: columns() }, []))
}

/** How a file that is rewritten for a table stores its columns. */
export function storedFormOf(metadata: Metadata): { readonly names: RecordNames; readonly localTimes: readonly string[] } {
  return { names: namesOf(metadata), localTimes: localTimesOf(metadata) }
}

function valueField(column: DeltaField, isDeclared: boolean): ValueField {
  const sqlType = sqlTypeIn(column.metadata)
  const isLocal = innermostOf(column.type) === LOCAL
  const type = valueType(isLocal ? withInnermost(column.type, 'timestamp') : column.type, isDeclared)
  const field: ValueField = { name: column.name, type, ...(sqlType && { sqlType }), ...(isLocal && { isLocal }) }
  const owner = statedOwner(column)
  return owner !== null ? ownedBy(owner, field) : isDeclared ? { ...field, isDeclared } : field
}

function valueType(type: DeltaType, isDeclared: boolean): ValueField['type'] {
  if (typeof type === 'string') return isPlainType(type) ? type : (parsedDecimalType(type) ?? 'other')
  if (type.type === 'struct') return type.fields.filter(({ name }) => !isRepeatedStep(name)).map(inner => valueField(inner, isDeclared))
  if (!isNullable(type)) return 'other'
  const inner = valueType(type.type === 'array' ? type.elementType : type.valueType, isDeclared)
  if (!hasLeaf(inner)) return 'other'
  if (type.type === 'array') return [{ name: listStep, type: [{ name: 'element', type: inner }] }]
  const key = typeof type.keyType === 'string' ? valueType(type.keyType, false) : 'other'
  return key === 'other'
    ? key
    : [
        {
          name: mapStep,
          type: [
            { name: 'key', type: key },
            { name: 'value', type: inner },
          ],
        },
      ]
}

/** Whether all parts of a type may be null, as in our files. Other programs may have written anything as a type. */
function isNullable(type: DeltaType | null | undefined): boolean {
  if (typeof type !== 'object' || type === null) return typeof type === 'string'
  if (type.type === 'array') return type.containsNull && isNullable(type.elementType)
  if (type.type === 'map') return type.valueContainsNull && isNullable(type.valueType)
  const fields: readonly (Partial<DeltaField> | null)[] | null = Array.isArray(type.fields) ? type.fields : null
  return fields?.every(field => typeof field?.name === 'string' && field.nullable === true && isNullable(field.type)) === true
}

function hasLeaf(type: ValueField['type']): boolean {
  return typeof type === 'string' ? type !== 'other' : type.some(field => hasLeaf(field.type))
}

/** The field that the metadata of a column names, or null. */
export function statedOwner({ metadata }: Partial<DeltaField>): string | null {
  const stated = metadata?.[ownerKey]
  if (typeof stated !== 'string') return null
  const quoted = Buffer.from(`"${stated}"`)
  return parsedString(quoted, 0, quoted.length)
}

function isPlainType(type: string): type is PlainType {
  return plainTypes.has(type)
}

const plainTypes: ReadonlySet<string> = new Set([
  'boolean',
  'integer',
  'long',
  'float',
  'double',
  'string',
  'binary',
  'timestamp',
  'date',
] satisfies PlainType[])
