/**
 * The values that the messages of a view have beyond its columns: in rows that are stored as bytes, on a topic of bytes, and in fields that
 * were always null or empty. They are read when a statement needs them. Until then, each such row has a gap.
 */
import type { Metadata } from '../../../storage/delta/actions.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { anyScaleType } from '../../../storage/values/declared/declared-types.ts'
import { fieldName, schemaColumn } from '../../../storage/values/value-fields.ts'
import { fileColumn, messageColumn, pickedMembers, rowColumn } from '../calls.ts'
import type { Scope } from '../calls.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { typedField } from '../sql-types.ts'
import { columnsIn, isMissedBy, isOwnName, keyOfFields, leavesOf, messageColumns, startsWith, valueAt, withDescendants } from './columns.ts'
import type { Column, ColumnPlace } from './columns.ts'
import {
  decodedFieldsOf,
  decodedSchema,
  hasDecoded,
  isDecoded,
  isStillBytes,
  missTexts,
  pathOf,
  placesOf,
  unreadTexts,
} from './decoded-fields.ts'
import type { DecodedFields, Decoding } from './decoded-fields.ts'
import { layersOf, nameInMessages } from './field-tree.ts'
import type { Field } from './field-tree.ts'
import { fieldNamed, joinedColumns, joinedValue } from './further-columns.ts'
import type { FurtherColumns } from './further-columns.ts'
import type { RowGap } from './gaps.ts'
import { fieldsWithout, hasValueIn, isJsonColumn, messageOf, tableWithout } from './json-columns.ts'
import type { LackingFiles } from './lacking-files.ts'
import { parsedFieldsIn } from './parsed-fields.ts'
import type { ParsedFields } from './parsed-fields.ts'
import type { Statement } from './statement.ts'
import { bytesColumn, cureOf, hasOffsets, headerColumn, listText, rowAlias, rowsOfRecords, templateAlias } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

/** Which rows are searched for fields: the first that the statement is about, all of these, or all of the topic. */
export type Extent = 'first' | 'covered' | 'all'

/** The gap does not count where the result shows the message too. */
export type ValueGap = RowGap & { readonly isInValue?: true }

/** More than DuckDB evaluates at once. */
const FIRST_ROWS = 2100
const GUESSES_MAX = 64
/** The most names that a pattern searches for. */
const NAMES_MAX = 20
const text = `decode(${bytesColumn}, 'replace')`
const isObject = `${pickedMembers}(${bytesColumn}, '[]') IS NOT NULL`

/**
 * Returns a SQL condition for the rows in which a field with one of these names may be empty, and have no column. A typed row has such a
 * value as `otherwise` in its template (`json-forms/form.ts`), which a current-state table lacks.
 */
function emptyRowsOf(names: readonly string[], { records, mounted }: TopicView): string {
  const keys = new Set(names.map(name => name.replace(/[^a-z\d]+/gi, '.*?')))
  const pattern = literal(`(?i)(${keys.size > NAMES_MAX ? '' : [...keys].join('|')})[^,]*,"otherwise":"[[{]`)
  const isTyped =
    records === null
      ? `("partition", "offset") IN (SELECT ("partition", "offset") FROM ${mounted} WHERE regexp_matches(${identifier(templateColumn)}, ${pattern}))`
      : `regexp_matches(${templateAlias}, ${pattern})`
  return `coalesce(${isTyped} OR regexp_matches(${text}, '(\\[|null)\\s*]|({|null)\\s*}'), false)`
}

/** The types that statements have found on topics of bytes, so that a repeated one reads each message once. The oldest come first. */
const guesses = new Map<string, ParsedFields>()

export class MessageFields {
  /** Whether the statement reads whole rows, and so also the fields without a column. */
  readsAllFields = false
  /** Whether the table has no columns for fields. */
  readonly storesBytes: boolean
  readonly lacking: LackingFiles
  readonly #view: TopicView
  readonly #statement: Statement
  /** The columns of JSON that are decoded too. */
  #opened: readonly Column[] = []
  /** The columns of the decoded rows. */
  #metadata: Metadata | null = null
  #decoded: DecodedFields | undefined
  #parsed: (ParsedFields & { readonly extent: Extent }) | undefined
  /** The columns whose values the statement may need from the messages. */
  readonly #needed = new Map<string, ColumnPlace>()
  /** SQL conditions for further rows that are decoded, from `emptyRowsOf`. */
  readonly #emptyRows = new Set<string>()
  #columns: readonly Column[] | undefined
  #knownSources: FurtherColumns[] | undefined
  #storedKeys: ReadonlySet<string> | undefined

  constructor(view: TopicView, lacking: LackingFiles, statement: Statement) {
    this.#view = view
    this.#statement = statement
    this.lacking = lacking
    this.storesBytes = view.hasRecords && messageColumns(view.table.fields).length === 0
  }

  get #stored(): FurtherColumns {
    const all = this.#view.columns.map(typedField)
    const columns = fieldsWithout(
      all,
      this.#opened.map(({ names }) => names),
    )
    const valueOf = (name: string): string => {
      const column = fieldNamed(columns, name)!
      return `${rowAlias}.${identifier(name)}${column === fieldNamed(all, name) ? '' : `::${typeText(column.type)}`}`
    }
    return { columns, valueOf, addTo: rows => rows, fillsLists: true }
  }

  get #sources(): FurtherColumns[] {
    return (this.#knownSources ??= [this.#stored, this.#decoded, this.#parsed].filter(source => source !== undefined))
  }

  get columns(): readonly Column[] {
    const all = (): DeltaField[] => this.#sources.reduce<DeltaField[]>((own, { columns }) => joinedColumns(own, columns), [])
    return (this.#columns ??= columnsIn(all(), this.#view.roots[0] ?? [], column => !this.isOfMessages(column)))
  }

  get mayLackColumns(): boolean {
    return this.lacking.ofFieldsWithoutColumn !== null
  }

  /** The format `json` has no backfill, so a row keeps NULL for a list or an object that was empty before it got its column. */
  get mayLackEmpties(): boolean {
    return !this.storesBytes && this.#view.values?.format === 'json'
  }

  /** Whether a star stands for the fields without a column too. */
  get showsAllFields(): boolean {
    return this.mayLackColumns && (!this.storesBytes || this.#view.progress !== null)
  }

  get needsMessages(): boolean {
    return (this.#parsed?.columns.length ?? 0) > 0
  }

  /** Whether columns have come from the messages, so that further rows may add to them. */
  get hasGuessedTypes(): boolean {
    return this.#sources.length > 1
  }

  isOfMessages({ name }: DeltaField): boolean {
    return this.#view.roots.length > 0 && !(this.#view.hasRecords && isOwnName(name))
  }

  isParsed({ names }: Pick<Column, 'names'>): boolean {
    return this.#parsed?.columns.some(({ name }) => folded(name) === folded(names[0]!)) === true
  }

  addTo(rows: string): string {
    return this.#sources.reduce((own, source) => source.addTo(own), rows)
  }

  valueOf(column: Column, fail: () => string): string {
    return joinedValue(this.#sources, column.names, column.field.type, fail)
  }

  /** Returns those of `names` that no top-level column has. */
  missing(names: readonly string[]): string[] {
    const known = new Set(this.columns.flatMap(({ name, fields }) => [name, fields.at(-1)!].map(folded)))
    return [...new Map(names.map(name => [folded(name), name])).values()].filter(
      name => name !== '' && !known.has(folded(name)) && !isOwnName(name),
    )
  }

  /** Marks the JSON columns that the statement names, so that `find` decodes them. Returns false if it marks none. */
  openJson(): boolean {
    const { columns, roots, table, progress } = this.#view
    const all =
      progress === null || this.#opened.length > 0 ? [] : columnsIn(columns.map(typedField), roots[0] ?? []).flatMap(withDescendants)
    const named = all.filter(column => isJsonColumn(column) && this.#statement.names.has(folded(column.name)))
    if (named.length === 0) return false
    this.#opened = named
    this.#metadata = tableWithout(
      this.#metadata ?? table.state!.metadata,
      roots.flatMap(root => named.map(({ names }) => [...root, ...names])),
    )
    this.#decoded = this.#columns = this.#knownSources = undefined
    return true
  }

  /** Gives columns to the fields that the statement may name. */
  async find(extent: Extent, names = this.#statement.inspection.names): Promise<void> {
    const view = this.#view
    const tops = [...new Set(names.filter(name => !isOwnName(name)).map(fieldName))]
    const pathsOf = (some: readonly string[]): string[][] => view.roots.flatMap(root => some.map(name => [...root, name]))
    if (view.roots.length === 0 || view.table.files.length === 0 || (tops.length === 0 && !this.readsAllFields)) return
    const rows = { scope: extent === 'all' ? 'all' : 'covered', limit: extent === 'first' ? FIRST_ROWS : undefined } as const
    const isPlain = this.storesBytes && view.progress === null && view.auto.subject === undefined
    if (isPlain) await this.#parse(extent, pathsOf(tops))
    const others = isPlain ? (this.#parsed!.others ?? tops) : tops
    const lacksAll = isPlain && extent !== 'first' && this.#parsed!.columns.length === 0
    // Only the encoder takes the fields out of an envelope of Kafka Connect.
    if ((this.mayLackColumns || this.#opened.length > 0) && (!isPlain || others.length > 0 || lacksAll))
      await this.#decode({ ...rows, paths: this.readsAllFields ? null : pathsOf(lacksAll ? tops : others) })
    if (!isPlain && extent !== 'first') await this.#parseEmpty(extent, names)
  }

  async #decode(rows: Pick<Decoding, 'scope' | 'limit' | 'paths'>): Promise<void> {
    const { job, names, services } = this.#statement
    const isShown = (name: string): boolean => !(this.storesBytes && this.isParsed({ names: [name] }))
    const opened = this.#opened
    const isEmpty = ['false', ...this.#emptyRows].join(' OR ')
    const isSameRecord = `"partition" = ${rowAlias}."partition" AND "offset" = ${rowAlias}."offset"`
    const message = this.#view.records === null ? `(SELECT ${messageColumn} FROM ${this.#view.mounted} WHERE ${isSameRecord})` : '"value"'
    const messages = [
      bytesColumn,
      ...(this.#emptyRows.size > 0 ? [`CASE WHEN ${isEmpty} THEN ${message} END`] : []),
      ...(opened.length > 0 ? [`encode(${messageOf(opened)})`] : []),
    ]
    const isWanted = `(${this.lacking.ofAnyField ?? 'false'} AND ${templateAlias} IS NULL) OR ${hasValueIn(opened)} OR ${isEmpty}`
    const from = `(SELECT * REPLACE (coalesce(${messages.join(', ')}) AS ${bytesColumn}) FROM ${this.#view.rows} AS ${rowAlias} WHERE ${isWanted})`
    const decoded = await decodedFieldsOf(job, this.#view, { ...rows, from, watched: [...this.#needed.values()] }, this.#metadata, services)
    this.#metadata = decoded.metadata
    // On a topic of bytes, a star has only the fields that the statement names.
    const isNamed = ({ name, fields }: Column): boolean =>
      this.showsAllFields || !this.storesBytes || [name, fields[0]!].some(one => names.has(folded(one)))
    const all = columnsIn(decoded.columns, []).filter(({ name }) => isShown(name))
    const wanted = new Set(all.filter(isNamed).map(({ key }) => key))
    this.#decoded = {
      ...decoded,
      columns: all.flatMap(({ key, field }) => (wanted.has(key) ? field : [])),
      scope: rows.limit === undefined ? rows.scope : 'query',
    }
    this.#columns = this.#knownSources = undefined
  }

  async #parse(extent: Extent, paths: readonly (readonly string[])[]): Promise<void> {
    const { table, rows } = this.#view
    const key = JSON.stringify([table.state?.metadata.id, paths])
    const sample = {
      rows: extent === 'first' ? `(FROM ${rows} LIMIT ${FIRST_ROWS})` : rows,
      scope: extent === 'all' ? extent : 'covered',
      isSample: extent === 'first',
    } as const
    const hasSchema = `(("value" < '\\x02'::BLOB AND octet_length("value") > 4) OR ${headerColumn} IS NOT NULL)`
    const parsed = (extent === 'first' && guesses.get(key)) || (await parsedFieldsIn(this.#statement.job, sample, { paths, hasSchema }))
    guesses.delete(key)
    if (
      parsed.isFlat &&
      !parsed.columns.some(({ type }) => typeText(type) === '"NULL"') &&
      parsed.others?.length === 0 &&
      parsed.columns.length > 0
    )
      guesses.set(key, parsed)
    if (guesses.size > GUESSES_MAX) guesses.delete(guesses.keys().next().value!)
    this.#parsed = { ...parsed, extent }
    this.#columns = this.#knownSources = undefined
  }

  /** The templates of typed rows have the names of their empty fields, so a misspelled name does not make SQL print all messages. */
  async #parseEmpty(extent: Extent, names: readonly string[]): Promise<void> {
    const view = this.#view
    const { job } = this.#statement
    if (view.progress === null || !view.hasRecords) return
    this.#parsed = this.#columns = this.#knownSources = undefined
    const known = new Set(this.columns.flatMap(withDescendants).map(({ key }) => key))
    const structs = this.columns
      .flatMap(withDescendants)
      .filter(one => one.children.length > 0 && this.#statement.names.has(folded(one.name)) && this.isOfMessages(one.field))
    const paths = [[], ...structs.map(({ fields }) => fields)]
      .flatMap(parent =>
        names.filter(name => parent.length > 0 || !isOwnName(name)).map(name => [...parent, parent.length > 0 ? name : fieldName(name)]),
      )
      .filter(path => !known.has(keyOfFields(path)))
    // A template may have the name inside a JSON string, where its quotes are escaped.
    const quoted = [...new Set(paths.map(path => path.at(-1)!))].flatMap(name => [`"${name}"`, `"${name}\\"`])
    const texts = [text, templateAlias, ...this.#opened.map(column => valueAt(view.records === null ? column.fields : column.names))]
    const hasName = quoted.map(name => `contains(lower(concat(${texts.join(', ')})), lower(${literal(name)}))`).join(' OR ')
    const rows = view.records === null ? rowsOfRecords({ ...view, columns: view.table.fields }, view.mounted) : view.rows
    const scope = extent === 'all' ? extent : 'covered'
    if (paths.length === 0 || (await job.select(`SELECT 1 FROM ${rows} WHERE ${hasName} LIMIT 1`, 1, scope)).rowCount === 0) return
    const isWanted = (path: readonly string[]): boolean => paths.some(one => `${keyOfFields(path)} `.startsWith(`${keyOfFields(one)} `))
    const parsed = await parsedFieldsIn(job, { rows, scope }, { paths, hasSchema: 'false' }, (path, isInList, isNull) => {
      const isInColumn = isInList && known.has(keyOfFields(path.slice(0, -1)))
      return isWanted(path) && (isNull || !isInColumn)
    })
    this.#parsed = { ...parsed, extent }
    this.#columns = this.#knownSources = undefined
  }

  /** Returns the gaps of a field that the statement reads whole. */
  gapsOf(field: Field): ValueGap[] {
    const [first] = field.parts as [Column]
    const { topic, progress } = this.#view
    const name = `${nameInMessages(field)} of ${topic}`
    const isExact =
      first.children.length === 0 && layersOf(first).length === 0 && (first.type.kind !== 'primitive' || first.type.name !== anyScaleType)
    const isNull = field.parts.map(part => `${this.valueOf(part, () => 'NULL')} IS NULL`).join(' AND ')
    const mayLack = isExact ? isNull : 'true'
    const isParsed = this.isParsed(first)
    const gaps: ValueGap[] = [...this.#malformedGaps(field, name, isNull), ...(isParsed ? [this.#misfitGap()] : [])]
    const places = placesOf(this.#view, first)
    const files = isParsed && this.storesBytes ? null : this.lacking.of(places)
    const opened = this.#opened.filter(({ names }) => startsWith(names, first.names) || startsWith(first.names, names))
    if (files === null && opened.length === 0 && !this.mayLackEmpties) return gaps
    for (const place of places) this.#needed.set(keyOfFields(pathOf(place)), place)
    const decoded = this.#decoded !== undefined && hasDecoded(this.#decoded, first) ? this.#decoded : undefined
    if (!this.readsAllFields) gaps.unshift(...this.#emptyGaps(this.#namesWithoutColumn(field), mayLack, decoded))
    if (!this.readsAllFields || opened.length > 0) gaps.unshift(this.#bytesGap(files ?? 'false', mayLack, decoded, opened))
    const advice = `${progress === null ? '' : 'JSON functions on decode(value) read it. '}${cureOf(this.#view)}`
    const miss = decoded?.missed.find(
      ({ field: missed, reason }) => isMissedBy(places, missed) || (missed === '*' && reason === 'name' && !isExact),
    )
    if (miss)
      gaps.push({ text: `${name} has a value ${missTexts[miss.reason]}`, when: `${isStillBytes} AND ${mayLack}`, advice, isInValue: true })
    return [...gaps, ...this.#unreadGaps(decoded, isNull)]
  }

  /** If whole rows are read, these are gaps of every field. `gapsOf` leaves them out, since DuckDB would take seconds to plan thousands. */
  get gapsOfAllFields(): RowGap[] {
    const files = this.readsAllFields ? this.lacking.ofAnyField : null
    const decoded = this.#decoded?.paths === null ? this.#decoded : undefined
    return files === null ? [] : [this.#bytesGap(files, 'true', decoded, []), ...this.#emptyGaps([''], 'true', decoded)]
  }

  /** Returns the gaps of a row whose fields without a column are read. */
  get gapsOfRow(): ValueGap[] {
    const undecoded = this.gapsOfAllFields
    if (undecoded.length === 0) return []
    const decoded = this.#decoded?.paths === null ? this.#decoded : undefined
    const isOfRow = (missed: string): boolean => missed.split('.').length <= this.#view.roots[0]!.length + 1
    const miss = decoded?.missed.find(({ field, reason }) => /^(limit|map|name)$/.test(reason) && isOfRow(field))
    const missed = miss && {
      text: `${this.#view.topic} has a field ${missTexts[miss.reason]}`,
      when: isStillBytes,
      isInValue: true as const,
    }
    return [...undecoded, ...(missed ? [missed] : []), ...this.#unreadGaps(decoded, 'true')]
  }

  /** The first condition also matches tombstones, but it does not read the messages. */
  #bytesGap(files: string, mayLack: string, decoded: DecodedFields | undefined, opened: readonly Column[]): RowGap {
    const isBytes = `${files} AND ${templateAlias} IS NULL AND ${mayLack}${decoded === undefined ? '' : ` AND octet_length(${bytesColumn}) > 0`}`
    return this.#undecodedGap(`(${isBytes}) OR ${hasValueIn(opened)}`, decoded)
  }

  /** Returns the names in the paths of those parts and members of a field for which a row may have had no column. */
  #namesWithoutColumn({ parts }: Field): string[] {
    const { columns, roots } = this.#view
    this.#storedKeys ??= new Set(columnsIn(columns, roots[0] ?? []).flatMap(column => withDescendants(column).map(({ key }) => key)))
    const mayLack = (column: Column): boolean =>
      !this.#storedKeys!.has(column.key) || (this.mayLackEmpties && column.field.type.kind !== 'primitive')
    return parts.flatMap(withDescendants).flatMap(column => (mayLack(column) ? column.fields : []))
  }

  /** A row in which a field without a column is `[]` or `{}` lacks no value, so no mark of its file tells of it. */
  #emptyGaps(names: readonly string[], mayLack: string, decoded: DecodedFields | undefined): RowGap[] {
    const mayLackAny = this.mayLackEmpties || (decoded !== undefined && !this.storesBytes)
    if (names.length === 0 || !mayLackAny || !hasOffsets(this.#view)) return []
    const rows = emptyRowsOf(names, this.#view)
    const gap = this.#undecodedGap(`${mayLack} AND ${rows}`, decoded)
    return [{ ...gap, close: sighting => this.#emptyRows.add(rows) && gap.close!(sighting) }]
  }

  #undecodedGap(when: string, decoded: DecodedFields | undefined): RowGap {
    return {
      text: `Rows of ${this.#view.topic} have values that are only in value`,
      when: `${decoded === undefined ? '' : `NOT (${isDecoded}) AND `}(${when})`,
      close: async () => {
        const paths = this.readsAllFields ? null : [...this.#needed.values()].map(pathOf)
        await this.#decode({ scope: 'covered', paths })
        const isStuck = decoded !== undefined && this.#decoded!.rowCount <= decoded.rowCount
        if (isStuck && decoded.scope !== 'all') await this.#decode({ scope: 'all', paths })
        return !isStuck || decoded.scope !== 'all'
      },
    }
  }

  #misfitGap(): RowGap {
    const { isMisfit, extent } = this.#parsed!
    const close = async (): Promise<boolean> => {
      if (extent !== 'all') await this.find(extent === 'first' ? 'covered' : 'all')
      return extent !== 'all'
    }
    return { text: `The messages of ${this.#view.topic} have changed while they were read`, when: isMisfit, close }
  }

  #unreadGaps(decoded: DecodedFields | undefined, isNull: string): RowGap[] {
    const reasons = decoded?.unread ?? []
    if (reasons.length === 0) return []
    const { topic, values } = this.#view
    const cures = [
      reasons.includes('unknown-schema') ? 'Register the schema, or set schema.registry.url to the registry that has it.' : '',
      values?.format === 'json' || values?.format === 'schema'
        ? 'bayou.value.format=auto reads JSON, Avro and Protobuf, also in older rows.'
        : '',
    ]
    const mayBeJson = reasons.some(reason => reason !== 'unknown-schema' && reason !== 'registry' && reason !== 'bad-schema')
    const isUnread = `${decodedSchema} IS NULL${mayBeJson ? '' : ` AND (${headerColumn} IS NOT NULL OR NOT (${isObject}))`}`
    const why = listText(reasons.map(reason => unreadTexts[reason] ?? reason))
    return [
      {
        text: `A message of ${topic} cannot be read, because ${why}`,
        when: `${isStillBytes} AND ${isNull} AND ${isUnread}`,
        advice: cures.join(' ').trim(),
      },
    ]
  }

  /** A malformed message has no fields, unless it is JSON with their names. An erasure cannot rely on that, and must search `value` too. */
  #malformedGaps(field: Field, name: string, isNull: string): ValueGap[] {
    const { isErasure, searchesMessages } = this.#statement
    const files = this.lacking.withMalformed
    if (files === null || searchesMessages) return []
    const schemas = this.#view.columns.some(one => one.name === schemaColumn) ? [`${rowAlias}.${valueAt([schemaColumn, 'id'])}`] : []
    const hasNoSchema = [...schemas, ...(this.#decoded ? [decodedSchema] : [])].map(id => ` AND ${id} IS NULL`).join('')
    const keys = new Set(
      [...field.parts, ...leavesOf(field.parts).slice(0, NAMES_MAX)].map(({ fields }) => fields.at(-1)!.replace(/[^\p{L}\p{N}]/gu, '.')),
    )
    const hasName = isErasure
      ? `trim(${text}) <> 'null'`
      : `regexp_matches(${text}, ${literal(`(?i)"(${[...keys].join('|')})"\\s*:`)}) AND json_valid(${text})`
    const when = `${files} AND ${templateAlias} IS NULL AND ${isNull} AND octet_length(${bytesColumn}) > 0${hasNoSchema} AND ${hasName} AND NOT (${isObject})`
    const advice = isErasure
      ? `To search the text of such messages too, end the whole condition with OR contains(decode(recordValue, 'replace'), 'alice@example.org').`
      : 'Leave the record out by its "offset", or read it from decode(value).'
    return [{ text: `${name} may be in a message that is no JSON object`, when, advice, isInValue: true }]
  }

  get warnings(): string[] {
    const { topic, progress } = this.#view
    const added = this.columns.slice(this.#view.columns.length).map(({ name }) => identifier(name))
    if (added.length === 0 || !this.storesBytes || (progress !== null && progress.files === 0)) return []
    const advice =
      progress === null
        ? 'With bayou.value.format=auto all fields are columns, which are faster, and other engines have them too.'
        : cureOf(this.#view)
    return [
      `${topic} stores bytes, so ${listText(added.toSorted())} came from ${this.needsMessages ? 'the JSON in value' : 'decoding each value'}. ${advice}`,
    ]
  }

  /** Returns the columns that the fields of some messages would get. */
  async someNames(from = this.#view.rows, scope: Scope = 'all', paths: Decoding['paths'] = null): Promise<string[]> {
    const { job, services } = this.#statement
    const { columns } = await decodedFieldsOf(job, this.#view, { from, scope, limit: FIRST_ROWS, paths, watched: [] }, null, services)
    return columns.map(({ name }) => name)
  }

  /** The same for the top-level fields with these names. One message of each form or schema is decoded. */
  namesAmong(names: readonly string[], { rows, scope }: { readonly rows: string; readonly scope: Scope }): Promise<string[]> {
    const paths = names.map(name => [name])
    const form = `TRY(json_structure(${pickedMembers}(${bytesColumn}, ${literal(JSON.stringify(paths))})))`
    const schema = `CASE WHEN ${bytesColumn} < '\\x02'::BLOB THEN ${bytesColumn}[1:5] END, ${headerColumn}`
    return this.someNames(
      `(SELECT DISTINCT ON (${form}, ${schema}) ${bytesColumn}, ${headerColumn}, ${fileColumn}, ${rowColumn} FROM ${rows})`,
      scope,
      paths,
    )
  }
}
