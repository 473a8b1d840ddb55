/** All cases, in the order in which they run. */
import { adminCases } from './admin.ts'
import { apacheCases } from './apache.ts'
import { backupCases } from './backup.ts'
import { linkCases } from './link.ts'
import { bucketCases } from './bucket.ts'
import { burstCases } from './bursts.ts'
import type { Case } from './case.ts'
import { clusterCases } from './cluster.ts'
import { commitCases } from './commits.ts'
import { consumeCases } from './consume.ts'
import { costCases } from './costs.ts'
import { currentTableCases } from './current-table.ts'
import { derivedCases } from './derived.ts'
import { eventCases } from './events.ts'
import { freshnessCases } from './freshness.ts'
import { frontCases } from './front.ts'
import { growthCases } from './growth.ts'
import { httpShareCases } from './http-shares.ts'
import { icebergCases } from './iceberg.ts'
import { jsonCases } from './json.ts'
import { kindCases } from './kinds.ts'
import { latencyCases } from './latency.ts'
import { lifeCases } from './life.ts'
import { optimizeCases } from './optimize.ts'
import { otherWriterCases } from './other-writers.ts'
import { produceCases } from './produce.ts'
import { backfillCases } from './backfill.ts'
import { scaleCases } from './scale.ts'
import { schemaKindCases } from './schema-kinds.ts'
import { schemaCases } from './schemas.ts'
import { securityCases } from './security.ts'
import { sustainedCases } from './sustained.ts'
import { trickleCases } from './trickle.ts'
import { upkeepCases } from './upkeep.ts'
import { waitingConsumerCases } from './waiting-consumers.ts'
import { zoneCases } from './zones.ts'

export const cases: readonly Case[] = [
  ...latencyCases,
  ...bucketCases,
  ...waitingConsumerCases,
  ...produceCases,
  ...sustainedCases,
  ...consumeCases,
  ...burstCases,
  ...freshnessCases,
  ...icebergCases,
  ...currentTableCases,
  ...derivedCases,
  ...otherWriterCases,
  ...optimizeCases,
  ...eventCases,
  ...kindCases,
  ...lifeCases,
  ...jsonCases,
  ...backfillCases,
  ...schemaCases,
  ...schemaKindCases,
  ...scaleCases,
  ...growthCases,
  ...adminCases,
  ...clusterCases,
  ...commitCases,
  ...frontCases,
  ...zoneCases,
  ...costCases,
  ...trickleCases,
  ...securityCases,
  ...httpShareCases,
  ...apacheCases,
  ...upkeepCases,
  ...backupCases,
  ...linkCases,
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
