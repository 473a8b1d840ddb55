/** What the status of an attached topic says about effects on its clients that Bayou cannot prevent. */
import type { Notice } from '../types.ts'

/**
 * From this many files on, the status has a notice. The topic's offset log stores the offsets of each file. The JSON of one of its entries
 * or snapshots is printed and parsed in one piece, which takes about a microsecond for each file.
 */
const MANY_FILES = 100_000
const PARTITIONS_NAMED = 10

/** `controlEnded`: the partitions at whose present end a consumer has got a control record. */
export function attachedNoticesOf(files: number, controlEnded: readonly number[]): Notice[] {
  const sorted = controlEnded.toSorted((a, b) => a - b)
  const names = sorted.slice(0, PARTITIONS_NAMED).join(', ') + (sorted.length > PARTITIONS_NAMED ? ' …' : '')
  return [
    files >= MANY_FILES &&
      `the table has ${files} files, and loading or saving all their offsets briefly delays the other clients of this broker; ` +
        'merge small files with OPTIMIZE',
    sorted.length > 0 &&
      `the last offset of ${sorted.length === 1 ? 'partition' : 'partitions'} ${names} is a control record, so kafkajs consumer groups show lag there until ` +
        'the next row arrives, although they have read everything; set autoCommitInterval in these consumers',
  ].flatMap(text => (text === false ? [] : { severity: 'info', text }))
}
