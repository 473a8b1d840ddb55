/** Mistakes of a first request by hand get the API's form of an error, with what to do. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster, urlOf } from './support.ts'

const broker = (await startCluster(1)).brokers[0]!
const post = (body: object): RequestInit => ({
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify(body),
})

const mistakes: readonly (readonly [path: string, request: RequestInit, status: number, code: string, hint: RegExp])[] = [
  ['/api/v1', {}, 404, 'NO_SUCH_ROUTE', /openapi\.json/],
  ['/topics', {}, 404, 'NO_SUCH_ROUTE', /console.*openapi\.json/],
  ['/api/v1/groups/100%', {}, 400, 'INVALID_INPUT', /%25/],
  ['/api/v1/topics', { headers: { origin: 'http://other.example' } }, 403, 'OTHER_ORIGIN', /proxy/],
  ['/api/v1/topics', post({ name: 'orders', configs: { 'retention.mss': '1' } }), 400, 'INVALID_CONFIG', /CONFIG\.md/],
  ['/api/v1/topics?limit=1', {}, 400, 'INVALID_INPUT', /openapi\.json/],
  ['/api/v1/topic-sizes', { ...post({}), body: "{'topics': []}" }, 400, 'INVALID_INPUT', /openapi\.json/],
  ['/api/v1/topics/halves/records', post({ records: [{ value: '😀'.slice(0, 1) }] }), 400, 'INVALID_INPUT', /openapi\.json/],
  ['/api/v1/topics/none', {}, 404, 'UNKNOWN_TOPIC_OR_PARTITION', /GET \/api\/v1\/topics/],
  ['/api/v1/groups/none', {}, 404, 'GROUP_ID_NOT_FOUND', /GET \/api\/v1\/groups/],
  ['/api/v1/groups/new/reset', post({ to: 'earliest' }), 404, 'GROUP_ID_NOT_FOUND', /Specify a topic/],
]

for (const [path, request, status, code, hint] of mistakes) {
  test(`${code} at ${path}`, async () => {
    const response = await fetch(new URL(path, urlOf(broker)), request)
    const problem = (await response.json()) as { code: string; hint: string }
    assert.deepEqual([response.status, problem.code], [status, code])
    assert.match(problem.hint, hint)
  })
}
