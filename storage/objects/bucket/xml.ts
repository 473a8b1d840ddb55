/**
 * Reads the XML of S3 and Azure Blob: elements without prefixes or CDATA, none of which contains one of its own name. A listing is read
 * in one pass, without a tree.
 */
import type { HttpResponse } from '../http/http-response.ts'
import { ForeignAnswerError } from './bucket-errors.ts'

/** Larger responses are not read as documents. A page of a listing has at most 7 MB, if all its keys are long and escaped. */
const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024
const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The body as text; empty if it is too large. */
export function documentOf({ body }: HttpResponse): string {
  return body.byteLength > DOCUMENT_BYTES_MAX ? '' : new TextDecoder().decode(body)
}

/** The name of the root element, or null if that element does not end with the document. */
export function rootOf(xml: string): string | null {
  const [, name, emptyEnd] = /<([A-Za-z]\w*)([^<>]*\/>\s*$)?/.exec(xml) ?? []
  return name !== undefined && (emptyEnd !== undefined || xml.trimEnd().endsWith(`</${name}>`)) ? name : null
}

/** The complete XML document in the body. Throws ForeignAnswerError if the body is anything else. */
export function wholeDocumentOf(response: HttpResponse, doing: string): string {
  const xml = documentOf(response)
  if (/^(html)?$/i.test(rootOf(xml) ?? '')) throw new ForeignAnswerError(doing, response.status)
  return xml
}

/** Whether the body is the error document of S3, of Azure Blob, or of the XML API of GCS. */
export function hasErrorDocument(response: HttpResponse): boolean {
  const xml = documentOf(response)
  return rootOf(xml) === 'Error' && textOf(xml, 'Code') !== null
}

/** The contents of all elements of a name, as XML. */
export function* elementsOf(xml: string, name: string): Generator<string, void> {
  for (let at = xml.indexOf(`<${name}`); at >= 0; at = xml.indexOf(`<${name}`, at)) {
    at += name.length + 1
    if (!/[\s/>]/.test(xml.charAt(at))) continue
    at = xml.indexOf('>', at) + 1
    if (at === 0) return
    const end = xml[at - 2] === '/' ? at : xml.indexOf(`</${name}>`, at)
    if (end < 0) return
    yield xml.slice(at, end)
    at = end
  }
}

/** The text of the first element of a name, or null. */
export function textOf(xml: string, name: string): string | null {
  const { value } = elementsOf(xml, name).next()
  if (value === undefined) return null
  return value.replaceAll(/&(?:#(x[\da-fA-F]{1,6}|\d{1,7})|(amp|lt|gt|quot|apos));/g, (all, number?: string, entity?: string) => {
    if (entity !== undefined) return entities[entity]!
    const code = Number(`0${number}`)
    return code <= 0x10ffff ? String.fromCodePoint(code) : all
  })
}

/** Also escapes line ends, which a parser would normalize. */
export function escapeXml(text: string): string {
  return text.replaceAll(/[&<>\t\r\n\u0085\u2028]/g, c =>
    c === '&' ? '&amp;' : c === '<' ? '&lt;' : c === '>' ? '&gt;' : `&#${c.charCodeAt(0)};`,
  )
}
