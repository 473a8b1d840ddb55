/** All cases, in the order in which they run. */
import { apacheCase } from './apache.ts'
import { bucketCases } from './bucket.ts'
import { burstCases, manyPartitionsCases } from './bursts.ts'
import type { Case } from './case.ts'
import { clusterCases } from './cluster.ts'
import { commitCases } from './commits.ts'
import { consumeCases } from './consume.ts'
import { eventCases } from './events.ts'
import { interfacesCase } from './interfaces.ts'
import { kindCases } from './kinds.ts'
import { latencyCases } from './latency.ts'
import { lifeCases } from './life.ts'
import { paceCases } from './pace.ts'
import { produceCases } from './produce.ts'
import { schemaKindCases } from './schema-kinds.ts'
import { securityCases } from './security.ts'
import { sqlCases } from './sql.ts'
import { sustainedCases } from './sustained.ts'
import { waitingConsumerCases } from './waiting-consumers.ts'

export const cases: readonly Case[] = [
  ...latencyCases,
  ...bucketCases,
  ...waitingConsumerCases,
  ...produceCases,
  ...sustainedCases,
  ...consumeCases,
  ...burstCases,
  ...manyPartitionsCases,
  ...eventCases,
  ...paceCases,
  ...kindCases,
  ...lifeCases,
  ...schemaKindCases,
  ...sqlCases,
  interfacesCase,
  ...clusterCases,
  ...commitCases,
  ...securityCases,
  apacheCase,
]

/**
 * Returns the cases that `pattern` selects; null selects all but those on request. The pattern is divided at `|`, and each part selects the
 * cases whose whole name it matches. If there are none, it selects those whose name begins with a match, without those on request. Throws
 * an error that lists all names if a part selects nothing or the pattern is empty.
 */
export function chooseCases(pattern: string | null): readonly Case[] {
  const usual = cases.filter(one => one.onRequest !== true)
  if (pattern === null) return usual
  const none = (what: string): Error => new Error(`--case ${what}: none of ${cases.map(({ name }) => name).join(', ')}`)
  const patterns = alternatives(pattern)
  if (patterns.length === 0) throw none(`'${pattern}'`)
  const named = new Set(
    patterns.flatMap(one => {
      const whole = cases.filter(({ name }) => new RegExp(`^(?:${one})$`).test(name))
      const chosen = whole.length > 0 ? whole : usual.filter(({ name }) => new RegExp(`^(?:${one})`).test(name))
      if (chosen.length === 0) throw none(one)
      return chosen
    }),
  )
  return cases.filter(one => named.has(one))
}

/** A pattern with parentheses is not divided, because a bar may be inside them. */
function alternatives(pattern: string): readonly string[] {
  return pattern.includes('(') ? [pattern] : pattern.split('|').filter(one => one !== '')
}
