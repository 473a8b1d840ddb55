/** The bytes of a file or of the standard input, without gzip. */
import { randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { open, stat, unlink } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { markedEncoding } from '../../config/text-file.ts'

type Chunks = AsyncIterable<Buffer>

const CHUNK_BYTES = 64 * 1024
const MAGIC_BYTES = 8
const GZIP_MAGIC = '1f8b08'

/** All methods throw the errors of the system and of gzip. */
export class Source implements AsyncDisposable {
  /** Null for the standard input. */
  readonly path: string | null
  /** The folder that the user has named in place of the file. */
  readonly folder: string | null
  /** The first bytes, which show the format. Empty for a terminal. */
  head: Buffer = Buffer.alloc(0)
  isGzipped = false
  /** The bytes of a pipe, which can be read only once. */
  #pipe: Chunks | null = null
  #stream: Readable | null = null
  /** A temporary file with the bytes after gzip. */
  #copy: FileHandle | null = null
  #size = 0
  #position = 0

  constructor(path: string | null, folder: string | null = null) {
    this.path = path
    this.folder = folder
  }

  async open(stdin: Readable & { readonly isTTY?: boolean }): Promise<void> {
    const status = this.path === null ? null : await stat(this.path)
    const stream = (this.#stream = this.path === null ? stdin : createReadStream(this.path))
    if (stream === stdin && stdin.isTTY === true) return void (this.#pipe = stdin)
    let { head, chunks } = await peeked(stream)
    const magic = head.toString('hex', 0, 3)
    this.isGzipped = magic === GZIP_MAGIC
    if (!this.isGzipped && GZIP_MAGIC.startsWith(magic) && /\.gz$/i.test(this.path ?? '')) throw new Error('unexpected end of file')
    if (this.isGzipped) ({ head, chunks } = await peeked(gunzipped(chunks)))
    this.head = Buffer.from(head.subarray(0, 1024))
    if (status?.isFile() !== true) return void (this.#pipe = chunks)
    this.#size = status.size
    stream.destroy()
  }

  get isRepeatable(): boolean {
    return this.#pipe === null
  }

  /** How much of the latest reading is done, from 0 to 1. Null for a pipe. */
  get share(): number | null {
    return this.#size === 0 ? null : Math.min(1, this.#position / this.#size)
  }

  bytes(): Chunks {
    return this.#pipe ?? (this.isGzipped && this.#copy === null ? gunzipped(this.#chunks()) : this.#chunks())
  }

  /** Copies the bytes to a temporary file, so that they can be read again, and in ranges. */
  async copy(): Promise<void> {
    const [bytes, path] = [this.bytes(), join(tmpdir(), `bayou-${randomUUID()}`)]
    const copy = await open(path, 'wx+', 0o600)
    try {
      // Without a name, the file vanishes with the process, however that ends.
      await unlink(path)
      for await (const chunk of bytes) await copy.writeFile(chunk)
    } catch (error) {
      await copy.close()
      throw error
    }
    ;[this.#copy, this.#pipe, this.#size] = [copy, null, (await copy.stat()).size]
  }

  /** For reading in ranges, which needs a copy of a pipe or of gzip. */
  get size(): number {
    return this.#size
  }

  async read(start: number, end: number): Promise<Buffer> {
    await using own = this.#copy === null ? await open(this.path!) : null
    const { buffer, bytesRead } = await (own ?? this.#copy!).read(Buffer.allocUnsafeSlow(end - start), 0, end - start, start)
    this.#position = end
    return buffer.subarray(0, bytesRead)
  }

  /** Ends a wait for the next bytes of a pipe. */
  stop(): void {
    this.#stream?.destroy()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop()
    await this.#copy?.close()
  }

  /** Every reading ends at the size that the file had at first, so that what is appended meanwhile is not sent unchecked. */
  async *#chunks(): Chunks {
    await using own = this.#copy === null ? await open(this.path!) : null
    for (let at = 0; at < this.#size;) {
      const length = Math.min(CHUNK_BYTES, this.#size - at)
      const { buffer, bytesRead } = await (own ?? this.#copy!).read(Buffer.allocUnsafeSlow(length), 0, length, at)
      if (bytesRead === 0) throw new Error('the file became shorter while it was read')
      this.#position = at += bytesRead
      yield buffer.subarray(0, bytesRead)
    }
  }
}

/** The first bytes as text, whatever their encoding. */
export function textOfHead(head: Buffer): string {
  return new TextDecoder(markedEncoding(head) ?? 'utf-8').decode(head)
}

/** zlib takes a zero after a member for padding, and ignores all that follows. So the rest must be zeros too. */
async function* gunzipped(chunks: Chunks): Chunks {
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES })
  const feed = async (): Promise<void> => {
    let length = 0
    for await (const chunk of chunks) {
      if (gunzip.bytesWritten === length) await new Promise(resolve => gunzip.write(chunk, resolve))
      const unread = chunk.subarray(Math.max(0, gunzip.bytesWritten - length))
      if (unread.some(byte => byte !== 0)) throw new Error(`more data follows the end of gzip at byte ${gunzip.bytesWritten}`)
      length += chunk.length
    }
    gunzip.end()
  }
  const feeding = feed()
  feeding.catch((error: unknown) => gunzip.destroy(error as Error))
  yield* gunzip
  await feeding
}

/** Reads enough bytes to tell the format. It does not wait behind a line, which may be a record of a live feed, unless that is `[`. */
async function peeked(input: Chunks): Promise<{ head: Buffer; chunks: Chunks }> {
  const rest = input[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  while ((head.length < MAGIC_BYTES && !head.includes('\n')) || (head.length < 1024 && textOfHead(head).trim() === '[')) {
    const next = await rest.next()
    if (next.done === true) break
    head = Buffer.concat([head, next.value])
  }
  async function* chunks(): Chunks {
    yield head
    yield* { [Symbol.asyncIterator]: () => rest }
  }
  return { head, chunks: chunks() }
}
