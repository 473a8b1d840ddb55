/** Tells what a restore has not brought back. `--json` has all of it. */
import type { AttachedTable } from '../../storage/backup/target.ts'
import type { AbortedTransaction, LeftOut } from '../backup/left-out.ts'
import { counted } from './terminal/units.ts'

const NAMED_MAX = 20

/**
 * Warns of the losses that only some restores have, and returns the lines that describe those of every restore. `topic` is set if only that
 * topic is restored.
 */
export function tellLeftOut(leftOut: LeftOut, topic: string | undefined, warn: (message: string) => void): string[] {
  const { abortedTransactions, attachedTables, tableVersions, groups } = leftOut
  for (const text of limited(abortedTransactions.map(abortedText), 'aborted transaction')) warn(text)
  for (const text of limited(attachedTables.map(attachedText), 'attached table')) warn(text)
  const groupTexts = groups.map(({ group, offsets }) => {
    const had = offsets.map(({ partition, offset }) => `${offset} in partition ${partition}`)
    return `the group ${group} has no offsets in ${topic}. Its offsets were ${limited(had, 'partition').join(', ')}. Set them with bayou groups reset`
  })
  for (const text of limited(groupTexts, 'group')) warn(text)
  const versions = tableVersions.map(one => `${one.topic} at ${one.version}`)
  return [
    ...(versions.length === 0
      ? []
      : [`Time travel and the change data feed start at the backed-up table versions: ${limited(versions, 'table').join(', ')}.`]),
    ...(topic === undefined ? ['Producer state is not restored: restart all clients.'] : []),
  ]
}

export function attachedText({ topic, table }: AttachedTable): string {
  return `the table ${table} is not in the backup, which contains only the offsets of the attached topic ${topic}`
}

function abortedText({ transactionalId, producerId, partitions }: AbortedTransaction): string {
  const byTopic = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, parts]) =>
      `${counted(
        parts.reduce((sum, { records }) => sum + records, 0),
        'record',
      )} of ${topic}`,
  )
  const which =
    transactionalId === null ? `a transaction of producer ${producerId} had not committed` : `the transaction ${transactionalId} was open`
  return `${which} when the backup was taken, so it is aborted, discarding ${limited(byTopic, 'topic').join(', ')}`
}

function limited(texts: readonly string[], noun: string): readonly string[] {
  return texts.length <= NAMED_MAX
    ? texts
    : [...texts.slice(0, NAMED_MAX), `and ${counted(texts.length - NAMED_MAX, `more ${noun}`)} (use --json to list all)`]
}
