/**
 * The templates of documents whose arrays and maps are in columns. One is `jsonform ` and a `DocumentForm` as JSON. It says how an encoder
 * writes each field, not which fields or how many elements a document has: the columns say that. So one template serves most documents of a
 * producer. Other programs can write anything into the column of templates: a row with an invalid one is read like a row without.
 */

export interface DocumentForm {
  /** The id of a schema, in hex. */
  readonly prefix?: string
  /** White space around the object. */
  readonly before?: string
  readonly after?: string
  readonly root: Form
}

/** Absent texts have no white space. */
export interface Punctuation {
  open?: string
  comma?: string
  close?: string
  /** The whole value, if it has no items. */
  empty?: string
  /** Of a map. */
  colon?: string
}

export type Form =
  /** `spelling`: see `scalar-printers.ts`. `nanos`: the column beside this one with the nanoseconds that it lacks. */
  | { readonly spelling: string; readonly nanos?: string }
  /** `anchor`: the path from here to a leaf that says whether the object is null, if no member has a column. */
  | (Punctuation & { readonly members: readonly MemberForm[]; readonly anchor?: readonly string[] })
  | (Punctuation & { readonly element: Form })
  /** `keys`: their spelling. */
  | (Punctuation & { readonly keys: string; readonly values: Form })

export interface MemberForm {
  /** The text up to the value. */
  readonly key: string
  readonly column?: string
  readonly form?: Form
  /** The value if the column is null or missing. Without it the member is left out then. */
  readonly otherwise?: string
}

const head = 'jsonform '

export function templateOf(form: DocumentForm): Uint8Array {
  return new Uint8Array(Buffer.from(head + JSON.stringify(form)))
}

/** Throws SyntaxError. The parts of the form are not checked. */
export function formIn(template: Uint8Array): DocumentForm {
  return JSON.parse(Buffer.from(template.subarray(head.length)).toString()) as DocumentForm
}
