/** Reads one HTTP/1.1 response from the bytes of a connection (RFC 9112). A body of a known length can be received without a copy. */
import { joinBody } from './keys.ts'

export interface HttpResponse {
  readonly status: number
  /** Returns the value of the first field with this name, which must be in lower case. */
  header(name: string): string | undefined
  readonly body: Uint8Array
}

/** Limit on the status line with all fields, and on each line of a chunked body. */
const TEXT_BYTES_MAX = 64 * 1024
/** Bodies of a known length up to this are received into one array. Memory for others is taken as their bytes arrive. */
const WHOLE_BYTES_MAX = 256 * 1024 * 1024
/** Text is decoded in pieces of this size, because the bytes of a body may follow it. */
const TEXT_STEP_BYTES = 1024

type State = 'head' | 'body' | 'body until close' | 'chunk size' | 'chunk' | 'chunk end' | 'trailer' | 'complete'

export class ResponseReader implements HttpResponse {
  /** 0 until the head of the final response has arrived. */
  status = 0
  /** Announced length of the body; 0 if there is none. */
  contentLength = 0
  /** Whether the connection can take another request after this response. */
  keepsConnection = false
  readonly #hasBody: boolean
  #state: State = 'head'
  /** The head or line that has arrived in part. */
  #text = ''
  #head = ''
  #lowerHead = ''
  #whole: Uint8Array | null = null
  readonly #pieces: Uint8Array[] = []
  /** Bytes that the body or the current chunk still lacks. */
  #missing = 0

  constructor(method: string) {
    this.#hasBody = method !== 'HEAD'
  }

  get isComplete(): boolean {
    return this.#state === 'complete'
  }

  get body(): Uint8Array {
    return (this.#whole ??= joinBody(this.#pieces.splice(0)))
  }

  header(name: string): string | undefined {
    const at = this.#lowerHead.indexOf(`\r\n${name}:`)
    return at < 0 ? undefined : this.#head.slice(at + name.length + 3, this.#head.indexOf('\r\n', at + 2)).trim()
  }

  /** The memory to which the next bytes of the connection belong, or null if they must be pushed. */
  space(): Uint8Array | null {
    return this.#state === 'body' && this.#whole !== null ? this.#whole.subarray(this.#whole.length - this.#missing) : null
  }

  /** Called when `bytes` were written to the beginning of `space`. */
  written(bytes: number): void {
    this.#missing -= bytes
    if (this.#missing === 0) this.#state = this.#state === 'chunk' ? 'chunk end' : 'complete'
  }

  /** Takes bytes that are valid during the call only. Throws an Error if they are not those of a response. */
  push(bytes: Buffer): void {
    let at = 0
    while (at < bytes.length && !this.isComplete) at += this.#missing > 0 ? this.#readContent(bytes, at) : this.#readText(bytes, at)
    if (at < bytes.length) this.keepsConnection = false
  }

  /** Called when the server has closed the connection in order. */
  end(): void {
    if (this.#state === 'body until close') this.#state = 'complete'
  }

  /** Returns the number of bytes that it took, as `#readText` does. */
  #readContent(bytes: Buffer, at: number): number {
    const content = bytes.subarray(at, Math.min(bytes.length, at + this.#missing))
    if (this.#whole === null) this.#pieces.push(new Uint8Array(content))
    else this.#whole.set(content, this.#whole.length - this.#missing)
    this.written(content.length)
    return content.length
  }

  #readText(bytes: Buffer, at: number): number {
    const delimiter = this.#state === 'head' ? '\r\n\r\n' : '\r\n'
    const before = this.#text.length
    const text = this.#text + bytes.toString('latin1', at, at + TEXT_STEP_BYTES)
    if (text.length > TEXT_BYTES_MAX) throw malformed('a head or line that is too long')
    const end = text.indexOf(delimiter, before - delimiter.length)
    this.#text = end < 0 ? text : ''
    if (end < 0) return text.length - before
    if (this.#state === 'head') this.#takeHead(text.slice(0, end + 2))
    else this.#takeLine(text.slice(0, end))
    return end + delimiter.length - before
  }

  /** RFC 9112, 6.3, says how the length of the body is found. */
  #takeHead(head: string): void {
    if (!/^HTTP\/1\.[01] [1-5]\d\d[ \r]/.test(head)) throw malformed('no status line of HTTP/1.1')
    const status = Number(head.slice(9, 12))
    if (status < 200) return
    this.status = status
    this.#head = head
    this.#lowerHead = head.toLowerCase()
    this.keepsConnection = head[7] === '1' && !/\bclose\b/i.test(this.header('connection') ?? '')
    const encoding = this.header('transfer-encoding')
    const length = this.header('content-length')
    if (!this.#hasBody || status === 204 || status === 304) this.#state = 'complete'
    else if (encoding !== undefined) {
      if (encoding.toLowerCase() !== 'chunked' || length !== undefined) throw malformed('a transfer encoding that cannot be read')
      this.#state = 'chunk size'
    } else if (length !== undefined) this.#expect(length)
    else {
      this.#state = 'body until close'
      this.#missing = Infinity
      this.keepsConnection = false
    }
  }

  #expect(length: string): void {
    const field = '\r\ncontent-length:'
    const isRepeated = this.#lowerHead.includes(field, this.#lowerHead.indexOf(field) + 1)
    if (isRepeated || !/^\d{1,15}$/.test(length)) throw malformed('an invalid length')
    this.#missing = this.contentLength = Number(length)
    this.#state = this.#missing === 0 ? 'complete' : 'body'
    // Not a Buffer, whose `slice` would not copy. It is handed out only when every byte is written.
    if (this.#missing > 0 && this.#missing <= WHOLE_BYTES_MAX) this.#whole = new Uint8Array(Buffer.allocUnsafeSlow(this.#missing).buffer)
  }

  #takeLine(line: string): void {
    if (this.#state === 'chunk size') {
      if (!/^[\da-f]{1,12}[ \t]*(;|$)/i.test(line)) throw malformed('an invalid size of a chunk')
      this.#missing = Number.parseInt(line, 16)
      this.#state = this.#missing === 0 ? 'trailer' : 'chunk'
    } else if (line === '') this.#state = this.#state === 'trailer' ? 'complete' : 'chunk size'
    else if (this.#state === 'chunk end') throw malformed('a chunk that exceeds its size')
  }
}

function malformed(what: string): Error {
  return new Error(`the response has ${what}`)
}
