/** The JSON API of Google Cloud Storage as its reference describes it, with the bucket `bayou`. */
import { byBytes, contentOf, pageOf, serve } from './mock-server.ts'
import type { MockServer, Reply, StoredObject } from './mock-server.ts'
import { isMultipart, multipartUploads } from './multipart.ts'

export const gcsError = (code: number, message: string): Reply => [code, JSON.stringify({ error: { code, message } })]

export function startGcsMock(): Promise<MockServer> {
  const objects = new Map<string, StoredObject>()
  const upload = multipartUploads(objects)
  const resource = (name: string): object => ({ name, size: String(objects.get(name)!.body.length), updated: objects.get(name)!.at })
  return serve(call => {
    const { method, query, body } = call
    if (isMultipart(call) && call.headers['content-length'] === undefined) return [411, '<Error><Code>MissingContentLength</Code></Error>']
    if (isMultipart(call) && call.path.startsWith('/bayou/')) return upload(decodeURIComponent(call.path.slice('/bayou/'.length)), call)
    if (call.path === '/storage/v1/b/bayou') return [200, JSON.stringify({ name: 'bayou' })]
    const [, api, bucket, encoded] = /^(\/upload|\/download)?\/storage\/v1\/b\/([^/]+)\/o(?:\/([^/]+))?$/.exec(call.path)!
    const fail = (message: string): Reply => (api === '/download' ? [404, message] : gcsError(404, message))
    if (bucket !== 'bayou') return fail('The specified bucket does not exist.')
    if (api === '/upload') {
      const name = query.get('name')!
      if (method !== 'POST' || query.get('uploadType') !== 'media') return gcsError(400, 'Invalid upload request')
      if (query.get('ifGenerationMatch') === '0' && objects.has(name)) return gcsError(412, 'A pre-condition did not hold.')
      objects.set(name, { body, at: new Date() })
      return [200, JSON.stringify({ name, generation: '1' }, query.get('fields')?.split(','))]
    }
    if (encoded === undefined) {
      const names = [...objects.keys()].filter(
        name => name.startsWith(query.get('prefix') ?? '') && byBytes(name, query.get('startOffset') ?? '') >= 0,
      )
      const [page, nextPageToken] = pageOf(names, query.get('pageToken'), Math.min(1000, Number(query.get('maxResults'))))
      return [200, JSON.stringify({ kind: 'storage#objects', nextPageToken, ...(page.length > 0 && { items: page.map(resource) }) })]
    }
    const name = decodeURIComponent(encoded)
    if (!objects.has(name)) return fail(`No such object: bayou/${name}`)
    if (method === 'DELETE') return (objects.delete(name), [204])
    return query.get('alt') === 'media' ? contentOf(objects.get(name)!, call) : [200, JSON.stringify(resource(name))]
  })
}
