/** Skips blank lines among JSON lines, where they would become rows without values. In any other input they are sent as empty values. */
import { parseMessage } from '../../storage/json/message-json.ts'
import { counted } from './terminal/units.ts'

export interface Line {
  /** Null if the line has none. */
  readonly key: unknown
  readonly value: Buffer
  /** Its number in the input. */
  readonly line: number
}

export class BlankLines {
  readonly #warn: (text: string) => void
  /** Whether the input is JSON lines. Decided by the first line that is not blank. */
  #isJson: boolean | undefined
  /** The number of blank lines that were sent before that decision. */
  #early = 0
  #skipped = 0

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** Returns the lines to send. Warns at once, because a stream may never end. */
  filter<T extends Line>(lines: readonly T[]): readonly T[] {
    if (this.#isJson === undefined) this.#decide(lines)
    if (this.#isJson !== true) return lines
    return lines.filter(one => {
      if (!isBlank(one)) return true
      if (this.#skipped++ === 0) this.#warn(`line ${one.line} is blank; blank lines are skipped in JSON Lines input`)
      return false
    })
  }

  finish(): void {
    if (this.#skipped > 1) this.#warn(`${this.#skipped} blank lines were skipped`)
  }

  #decide(lines: readonly Line[]): void {
    const first = lines.find(one => !isBlank(one))
    if (first === undefined) return void (this.#early += lines.length)
    this.#isJson = isDocument(first.value)
    if (this.#isJson && this.#early > 0) this.#warn(`the input began with ${counted(this.#early, 'blank line')}, each sent as a record`)
  }
}

function isBlank({ key, value }: Line): boolean {
  return key === null && (value[0] ?? 0) <= 0x20 && value.every(byte => byte === 0x20 || byte === 0x09 || byte === 0x0d)
}

function isDocument(value: Buffer): boolean {
  try {
    return typeof (parseMessage(value.toString()) ?? 0) === 'object'
  } catch {
    return false
  }
}
