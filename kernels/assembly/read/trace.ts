/** The tokens of a document's trace: see `storage/values/json-forms/trace.ts`. */

export enum Mark {
  Scalar,
  Open,
  Close,
  Literal,
  Empty,
}

/** The ids of texts with several characters. That of a single one is its code. */
export const NULL_ID: u32 = 128
export const NO_MEMBERS_ID: u32 = 129
export const NO_ELEMENTS_ID: u32 = 130

@unmanaged
export class Token {
  lead: u32
  key: u32
  mark: Mark
  detail: u32
  start: usize
  end: usize
  entry: i32
  nanos: u32

  /** Says what the value is, and returns its end. */
  complete(mark: Mark, detail: u32, end: usize): usize {
    this.mark = mark
    this.detail = detail
    this.end = end
    return end
  }
}
