/**
 * Remembers that a star has left out fields, for as long as the rows that lack them (ADR 24). The note is committed with the position in the
 * source. It has no names, since these may be personal data: the status reads them from the records that it points to.
 */
import { hash } from 'node:crypto'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { losesRows } from '../../storage/retention-rule.ts'
import type { Broker } from '../api/common/services.ts'
import type { Notes } from '../sql/derive/calls.ts'
import type { SourceShape } from '../sql/derive/plan.ts'
import { configsOf } from '../topics/topic-configs.ts'
import { logConfigOf } from '../topics/topic-log-config.ts'

export interface LeftOut {
  /** Stands for the fields that the stars had. */
  readonly stars: string
  /** The number of records in which these stars have left out a field, and the same for the stars of earlier queries. */
  readonly records: number
  readonly earlier: number
  /** When the last such row was written. */
  readonly atMs: number
  readonly examples: Notes['examples']
}

export const EXAMPLES_MAX = 10

/** Returns a note as it applies to the present query, or undefined if retention has deleted its rows. */
export function presentNote(note: LeftOut | undefined, shape: SourceShape, topic: TopicRecord, broker: Broker): LeftOut | undefined {
  if (note === undefined || broker.env.clock.now() - note.atMs > keptMsOf(topic, broker)) return undefined
  const stars = starsOf(shape)
  return note.stars === stars ? note : { ...note, stars, records: 0, earlier: note.earlier + note.records, examples: [] }
}

/** Adds the notes of a step to the `presentNote`. */
export function withStep(note: LeftOut | undefined, shape: SourceShape, { leftOut, examples }: Notes, nowMs: number): LeftOut {
  const { records = 0, earlier = 0, examples: before = [] } = note ?? {}
  // The first examples have the first names, and the last outlive the retention of the source.
  const all = [...before, ...examples]
  all.splice(EXAMPLES_MAX / 2, all.length - EXAMPLES_MAX)
  return { stars: starsOf(shape), records: records + leftOut, earlier, atMs: Math.ceil(nowMs), examples: all }
}

function starsOf({ stars, copies }: SourceShape): string {
  return hash('sha256', JSON.stringify([stars, copies]), 'base64url').slice(0, 8)
}

function keptMsOf(topic: TopicRecord, { config }: Broker): number {
  const rule = logConfigOf(configsOf(topic), config)
  const limits = [rule.retention?.ms ?? -1, rule.tableRetentionMs ?? 0]
  return !losesRows(rule) || limits.some(limit => limit < 0) ? Infinity : Math.max(...limits)
}
