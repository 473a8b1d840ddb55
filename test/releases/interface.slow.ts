/** Commands, flags, settings, routes and metrics of the previous release still work. The release itself says what it had. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { loadConfig } from '../../src/config/load.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { removedNames } from '../support/removed-names.ts'
import { root } from '../support/source-scan.ts'
import { folderOf, lastRelease, programOf } from './releases.ts'

const run = promisify(execFile)
const current = join(root, 'bin', 'bayou.js')
const output = async (program: string, ...args: string[]): Promise<string> => (await run(process.execPath, [program, ...args])).stdout

interface Setting {
  readonly name: string
  readonly default: string
  readonly allowed: string
}
const flagOf = (name: string): string => `--${name.replaceAll('.', '-')}`
const settingsOf = async (program: string): Promise<Setting[]> => JSON.parse(await output(program, 'config', '--json')) as Setting[]

/** Every flag of every command, as `users add --super`. */
const flagsOf = async (folder: string): Promise<string[]> =>
  (await output(join(import.meta.dirname, 'print-flags.ts'), folder)).trim().split('\n')

/** The paths of a JSON document with their types. A null says nothing about the type. */
function shapeOf(value: unknown, path: string): string[] {
  if (value === null) return [path]
  if (typeof value !== 'object') return [path, `${path}: ${typeof value}`]
  return [path, ...Object.entries(value).flatMap(([key, inner]) => shapeOf(inner, Array.isArray(value) ? `${path}[]` : `${path}.${key}`))]
}

/** What a broker with one flushed topic shows over HTTP: the fields of its routes, and its metrics with their types and labels. */
async function shownBy(t: TestContext, program: string, routes: readonly string[]): Promise<Set<string>> {
  const broker = await startTestBroker({ program })
  const client = await RawClient.connect(broker.address)
  t.after(async () => {
    client.close()
    await broker.stop()
    await removeStore(broker.store)
  })
  await produceOk(client, await createTopic(client, { name: 'orders' }), batchOf(['a']))
  const text = async (path: string): Promise<string> => {
    const response = await fetch(broker.http + path)
    assert.equal(response.status, 200, path)
    return await response.text()
  }
  await eventually('a flush', async () => /"unflushedRecords":0/.test(await text('/v1/topics/orders')))
  const shown: string[] = []
  for (const route of routes) shown.push(...shapeOf(JSON.parse(await text(route)), route))
  const metrics = await text('/metrics')
  shown.push(...metrics.match(/^# TYPE bayou_.*/gm)!)
  for (const [, name, labels] of metrics.matchAll(/^(bayou_\w+)\{(.*)\}/gm)) {
    shown.push(...[...labels!.matchAll(/(\w+)="/g)].map(([, label]) => `${name}{${label}}`))
  }
  return new Set(shown)
}

/** The operations of the HTTP API with their parameters, and the names of the fields of their bodies. */
async function operationsOf(t: TestContext, program: string): Promise<Set<string>> {
  const broker = await startTestBroker({ program })
  t.after(() => broker.stop().then(() => removeStore(broker.store)))
  const document = (await (await fetch(`${broker.http}/api/v1/openapi.json`)).json()) as {
    paths: Record<string, Record<string, Operation>>
  }
  const found = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { parameters, requestBody, responses }]) => [
      ...parameters.map(({ name }) => `${method} ${path} ?${name}`),
      ...fieldsOf(requestBody, `${method} ${path} takes `),
      ...fieldsOf(responses['200'], `${method} ${path} returns `),
    ]),
  )
  return new Set(found)
}

interface Operation {
  readonly parameters: readonly { readonly name: string }[]
  readonly requestBody?: unknown
  readonly responses: Readonly<Record<string, unknown>>
}

/** The paths of the properties of all JSON Schemas within `node`. */
function fieldsOf(node: unknown, path: string): string[] {
  if (typeof node !== 'object' || node === null) return []
  const { properties = {}, ...rest } = node as { properties?: object }
  return [
    ...Object.entries(properties).flatMap(([name, inner]) => [`${path}.${name}`, ...fieldsOf(inner, `${path}.${name}`)]),
    ...Object.values(rest).flatMap(inner => fieldsOf(inner, path)),
  ]
}

/** The minimum and maximum of an integer setting. */
function boundsOf(allowed: string): string[] {
  return /^an integer (?:from|>=) (-?\d+)(?: to (\d+))?$/.exec(allowed)?.slice(1) ?? []
}

describe(`what ${lastRelease.name} offered`, () => {
  test('each setting takes its default and its bounds; the changelog lists the defaults that differ', async () => {
    const now = new Map((await settingsOf(current)).map(setting => [setting.name, setting]))
    const page = readFileSync(join(root, 'CHANGELOG.md'), 'utf8')
    for (const old of await settingsOf(programOf(lastRelease))) {
      if (removedNames.has(old.name) && page.includes(`\`${old.name}\``)) continue
      const setting = now.get(old.name)
      assert.ok(setting !== undefined, `${old.name} is gone`)
      if (setting.default !== old.default)
        assert.ok(page.includes(`| \`${old.name}\` | \`${old.default}\` | \`${setting.default}\` |`), old.name)
      const bounds = boundsOf(old.allowed)
      const hasSameBounds = bounds.join() === boundsOf(setting.allowed).join()
      const values = [...(setting.default === old.default ? [] : [old.default]), ...(hasSameBounds ? [] : bounds)]
      for (const value of values.filter(Boolean)) loadConfig({ flags: { [flagOf(old.name)]: value }, environment: {} })
    }
  })

  test('each command has its flags', async () => {
    const flags = new Set(await flagsOf(root))
    const settings = new Set([...(await settingsOf(current)).map(({ name }) => name), ...removedNames].map(flagOf))
    const old = await flagsOf(folderOf(lastRelease))
    assert.ok(old.includes('serve --store'))
    assert.deepEqual(
      old.filter(flag => !flags.has(flag) && !settings.has(flag.split(' ').at(-1)!)),
      [],
    )
  })

  test('routes have their fields, and metrics their types and labels', async t => {
    const routes = [
      ['/health/live', '/health/ready', '/v1/topics', '/v1/topics/orders', '/v1/topics/orders/versions/latest'],
      ['/subjects', '/config', '/iceberg/v1/config', '/iceberg/v1/namespaces/topics/tables'],
    ].flat()
    const [old, now] = await Promise.all([shownBy(t, programOf(lastRelease), routes), shownBy(t, current, routes)])
    assert.ok(old.size > 50)
    assert.deepEqual(
      [...old.difference(now)].filter(shown => !removedNames.has(shown.split(' ')[2])),
      [],
    )
  })

  test('the HTTP API has its operations, parameters and fields', async t => {
    const [old, now] = await Promise.all([operationsOf(t, programOf(lastRelease)), operationsOf(t, current)])
    assert.ok(old.size > 300)
    assert.deepEqual([...old.difference(now)], [])
  })
})

test('--version works behind serve and config', async () => {
  const version = await output(current, '--version')
  for (const args of [
    ['config', '--version'],
    ['serve', '-v'],
  ]) {
    assert.equal(await output(current, ...args), version)
  }
})

test('num.partitions above 10,000 makes topics of that size', async t => {
  const broker = await startTestBroker({ args: ['--num-partitions=12000'] })
  const client = await RawClient.connect(broker.address)
  t.after(async () => {
    client.close()
    await broker.stop()
    await removeStore(broker.store)
  })
  const used = await client.send(Metadata, 9, { topics: [{ name: 'used' }], allowAutoTopicCreation: true })
  assert.equal(used.topics[0]!.partitions.length, 12_000)
  const topics = [{ name: 'made', numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }]
  assert.equal((await client.send(CreateTopics, 5, { topics, timeoutMs: 30_000 })).topics[0]!.numPartitions, 12_000)
})
