/**
 * Confluent's Java clients before 6.2 refuse a response with a field that they do not know. They get only the fields that Confluent's
 * registry had at that time, and those that a schema needs for its references, rules and metadata. They send no version, so they are
 * recognized by their headers and query parameters.
 */
import type { IncomingHttpHeaders } from 'node:http'

/**
 * The query parameters that old clients send to the routes that return one schema or a verdict. Later clients add `subject` or `normalize`.
 */
const oldParameters: ReadonlySet<string> = new Set(['deleted', 'fetchMaxId', 'verbose'])

/** Old clients set the content type even for a GET, and turn off the caches of HttpURLConnection, which then adds `Pragma`. */
export function isOldClient(headers: IncomingHttpHeaders, query: URLSearchParams): boolean {
  return (
    headers['user-agent']?.startsWith('Java/') === true &&
    headers['content-type'] === 'application/vnd.schemaregistry.v1+json' &&
    headers.pragma === 'no-cache' &&
    headers['confluent-accept-unknown-properties'] !== 'true' &&
    query.keys().every(name => oldParameters.has(name))
  )
}

/** Removes the fields that an old client would refuse from the answer of the route `key`. */
export function forOldClient(key: string, answer: object | string): object | string {
  if (typeof answer === 'string' || !('guid' in answer)) return answer
  const fields: Record<string, unknown> = { ...answer, guid: undefined, deleted: undefined }
  if (fields['schemaType'] === 'AVRO') fields['schemaType'] = undefined
  if (key.startsWith('GET /schemas/')) return { ...fields, id: undefined }
  if (key !== 'POST /subjects/:subject/versions') return fields
  return 'metadata' in fields || 'ruleSet' in fields ? { ...fields, subject: undefined } : { id: fields['id'] }
}
