/** Replaces the plan that an earlier release has compiled for a derived topic, before a follower runs it. */
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { StopError } from '../../storage/tasks/supervisor.ts'
import type { ValueField } from '../../storage/values/value-fields.ts'
import type { Broker } from '../api/common/services.ts'
import type { Asking } from '../calls/calls.ts'
import { sampleOf } from '../calls/message-sample.ts'
import { changeDerivation } from './changes.ts'
import { uncounted } from '../callers/holdings.ts'
import type { RunJob } from '../sql/derive/evaluator.ts'
import { planOf, planText } from '../sql/derive/plan.ts'
import type { Plan, SourcePlan } from '../sql/derive/plan.ts'
import { schemasOf, valuesConfigOf } from '../sql/derive/source-schemas.ts'
import { mayShiftTimes, upgraded } from '../sql/derive/upgrade.ts'
import type { KnownSource } from '../sql/derive/upgrade.ts'
import { sqlTypesOf } from '../topics/row-fields.ts'

const SAMPLE_RECORDS = 10_000

/** Returns the plan that it has stored. Throws StopError if the results would change. */
export async function upgrade(
  broker: Broker,
  topic: TopicRecord,
  sources: readonly TopicRecord[],
  owner: Asking,
  run: RunJob,
): Promise<Plan> {
  const [derivation, known]: [NonNullable<TopicRecord['derivation']>, KnownSource[]] = [topic.derivation!, []]
  const before = planOf(derivation)
  for (const [at, source] of before.sources.entries()) {
    const sampled = mayShiftTimes(before) ? await sampledColumns(broker, sources[at]!, source, owner) : []
    known.push({ schemas: await schemasOf(source.schemaIds, broker.engine.layouts), sampled })
  }
  const plan = await run(job => upgraded(job, derivation, known))
  if (typeof plan === 'string')
    throw new StopError(`an earlier release has set it up, and ${plan}. To go on, run: bayou derive alter ${topic.name}`)
  await changeDerivation(broker, topic, current => (current.plan === derivation.plan ? { ...current, plan: planText(plan) } : current))
  return plan
}

async function sampledColumns(
  { config, engine, env, schemas }: Broker,
  source: TopicRecord,
  { configs }: SourcePlan,
  owner: Asking,
): Promise<readonly ValueField[]> {
  const values = { ...valuesConfigOf(configs, config), sqlTypes: sqlTypesOf(source) }
  const context = {
    ...owner,
    hold: uncounted,
    random: () => env.random(),
    recordJobs: engine.recordJobs,
    decoding: null,
    isWriting: () => false,
  }
  const { batch } = await sampleOf(source.name, { recordsMax: SAMPLE_RECORDS, subject: values.subject }, schemas, context)
  return batch === null ? [] : valueFieldsOf(await engine.typing.columnsOf({ topic: source.name, config: values, table: null }, [batch]))
}
