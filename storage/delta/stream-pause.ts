/** Estimates for how long a streaming reader of a table may pause, if the traffic stays as it has been. */
import { periodMsOf } from './window-index.ts'
import type { WindowIndex } from './window-index.ts'
import { WINDOW_MAX_MS, windowBudgetBytes } from './window-rule.ts'
import type { WindowRule } from './window-rule.ts'

export interface StreamPause {
  readonly ms: number
  readonly limit: 'maximum' | 'setting' | 'retention' | 'budget' | 'deletion'
}

/** For this long after a deletion has shortened the window, another one is expected. */
const DELETION_REPEATS_MS = 86_400_000

export function streamPauseOf(
  { filesMs, logMs, windowMs, lifeMs }: WindowRule,
  index: WindowIndex | null,
  table: { readonly bytes: number; readonly createdMs: number },
  nowMs: number,
): StreamPause {
  if (windowMs <= filesMs) return { ms: Math.min(filesMs, logMs), limit: 'setting' }
  const { periods: [oldest] = [], deletion } = index ?? {}
  // While the window is empty, the size of the table tells how fast it will fill.
  const budgetMs =
    index === null || oldest === undefined
      ? (Math.max(filesMs, Math.min(lifeMs, nowMs - table.createdMs)) * windowBudgetBytes(table.bytes, 0)) / table.bytes - filesMs
      : Math.max(filesMs, nowMs - filesMs - oldest.fromMs) / index.fullness + filesMs - periodMsOf(index)
  const deletionMs = deletion !== undefined && nowMs - deletion.atMs < filesMs + DELETION_REPEATS_MS ? deletion.leftMs + filesMs : Infinity
  const limits: StreamPause[] = [
    { ms: WINDOW_MAX_MS, limit: 'maximum' },
    { ms: lifeMs, limit: 'retention' },
    { ms: windowMs, limit: 'setting' },
    { ms: budgetMs, limit: 'budget' },
    { ms: deletionMs, limit: 'deletion' },
  ]
  const { ms, limit } = limits.reduce((least, one) => (one.ms < least.ms ? one : least))
  return { ms: Math.round(Math.max(ms, filesMs)), limit }
}
