/** The text that is shown for JSON. The broker searches the same text (`src/display/json-escapes.ts`). */

const escapes = /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u[\da-fA-F]{4}|\\[\\/]/g

/** Resolves the escapes that JSON does not require, such as `\u00fc` and `\/`. The JSON may be cut off. Other text stays as it is. */
export function shownText(text: string): string {
  if (!/^\s*["[{]/.test(text)) return text
  return text.replaceAll(escapes, escape => {
    const character = JSON.parse(`"${escape}"`) as string
    return character < ' ' || !character.isWellFormed() ? escape : JSON.stringify(character).slice(1, -1)
  })
}
