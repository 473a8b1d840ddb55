/**
 * Reads the values or the keys of one file in the format `auto`. It detects what each record is: a value of a registered schema, which is
 * read as a consumer with the newest version of that schema would read it; or a JSON object; or else bytes.
 */
import type { FieldNode } from '../field-node.ts'
import { braceOpen, skipPrelude } from '../json/json-syntax.ts'
import { LayoutReader } from '../layout/layout-reader.ts'
import type { Layout } from '../layout/layout.ts'
import type { LeafType } from '../leaf-column.ts'
import { ValueSchema } from '../schema-growth.ts'
import type { ValueField } from '../schema-growth.ts'
import { SchemaDispatch, wantedOf } from '../schema/schema-dispatch.ts'
import type { Decoder } from '../schema/schema-dispatch.ts'
import { areLongs, isGrpcFrame } from '../schema/false-ids.ts'
import { findHeader, idHeaders, refAt } from '../schema/schema-ids.ts'
import type { RecordParts, SchemaRef, Span } from '../schema/schema-ids.ts'
import { keyParent } from '../schema/schema-readers.ts'
import type { SchemaOptions } from '../schema/schema-readers.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { keyOwner, schemaOwner } from '../value-fields.ts'
import type { ColumnPath } from '../value-fields.ts'
import { isUnread } from '../as-bytes-reasons.ts'
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { keyDocuments, valueDocuments } from './documents.ts'
import { jsonMark, subjectKey, unknownKey, unknownMax } from './marks.ts'
import type { RecordPart } from './marks.ts'
import type { Move } from './moves.ts'
import { addColumns, readingOf, withDeclaredTypes } from './readings.ts'
import type { Reading } from './readings.ts'
import { addSchemaColumn, schemaNote } from './schema-column.ts'
import type { SchemaNote } from './schema-column.ts'

/** The bytes with which a schema id, a JSON object, `null`, white space or a byte order mark begins. */
const firstBytes = Uint8Array.from({ length: 256 }, (_, byte) => Number('\0\x01{n \t\r\n\xef'.includes(String.fromCharCode(byte))))
/** Numbers of 64 bits look like values with many schema ids. Once a file has this many unknown ids, those of further numbers are ignored. */
const longIdsMax = 256

interface AutoOptions extends SchemaOptions {
  readonly table: readonly ValueField[]
  readonly columnsMax: number
}

export class AutoReader {
  readonly #part: RecordPart
  readonly #options: AutoOptions
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #parent: () => FieldNode | null
  readonly #dispatch: SchemaDispatch
  readonly #documents: Decoder
  readonly #marks = new Set<string>()
  /** Schema ids that the registry does not have, or for which it did not answer. */
  readonly #missing = new Set<SchemaRef>()
  readonly #moves: { readonly moves: readonly Move[]; readonly values: LayoutReader; readonly above: ColumnPath }[] = []
  readonly #header: Span = { start: -1, end: -1 }
  #hasDocuments = false
  #lacksSubject = false
  #hasFalseIds = false
  /** The unknown id of the last number of 64 bits. A run of such numbers counts as one record. */
  #longId = -1

  constructor(part: RecordPart, options: AutoOptions, schema: ValueSchema, columns: TypedColumns) {
    this.#part = part
    this.#options = options
    this.#schema = schema
    this.#columns = columns
    this.#parent = part === 'key' ? keyParent(schema) : () => schema.root
    this.#documents = this.#documentsOf(undefined)
    this.#dispatch = new SchemaDispatch(part, {
      find: ref => this.#find(ref),
      foreign: part === 'key' ? undefined : options.schemas?.foreign,
      message: part === 'key' ? undefined : options.message,
      decoderOf: (layout, ref) => this.#decoderOf(layout, ref!),
    })
  }

  /** The schema ids in the records that have not been looked up yet, each with its number of records. */
  get unknown(): ReadonlyMap<SchemaRef, number> {
    return this.#dispatch.unknown
  }

  /** The dotted names of the fields that lack a value, because it is in the column of a branch that its union has lost. */
  get moved(): string[] {
    return this.#moves.flatMap(({ moves, values: { unusedBranches }, above }) => {
      const nameOf = (path: readonly string[]): string => [...above, ...path].join('.') || '*'
      return moves.filter(({ from }) => !unusedBranches.has(nameOf(from))).map(({ to }) => nameOf(to))
    })
  }

  get marks(): string[] {
    const unknown = wantedOf([...this.unknown, ...Array.from(this.#missing, ref => [ref, 1] as const)]).slice(0, unknownMax)
    return [...this.#marks, ...(this.#hasDocuments ? [jsonMark] : []), ...unknown.map(ref => `${unknownKey(ref)}=unknown`)]
  }

  /**
   * Sets the schema for the following values that have no id, if the topic names a subject for them. Default: the subject's latest version.
   */
  assume(ref: SchemaRef | undefined): void {
    const { subject, schemas } = this.#options
    this.#dispatch.assumed = subject === undefined ? null : (ref ?? schemas?.latestId ?? null)
    this.#lacksSubject = subject !== undefined && this.#dispatch.assumed === null
  }

  /** Returns why a value is stored as bytes, if its first bytes show that. This spares most text and binary values `read`. */
  skip(record: RecordParts): AsBytesReason | null {
    const { bytes, valueStart: start, valueEnd: end } = record
    if (start === end || this.#options.subject !== undefined) return null
    const first = bytes[start]!
    if (firstBytes[first] === 0 || (first === 0 && end - start < 5)) return this.#hasIdHeader(record) ? null : 'no-id'
    if (first !== 0 || !areLongs(bytes, start, end) || this.#hasIdHeader(record)) return null
    const id = refAt(bytes, start) as number
    if (id === this.#longId) return 'unknown-schema'
    if (this.#options.schemas?.byRef.has(id) === true) return null
    this.#longId = id
    return this.unknown.size < longIdsMax ? null : 'unknown-schema'
  }

  /** Fills a row's columns from the record's value or key. Returns null on success, or the reason why it must be stored as bytes. */
  read(record: RecordParts, row: number): AsBytesReason | null {
    const { bytes } = record
    const isKey = this.#part === 'key'
    const start = isKey ? record.keyStart : record.valueStart
    const end = isKey ? record.keyEnd : record.valueEnd
    const hasNoSchema = start < end && bytes[start] === braceOpen && record.headerCount === 0 && this.#options.subject === undefined
    if (hasNoSchema) return this.#documents(bytes, start, start, end, row)
    if (this.#hasFalseId(record, start, end)) {
      // If later records prove that the topic uses schemas, their new columns make a backfill read this one again.
      this.#schema.gaps.add(this.#schema.root)
      this.#hasFalseIds = true
      return 'no-id'
    }
    const reason = this.#dispatch.read(record, row)
    if (this.#hasFalseIds && this.#usesSchemas) this.#schema.encodeAgain()
    if (!isUnread(reason) || reason === 'limit') return reason
    if (this.#lacksSubject) this.#marks.add(`${subjectKey}=unknown`)
    const { body } = this.#dispatch
    const at = skipPrelude(bytes, body, end)
    if (at >= end || bytes[at] !== braceOpen) return reason
    const asDocument = this.#documents(bytes, start, body, end, row)
    return asDocument === 'malformed' && reason !== 'no-id' ? reason : asDocument
  }

  get #usesSchemas(): boolean {
    return this.#schema.root.byField.has(this.#part === 'key' ? keyOwner : schemaOwner)
  }

  /** Bytes of a common other form do not count as a value of another topic's schema, until the table has a row with a schema. */
  #hasFalseId(record: RecordParts, start: number, end: number): boolean {
    const [{ bytes }, { schemas, subject }] = [record, this.#options]
    if (bytes[start] !== 0 || end - start <= 5 || subject !== undefined || this.#usesSchemas) return false
    const id = refAt(bytes, start) as number
    if (schemas?.ofOthers?.has(id) !== true) return false
    const isProtobuf = (schemas.byRef.get(id) as Layout | undefined)?.format === 'protobuf'
    if (!areLongs(bytes, start, end) && !(isProtobuf && isGrpcFrame(bytes, start, end, id))) return false
    return !this.#hasIdHeader(record)
  }

  #hasIdHeader(record: RecordParts): boolean {
    if (record.headerCount === 0) return false
    findHeader(record, idHeaders[this.#part], this.#header)
    return this.#header.start >= 0
  }

  #documentsOf(declared: object | undefined): Decoder {
    const [schema, columns, hints] = [this.#schema, this.#columns, this.#options.jsonHints ?? []]
    const decode =
      this.#part === 'key' ? keyDocuments(schema, columns, this.#parent, declared) : valueDocuments(schema, columns, hints, declared)
    return (bytes, start, body, end, row) => {
      const reason = decode(bytes, start, body, end, row)
      this.#hasDocuments ||= !isUnread(reason)
      return reason
    }
  }

  #find(ref: SchemaRef): Layout | Decoder | undefined {
    const known = this.#options.schemas?.byRef.get(ref)
    const declared = this.#options.schemas?.connect?.get(ref)
    if (known === 'json') return this.#noting(declared === undefined ? this.#documents : this.#documentsOf(declared), ref, null)
    if (known === 'unknown-schema' || known === 'registry') this.#missing.add(ref)
    return typeof known === 'string' ? () => known : known && withDeclaredTypes(known)
  }

  #decoderOf(writer: Layout, ref: SchemaRef): Decoder {
    const schema = this.#schema
    const { reader, layout, key, hash, moves } = this.#readingOf(writer, ref)
    this.#marks.add(`${key}=${hash}`)
    const values: LayoutReader = new LayoutReader(layout, schema, this.#columns, () => {
      const parent = this.#parent()
      if (parent === null) return null
      if (this.#part === 'value') addSchemaColumn(schema)
      addColumns(reader, schema, parent)
      if (moves.length > 0) this.#moves.push({ moves, values, above: parent.path })
      for (const { type, path } of schema.leaves) this.#columns.leaf(type as LeafType, path)
      return parent
    })
    if (this.#part === 'key') return (bytes, _start, body, end, row) => values.fill(bytes, body, end, row)
    return this.#noting((bytes, start, body, end, row) => values.read(bytes, start, body, end, row), ref, writer)
  }

  /** If fixed columns lack a field of the newest schema, a value is read with its own, so that it still fills the columns that it filled. */
  #readingOf(writer: Layout, ref: SchemaRef): Reading {
    const { schemas, hasFixedColumns = false, table, columnsMax } = this.#options
    const reading = readingOf(this.#part, ref, writer, schemas?.newest)
    if (!hasFixedColumns) return reading
    const trial = new ValueSchema(table, [], { columnsMax, widens: true })
    const parent = this.#part === 'key' ? keyParent(trial)() : trial.root
    if (parent !== null) addColumns(reading.reader, trial, parent)
    return trial.leaves.some(({ isNew }) => isNew) ? readingOf(this.#part, ref, writer, undefined) : reading
  }

  /** Wraps a decoder of values so that it also fills the struct column `valueSchema`, which has the id and name of each value's schema. */
  #noting(decode: Decoder, ref: SchemaRef, writer: Layout | null): Decoder {
    if (this.#part === 'key') return decode
    const id = this.#options.schemas?.ids?.get(ref) ?? ref
    let note: SchemaNote | undefined
    return (bytes, start, body, end, row) => {
      const reason = decode(bytes, start, body, end, row)
      if (!isUnread(reason)) (note ??= schemaNote(this.#schema, this.#columns, id, writer))(row, bytes, body)
      return reason
    }
  }
}
