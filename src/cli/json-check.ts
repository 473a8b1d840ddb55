/** Warns of lines that are no JSON objects but are sent to a topic with typed columns. Their columns stay empty, so a sum would miss them. */
import { isUtf8 } from 'node:buffer'
import { parseMessage } from '../../storage/json/message-json.ts'
import { braceOpen, skipStrictValue } from '../../storage/values/json/json-syntax.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Client } from './client/client.ts'

export class JsonCheck {
  readonly #api: Client
  readonly #topic: string
  readonly #warn: (text: string) => void
  /** Whether the topic has typed columns. Looked up at the first line that is no JSON object. */
  #hasColumns: boolean | undefined
  #lines = 0
  #faulty = 0

  constructor(api: Client, topic: string, warn: (text: string) => void) {
    this.#api = api
    this.#topic = topic
    this.#warn = warn
  }

  /** `sent` resolves when the lines are sent, which may create the topic. Warns at once, because a stream may never end. */
  async add(lines: readonly { readonly value: Buffer | null; readonly line: number }[], sent: () => Promise<void>): Promise<void> {
    for (const { value, line } of lines) {
      if (this.#hasColumns === false) return
      this.#lines++
      const fault = value && faultOf(value)
      if (fault === null || this.#faulty++ > 0) continue
      await sent()
      this.#hasColumns = await this.#askForColumns(this.#lines === 1 && !/^\s*[[{]/.test(value!.toString('latin1', 0, 64)))
      if (this.#hasColumns)
        this.#warn(`line ${line} is ${fault}: it is sent unchanged, and queries can read it only from the \`value\` column`)
    }
  }

  finish(): void {
    if (this.#hasColumns === true && this.#faulty > 1)
      this.#warn(`${this.#faulty} of ${this.#lines} lines will have empty typed columns in ${this.#topic}`)
  }

  /** Plain text is as ordinary as JSON, unless the user has chosen a format with columns. */
  async #askForColumns(isPlainText: boolean): Promise<boolean> {
    try {
      const { configs } = await this.#api.call('GET /topics/:topic/configs', { topic: this.#topic })
      return configs.some(
        ({ name, value, source }) => name === 'bayou.value.format' && value !== 'bytes' && !(isPlainText && source === 'default'),
      )
    } catch (error) {
      // A producer may lack the permission to read configs. Any other failure is reported when the records are sent.
      if (error instanceof ApiError) return false
      throw error
    }
  }
}

/** Returns why a line gets no columns, or null. An empty line passes, since it has no values that a query could miss. */
function faultOf(value: Buffer): string | null {
  if (!isUtf8(value)) return 'not UTF-8'
  if (value.length === 0 || (value[0] === braceOpen && skipStrictValue(value, 0, value.length) === value.length)) return null
  try {
    const isArray = Array.isArray(parseMessage(value.toString()))
    return isArray ? 'a JSON array, which becomes a single record (use --format json to send each element as a record)' : null
  } catch {
    return 'not JSON (each record must be on one line; for CSV use --csv)'
  }
}
