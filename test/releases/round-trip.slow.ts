/**
 * Clusters of the previous release play all scenes on MinIO. They are then upgraded, rolled back, upgraded again and raised to the new
 * level while they run. No step may change a record or a table.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { caughtUp, send } from '../derive/support.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { unless } from '../support/tools.ts'
import { ownConfigs, partitionsOf } from './contents.ts'
import { lastRelease } from './releases.ts'
import type { Release } from './releases.ts'
import type { World } from './scene.ts'
import { newScenes, scenesOf, writeScenes } from './scenes/all.ts'
import { Site } from './site.ts'
import type { SiteOptions } from './site.ts'

interface Table {
  /** Their names and types. */
  readonly columns: unknown
  readonly rows: readonly string[]
}

async function topicsOf({ api, side }: Site) {
  const names = (await side.admin.listTopics()).filter(name => !name.startsWith('__')).sort()
  const { topics } = await api.call('POST /topic-summaries', { topics: names })
  assert.equal(topics.length, names.length)
  return topics.toSorted((a, b) => a.name.localeCompare(b.name))
}

async function tableAt({ reader }: Site, location: string, where = 'true'): Promise<Table> {
  const sql = `SELECT any_value(typeof(whole)), coalesce(list(whole::VARCHAR ORDER BY whole::VARCHAR), []) FROM {} whole WHERE ${where}`
  const [[columns, rows]] = (await reader.query('duckdb', location, sql)) as [[unknown, string[]]]
  return { columns, rows }
}

/** What consumers, SQL and another engine find in a topic, once its tables have all of its records. */
async function stateOfTopic(site: Site, topic: string, kind: string) {
  if (kind === 'derived') await caughtUp(site.api, topic)
  const bounds = await site.side.bounds(topic)
  const records = await Promise.all(bounds.map((_, partition) => site.side.read(topic, partition)))
  const ofKafka = { configs: await ownConfigs(site, topic), records }
  if (kind === 'attached') return ofKafka
  // Deleted records leave the table later.
  const isKept = `"partition" > 0 OR "offset" >= ${bounds[0]![0]}`
  assert.deepEqual((await site.sql(`SELECT count(*) FROM "${topic}" WHERE ${isKept}`)).rows, [[records.flat().length]], topic)
  const { location, current } = await site.api.call('GET /topics/:topic/table', { topic })
  if (current !== null) await site.expectTable(`current/${topic}`, 'SELECT max("offset") FROM {}', [[records[0]!.at(-1)!.offset]])
  const table = await tableAt(site, location, isKept)
  assert.equal(table.rows.length, records.flat().length, topic)
  return { ...ofKafka, table, current: current && (await tableAt(site, current.location)) }
}

type State = Record<string, Awaited<ReturnType<typeof stateOfTopic>> & { readonly table?: Table }>

async function stateOf({ main, second }: World): Promise<State> {
  const state: State = {}
  for (const [prefix, site] of Object.entries({ main, second }))
    for (const { name, kind } of await topicsOf(site)) state[`${prefix} ${name}`] = await stateOfTopic(site, name, kind)
  return state
}

/** Sends the last record of each topic again. Its table must keep its columns and rows, and gain a row. */
async function repeatRecords(world: World, before: State): Promise<State> {
  const topics = (await topicsOf(world.main)).flatMap(({ name, kind }) => (kind === 'plain' ? name : []))
  for (const topic of topics) {
    const { key, value } = (await partitionsOf(world.main, topic))[0]!.at(-1) as { key: string | null; value: string }
    await send(world.main.api, topic, [Buffer.from(value, 'base64')], { partition: 0, key: key && { base64: key } })
  }
  const after = await stateOf(world)
  for (const topic of topics) {
    const [old, now] = [before[`main ${topic}`]!.table!, after[`main ${topic}`]!.table!]
    const kept = now.rows.filter(row => old.rows.includes(row))
    assert.deepEqual([now.columns, kept, now.rows.length], [old.columns, old.rows, old.rows.length + 1], topic)
  }
  return after
}

const skip = noDeltaReaders || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')
/** On a busy machine, it takes a quarter of an hour. */
const options = { skip, timeout: 3_000_000 }

test(`a running ${lastRelease.name} with every feature goes through an upgrade, a rollback and a new level`, options, async t => {
  const dir = mkdtempSync(join(tmpdir(), 'bayou-test-'))
  const minio = await startMinio({ dir })
  Object.assign(process.env, minio.env)
  const [folder, reader] = [`s3://${minio.bucket}/round-trip`, new DeltaReader()]
  const sites: Site[] = []
  t.after(async () => {
    await Promise.all([reader.close(), ...sites.map(site => site.end('kill'))])
    await minio.stop()
    rmSync(dir, { recursive: true, maxRetries: 5 })
  })
  const start = async (own: Omit<SiteOptions, 'folder' | 'reader'>): Promise<Site> => {
    sites.push(await Site.start({ folder, reader, args: [`--node-id=${sites.length}`], ...own }))
    return sites.at(-1)!
  }
  const startAll = async (release?: Release): Promise<World> => {
    const second = await start({ name: 'second', release })
    return { main: await start({ name: 'main', release, source: second }), second, release: lastRelease }
  }
  const played = scenesOf(lastRelease)
  let world = await startAll(lastRelease)
  const notes = await writeScenes(played, world)
  for (const scene of played) await scene.writeLast?.(world, notes[scene.name])
  let state = await stateOf(world)

  /** A broker of `release`, or of the current code, joins each cluster, and the other one leaves. */
  const handOver = async (release?: Release): Promise<void> => {
    const { main, second } = world
    world = await startAll(release)
    assert.deepEqual(await stateOf(world), state, 'while both run')
    for (const site of [main, second]) await site.end('stop')
    assert.deepEqual(await stateOf(world), state)
  }

  await t.test('the upgrade', async () => {
    await handOver()
    for (const scene of played) await scene.check?.(world, notes[scene.name])
    for (const scene of played) await scene.goOn?.(world, notes[scene.name])
    await assert.rejects(world.main.api.call('POST /views', { name: 'early', sql: 'FROM plain' }), /views need journal level 8/)
    await assert.rejects(world.main.command('topics alter json --config bayou.value.columns=fixed'), /needs journal level 8/)
    state = await stateOf(world)
  })

  await t.test('the rollback', async () => {
    await handOver(lastRelease)
    for (const scene of played.filter(({ name }) => /groups|ACLs/.test(name))) await scene.check?.(world, notes[scene.name])
    state = await repeatRecords(world, state)
  })

  await t.test('the second upgrade', async () => {
    await handOver()
    state = await repeatRecords(world, state)
  })

  await t.test('the new level', async () => {
    for (const site of [world.main, world.second]) assert.equal(await site.command('cluster upgrade --yes'), 'The journal has level 8.\n')
    assert.deepEqual(await stateOf(world), state)
    await repeatRecords(world, state)
  })

  await t.test('the new features, through a restart', async () => {
    const written = await writeScenes(newScenes, world)
    await world.main.command('topics alter readings --config bayou.value.field.names=timestamp,value')
    await world.main.expectTable('topics/readings', 'SELECT count("recordTimestamp"), sum(value) FROM {}', [[7, 26]])
    state = await stateOf(world)
    await handOver()
    for (const scene of newScenes) await scene.check?.(world, written[scene.name])
    for (const scene of newScenes) await scene.goOn?.(world, written[scene.name])
  })

  await t.test('no broker has logged an error, and the doctor finds no damage', async () => {
    for (const site of [world.main, world.second]) await site.end('stop')
    assert.deepEqual(
      sites.flatMap(site => site.errors),
      [],
    )
    const findings = await examineStore(`${folder}/main`, realEnv, () => undefined, { files: 'verify' })
    assert.deepEqual(
      findings.filter(({ id, severity }) => /^(table|lane|journal)\./.test(id) && severity !== 'ok'),
      [],
    )
  })
})
