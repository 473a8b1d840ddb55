/** The brokers of the scenario: real engines with real Parquet, slow maintenance, and a store that loses replies to writes of the table. */
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import type { EngineDependencies } from '../../../storage/engine/engine-dependencies.ts'
import type { Clock } from '../../../storage/env.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { rangeReaderOf } from '../../../storage/parquet/byte-source.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { jobNames, parquetJobs } from '../../../storage/parquet/parquet-jobs.ts'
import type { JobInput, JobName } from '../../../storage/parquet/parquet-jobs.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import { location } from '../../storage/appended/other-program.ts'
import { TestBroker, engineOptions } from '../../storage/engine/support.ts'
import { SimProcess } from '../sim-env.ts'
import type { SimEnv } from '../sim-env.ts'
import { begin, watchedClock } from './terms.ts'

export const RETENTION_MS = 86_400_000
const MAINTENANCE_MS = 400
const delayMs = [2, 12] as const
const rules: FaultRule[] = [
  { prefix: location, operations: ['put', 'putIfAbsent'], delayMs, loseReply: 0.05, landLate: 0.05, lateMs: [10, 400] },
  { delayMs },
]

/** Virtual time would not wait for an import on demand. */
const code = new Map(await Promise.all(jobNames.map(async name => [name, await parquetJobs[name].code()] as const)))
const inline = new InlineParquet()

class SlowParquet extends InlineParquet {
  readonly #clock: Clock

  constructor(clock: Clock) {
    super()
    this.#clock = clock
  }

  override async run(name: JobName, input: JobInput): Promise<unknown> {
    await this.#clock.sleep(name.startsWith('merge') ? MAINTENANCE_MS : 5)
    if (parquetJobs[name].pool === 'own') return await inline.run(name, input)
    const context = { files: input.files.map(rangeReaderOf), batches: [input.batches], pause: undefined }
    return await parquetJobs[name].run(code.get(name), input.options, { ...context, withColumns: use => use(new RowColumns()) })
  }
}

export interface Node {
  readonly broker: TestBroker
  readonly process: SimProcess
}

export interface NodeObserver {
  /** A call for the table that belongs to no term. */
  unowned(what: string): void
  done(job: string): void
  failed(what: string): void
}

export async function startNode(
  world: SimEnv,
  inner: ObjectStore,
  nodeId: number,
  observer: NodeObserver,
  behindMs: () => number,
): Promise<Node> {
  const process = new SimProcess(world)
  const clock = watchedClock({ ...process.clock, now: () => process.clock.now() - behindMs() })
  const env = { clock, random: () => world.random(), uuid: () => world.uuid() }
  const checkpoints = new InlineCheckpointEngine()
  const withSlowCheckpoints = (deps: EngineDependencies): EngineDependencies => ({
    ...deps,
    checkpoints: {
      run: job => clock.sleep(job.kind === 'build' || job.kind === 'expired' ? MAINTENANCE_MS : 5).then(() => checkpoints.run(job)),
      close: () => checkpoints.close(),
    },
    observer: {
      ...deps.observer,
      maintenance: {
        ...deps.observer.maintenance,
        done: (_topic, job) => observer.done(job),
        failed: (_topic, job, cause) => {
          if (!(cause instanceof Error && cause.name === 'StoreError')) observer.failed(`${job} failed: ${String(cause)}`)
        },
      },
      info: message => observer.done(message),
    },
  })
  const broker = await TestBroker.start(env, watchedStore(process.store(new FaultyStore(inner, world, rules)), observer), {
    flushIntervalMs: 150,
    pollIntervalMs: 300,
    parquet: new SlowParquet(clock),
    segment: { bytes: 1_000_000, ms: 30_000 },
    retention: { ms: RETENTION_MS, bytes: -1 },
    compaction: { minDirtyRatio: 0.5, deleteRetentionMs: RETENTION_MS, minLagMs: 0, maxLagMs: Infinity },
    options: {
      nodeId,
      cacheBytes: 0,
      checkpointIntervalMs: 60_000,
      retentionCheckIntervalMs: 60_000,
      cleanerBackoffMs: 60_000,
      maintenance: { ...engineOptions.maintenance, mergesFiles: true, keyBytesMax: 65_536, deletedFileRetentionMs: 0 },
    },
    start: deps => StorageEngine.start(withSlowCheckpoints(deps), { host: 'test' }),
  })
  return { broker, process }
}

function watchedStore(inner: ObjectStore, observer: NodeObserver): ObjectStore {
  const call = async <T>(operation: string, key: string, run: () => Promise<T>): Promise<T> => {
    const what = `${operation} ${key}`
    const end = begin(what, operation.startsWith('put') || operation === 'delete')
    if (end === null && key.startsWith(location)) observer.unowned(what)
    try {
      return await run()
    } finally {
      end?.()
    }
  }
  return {
    description: inner.description,
    get: key => call('get', key, () => inner.get(key)),
    getRange: (key, start, end) => call('getRange', key, () => inner.getRange(key, start, end)),
    head: key => call('head', key, () => inner.head(key)),
    list: (prefix, options) => call('list', prefix, () => inner.list(prefix, options)),
    put: (key, body) => call('put', key, () => inner.put(key, body)),
    putIfAbsent: (key, body) => call('putIfAbsent', key, () => inner.putIfAbsent(key, body)),
    delete: keys => call('delete', keys[0] ?? '', () => inner.delete(keys)),
    close: () => inner.close(),
  }
}
