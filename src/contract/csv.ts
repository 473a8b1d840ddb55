/** Cells of CSV (RFC 4180). It has no imports, so that browsers can use it. */

/** Formats a cell for a spreadsheet. A leading apostrophe keeps the spreadsheet from running the text as a formula. */
export function csvCell(text: string): string {
  const isFormula = /^[\t\r\n]|^[\s\p{C}]*[-=+@＝＋－＠]/u.test(text)
  return quoted(isFormula ? `'${text}` : text)
}

/** Formats a cell for programs, which must read the text unchanged. The empty string is quoted, so that it differs from a missing value. */
export function exactCsvCell(text: string): string {
  return /^$|^\s|[",\r\n]|\s$/.test(text) ? quoted(text) : text
}

function quoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`
}
