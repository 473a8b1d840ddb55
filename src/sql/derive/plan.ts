/** The input types and the compiled query of a derived topic, as they are stored in the journal (docs/internals/FORMATS.md, "Derived topics"). */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { rowFieldsOf } from '../../topics/row-fields.ts'
import type { RowShape } from '../../topics/row-fields.ts'

/** The version of the plan format. A broker does not run a plan of a higher version, and the derived topic waits (ADR 24). */
export const planFormat = 5

/** Increase this number whenever the compiler returns a different plan for a query. Stored queries are then compiled again. */
export const compilerVersion = 1

/** The members of an object, or of the objects in a list, each with its nested members. A null name stands for every key of a map. */
export type Members = readonly (readonly [name: string | null, members?: Members])[]

export interface FieldPath {
  /** The names as the producer has written them. */
  readonly path: readonly string[]
  /** Set if so many names lead to a list that the query unnests. The others are then within the element that a row stems from. */
  readonly listDepth?: number
  /**
   * Set if the statement returns `positionsName`: the lists on the path that the query unnests. Each has the number of names that lead to
   * it, and its level, which counts the lists that the row has been joined with before.
   */
  readonly lists?: readonly (readonly [depth: number, level: number])[]
}

export interface UsedField extends ValueField {
  /** Set on an object of which expressions use only these members, and not the whole. */
  readonly isPartial?: true
  /** Set on the BINARY column of a recursive or empty part: whether expressions get it as JSON (`decoded-fields.ts`). */
  readonly isDecoded?: boolean
}

/** A field whose text the statement reads (ADR 24). */
export interface FieldText {
  readonly path: readonly string[]
  /** For a list, the text may be its elements joined by `elementSeparator`, or their number. Any other value then fails its record. */
  readonly form: 'json' | 'elements' | 'count'
}

/** What a query has beyond the proved forms (`forms.ts`). */
export interface Unproved {
  readonly constructs: readonly string[]
  /** In a plan without `rules`, which has no `wholes`: the fields that lose later members. */
  readonly converted: readonly string[]
  /** Set if the query casts bytes to text. */
  readonly castsBytes?: true
}

/** A field that the query only passes on. Its text is copied (ADR 24). */
export interface Copy extends FieldPath {
  /** An index into `Compiled.members`. If the plan has no members, the field is the whole value. */
  readonly member: number
  /** Set if the field is only selected by a `*`. The copy then keeps only these members. */
  readonly members?: Members
  /** With `members`: the paths within the field that are kept with all their members, and those that are kept only while they are empty. */
  readonly whole?: readonly (readonly string[])[]
  readonly empty?: readonly (readonly string[])[]
}

/** The structure of a JSON value. A scalar is named by the type that its column gets without a hint. */
export type Outline =
  | 'null'
  | 'boolean'
  | 'long'
  | 'double'
  | 'string'
  | 'date'
  | 'timestamp'
  | { readonly kind: 'amount'; readonly places: number }
  | { readonly kind: 'list' | 'map'; readonly of: Outline }
  | { readonly kind: 'object'; readonly members: readonly (readonly [name: string, Outline])[] }

/** How the records of a source become rows. */
export interface SourceShape {
  /** The typed columns that the query's expressions use, with the types that they had when the query was set. */
  readonly fields: readonly UsedField[]
  /** `fields`, and also the columns that the query only passes on. The statement sees NULL in the latter. */
  readonly named?: readonly ValueField[]
  readonly copies?: readonly Copy[]
  /** The objects that a `*` stands for, with the fields that they had when the query was set. */
  readonly stars?: readonly (FieldPath & { readonly known: readonly string[] })[]
  /** The objects that expressions take whole, with the members that their types have. A value in any other member fails its record. */
  readonly wholes?: readonly (FieldPath & { readonly members: Members })[] | undefined
  /** The fields in the column `textsName`. The lists of all sources have the same length, with null for a text that only others have. */
  readonly texts?: readonly (FieldText | null)[]
  /** The parts of the record, such as `timestamp`, that the query reads without a qualifier. A message with such a field fails its record. */
  readonly bare?: readonly string[] | undefined
  /**
   * The dotted paths of the scalar fields that also take the values of their names in another letter case, as the columns of the source do.
   * Absent in plans of releases before 0.12.0.
   */
  readonly anyCase?: readonly string[] | undefined
  /** The fixed columns, which every topic has, that the query names. */
  readonly own: readonly string[]
  /** The typed columns with times that the query passes on unchanged. The statement reads them from `exactName`. */
  readonly exact?: readonly string[]
  /** Conditions that each record with rows passes: SQL that returns the numbers of those that fail one, and the paths that it reads. */
  readonly filters?: readonly { readonly rejects: string; readonly paths: readonly (readonly string[])[] }[]
}

/** The part of a source's survey that a plan keeps. */
export interface Surveyed {
  /** The fields that the query names, and that have objects or lists, but also scalars or a text column. */
  readonly mixed: readonly (readonly string[])[]
  /** The objects that the query takes whole, and whose members are too many for a struct. */
  readonly maps: readonly (readonly string[])[]
  /** Set if the typed columns are too few to tell whether the messages are Debezium's events. */
  readonly hasEnvelopes?: boolean
}

export interface SourcePlan extends SourceShape {
  /** The configs of the source that say how its values are read, as they were when the query was set. */
  readonly configs: Readonly<Record<string, string>>
  /** The schemas whose field names the query uses, the newest first. */
  readonly schemaIds: readonly number[]
  /** What its records have shown besides the types of their fields. Absent in plans of releases before 0.11.0. */
  readonly surveyed?: Partial<Surveyed> | undefined
}

export interface Compiled {
  /**
   * The SQL that reads the relations named by `sourceName`. For each row it returns the number of the source record, then the value, key,
   * timestamp and headers, and `elementName` or `positionsName` if fields are copied from list elements. The rows are in the order of the derived topic.
   */
  readonly statement: string
  /**
   * SQL that reads the same relations and returns the numbers of records for which an expression raises an error, though not necessarily
   * all. A second column is true if another condition rejects the record, which then does not count as failed.
   */
  readonly probe: string | null
  /**
   * The names of the fields of a row; set only if some fields are copied. The statement's value is then the JSON of the fields in
   * `computed`, joined by `separator`.
   */
  readonly members?: readonly string[]
  readonly computed?: readonly number[]
  /** Each record yields one row of copies, so the statement need not run. */
  readonly onlyCopies?: true
  /** Each row has the value of its record, which no expression reads. The statement then needs only an empty one. */
  readonly passesValue?: true
  /** The query computes times without a cast, so a record fails if an expression would drop its nanoseconds. */
  readonly cutsTimes?: true | undefined
  /** The result columns of the query. */
  readonly columns: readonly { readonly name: string; readonly type: string }[]
  /** The parts of a record that the query sets. The others are those of the source record. */
  readonly sets: { readonly key: boolean; readonly timestamp: boolean; readonly headers: boolean }
  /** Those of `sets` that the query does not select, so that its rows lack them. */
  readonly omits?: readonly ('key' | 'headers')[]
  /** The query sets keys, and computes them from the key of the record alone, which a tombstone has too. */
  readonly mapsKeys?: true
  /** Whether a record can yield several rows. */
  readonly multiplies: boolean
  /** The `compilerVersion` that has made the plan. Absent in plans of releases before 0.11.0. */
  readonly compiler?: number
  /** They tell the plans without `compiler` apart: those of 0.9.0 have the first, and those of 0.10.0 have both. */
  readonly isChecked?: true
  readonly mergesUnions?: true
  /** Absent in plans of releases before 0.6.0. */
  readonly unproved?: Unproved
}

/** What was chosen when a query was set. */
export interface Rules {
  /** The indexes of the sources in which a record that yields no row, or fails, deletes its key. */
  readonly deleting: readonly number[]
  /** The user has asked for a log of events. */
  readonly asEvents?: true
}

export interface Plan extends Compiled, Pick<RowShape, 'sqlTypes'> {
  readonly v: number
  /** Absent if a release before 0.11.0 has set the query. Its rows then get the key and the headers without selecting them. */
  readonly rules?: Rules
  /** In the order of `Derivation.sources`. */
  readonly sources: readonly SourcePlan[]
  /**
   * The names of the record's parts, in lower case, that belonged to fields in all sources when the query was set. Absent in plans of
   * releases before 0.12.0, for which `recordKey` is a name like any other.
   */
  readonly fieldNames?: readonly string[] | undefined
  /** By source: the outline of its rows. Absent if the query sets `value`, or if only rows can tell the type of a field. */
  readonly outlines?: readonly Outline[]
  /** An earlier query of the topic has set keys. */
  readonly hadOtherKeys?: true
  /** Without `rules`: a record that yields no row becomes a tombstone, also if the topic is not compacted. */
  readonly passesDeletes?: true
  /** Without `rules`: the keys of its rows are not all known, so each rejected key gets a tombstone. The topic has stopped once to say so. */
  readonly showsKeys?: true
  /** Whether a record can yield no row. Absent in plans of 0.4.0, as is `readsStates`. */
  readonly mayDrop?: boolean
  /** Whether, when the query was set, a source had states of keys (`hasStates`) or the changes of a database. */
  readonly readsStates?: boolean
  /** With `readsStates`: such a source may have events instead (`mayBeEvents`), and the query has not had to choose. */
  readonly mayBeEvents?: true
  /** The deletes of a source did not reach the topic when this query or an earlier one was set, ran, or was replaced. */
  readonly droppedDeletes?: true
  /** Whether this query or an earlier one loses deletes or truncates of a database. Absent in plans of 0.5.0. */
  readonly losesChanges?: boolean
  /** Whether a record that yields no row never becomes a tombstone. Absent unless the user has chosen. */
  readonly skipsFiltered?: boolean
  /** The paths of columns that earlier queries of the topic wrote, and this one does not. */
  readonly formerFields?: readonly string[]
}

/** The parts of a plan that say how its rows are computed. */
type Evaluation = Pick<Compiled, 'statement' | 'probe' | 'members' | 'computed' | 'unproved'> & { readonly sources: readonly SourceShape[] }

/** Releases 0.5.0 to 0.9.0 stored a plan of format 1, with up to three later forms that each replace parts of it. */
interface StoredPlan extends Plan {
  readonly later?: Pick<Plan, 'v' | 'probe'> & { readonly statement?: string; readonly fields: readonly (readonly ValueField[] | null)[] }
  readonly withTexts?: Evaluation
  readonly withPositions?: Evaluation
}

/** A plan of an earlier format that is stored again gets the current version, because it has lost the forms for earlier releases. */
export function planText(plan: Plan): string {
  return JSON.stringify({ ...plan, v: planFormat })
}

/** Parses the plan of a derivation. Its `v` is 1 only if release 0.4.0 has set the query. */
export function planOf({ plan: text }: { readonly plan: string }): Plan {
  const { later, withTexts, withPositions: newest = withTexts, ...plan } = JSON.parse(text) as StoredPlan
  if (later === undefined) return plan
  const { fields, ...parts } = later
  if (newest === undefined) {
    const sources = plan.sources.map((one, at) => (fields[at] === null ? one : { ...one, named: one.fields, fields: fields[at]! }))
    return { ...plan, ...parts, sources }
  }
  const { members: _members, computed: _computed, ...same } = plan
  const sources = plan.sources.map(({ configs, schemaIds }, at) => ({ ...newest.sources[at]!, configs, schemaIds }))
  return { ...same, ...parts, ...newest, sources }
}

/** Whether the plan may run. One of an earlier compiler must first pass `upgraded`. */
export function isCurrent({ compiler = 0 }: Plan): boolean {
  return compiler >= compilerVersion
}

/** Characters that no JSON text contains. */
export const separator = '\u0001'
export const elementSeparator = '\u0002'

/** The prefix of the names that the compiled statement uses internally. */
export const hiddenPrefix = '__bayou_'
/** The column with the number of a source record among the records that are evaluated together. */
export const rowName = `${hiddenPrefix}row`
/** A list that orders the rows of one record. */
export const orderName = `${hiddenPrefix}order`
/** A struct with the columns of `SourceShape.exact`, whose times have their nanoseconds. */
export const exactName = `${hiddenPrefix}exact`
/** A struct with the texts of `SourceShape.texts`, named by their indexes. */
export const textsName = `${hiddenPrefix}texts`
/** The text of the list element that a row stems from. */
export const elementName = `${hiddenPrefix}element`

/** A text with `level:position ` for each list that a row stems from. Positions begin at 1. */
export const positionsName = `${hiddenPrefix}positions`

export function sourceName(index: number): string {
  return `${hiddenPrefix}source_${index}`
}

/** Whether each row goes to the partition with the number of its source partition. */
export function keepsPartitions({ sets, omits, sources }: Plan): boolean {
  return (!sets.key || omits?.includes('key') === true) && sources.length === 1
}

/** Whether a record of the source with this index deletes its key if it yields no row. */
export function deletesKeys({ sets, rules, skipsFiltered, passesDeletes }: Plan, source: number, isCompacted: boolean): boolean {
  return !sets.key && skipsFiltered !== true && (rules?.deleting.includes(source) ?? (isCompacted || passesDeletes === true))
}

/** Whether the derived messages are made of the bytes of the source messages, and not of fields. */
export function passesBytes({ columns, sources }: Plan): boolean {
  return columns.some(({ name }) => name === 'value') && sources[0]!.own.includes('value')
}

/** Whether the messages of a query have the fields of the source's messages, as with a plain `SELECT *`. */
export function passesMessages(plan: Plan): boolean {
  return passesBytes(plan) && rowFieldsOf(plan) === null
}

/** Whether a derived topic may have rows with another key than that of their record. Release 0.4.0 keeps no trace of earlier queries. */
export function hasHadOtherKeys(derivation: { readonly plan: string; readonly revision: number }): boolean {
  const { v, sets, hadOtherKeys } = planOf(derivation)
  return sets.key || hadOtherKeys === true || (v === 1 && derivation.revision > 0)
}

/** Whether a topic's query has always kept the keys of its source. A computed key with the same bytes may stand for another person. */
export function hasItsKeys({ derivation }: Pick<TopicRecord, 'derivation'>): boolean {
  return derivation !== undefined && !hasHadOtherKeys(derivation)
}
