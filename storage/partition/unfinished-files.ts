/**
 * Small data files are fetched whole. With typed columns, one has the records of several chunks, so it is kept between them, and the next file
 * is fetched meanwhile. Data files never change. What `read` returns belongs to its caller.
 */

/** For all readers. One needs two. */
const FILES_MAX = 4

export class UnfinishedFiles {
  readonly #fetch: (key: string) => Promise<Uint8Array>
  /** By key, the oldest first. Null if the file could not be fetched ahead: its reader repeats that, and gets the error. */
  readonly #files = new Map<string, Promise<Uint8Array | null>>()

  constructor(fetch: (key: string) => Promise<Uint8Array>) {
    this.#fetch = fetch
  }

  /** If the reader `comesBack`, the file is kept until `passed`. Rejects as `fetch` does. */
  async read(key: string, following: string | null, comesBack: boolean): Promise<Uint8Array> {
    const kept = this.#files.get(key)
    this.#files.delete(key)
    // If files do not last from one chunk to the next, there are too many readers to fetch ahead.
    if (kept !== undefined && following !== null && !this.#files.has(following))
      this.#keep(
        following,
        this.#fetch(following).catch(() => null),
      )
    const bytes = (await kept) ?? (await this.#fetch(key))
    if (comesBack) this.#keep(key, Promise.resolve(new Uint8Array(bytes)))
    return bytes
  }

  passed(key: string): void {
    this.#files.delete(key)
  }

  #keep(key: string, bytes: Promise<Uint8Array | null>): void {
    this.#files.set(key, bytes)
    if (this.#files.size > FILES_MAX) this.#files.delete(this.#files.keys().next().value!)
  }
}
