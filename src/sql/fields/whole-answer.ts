/**
 * Runs a statement over whole views (`whole-view.ts`), so that its answer is right or says what it lacks (docs/SQL.md). After a gap, a
 * view gets what it needs, and the statement runs again.
 */
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { runInSlices } from '../../../storage/tasks/time-slices.ts'
import { fieldName } from '../../../storage/values/value-fields.ts'
import type { Inspection, Plan, ResultForm, Selected, TableReference, WrittenNames } from '../calls.ts'
import { edited } from '../edits.ts'
import type { Edit } from '../edits.ts'
import { SqlError, undefinedIfInvalid } from '../errors.ts'
import type { Suggestion } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, SESSION_NAMES, typeText } from '../sql-text.ts'
import { isOwnName } from './columns.ts'
import { primitive } from './field-tree.ts'
import type { Field } from './field-tree.ts'
import { Gaps, lackText } from './gaps.ts'
import type { Gap, Sighting } from './gaps.ts'
import { LackingFiles } from './lacking-files.ts'
import type { Extent } from './message-fields.ts'
import { addConversionGaps, ambiguityOf, asOfMessages, doubtfulNames, hiddenFields, withMeanings } from './record-columns.ts'
import { SecondReadings } from './second-readings.ts'
import type { Change } from './statement.ts'
import { listText } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'
import { WholeView } from './whole-view.ts'
import type { UsingStatement } from './whole-view.ts'
import { isRecordName } from './shown-names.ts'

export interface Question {
  /** With the names of its views. */
  readonly sql: string
  readonly inspection: Inspection
  readonly limit: number
  readonly form: ResultForm
  readonly views: readonly TopicView[]
  /** These three are as in a `Query`. */
  readonly allowIncomplete?: boolean | undefined
  readonly written?: WrittenNames
  readonly keepsFirstValues?: boolean | undefined
  /** Returns the places where the statement names a view. Null if names have been replaced in it, so that it cannot be suggested. */
  readonly referencesOf: ((view: TopicView) => readonly TableReference[]) | null
}

export interface WholeAnswer {
  /** Null if it lacks values, unless that is allowed. */
  readonly result: (Selected & { readonly rows: string[] }) | null
  readonly lacks: readonly string[]
  readonly warnings: readonly string[]
  readonly suggestions: readonly Suggestion[]
  /** Where the lacks were met. */
  readonly sightings: readonly Sighting[]
  /** Whether a running backfill may remove some of the lacks. */
  readonly mayPass: boolean
}

/** Each gap and each field of several types may take one. */
const ATTEMPTS_MAX = 100
const placeholder = (name: string): DeltaField => ({ name, physicalName: name, type: primitive('variant') })
/** A column that no statement names, so a plan reads it only with the whole row. */
const OTHER_FIELDS = '__delta_bayou_other_fields'

export async function wholeAnswerTo(job: Job, question: Question, services: FieldServices): Promise<WholeAnswer> {
  const lacking: LackingFiles[] = []
  for (const view of question.views) lacking.push(await job.unlessEnded(runInSlices(view.table.log.clock, LackingFiles.of(view))))
  return await new Answering(job, question, lacking, services).answer()
}

class Answering implements UsingStatement {
  readonly job: Job
  readonly services: FieldServices
  readonly inspection: Inspection
  readonly names: ReadonlySet<string>
  readonly written: ReadonlySet<string>
  readonly gaps = new Gaps()
  readonly isErasure: boolean
  readonly searchesMessages: boolean
  readonly #question: Question
  readonly #views: readonly WholeView[]
  readonly #readings: SecondReadings
  readonly #extents: Extent[] = ['first', 'covered', 'all']
  #columns = ''
  readonly #found = new Map<string, { readonly gap: Gap; readonly sighting?: Sighting }>()

  constructor(job: Job, question: Question, lacking: readonly LackingFiles[], services: FieldServices) {
    this.job = job
    this.services = services
    const { inspection, views } = question
    const columns = views.flatMap(({ shown }) => inspection.names.map(name => shown.columnOf(name)))
    this.inspection = { ...inspection, names: [...new Set([...inspection.names, ...columns])] }
    this.names = new Set(this.inspection.names.map(folded))
    this.written = new Set(inspection.names.map(folded))
    this.isErasure = question.written !== undefined && question.allowIncomplete === undefined
    const isOfRecord = (name: string): boolean =>
      isRecordName(name) ||
      views.some(({ topic }) => folded(name) === `${folded(topic)}.`) ||
      (isOwnName(name) && !views.some(({ shown }) => shown.yielded.includes(folded(name))))
    this.searchesMessages = this.isErasure && question.written!.besideSearch?.every(isOfRecord) === true
    this.#question = question
    this.#views = question.views.map((view, at) => new WholeView(view, lacking[at]!, this, question.keepsFirstValues === true))
    this.#readings = new SecondReadings(question.sql, this, this.#views)
  }

  async answer(): Promise<WholeAnswer> {
    await this.#findUnsureNames()
    const result = (await this.#plainResult()) ?? (await this.#result())
    if (result !== null) await this.#findAmbiguities(true)
    const found = [...this.#found.values()]
    const isRefused = found.length > 0 && this.#question.allowIncomplete !== true
    return {
      result: isRefused ? null : result,
      lacks: found.map(({ gap, sighting }) => lackText(gap, sighting)),
      warnings: this.#views.flatMap(view => [...view.messages.warnings, ...view.warnings]).map(text => text.trim()),
      suggestions: (isRefused && (await found.find(({ gap }) => gap.suggest)?.gap.suggest!())) || [],
      sightings: found.flatMap(({ sighting }) => sighting ?? []),
      mayPass: found.some(({ gap }) => gap.mayPass === true),
    }
  }

  /** Most statements read only columns without gaps, and need no plan of their own. Returns undefined for the others. */
  async #plainResult(): Promise<WholeAnswer['result'] | undefined> {
    const { sql, limit, form, inspection, written = inspection } = this.#question
    const selects = this.#views.map(view => view.plainSelect())
    const mayHide = ({ messages, topic }: WholeView): boolean =>
      doubtfulNames(written, topic).some(
        own => messages.mayLackColumns || messages.columns.some(({ name }) => folded(name) === `value_${own}`),
      )
    if (selects.length === 0 || selects.includes(null) || this.#views.some(mayHide)) return undefined
    await this.#define(selects as string[])
    return await this.job.selectJson(sql, limit, 'query', { ...form, hasNoConversions: true }).catch(undefinedIfInvalid)
  }

  async #define(selects: readonly string[]): Promise<void> {
    const definitions = this.#views.map((view, at) => `CREATE OR REPLACE VIEW ${view.topic.name} AS ${view.definitionOf(selects[at]!)}`)
    if (definitions.length > 0) await this.job.execute(definitions.join(';\n'))
  }

  async #result(): Promise<WholeAnswer['result']> {
    const { job, gaps } = this
    const { limit, form, allowIncomplete } = this.#question
    let firstError: SqlError | undefined
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      try {
        if (this.#resetIfColumnsChanged()) firstError = undefined
        const sql = await this.#readings.converted()
        if (!(await this.#prepare(sql))) continue
        if (this.#found.size > 0 && allowIncomplete !== true) return null
        await this.#define(this.#views.map(view => view.select()))
        return await job.selectJson(sql, limit, 'query', { ...form, columnNames: this.#readings.columnNames })
      } catch (error) {
        if (!(error instanceof SqlError) || error.kind !== 'invalid' || job.signal.aborted) throw error
        const met = gaps.behind(error)
        if (met === null) {
          firstError = this.#readings.columnNames === undefined ? error : (firstError ?? error)
          if (await this.#remedy()) continue
          if (await this.#findAmbiguities(false)) return null
          throw new SqlError(
            'invalid',
            firstError.message,
            [firstError.hint, await this.#hintOnNames()].filter(Boolean).join(' ') || undefined,
          )
        }
        const { gap, sighting } = met
        if ((await gap.close?.(sighting)) === true) continue
        const { value, offset } = sighting
        const isLocated = typeof value !== 'string' || offset !== undefined || gap.locate === undefined
        this.#found.set(gap.text, { gap, sighting: isLocated ? sighting : await gap.locate(value) })
        if (allowIncomplete !== true || !gaps.waive(gap)) return null
      }
    }
    throw new SqlError('incomplete', `the statement meets more than ${ATTEMPTS_MAX} gaps in its fields`, 'Name fewer fields.')
  }

  #resetIfColumnsChanged(): boolean {
    const columns = JSON.stringify(
      this.#views.map(({ messages }) => messages.columns.map(({ name, field }) => [name, typeText(field.type)])),
    )
    if (columns === this.#columns) return false
    this.#readings.reset()
    this.#columns = columns
    return true
  }

  /** Plans the statement, and finds the gaps of what it reads. Returns false if it must be planned again. */
  async #prepare(sql: string): Promise<boolean> {
    const views = this.#views
    if (views.length === 0) return true
    const conversions = await this.#plan(sql)
    if (conversions === null) return false
    const opened = conversions.includes('JSON as struct') ? views.filter(({ messages }) => messages.openJson()) : []
    for (const { messages } of opened) await messages.find('first')
    const takesTexts = conversions.includes('text as number') || conversions.includes('JSON as struct')
    if (opened.length > 0 || (takesTexts && (await this.#readings.tryAll(false)))) return false
    if (conversions.includes('text as number')) await this.#readings.guardTexts(sql)
    await addConversionGaps(this, views, conversions, this.#readings)
    for (const view of views) {
      const readsValue = (one: WholeView): boolean => one.readFields.some(({ id }) => id === 'value')
      // A star takes the messages of a current-state table only if the statement reads the whole topic anyway.
      const isTopicRead =
        view.topic.hasTable !== true ||
        views.some(other => other.topic.records !== null && other.topic.mounted === view.topic.mounted && readsValue(other))
      view.joinsMessages = readsValue(view) && (this.names.has('value') || isTopicRead)
      for (const gap of await view.prepare()) this.#found.set(gap.text, { gap })
    }
    return true
  }

  /** Returns null if the statement turns out to need more columns. */
  async #plan(sql: string): Promise<Plan['conversions'] | null> {
    const views = this.#views
    const unknown = views.filter(({ messages }) => messages.showsAllFields && !messages.readsAllFields)
    const planWith = (more: (view: WholeView) => DeltaField[]): Promise<Plan> =>
      this.job.ask('plan', { sql, limit: this.#question.limit, views: views.map(view => view.planned(more(view))) })
    const probe =
      unknown.length === 0
        ? undefined
        : await planWith(view => (unknown.includes(view) ? [placeholder(OTHER_FIELDS)] : [])).catch(undefinedIfInvalid)
    const isWhole = (view: WholeView): boolean =>
      this.inspection.hasPattern || (probe?.reads[views.indexOf(view)]?.paths.some(([name]) => name === OTHER_FIELDS) ?? !probe)
    const plan = probe !== undefined && !unknown.some(isWhole) ? probe : await planWith(() => [])
    for (const [at, view] of views.entries()) view.reads = plan.reads[at]!
    const whole = unknown.filter(view => isWhole(view) && view.reads !== null)
    for (const { messages } of whole) messages.readsAllFields = true
    for (const { messages } of whole) await messages.find('first')
    return whole.length === 0 ? plan.conversions : null
  }

  /** After an error of DuckDB, looks for the fields that the statement names, or reads a field in another way. Returns whether anything has changed. */
  async #remedy(): Promise<boolean> {
    const isBound = (await this.#readings.usesOf([], { sql: await this.#readings.converted() })) !== null
    if (isBound) return await this.#readings.tryAll()
    const hasAllNames = await this.#readings.bindsWithOtherTypes()
    const isOpened = this.#views.filter(({ messages }) => messages.openJson()).length > 0
    if (hasAllNames && !isOpened && (await this.#readings.tryAll())) return true
    const hasGuesses = isOpened || this.#views.some(({ messages }) => messages.hasGuessedTypes)
    const extent = hasAllNames && !hasGuesses ? undefined : this.#extents.shift()
    if (extent === undefined) return await this.#readings.tryAll()
    await this.#planWithAllNames()
    for (const { messages } of this.#views) {
      messages.readsAllFields ||= messages.showsAllFields && this.inspection.hasPattern
      await messages.find(extent)
    }
    return true
  }

  /** Finds out which rows the statement is about, before its fields are known. Returns whether it binds if each name is a column. */
  async #planWithAllNames(): Promise<boolean> {
    const { sql, limit } = this.#question
    const elsewhere = new Set(this.#views.flatMap(({ fields }) => fields.map(({ name }) => folded(name))))
    const names = this.inspection.names.filter(name => !elsewhere.has(folded(name)))
    const views = this.#views.map(view => view.planned(view.messages.missing(names).map(placeholder)))
    return (await this.job.ask('plan', { sql, limit, views }).catch(undefinedIfInvalid)) !== undefined
  }

  /** Without its field, such a name would silently be a function, a whole row or a column of the outer query. */
  async #findUnsureNames(): Promise<void> {
    const { unsureNames, filteredAliases } = this.inspection
    const tables = this.inspection.references.map(({ path }) => path.at(-1)!)
    const taken = new Set(
      [...SESSION_NAMES, ...tables, ...filteredAliases, ...this.#views.flatMap(({ fields }) => fields.map(({ name }) => name))].map(folded),
    )
    // In a complete table only empty fields lack a column. They are worth a search of all rows only if their name has another meaning.
    for (const extent of ['first', 'all'] as const) {
      // A name such as `recordKey` is the record's, unless the first rows have such a field.
      const unsure =
        extent === 'first'
          ? [...unsureNames, ...this.inspection.names.filter(isRecordName)]
          : unsureNames.filter(name => !isRecordName(name))
      const missingIn = ({ messages }: WholeView): string[] =>
        messages.missing(unsure.filter(name => messages.mayLackColumns || taken.has(folded(name))))
      const open = this.#views.filter(view => missingIn(view).length > 0)
      if (open.length > 0 && extent === 'first') await this.#planWithAllNames()
      for (const view of open) await view.messages.find(extent, view.messages.mayLackColumns ? undefined : missingIn(view))
    }
  }

  /** `hasRun`: the plan is known. Otherwise an ambiguous name counts only if the statement binds with the other meaning. */
  async #findAmbiguities(hasRun: boolean): Promise<boolean> {
    const { sql, inspection, written = inspection, referencesOf } = this.#question
    const size = this.#found.size
    for (const view of this.#views.filter(({ topic }) => topic.hasRecords)) {
      const isRead = (name: string): boolean => !hasRun || view.readFields.some(({ id }) => folded(id) === name)
      const columns = await hiddenFields(view, doubtfulNames(written, view.topic).filter(isRead))
      if (columns.length === 0) continue
      const own = [...new Set(columns.map(column => folded(fieldName(column))))]
      const edits: Edit[] = []
      for (const column of columns)
        edits.push(...(await this.job.ask('mentions', { sql, name: fieldName(column) })).map(one => asOfMessages(one, column)))
      const meaning = (label: string, ...tries: Edit[][]): Promise<Suggestion[]> =>
        this.#firstThatHelps(`Use the ${own.join(' and ')} of ${label}`, tries)
      const references = referencesOf?.(view.topic) ?? []
      const ofMessages = await meaning('the messages', edits, withMeanings(sql, references, columns))
      const suggest = async (): Promise<Suggestion[]> => [
        ...ofMessages,
        ...(hasRun ? await meaning('the Kafka record', withMeanings(sql, references, own)) : []),
      ]
      if (!hasRun && (ofMessages.length === 0 || this.#question.allowIncomplete === true)) continue
      for (const gap of columns.map(column => ambiguityOf(view, column, suggest))) this.#found.set(gap.text, { gap })
    }
    return this.#found.size > size
  }

  async #hintOnNames(): Promise<string> {
    if (this.#extents.length > 0 || !(await this.#planWithAllNames())) return ''
    const hints = ['DESCRIBE and the name of a table show its columns.']
    for (const { messages, topic } of this.#views.filter(view => view.messages.storesBytes && view.messages.mayLackColumns)) {
      const fields = await messages.someNames()
      if (fields.length > 0) hints.unshift(`The messages of ${topic.topic} have the fields ${listText(fields.map(identifier))}.`)
    }
    return hints.join(' ')
  }

  misfitOf(view: WholeView, field: Field): Gap {
    return this.#readings.misfitOf(view, field)
  }

  async onlyShows(view: WholeView, fields: readonly Field[]): Promise<boolean> {
    const found = await this.#readings.usesOf(
      fields.map(field => ({ view, field })),
      { isPlaced: false },
    )
    return found?.uses.length === 0
  }

  async suggest({ label, name, spans, apply, helps }: Change): Promise<Suggestion[]> {
    const { sql } = this.#question
    const mentions = spans === undefined ? await this.job.ask('mentions', { sql, name }) : []
    const places =
      spans?.map(span => ({ ...span, alias: '' })) ??
      mentions
        .filter(({ names }) => folded(names.at(-1)!) === folded(name))
        .map(one => ({ ...one, alias: one.isColumn ? ` AS ${identifier(name)}` : '' }))
    const outermost = [...new Map(places.map(place => [place.start, place])).values()].filter(
      ({ start, end }, _, all) => !all.some(other => other.start < start && other.end >= end),
    )
    const edits = outermost.map(({ start, end, alias }) => ({
      start,
      end,
      text: apply(Buffer.from(sql).toString('utf8', start, end)) + alias,
    }))
    return await this.#firstThatHelps(label, [edits], helps)
  }

  async #firstThatHelps(label: string, tries: readonly (readonly Edit[])[], helps?: Change['helps']): Promise<Suggestion[]> {
    for (const edits of this.#question.referencesOf === null || this.#question.written !== undefined ? [] : tries) {
      const { sql } = edited(this.#question.sql, edits)
      const inspection = sql === this.#question.sql ? undefined : await this.job.inspect(sql).catch(undefinedIfInvalid)
      const added = inspection?.names.filter(name => !this.names.has(folded(name)))
      if (added !== undefined && (await (helps?.(sql) ?? this.#readings.bindsWith(sql, added)))) return [{ label, sql }]
    }
    return []
  }
}
