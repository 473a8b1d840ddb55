/** Multipart uploads as the references of S3 and of the XML API of GCS describe them. */
import { hash, randomUUID } from 'node:crypto'
import type { Call, Reply, StoredObject } from './mock-server.ts'

const failure = (status: number, code: string): Reply => [status, `<Error><Code>${code}</Code></Error>`]
const tagOf = (part: Buffer): string => `"${hash('md5', part)}"`

export const isMultipart = ({ query }: Call): boolean => query.has('uploads') || query.has('uploadId')

export function multipartUploads(objects: Map<string, StoredObject>): (key: string, call: Call) => Reply {
  const uploads = new Map<string, Buffer[]>()
  return (key, { method, query, body }) => {
    const id = query.get('uploadId') ?? `${randomUUID()}+/=`
    if (method === 'POST' && query.has('uploads')) {
      uploads.set(key + id, [])
      return [200, `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`]
    }
    const parts = uploads.get(key + id)
    if (parts === undefined) return failure(404, 'NoSuchUpload')
    if (method === 'PUT') return [200, '', { etag: tagOf((parts[Number(query.get('partNumber'))] = body)) }]
    uploads.delete(key + id)
    if (method === 'DELETE') return [204]
    const named = [...String(body).matchAll(/<PartNumber>([1-9]\d*)<\/PartNumber><ETag>(.*?)<\/ETag>/g)]
    const chosen = named.map(([, number]) => parts[Number(number)]!)
    if (named.some(([, , tag], at) => tag !== tagOf(chosen[at]!))) return failure(400, 'InvalidPart')
    if (chosen.slice(0, -1).some(({ length }) => length < 5 * 1024 * 1024)) return failure(400, 'EntityTooSmall')
    objects.set(key, { body: Buffer.concat(chosen), at: new Date() })
    return [200, '<?xml version="1.0"?>\n  <CompleteMultipartUploadResult><ETag>"1-1"</ETag></CompleteMultipartUploadResult>']
  }
}
