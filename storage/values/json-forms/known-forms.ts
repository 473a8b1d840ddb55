/**
 * Chooses the template of a row by the trace of its document. It tries the forms of earlier documents, and learns a new one only if none
 * prints the document as it was written.
 */
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { hasBytes } from '../schema/schema-ids.ts'
import { templateBytesMax, templatesMax } from '../typed-columns.ts'
import type { TypedColumns } from '../typed-columns.ts'
import { FormDraft } from './form-draft.ts'
import { printsTrace } from './form-parts.ts'
import type { FormPart } from './form-parts.ts'
import { templateStart } from './form.ts'
import type { Slots } from './slots.ts'
import { tokenField, tokenMark } from './trace.ts'
import type { Trace } from './trace.ts'

/** How many recent forms are tried on a document whose outline is new. */
const recentMax = 8
/**
 * A file may learn templates of this many bytes, plus `learnedShare` times the bytes that it reads. Beyond that, documents that need a new
 * form are stored as bytes, which is then less work.
 */
const learnedBytesMin = 16 * 1024 * 1024
const learnedShare = 5
/** A document that no form prints counts as a template of this many times its size. */
const failureWeight = 64

/** A value `bytes[start, end)`. Its document is `[from, to)`, and the id of its schema ends at `body`. */
export interface Message {
  bytes: Buffer
  start: number
  body: number
  from: number
  to: number
  end: number
}

interface KnownForm {
  /** Null for the document `null`. */
  readonly root: FormPart | null
  /** The bytes around the document, and the parts of the template around the root. */
  readonly head: Buffer
  readonly tail: Buffer
  readonly opening: string
  /** The template's id in the row group that `generation` identifies. */
  id: number
  generation: number
}

const nullForm = '{"empty":"null","members":[]}'

export class KnownForms {
  readonly #columns: TypedColumns
  readonly #slots: Slots
  readonly #draft: FormDraft
  /** The `Slots.breaks` for which the forms are valid. */
  #breaks = 0
  #last: KnownForm | null = null
  /** The latest first. */
  readonly #recent: KnownForm[] = []
  /** The form that last printed a document with each `Trace.outline`. */
  readonly #byOutline = new Map<number, KnownForm>()
  #learnableBytes = learnedBytesMin

  constructor(slots: Slots, columns: TypedColumns) {
    this.#columns = columns
    this.#slots = slots
    this.#draft = new FormDraft(slots)
  }

  /** Sets the template of a row. Returns null, or the reason why there is none. */
  setTemplate(row: number, message: Message, trace: Trace): AsBytesReason | null {
    const columns = this.#columns
    if (this.#breaks !== this.#slots.breaks) this.#forget()
    this.#learnableBytes += (message.end - message.start) * learnedShare
    const form = this.#last !== null && prints(this.#last, message, trace) ? this.#last : this.#find(message, trace)
    if (typeof form === 'string') return form
    this.#last = form
    if (form.generation !== columns.generation) {
      form.id = columns.templateId(Buffer.from(textOf(form)))
      form.generation = columns.generation
    }
    columns.setTemplate(row, form.id)
    return form.id === 0 ? 'columns' : null
  }

  #forget(): void {
    this.#breaks = this.#slots.breaks
    this.#last = null
    this.#recent.length = 0
    this.#byOutline.clear()
  }

  #find(message: Message, trace: Trace): KnownForm | AsBytesReason {
    const { outline } = trace
    const known = this.#byOutline.get(outline)
    if (known !== undefined && known !== this.#last && prints(known, message, trace)) return known
    const form = this.#recentForm(message, trace) ?? this.#newForm(message, trace)
    if (typeof form === 'string') return form
    if (this.#byOutline.size >= templatesMax * 2) this.#byOutline.clear()
    this.#byOutline.set(outline, form)
    return form
  }

  #recentForm(message: Message, trace: Trace): KnownForm | null {
    const recent = this.#recent
    for (let i = 0; i < recent.length; i++) {
      if (recent[i] === this.#last || !prints(recent[i]!, message, trace)) continue
      if (i > 0) recent.unshift(...recent.splice(i, 1))
      return recent[0]!
    }
    return null
  }

  #newForm(message: Message, trace: Trace): KnownForm | AsBytesReason {
    if (this.#columns.templates.length >= templatesMax) return 'columns'
    if (this.#learnableBytes <= 0) return 'encoding'
    const { bytes, start, body, from, to, end } = message
    const [prefix, before, after] = [
      bytes.toString('hex', start, body),
      bytes.toString('utf8', body, from),
      bytes.toString('utf8', to, end),
    ]
    const form: KnownForm = {
      root: isNull(trace) ? null : this.#draft.learn(trace),
      head: prefix + before === '' ? nothing : Buffer.concat([bytes.subarray(start, body), Buffer.from(before)]),
      tail: after === '' ? nothing : Buffer.from(after),
      opening: templateStart(prefix, before, after),
      id: 0,
      generation: -1,
    }
    const { length } = textOf(form)
    const isUsable = length <= templateBytesMax && (form.root !== null || isNull(trace)) && hasSurroundings(form, message)
    this.#learnableBytes -= isUsable ? length : (end - start) * failureWeight
    if (!isUsable) return 'encoding'
    if (this.#recent.unshift(form) > recentMax) this.#recent.pop()
    return form
  }
}

const nothing = Buffer.alloc(0)

function textOf({ opening, root }: KnownForm): string {
  return `${opening}${root?.text ?? nullForm}}`
}

function isNull({ words }: Trace): boolean {
  return words[tokenField.mark] === tokenMark.literal
}

function prints(form: KnownForm, message: Message, trace: Trace): boolean {
  return (form.root === null ? isNull(trace) : printsTrace(form.root, trace)) && hasSurroundings(form, message)
}

function hasSurroundings({ head, tail }: KnownForm, { bytes, start, from, to, end }: Message): boolean {
  if (start === from && to === end) return head === nothing && tail === nothing
  return isAt(head, bytes, start, from) && isAt(tail, bytes, to, end)
}

function isAt(text: Buffer, bytes: Buffer, start: number, end: number): boolean {
  // Only the envelopes of Kafka Connect are long enough for a native comparison.
  return text.length > 64 ? text.compare(bytes, start, end) === 0 : hasBytes(bytes, start, end, text)
}
