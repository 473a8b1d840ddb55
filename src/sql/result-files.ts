/**
 * Large results that wait for their clients. The broker keeps such a file open while its job ends and the scratch folder is emptied, so a
 * slow client holds disk space, but no query slot.
 */
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { SqlError } from './errors.ts'

export interface ResultFile {
  readonly isUsed: boolean
  /** Takes over the file at `path`, in place of that of an earlier attempt. Null if the result needs none. Throws SqlError. */
  take(path: string | null): Promise<void>
  /** Each item has the JSON of some rows, with commas between them. */
  batches(): AsyncIterable<string>
}

export class ResultFiles {
  readonly #bytesMax: number
  /** The sizes of the open files. */
  readonly #sizes = new Map<FileHandle, number>()

  /** No file is taken while the others have `bytesMax` together. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** The file is closed when `until` aborts. */
  create(until: AbortSignal): ResultFile {
    let handle: FileHandle | null = null
    const replace = (next: FileHandle | null): void => {
      if (handle !== null && this.#sizes.delete(handle)) void handle.close()
      handle = next
    }
    until.addEventListener('abort', () => replace(null))
    return {
      get isUsed() {
        until.throwIfAborted()
        return handle !== null
      },
      take: async path => {
        replace(null)
        if (path === null) return
        if (this.#sizes.values().reduce((sum, size) => sum + size, 0) >= this.#bytesMax) {
          const message = `results that clients have not read yet fill sql.spill.bytes.max (${this.#bytesMax})`
          throw new SqlError('busy', message, 'Try again, or ask another broker.')
        }
        const opened = await open(path)
        this.#sizes.set(opened, (await opened.stat()).size)
        replace(opened)
        if (until.aborted) replace(null)
      },
      batches: () => linesOf(handle!),
    }
  }
}

/** `readline` would read ahead by a thousand lines, and would end a line at U+2028. */
async function* linesOf(handle: FileHandle): AsyncGenerator<string> {
  let rest = ''
  for await (const text of handle.createReadStream({ encoding: 'utf8' }) as AsyncIterable<string>) {
    const lines = text.split('\n')
    lines[0] = rest + lines[0]!
    rest = lines.pop()!
    yield* lines
  }
}
