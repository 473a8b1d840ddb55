/** What the thread of `deletes-worker.ts` gets. Source: Iceberg table spec, "Position Delete Files". */
export type DeletesJob = {
  /** Of the data file, exactly as in its manifest. */
  readonly url: string
  readonly rows: number
} & (
  | { readonly vector: Uint8Array }
  /** A bit for each of the rows from `first` on, which is set if the row stays. */
  | { readonly first: number; readonly bits: Uint8Array }
)

export interface DeleteFile {
  readonly parquet: Uint8Array
  readonly rows: number
}

export const filePathFieldId = 2147483546
export const positionFieldId = 2147483545
/** A deleted row takes about 50 bytes while its file is written. */
export const deletedRowsMax = 10_000_000
