/** Says why a mirror gets no records or differs from its source, and names the command that helps. The status, the doctor and SQL show it. */
import { flushAppId } from '../../storage/delta/app-ids.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { causeOf, isMirror } from '../../storage/journal/links.ts'
import type { LinkRecord, Mirror } from '../../storage/journal/links.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { LinkedTopic } from './mirror-changes.ts'

/** Returns why a mirror gets no records, with the remedy. Null if it is copying or promoted. */
export function haltOf(topic: string, mirror: Mirror, { paused }: Pick<LinkRecord, 'paused'>): string | null {
  const { link, state, reason = '' } = mirror
  if (state === 'stopped') return `${reason}. ${remedyFor(topic, mirror)}`
  return paused && state !== 'promoted' ? `the link is paused, so nothing is copied. To resume: bayou link resume ${link}` : null
}

/** Returns why a mirror that is still copying may differ from its source, as when the source's tables have older rows, or null. */
export function doubtOf(topic: string, mirror: Mirror): string | null {
  const { link, state, reason } = mirror
  if (state !== 'copying' || reason === undefined) return null
  return `${reason}. ${mayDiffer(mirror) ? `To copy it again from the start: bayou topics delete ${topic}. ` : ''}To accept the difference: bayou link restart ${link} ${topic}`
}

function mayDiffer(mirror: Mirror): boolean {
  return causeOf(mirror) === 'overtaken' || causeOf(mirror) === 'uncompared'
}

/**
 * Returns what a query of a topic's table lacks. That is nothing unless the topic is a mirror that may differ from its source by more than a
 * lag.
 */
export function mirrorLacks(topic: TopicRecord, state: JournalState, table: TableState | null): string[] {
  if (!isMirror(topic)) return []
  const appended = table?.files.reduce((sum, { nullOffsets = 0 }) => sum + nullOffsets, 0) ?? 0
  return [
    haltedMirrorWarning(topic, state) ?? lackOf(topic, table?.txns),
    appended > 0 &&
      `Another program has appended ${appended} ${appended === 1 ? 'row' : 'rows'} to the mirror ${topic.name}. These rows are not in the source, and consumers receive them only after the mirror is promoted.`,
  ].filter(warning => typeof warning === 'string')
}

export function mirrorWarnings(topic: TopicRecord): string[] {
  if (!isMirror(topic) || topic.mirror.hasTransactions !== true) return []
  return [
    `The mirror ${topic.name} may contain only part of the latest transactions of its source, because partitions are copied independently.`,
  ]
}

/** Returns a warning if the topic is a mirror that is halted or may differ from its source, otherwise null. */
export function haltedMirrorWarning(topic: TopicRecord, { links }: JournalState): string | null {
  if (!isMirror(topic)) return null
  const { name, mirror } = topic
  const halt = haltOf(name, mirror, links.get(mirror.link) ?? { paused: false })
  if (halt !== null) return `The mirror ${name} may be missing records from its source: ${halt}`
  const doubt = doubtOf(name, mirror)
  return doubt === null ? null : `The mirror ${name} may differ from its source: ${doubt}`
}

/**
 * Returns a warning if the mirror's initial copy has not reached the table yet. `txns` are the table's Delta transaction versions, which
 * hold the flushed offsets.
 */
function lackOf({ id, name, mirror }: LinkedTopic, txns: ReadonlyMap<string, number> | undefined): string | null {
  const copiedEnd = (partition: number): number => Math.max(txns?.get(flushAppId(id, partition)) ?? 0, mirror.skipBelow[partition] ?? 0)
  if (mirror.history?.some((end, partition) => copiedEnd(partition) < end) !== true) return null
  return `The mirror ${name} is missing records from its source, because its initial copy has not finished. See bayou link status ${mirror.link}`
}

/** Whether the source has other records at the offsets of a mirror. */
export function hasDiverged(mirror: Mirror): boolean {
  return causeOf(mirror) === 'diverged'
}

function remedyFor(topic: string, mirror: Mirror): string {
  const { link } = mirror
  const restart = `bayou link restart ${link} ${topic}`
  if (hasDiverged(mirror))
    return `To copy it again from the start: bayou topics delete ${topic}. To keep it as it is: bayou link promote ${link} ${topic} --force`
  if (mayDiffer(mirror)) return `To copy it again from the start: bayou topics delete ${topic}. To accept the risk: ${restart} --skip-lost`
  if (causeOf(mirror) === 'schema-conflict')
    return `To continue without schemas: bayou link alter ${link} --schema-registry '', then ${restart}`
  return `To continue without these records: ${restart} --skip-lost`
}
