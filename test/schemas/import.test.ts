/** An import from a registry that behaves as Confluent Cloud does. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { startCluster, urlOf } from '../admin/support.ts'
import { bayou } from '../cli/support.ts'
import { serve } from '../stores/mocks/mock-server.ts'
import type { Reply } from '../stores/mocks/mock-server.ts'
import { RestClient } from './support.ts'

const guidOf = (id: number) => `00000000-0000-4000-8000-${String(id).padStart(12, '0')}`
const throttled = (seconds: number): Reply => [429, '{"error_code":429}', { 'retry-after': String(seconds) }]

/** `ids` has the ids of each subject's versions, and `answers` what other paths return. */
async function scene(t: TestContext, ids: Record<string, number[]>, answers: Record<string, object> = {}) {
  const source = await serve(({ path, headers }) => {
    const [, root, subject, , version] = path.split('/')
    const id = ids[subject!]?.[Number(version) - 1]
    const guid = headers['confluent-accept-unknown-properties'] === 'true' ? guidOf(id!) : undefined
    const ofSubjects = () => {
      if (subject === undefined) return Object.keys(ids)
      return id === undefined ? ids[subject]!.map((_, at) => at + 1) : { id, guid, schema: `{"type":"fixed","name":"F","size":${id}}` }
    }
    const body = answers[path] ?? (root === 'subjects' ? ofSubjects() : undefined)
    return body === undefined ? [404, '{"error_code":40401}'] : [200, JSON.stringify(body)]
  })
  t.after(() => source.close())
  const url = urlOf((await startCluster(1)).brokers[0]!)
  const run = async () => {
    const { code, out } = await bayou({ BAYOU_URL: url }, ['schemas', 'import', source.endpoint, '--json'])
    const { added, problems } = JSON.parse(out) as { added: number; problems: { subject: string | null; error: string }[] }
    assert.equal(code, problems.length === 0 ? 0 : 1)
    return { added, problems: problems.map(({ subject, error }) => `${subject}: ${error}`) }
  }
  return { source, target: new RestClient(url), run }
}

test('an import keeps GUIDs, outlasts a limit on the rate, and goes on where a failure has ended it', async t => {
  const { source, target, run } = await scene(t, { a: [11], b: [12], c: [13] })
  const passing: Reply[] = [throttled(0), [503]]
  let reads = 0
  source.rule = ({ path }) => (path.endsWith('/1') ? (passing.shift() ?? (++reads > 2 ? throttled(3600) : undefined)) : undefined)
  const first = await run()
  assert.equal(first.added, 2)
  assert.match(first.problems.join(), /^c: Cannot read the subject: .*status 429/)
  reads = 0
  assert.equal((await run()).added, 1)
  source.rule = () => undefined
  assert.deepEqual(await run(), { added: 0, problems: [] })
  assert.equal((await target.ok(`GET /schemas/guids/${guidOf(13)}`)).id, 13)
})

test('an import copies the modes of subjects, also twice, and names all that it leaves out', async t => {
  const ids = { frozen: [1], lenient: [2], sealed: [3], earlier: [4], hidden: [5] }
  const { source, target, run } = await scene(t, ids, {
    '/mode': { mode: 'READONLY_OVERRIDE' },
    '/config': { compatibilityLevel: 'FULL', validateFields: false, compatibilityPolicy: 'STRICT', alias: null },
    '/mode/frozen': { mode: 'READONLY' },
    '/config/frozen': { compatibilityLevel: 'NONE' },
    '/config/lenient': { compatibilityLevel: 'FORWARD', compatibilityPolicy: 'LENIENT', ofTomorrow: 1 },
    '/subjects/sealed/versions/1': { id: 3, schema: '"int"', ruleSet: { enableAt: 'ALL', domainRules: [{ type: 'ENCRYPT' }] } },
  })
  source.rule = ({ path }) => (path.includes('hidden') ? [403] : undefined)
  await target.ok('PUT /mode', { mode: 'IMPORT' })
  await target.register('earlier', '{"type":"fixed","name":"F","size":4}', { id: 4 })
  await target.ok('PUT /mode', { mode: 'READWRITE' })
  const { problems } = await run()
  const expected = [
    /^hidden: .*403/,
    /^sealed: .*dek-registry/,
    /^earlier: Its GUID/,
    /^null: The mode/,
    /Policy/,
    /^lenient: .*ofTomorrow/,
  ]
  assert.equal(problems.length, expected.length, problems.join('\n'))
  for (const [at, pattern] of expected.entries()) assert.match(problems[at]!, pattern)
  assert.deepEqual(await target.ok('GET /config/lenient'), { compatibilityLevel: 'FORWARD' })
  ids.frozen.push(6)
  assert.equal((await run()).added, 1)
  await target.refused(42205, 'POST /subjects/frozen/versions', { schema: '"long"' }, /read-only/)
  assert.deepEqual(await target.ok('GET /mode'), { mode: 'READWRITE' })
})
