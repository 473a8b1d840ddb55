/** Reads one HTTP/1.1 response from the bytes of a connection (RFC 9112). A body of a known length can be received without a copy. */

export interface HttpResponse {
  readonly status: number
  /** Returns the value of the first field with this name, which must be in lower case. */
  header(name: string): string | undefined
  readonly body: Uint8Array
}

/** Limit on the status line with all fields, and on each line of a chunked body. */
const TEXT_BYTES_MAX = 64 * 1024
/** Limit on a body, and thereby on the time that it may take (P8). Large files are read in ranges. */
const BODY_BYTES_MAX = 1024 * 1024 * 1024
/** Text is decoded in pieces of this size, because the bytes of a body may follow it. */
const TEXT_STEP_BYTES = 1024

/** Lines that end in CRLF, of which all but the first are fields. In any other head, the field that delimits the body could be overlooked. */
const HEAD = /^[^\r\n]*\r\n(?:[!-9;-~]+:[^\r\n]*\r\n)*$/

type State = 'head' | 'body' | 'body until close' | 'chunk size' | 'chunk' | 'chunk end' | 'trailer' | 'complete'

export class ResponseReader implements HttpResponse {
  /** 0 until the head of the final response has arrived. */
  status = 0
  /** Whether the connection can take another request after this response. */
  keepsConnection = false
  readonly #hasBody: boolean
  readonly #bodyBytesMax: number
  #state: State = 'head'
  /** The part of the head or line that has arrived so far. */
  #text = ''
  #head = ''
  #lowerHead = ''
  /** The buffer for the body. It has the announced length if there is one, and grows otherwise. */
  #memory = new Uint8Array(0)
  /** Bytes of the body that have arrived. */
  #length = 0
  /** Bytes that the body or the current chunk still lacks. */
  #missing = 0

  constructor(method: string, bodyBytesMax = BODY_BYTES_MAX) {
    this.#bodyBytesMax = bodyBytesMax
    this.#hasBody = method !== 'HEAD'
  }

  get isComplete(): boolean {
    return this.#state === 'complete'
  }

  get body(): Uint8Array {
    if (this.#memory.length > this.#length) this.#memory = this.#memory.slice(0, this.#length)
    return this.#memory
  }

  header(name: string): string | undefined {
    const at = this.#lowerHead.indexOf(`\r\n${name}:`)
    if (at < 0) return undefined
    // Without spaces and tabs at its ends. `trim` would remove other characters, too.
    return /[^ \t](?:.*[^ \t])?/.exec(this.#head.slice(at + name.length + 3, this.#head.indexOf('\r\n', at + 2)))?.[0] ?? ''
  }

  /**
   * Returns the buffer into which the connection can read its next bytes directly, or null if they must go through `push`. The last byte of
   * a body is always pushed, so that extra bytes after it are noticed.
   */
  space(): Uint8Array | null {
    return this.#state === 'body' && this.#missing > 1 ? this.#memory.subarray(this.#length, -1) : null
  }

  /** Called when `bytes` were written to the beginning of `space`. */
  written(bytes: number): void {
    this.#length += bytes
    this.#missing -= bytes
    if (this.#missing === 0) this.#state = this.#state === 'chunk' ? 'chunk end' : 'complete'
  }

  /** Takes bytes that are valid during the call only. Throws an Error if they are not those of a response. */
  push(bytes: Buffer): void {
    let at = 0
    while (at < bytes.length && !this.isComplete) at += this.#missing > 0 ? this.#readContent(bytes, at) : this.#readText(bytes, at)
    if (at < bytes.length) this.keepsConnection = false
  }

  /** Called when the server has closed the connection cleanly. */
  end(): void {
    if (this.#state === 'body until close') this.#state = 'complete'
  }

  /** Returns the number of bytes consumed, as `#readText` does. */
  #readContent(bytes: Buffer, at: number): number {
    const content = bytes.subarray(at, Math.min(bytes.length, at + this.#missing))
    this.#reserve(this.#length + content.length)
    this.#memory.set(content, this.#length)
    this.written(content.length)
    return content.length
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#memory.length) return
    if (bytes > this.#bodyBytesMax) throw malformed('a body that is too long')
    const capacity = Math.min(Math.max(bytes, 2 * this.#memory.length), this.#bodyBytesMax)
    // Not a Buffer, whose `slice` would not copy. Only bytes that were written are handed out.
    const memory = new Uint8Array(Buffer.allocUnsafeSlow(capacity).buffer)
    memory.set(this.#memory)
    this.#memory = memory
  }

  #readText(bytes: Buffer, at: number): number {
    const delimiter = this.#state === 'head' ? '\r\n\r\n' : '\r\n'
    const before = this.#text.length
    const text = this.#text + bytes.toString('latin1', at, at + TEXT_STEP_BYTES)
    const end = text.indexOf(delimiter, before - delimiter.length)
    if ((end < 0 ? text.length : end + delimiter.length) > TEXT_BYTES_MAX) throw malformed('a head or line that is too long')
    this.#text = end < 0 ? text : ''
    if (end < 0) return text.length - before
    if (this.#state === 'head') this.#takeHead(text.slice(0, end + 2))
    else this.#takeLine(text.slice(0, end))
    return end + delimiter.length - before
  }

  /** RFC 9112, 6.3, says how the length of the body is found. */
  #takeHead(head: string): void {
    if (!/^HTTP\/1\.[01] [1-5]\d\d[ \r]/.test(head)) throw malformed('no status line of HTTP/1.1')
    if (!HEAD.test(head)) throw malformed('a line in its head that is no field')
    const status = Number(head.slice(9, 12))
    if (status === 101) throw malformed('a change of the protocol')
    if (status < 200) return
    this.status = status
    this.#head = head
    this.#lowerHead = head.toLowerCase()
    this.keepsConnection = head[7] === '1' && !/\bclose\b/i.test(this.header('connection') ?? '')
    const encoding = this.header('transfer-encoding')
    const length = this.header('content-length')
    if (!this.#hasBody || status === 204 || status === 304) this.#state = 'complete'
    else if (encoding !== undefined) {
      if (encoding.toLowerCase() !== 'chunked' || length !== undefined || this.#isRepeated('transfer-encoding'))
        throw malformed('a transfer encoding that cannot be read')
      this.#state = 'chunk size'
    } else if (length !== undefined) this.#expect(length)
    else {
      this.#state = 'body until close'
      this.#missing = Infinity
      this.keepsConnection = false
    }
  }

  #isRepeated(name: string): boolean {
    const field = `\r\n${name}:`
    return this.#lowerHead.indexOf(field) !== this.#lowerHead.lastIndexOf(field)
  }

  #expect(length: string): void {
    if (this.#isRepeated('content-length') || !/^\d{1,15}$/.test(length)) throw malformed('an invalid length')
    this.#missing = Number(length)
    this.#state = this.#missing === 0 ? 'complete' : 'body'
    this.#reserve(this.#missing)
  }

  #takeLine(line: string): void {
    if (/[\r\n]/.test(line)) throw malformed('a line that does not end in CRLF')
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

/** The server has closed the connection before a response was complete. */
export class ClosedError extends Error {}
