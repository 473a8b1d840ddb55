/** The result of a check. */
import { partsOfFlaw } from '../../storage/delta/flaws.ts'
import { capitalized } from '../config/capitalized.ts'
import { withoutPasswords } from '../config/printable.ts'

const severities = ['error', 'warning', 'info', 'ok'] as const

export interface Finding {
  /** Names the check, such as `store.latency`. */
  readonly id: string
  readonly severity: (typeof severities)[number]
  /** What it is about, such as `topic orders`. */
  readonly subject: string
  readonly message: string
  /** What to do. */
  readonly advice: string | null
}

const FINDINGS_PER_CHECK_MAX = 20

export function ok(id: string, subject: string, message: string): Finding {
  return { id, severity: 'ok', subject, message, advice: null }
}

/**
 * Turns the flaws in a table's property (`storage/delta/flaws.ts`), each of the form "problem; remedy", into one finding. `summary` begins
 * its message.
 */
export function findingOfFlaws(id: string, topic: string, summary: string, flaws: readonly string[]): Finding[] {
  if (flaws.length === 0) return []
  const parts = flaws.map(partsOfFlaw)
  const message = `${summary}: ${parts.map(({ problem }) => problem).join('; ')}.`
  const advice = `Suggested fix: ${[...new Set(parts.map(({ remedy }) => remedy))].join('; ')}.`
  return [{ id, severity: 'warning', subject: `topic ${topic}`, message, advice }]
}

/** Adds `fine` if the findings have no error and no warning. */
export function orFine(findings: readonly Finding[], fine: Finding): Finding[] {
  return findings.some(({ severity }) => severity === 'error' || severity === 'warning') ? [...findings] : [...findings, fine]
}

/** Returns the findings without duplicates, the most severe first. If a check has too many, one extra finding counts those left out. */
export function ordered(findings: readonly Finding[]): Finding[] {
  const distinct = new Map(findings.map(finding => [`${finding.id} ${finding.subject} ${finding.message}`, finding]))
  return [...Map.groupBy(distinct.values(), ({ id, severity }) => `${id} ${severity}`).values()]
    .flatMap(same => {
      // Findings of lost data are never left out, because a repair or a recovery gives up all of that data.
      if (same.length <= FINDINGS_PER_CHECK_MAX + 1 || ['table.file', 'table.end', 'lane.object'].includes(same[0]!.id)) return same
      const more = {
        ...same[0]!,
        subject: 'others',
        message: `${same.length - FINDINGS_PER_CHECK_MAX} more findings of this kind are not shown.`,
      }
      return [...same.slice(0, FINDINGS_PER_CHECK_MAX), { ...more, advice: null }]
    })
    .toSorted((a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity))
}

/** Makes a sentence of the text of an error or a warning, without the secrets of addresses. */
export function sentence(text: string): string {
  const line = withoutPasswords(text)
    .replaceAll(/\s+/g, ' ')
    .replace(/[. ]+$/, '')
  return `${capitalized(line)}.`
}
