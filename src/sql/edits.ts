/** Changes the text of a statement at places that DuckDB has reported. */

/** Positions in the UTF-8 bytes of a statement. */
export interface Span {
  readonly start: number
  readonly end: number
}

/** Puts texts around a span. With `text`, the span is replaced too, and must not contain another edit. */
export interface Edit extends Span {
  readonly before?: string
  readonly text?: string
  readonly after?: string
}

/** Spans may be nested. Returns the new statement, and where each edit begins in it. */
export function edited(sql: string, edits: readonly Edit[]): { readonly sql: string; readonly starts: readonly number[] } {
  const bytes = Buffer.from(sql)
  const events = edits.flatMap(({ start, end, before = '', text, after = '' }, index) => [
    { at: start, rank: 2 * bytes.length - end, insert: before + (text ?? ''), next: text === undefined ? start : end, index },
    { at: end, rank: -start, insert: after, next: end, index: -1 },
  ])
  const [pieces, starts]: [Uint8Array[], number[]] = [[], []]
  let [from, length] = [0, 0]
  for (const { at, insert, next, index } of events.toSorted((a, b) => a.at - b.at || a.rank - b.rank)) {
    const [kept, added] = [bytes.subarray(from, at), Buffer.from(insert)]
    if (index >= 0) starts[index] = length + kept.length
    pieces.push(kept, added)
    length += kept.length + added.length
    from = next
  }
  return { sql: Buffer.concat([...pieces, bytes.subarray(from)]).toString(), starts }
}
