/**
 * Notices about unavoidable effects of maintenance on other programs that use a table. The table's status shows them as long as the topic
 * stays on this broker. It shows incidents in the same form.
 */
import { recentIncidents } from '../delta/incidents.ts'
import type { Incident } from '../delta/incidents.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Clock } from '../env.ts'
import type { Notice } from '../types.ts'
import { damagesOf } from './rewriter/damaged-files.ts'

type Subject = 'backfill' | 'updates' | 'schemas' | 'maps' | 'map of a file' | 'feed'

const SHOWN_MS = 24 * 3_600_000
/** The doctor names all of them. */
const DAMAGED_FILES_MAX = 10

const notices = new WeakMap<DeltaTable, Map<Subject, { readonly notice: Notice; readonly holds: () => boolean }>>()

/** Shows a notice while `holds` returns true. It replaces the previous notice on the same subject. */
export function tell(table: DeltaTable, subject: Subject, notice: Notice, holds: () => boolean): void {
  if (!notices.has(table)) notices.set(table, new Map())
  notices.get(table)!.set(subject, { notice, holds })
}

/** Returns the notice on a subject, if it still applies. */
export function noticeOf(table: DeltaTable, subject: Subject): Notice | undefined {
  const known = notices.get(table)?.get(subject)
  return known?.holds() === true ? known.notice : undefined
}

export function noticesOf(table: DeltaTable): Notice[] {
  const damaged = damagesOf(table).slice(0, DAMAGED_FILES_MAX)
  return [
    ...damaged.map(({ error }): Notice => ({ severity: 'warning', text: error.message })),
    ...Array.from(notices.get(table)?.keys() ?? []).flatMap(subject => noticeOf(table, subject) ?? []),
  ]
}

/** Turns recent incidents into notices. Times are cut to the minute, so that shards that find the same incident produce the same notice. */
export function noticesOfIncidents(incidents: readonly Incident[], nowMs: number): Notice[] {
  return recentIncidents(incidents, nowMs).map(({ atMs, text }) => ({
    severity: 'warning',
    text: `${new Date(atMs).toISOString().slice(0, 16)}Z: ${text}; see "Incidents" in docs/OTHER-PROGRAMS.md`,
  }))
}

/** Returns a `holds` function for a notice of a one-time event: it is true for a day from now. */
export function forADay(clock: Clock): () => boolean {
  const untilMs = clock.monotonic() + SHOWN_MS
  return () => clock.monotonic() < untilMs
}
