/** Data files that a job has fetched into memory before it knows that it needs them. */
import type { TableFile } from '../../storage/delta/table-file.ts'
import { Slots } from '../../storage/tasks/slots.ts'
import { isOutside } from './copy.ts'
import type { Table } from './tables.ts'

const BYTES_MAX = 32 * 1024 * 1024
const FILES_MAX = 256
const AT_ONCE = 8

export class Prefetch {
  readonly #files = new Map<TableFile, Promise<Uint8Array | null>>()
  readonly #slots = new Slots(AT_ONCE)
  #bytes = 0

  /** Takes the files with records from `sinceMs` on, as far as they fit. */
  add({ store, location, files }: Table, sinceMs: number, signal: AbortSignal): void {
    for (const file of files) {
      const { key, objectBytes, maxTimestampMs = Infinity } = file
      if (this.#files.size >= FILES_MAX) return
      if (maxTimestampMs < sinceMs || objectBytes <= 0 || this.#bytes + objectBytes > BYTES_MAX || isOutside(key)) continue
      this.#bytes += objectBytes
      const read = this.#slots.run(() => store.getRange(`${location}/${key}`, 0, objectBytes), signal)
      // The copy then asks the store again, and reports its error.
      this.#files.set(
        file,
        read.catch(() => null),
      )
    }
  }

  /** Null if the file has to be read from the store. */
  async get(file: TableFile): Promise<Uint8Array | null> {
    return (await this.#files.get(file)) ?? null
  }
}
