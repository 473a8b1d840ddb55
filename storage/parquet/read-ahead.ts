/**
 * Fetches the row groups of a merge before it needs them. One request after the other would leave the thread waiting for the store most of
 * the time, because a row group of a shared file has only half a megabyte.
 */
import type { RangeReader } from './byte-source.ts'
import type { RowGroup } from './format/footer.ts'

export const readsAtOnce = 32
/** No further read begins while so many bytes wait to be used. */
const BYTES_AHEAD = 12 * 1024 * 1024
/** Larger row groups, which only other programs write, are read when they are needed. */
const GROUP_BYTES_MAX = 20 * 1024 * 1024

interface ExpectedGroup {
  readonly file: { readonly reader: RangeReader }
  readonly group: RowGroup
}

interface Source {
  readonly inner: RangeReader
  /** By range. Null once it has been read. */
  readonly ranges: Map<string, Promise<Uint8Array> | null>
}

export class ReadAhead {
  readonly #sources = new Map<RangeReader, Source>()
  readonly #seen = new Set<RowGroup>()
  #expected: Iterator<ExpectedGroup, unknown> = [].values()
  #reads = 0
  #bytes = 0

  /** Returns the reader through which a file has to be opened. It also serves ranges that were not expected. */
  reader(inner: RangeReader): RangeReader {
    const source: Source = { inner, ranges: new Map() }
    const reader: RangeReader = { ...inner, read: (start, end) => this.#read(source, start, end) }
    this.#sources.set(reader, source)
    return reader
  }

  /** Names the row groups in the order of their use. Each is fetched ahead only once. */
  expect(groups: Iterable<ExpectedGroup>): void {
    this.#expected = groups[Symbol.iterator]()
    this.#fill()
  }

  #read({ inner, ranges }: Source, start: number, end: number): Promise<Uint8Array> {
    const fetched = ranges.get(`${start}-${end}`)
    ranges.set(`${start}-${end}`, null)
    if (!fetched) return inner.read(start, end)
    this.#reads--
    this.#bytes -= end - start
    this.#fill()
    return fetched
  }

  #fill(): void {
    while (this.#reads < readsAtOnce && this.#bytes < BYTES_AHEAD) {
      const next = this.#expected.next()
      if (next.done === true) return
      const { file, group } = next.value
      if (this.#seen.has(group)) continue
      this.#seen.add(group)
      const [{ inner, ranges }, { start, end }] = [this.#sources.get(file.reader)!, group]
      if (ranges.has(`${start}-${end}`) || !(start >= 0 && start < end && end <= Math.min(inner.size, start + GROUP_BYTES_MAX))) continue
      const bytes = inner.read(start, end)
      // The read that needs the bytes gets the error.
      bytes.catch(() => undefined)
      ranges.set(`${start}-${end}`, bytes)
      this.#reads++
      this.#bytes += end - start
    }
  }
}
