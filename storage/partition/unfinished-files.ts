/**
 * Small data files are fetched whole. With typed columns or several partitions, one has the records of several chunks. So it is kept between
 * them, and the next file is fetched meanwhile. Data files never change. What `read` returns belongs to its caller.
 */

/** For all readers. One needs two. */
const FILES_MAX = 4

export class UnfinishedFiles {
  readonly #fetch: (key: string) => Promise<Uint8Array>
  /** By key, the longest unused first. */
  readonly #files = new Map<string, Promise<Uint8Array>>()

  constructor(fetch: (key: string) => Promise<Uint8Array>) {
    this.#fetch = fetch
  }

  /** If a reader `comesBack`, the file is kept until `passed`, or until others take its place. Rejects as `fetch` does. */
  async read(key: string, following: string | null, comesBack: boolean): Promise<Uint8Array> {
    const kept = this.#files.get(key)
    if (kept === undefined && !comesBack) return await this.#fetch(key)
    // If files do not last from one chunk to the next, there are too many readers to fetch ahead.
    if (kept !== undefined && following !== null && !this.#files.has(following)) void this.#keep(following)
    return new Uint8Array(await this.#keep(key))
  }

  passed(key: string): void {
    this.#files.delete(key)
  }

  #keep(key: string): Promise<Uint8Array> {
    const bytes = this.#files.get(key) ?? this.#fetch(key)
    // A reader that waits gets the error, and a later one tries again.
    bytes.catch(() => this.#files.get(key) === bytes && this.#files.delete(key))
    this.#files.delete(key)
    this.#files.set(key, bytes)
    if (this.#files.size > FILES_MAX) this.#files.delete(this.#files.keys().next().value!)
    return bytes
  }
}
