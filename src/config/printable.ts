/** Makes untrusted text safe for terminals, logs and metrics. */

/** Control characters, separators of lines, and the marks that reorder text. */
const unprintable = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu
/** The password in `scheme://user:password@host`. It may contain slashes, as S3 secret keys do, but `host:port/path` is not matched. */
const urlPassword = /(:\/\/[^\s"\\:/@[]{0,256}:)(?!\d+[/,])[^\s"\\]{1,512}@/g
/** The secrets in a signed URL or a connection string, which users paste in the place of an address. */
const namedSecret = /([?&](?:sig|x-(?:amz|goog)-(?:signature|security-token))=|\bAccountKey=)[^\s"\\&;]+/gi

/** Writes control characters as `\u001b`, and hides passwords in URLs. JSON on one line stays valid. */
export function printable(text: string): string {
  return withoutControls(withoutPasswords(text))
}

/** Hides passwords and signatures in URLs. */
export function withoutPasswords(text: string): string {
  return text.replaceAll(urlPassword, '$1***@').replaceAll(namedSecret, '$1***')
}

/** Escapes control characters as `printable` does, but hides no passwords. For data, which must be shown in full. */
export function withoutControls(text: string): string {
  // A search is several times quicker than a replacement that finds nothing.
  if (text.search(unprintable) === -1) return text
  return text.replaceAll(unprintable, character => `\\u${character.codePointAt(0)!.toString(16).padStart(4, '0')}`)
}

/** Like `printable`, but keeps line feeds. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n')
}
