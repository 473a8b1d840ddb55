/** Lets a broker carry out erasures whenever it is the coordinator. */
import { expireFingerprints, unreachedCopies } from '../../storage/backup/erased-copies.ts'
import type { ErasureOrder } from '../../storage/erasure/documents.ts'
import { driveErasures } from '../../storage/erasure/driver.ts'
import type { ErasureDriverParts } from '../../storage/erasure/driver.ts'
import { deleteStraysOfRetired } from '../../storage/lane/strays.ts'
import { removeTemps } from '../../storage/objects/directory-store.ts'
import { fullAddress } from '../../storage/objects/open-store.ts'
import type { LaneStores } from '../../storage/recovery/lane-stores.ts'
import type { Duty } from '../../storage/tasks/duties.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import type { Broker } from '../api/common/services.ts'
import type { DerivedErasures } from '../derive/erasures.ts'
import type { ScheduledViews } from './scheduled-views.ts'

const SWEEP_MS = 3_600_000

export function startErasures(
  broker: Broker,
  derived: DerivedErasures,
  views: ScheduledViews,
  lanes: Pick<LaneStores, 'opened'>,
  scope: Scope,
): void {
  const { config, engine, env, journal, log } = broker
  driveErasures(
    {
      store: engine.store,
      env,
      journal,
      brokerId: engine.lane.brokerId,
      duties: engine.duties,
      shardsOf: topicId => engine.shardNetwork.of({ id: null, topicId }),
      async removeUnfinished(beforeMs) {
        const ofLanes = config['lane.store'] === '' ? [] : [fullAddress(config['lane.store'])]
        for (const root of [engine.store.url, ...ofLanes]) await removeTemps(root, beforeMs)
        const { version, incarnations } = journal.state
        for (const store of [engine.store, ...lanes.opened])
          await deleteStraysOfRetired(store, one => one <= version && !incarnations.has(one))
      },
      copiesElsewhere: (order, endedMs) => copiesElsewhere(broker, order, endedMs),
      async follow(erasure, signal) {
        const followed = await derived.follow(erasure, signal)
        return (await views.erase(erasure.id, signal)) ? followed : null
      },
      findOrigins: (order, signal) => derived.findOrigins(order, signal),
      ended: ({ topic, id, records, requestedBy: principal }) => log.info({ topic, id, principal, records }, 'erasure ended'),
      heldUp: ({ id, step }, err) => log.warn({ id, step, err }, 'an erasure is held up and will be tried again'),
    },
    scope,
  )
  engine.duties.add(fingerprintSweeps(broker), scope)
}

/**
 * Returns the copies of the erased records that the erasure cannot delete. Also deletes its fingerprints (keyed hashes of the erased keys
 * or records), unless a backup needs them.
 */
async function copiesElsewhere(
  { journal, engine: { store } }: Broker,
  order: ErasureOrder,
  endedMs: number,
): ReturnType<ErasureDriverParts['copiesElsewhere']> {
  const copies = await unreachedCopies(store, journal.state, order, endedMs)
  if ((await expireFingerprints(store, journal.state, endedMs, order)) > 0)
    copies.notReached.push(
      `Keyed hashes of the erased ${order.condition === 'key' ? 'keys' : 'records'}, against which readers of the store can check a guess. ` +
        'Restores need them until the last earlier backup is gone. Later backups have a copy.',
    )
  return copies
}

function fingerprintSweeps({ journal, engine, env }: Broker): Duty {
  return {
    kind: 'fingerprint-sweep',
    delayMs: SWEEP_MS,
    retryMs: 60_000,
    begin: () => async () => {
      await expireFingerprints(engine.store, journal.state, env.clock.now())
      return { restMs: SWEEP_MS }
    },
  }
}
