/**
 * Provides, for each source record of a derived topic, the JSON document from which fields are copied: the text of a field that the query
 * only passes on is copied (`Copy`). A *step* is one evaluation of the query over some records.
 *
 * A plain JSON value is used as it is. Avro and Protobuf are printed from their bytes (ADR 24), and JSON with a schema from its columns.
 */
import type { RecordCursor } from '../../../../../protocol/records/record.ts'
import type { AsBytesReason } from '../../../../../storage/values/as-bytes-reasons.ts'
import { readingOf, withDeclaredTypes } from '../../../../../storage/values/auto/readings.ts'
import { AvroPrinter } from '../../../../../storage/values/documents/avro-printer.ts'
import { isUnresolved } from '../../../../../storage/values/documents/document-printer.ts'
import type { DocumentPrinter, Selection } from '../../../../../storage/values/documents/document-printer.ts'
import { ProtobufPrinter } from '../../../../../storage/values/documents/protobuf-printer.ts'
import { braceOpen, skipPrelude } from '../../../../../storage/values/json/json-syntax.ts'
import type { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { SchemaDispatch, wantedOf } from '../../../../../storage/values/schema/schema-dispatch.ts'
import type { SchemaRef } from '../../../../../storage/values/schema/schema-ids.ts'
import { columnName } from '../../../../../storage/values/value-fields.ts'
import type { Copy, FieldPath, FieldText, Plan, SourceShape } from '../../../derive/plan.ts'
import { startsWith } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import type { FieldCopier } from '../json/field-copier.ts'
import { columnsOf } from '../relations.ts'
import { locate } from './locate.ts'
import type { StepRecords } from './step-records.ts'
import { typedDocumentsOf } from './typed-documents.ts'
import type { SourceOptions, TypedDocument } from './typed-documents.ts'

/** Why a record has no document, or the fields that cannot be taken from it. */
export type DocumentFailure = AsBytesReason | 'size' | readonly (Copy | FieldText)[]

/** The records of a step that are typed into one file (`typed-records.ts`), with their documents. */
export interface Typing {
  readonly records: StepRecords
  /**
   * The records that go into the file, as ascending row numbers in `records`, which has those that the derived topic processes in one step.
   */
  readonly rows: readonly number[]
  readonly documents: Documents
  readonly shape: SourceShape
  readonly options: SourceOptions
  readonly file: string
  readonly plan: Plan
  /** A message of at most so many bytes is typed whole. Its misfits may then be the fault of other fields. */
  readonly wholeBytesMax?: number
}

/** Printed documents are kept for a second reader until they have so many bytes together. */
const KEPT_BYTES_MAX = 12 * 1024 * 1024

export class Documents {
  readonly #records: StepRecords
  readonly #options: SourceOptions
  readonly #out: PrintedBytes
  readonly #isWanted: (name: string) => boolean
  readonly #dispatch: SchemaDispatch
  readonly #envelopes = new Map<string, boolean>()
  /** By row: where its printed document lies in `#out`, and its printer. The end is 0 if there is none. */
  readonly #starts: Int32Array
  readonly #ends: Int32Array
  readonly #printers: (DocumentPrinter | undefined)[]
  /** By row: the dotted paths of the fields whose values its printed document lacks. */
  readonly #lost = new Map<number, readonly string[]>()
  #isTooLarge = false
  #isBare = false

  constructor(records: StepRecords, plan: Plan, shape: SourceShape, options: SourceOptions, out: PrintedBytes, bytesMax: number) {
    const [{ schemas, subject, message }, { copies = [], stars = [], wholes = [] }] = [options, shape]
    const texts = (shape.texts ?? []).filter(text => text !== null)
    const isParsed = parsesJson(plan)
    const whole = [
      ...copies,
      ...wholes,
      ...stars.filter(({ path }) => path.length > 0),
      ...texts.filter(({ form }) => isParsed || form === 'json'),
    ]
    // What expressions read from the elements is printed too, so that a value which its column cannot hold is noticed.
    const leaves = columnsOf(shape.fields).flatMap(({ fields, children }) => (children.length === 0 ? { path: fields } : []))
    const selection = selectionOf([...whole, ...leaves.filter(leaf => texts.some(({ path }) => startsWith(leaf.path, path)))], texts, 0)
    this.#records = records
    this.#options = options
    this.#out = out
    this.#isWanted = name => selection(name) !== false
    this.#starts = new Int32Array(records.count)
    this.#ends = new Int32Array(records.count)
    this.#printers = Array.from({ length: records.count })
    this.#dispatch = new SchemaDispatch('value', {
      find(ref) {
        const known = schemas?.byRef.get(ref)
        return typeof known === 'string' ? () => (known === 'json' ? null : known) : known && withDeclaredTypes(known)
      },
      foreign: schemas?.foreign,
      message,
      decoderOf: (writer, ref) => {
        const Printer = writer.format === 'avro' ? AvroPrinter : ProtobufPrinter
        const printer = new Printer({ ...readingOf('value', ref!, writer, schemas?.newest), out, selection, bytesMax })
        return (bytes, _start, body, end, row) => {
          printer.isBare = this.#isBare
          const fault = printer.print(bytes, body, end)
          if (fault === null) this.#printers[row] = printer
          this.#isTooLarge = printer.isTooLarge
          return fault
        }
      },
    })
    this.#dispatch.assumed = subject === undefined ? null : (schemas?.latestId ?? null)
    out.used = 0
  }

  /** The schemas that the options lack. If there are any, the results so far do not count. */
  get wanted(): SchemaRef[] {
    return wantedOf(this.#dispatch.unknown)
  }

  /**
   * Returns a function that passes the document of a record to `reader`, which takes the fields in `paths` from it. A value with a schema
   * has a document only if `isPrinted` says so for its row. With `isParsed`, JSON functions read the fields.
   */
  readerOf(reader: Pick<FieldCopier, 'read'>, paths: readonly (Copy | FieldText)[], isPrinted: (row: number) => boolean, isParsed = false) {
    const typed = new Map<number, TypedDocument>()
    let bySchema: Map<unknown, number[]> | undefined
    const lostIn = (lost: readonly string[] | undefined): DocumentFailure | undefined => {
      const fields = lost && paths.filter(one => lost.some(other => needs(one, other)))
      return fields?.length ? fields : undefined
    }
    const read = (bytes: Uint8Array, start: number, end: number, hasRows: boolean): DocumentFailure | undefined =>
      reader.read(bytes, start, end, hasRows) ? undefined : 'malformed'
    return (record: RecordCursor, row: number, hasRows: boolean): DocumentFailure | undefined => {
      const found = locate(record, this.#options, this.#envelopes)
      if (typeof found === 'number') return read(record.bytes, found, record.valueEnd, hasRows)
      if (typeof found === 'object') return read(record.bytes, ...found, hasRows)
      const printed = isPrinted(row) ? this.#print(record, row, isParsed) : 'malformed'
      if (printed === null) return read(this.#out.bytes, this.#starts[row]!, this.#ends[row]!, hasRows) ?? lostIn(this.#lost.get(row))
      if (printed !== 'json') return printed
      if (!typed.has(row)) {
        const rows = (bySchema ??= this.#bySchema(isPrinted)).get(found)!
        for (const [at, one] of typedDocumentsOf(this.#records, rows, this.#options, this.#isWanted).entries()) typed.set(rows[at]!, one)
      }
      const document = typed.get(row)!
      return typeof document === 'string' ? document : (read(document.json, 0, document.json.length, hasRows) ?? lostIn(document.lost))
    }
  }

  /** Returns the printer of a record's schema, or undefined unless it is a valid value of Avro or Protobuf. */
  printerOf(record: RecordCursor, row: number): DocumentPrinter | undefined {
    if (this.#printers[row] === undefined && typeof locate(record, this.#options, this.#envelopes) === 'string') this.#print(record, row)
    return this.#printers[row]
  }

  /** Returns null if the document is now in `#out`. It tells the formats apart as `AutoReader` does. */
  #print(record: RecordCursor, row: number, isBare = false): AsBytesReason | 'size' | 'json' | null {
    const [out, dispatch] = [this.#out, this.#dispatch]
    // A document with an unresolved value has two forms.
    if (this.#ends[row]! > 0 && !this.#lost.has(row)) return null
    this.#isBare = isBare
    if (out.used > KEPT_BYTES_MAX) this.#ends.fill((out.used = 0))
    this.#starts[row] = out.used
    const reason = dispatch.read(record, row)
    const [printer, { bytes, valueEnd: end }] = [this.#printers[row], record]
    if (reason === 'limit') return this.#isTooLarge ? 'size' : reason
    if (reason !== null) return bytes[Math.min(skipPrelude(bytes, dispatch.body, end), end - 1)] === braceOpen ? 'json' : reason
    if (printer === undefined) return 'json'
    this.#ends[row] = out.used
    if (printer.lost.length > 0) this.#lost.set(row, [...printer.lost])
    return null
  }

  /** Groups the rows by their schemas, so that records of other schemas cannot affect their types. */
  #bySchema(isPrinted: (row: number) => boolean): Map<unknown, number[]> {
    const groups = new Map<unknown, number[]>()
    this.#records.forEach((record, row) => {
      const found = row < this.#records.count && record.valueStart >= 0 && isPrinted(row) && locate(record, this.#options, this.#envelopes)
      if (typeof found === 'string') (groups.get(found) ?? groups.set(found, []).get(found)!).push(row)
      return true
    })
    return groups
  }
}

/** Whether a statement has JSON functions. Without them, it parses no element of the lists that it unnests. */
export function parsesJson({ statement }: Plan): boolean {
  return /json_|->/i.test(statement.replaceAll('json_object', ''))
}

/** Selects the fields `whole` with all their members, and the fields `lists` without any. They have the same first `depth` names. */
function selectionOf(whole: readonly FieldPath[], lists: readonly FieldPath[], depth: number): Selection {
  const keyOf = (name: string): string => folded(columnName(name, depth === 0))
  const byName = (fields: readonly FieldPath[]) =>
    Map.groupBy(
      fields.filter(({ path }) => path.length > depth),
      ({ path }) => keyOf(path[depth]!),
    )
  const [wholeByName, listsByName] = [byName(whole), byName(lists)]
  return name => {
    const [inWhole, inLists] = [wholeByName.get(keyOf(name)) ?? [], listsByName.get(keyOf(name)) ?? []]
    if (inWhole.length + inLists.length === 0) return false
    return inWhole.some(({ path }) => path.length === depth + 1) || selectionOf(inWhole, inLists, depth + 1)
  }
}

/** Whether reading a field needs the lost one. An unresolved value can be part of a text, and be copied. */
function needs(field: Copy | FieldText, lost: string): boolean {
  const [path, place] = [field.path.join('.'), isUnresolved(lost) ? lost.slice(0, lost.lastIndexOf('.')) : lost]
  const other = place.replaceAll('.*', '')
  if (lost === '*' || path.startsWith(`${other}.`)) return true
  if (!isUnresolved(lost)) return `${other}.`.startsWith(`${path}.`)
  return 'form' in field && other === path && !place.endsWith('.*')
}
