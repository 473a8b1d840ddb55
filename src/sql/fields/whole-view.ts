/** The view of a topic for one statement. Each field has its value, or raises an error in that row (ADR 23). */
import { typingProgress } from '../../../storage/delta/typing-progress.ts'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { messageColumn } from '../calls.ts'
import type { Calls, Reads, ViewShape } from '../calls.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { columnsIn, isKeyStruct, isOwnName, withDescendants } from './columns.ts'
import type { Column } from './columns.ts'
import { commonTypeOf, fieldsAmong, idOf, isMain, isNumeric, nameInMessages } from './field-tree.ts'
import type { Field } from './field-tree.ts'
import type { Gap, RowGap, Seen } from './gaps.ts'
import type { LackingFiles } from './lacking-files.ts'
import { MessageFields } from './message-fields.ts'
import type { ValueGap } from './message-fields.ts'
import { firstValueWords, hasFirstValues, withLastValues } from './repeated-fields.ts'
import { mayBeOutdated, mayHaveSchemaGaps, schemaGapsOf } from './schema-gaps.ts'
import type { SchemaGaps } from './schema-gaps.ts'
import type { Statement } from './statement.ts'
import { hasOffsets, rowAlias, schemaKeysIn } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'
import { shapeOf, valuesOf } from './whole-fields.ts'
import type { FieldRules, FieldSource, ReadMembers, Reading } from './whole-fields.ts'

const HAS_FIELDS = identifier('bayou has fields')

type Planned = Parameters<Calls['plan']>[0]['views'][number]

/** What a view asks about the uses of its fields. */
export interface UsingStatement extends Statement {
  /** Returns the gap of a value that is not of its field's type. */
  misfitOf(view: WholeView, field: Field): Gap
  /** Whether the statement does nothing with some fields but show them. */
  onlyShows(view: WholeView, fields: readonly Field[]): Promise<boolean>
}

export class WholeView {
  readonly topic: TopicView
  readonly messages: MessageFields
  /** By the ids of fields. */
  readonly readings = new Map<string, Reading>()
  /** Further gaps of the record's columns, by their names. The empty name has those of whole rows. */
  readonly recordGaps = new Map<string, RowGap[]>()
  /** What the last plan reads. */
  reads: Reads | null = null
  /** Whether `value` must be the message although the rows come from a current-state table. */
  joinsMessages = false
  readonly warnings: string[] = []
  readonly #statement: UsingStatement
  readonly #rules: FieldRules
  /** The keys of the columns whose spellings are different fields, because a message has several of them. */
  readonly #apart = new Set<string>()
  #rows: string
  readonly #hasFirstValues: boolean
  #isOnlyShown = false
  #schemaGaps: SchemaGaps['gaps'] = []

  constructor(topic: TopicView, lacking: LackingFiles, statement: UsingStatement, keepsFirstValues: boolean) {
    this.topic = topic
    this.messages = new MessageFields(topic, lacking, statement)
    this.#statement = statement
    this.#rows = topic.rows
    this.#hasFirstValues = !keepsFirstValues && hasFirstValues(topic)
    this.#rules = {
      names: statement.names,
      split: twins => this.#split(twins),
      mayBeUnion: twins => this.mayBeUnion(twins),
      readingOf: field => this.#readingOf(field),
    }
  }

  get fields(): Field[] {
    return fieldsAmong(this.messages.columns, this.#rules)
  }

  /** The fields of messages at any depth. */
  get messageFields(): Field[] {
    return this.#withMembers(this.fields.filter(({ parts }) => this.messages.isOfMessages(parts[0]!.field)))
  }

  /** The fields that the last plan reads whole. */
  get readFields(): Field[] {
    const among = (fields: readonly Field[], read: ReadMembers): Field[] =>
      fields.flatMap(field => {
        const members = read!.get(field.name)
        return members === undefined ? [] : members === null ? field : among(fieldsAmong(field.parts[0]!.children, this.#rules), members)
      })
    return among(this.fields, treeOf(this.reads?.paths ?? []))
  }

  /** The same with their members at any depth. */
  get usedFields(): Field[] {
    return this.#withMembers(this.readFields)
  }

  #withMembers(fields: readonly Field[]): Field[] {
    return fields.flatMap(field => [field, ...field.parts.flatMap(({ children }) => this.#withMembers(fieldsAmong(children, this.#rules)))])
  }

  /** Returns the columns with other types for some fields, by their ids. All others have their own type, whatever their reading is. */
  shapeWith(types: ReadonlyMap<string, DeltaType>, more: readonly DeltaField[]): ViewShape {
    return {
      name: this.topic.name,
      columns: this.#shown(shapeOf(this.fields, { ...this.#rules, readingOf: () => undefined }, types), more),
    }
  }

  /** `more` are columns that the view may turn out to have. */
  #shown(columns: readonly DeltaField[], more: readonly DeltaField[]): DeltaField[] {
    const own = this.topic.shown.shown(columns, this.#statement.written)
    return [...own, ...more.filter(({ name }) => !own.some(column => folded(column.name) === folded(name)))]
  }

  /** Turns `select` or `plainSelect` into the SELECT that the statement reads. */
  definitionOf(select: string): string {
    return this.topic.shown.around(select, shapeOf(this.fields, this.#rules), this.#statement.written)
  }

  /** The name by which the statement knows a field. */
  writtenNameOf({ id, name }: Field): string {
    const all = id.includes('\0') ? [name] : this.topic.shown.allOf(name)
    return all.find(one => this.#statement.written.has(folded(one))) ?? all[0]!
  }

  planned(more: readonly DeltaField[] = []): Planned {
    const { name, mounted, isOfTable } = this.topic
    const follows = !isOfTable ? 'nothing' : hasFirstValues(this.topic) || mayBeOutdated(this.topic) ? 'records' : 'fields'
    return { name, columns: this.#shown(shapeOf(this.fields, this.#rules), more), table: mounted, follows }
  }

  /** The struct of a former union is no value of its own, but has one. */
  mayBeUnion(columns: readonly Column[]): boolean {
    const { values, table } = this.topic
    if (values?.format === 'json' || columns.every(({ children }) => children.length === 0)) return false
    return values?.format !== 'auto' ? !this.messages.storesBytes : schemaKeysIn(table.files).length > 0
  }

  #split(twins: readonly Column[]): (readonly Column[])[] {
    const isNamed = twins.some(twin => isMain(twin) && this.#statement.names.has(folded(twin.name)))
    if (this.mayBeUnion(twins) && !isNamed) return twins.map(twin => [twin])
    return this.#apart.has(twins[0]!.key) ? [...Map.groupBy(twins, ({ fields }) => fields.at(-1)).values()] : [twins]
  }

  #readingOf(field: Field): Reading | undefined {
    const isFiltered = field.parts.length > 1 && this.reads?.compared.includes(field.id) === true && isNumeric(commonTypeOf(field))
    return this.readings.get(field.id) ?? (isFiltered ? 'filtered' : undefined)
  }

  /** Finds the gaps of the columns that the last plan reads. Returns those that no single row has. */
  async prepare(): Promise<Gap[]> {
    const { topic } = this
    const statement = this.#statement
    if (this.reads === null) return []
    const used = this.usedFields.flatMap(({ parts }) => parts)
    const flaws = topic.flaws?.filter(({ affects }) => affects === undefined || used.some(({ names }) => names.some(affects))) ?? []
    const gaps: Gap[] = flaws.flatMap(({ texts, mayPass }) => texts.map(text => ({ text: text.replace(/\.$/, ''), mayPass })))
    const all = columnsIn(topic.columns, topic.roots[0] ?? [], field => !this.messages.isOfMessages(field)).filter(({ field }) =>
      this.messages.isOfMessages(field),
    )
    const stored = all.flatMap(withDescendants)
    const readIds = new Set(this.readFields.flatMap(({ parts }) => parts.map(idOf)))
    const read = stored.filter(column => readIds.has(idOf(column)))
    if (read.length === 0 || topic.table.files.length === 0) return gaps
    if (this.#hasFirstValues) {
      const rows = await withLastValues(statement.job, topic, statement.services)
      if (rows === null)
        gaps.push({ text: `Rows that an older release wrote to ${topic.topic} may have ${firstValueWords}, where consumers take the last` })
      this.#rows = rows ?? this.#rows
    }
    const { gaps: ofSchemas, warnings } = await schemaGapsOf(statement, topic, read, stored)
    this.#schemaGaps = ofSchemas
    this.warnings.push(...warnings)
    if (this.messages.lacking.isMarkedMalformed)
      this.warnings.push(`Some messages of ${topic.topic} are no JSON objects, and have no fields.`)
    return gaps
  }

  /** Returns the SELECT of the view for the last plan. With `watched`, it is that of one field in which a value is searched for. */
  select(watched?: Pick<FieldSource, 'watched'> & { readonly field: Field }): string {
    const statement = this.#statement
    const { gaps } = statement
    const { messages, place } = this
    const shared = watched ? [] : messages.gapsOfAllFields
    const source: FieldSource = {
      ...this.#rules,
      ...watched,
      ...(watched && { readingOf: field => (field.parts.length > 1 || field.id === watched.field.id ? 'any' : undefined) }),
      valueOf: column =>
        messages.valueOf(column, () =>
          gaps.raise({ text: `Rows of ${this.topic.topic} have ${column.names.join('.')} only in value` }, place),
        ),
      guarded: (field, value) => {
        const own = watched ? value : gaps.around(value, this.#gapsOf(field), place)
        return shared.length === 0 || isOwnName(field.id) ? own : `CASE WHEN ${HAS_FIELDS} THEN ${own} END`
      },
      misfit: (field, value) => gaps.raise(statement.misfitOf(this, field), { ...place, value: `to_json(${value})::VARCHAR` }),
      ofOneSpelling: (field, value, when) => gaps.around(value, [{ ...this.#spellingGap(field), when }], place),
    }
    const { fields } = this
    const values = valuesOf(fields, treeOf(watched ? [[watched.field.id.split('\0')[0]!]] : (this.reads?.paths ?? [])), source)
    const items = shapeOf(fields, source).map(({ name, type }, at) => `${values[at] ?? `NULL::${typeText(type)}`} AS ${identifier(name)}`)
    const isKept = gaps.around(
      'true',
      watched ? [] : [...this.#unlessShown(messages.gapsOfRow, false), ...(this.recordGaps.get('') ?? [])],
      place,
    )
    const rows = `${messages.addTo(this.#withMessages())} AS ${rowAlias}`
    const from =
      shared.length === 0 ? rows : `(SELECT *, ${gaps.around('true', shared, place)} AS ${HAS_FIELDS} FROM ${rows}) AS ${rowAlias}`
    return `SELECT ${items.join(', ')} FROM ${from}${isKept === 'true' ? '' : ` WHERE ${isKept}`}`
  }

  /**
   * Returns a SELECT that needs no plan: a column that may have a gap raises an error in each row. Returns null if the statement names
   * such a column.
   */
  plainSelect(): string | null {
    const { topic, messages } = this
    const { names } = this.#statement
    const mayLackAny =
      messages.lacking.ofAnyField !== null ||
      messages.lacking.withMalformed !== null ||
      messages.mayLackEmpties ||
      mayHaveSchemaGaps(topic, messages.columns) ||
      this.#hasFirstValues
    if (topic.records === null || messages.showsAllFields || messages.columns.length > topic.columns.length || messages.needsMessages)
      return null
    const { fields } = this
    const isPlain = (field: Field): boolean =>
      !messages.isOfMessages(field.parts[0]!.field) ||
      (!mayLackAny &&
        !isKeyStruct(field.parts[0]!.field) &&
        this.#withMembers([field]).every(({ name, parts }) => parts.length === 1 && parts[0]!.name === name))
    if (fields.some(field => names.has(folded(field.name)) && !isPlain(field))) return null
    const items = shapeOf(fields, this.#rules).map(({ name, type }, at) =>
      isPlain(fields[at]!) ? identifier(name) : `error('the column may have a gap')::${typeText(type)} AS ${identifier(name)}`,
    )
    return `SELECT ${items.join(', ')} FROM ${topic.rows}`
  }

  /** SQL for the record of a row. */
  get place(): Seen {
    if (!hasOffsets(this.topic)) return {}
    return { topic: literal(this.topic.topic), partition: `${rowAlias}."partition"`, offset: `${rowAlias}."offset"` }
  }

  /** Whether the rows lack their messages, because they come from a current-state table. The topic has them, unless they are gone. */
  get lacksMessages(): boolean {
    return this.topic.hasMessagesInTopic === true && hasOffsets(this.topic)
  }

  #withMessages(): string {
    if (!this.lacksMessages || !(this.joinsMessages || this.messages.needsMessages)) return this.#rows
    const messages = `(SELECT "partition", "offset", ${messageColumn} FROM ${this.topic.mounted}) USING ("partition", "offset")`
    return `(SELECT c.* REPLACE (coalesce(c."value", ${messageColumn}) AS "value") FROM ${this.#rows} c LEFT JOIN ${messages})`
  }

  #gapsOf(field: Field): RowGap[] {
    const { topic, messages } = this
    const { names } = this.#statement
    const [first] = field.parts as [Column]
    const top = messages.columns.find(({ name }) => name === first.names[0])!
    const isGone = {
      text: `Records of current.${topic.topic} have left the topic, so their value is unknown`,
      when: `"value" IS NULL`,
      advice: 'Name the columns instead.',
    }
    const ofGone = this.lacksMessages && (top.name === 'value' ? names.has('value') : messages.isParsed(first)) ? [isGone] : []
    if (!messages.isOfMessages(top.field)) return [...(this.recordGaps.get(top.name) ?? []), ...ofGone]
    if (isKeyStruct(top.field)) return names.has(folded(top.name)) ? this.#keyGaps(top) : []
    const ids = new Set(field.parts.flatMap(withDescendants).map(idOf))
    const ofSchemas = this.#schemaGaps.filter(([column]) => ids.has(idOf(column))).map(([, gap]) => gap)
    return [...this.#unlessShown(messages.gapsOf(field), this.#isNamed(field)), ...ofGone, ...ofSchemas]
  }

  /** Whether the statement has the name of the field, or that of a top-level column with its values. */
  #isNamed({ name, parts }: Field): boolean {
    return [name, ...parts.map(({ names }) => names[0]!)].some(one => this.#statement.names.has(folded(one)))
  }

  /** A star that has `value` lacks nothing. */
  #unlessShown(gaps: readonly ValueGap[], isNamed: boolean): RowGap[] {
    return gaps.flatMap(gap => {
      if (gap.isInValue !== true || isNamed) return gap
      const close = async (): Promise<boolean> => {
        const unnamed = this.readFields.filter(
          field => !this.#isNamed(field) && (field.id === 'value' || !field.parts[0]!.key.startsWith('\0')),
        )
        this.#isOnlyShown =
          this.topic.hasRecords && this.readFields.some(({ id }) => id === 'value') && (await this.#statement.onlyShows(this, unnamed))
        if (this.#isOnlyShown) this.warnings.push(`${gap.text}, which only value shows.`)
        return this.#isOnlyShown
      }
      return this.#isOnlyShown ? [] : { ...gap, close }
    })
  }

  /** With `auto` and no pending backfill, a key without the struct has no fields. */
  #keyGaps({ name }: Column): RowGap[] {
    const { topic, values, table } = this.topic
    if (values?.keyFormat === 'auto' && typingProgress(table.state!, values)?.stale.length === 0) return []
    const text = `${name} of ${topic} is NULL for a key that is older than the format of keys, or does not have it`
    return [
      {
        text,
        when: `"key" IS NOT NULL AND ${identifier(name)} IS NULL`,
        advice: 'With bayou.key.format=auto, older keys get their fields.',
      },
    ]
  }

  /** DuckDB ignores case, so a statement that spells the other field would get this one. */
  #spellingGap(field: Field): Gap {
    const statement = this.#statement
    const main = field.parts.find(isMain) ?? field.parts[0]!
    const other = field.parts.find(
      ({ fields }) =>
        fields.at(-1) !== main.fields.at(-1) &&
        folded(fields.at(-1)!) === folded(field.name) &&
        statement.inspection.names.includes(fields.at(-1)!),
    )
    const text = `A message of ${this.topic.topic} has ${nameInMessages(field)} in two spellings, which are one name in SQL`
    if (other === undefined) return { text, close: async () => this.#apart.add(main.key).size > 0 }
    const spelled = other.fields.at(-1)!
    const rename = (written: string): string =>
      written.replace(new RegExp(`("?)${RegExp.escape(spelled)}\\1$`), () => identifier(other.name))
    const advice = `The field ${identifier(spelled)} is in ${identifier(other.name)}.`
    return {
      text,
      advice,
      suggest: () =>
        statement.suggest({ label: `Use the field ${identifier(spelled)}`, name: spelled, apply: rename, helps: async () => true }),
    }
  }
}

function treeOf(paths: readonly (readonly string[])[]): ReadMembers {
  if (paths.some(path => path.length === 0)) return null
  return new Map(
    Array.from(
      Map.groupBy(paths, ([name]) => name!),
      ([name, some]) => [name, treeOf(some.map(path => path.slice(1)))],
    ),
  )
}
