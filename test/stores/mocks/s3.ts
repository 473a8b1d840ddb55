/** S3 as its API reference describes it. Every signature is compared with that of the SDK's signer. */
import { createHash, createHmac, hash, randomUUID } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { SignatureV4 } from '@smithy/signature-v4'
import { credentials } from '../../../scripts/s3-bucket.ts'
import { byBytes, contentOf, escaped, pageOf, serve } from './mock-server.ts'
import type { Call, MockServer, Reply, StoredObject } from './mock-server.ts'
import { isMultipart, multipartUploads } from './multipart.ts'

export interface S3MockOptions {
  /** A directory bucket: sessions, no MD5, and listings in no order, without StartAfter, by prefixes that end in a slash. */
  readonly isExpress?: boolean
  /** As R2: one write a second to a key. Within that second, a write whose condition would fail gets 429, too. */
  readonly limitsWrites?: boolean
  /** As R2. */
  readonly lacksRequestIds?: boolean
  /** As R2: it has no versioning and lists no versions, but each write gets a version id. */
  readonly feignsVersions?: boolean
  /** As Ceph 18: with versioning, it ignores the condition of a write. */
  readonly isCeph?: boolean
  /** Object Lock with a default retention: each PUT needs a checksum. */
  readonly hasLock?: boolean
  readonly tls?: { cert: string; key: string }
}

interface Version extends StoredObject {
  readonly id?: string
  readonly before?: Version | undefined
}

export interface S3Mock extends MockServer {
  readonly bucket: string
  readonly objects: Map<string, StoredObject>
  /** The secrets of the valid sessions, by token. */
  readonly sessions: Map<string, string>
  /** Whether versioning is on. Only a write keeps the version before it; a deletion removes all. */
  isVersioned: boolean
}

export const s3Error = (status: number, code: string, message = code, headers: Record<string, string> = {}): Reply => [
  status,
  `<?xml version="1.0"?>\n<Error><Code>${code}</Code><Message>${message}</Message></Error>`,
  headers,
]

export async function startS3Mock(options: S3MockOptions = {}): Promise<S3Mock> {
  const { isExpress = false, limitsWrites, lacksRequestIds, feignsVersions, isCeph, hasLock, tls } = options
  const bucket = isExpress ? 'bayou--use1-az4--x-s3' : 'bayou'
  const objects = new Map<string, Version>()
  const upload = multipartUploads(objects)
  const sessions = new Map<string, string>()
  const writtenMs = new Map<string, number>()

  function createSession(): Reply {
    const [token, secret, expiration] = [randomUUID(), randomUUID(), new Date(Date.now() + 300_000).toISOString()]
    sessions.set(token, secret)
    const keys = `<SessionToken>${token}</SessionToken><SecretAccessKey>${secret}</SecretAccessKey><AccessKeyId>bayou</AccessKeyId>`
    return [200, `<CreateSessionResult><Credentials>${keys}<Expiration>${expiration}</Expiration></Credentials></CreateSessionResult>`]
  }

  function list({ query }: Call): Reply {
    const [prefix, after] = [query.get('prefix') ?? '', query.get('start-after')]
    if (isExpress && (after !== null || !/(^|\/)$/.test(prefix))) return s3Error(400, 'InvalidRequest')
    const keys = [...objects.keys()].filter(key => key.startsWith(prefix) && byBytes(key, after ?? '') > 0)
    const names = query.has('delimiter') ? new Set(keys.map(key => key.slice(0, key.indexOf('/', prefix.length) + 1) || key)) : keys
    const hashes = new Map(isExpress ? Array.from(names, name => [name, crc32(name)]) : [])
    const order = isExpress ? (a: string, b: string) => (hashes.get(a) ?? crc32(a)) - (hashes.get(b) ?? crc32(b)) : byBytes
    const [page, next] = pageOf([...names], query.get('continuation-token'), Number(query.get('max-keys') ?? 1000), order)
    const entries = page.map(name => {
      const object = objects.get(name)
      if (object === undefined) return `<CommonPrefixes><Prefix>${escaped(name)}</Prefix></CommonPrefixes>`
      return `<Contents><Key>${escaped(name)}</Key><LastModified>${object.at.toISOString()}</LastModified><Size>${object.body.length}</Size></Contents>`
    })
    const token = next === undefined ? '' : `<NextContinuationToken>${next}</NextContinuationToken>`
    const head = `<Prefix>${escaped(prefix)}</Prefix><KeyCount>${page.length}</KeyCount><IsTruncated>${token !== ''}</IsTruncated>${token}`
    return [200, `<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${head}${entries.join('')}</ListBucketResult>`]
  }

  /** Lists the versions of the key that the prefix is. */
  function listVersions({ query }: Call): Reply {
    if (feignsVersions === true) return s3Error(501, 'NotImplemented', 'ListObjectVersions not implemented')
    const key = query.get('prefix')!
    let entries = ''
    for (let version = objects.get(key); version !== undefined; version = version.before)
      entries += `<Version><Key>${escaped(key)}</Key><VersionId>${version.id ?? 'null'}</VersionId><IsLatest>${entries === ''}</IsLatest></Version>`
    return [200, `<ListVersionsResult>${entries}</ListVersionsResult>`]
  }

  function get(key: string, call: Call): Reply {
    const version = objects.get(key)
    if (version === undefined) return s3Error(404, 'NoSuchKey')
    const [status, content, headers] = contentOf(version, call)
    return [status, content ?? '', { ...headers, ...(version.id !== undefined && { 'x-amz-version-id': version.id }) }]
  }

  function checksumProblem({ headers, body }: Call, isRequired: boolean): Reply | undefined {
    const [md5, crc] = [headers['content-md5'], headers['x-amz-checksum-crc32']]
    if (md5 !== undefined && isExpress) return s3Error(501, 'NotImplemented')
    if (md5 !== undefined) return md5 === hash('md5', body, 'base64') ? undefined : s3Error(400, 'BadDigest')
    if (crc !== undefined) return Buffer.from(String(crc), 'base64').readUInt32BE() === crc32(body) ? undefined : s3Error(400, 'BadDigest')
    return isRequired ? s3Error(400, 'InvalidRequest', 'Content-MD5 OR x-amz-checksum- HTTP header is required') : undefined
  }

  function remove({ body }: Call): Reply {
    const without = (version: Version | undefined, id: string): Version | undefined =>
      version && ((version.id ?? 'null') === id ? version.before : { ...version, before: without(version.before, id) })
    for (const [, name, id] of String(body).matchAll(/<Key>(.*?)<\/Key>(?:<VersionId>(.*?)<)?/g)) {
      const key = name!.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&')
      const left = id === undefined ? undefined : without(objects.get(key), id)
      if (left === undefined) objects.delete(key)
      else objects.set(key, left)
    }
    return [200, '<DeleteResult></DeleteResult>']
  }

  function put(key: string, { headers, body }: Call): Reply {
    if (limitsWrites === true && performance.now() - (writtenMs.get(key) ?? -Infinity) < 1000) return s3Error(429, 'TooManyRequests')
    const hasCondition = headers['if-none-match'] === '*' && !(isCeph === true && mock.isVersioned)
    if (hasCondition && objects.has(key)) return s3Error(412, 'PreconditionFailed')
    writtenMs.set(key, performance.now())
    const id = randomUUID()
    objects.set(key, { body, at: new Date(), ...(mock.isVersioned && { id, before: objects.get(key) }) })
    return [200, '', { etag: `"${body.length}"`, ...((mock.isVersioned || feignsVersions === true) && { 'x-amz-version-id': id }) }]
  }

  const server = await serve(
    async call => {
      const { method, query, headers } = call
      const secret =
        isExpress && !query.has('session') && !query.has('lifecycle')
          ? sessions.get(String(headers['x-amz-s3session-token']))
          : credentials.secretAccessKey
      if (secret === undefined) return s3Error(400, 'ExpiredToken')
      if (headers.authorization !== (await signatureOf(call, isExpress ? 's3express' : 's3', secret)))
        return s3Error(403, 'SignatureDoesNotMatch')
      const isVirtual = headers.host!.startsWith(`${bucket}.`)
      const [, name, ...names] = decodeURIComponent(isVirtual ? `/${bucket}${call.path}` : call.path).split('/')
      const key = names.join('/')
      if (name !== bucket) return s3Error(404, 'NoSuchBucket')
      if (query.has('session')) return createSession()
      if (query.has('versioning')) return [200, '<VersioningConfiguration/>']
      if (query.has('versions')) return listVersions(call)
      if (query.has('list-type')) return list(call)
      if (query.has('delete')) return checksumProblem(call, true) ?? remove(call)
      if (isMultipart(call)) return checksumProblem(call, hasLock === true && method === 'PUT') ?? upload(key, call)
      if (method === 'PUT') return checksumProblem(call, hasLock === true) ?? put(key, call)
      return get(key, call)
    },
    tls,
    lacksRequestIds === true ? {} : { 'x-amz-request-id': isCeph === true ? 'tx00000feb1a72807e7e298-006b390083-100f-default' : '1' },
  )
  const mock = Object.assign(server, { bucket, objects, sessions, isVersioned: false })
  return mock
}

async function signatureOf({ method, path, query, headers }: Call, service: string, secretAccessKey: string): Promise<string | undefined> {
  const listed = /SignedHeaders=([^,]+),/.exec(headers.authorization ?? '')?.[1]?.split(';') ?? []
  const signed = new Set([...listed, ...Object.keys(headers).filter(name => name.startsWith('x-amz-'))])
  const signingDate = new Date(String(headers['x-amz-date']).replace(/(....)(..)(..T..)(..)(..Z)/, '$1-$2-$3:$4:$5'))
  const options = { service, region: 'us-east-1', credentials: { ...credentials, secretAccessKey }, sha256: Sha256, uriEscapePath: false }
  const request = { method, protocol: 'http:', hostname: '', path, query: Object.fromEntries(query) }
  const fields = Object.fromEntries(Array.from(signed, name => [name, String(headers[name])]))
  return (await new SignatureV4(options).sign({ ...request, headers: fields }, { signingDate, signableHeaders: signed })).headers[
    'authorization'
  ]
}

/** The hash that the SDK's signer takes. */
export class Sha256 {
  readonly #hash
  constructor(secret?: unknown) {
    this.#hash = secret === undefined ? createHash('sha256') : createHmac('sha256', secret as Uint8Array)
  }
  update(data: unknown): void {
    this.#hash.update(data as Uint8Array)
  }
  async digest(): Promise<Uint8Array> {
    return this.#hash.digest()
  }
  reset(): void {}
}
