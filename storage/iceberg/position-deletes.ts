/**
 * The input and the result of the worker thread (`deletes-worker.ts`) that turns a deletion vector into an Iceberg position delete
 * file. Source: Iceberg table spec, "Position Delete Files".
 */
export interface DeletesJob {
  /** The URL of the data file, exactly as in its manifest. */
  readonly url: string
  readonly rows: number
  readonly vector: Uint8Array
}

export interface DeleteFile {
  readonly parquet: Uint8Array
  readonly rows: number
}

export const filePathFieldId = 2147483546
export const positionFieldId = 2147483545
/** Most rows in one delete file. Each takes about 50 bytes of memory while the file is written. */
export const deletedRowsMax = 10_000_000
