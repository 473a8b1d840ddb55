/**
 * The templates of documents whose arrays and maps are in columns. Such a template is `jsonform ` followed by a `DocumentForm` as JSON. A
 * *form* says how an encoder writes each field, not which fields or how many elements a document has: the columns say that. So one template
 * serves most documents of a producer. Other programs can write anything into the template column, so a row with an invalid template is
 * read like a row without one.
 */

export interface DocumentForm {
  /** The id of a schema, in hex. */
  readonly prefix?: string
  /** White space around the object. */
  readonly before?: string
  readonly after?: string
  readonly root: Form
}

/** The texts around and between items. An absent one is the plain JSON punctuation, without white space. */
export interface Punctuation {
  open?: string
  comma?: string
  close?: string
  /** The whole value, if it has no items. */
  empty?: string
  /** The text between a key and its value. Only for maps. */
  colon?: string
}

export type Form =
  /**
   * A scalar. `spelling` says how it is written (`scalar-printers.ts`). `nanos` names the column beside it that holds the nanoseconds below
   * a microsecond.
   */
  | { readonly spelling: string; readonly nanos?: string }
  /** `anchor`: the path from here to a leaf that says whether the object is null, if no member has a column. */
  | (Punctuation & { readonly members: readonly MemberForm[]; readonly anchor?: readonly string[] })
  | (Punctuation & { readonly element: Form })
  /** A map. `keys` is the spelling of its keys. */
  | (Punctuation & { readonly keys: string; readonly values: Form })

export interface MemberForm {
  /** The text up to the value. */
  readonly key: string
  readonly column?: string
  readonly form?: Form
  /** The text to print as the value if the column is null or missing. If this is absent, the member is omitted in that case. */
  readonly otherwise?: string
}

const head = 'jsonform '

export function templateOf(form: DocumentForm): Uint8Array {
  return new Uint8Array(Buffer.from(head + JSON.stringify(form)))
}

/** Returns the text of a template up to its root. It ends with the root and a brace. */
export function templateStart(prefix: string, before: string, after: string): string {
  const around = Object.entries({ prefix, before, after }).map(([name, text]) => (text === '' ? '' : `"${name}":${JSON.stringify(text)},`))
  return `${head}{${around.join('')}"root":`
}

/** The sections of a row group share their templates. */
const parsed = new WeakMap<Uint8Array, DocumentForm>()

/** Throws SyntaxError. The parts of the form are not checked. */
export function formIn(template: Uint8Array): DocumentForm {
  const { buffer, byteOffset, length } = template
  if (!parsed.has(template))
    parsed.set(template, JSON.parse(Buffer.from(buffer, byteOffset, length).toString('utf8', head.length)) as DocumentForm)
  return parsed.get(template)!
}
