/** The result of a query as a table that fits the terminal. */
import { isNumberType, valueText } from '../../http/api/contract/sql-text.ts'
import type { SqlResult } from '../../http/api/contract/sql.ts'
import { withoutControls } from '../../config/printable.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { truncated, widthOf } from '../terminal/text-width.ts'

const GAP = '  '
/** Columns of text are not made narrower than this, even if the lines then wrap. */
const NARROWEST = 12
/** Longer values are truncated before they are measured, since no terminal is this wide. */
const CHARACTERS_MAX = 1000

/** Prints the table and returns whether a value was truncated. Numbers are never truncated. */
export function printResult(terminal: Terminal, { columns, rows }: SqlResult): boolean {
  const isNumeric = columns.map(({ type }) => isNumberType(type))
  const values = [columns.map(({ name }) => name), ...rows]
  const texts = values.map(row => row.map(textOf))
  const measured = texts.map(row => row.map(widthOf))
  const needed = columns.map((_, at) => measured.reduce((most, row) => Math.max(most, row[at]!), 0))
  const widths = fitted(needed, isNumeric, (terminal.streams.stdout.columns || 80) - GAP.length * (columns.length - 1))
  const cellOf = (whole: string, line: number, at: number): string => {
    const fits = measured[line]![at]! <= widths[at]!
    const text = fits ? whole : truncated(whole, widths[at]!)
    const space = ' '.repeat(widths[at]! - (fits ? measured[line]![at]! : widthOf(text)))
    const cell = line === 0 || values[line]![at] === null ? terminal.styled({ text, style: line === 0 ? 'bold' : 'dim' }) : text
    return isNumeric[at] === true ? space + cell : cell + (at === columns.length - 1 ? '' : space)
  }
  const lines = texts.map((row, line) => row.map((text, at) => cellOf(text, line, at)).join(GAP))
  void terminal.write(`${lines.join('\n')}\n`)
  return widths.some((width, at) => width < needed[at]!)
}

function textOf(value: unknown): string {
  const text = value === null ? 'NULL' : valueText(value)
  return withoutControls(text.length > CHARACTERS_MAX ? `${text.slice(0, CHARACTERS_MAX).toWellFormed()}…` : text)
}

/** Narrows the widest columns of text until all fit into `room`. */
function fitted(needed: readonly number[], isNumeric: readonly boolean[], room: number): number[] {
  for (let cap = room; ; cap--) {
    const widths = needed.map((width, at) => (isNumeric[at] === true ? width : Math.min(width, Math.max(cap, NARROWEST))))
    if (cap <= NARROWEST || widths.reduce((sum, width) => sum + width, 0) <= room) return widths
  }
}
