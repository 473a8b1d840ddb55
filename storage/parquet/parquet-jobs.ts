/** Declares every Parquet job once. The methods of the interface `ParquetCodec` and of its two implementations follow from `jobs`. */
import type { ColumnPlanOptions } from '../values/auto/column-plan.ts'
import { inputsOf, readFooter } from './byte-source.ts'
import type { ParquetInput, RangeReader } from './byte-source.ts'
import type { DecodeFileOptions } from './decode.ts'
import type { EncodeOptions } from './encode.ts'
import type { FindRowsOptions } from '../erasure/find-rows.ts'
import type { HiddenOptions, ListOptions } from '../erasure/hidden-rows.ts'
import type { AbsentKeysOptions } from './foreign/deleted-keys.ts'
import type { MatchRowsOptions } from './foreign/match-rows.ts'
import type { CountOptions, NumberRowsOptions } from './foreign/number-rows.ts'
import type { NewestTimeOptions, RowsAsRecordsOptions } from './foreign/rows-as-records.ts'
import type { MapLeavesOptions } from './map-leaves.ts'
import type { CollectKeysOptions, KeyMergeOptions, SupersededOptions } from './merge-by-key.ts'
import type { BulkMergeOptions, FilePart } from './merge-bulk.ts'
import type { SharedMergeOptions } from './merge-shared.ts'
import type { OffsetMergeOptions } from './merge.ts'
import type { TombstoneSearch } from './needed-tombstones.ts'
import { packSlices, unpackSlices } from './packed-slices.ts'
import type { BackfillOptions } from './backfill.ts'
import type { RowColumns } from './row-columns.ts'
import type { TimeQuery } from './time-query.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'
import type { VerifyOptions } from './verify.ts'

export interface ParquetJob<Code = unknown, Request = object, Result = unknown, Packed = unknown> {
  /** `foreign`: for attached tables and appended rows, which can have threads of their own. */
  readonly pool: 'own' | 'foreign'
  /** A consumer or the flusher waits for an `urgent` job. A `long` one takes seconds, and gives way to urgent ones. */
  readonly priority: 'urgent' | 'long'
  /** The job mostly waits for small reads, so it does not count towards the jobs of a thread. Its caller limits how many run. */
  readonly isLight?: boolean
  /** Loads the module that does the work, which the main thread does not need. */
  code(): Promise<Code>
  /** The files and batches of the request are only in `context`. */
  run(code: Code, request: Request, context: JobContext): Promise<Result>
  /** Pieces of the result whose buffers move to the caller's thread instead of being copied. */
  transfers?(result: NoInfer<Result>): readonly Uint8Array[]
  /** Whether the thread releases the bytes of the files after the job. The result must not refer to them. */
  readonly releasesFiles?: boolean
  /** Converts the result to a form that crosses threads faster. `unpack` converts it back. */
  pack?(result: Result): Packed
  unpack?(packed: Packed): NoInfer<Result>
}

export interface JobContext extends Partial<Output> {
  readonly files: readonly RangeReader[]
  /** In chunks, each of which becomes invalid when the next one is requested. */
  readonly batches: Iterable<readonly Uint8Array[]> | AsyncIterable<readonly Uint8Array[]>
  /** Long jobs call it now and then, so that other jobs can use the thread. */
  readonly pause: (() => Promise<void>) | undefined
  /** Lends working memory. */
  readonly withColumns: <T>(use: (columns: RowColumns) => Promise<T>) => Promise<T>
}

interface Output {
  /** Takes a part of the job's result, with its memory. The job goes on when this resolves, and fails if it rejects. */
  readonly write: (part: FilePart) => Promise<void>
}

interface OneFile {
  readonly file: ParquetInput
}

interface OwnedBytes {
  /**
   * Set if the job is the only user of the files' bytes, or of those that their readers return. The memory is then transferred to the
   * thread instead of copied, which leaves the caller's arrays empty.
   */
  readonly ownsBytes?: boolean
}

interface Files extends OwnedBytes {
  readonly files: readonly ParquetInput[]
}

interface OverlappingFiles extends OwnedBytes {
  /** One file, or several of one partition whose offsets overlap: they are read as if they were one. */
  readonly file: ParquetInput | readonly ParquetInput[]
}

interface Batches {
  /** Verbatim record batches v2 with final base offsets, ascending. Must not change until the call is done. */
  readonly batches: readonly Uint8Array[]
  /**
   * Sends the batches of a small file to the thread together with the job, which saves a round trip. Meant for commits of few files: with a
   * thousand files, the store is the limit anyway.
   */
  readonly prompt?: boolean
}

const jobs = {
  /** Encodes record batches to a file of the table. Damaged batches are reported in the result, not thrown. */
  encode: job({
    pool: 'own',
    priority: 'urgent',
    code: () => import('./encode.ts'),
    run: ({ BatchEncoder }, request: Batches & EncodeOptions, { batches, withColumns }) =>
      withColumns(async columns => {
        const encoder = new BatchEncoder(request, columns)
        for await (const chunk of batches) for (const batch of chunk) encoder.append(batch)
        return encoder.finish()
      }),
    transfers: largePieces,
    pack: file => ({ ...file, slices: packSlices(file.slices) }),
    unpack: file => ({ ...file, slices: unpackSlices(file.slices) }),
  }),
  /** Decodes rows of one or several files back to record batches, in the order of their offsets. */
  decode: job({
    pool: 'own',
    priority: 'urgent',
    code: () => import('./decode.ts'),
    run: ({ decodeFiles }, request: OverlappingFiles & DecodeFileOptions, { files }) => decodeFiles(files, request),
    transfers: ({ batches }) => batches,
    releasesFiles: true,
  }),
  /** As `decode`, for several partitions of one shared file. */
  decodeSlices: job({
    pool: 'own',
    priority: 'urgent',
    code: () => import('./decode.ts'),
    run: ({ decodeSlices }, request: OneFile & OwnedBytes & { readonly slices: readonly DecodeFileOptions[] }, { files }) =>
      decodeSlices(files[0]!, request.slices),
    transfers: slices => slices.flatMap(({ batches }) => batches),
    releasesFiles: true,
  }),
  /**
   * Returns the bounds of offsets and timestamps, and the number of rows, of a file whose Delta statistics are missing. `withSlices`: also
   * the partitions in the file, for tables that have them in an ordinary column.
   */
  offsetRange: job({
    pool: 'own',
    priority: 'urgent',
    code: () => import('./offset-range.ts'),
    run: ({ offsetRange }, request: OneFile & { readonly withSlices?: boolean; readonly mayHaveTombstones?: boolean }, { files }) =>
      offsetRange(files[0]!, request.withSlices, request.mayHaveTombstones),
  }),
  /** Finds records of a file by their timestamps, with a result for each query. */
  findTimes: job({
    pool: 'own',
    priority: 'urgent',
    isLight: true,
    code: () => import('./find-times.ts'),
    run: ({ findTimes }, request: OneFile & OwnedBytes & { readonly queries: readonly TimeQuery[] }, { files }) =>
      findTimes(files[0]!, request.queries),
    releasesFiles: true,
  }),
  /** Whether a map column of the file lacks one of the leaf columns that the request lists in `mapLeaves`. */
  lacksLeaves: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./map-leaves.ts'),
    run: ({ lacksLeaves }, request: OneFile & Required<MapLeavesOptions>, { files }) => lacksLeaves(files[0]!, request.mapLeaves),
  }),
  /** Merges `files` (of one partition) into one file that ascends by offset. Throws NotMergeableError if something would be lost. */
  mergeByOffset: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge.ts'),
    run: ({ mergeByOffset }, request: Files & FileLayout & OffsetMergeOptions, { files, pause, withColumns }) =>
      withColumns(columns => mergeByOffset(files, { ...request, pause }, columns)),
    transfers: largePieces,
  }),
  /** Merges `files` that several partitions share into one or several. Throws as `mergeByOffset`. */
  mergeShared: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge-shared.ts'),
    run: ({ mergeShared }, request: Files & FileLayout & SharedMergeOptions, { files, pause, withColumns }) =>
      withColumns<readonly WrittenFile[]>(columns => mergeShared(files, { ...request, pause }, columns)),
    transfers: files => files.flatMap(largePieces),
  }),
  /** Merges `files` into large ones, which it hands to `write` in parts. Throws as `mergeByOffset`. */
  mergeBulk: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge-bulk.ts'),
    run: ({ mergeBulk }, request: Files & FileLayout & BulkMergeOptions & Output, { files, pause, withColumns, write }) =>
      withColumns(columns => mergeBulk(files, { ...request, pause }, columns, write!)),
  }),
  /** Backfills the typed columns of a file's rows, or of as many as fit into one output file. Throws the same errors as `mergeByOffset`. */
  backfill: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./backfill.ts'),
    run: ({ backfill }, request: OneFile & FileLayout & BackfillOptions, { files, pause, withColumns }) =>
      withColumns(columns => backfill(files[0]!, { ...request, pause }, columns)),
    transfers: largePieces,
  }),
  /** Finds the columns that a table should have with the newest schemas. */
  planColumns: job({
    pool: 'own',
    priority: 'urgent',
    code: () => import('../values/auto/column-plan.ts'),
    run: async ({ planColumns }, request: ColumnPlanOptions) => planColumns(request),
  }),
  /** Notes the last offset of each key of all `files`; returns the offset up to which the map had space. */
  collectKeys: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge-by-key.ts'),
    run: ({ collectKeys }, request: Files & CollectKeysOptions, { files }) => collectKeys(files, request),
  }),
  /** Counts the rows of a file that later ones supersede. Returns null if `mergeByKey` would throw NotMergeableError. */
  countSuperseded: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge-by-key.ts'),
    run: ({ countSuperseded }, request: OneFile & SupersededOptions, { files }) => countSuperseded(files[0]!, request),
  }),
  /** One step of the search for tombstones that an older row of their key still needs. */
  searchTombstones: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./needed-tombstones.ts'),
    run: ({ searchTombstones }, request: Files & TombstoneSearch, { files }) => searchTombstones(files, request),
  }),
  /** As `mergeByOffset`, without rows that later ones supersede (log compaction). */
  mergeByKey: job({
    pool: 'own',
    priority: 'long',
    code: () => import('./merge-by-key.ts'),
    run: ({ mergeByKey }, request: Files & FileLayout & KeyMergeOptions, { files, pause, withColumns }) =>
      withColumns(columns => mergeByKey(files, { ...request, pause }, columns)),
    transfers: largePieces,
  }),
  /** Finds the rows of a file that have certain keys or positions. */
  findRows: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('../erasure/find-rows.ts'),
    run: ({ findRows }, request: OneFile & FindRowsOptions, { files }) => findRows(files[0]!, request),
  }),
  /** Lists the typed columns in which a file has values. */
  filledLeaves: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./filled-leaves.ts'),
    run: ({ filledLeaves }, _request: OneFile, { files }) => filledLeaves(files[0]!),
  }),
  /** Lists the erased records of a file with their keys. */
  listErased: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('../erasure/hidden-rows.ts'),
    run: ({ listErased }, request: OneFile & ListOptions, { files }) => listErased(files[0]!, request),
  }),
  /** Finds the rows of a file that the listed records hide. */
  findHidden: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('../erasure/hidden-rows.ts'),
    run: ({ findHidden }, request: OneFile & HiddenOptions, { files }) => findHidden(files[0]!, request),
  }),
  /** Makes records of rows of any Delta table. */
  rowsAsRecords: job({
    pool: 'foreign',
    priority: 'urgent',
    code: () => import('./foreign/rows-as-records.ts'),
    run: ({ rowsAsRecords }, request: Files & RowsAsRecordsOptions, { files }) => rowsAsRecords(files, request),
    transfers: ({ batches, others }) => [...batches, ...others.flat()],
    releasesFiles: true,
  }),
  /** The number of rows that the footer of a file states. */
  countRows: job({
    pool: 'foreign',
    priority: 'urgent',
    code: async () => readFooter,
    run: async (footerOf, _: OneFile, { files }) => (await footerOf(files[0]!)).rows,
  }),
  /** Reads all pages of a file. Throws ParquetFormatError if one is damaged. */
  verify: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./verify.ts'),
    run: ({ verifyFile }, request: OneFile & VerifyOptions, { files }) => verifyFile(files[0]!, request),
  }),
  /** Matches the rows of files that were removed from a table with the rows of the files that were added. */
  matchRows: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./foreign/match-rows.ts'),
    run: ({ matchRows }, request: Files & MatchRowsOptions, { files, pause }) => matchRows(files, request, pause),
  }),
  /** Returns the keys that no row of the files has, or null if there are none. */
  absentKeys: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./foreign/deleted-keys.ts'),
    run: ({ absentKeys }, request: Files & AbsentKeysOptions, { files, pause }) => absentKeys(files, request, pause),
  }),
  /** Returns the greatest timestamp in a file of an attached table. */
  newestTime: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./foreign/rows-as-records.ts'),
    run: ({ newestTime }, request: OneFile & NewestTimeOptions, { files, pause }) => newestTime(files[0]!, request, pause),
  }),
  /** Counts the rows of another writer's file that need an offset. */
  countNewRows: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./foreign/number-rows.ts'),
    run: ({ countNewRows }, request: OneFile & CountOptions, { files, pause }) => countNewRows(files[0]!, { ...request, pause }),
  }),
  /** Rewrites a row group of another writer's file with offsets. */
  numberRows: job({
    pool: 'foreign',
    priority: 'long',
    code: () => import('./foreign/number-rows.ts'),
    run: ({ numberRows }, request: OneFile & NumberRowsOptions, { files, pause, withColumns }) =>
      withColumns(columns => numberRows(files[0]!, { ...request, pause }, columns)),
    transfers: ({ files }) => files.flatMap(largePieces),
  }),
}

/** Lets the compiler infer the types of a job. */
function job<Code, Request, Result, Packed>(declared: ParquetJob<Code, Request, Result, Packed>): typeof declared {
  return declared
}

/** The pieces of a file that have buffers of their own. Smaller buffers may belong to Node's pool, which must not be transferred. */
function largePieces({ parquet }: Pick<WrittenFile, 'parquet'>): Uint8Array[] {
  return (parquet ?? []).filter(({ buffer }) => buffer instanceof ArrayBuffer && buffer.byteLength >= 64 * 1024)
}

type Jobs = typeof jobs
export type JobName = keyof Jobs
export type JobMethods = { [Name in keyof Jobs]: (request: Parameters<Jobs[Name]['run']>[1]) => ReturnType<Jobs[Name]['run']> }

export const parquetJobs: Readonly<Record<JobName, ParquetJob>> = jobs
export const jobNames = Object.keys(jobs) as readonly JobName[]

/** A request, with its files and batches apart from the options, which are plain data. */
export interface JobInput extends Files, Required<Batches>, Partial<Output> {
  readonly options: object
  readonly ownsBytes: boolean
}

abstract class Runner {
  abstract run(name: JobName, input: JobInput): Promise<unknown>
}

for (const name of jobNames) {
  Object.assign(Runner.prototype, {
    [name](this: Runner, request: Partial<Files & OverlappingFiles & Batches & Output>) {
      const { file, files = [], batches = [], prompt = false, ownsBytes = false, write, ...options } = request
      return this.run(name, {
        options,
        files: file === undefined ? files : inputsOf(file),
        batches,
        prompt,
        ownsBytes,
        ...(write && { write }),
      })
    },
  })
}

/** Base class with a method for each job, which calls `run`. */
export const JobRunner = Runner as abstract new () => Runner & JobMethods
