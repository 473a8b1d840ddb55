/** Creates the services and budgets that the topics of a process share. */
import { EndRefreshes } from '../appended/end-refreshes.ts'
import { TablePolls } from '../appended/table-polls.ts'
import { CommittedFileCache } from '../flush/committed-files.ts'
import { DataFiles } from '../flush/data-files.ts'
import { FlushQueue } from '../flush/flush-schedule.ts'
import { MaintenanceBudget } from '../maintenance/scheduler.ts'
import { partitionedLayout } from '../old-formats/partitioned-tables.ts'
import { PatientLookup } from '../schemas/patient-lookup.ts'
import { ThreadedSchemaJobs } from '../schemas/schema-jobs.ts'
import { SchemaLayouts } from '../schemas/schema-layouts.ts'
import { noSchemas } from '../schemas/schema-lookup.ts'
import { ValueValidation } from '../schemas/validation/value-validation.ts'
import { sharedLayout } from '../table-layout.ts'
import { Slots } from '../tasks/slots.ts'
import { FlushBacklog } from '../shard/flush-backlog.ts'
import { LostTables } from '../shard/repair/lost-tables.ts'
import type { RepairDependencies } from '../shard/repair/repaired-shard.ts'
import type { ShardServices } from '../shard/shard-services.ts'
import type { EngineDependencies } from './engine-dependencies.ts'
import type { LaneId } from '../lane/types.ts'

/** Tables that are created at once: each takes two requests to the store. */
const CREATIONS_AT_ONCE = 32
const HAND_OVERS_AT_ONCE = 4
const POLLS_PER_SECOND = 10

type OfEngine = Pick<ShardServices, 'incarnation' | 'scope' | 'host' | 'shardsOf' | 'copies' | 'releaseChunks' | 'currentMaintainerOf'> &
  Pick<RepairDependencies, 'lanes'>

/** Share of the cache that unflushed batches may take: evicted ones have to be read back from the lane to be flushed. */
const BACKLOG_OF_CACHE = 3 / 4
const BACKLOG_BYTES_MIN = 64 * 1024 * 1024

export function createServices(deps: EngineDependencies, engine: OfEngine): ShardServices {
  const { env, store, journal, workers: parquet, checkpoints, options, observer } = deps
  const { scope, shardsOf, lanes } = engine
  const warn = observer.warn.bind(observer)
  const flushing = { env, store, parquet, shardsOf, options: options.flush, observer: observer.flush }
  const files = new DataFiles({ ...flushing, readLane: refs => engine.host.readLane(refs) })
  const queue = new FlushQueue()
  const backlogBytesMax =
    options.backlogBytesMax ?? Math.max(BACKLOG_BYTES_MIN * (options.memoryScale ?? 1), options.cacheBytes * BACKLOG_OF_CACHE)
  const schemas = deps.schemas ?? noSchemas
  const patience = new PatientLookup(env, scope.signal, warn)
  const schemaJobs = new ThreadedSchemaJobs(env.clock)
  const validation = new ValueValidation({ lookup: schemas, patience, clock: env.clock })
  scope.defer(() => schemaJobs.close())
  scope.defer(() => validation.close())
  const layouts = new SchemaLayouts({ lookup: schemas, patience, jobs: schemaJobs, warn })
  const appended = { ...flushing, layouts, observer: observer.appended, warn, slots: new Slots(HAND_OVERS_AT_ONCE) }
  const polls = new TablePolls(env.clock, options.tablePollsPerSecond ?? POLLS_PER_SECOND, scope, options.untouchedTablePollMs)
  const restoredFromMs = ({ incarnation }: LaneId): number | undefined =>
    Number(journal.state.incarnations.get(incarnation)?.host['backupMs']) || undefined
  const repair = { env, store, parquet, files, appended, lanes, warn, signal: scope.signal }
  return {
    ...engine,
    env,
    store,
    journal,
    parquet,
    schemas,
    layouts,
    validation,
    checkpoints,
    newLayout: options.sharesFiles === false ? partitionedLayout : sharedLayout,
    warn,
    backlog: new FlushBacklog(
      backlogBytesMax,
      ids => (ids === undefined ? queue.hurry() : queue.hurryShards(ids)),
      options.heldBackBatchesMax,
    ),
    polls,
    endRefreshes: new EndRefreshes(env.clock, polls),
    lostTables: new LostTables(repair),
    creations: new Slots(CREATIONS_AT_ONCE),
    flush: { ...flushing, files, queue, slots: new Slots(options.flush.topicsAtOnce), restoredFromMs },
    committedFiles: { ...flushing, scope, cache: new CommittedFileCache() },
    widening: { ...flushing, observer },
    maintenance: {
      env,
      store: deps.maintenanceStore ?? store,
      parquet,
      checkpoints,
      options: options.maintenance,
      observer: observer.maintenance,
      budget: new MaintenanceBudget(options.maintenance),
    },
    appended,
    repair,
  }
}
