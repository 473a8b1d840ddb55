/** The first use of a feature loads its code. A broker that stands still for that misses its heartbeats, and can be fenced. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { registry } from '../../src/api/registry.ts'
import { batchOf, createTopic, plainRequest, produceOk } from '../api/support.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'

const HELD_MS_MAX = 200

/** Runs in the broker. After SIGUSR2 it writes the most CPU time that the main thread has used between two turns of the event loop. */
const watcher = (file: string): string => `
  import { renameSync, writeFileSync } from 'node:fs'
  import { isMainThread } from 'node:worker_threads'
  let [last, most] = [process.threadCpuUsage(), 0]
  function look() {
    const { user, system } = process.threadCpuUsage(last)
    last = process.threadCpuUsage()
    most = Math.max(most, (user + system) / 1000)
  }
  if (isMainThread && process.argv.includes('serve')) {
    setInterval(look, 1).unref()
    process.on('SIGUSR2', () => {
      look()
      writeFileSync(${JSON.stringify(`${file}.new`)}, String(most))
      renameSync(${JSON.stringify(`${file}.new`)}, ${JSON.stringify(file)})
      most = 0
    })
  }`

test('no first use of a route, an API or a link holds the main thread for 200 ms, also without compiled code', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-first-use-'))
  const [script, result] = [join(folder, 'watcher.mjs'), join(folder, 'result')]
  writeFileSync(script, watcher(result))
  const env = { NODE_OPTIONS: `--import ${script}`, NODE_COMPILE_CACHE: join(folder, 'cache') }
  const [broker, source] = await Promise.all([startTestBroker({ store: 'memory:', env }), startTestBroker({ store: 'memory:' })])
  t.after(() => Promise.all([broker.kill(), source.kill()]).then(() => rmSync(folder, { recursive: true })))
  const heldMs = async (): Promise<number> => {
    writeFileSync(result, '')
    broker.process.kill('SIGUSR2')
    return Number(await eventually('the watcher', () => readFileSync(result, 'utf8') || null))
  }
  const held = new Map<string, number>()
  const use = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
    const value = await work()
    held.set(name, await heldMs())
    return value
  }
  const call = (method: string, path: string, body?: object) =>
    use(`${method} ${path}`, async () => {
      const init = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
      const response = await fetch(`${broker.http}${path}`, { method, ...init })
      const isEndless = response.headers.get('content-type')?.includes('event-stream') === true
      return { status: response.status, text: isEndless ? String(await response.body!.cancel()) : await response.text() }
    })
  const ok = async (method: string, path: string, body?: object): Promise<string> => {
    const { status, text } = await call(method, path, body)
    assert.ok(status < 300, `${method} ${path}: ${status} ${text}`)
    return text
  }
  await heldMs()

  const [client, far] = await Promise.all([RawClient.connect(broker.address), RawClient.connect(source.address)])
  t.after(() => [client, far].forEach(one => one.close()))
  const topic = await use('a topic', () => createTopic(client))
  await use('a record', () => produceOk(client, topic, batchOf(['{"a":1}'])))
  for (const path of ['/', '/metrics', '/health/ready', '/subjects', '/iceberg/v1/config']) await ok('GET', path)
  await call('POST', '/sign-on/start', {})
  for (const [schemaType, schema] of [
    ['AVRO', '"string"'],
    ['JSON', '{"type":"object"}'],
    ['PROTOBUF', 'syntax = "proto3"; message A { int32 a = 1; }'],
  ])
    await ok('POST', `/subjects/${schemaType}/versions`, { schemaType, schema })
  const { paths } = JSON.parse(await ok('GET', '/api/v1/openapi.json')) as { paths: Record<string, object> }

  const mirrored = await createTopic(far)
  await produceOk(far, mirrored, batchOf(['x']))
  await ok('POST', '/api/v1/links', { name: 'far', bootstrap: source.address, topics: mirrored.name })
  await use('a mirror', () => eventually('the mirror', async () => (await fetch(`${broker.http}/api/v1/topics/${mirrored.name}`)).ok))
  await ok('GET', `/api/v1/topics/${topic.name}/records?decode=true`)
  await ok('POST', '/api/v1/sql', { sql: `select count(*) from "${topic.name}"` })

  for (const [path, methods] of Object.entries(paths)) {
    const named = `/api/v1${path.replace(/^\/api\/v1/, '')}`.replace('{topic}', topic.name).replace('{link}', 'far')
    for (const method of Object.keys(methods).filter(one => one !== 'delete'))
      await call(method.toUpperCase(), named.replaceAll(/\{\w+\}/g, '0'), method === 'get' ? undefined : {})
  }
  for (const { api, versions } of registry.filter(({ api: { name } }) => name !== 'Produce')) {
    const one = await RawClient.connect(broker.address)
    await use(api.name, () => one.send(api, versions[1], plainRequest(api.request, versions[1], 0)).finally(() => one.close()))
  }
  t.diagnostic(JSON.stringify([...held].sort((a, b) => b[1] - a[1]).slice(0, 5)))
  assert.deepEqual(
    [...held].filter(([, ms]) => ms >= HELD_MS_MAX),
    [],
  )
})
