/** The components and services that the API's operations use in a broker. */
import type { ChangeSigns } from '../../../doctor/debezium.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { ParquetCodec } from '../../../../storage/parquet/parquet-codec.ts'
import type { Scope } from '../../../../storage/tasks/scope.ts'
import type { Broker } from '../../../api/common/services.ts'
import { LatestNote } from '../../../backup/latest-note.ts'
import type { ScheduledBackups } from '../../../backup/schedule.ts'
import { RecentUsage } from '../../../cost/recent-usage.ts'
import type { StoreMonitor } from '../../../doctor/monitor/store-monitor.ts'
import { RecentStoreCheck } from '../../../doctor/recent-store-check.ts'
import type { GroupLags } from '../../../lag/group-lags.ts'
import type { RecordTimes } from '../../../lag/record-times.ts'
import { FairSlots } from '../../../quotas/fair-slots.ts'
import type { Dispatcher } from '../../../server/dispatch.ts'
import type { Notes } from '../../../sql/derive/calls.ts'
import { SqlRunner } from '../../../sql/runner.ts'
import type { TableAccess } from '../../../topics/table-access.ts'
import type { CredentialVendor } from '../../credentials/credential-vendor.ts'
import type { HttpSource } from '../../http-source.ts'
import { DisplayThread } from '../../../display/display-thread.ts'
import type { History } from './history.ts'

/** The components that the broker passes to its API. */
export interface BrokerParts {
  readonly broker: Broker
  readonly dispatcher: Pick<Dispatcher, 'dispatch'>
  readonly source: HttpSource
  readonly tables: TableAccess
  readonly vendor: CredentialVendor
  readonly parquet: Pick<ParquetCodec, 'findRows' | 'listErased' | 'findHidden'>
  readonly groupLags: GroupLags
  readonly recordTimes: RecordTimes
  readonly history: History
  readonly storeMonitor: Pick<StoreMonitor, 'findings' | 'hasHalted' | 'refresh'>
  /** What holds up each derived topic that runs on this broker, by topic id. */
  readonly derivedProblems: () => Record<string, string>
  /**
   * What the status of each derived topic on this broker reports about its source records, such as fields that a `*` has left out. By the
   * id of the derived topic and then by the id of its source.
   */
  readonly derivedNotes: () => Record<string, Record<string, Notes>>
  /** Tells the duty of a view that its table was written outside of that duty. */
  readonly viewRefreshed: (name: string) => void
  /** The digest of this broker's copy of `declarations.file`. */
  readonly declarationsDigest: () => string
  /** By setting: warnings of users and ACLs that are taken literally, but were probably meant otherwise. */
  readonly literals: () => Record<string, readonly string[]>
  /** Null without `backup.target`. */
  readonly scheduledBackups: Pick<ScheduledBackups, 'last'> | null
  /** Unix milliseconds. */
  readonly startedAt: number
  /** Aborted when the broker begins to stop. */
  readonly stopping: AbortSignal
  /** Cancelled together with `stopping`. The broker waits for its tasks when it stops. */
  readonly background: Scope
}

/** The broker's components plus the services that the API owns. */
export interface AdminParts extends BrokerParts {
  readonly sql: SqlRunner
  readonly display: DisplayThread
  readonly usage: RecentUsage
  readonly storeCheck: RecentStoreCheck
  readonly latestBackup: LatestNote
  /** The doctor's cache by topic: when it last checked the topic, when it last found messages there, and what it found. */
  readonly seenFormats: WeakMap<
    TopicRecord,
    {
      readonly atMs: number
      readonly sampledMs?: number
      readonly formats?: readonly string[]
      readonly changes?: ChangeSigns | null
      readonly flaws?: readonly string[]
    }
  >
  readonly slots: {
    /** Limits page reads: a page of large records may hold a hundred megabytes while it is read. */
    readonly pages: FairSlots
    /** Limits table operations: each may hold the snapshot of a table. */
    readonly tables: FairSlots
    /**
     * The display thread, which decodes records for API responses, runs one job at a time. The second slot lets the next job be sent
     * meanwhile.
     */
    readonly display: FairSlots
    /** Limits erasure requests: each may read the keys of a whole table. */
    readonly erasures: FairSlots
    /** Limits files of declarations: each is parsed in a thread of its own. */
    readonly declarations: FairSlots
  }
}

/** Creates the API's services. They end when the broker stops. */
export function openParts(parts: BrokerParts): AdminParts {
  const { broker, tables, stopping } = parts
  const display = new DisplayThread(broker.env.clock)
  stopping.addEventListener('abort', () => void display.close())
  return {
    ...parts,
    sql: new SqlRunner(broker, parts.background),
    display,
    usage: new RecentUsage(),
    storeCheck: new RecentStoreCheck(tables.store, broker.env),
    latestBackup: new LatestNote(tables.store, broker.env.clock),
    seenFormats: new WeakMap(),
    slots: {
      pages: new FairSlots(4),
      tables: new FairSlots(16, 8),
      display: new FairSlots(2),
      erasures: new FairSlots(4),
      declarations: new FairSlots(2, 1),
    },
  }
}
