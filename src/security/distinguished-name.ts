/**
 * The subject of a certificate as Kafka sees it: the text of Java's `X500Principal.getName()` (RFC 2253). It is made from the DER bytes,
 * because Node's text has other keywords and escapes, and lacks the encoding that Java prints for most attributes.
 */
import type { X509Certificate } from 'node:crypto'
import { elementsOf } from './der.ts'
import type { Element } from './der.ts'

/** Java writes all other attributes as their object identifier, with the value in hexadecimal. */
const keywords: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
}

const tags = { utf8: 0x0c, printable: 0x13, teletex: 0x14, ia5: 0x16, general: 0x1b, bmp: 0x1e, version: 0xa0 } as const

/** The last attribute comes first. Returns null if the certificate is not in DER; OpenSSL also accepts indefinite lengths. */
export function distinguishedName(certificate: Pick<X509Certificate, 'raw'>): string | null {
  try {
    const [signed] = elementsOf(elementsOf(certificate.raw)[0]!.content)
    // Serial number, algorithm, issuer and validity are before the subject (RFC 5280, section 4.1).
    const subject = elementsOf(signed!.content).filter(({ tag }) => tag !== tags.version)[4]!
    return elementsOf(subject.content)
      .map(({ content }) => elementsOf(content).map(attributeText).join('+'))
      .toReversed()
      .join(',')
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
}

function attributeText({ content }: Element): string {
  const [type, value] = elementsOf(content)
  const identifier = identifierText(type!.content)
  const keyword = keywords[identifier]
  const text = keyword === undefined ? null : stringOf(value!)
  return `${keyword ?? identifier}=${text === null ? `#${value!.encoded.toString('hex')}` : escaped(text)}`
}

function stringOf({ tag, content }: Element): string | null {
  if (tag === tags.utf8) return content.toString()
  if (tag === tags.bmp) return new TextDecoder('utf-16be', { ignoreBOM: true }).decode(content)
  return tag === tags.printable || tag === tags.teletex || tag === tags.ia5 || tag === tags.general ? content.toString('latin1') : null
}

function escaped(text: string): string {
  const first = text.search(/[^ \r]/)
  const last = text.search(/[^ \r][ \r]*$/)
  return text.replaceAll(/[,=+<>#;"\\ \r\0]/g, (character, at: number) => {
    if (character === '\0') return String.raw`\00`
    const isInnerBlank = (character === ' ' || character === '\r') && at > first && at < last
    return isInnerBlank ? character : `\\${character}`
  })
}

/** Decodes an object identifier. Each byte holds 7 bits of a number, and the first number combines the first two arcs. */
function identifierText(bytes: Buffer): string {
  const numbers: bigint[] = []
  let number = 0n
  for (const byte of bytes) {
    number = (number << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0n
  }
  const [both = 0n, ...rest] = numbers
  const first = both < 80n ? both / 40n : 2n
  return [first, both - 40n * first, ...rest].join('.')
}
