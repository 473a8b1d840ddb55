/** The result of a query as a table that fits the terminal. */
import { isNumberType, valueText } from '../../contract/sql-text.ts'
import type { SqlResult } from '../../contract/sql.ts'
import { withoutControls } from '../../config/printable.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { isPlain, truncated, widthOf } from '../terminal/text-width.ts'

const GAP = '  '
/** Columns of text are not made narrower than this, even if the lines then wrap. */
const NARROWEST = 12
/** Longer values are truncated before they are measured, since no terminal is this wide. */
const CHARACTERS_MAX = 1000
const PIECE_LENGTH = 32 * 1024

/** Prints the table and returns whether a value was truncated. Numbers are never truncated. */
export function printResult(terminal: Terminal, { columns, rows }: SqlResult): boolean {
  const isNumeric = columns.map(({ type }) => isNumberType(type))
  const values = [columns.map(({ name }) => name), ...rows]
  // The texts are made twice, which costs less than keeping them. This has the widths of the values that are shown as they are, or else 0.
  const plainWidths = new Uint16Array(values.length * columns.length)
  const needed = columns.map(() => 0)
  values.forEach((row, line) => {
    for (let at = 0; at < row.length; at++) {
      const text = textOf(row[at])
      const isAsIs = text.length <= CHARACTERS_MAX && (typeof row[at] === 'number' || isPlain(text))
      if (isAsIs) plainWidths[line * columns.length + at] = text.length
      needed[at] = Math.max(needed[at]!, isAsIs ? text.length : widthOf(shown(text)))
    }
  })
  const widths = fitted(needed, isNumeric, (terminal.streams.stdout.columns || 80) - GAP.length * (columns.length - 1))
  const spaces = Array.from({ length: widths.reduce((most, width) => Math.max(most, width), 0) + 1 }, (_, length) => ' '.repeat(length))
  const cellOf = (value: unknown, line: number, at: number): string => {
    const plainWidth = plainWidths[line * columns.length + at]!
    let text = plainWidth > 0 ? textOf(value) : shown(textOf(value))
    let width = plainWidth || widthOf(text)
    if (width > widths[at]!) {
      text = truncated(text, widths[at]!)
      width = plainWidth > 0 ? text.length : widthOf(text)
    }
    const space = spaces[widths[at]! - width]!
    const cell = line === 0 || value === null ? terminal.styled({ text, style: line === 0 ? 'bold' : 'dim' }) : text
    return isNumeric[at] === true ? space + cell : cell + (at === columns.length - 1 ? '' : space)
  }
  let piece = ''
  values.forEach((row, line) => {
    for (let at = 0; at < row.length; at++) piece += cellOf(row[at], line, at) + (at === row.length - 1 ? '\n' : GAP)
    if (piece.length < PIECE_LENGTH && line < rows.length) return
    // A piece may have to wait for the terminal. As a string it would keep all its parts alive.
    void terminal.write(Buffer.from(piece))
    piece = ''
  })
  return widths.some((width, at) => width < needed[at]!)
}

function textOf(value: unknown): string {
  return value === null ? 'NULL' : valueText(value)
}

function shown(text: string): string {
  return withoutControls(text.length > CHARACTERS_MAX ? `${text.slice(0, CHARACTERS_MAX).toWellFormed()}…` : text)
}

/** Narrows the widest columns of text until all fit into `room`. */
function fitted(needed: readonly number[], isNumeric: readonly boolean[], room: number): number[] {
  for (let cap = room; ; cap--) {
    const widths = needed.map((width, at) => (isNumeric[at] === true ? width : Math.min(width, Math.max(cap, NARROWEST))))
    if (cap <= NARROWEST || widths.reduce((sum, width) => sum + width, 0) <= room) return widths
  }
}
