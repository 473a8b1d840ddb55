/** Keys and values, which the API sends as text or as Base64. */
import type { Bytes } from '../../src/contract/records.ts'

export function bytesOf(content: NonNullable<Bytes>): Uint8Array<ArrayBuffer> {
  if (typeof content === 'string') return new TextEncoder().encode(content)
  const binary = atob(content.base64)
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index))
}

/** Bytes with a zero are binary even if they are valid UTF-8, as the id of a schema or a small number is. */
export function isText(content: Bytes): content is string {
  return typeof content === 'string' && !content.includes('\0')
}

export function base64Of(data: Uint8Array): string {
  return btoa(Array.from(data, byte => String.fromCharCode(byte)).join(''))
}

export function hexOf(data: Uint8Array): string {
  return Array.from(data, byte => byte.toString(16).padStart(2, '0')).join(' ')
}

export function parseHex(text: string): Uint8Array {
  const digits = text.replaceAll(/\s/g, '')
  if (/[^\da-f]/i.test(digits) || digits.length % 2 === 1) throw new Error('Hex has two digits for each byte, such as "00 ff 1a".')
  return Uint8Array.from(digits.match(/../g) ?? [], pair => parseInt(pair, 16))
}

/** Sixteen bytes a line: position, hex and ASCII. */
export function hexDump(data: Uint8Array): string {
  return Array.from({ length: Math.ceil(data.length / 16) }, (_, line) => {
    const part = data.subarray(line * 16, line * 16 + 16)
    const ascii = String.fromCharCode(...part.map(byte => (byte >= 32 && byte < 127 ? byte : 46)))
    return `${(line * 16).toString(16).padStart(6, '0')}  ${hexOf(part).padEnd(47)}  ${ascii}`
  }).join('\n')
}

export function download(name: string, parts: BlobPart[], type: string): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob(parts, { type }))
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
