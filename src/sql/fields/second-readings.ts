/**
 * Finds a way to run a statement although a field has values of several types, or is a text that the statement takes for something else.
 * The statement is bound with the field as a VARIANT, and the plan lists its uses. A use that DuckDB gets right for a VARIANT stays, and
 * each other gets a conversion. If one is left after that, the statement is refused.
 */
import type { DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import type { Use, Uses } from '../calls.ts'
import { edited } from '../edits.ts'
import type { Edit, Span } from '../edits.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { withDescendants } from './columns.ts'
import * as convert from './conversions.ts'
import { commonTypeOf, isInteger, isNumeric, layersOf, nameInMessages, numericAmong, primitive, scalarTypesOf } from './field-tree.ts'
import type { Field } from './field-tree.ts'
import { shortened } from './gaps.ts'
import type { Gap, Sighting } from './gaps.ts'
import type { Statement } from './statement.ts'
import type { Reading } from './whole-fields.ts'
import type { WholeView } from './whole-view.ts'

export interface ViewField {
  readonly view: WholeView
  readonly field: Field
}

/** A conversion around an operand of the statement. */
interface Conversion extends Span {
  /** Equal conversions share a macro, so that an expression still matches its copy in GROUP BY. */
  readonly key: string
  readonly type: string
  /** Returns SQL that converts a VARIANT. */
  readonly body: (variant: string) => string
}

interface Binding {
  /** The fields whose own type may keep the statement from binding. */
  readonly anyTyped?: readonly ViewField[]
  /** The fields that have become a DOUBLE. */
  readonly doubles?: readonly ViewField[]
  readonly sql?: string
  /** Whether the uses need their places in the statement. */
  readonly isPlaced?: boolean
  /** Further columns. */
  readonly more?: readonly string[]
  readonly mayPivot?: boolean
}

const VARIANT = primitive('variant')
/** DuckDB binds any use of this type. But it replaces a call that has such an argument with NULL, which hides the other arguments. */
const ANY_TYPE = primitive('"null"')
/** Each takes some plans. */
const SINGLE_FIELDS_MAX = 32

export class SecondReadings {
  /** Set once the statement has conversions, which would show in the names of its columns. */
  columnNames: readonly string[] | undefined
  readonly #sql: string
  readonly #statement: Statement
  readonly #views: readonly WholeView[]
  readonly #conversions: Conversion[] = []
  /** By the keys of the fields that have been tried: where the statement computes with them. */
  readonly #tried = new Map<string, readonly Span[]>()
  /** Two words must not be compared through their stand-ins. */
  #hasComputedEquality = false
  #misusedTexts: readonly ViewField[] | undefined

  constructor(sql: string, statement: Statement, views: readonly WholeView[]) {
    this.#sql = sql
    this.#statement = statement
    this.#views = views
  }

  /** Defines the conversions, and returns the statement with them. */
  async converted(): Promise<string> {
    const nameOf = (at: number): string => identifier(`bayou conversion ${at}`)
    const groups = [...Map.groupBy(this.#conversions, ({ key }) => key).values()]
    const macros = groups.map(([first], at) => `CREATE OR REPLACE MACRO ${nameOf(at)}(x) AS ${first!.body('(x::VARIANT)')}`)
    if (macros.length > 0) await this.#statement.job.execute(macros.join(';\n'))
    return edited(
      this.#sql,
      groups.flatMap((same, at) => same.map(({ start, end }) => ({ start, end, before: `${nameOf(at)}(`, after: ')' }))),
    ).sql
  }

  /** Returns the uses of some fields, or null if the statement does not bind. */
  usesOf(
    fields: readonly ViewField[],
    { anyTyped = [], doubles = [], sql = this.#sql, isPlaced = true, more = [], mayPivot = false }: Binding = {},
  ): Promise<Uses | null> {
    const views = this.#views.map(view => {
      const typesOf = (some: readonly ViewField[], type: DeltaType) =>
        some.flatMap(one => (one.view === view ? [[one.field.id, type] as const] : []))
      const types = new Map([...typesOf(anyTyped, ANY_TYPE), ...typesOf(doubles, primitive('double')), ...typesOf(fields, VARIANT)])
      return view.shapeWith(
        types,
        view.messages.missing(more).map(name => ({ name, physicalName: name, type: ANY_TYPE })),
      )
    })
    const names = isPlaced ? fields.flatMap(({ view, field }) => [field.name, ...view.topic.shown.allOf(field.name)]) : []
    return this.#statement.job.ask('uses', { sql, views, mayPivot, names })
  }

  /** Forgets all readings, because the fields have other columns now. */
  reset(): void {
    for (const { readings } of this.#views) readings.clear()
    this.#tried.clear()
    this.#conversions.length = 0
    this.#hasComputedEquality = false
    this.#misusedTexts = undefined
    this.columnNames = undefined
  }

  /** The fields with one text or number column that the statement names, and those with several columns that it names or reads. */
  #candidates(): Record<'texts' | 'numbers' | 'mixed', ViewField[]> {
    const { names } = this.#statement
    const all = this.#views.flatMap(view => {
      const used = new Set(view.usedFields.map(({ id }) => id))
      const isUsed = (field: Field): boolean => names.has(folded(field.name)) || (field.parts.length > 1 && used.has(field.id))
      return view.messageFields.filter(isUsed).map(field => ({ view, field }))
    })
    const single = (isOfKind: (type: string) => boolean): ViewField[] =>
      all.filter(({ field }) => field.parts.length === 1 && isOfKind(scalarTypesOf(field)[0]!)).slice(0, SINGLE_FIELDS_MAX)
    const mixed = all.filter(({ field }) => field.parts.length > 1)
    return { texts: single(type => type === 'VARCHAR' || type === 'JSON'), numbers: single(isNumeric), mixed }
  }

  /** Whether the statement binds if its text fields may have any type. It then lacks no name. */
  async bindsWithOtherTypes(): Promise<boolean> {
    const { texts, mixed } = this.#candidates()
    return texts.length + mixed.length > 0 && (await this.usesOf([], { anyTyped: [...texts, ...mixed] })) !== null
  }

  /** Returns the fields of text with whose type the statement does not bind. All others must keep it, or a plan shows wrong uses. */
  async #findMisusedTexts(): Promise<readonly ViewField[]> {
    const { texts, mixed } = this.#candidates()
    const binds = async (some: readonly ViewField[]): Promise<boolean> =>
      (await this.usesOf([], { anyTyped: [...some, ...mixed] })) !== null
    if (!(await binds(texts))) return []
    let misused = texts
    // A text may bind only once the one that it is compared with has its type back.
    for (let count = Infinity; misused.length < count;) {
      count = misused.length
      for (const one of misused) {
        const others = misused.filter(other => other !== one)
        if (await binds(others)) misused = others
      }
    }
    return misused
  }

  /** Whether another statement, which names `more` columns, binds if its text fields may have any type. */
  async bindsWith(sql: string, more: readonly string[]): Promise<boolean> {
    const { texts, mixed } = this.#candidates()
    return (await this.usesOf([], { sql, more, anyTyped: [...texts, ...mixed], mayPivot: true })) !== null
  }

  /** Tries each field that has not been tried, or only those of text. Returns whether the statement or a view has changed. */
  async tryAll(hasFailed = true): Promise<boolean> {
    const { texts, numbers, mixed } = this.#candidates()
    const isNamed = ({ field }: ViewField): boolean => this.#statement.names.has(folded(field.name))
    // One plan for many fields often shows that none of them matters.
    const ifUsed = async (some: ViewField[], kinds: RegExp): Promise<ViewField[]> => {
      const found = some.length > 2 ? await this.usesOf(some, { isPlaced: false }) : null
      return found?.uses.some(({ kind }) => kinds.test(kind)) === false ? [] : some
    }
    let hasChanged = false
    for (const one of [
      ...(await ifUsed(texts, /^(equality|order|number|member|json)$/)),
      ...(hasFailed
        ? [...mixed, ...(await ifUsed(numbers, /^word$/))]
        : mixed.filter(some => isNamed(some) && /^(VARCHAR|JSON)$/.test(commonTypeOf(some.field)))),
    ])
      hasChanged = (await this.#try(one, hasFailed)) || hasChanged
    return hasChanged
  }

  /** DuckDB rounds a text that it casts to a whole number, so a field that no conversion keeps from that must have no fraction. */
  async guardTexts(sql: string): Promise<void> {
    const { texts, mixed } = this.#candidates()
    const doubles = [...texts, ...mixed].filter(isReadAsNumber)
    const mayRound = async (some: readonly ViewField[]): Promise<boolean> => {
      const found = await this.usesOf(some, { sql, doubles, isPlaced: false })
      return found?.uses.some(({ kind, exactType }) => /^(equality|order)$/.test(kind) && exactType !== 'fraction') !== false
    }
    const all = this.#views.flatMap(view =>
      view.usedFields
        .filter(field => /^(VARCHAR|JSON)$/.test(commonTypeOf(field)) && !view.readings.has(field.id))
        .map(field => ({ view, field })),
    )
    for (const one of all.length > 1 && !(await mayRound(all)) ? [] : all)
      if (await mayRound([one])) one.view.readings.set(one.field.id, 'integers')
  }

  /** `type` is the one that the value should have. */
  misfitOf(view: WholeView, field: Field, type = typeWanted(view, field)): Gap {
    const one = { view, field }
    const name = nameInMessages(field) + (this.#views.length > 1 ? ` of ${view.topic.topic}` : '')
    const target =
      type !== 'BOOLEAN' && [type, ...scalarTypesOf(field)].some(isNumeric)
        ? 'DOUBLE'
        : type.replace('TIMESTAMP WITH TIME ZONE', 'TIMESTAMPTZ')
    const isTyped = target !== '' && target !== 'VARCHAR' && target !== 'JSON'
    const [sql, tried] = [Buffer.from(this.#sql), this.#tried]
    const written = (): string => {
      const span = tried.get(keyOf(one))?.[0]
      return span
        ? sql.toString('utf8', span.start, span.end)
        : field.id
            .split('\0')
            .map((part, at) => (at === 0 ? view.topic.shown.mainOf(part) : part))
            .map(part => (/^[a-z_]\w*$/i.test(part) ? part : identifier(part)))
            .join('.')
    }
    // The operands of the statement are single values, but the field's name stands for its lists.
    const cast = (operand: string): string =>
      `TRY_CAST(${operand} AS ${target}${tried.get(keyOf(one))?.length ? '' : '[]'.repeat(layersOf(field.parts[0]!).length)})`
    return {
      text: `${name} is not always ${convert.typeInWords(type)}`,
      get advice() {
        return isTyped ? `${cast(written())} leaves out the other values.` : `${written()}::VARCHAR has every value as text.`
      },
      close: () => this.#afterMisfit(one),
      locate: value => this.#locate(one, value),
      suggest: async () => {
        const spans = this.#tried.get(keyOf(one))
        const [label, apply] = isTyped
          ? [`Ignore the values of ${name} that are not ${convert.typeInWords(target.replace('TZ', ''))}`, cast]
          : [`Read ${name} as text`, (operand: string) => `${operand}::VARCHAR`]
        const helps = async (changed: string): Promise<boolean> => {
          const left = await this.usesOf([one], {
            sql: changed,
            isPlaced: false,
            anyTyped: this.#candidates().texts.filter(other => keyOf(other) !== keyOf(one)),
          })
          return left?.uses.every(use => !/^(number|truth|value|sort)$/.test(use.kind) || isRight(use, one, left)) === true
        }
        return await this.#statement.suggest({
          label,
          name: view.writtenNameOf(field),
          spans: spans?.length === 0 ? undefined : spans,
          apply,
          helps,
        })
      },
    }
  }

  async #afterMisfit(one: ViewField): Promise<boolean> {
    const { view, field } = one
    if (this.#tried.has(keyOf(one))) return false
    // A star may have many such fields, so those that the statement does not name are tried together.
    const unnamed = this.#candidates().mixed.filter(
      other => !this.#statement.names.has(folded(other.field.name)) && !this.#tried.has(keyOf(other)),
    )
    const found = unnamed.some(other => other.view === view && other.field.id === field.id)
      ? await this.usesOf(unnamed, { isPlaced: false })
      : null
    if (found === null || !found.uses.every(use => unnamed.every(other => isRight(use, other, found)))) return await this.#try(one)
    for (const other of unnamed) {
      other.view.readings.set(other.field.id, plainReadingFor(found) ?? 'any')
      this.#tried.set(keyOf(other), [])
    }
    return true
  }

  async #try(one: ViewField, hasFailed = true): Promise<boolean> {
    const { view, field } = one
    if (this.#tried.has(keyOf(one))) return false
    this.#tried.set(keyOf(one), [])
    const complete = await this.usesOf([one])
    const misused = complete === null ? (this.#misusedTexts ??= await this.#findMisusedTexts()) : []
    const anyTyped = misused.filter(other => keyOf(other) !== keyOf(one))
    const found = complete ?? (await this.usesOf([one], { anyTyped }))
    if (found === null) return false
    const { uses } = found
    const has = (...kinds: Use['kind'][]): boolean => uses.some(({ kind }) => kinds.includes(kind))
    const isIndexed = has('member') && uses.every(({ member = '1' }) => /^\d+$/.test(member))
    // `code[1]` of a text is a character. It is an element of a list that the column has as JSON only if a character does not bind there.
    if (isIndexed && scalarTypesOf(field).join() === 'VARCHAR') {
      this.#misusedTexts ??= await this.#findMisusedTexts()
      if (has('order', 'number') || !this.#misusedTexts.some(other => keyOf(other) === keyOf(one))) return false
    }
    const isNumber = field.parts.length === 1 && isNumeric(scalarTypesOf(field)[0]!)
    // A filter that leaves out a word must also work while no row has that word.
    if (isNumber && !has('word')) return false
    const isText = field.parts.length === 1 && !isNumber && !has('member')
    // DuckDB may take a VARIANT for a number where it has a function for texts too.
    const isNumbers = has('order', 'number') && (!isText || (await this.usesOf([], { anyTyped })) === null)
    const isComputed = isNumbers || has('equality')
    // A text column has objects as JSON, and a JSON function fails at its other texts.
    const isParsed = has('json') && scalarTypesOf(field)[0] === 'VARCHAR'
    if (isText && !isComputed && !(isParsed && hasFailed)) {
      if (!hasFailed) this.#tried.delete(keyOf(one))
      return false
    }
    const isOpen = (use: Use, all: Uses): boolean => {
      if (!isText) return !isRight(use, one, all)
      const isPlaced = use.spans.length > 0
      return use.kind === 'json'
        ? isParsed && isPlaced
        : use.kind === 'equality' || (isNumbers && (/^(order|number|value)$/.test(use.kind) || (use.kind === 'sort' && isPlaced)))
    }
    const open = uses.filter(use => isOpen(use, found))
    this.#tried.set(
      keyOf(one),
      open.every(({ spans }) => spans.length > 0)
        ? open.filter(({ kind }) => kind !== 'text' && kind !== 'json').flatMap(({ spans }) => spans)
        : [],
    )

    const plain = complete === null ? undefined : plainReadingFor(complete)
    if (plain !== undefined) return view.readings.set(field.id, plain).size > 0

    const type = isComputed || scalarTypesOf(field).some(isNumeric) ? (numericAmong(scalarTypesOf(field)) ?? 'DOUBLE') : commonTypeOf(field)
    const added = [
      ...Map.groupBy(
        open.flatMap(use => use.spans.map(span => ({ use, span }))),
        ({ span }) => `${span.start} ${span.end}`,
      ).values(),
    ]
      .flatMap(same => {
        const { use, span } = same[0]!
        const conversion = same.length === 1 ? this.#conversionFor(use, one, has('member') ? 'DOUBLE' : type) : null
        return conversion === null ? [] : { ...span, ...conversion, key: JSON.stringify([keyOf(one), use.kind, use.exactType]) }
      })
      .filter(({ start, end }) => !this.#conversions.some(other => other.start === start && other.end === end))
    if (open.length > 0 || complete === null) {
      const standIns = [...this.#conversions, ...added].map(({ start, end, type: to }): Edit => ({
        start,
        end,
        before: 'CASE WHEN (',
        after: `) IS NULL THEN NULL::${to === 'VARIANT' ? 'DOUBLE' : to} END`,
      }))
      // The fields of text come first, so each use of any other must show in a plan with their real types.
      const doubles = this.#candidates().texts.filter(isReadAsNumber)
      const context = isText && complete === null ? { anyTyped } : { doubles }
      const left = await this.usesOf([one], { ...context, sql: edited(this.#sql, standIns).sql, isPlaced: false })
      if (left === null || left.uses.some(use => isOpen(use, left))) return false
    }
    if (open.some(use => use.kind === 'equality' && use.isComputed === true)) {
      if (this.#hasComputedEquality) return false
      this.#hasComputedEquality = true
    }
    this.#conversions.push(...added)
    if (added.length > 0) this.columnNames = found.columnNames
    if (!isText) view.readings.set(field.id, has('member') ? 'objects' : 'any')
    return true
  }

  /** `type` is that of the field where the statement computes with it. */
  #conversionFor({ kind, exactType }: Use, { view, field }: ViewField, type: string): Pick<Conversion, 'type' | 'body'> | null {
    const types = scalarTypesOf(field)
    const fail = (to: string, variant: string): string =>
      this.#statement.gaps.raise(
        this.misfitOf(view, field, to),
        { value: `to_json(${variant})::VARCHAR` },
        kind === 'equality' ? to : undefined,
      )
    if (view.mayBeUnion(field.parts)) return null
    if (kind === 'json') return { type: 'JSON', body: convert.variantToJson }
    if (kind === 'truth') return { type: 'BOOLEAN', body: variant => convert.variantToTruth(variant, fail('BOOLEAN', variant)) }
    if (kind === 'text' || (kind === 'spelling' && types.every(one => one === '' || one === 'VARCHAR' || one === 'JSON' || isInteger(one))))
      return { type: 'VARCHAR', body: convert.variantToText }
    if (kind === 'sort' && types.includes('JSON')) return { type: 'VARIANT', body: convert.variantToSortKey }
    if (kind === 'equality' || kind === 'order') {
      const isWhole =
        exactType !== undefined && (isInteger(type) || (exactType === 'integer' && kind === 'equality' && !types.some(isNumeric)))
      const to = isWhole ? 'HUGEINT' : 'DOUBLE'
      const form = { type: to, mayRound: exactType === undefined, word: convert.wordFor(kind, to), takesCodes: true }
      return { type: to, body: variant => convert.variantToNumber(variant, form, fail(to, variant)) }
    }
    if (kind === 'member' || convert.variantToType('', type, '') === null) return null
    return { type, body: variant => convert.variantToType(variant, type, fail(type, variant))! }
  }

  /** A conversion has only the value. This finds the first record that has it. */
  async #locate({ view, field }: ViewField, value: string): Promise<Sighting> {
    const { job, gaps } = this.#statement
    const watched = (other: Field, own: string, result: string): string => {
      const isFound = `${shortened(`to_json(${own})::VARCHAR`)} = ${literal(value)}`
      return other.id === field.id ? `CASE WHEN ${isFound} THEN ${gaps.raise({ text: '' }, view.place)} ELSE ${result} END` : result
    }
    const search = `SELECT count(to_json(${identifier(field.id.split('\0')[0]!)})) FROM (${view.select({ field, watched })})`
    const found = await job.select(search, 1, 'covered').then(
      () => null,
      (error: unknown) => gaps.behind(error),
    )
    return { ...found?.sighting, value }
  }
}

function keyOf({ view, field }: ViewField): string {
  return `${view.topic.name}\0${field.id}`
}

function isReadAsNumber({ view, field }: ViewField): boolean {
  return view.readings.get(field.id) === 'order'
}

function typeWanted(view: WholeView, field: Field): string {
  return isReadAsNumber({ view, field }) || view.readings.get(field.id) === 'integers' ? 'DOUBLE' : commonTypeOf(field)
}

/** Returns a reading that serves all uses without a VARIANT, which takes several times as long. */
function plainReadingFor({ uses, isShown }: Uses): Reading | undefined {
  const kinds = new Set(uses.map(({ kind, exactType }) => exactType ?? kind))
  return isShown ? undefined : (['presence', 'order', 'double'] as const).find(reading => kinds.isSubsetOf(new Set([reading])))
}

/** Whether DuckDB gets a use right if the field is a VARIANT whose numbers have one type. */
function isRight({ kind, member, isInside }: Use, { view, field }: ViewField, { isShown }: Uses): boolean {
  if (view.mayBeUnion(field.parts)) return kind === 'presence'
  if (isInside === true) return true
  const types = scalarTypesOf(field)
  const areScalars = types.every(type => type !== '' && type !== 'JSON')
  // Unlike a struct, a VARIANT tells the case of names apart.
  if (kind === 'member')
    return areScalars || types.includes('JSON') || field.parts.flatMap(withDescendants).some(({ name }) => name === member)
  // Numbers come before texts, which a result with the field shows.
  if (kind === 'sort') return isShown && !types.includes('JSON')
  return kind === 'text' ? areScalars : /^(presence|whole|double|word|encoded)$/.test(kind)
}
