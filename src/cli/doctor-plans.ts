/** The check of `bayou doctor --store` that lists the derived topics which this release would stop, because their results would change. */
import { isDerived } from '../../storage/journal/derivations.ts'
import { layoutOf } from '../../storage/schemas/formats/layouts.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { SchemaLog } from '../../storage/schemas/schema-log.ts'
import type { KnownSchema } from '../../storage/values/schema/schema-readers.ts'
import { defaultConfig } from '../config/settings.ts'
import { UpsertProcess } from '../current/upsert-process.ts'
import { ok, orFine } from '../doctor/finding.ts'
import type { Finding } from '../doctor/finding.ts'
import { trimmedTopics } from '../doctor/lanes.ts'
import type { Lanes } from '../doctor/lanes.ts'
import { filtersStates, unknownKeys } from '../derive/deletes.ts'
import { realEnv } from '../runtime/real-env.ts'
import { isCurrent, planOf } from '../sql/derive/plan.ts'
import { upgraded } from '../sql/derive/upgrade.ts'

const id = 'derived.upgrade'

/** Throws StoreError and SqlError. */
export async function checkPlans(lanes: Lanes): Promise<Finding[]> {
  const earlier = [...lanes.journal.state.topics.values()].filter(isDerived).filter(({ derivation }) => !isCurrent(planOf(derivation)))
  if (earlier.length === 0) return []
  const { trimmed, losses } = await trimmedTopics(lanes, earlier)
  const log = new SchemaLog(lanes.store, realEnv, { isReadOnly: true, warn: () => undefined })
  // A scratch folder that stays is deleted by the next broker on this machine.
  const duckdb = new UpsertProcess(defaultConfig(), realEnv.clock, () => undefined)
  const findings: Finding[] = [...losses]
  try {
    const registry = await log.current()
    const schemaOf = (schemaId: number): KnownSchema => {
      const stored = registry.schemas.get(schemaId)
      try {
        return stored === undefined ? 'unknown-schema' : (layoutOf(registry.resolve(stored)) ?? 'json')
      } catch (error) {
        if (!(error instanceof Refusal)) throw error
        return 'bad-schema'
      }
    }
    for (const topic of earlier) {
      const { name, derivation } = topic
      const plan = planOf(derivation)
      const known = plan.sources.map(({ schemaIds }) => ({ schemas: schemaIds.map(schemaOf), sampled: [] }))
      const outcome = await duckdb.run(job => upgraded(job, derivation, known), new AbortController().signal)
      const warn = (message: string, advice: string): unknown =>
        findings.push({ id, severity: 'warning', subject: `topic ${name}`, message, advice })
      const again = `after the upgrade, check its rows with bayou derive alter ${name} --dry-run, and go on with bayou derive alter ${name}`
      if (typeof outcome === 'string') {
        const unless = outcome.includes('AT TIME ZONE') ? " It goes on if the source's newest records have a zone there." : ''
        warn(`This release stops the derived topic: ${outcome}.${unless}`, `No record is lost. If it stops ${again}`)
      } else if (!plan.rules && filtersStates(outcome, topic, defaultConfig()) && trimmed.includes(topic))
        warn(
          `This release stops the derived topic: ${unknownKeys}.`,
          `No record is lost. After the upgrade, go on so with bayou derive resume ${name}, or hide the keys with bayou derive alter ${name}`,
        )
      else if (plan.compiler === undefined && !plan.mergesUnions && known.some(({ schemas }) => schemas.includes('unknown-schema')))
        warn('This release may stop the derived topic. Its schemas are not in this store, so it cannot be checked.', `If it stops ${again}`)
    }
  } finally {
    log.close()
    await duckdb.close()
  }
  return orFine(findings, ok(id, 'derived topics', 'All derived topics keep their results with this release.'))
}
