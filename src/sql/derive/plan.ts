/** The compiled query of a derived topic, as it is stored in the journal (docs/internals/FORMATS.md, "Derived topics"). */
import type { ValueField } from '../../../storage/values/value-fields.ts'

/**
 * The version of the plan format. Plans of format 1 have no `copies` and still run unchanged. Release 0.4.0 runs only format 1, so
 * `planText` stores every plan in a form that it can run.
 */
export const planFormat = 2
/** The format of a plan that skips filtered records. Release 0.5.0 would delete their keys, and holds such a topic up instead. */
export const skippingFormat = 3

/** The members of an object, or of the objects in a list, each with its nested members. A null name stands for every key of a map. */
export type Members = readonly (readonly [name: string | null, members?: Members])[]

/** A field that the query only passes on. Its text is copied (ADR 102). */
export interface Copy {
  /** An index into `Compiled.members`. If the plan has no members, the field is the whole value. */
  readonly member: number
  /** The path of the field, with the names as the producer has written them. */
  readonly path: readonly string[]
  /** Set if the field is only selected by a `*`. The copy then keeps only these members. */
  readonly members?: Members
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
  | { readonly kind: 'list'; readonly of: Outline }
  | { readonly kind: 'map'; readonly of: Outline }
  | { readonly kind: 'object'; readonly members: readonly (readonly [name: string, Outline])[] }

/** How the records of a source become rows. */
export interface SourceShape {
  /** The typed columns that the query's expressions use, with the types that they had when the query was set. */
  readonly fields: readonly ValueField[]
  /** `fields`, and also the columns that the query only passes on. The statement sees NULL in the latter. */
  readonly named?: readonly ValueField[]
  readonly copies?: readonly Copy[]
  /** The objects that a `*` stands for, with the fields that they had when the query was set. */
  readonly stars?: readonly { readonly path: readonly string[]; readonly known: readonly string[] }[]
  /**
   * Names of parts of the record, such as `key`, that the query uses without a qualifier. The query would be refused as ambiguous if
   * messages had a field of such a name.
   */
  readonly bare?: readonly string[]
  /** The fixed columns, which every topic has, that the query names. */
  readonly own: readonly string[]
  /** The typed columns with times that the query passes on unchanged. The statement reads them from `exactName`. */
  readonly exact?: readonly string[]
}

export interface SourcePlan extends SourceShape {
  /** The configs of the source that say how its values are read, as they were when the query was set. */
  readonly configs: Readonly<Record<string, string>>
  /** The schemas that its records are read as, the newest first. */
  readonly schemaIds: readonly number[]
}

export interface Compiled {
  /**
   * The SQL that reads the relations named by `sourceName`. For each row it returns the number of the source record, then the value, key,
   * timestamp and headers. The rows are in the order of the derived topic.
   */
  readonly statement: string
  /**
   * SQL that reads the same relations and returns the numbers of records for which an expression raises an error, though not necessarily
   * all. A second column is true if another condition rejects the record, which then does not count as failed.
   */
  readonly probe: string | null
  /** The statement for release 0.4.0, whose value is the JSON of the whole row. Set only if it differs from `statement`. */
  readonly printing?: string
  /**
   * The names of the fields of a row; set only if some fields are copied. The statement's value is then the JSON of the fields in
   * `computed`, joined by `separator`.
   */
  readonly members?: readonly string[]
  readonly computed?: readonly number[]
  /** Each record yields one row of copies, so the statement need not run. */
  readonly onlyCopies?: true
  /** The result columns of the query. */
  readonly columns: readonly { readonly name: string; readonly type: string }[]
  /** The parts of a record that the query sets. The others are those of the source record. */
  readonly sets: { readonly key: boolean; readonly timestamp: boolean; readonly headers: boolean }
  /** The query sets keys, and computes them from the key of the record alone, which a tombstone has too. */
  readonly mapsKeys?: true
  /** Whether a record can yield several rows. */
  readonly multiplies: boolean
}

export interface Plan extends Compiled {
  readonly v: number
  /** In the order of `Derivation.sources`. */
  readonly sources: readonly SourcePlan[]
  /** By source: the outline of its rows. Absent if the query sets `value`, or if only rows can tell the type of a field. */
  readonly outlines?: readonly Outline[]
  /** An earlier query of the topic has set keys. */
  readonly hadOtherKeys?: true
  /** A record that yields no row becomes a tombstone, also if the topic is not compacted. */
  readonly passesDeletes?: true
  /** Whether a record can yield no row. Absent in plans of 0.4.0, as is `readsStates`. */
  readonly mayDrop?: boolean
  /** Whether, when the query was set, a source had states of keys (`hasStates`) or the changes of a database. */
  readonly readsStates?: boolean
  /** The deletes of a source did not reach the topic when this query or an earlier one was set, ran, or was replaced. */
  readonly droppedDeletes?: true
  /** Whether this query or an earlier one loses deletes or truncates of a database. Absent in plans of 0.5.0. */
  readonly losesChanges?: boolean
  /** Whether a record that yields no row never becomes a tombstone. Absent unless the user has chosen. */
  readonly skipsFiltered?: boolean
  /** The paths of columns that earlier queries of the topic wrote, and this one does not. */
  readonly formerFields?: readonly string[]
}

/** A plan as it is stored: a plan of format 1, with the parts that differ in a later format under `later`. */
interface StoredPlan extends Plan {
  readonly later?: Pick<Plan, 'v' | 'probe'> & { readonly statement?: string; readonly fields: readonly (readonly ValueField[] | null)[] }
}

/**
 * Serializes a plan so that release 0.4.0 can run it as one of format 1, which types all named fields and prints them as JSON. That release
 * gets no probe, because it would mistake rejected records for failed ones.
 */
export function planText({ v, statement, printing, probe, sources, ...same }: Plan): string {
  const stored: StoredPlan = {
    ...same,
    v: 1,
    statement: printing ?? statement,
    probe: null,
    sources: sources.map(({ named, ...source }) => ({ ...source, fields: named ?? source.fields })),
    later: {
      v,
      probe,
      ...(printing !== undefined && { statement }),
      fields: sources.map(({ named, fields }) => (named === undefined ? null : fields)),
    },
  }
  return JSON.stringify(stored)
}

/** Parses the plan of a derivation. Its `v` is 1 only if release 0.4.0 has set the query. */
export function planOf({ plan: text }: { readonly plan: string }): Plan {
  const { later, ...plan } = JSON.parse(text) as StoredPlan
  if (later === undefined) return plan
  const { fields, ...parts } = later
  const sources = plan.sources.map((source, at) =>
    fields[at] === null ? source : { ...source, named: source.fields, fields: fields[at]! },
  )
  return { ...plan, ...parts, sources }
}

/** A character that no JSON text contains. */
export const separator = '\u0001'

/** The prefix of the names that the compiled statement uses internally. */
export const hiddenPrefix = '__bayou_'
/** The column with the number of a source record among the records that are evaluated together. */
export const rowName = `${hiddenPrefix}row`
/** A list that orders the rows of one record. */
export const orderName = `${hiddenPrefix}order`
/** A struct with the columns of `SourceShape.exact`, whose times have their nanoseconds. */
export const exactName = `${hiddenPrefix}exact`

export function sourceName(index: number): string {
  return `${hiddenPrefix}source_${index}`
}

/** Whether each row goes to the partition with the number of its source partition. */
export function keepsPartitions({ sets, sources }: Plan): boolean {
  return !sets.key && sources.length === 1
}

/** Whether the derived messages are made of the bytes of the source messages, and not of fields. */
export function passesBytes({ columns, sources }: Plan): boolean {
  return columns.some(({ name }) => name === 'value') && sources[0]!.own.includes('value')
}

/** Whether a derived topic may have rows with another key than that of their record. Release 0.4.0 keeps no trace of earlier queries. */
export function hasHadOtherKeys(derivation: { readonly plan: string; readonly revision: number }): boolean {
  const { v, sets, hadOtherKeys } = planOf(derivation)
  return sets.key || hadOtherKeys === true || (v === 1 && derivation.revision > 0)
}
