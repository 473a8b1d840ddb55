/** The standard streams of a command. Text passes through `withoutControls`, so only this file sends escape sequences. */
import { fstatSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { styleText } from 'node:util'
import { ApiError } from '../../contract/api-error.ts'
import { withoutControls } from '../../config/printable.ts'
import { decodeText } from '../../config/text-file.ts'
import type { Environment } from '../client/contexts.ts'
import { usageError } from '../failure.ts'
import { linesOf } from '../lines.ts'
import { widthOf } from './text-width.ts'

interface Device {
  readonly isTTY?: boolean
  readonly columns?: number
  readonly fd?: number
}

export interface Streams {
  readonly stdin: Readable & Device
  readonly stdout: Writable & Device
  readonly stderr: Writable & Device
}

export type Style = 'bold' | 'dim' | 'red' | 'yellow' | 'green' | 'cyan'
/** Null is shown as `-`. */
export type Cell = string | number | null | { readonly text: string; readonly style: Style }

const SECRET_BYTES_MAX = 64 * 1024
const PROGRESS_DELAY_MS = 300
const PROGRESS_MS = 100
const SPINNER = '⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏'
const CLEAR_LINE = '\r\u001B[2K'
const CLEAR_SCREEN = '\u001B[H\u001B[2J'
/** A longer cell does not widen its column. */
const COLUMN_WIDTH_MAX = 60

export class Terminal {
  readonly streams: Streams
  /** Aborted when the standard output accepts no more data. */
  readonly closed = new AbortController()
  /** The error that closed the standard output. Null if the reader merely closed its end, as `head` does. */
  outputFailure: Error | null = null
  readonly #hasColours: boolean
  readonly #showsProgress: boolean
  #progress: { text: () => string; timer: NodeJS.Timeout } | null = null
  #isProgressShown = false
  #lastWrite = Promise.resolve()

  constructor(streams: Streams, { NO_COLOR, FORCE_COLOR, TERM }: Environment) {
    this.streams = streams
    const isForced = FORCE_COLOR !== undefined && !/^(|0|false)$/.test(FORCE_COLOR)
    this.#hasColours = !NO_COLOR && (isForced || (this.isTerminal && TERM !== 'dumb'))
    this.#showsProgress = streams.stderr.isTTY === true && TERM !== 'dumb'
    // The 'error' event can be ignored, because the callback of each write gets the same error.
    if (!streams.stdout.listeners('error').includes(ignore)) streams.stdout.on('error', ignore)
  }

  get isTerminal(): boolean {
    return this.streams.stdout.isTTY === true
  }

  get isFile(): boolean {
    const { fd } = this.streams.stdout
    return fd !== undefined && fstatSync(fd).isFile()
  }

  /** Writes bytes as they are, and waits until the output has taken them. */
  write(data: string | Uint8Array): Promise<void> {
    this.#clearProgress()
    return (this.#lastWrite = new Promise(resolve => {
      if (this.closed.signal.aborted) return resolve()
      this.streams.stdout.write(data, error => resolve(error ? this.#failed(error) : undefined))
    }))
  }

  flushed(): Promise<void> {
    return this.#lastWrite
  }

  line(...cells: readonly Cell[]): void {
    void this.write(`${cells.map(cell => this.styled(cell)).join('')}\n`)
  }

  /** Begins an output that replaces the last one on a terminal, and follows it elsewhere. */
  newScreen(): void {
    void this.write(this.isTerminal && this.#showsProgress ? CLEAR_SCREEN : '\n')
    this.line({ text: new Date().toISOString(), style: 'dim' })
  }

  json(value: unknown): void {
    const lines = JSON.stringify(value, null, this.isTerminal ? 2 : 0).split('\n')
    void this.write(`${lines.map(withoutControls).join('\n')}\n`)
  }

  /** Columns of numbers are aligned to the right. Without `titles` there is no header. */
  table(titles: readonly string[] | null, rows: readonly (readonly Cell[])[]): void {
    const header = titles === null ? [] : [titles.map((text): Cell => ({ text, style: 'bold' }))]
    const texts = [...header, ...rows].map(row => row.map(cell => this.styled(cell)))
    const widths = (texts[0] ?? []).map((_, at) =>
      texts.reduce((most, row) => Math.max(most, Math.min(COLUMN_WIDTH_MAX, widthOf(row[at]!))), 0),
    )
    const isNumeric = widths.map((_, at) => titles !== null && at > 0 && rows.some(row => typeof row[at] === 'number'))
    const padded = (text: string, at: number): string => {
      const space = ' '.repeat(Math.max(0, widths[at]! - widthOf(text)))
      return isNumeric[at] === true ? space + text : text + space
    }
    void this.write(texts.map(row => `${row.map(padded).join('  ').trimEnd()}\n`).join(''))
  }

  /** Names and values, one pair in each line. */
  fields(fields: Readonly<Record<string, Cell>>): void {
    this.table(
      null,
      Object.entries(fields).map(([text, value]) => [{ text, style: 'bold' }, value]),
    )
  }

  /** A table below other output; nothing if it has no rows. */
  section(titles: readonly string[], rows: readonly (readonly Cell[])[]): void {
    if (rows.length === 0) return
    this.line()
    this.table(titles, rows)
  }

  styled(cell: Cell): string {
    if (cell === null) return '-'
    if (typeof cell === 'number') return this.isTerminal ? cell.toLocaleString('en-US') : String(cell)
    if (typeof cell === 'string') return withoutControls(cell)
    const text = withoutControls(cell.text)
    return this.#hasColours ? styleText(cell.style, text, { validateStream: false }) : text
  }

  /** Prints a remark to the standard error, but only if that is a terminal, so scripts do not see it. */
  note(text: string): void {
    this.#clearProgress()
    if (this.streams.stderr.isTTY === true) this.streams.stderr.write(`${withoutControls(text)}\n`)
  }

  /** Prints a remark to the standard error, even if that is not a terminal. */
  inform(text: string): void {
    this.#clearProgress()
    this.streams.stderr.write(`bayou: ${withoutControls(text)}\n`)
  }

  warn(text: string): void {
    this.inform(`warning: ${text}`)
  }

  /** Shows a progress line on the standard error after a short delay. A later call replaces the text; null removes the line. */
  progress(text: (() => string) | null): void {
    if (text !== null && this.#progress !== null) return void (this.#progress.text = text)
    clearTimeout(this.#progress?.timer)
    this.#clearProgress()
    this.#progress = null
    if (text === null || !this.#showsProgress) return
    const draw = (frame: number): void => {
      const { stderr } = this.streams
      const line = `${SPINNER[frame % SPINNER.length]} ${withoutControls(progress.text())}`
      stderr.write(CLEAR_LINE + line.slice(0, (stderr.columns || 80) - 1))
      this.#isProgressShown = true
      progress.timer = setTimeout(draw, PROGRESS_MS, frame + 1).unref()
    }
    const progress = (this.#progress = { text, timer: setTimeout(draw, PROGRESS_DELAY_MS, 0).unref() })
  }

  /** Asks on a terminal, unless `yes` is set. Throws ApiError if the answer is not yes. */
  async confirm(question: string, yes: boolean | undefined): Promise<void> {
    if (yes === true || this.streams.stdin.isTTY !== true) return
    if (!/^y(es)?$/i.test((await this.#ask(`${question} [y/N] `, false)).trim()))
      throw new ApiError(409, 'CANCELLED', 'nothing was changed')
  }

  /** Returns the first line of the standard input. A terminal shows the prompt, and does not echo the answer. Throws ApiError. */
  async secret(prompt: string): Promise<string> {
    const { stdin } = this.streams
    if (stdin.isTTY === true) return await this.#ask(prompt, true)
    this.progress(null)
    try {
      for await (const [line] of linesOf(stdin, SECRET_BYTES_MAX)) return decodeText(line!).split('\n', 1)[0]!
      return ''
    } catch (error) {
      throw usageError(`cannot read the password from standard input: ${(error as Error).message}`)
    }
  }

  async #ask(prompt: string, isSecret: boolean): Promise<string> {
    const { stdin, stderr } = this.streams
    this.progress(null)
    // With `terminal: true`, readline turns off the terminal's echo. Since it has no `output`, it does not echo the input itself either.
    const lines = createInterface({ input: stdin, terminal: isSecret })
    stderr.write(withoutControls(prompt))
    try {
      for await (const line of lines) return line
      return ''
    } finally {
      lines.close()
      if (isSecret) stderr.write('\n')
    }
  }

  #failed(error: NodeJS.ErrnoException): void {
    if (!this.closed.signal.aborted && error.code !== 'EPIPE' && error.code !== 'ECONNRESET') this.outputFailure = error
    this.closed.abort()
  }

  #clearProgress(): void {
    if (this.#isProgressShown) this.streams.stderr.write(CLEAR_LINE)
    this.#isProgressShown = false
  }
}

function ignore(): void {}
