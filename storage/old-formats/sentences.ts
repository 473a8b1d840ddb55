/**
 * Reads the facts that releases up to 0.10.0 have stored only as English sentences (ADR 30). The texts here are stored formats: they stay
 * as they are when a message is reworded.
 */

/** Returns the warning of a backup's manifest that names files which the store had lost, or null. */
export function oldLossWarning(warnings: readonly string[]): string | null {
  return warnings.find(warning => warning.includes('that the store has lost')) ?? null
}

const mirrorSentences = [
  ['stopped', /lost records|other records|made again/, 'diverged'],
  ['stopped', /another schema/, 'schema-conflict'],
  ['copying', /the source has compacted/, 'overtaken'],
  ['copying', /the mirror could not be compared with it/, 'uncompared'],
] as const

/** Returns the `cause` of a mirror that has only a `reason`. */
export function oldMirrorCause(state: string, reason: string): (typeof mirrorSentences)[number][2] | 'missing-records' {
  return mirrorSentences.find(([of, pattern]) => of === state && pattern.test(reason))?.[2] ?? 'missing-records'
}

const FIELD = String.raw`(?:(".*")|a column)`
const flawSentences = [
  [`${FIELD} lacks values of another type, which are in a column with that type in its name;`, 'moved'],
  [`${FIELD} lacks values of another type;`, 'type'],
  [`${FIELD} lacks or has rounded numbers that its type cannot hold;`, 'number'],
  ['fields have no column, because the table has reached', 'limit'],
  ['fields have no column, because their name', 'name'],
  ['keys of a map have no column;', 'map'],
  ['objects have a field twice, and its column has the first value;', 'repeated'],
  ['messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema;', 'message'],
  ['messages have NULL in all columns, because they are malformed or of another format;', 'malformed'],
  ['keys have no columns,', 'keys'],
  ['Protobuf messages have fields that their schema lacks;', 'unknown-field'],
  ['(?:".* may lack values until the table is typed again;|older rows are not typed yet,)', 'untyped'],
] as const

/** Returns what a line of `bayou.column.flaws` without a code says, with the name of its field in JSON. Null for an unknown line. */
export function oldFlaw(line: string): { readonly reason: (typeof flawSentences)[number][1]; readonly quoted: string | undefined } | null {
  for (const [start, reason] of flawSentences) {
    const found = new RegExp(`^${start}`, 's').exec(line)
    if (found !== null) return { reason, quoted: found[1] }
  }
  return null
}

/** Returns the source record that the `reason` of a stopped derived topic names, if that has no `failedRecord`. */
export function oldFailedRecord(reason: string, sources: readonly string[]): { source: string; partition: number; offset: number } | null {
  const [, offset, partition, name] = /record (?:at|from) offset (\d+) of partition (\d+) of (\S+)/.exec(reason) ?? []
  const source = sources.find(one => one === name) ?? sources.find(one => `${one}.` === name)
  return source === undefined ? null : { source, partition: Number(partition), offset: Number(offset) }
}
