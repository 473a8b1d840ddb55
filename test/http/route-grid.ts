/** Every route of the HTTP port with what the manual says of it. It is written apart from the rules in src/, to check them. */

/** `open` needs no authentication. `always` needs it, but nothing of `http.api`. */
export type Level = 'open' | 'always' | 'view' | 'schemas' | 'records' | 'change'

/**
 * What a user without any ACL gets. `denied` is a 403, and `hidden` a 404. `shown` is an answer without the things that it may not see.
 * `monitored` is `denied`, and `listed` is `hidden`, unless the client has the token or needs no authentication.
 */
export type Stranger = 'denied' | 'hidden' | 'shown' | 'monitored' | 'listed'

export interface GridRoute {
  /** Method and whole path, with its parameters. */
  readonly key: string
  readonly level: Level
  readonly stranger: Stranger
  /** A valid request about the topic, group or user of this name. */
  request(name: string): { method: string; path: string; body: string | undefined }
}

type Row = readonly [key: string, level: Level, stranger: Stranger, input?: string | object]

const [redirectUri, random] = ['http://127.0.0.1/', 'a'.repeat(43)]
const schema = { schema: '"int"' }
const acls = { acls: [{ principal: 'User:NAME', operation: 'READ', resourceType: 'GROUP', resourceName: 'NAME' }] }

const rows: Readonly<Record<string, readonly Row[]>> = {
  '': [
    ['GET /health/live', 'open', 'shown'],
    ['GET /health/ready', 'open', 'shown'],
    ['GET /', 'open', 'shown'],
    ['GET /console/:file', 'open', 'shown'],
    ['POST /iceberg/v1/oauth/tokens', 'open', 'shown', {}],
    ['POST /sign-on/provider', 'open', 'shown', {}],
    ['POST /sign-on/begin', 'open', 'shown', { redirectUri }],
    ['POST /sign-on/finish', 'open', 'shown', { attempt: { redirectUri, state: random, nonce: random, verifier: random }, query: '' }],
    ['POST /sign-on/renew', 'open', 'shown', { refreshToken: 'a' }],
    ['POST /sign-on/end', 'open', 'shown', { refreshToken: null, idToken: null, redirectUri }],
    ['GET /metrics', 'always', 'monitored'],
    ['GET /v1/topics', 'always', 'shown'],
    ['GET /v1/topics/:name', 'always', 'listed'],
    ['GET /v1/topics/:name/versions/:version', 'always', 'listed'],
    ['GET /v1/topics/:name/versions', 'always', 'listed', 'time=4000000000000'],
    ['GET /v1/topics/:name/partitions/:partition/offsets/:offset', 'always', 'listed'],

    ['GET /subjects', 'schemas', 'shown'],
    ['POST /subjects/:subject', 'schemas', 'denied', schema],
    ['DELETE /subjects/:subject', 'change', 'denied'],
    ['GET /subjects/:subject/metadata', 'schemas', 'denied'],
    ['GET /subjects/:subject/versions', 'schemas', 'denied'],
    ['POST /subjects/:subject/versions', 'change', 'denied', schema],
    ['GET /subjects/:subject/versions/:key', 'schemas', 'denied'],
    ['DELETE /subjects/:subject/versions/:key', 'change', 'denied'],
    ['GET /subjects/:subject/versions/:key/schema', 'schemas', 'denied'],
    ['GET /subjects/:subject/versions/:key/referencedby', 'schemas', 'denied'],
    ['GET /schemas', 'schemas', 'shown'],
    ['GET /schemas/types', 'schemas', 'shown'],
    ['GET /schemas/ids/:key', 'schemas', 'shown'],
    ['GET /schemas/ids/:key/schema', 'schemas', 'shown'],
    ['GET /schemas/ids/:key/subjects', 'schemas', 'shown'],
    ['GET /schemas/ids/:key/versions', 'schemas', 'shown'],
    ['GET /schemas/guids/:key', 'schemas', 'shown'],
    ['GET /schemas/guids/:key/ids', 'schemas', 'shown'],
    ['POST /compatibility/subjects/:subject/versions', 'schemas', 'denied', schema],
    ['POST /compatibility/subjects/:subject/versions/:key', 'schemas', 'denied', schema],
    ['GET /config', 'schemas', 'shown'],
    ['PUT /config', 'change', 'denied', { compatibility: 'NONE' }],
    ['DELETE /config', 'change', 'denied'],
    ['GET /config/:subject', 'schemas', 'denied'],
    ['PUT /config/:subject', 'change', 'denied', { compatibility: 'NONE' }],
    ['DELETE /config/:subject', 'change', 'denied'],
    ['GET /mode', 'schemas', 'shown'],
    ['PUT /mode', 'change', 'denied', { mode: 'READWRITE' }],
    ['DELETE /mode', 'change', 'denied'],
    ['GET /mode/:subject', 'schemas', 'denied'],
    ['PUT /mode/:subject', 'change', 'denied', { mode: 'READWRITE' }],
    ['DELETE /mode/:subject', 'change', 'denied'],
    ['GET /contexts', 'schemas', 'shown'],
    ['GET /v1/metadata/id', 'schemas', 'shown'],
    ['GET /v1/metadata/version', 'schemas', 'shown'],
  ],
  '/iceberg/v1': [
    ['GET /config', 'schemas', 'shown'],
    ['GET /namespaces', 'schemas', 'shown'],
    ['GET /namespaces/{namespace}', 'schemas', 'shown'],
    ['HEAD /namespaces/{namespace}', 'schemas', 'shown'],
    ['GET /namespaces/{namespace}/tables', 'schemas', 'shown'],
    ['GET /namespaces/{namespace}/tables/{table}', 'schemas', 'hidden'],
    ['HEAD /namespaces/{namespace}/tables/{table}', 'schemas', 'hidden'],
    ['GET /namespaces/{namespace}/tables/{table}/credentials', 'records', 'hidden'],
  ],
  '/api/v1': [
    ['GET /openapi.json', 'always', 'shown'],
    ['GET /session', 'always', 'shown'],
    ['GET /usage', 'view', 'monitored'],
    ['GET /overview', 'view', 'monitored'],
    ['GET /history', 'view', 'monitored'],
    ['GET /background-work', 'view', 'monitored'],
    ['GET /brokers', 'view', 'shown'],
    ['POST /cluster/upgrade', 'change', 'denied', {}],
    ['GET /settings', 'records', 'denied'],
    ['GET /duties', 'records', 'denied'],
    ['GET /doctor', 'records', 'denied'],
    ['GET /topics', 'view', 'shown'],
    ['POST /topic-sizes', 'view', 'shown', { topics: ['NAME'] }],
    ['POST /topic-summaries', 'view', 'shown', { topics: ['NAME'] }],
    ['POST /topics', 'change', 'denied', { name: 'NAME', validateOnly: true }],
    ['GET /topics/:topic', 'view', 'denied'],
    ['DELETE /topics/:topic', 'change', 'denied'],
    ['GET /topics/:topic/auto-creators', 'view', 'denied'],
    ['GET /deleted-topics', 'view', 'shown'],
    ['POST /deleted-topics/:topic/undelete', 'change', 'denied', {}],
    ['DELETE /deleted-topics/:topic', 'change', 'denied'],
    ['POST /topics/:topic/erasures/preview', 'records', 'denied', { keys: ['none'] }],
    ['POST /topics/:topic/erasures', 'change', 'denied', { keys: ['none'] }],
    ['GET /topics/:topic/erasures', 'records', 'denied'],
    ['GET /topics/:topic/erasures/:id', 'records', 'denied'],
    ['POST /topics/:topic/partitions', 'change', 'denied', { partitions: 2 }],
    ['DELETE /topics/:topic/records', 'change', 'denied', 'before=0'],
    ['GET /topics/:topic/configs', 'view', 'denied'],
    ['PATCH /topics/:topic/configs', 'change', 'denied', { configs: { 'retention.ms': '-1' } }],
    ['GET /topics/:topic/records', 'records', 'denied'],
    ['GET /topics/:topic/records/follow', 'records', 'denied', 'untilEnd=true'],
    ['GET /topics/:topic/records/search', 'records', 'denied', 'text=x'],
    ['POST /topics/:topic/records', 'change', 'denied', { records: [{ value: 'a' }] }],
    ['GET /topics/:topic/table', 'view', 'denied'],
    ['GET /topics/:topic/table/preview', 'records', 'denied'],
    ['GET /topics/:topic/table/credentials', 'records', 'denied'],
    ['GET /topics/:topic/table/files', 'view', 'denied'],
    ['GET /topics/:topic/table/history', 'view', 'denied'],
    ['GET /topics/:topic/table/offsets', 'view', 'denied'],
    ['POST /topics/:topic/table/accept', 'change', 'denied', {}],
    ['GET /topics/:topic/table/version', 'view', 'denied', 'offset=0'],
    ['POST /attachments', 'change', 'denied', { table: 'tables/other' }],
    ['GET /links', 'view', 'denied'],
    ['POST /links', 'change', 'denied', { name: 'NAME', bootstrap: 'no address', topics: 'NAME' }],
    ['POST /link-checks', 'change', 'denied', { bootstrap: 'no address', topics: 'NAME' }],
    ['GET /links/:link', 'view', 'denied'],
    ['GET /links/:link/acls', 'records', 'denied'],
    ['PATCH /links/:link', 'change', 'denied', { paused: true }],
    ['DELETE /links/:link', 'change', 'denied'],
    ['POST /links/:link/restart', 'change', 'denied', { topics: ['NAME'] }],
    ['POST /links/:link/promote', 'change', 'denied', { topics: ['NAME'] }],
    ['POST /sql', 'records', 'shown', { sql: 'SELECT * FROM NAME' }],
    ['POST /sql/export', 'records', 'shown', { sql: 'SELECT * FROM NAME' }],
    ['GET /sql/tables/:name', 'view', 'hidden'],
    ['POST /declarations', 'change', 'denied', { text: '{}' }],
    ['GET /derived-topics', 'view', 'shown'],
    ['POST /derived-topics', 'change', 'denied', { name: 'NAME', sql: 'no query' }],
    ['POST /derived-topic-trials', 'records', 'shown', { sql: 'no query' }],
    ['GET /derived-topics/:topic', 'view', 'denied'],
    ['GET /derived-topics/:topic/errors', 'records', 'denied'],
    ['GET /derived-topics/:topic/failed-record', 'records', 'denied'],
    ['PATCH /derived-topics/:topic', 'change', 'denied', { onError: 'list' }],
    ['POST /derived-topics/:topic/pause', 'change', 'denied', {}],
    ['POST /derived-topics/:topic/resume', 'change', 'denied', {}],
    ['DELETE /derived-topics/:topic', 'change', 'denied'],
    ['GET /views', 'view', 'shown'],
    ['POST /views', 'change', 'denied', { name: 'NAME', sql: 'no query' }],
    ['GET /views/:view', 'view', 'denied'],
    ['PATCH /views/:view', 'change', 'denied', { everyMs: null }],
    ['POST /views/:view/refresh', 'change', 'denied', {}],
    ['DELETE /views/:view', 'change', 'denied'],
    ['GET /subjects', 'schemas', 'shown'],
    ['POST /subject-summaries', 'schemas', 'shown', { subjects: ['NAME-value'] }],
    ['GET /subjects/:subject', 'schemas', 'denied'],
    ['GET /subjects/:subject/versions/:version', 'schemas', 'denied'],
    ['GET /subjects/:subject/changes', 'schemas', 'denied', 'from=1&to=1'],
    ['GET /schemas/:schema', 'schemas', 'shown'],
    ['GET /schemas/:schema/source', 'schemas', 'shown'],
    ['POST /schemas/:schema/encodings', 'schemas', 'shown', { texts: ['{}'] }],
    ['GET /topics/:topic/subject', 'schemas', 'denied'],
    ['GET /groups', 'view', 'shown'],
    ['GET /groups/:group', 'view', 'hidden'],
    ['DELETE /groups/:group', 'change', 'denied'],
    ['POST /groups/:group/reset', 'change', 'denied', { topic: 'NAME', to: 'earliest' }],
    ['DELETE /groups/:group/topics/:topic', 'change', 'hidden'],
    ['GET /transactions', 'view', 'shown'],
    ['POST /transactions/:transaction/abort', 'change', 'denied', {}],
    ['GET /users', 'records', 'denied'],
    ['PUT /users/:user', 'change', 'denied', { password: 'a-password' }],
    ['DELETE /users/:user', 'change', 'denied'],
    ['GET /acls', 'records', 'denied'],
    ['POST /acls', 'change', 'denied', acls],
    ['POST /acls/delete', 'change', 'denied', acls],
    ['GET /quotas', 'records', 'denied'],
    ['PATCH /quotas', 'change', 'denied', { entity: { user: 'NAME' }, limits: { producer_byte_rate: null } }],
  ],
}

const parameters: Readonly<Record<string, string>> = {
  subject: 'NAME-value',
  namespace: 'topics',
  version: '1',
  key: '1',
  schema: '1',
  partition: '0',
  offset: '0',
  file: 'licenses.txt',
}

export const gridRoutes: readonly GridRoute[] = Object.entries(rows).flatMap(([prefix, all]) =>
  all.map(([key, level, stranger, input]) => {
    const [method, pattern] = key.split(' ') as [string, string]
    const path = prefix + pattern.replaceAll(/[:{](\w+)\}?/g, (_, name: string) => parameters[name] ?? 'NAME')
    return {
      key: `${method} ${prefix}${pattern}`,
      level,
      stranger,
      request: name => ({
        method,
        path: (typeof input === 'string' ? `${path}?${input}` : path).replaceAll('NAME', name),
        body: typeof input === 'object' ? JSON.stringify(input).replaceAll('NAME', name) : undefined,
      }),
    }
  }),
)
