/** Checks whether the records of the topics of a broker reach their tables. */
import type { TopicSummary } from '../http/http-source.ts'
import { findingOfFlaws, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

/** A table is late when its lag exceeds both this many flush intervals and `LATE_MS`. */
const LATE_INTERVALS = 3
const LATE_MS = 60_000

export function* checkTables(topics: readonly Pick<TopicSummary, 'name' | 'table'>[]): Generator<Finding> {
  for (const { name, table } of topics) {
    const { trouble, lagMs, flushIntervalMs, unflushedRecords, fieldsWithoutColumn = [], columnFlaws = [], notices = [] } = table
    const subject = `topic ${name}`
    if (trouble !== null) {
      const advice = `Run bayou table history ${name}, and check the log of the topic's leader.`
      yield { id: 'table.trouble', severity: 'error', subject, message: sentence(`The table is not up to date: ${trouble}`), advice }
    } else if (lagMs > Math.max(LATE_MS, LATE_INTERVALS * flushIntervalMs)) {
      const message = `${unflushedRecords} records have been waiting up to ${Math.round(lagMs / 1000)} s to be flushed to the table.`
      const advice =
        'Check for an open transaction. If the topic is split across brokers, check that each of its shards has a leader. If the broker is overloaded, raise table.worker.threads or add a broker.'
      yield { id: 'table.lag', severity: 'warning', subject, message, advice }
    }
    yield* findingOfFlaws('table.flaws', name, 'Some message values are missing from the table columns', columnFlaws)
    for (const { severity, text } of notices) {
      const at = text.lastIndexOf('; ')
      yield { id: 'table.notice', severity, subject, message: sentence(text.slice(0, at)), advice: `Suggested fix: ${text.slice(at + 2)}.` }
    }
    if (fieldsWithoutColumn.length === 0) continue
    const message = `JSON fields with values that are not stored in a table column: ${fieldsWithoutColumn.length}.`
    const reasons = [...new Set(fieldsWithoutColumn.map(({ reason }) => reason))].join(', ')
    yield { id: 'table.columns', severity: 'info', subject, message, advice: `Run bayou table ${name} to list them (reasons: ${reasons}).` }
  }
}

/**
 * Suggests the format `auto` if the table has no columns for the messages. `found` has the formats detected in the topic's newest messages.
 */
export function checkFormat(name: string, format: string, found: readonly string[]): Finding[] {
  const unread = found.filter(one => format === 'bytes' || (format === 'json' && one !== 'JSON'))
  if (unread.length === 0) return []
  const message = `The messages are ${unread.join(' and ')}, but the table has no columns for their fields (bayou.value.format is ${format}).`
  const advice = `Run bayou topics alter ${name} -c bayou.value.format=auto. Existing records are backfilled, and bayou table ${name} shows the new columns.`
  return [{ id: 'table.format', severity: 'info', subject: `topic ${name}`, message, advice }]
}
