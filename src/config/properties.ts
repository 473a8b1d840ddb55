/** The format of `java.util.Properties`, in which Kafka's `server.properties` is written. */

export interface Property {
  readonly value: string
  /** The line at which the entry begins, counted from 1. */
  readonly line: number
}

/** The name ends at the first `=`, `:` or blank that is not escaped. */
const nameAndSeparator = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*/s
const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

/** Returns the entries as `Properties.load` reads them, so the last one of a name counts, or what is wrong with the text. */
export function parseProperties(content: string): ReadonlyMap<string, Property> | string {
  const properties = new Map<string, Property>()
  for (const { text, line } of logicalLines(content)) {
    const [head, rawName] = nameAndSeparator.exec(text)!
    const [name, value] = [unescaped(rawName!), unescaped(text.slice(head.length))]
    if (name === null || value === null)
      return String.raw`line ${line} has \u without four hexadecimal digits; write a literal backslash as \\`
    properties.set(name, { value, line })
  }
  return properties
}

/** Joins each line that ends with an odd number of backslashes to the next one. A comment does not continue. */
function* logicalLines(content: string): Generator<{ readonly text: string; readonly line: number }> {
  let text = ''
  let line = 0
  for (const [index, natural] of content.split(/\r\n|\r|\n/).entries()) {
    const part = natural.replace(/^[ \t\f]+/, '')
    if (text === '') {
      if (part === '' || part.startsWith('#') || part.startsWith('!')) continue
      line = index + 1
    }
    const continues = part.replaceAll('\\\\', '').endsWith('\\')
    text += continues ? part.slice(0, -1) : part
    if (continues) continue
    yield { text, line }
    text = ''
  }
  if (text !== '') yield { text, line }
}

/** Returns null if a Unicode escape is malformed. */
function unescaped(text: string): string | null {
  let isValid = true
  const result = text.replaceAll(/\\(u[\da-fA-F]{4}|.)/gs, (_, escape: string) => {
    if (escape === 'u') isValid = false
    return escape.length > 1 ? String.fromCodePoint(Number.parseInt(escape.slice(1), 16)) : (escapes[escape] ?? escape)
  })
  return isValid ? result : null
}
