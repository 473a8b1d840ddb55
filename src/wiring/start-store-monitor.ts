/** Starts the checks of the stores that a broker writes to. */
import { Gauge } from 'prom-client'
import { JournalAudit } from '../../storage/journal/audit.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { isFirstShard } from '../../storage/journal/shards.ts'
import { checkpointSeqs } from '../../storage/lane/checkpoint-store.ts'
import { giveUpWindows } from '../../storage/maintenance/keeping.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import { metered } from '../../storage/objects/metered-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { within } from '../../storage/tasks/timeout.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Finding } from '../doctor/finding.ts'
import {
  clockCheck,
  guaranteesCheck,
  journalCheck,
  replicationCheck,
  spaceCheck,
  storeFindings,
  versioningCheck,
} from '../doctor/monitor/checks.ts'
import { StoreMonitor } from '../doctor/monitor/store-monitor.ts'
import type { StoreCheck } from '../doctor/monitor/store-monitor.ts'
import type { BrokerParts, Storage } from './open-storage.ts'

const ROOM_EVERY_MS = 20_000

export interface RunningStoreMonitor {
  readonly monitor: StoreMonitor
  /** Checks the journal once more, for at most `timeoutMs`, because this process may have its last copy. Never rejects. */
  close(timeoutMs: number): Promise<void>
}

export function startStoreMonitor(
  { env, log, metrics, store: main, providers }: BrokerParts,
  { engine, journal, store, watched, schemas, written, expiry }: Storage,
  halt: (finding: Finding) => void,
): RunningStoreMonitor {
  const { clock } = env
  const scope = new Scope(clock)
  const monitor = new StoreMonitor({ clock, log, scope, halt: finding => engine.isFenced || halt(finding) })
  const { brokerId } = engine.lane
  const hasLane = async (): Promise<boolean> => (await checkpointSeqs(store, engine.lane)).length > 0
  const brokers = (): Set<Incarnation> => new Set(liveIncarnations(journal.state).map(live => live.incarnation))
  const audit = new JournalAudit({ store, env, journal, hasLane, signal: scope.signal })
  let isStopping = false
  const ofJournal = journalCheck({ audit, schemas, clock, own: engine.incarnation, brokers, isStopping: () => isStopping })
  const counted = (one: ObjectStore): ObjectStore => metered(one, clock, metrics.store.operation, 'metadata')
  const guaranteesOf = (one: ObjectStore, subject: string): StoreCheck =>
    guaranteesCheck({
      store: counted(one),
      subject,
      isCloud: Boolean(one === main ? providers?.main : providers?.lane),
      env,
      recoveries: () => bucketOf(one)?.signs.recoveries ?? 0,
      brokers,
    })
  const isFull = (): boolean => journal.isStoreFull || watched.isFull
  let roomAtMs = -Infinity
  const makeRoom = async (): Promise<void> => {
    if (clock.monotonic() < roomAtMs) return
    roomAtMs = Infinity
    const shards = engine.storedShards().filter(shard => isFirstShard(shard) && !isAttached(shard.record))
    await giveUpWindows([...shards], counted(main), (message, fields) => log.warn(fields, message))
    roomAtMs = clock.monotonic() + ROOM_EVERY_MS
  }
  monitor.start([
    spaceCheck(isFull, () => scope.spawn(makeRoom)),
    expiry,
    clockCheck(main, `broker ${brokerId}`),
    ...written.flatMap(([one, subject]) => [versioningCheck(counted(one), subject), replicationCheck(one, subject, clock)]),
    ...(engine.isReadOnly ? [] : [ofJournal, ...written.map(named => guaranteesOf(...named))]),
  ])
  const gauge: Gauge<'code' | 'severity'> = new Gauge({
    name: 'bayou_store_findings',
    help: 'Problems found by the object store checks. Run bayou doctor for details',
    labelNames: ['code', 'severity'],
    registers: [metrics.registry],
    collect() {
      gauge.reset()
      // A series that begins at 0 shows that the checks run.
      for (const [code, severity] of Object.entries(storeFindings)) gauge.set({ code, severity }, 0)
      for (const { id, severity } of monitor.findings) gauge.inc({ code: id, severity })
    },
  })
  return {
    monitor,
    async close(timeoutMs) {
      isStopping = true
      if (!engine.isFenced) await within(clock, timeoutMs, monitor.run(ofJournal))
      scope.cancel()
    },
  }
}
