/** Azure Blob Storage as its REST reference describes it, with the account and the container `bayou`. It checks no signature; Azurite does. */
import { byBytes, contentOf, escaped, pageOf, serve } from './mock-server.ts'
import type { Call, MockServer, Reply, StoredObject } from './mock-server.ts'

export const azureError = (status: number, code: string): Reply => [
  status,
  `\ufeff<?xml version="1.0" encoding="utf-8"?><Error><Code>${code}</Code><Message>It failed.\nRequestId:1</Message></Error>`,
  { 'x-ms-error-code': code },
]

/** With a hierarchical namespace, folders are listed too, and a slash sorts before all other characters. */
export function startAzureMock({ isHierarchical = false } = {}): Promise<MockServer> {
  const objects = new Map<string, StoredObject>()
  const uncommitted = new Map<string, Map<string, Buffer>>()
  const order = isHierarchical ? (a: string, b: string) => byBytes(a.replaceAll('/', '\0'), b.replaceAll('/', '\0')) : byBytes

  function list({ query }: Call): Reply {
    const folders = isHierarchical
      ? [...objects.keys()].flatMap(key => Array.from(key.matchAll(/\//g), ({ index }) => key.slice(0, index)))
      : []
    const names = [...new Set([...objects.keys(), ...folders])]
    const wanted = names.filter(name => name.startsWith(query.get('prefix') ?? '') && order(name, query.get('startFrom') ?? '') >= 0)
    const [page, next] = pageOf(wanted, query.get('marker'), Math.min(5000, Number(query.get('maxresults'))), order)
    const blobs = page.map(name => {
      const { body = '', at = new Date() } = objects.get(name) ?? {}
      const type = isHierarchical ? `<ResourceType>${objects.has(name) ? 'file' : 'directory'}</ResourceType>` : ''
      const properties = `<Last-Modified>${at.toUTCString()}</Last-Modified>${type}<Content-Length>${body.length}</Content-Length>`
      return `<Blob><Name>${escaped(name)}</Name><Properties>${properties}<BlobType>BlockBlob</BlobType></Properties></Blob>`
    })
    const marker = next === undefined ? '<NextMarker />' : `<NextMarker>${next}</NextMarker>`
    return [
      200,
      `\ufeff<?xml version="1.0"?><EnumerationResults ContainerName="bayou"><Blobs>${blobs.join('')}</Blobs>${marker}</EnumerationResults>`,
    ]
  }

  return serve(
    call => {
      const { method, query, headers, body } = call
      const [, container, ...names] = decodeURIComponent(call.path).split('/')
      const name = names.join('/')
      if (query.get('restype') === 'service')
        return [
          200,
          '<StorageServiceProperties><DeleteRetentionPolicy><Enabled>false</Enabled></DeleteRetentionPolicy></StorageServiceProperties>',
        ]
      if (container !== 'bayou') return azureError(404, 'ContainerNotFound')
      if (query.get('restype') === 'container' && query.get('comp') === 'list') return list(call)
      if (query.get('comp') === 'block') {
        uncommitted.set(name, (uncommitted.get(name) ?? new Map()).set(query.get('blockid'), body))
        return [201, '', { 'x-ms-request-server-encrypted': 'true' }]
      }
      if (query.get('comp') === 'blocklist') {
        const blocks = Array.from(String(body).matchAll(/<Latest>(.*?)<\/Latest>/g), ([, id]) => uncommitted.get(name)?.get(id!))
        if (!blocks.every(block => block !== undefined)) return azureError(400, 'InvalidBlockList')
        objects.set(name, { body: Buffer.concat(blocks), at: new Date() })
        return [201, '', { etag: '"0x1"' }]
      }
      if (method === 'PUT') {
        if (headers['x-ms-blob-type'] !== 'BlockBlob') return azureError(400, 'MissingRequiredHeader')
        if (headers['if-none-match'] === '*' && objects.has(name)) return azureError(409, 'BlobAlreadyExists')
        uncommitted.delete(name)
        objects.set(name, { body, at: new Date() })
        return [201, '', { etag: '"0x1"' }]
      }
      if (!objects.has(name)) return azureError(404, 'BlobNotFound')
      return method === 'DELETE' ? (objects.delete(name), [202]) : contentOf(objects.get(name)!, call)
    },
    undefined,
    { 'x-ms-request-id': '1' },
  )
}
