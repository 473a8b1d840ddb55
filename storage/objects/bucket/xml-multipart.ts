/** Multipart uploads in the protocol of S3, which the XML API of Google Cloud Storage speaks too. */
import type { HttpResponse } from '../http/http-response.ts'
import { StoreError } from '../object-store.ts'
import type { MultipartStep } from '../object-store.ts'
import type { BucketRequest, Sending } from './bucket-client.ts'
import { UnprovenAnswerError } from './bucket-errors.ts'
import { documentOf, escapeXml, rootOf, textOf } from './xml.ts'

/** Sends one step, and returns what `ObjectStore.multipart` does. Throws StoreError. */
export async function xmlMultipart(
  step: MultipartStep,
  sending: Sending,
  send: (request: Omit<BucketRequest, 'path'>) => Promise<HttpResponse>,
  errorOf: (response: HttpResponse) => StoreError,
): Promise<string> {
  const response = await send({ ...sending, ...requestOf(step) })
  const xml = documentOf(response)
  if (step.kind === 'abort' && (response.status === 204 || response.status === 404)) return ''
  if (response.status !== 200) throw errorOf(response)
  if (step.kind === 'complete') {
    // S3 sends the status before it joins the parts, and then reports a failure in the body.
    // Some releases of Ceph leave the ETag empty.
    if (rootOf(xml) === 'CompleteMultipartUploadResult' && textOf(xml, 'ETag') !== null) return ''
    throw new StoreError('unavailable', `${sending.doing}: ${textOf(xml, 'Code') ?? 'the response is incomplete'}`)
  }
  const result = step.kind === 'begin' ? textOf(xml, 'UploadId') : response.header('etag')
  if (!result) throw new UnprovenAnswerError(sending.doing, response.status, step.kind === 'begin' ? 'an upload id' : 'the header etag')
  return result
}

function requestOf(step: MultipartStep): Omit<BucketRequest, 'path' | 'doing'> {
  if (step.kind === 'begin') return { method: 'POST', query: { uploads: '' } }
  const query = { uploadId: step.id }
  if (step.kind === 'abort') return { method: 'DELETE', query }
  if (step.kind === 'part') return { method: 'PUT', query: { ...query, partNumber: String(step.index + 1) } }
  const parts = step.tags.map((tag, index) => `<Part><PartNumber>${index + 1}</PartNumber><ETag>${escapeXml(tag)}</ETag></Part>`)
  const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`)
  return { method: 'POST', query, queue: 'bucket', headers: { 'content-type': 'application/xml' }, body: [body], bytes: body.length }
}
