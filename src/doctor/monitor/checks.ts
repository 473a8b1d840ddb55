/** The checks that `StoreMonitor` repeats, and how often. */
import type { Clock, Env } from '../../../storage/env.ts'
import type { JournalAudit } from '../../../storage/journal/audit.ts'
import { bucketOf } from '../../../storage/objects/bucket/bucket-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { RaceProbe, conditionHint, confirmingPauseMs } from '../../../storage/objects/race-probe.ts'
import type { SchemaLog } from '../../../storage/schemas/schema-log.ts'
import type { Incarnation } from '../../../storage/types.ts'
import { FULL_STORE_ADVICE, NO_SPACE } from '../../metadata/change.ts'
import { checkClock, checkReplication, checkVersioning } from '../bucket.ts'
import { sentence } from '../finding.ts'
import type { StoreCheck, StoreFinding } from './store-monitor.ts'

/** The severity of each finding, by its code. */
export const storeFindings = {
  'store.journal': 'error',
  'store.guarantees': 'error',
  'store.full': 'error',
  'store.expiry': 'error',
  'store.versions': 'warning',
  'store.clock': 'warning',
  'store.replication': 'warning',
}

const MINUTE_MS = 60_000
/** Checks keep out of the first seconds of a start or a failover. */
export const SETTLED_MS = 5000
const JOURNAL_MS = 25_000
/** The newest broker also lists the journal at each second check. A listing costs as much as twelve reads. */
const GAPS_MS = 1.5 * JOURNAL_MS
const WHOLE_JOURNAL_MS = 360 * MINUTE_MS
/** For this long, a deletion of the journal stays a finding although it was repaired. */
const REWRITTEN_MS = 1440 * MINUTE_MS
/** A site that has taken over keeps its replicas for good, so only younger ones are a warning. */
const REPLICA_MS = 1440 * MINUTE_MS
export const RULES_MS = 30 * MINUTE_MS
/** The average time between two probes in a cluster, whatever its size. */
const PROBE_MS = 30 * MINUTE_MS
/** The pause after a probe. It doubles while failures of the store ask for one probe after the other. */
const PROBE_PAUSE_MS = 10_000
const PROBE_PAUSE_MS_MAX = 5 * MINUTE_MS
/** Rounds after an outage. MinIO chooses a pool by its free space, so beside an almost full pool most races have one winner. */
const ROUNDS_AFTER_OUTAGE = 8
/** Rounds in which a violation must show again. */
const CONFIRMING_ROUNDS = 8

const SCHEMAS_MAY_BE_LOST =
  '. This broker had no copy of the schema registry: if subjects are missing, do not register any schema, because the ids of the lost schemas would be reused'

export interface JournalCheckParts {
  readonly audit: JournalAudit
  readonly schemas: Pick<SchemaLog, 'rewriteIfLost'> & { readonly lacksCopy: boolean; loadCopy(): Promise<boolean> }
  readonly clock: Clock
  readonly own: Incarnation
  /** The live brokers. The newest does what one of them can do for all. */
  readonly brokers: () => ReadonlySet<Incarnation>
  readonly isStopping: () => boolean
}

export function journalCheck({ audit, schemas, clock, own, brokers, isStopping }: JournalCheckParts): StoreCheck {
  let wholeMs = clock.monotonic()
  let listedMs = wholeMs
  /** The live brokers when the registry was last looked for. One that has left may have had the only copy. */
  let copiedAmong = ''
  let lackedSchemas = false
  let rewrittenMs = -Infinity
  const finding = (text: string, advice: string): StoreFinding => ({
    id: 'store.journal',
    severity: 'error',
    subject: 'store',
    message: sentence(text),
    advice: `${advice}. See docs/DISASTER-RECOVERY.md.`,
  })
  return {
    freshMs: 5000,
    isDue: sinceMs => sinceMs >= JOURNAL_MS,
    async run() {
      const [nowMs, live] = [clock.monotonic(), [...brokers()]]
      const isListing = isStopping() || (own === Math.max(...live) && nowMs - listedMs >= GAPS_MS)
      const isThorough = nowMs - wholeMs >= WHOLE_JOURNAL_MS || (isListing && (await audit.mayHaveGap()))
      const verdict = await audit.check(isThorough)
      if (isListing) listedMs = nowMs
      if (isThorough) wholeMs = clock.monotonic()
      if (verdict.kind === 'untrusted') return [{ ...finding(verdict.reason, 'Restore the store, and restart the broker'), halts: true }]
      if (verdict.kind === 'unreadable')
        return [
          finding(
            `A broker would fail to start now, because the metadata journal cannot be read: ${verdict.reason}`,
            'Keep the brokers running',
          ),
        ]
      if (verdict.kind === 'rewritten') [rewrittenMs, lackedSchemas] = [clock.monotonic(), schemas.lacksCopy]
      if (await schemas.rewriteIfLost(verdict.kind === 'rewritten')) rewrittenMs = clock.monotonic()
      if (isListing && !isStopping() && copiedAmong !== live.join() && (await schemas.loadCopy())) copiedAmong = live.join()
      if (clock.monotonic() - rewrittenMs >= REWRITTEN_MS) return []
      const advice =
        'Find the lifecycle rule or the program that deletes objects. Before you restart any broker, run bayou doctor --store STORE --verify'
      return [
        finding(
          'Objects of the metadata journal or the schema registry were deleted from the store, and a broker restored them from memory. Other objects may be lost' +
            (lackedSchemas ? SCHEMAS_MAY_BE_LOST : ''),
          advice,
        ),
      ]
    },
  }
}

export function versioningCheck(store: ObjectStore, subject: string): StoreCheck {
  let hasRun = false
  return {
    freshMs: 10_000,
    isDue: sinceMs => sinceMs >= (hasRun ? RULES_MS : SETTLED_MS),
    async run() {
      const findings = await checkVersioning(store)
      hasRun = true
      return findings.map(finding => ({ ...finding, subject }))
    },
  }
}

/** Makes no request. */
export function spaceCheck(isFull: () => boolean, onFull: () => void): StoreCheck {
  let wasFull = false
  return {
    freshMs: 0,
    isDue: () => wasFull || isFull(),
    async run() {
      wasFull = isFull()
      if (!wasFull) return []
      onFull()
      return [{ id: 'store.full', severity: 'error', subject: 'store', message: sentence(NO_SPACE), advice: FULL_STORE_ADVICE }]
    },
  }
}

export function clockCheck(store: ObjectStore, subject: string): StoreCheck {
  return { freshMs: 0, isDue: sinceMs => sinceMs >= JOURNAL_MS, run: async () => checkClock(store).map(one => ({ ...one, subject })) }
}

/** Makes no request. */
export function replicationCheck(store: ObjectStore, subject: string, clock: Clock): StoreCheck {
  return {
    freshMs: 0,
    isDue: sinceMs => sinceMs >= JOURNAL_MS,
    run: async () => checkReplication(store, clock.now() - REPLICA_MS).map(one => ({ ...one, subject, isNotice: true as const })),
  }
}

export interface GuaranteesParts {
  readonly store: ObjectStore
  readonly subject: string
  readonly env: Env
  /** A cloud service gets no pools, and charges for each test. */
  readonly isCloud: boolean
  /** A count that grows at the end of an outage, after which the server may be another. */
  readonly recoveries: () => number
  /** The live brokers. One that has left may have found a violation. */
  readonly brokers: () => ReadonlySet<Incarnation>
}

export function guaranteesCheck({ store, subject, env, isCloud, recoveries, brokers }: GuaranteesParts): StoreCheck {
  const { clock } = env
  const [probe, bucket] = [new RaceProbe(store, env), bucketOf(store)]
  const known = { recoveries: recoveries(), brokers: brokers() }
  let [share, pauseMs, ranMs] = [0.5 + env.random(), 0, -Infinity]
  /** When a broker has left since the last run. */
  let leftMs = Infinity
  const finding = (message: string): StoreFinding => ({
    id: 'store.guarantees',
    severity: 'error',
    subject,
    message,
    advice: `${conditionHint(bucket?.signs ?? { server: null, hasVersionIds: false })}.`,
  })
  const examine = async (rounds: number): Promise<StoreFinding[]> => {
    for (let round = 1; await probe.holds(); round++) if (round === rounds) return []
    const violation = `${store.description} allowed several writers to create the same key`
    for (let round = 0; round < CONFIRMING_ROUNDS; round++) {
      await clock.sleep(confirmingPauseMs)
      if (!(await probe.holds())) return [{ ...finding(`${violation}, so conditional writes no longer protect records.`), halts: true }]
    }
    return [finding(`${violation}, but this did not recur in ${CONFIRMING_ROUNDS} further tests.`)]
  }
  return {
    isDue(sinceMs) {
      if (bucket?.violation) return true
      const live = brokers()
      if (known.brokers.values().some(one => !live.has(one))) leftMs = Math.min(leftMs, clock.monotonic())
      known.brokers = live
      const isSuspect = recoveries() > known.recoveries || clock.monotonic() - leftMs >= SETTLED_MS
      return sinceMs >= (isSuspect ? pauseMs : share * PROBE_MS * Math.max(1, live.size))
    },
    async run() {
      if (bucket?.violation) return [{ ...finding(sentence(bucket.violation)), halts: true }]
      const recoveriesBefore = recoveries()
      const wasCalm = clock.monotonic() - ranMs > 2 * pauseMs
      const findings = await examine(!isCloud && wasCalm && recoveriesBefore > known.recoveries ? ROUNDS_AFTER_OUTAGE : 1)
      pauseMs = isCloud ? 2 * PROBE_MS : wasCalm ? PROBE_PAUSE_MS : Math.min(2 * pauseMs, PROBE_PAUSE_MS_MAX)
      ranMs = clock.monotonic()
      share = 0.5 + env.random()
      known.recoveries = recoveriesBefore
      leftMs = Infinity
      return findings
    },
  }
}
