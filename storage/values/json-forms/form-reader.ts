/**
 * Reads JSON for the format `auto` and for `bayou.value.json.types=full`: arrays, maps, times and decimals get columns of their types. A
 * *form* says how a producer writes each field, and is stored as the row's template (`form.ts`).
 *
 * A document goes into its columns first. Then it is printed in the forms of the documents before it, and a new form is learned only if
 * none yields the same bytes. While documents keep one form, a `FormMatcher` does both in one pass.
 */
import { kind, repairedDocument, skipPrelude } from '../json/json-syntax.ts'
import type { StepPrinter } from '../json/step-printer.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import type { ValueSchema } from '../schema-growth.ts'
import { templateBytesMax, templatesMax } from '../typed-columns.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { isUnread } from '../as-bytes-reasons.ts'
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { FormDraft } from './form-draft.ts'
import { FormMatcher } from './form-matcher.ts'
import { printerOfForm } from './form-printer.ts'
import { templateOf } from './form.ts'
import type { DocumentForm, Form } from './form.ts'
import type { Hint } from './hints.ts'
import { treeOf } from './json-tree.ts'
import type { JsonValue } from './json-tree.ts'
import { SlotFiller } from './slot-filler.ts'
import { onlyField, Slots } from './slots.ts'
import type { SlotOptions } from './slots.ts'

/** How many recent forms are tried on a document. */
const recentMax = 8
/**
 * Learning a form is slow, so a file may learn from this many bytes, plus `learnedShare` of the bytes that it reads. Beyond that, documents
 * that need a new form are stored as bytes.
 */
const learnedBytesMin = 2 * 1024 * 1024
const learnedShare = 1 / 16
/** The fixed cost of learning a form, in bytes of that budget, on top of the document's size. */
const formBytes = 1000
/** After a document's template was too long, no form is learned from documents with at least this share of its size. */
const tooWideShare = 3 / 4

/** After the matcher has failed several times in a row, it is skipped for at most this many documents. */
const pauseMax = 64

const nullForm: Form = { members: [], empty: 'null' }

interface KnownForm {
  readonly template: Uint8Array
  readonly form: DocumentForm
  readonly printer: StepPrinter
  /** The matcher is valid while `version` equals `Slots.version`, which rises when a document adds a field or a column. */
  matcher: FormMatcher | null
  version: number
  /** The template's id in the row group that `generation` identifies. */
  id: number
  generation: number
}

export class FormReader {
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #slots: Slots
  readonly #filler: SlotFiller
  readonly #printed = new PrintedBytes(1024)
  /** Recently matched forms, the latest first. */
  readonly #recent: KnownForm[] = []
  #draft: FormDraft
  /**
   * The form that last matched each `SlotFiller.outline` (a hash of the member order). Helps with producers that write fields in many
   * orders.
   */
  readonly #byOutline = new Map<number, KnownForm>()
  /** `#last` is the form of the last document. `#expected` is the last form that two documents in a row had; its matcher is tried first. */
  #last: KnownForm | null = null
  #expected: KnownForm | null = null
  #pause = 0
  #nextPause = 0
  #learnableBytes = learnedBytesMin
  #tooWideBytes = Infinity
  /** The buffer that was read last. It usually contains the next document too. */
  #bytes: Uint8Array | null = null
  #buffer: Buffer = Buffer.alloc(0)

  constructor(schema: ValueSchema, columns: TypedColumns, options: SlotOptions | readonly Hint[]) {
    this.#schema = schema
    this.#columns = columns
    this.#slots = new Slots(schema, columns, 'hints' in options ? options : { hints: options })
    this.#filler = new SlotFiller(this.#slots)
    this.#draft = new FormDraft(this.#slots)
  }

  /**
   * Puts the document `bytes[from, to)` into a row, and sets the row's template. The template also holds the schema id, `bytes[start,
   * body)`, and the text around the document up to `end`. Returns null, or the reason why the row cannot reproduce these bytes; the columns
   * then hold the fields that fit. The key's columns are not changed.
   */
  read(bytes: Uint8Array, start: number, body: number, end: number, row: number, from = body, to = end): AsBytesReason | null {
    this.#slots.countRecord()
    const form = this.#match(bytes, start, end, row) ?? this.#fillAndPrint(bytes, start, body, end, row, from, to)
    if (typeof form === 'string') return form
    if (form.generation !== this.#columns.generation) {
      form.id = this.#columns.templateId(form.template)
      form.generation = this.#columns.generation
    }
    this.#columns.setTemplate(row, form.id)
    return form.id === 0 ? 'columns' : null
  }

  /** Like `read`, but sets no template, since keys need none. */
  fill(bytes: Uint8Array, start: number, end: number, row: number): AsBytesReason | null {
    this.#use(bytes)
    this.#slots.countRecord()
    const failure = this.#parse(start, end, row)
    if (failure !== null) {
      this.#clear(row)
      const isBare = this.#slots.documents === 'bare'
      const repaired = failure === 'malformed' ? repairedDocument(bytes, start, end, isBare) : null
      return repaired === null ? failure : (this.fill(repaired, 0, repaired.length, row) ?? 'encoding')
    }
    const { misses, empties, isUnprintable } = this.#filler
    if (empties.size > 0) for (const member of empties) member.wasEmpty = true
    if (misses.length === 0) return isUnprintable ? 'encoding' : null
    for (const { name, reason, slot, wanted = null } of misses) {
      this.#schema.missed.counter(name, reason).values++
      if (slot !== undefined && slot.hint === undefined) this.#schema.widen(slot.node, wanted)
    }
    return 'columns'
  }

  #use(bytes: Uint8Array): void {
    if (bytes !== this.#bytes) this.#buffer = Buffer.from((this.#bytes = bytes).buffer, bytes.byteOffset, bytes.length)
  }

  #match(bytes: Uint8Array, start: number, end: number, row: number): KnownForm | null {
    const known = this.#expected
    if (known === null || known.version !== this.#slots.version || this.#pause-- > 0) return null
    this.#use(bytes)
    if (known.matcher!.fill(this.#buffer, start, end, row)) {
      this.#pause = this.#nextPause = 0
      this.#learnableBytes += (end - start) * learnedShare
      return known
    }
    this.#clear(row)
    this.#pause = this.#nextPause
    this.#nextPause = Math.min(pauseMax, 2 * this.#nextPause + 1)
    return null
  }

  #fillAndPrint(
    bytes: Uint8Array,
    start: number,
    body: number,
    end: number,
    row: number,
    from: number,
    to: number,
  ): KnownForm | AsBytesReason {
    const { version } = this.#slots
    const reason = this.fill(bytes, from, to, row)
    if (isUnread(reason) && end > start) this.#schema.missed.counter('*', 'message').values++
    if (reason !== null) return reason
    this.#learnableBytes += (end - start) * learnedShare
    const { outline } = this.#filler
    let form: KnownForm | AsBytesReason | undefined = this.#byOutline.get(outline)
    if (form === undefined || !this.#prints(form.printer, start, end, row)) {
      form = this.#recentForm(start, end, row) ?? this.#newForm(start, body, end, row, from, to)
      if (typeof form === 'string') return form
      if (this.#byOutline.size < templatesMax * 2) this.#byOutline.set(outline, form)
    }
    if (form === this.#last && version === this.#slots.version) this.#expect(form)
    return (this.#last = form)
  }

  #expect(known: KnownForm): void {
    const { root, version, documents } = this.#slots
    if (documents === 'bare' || known.form.root === nullForm) return
    if (known.version !== version) known.matcher = new FormMatcher(known.form, root)
    known.version = version
    this.#expected = known
  }

  /**
   * Fills the row, in two passes if the document needs new columns. A damaged document adds no columns, since the first pass rejects it.
   */
  #parse(start: number, end: number, row: number): AsBytesReason | null {
    const bytes = this.#buffer
    if (this.#slots.strays.size > 0) this.#slots.strays.clear()
    const failure = this.#filler.fill(bytes, start, end, row)
    if (failure !== null || !this.#filler.hasNews) return failure
    this.#clear(row)
    this.#slots.discover(bytes, this.#treeOf(start, end))
    return this.#filler.fill(bytes, start, end, row)
  }

  /** Parses the document into a tree. A bare value is wrapped as the only member of an object that has no text of its own. */
  #treeOf(from: number, to: number): JsonValue {
    const start = skipPrelude(this.#buffer, from, to)
    const value = treeOf(this.#buffer, start, to)
    if (this.#slots.documents !== 'bare') return value
    return { ...value, kind: kind.object, items: [{ name: onlyField, start, nameEnd: start, value }] }
  }

  #clear(row: number): void {
    for (const leaf of this.#slots.root.leaves) leaf.clearRow(row)
  }

  #recentForm(start: number, end: number, row: number): KnownForm | null {
    const recent = this.#recent
    for (let i = 0; i < recent.length; i++) {
      if (!this.#prints(recent[i]!.printer, start, end, row)) continue
      if (i > 0) recent.unshift(...recent.splice(i, 1))
      return recent[0]!
    }
    return null
  }

  #newForm(start: number, body: number, end: number, row: number, from: number, to: number): KnownForm | AsBytesReason {
    if (this.#columns.templates.length >= templatesMax) return 'columns'
    if (this.#learnableBytes <= 0 || to - from >= this.#tooWideBytes) return 'encoding'
    this.#learnableBytes -= end - start + formBytes
    const bytes = this.#buffer
    const { root } = this.#slots
    const document = this.#treeOf(from, to)
    const around = {
      ...(body > start && { prefix: bytes.toString('hex', start, body) }),
      ...(document.start > body && { before: bytes.toString('utf8', body, document.start) }),
      ...(document.end < end && { after: bytes.toString('utf8', document.end, end) }),
    }
    // A draft learns a form from documents. Try the current one before an empty one: it has learned from earlier documents too, so its form
    // is likely to fit more of the next ones.
    for (const draft of [this.#draft, new FormDraft(this.#slots)]) {
      if (!draft.learn(root, bytes, document)) break
      const form = { ...around, root: document.kind === kind.null ? nullForm : draft.formOf(root) }
      const template = templateOf(form)
      if (template.length > templateBytesMax) {
        if (draft !== this.#draft) this.#tooWideBytes = (to - from) * tooWideShare
        continue
      }
      const printer = printerOfForm(form, this.#columns.leaves)
      if (!this.#prints(printer, start, end, row)) continue
      this.#draft = draft
      if (this.#recent.unshift({ template, form, printer, matcher: null, version: -1, id: 0, generation: -1 }) > recentMax)
        this.#recent.pop()
      return this.#recent[0]!
    }
    return 'encoding'
  }

  #prints(printer: StepPrinter, start: number, end: number, row: number): boolean {
    const out = this.#printed
    out.used = 0
    return printer.printWithin(out, row, end - start) && this.#buffer.compare(out.bytes, 0, out.used, start, end) === 0
  }
}
