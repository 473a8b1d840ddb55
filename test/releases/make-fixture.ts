/** `node test/releases/make-fixture.ts NAME` runs a release of releases.ts through the scenes, and writes its fixture. It takes a few minutes. */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { homedir, hostname } from 'node:os'
import { join } from 'node:path'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { objectsWith } from '../erase/search.ts'
import { DeltaReader } from '../support/delta-reader.ts'
import { root } from '../support/source-scan.ts'
import { contentsOf } from './contents.ts'
import { fixtureOf, pack } from './fixture.ts'
import { isSince, releaseNamed } from './releases.ts'
import type { World } from './scene.ts'
import { scenesOf, writeScenes } from './scenes/all.ts'
import { backUp, beginErasure } from './scenes/copies.ts'
import { Site } from './site.ts'

const release = releaseNamed(process.argv[2] ?? '')
const played = scenesOf(release)
/** Iceberg metadata and backups have the address of their store, so it is the same on every machine. */
const work = `/tmp/bayou-fixture-${release.name}`
const folder = join(work, 'cluster')
mkdirSync(work)
// The handlers of `exit` end the brokers.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(1))
process.once('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 5 }))
mkdirSync(join(folder, 'lake'), { recursive: true })
const reader = new DeltaReader()

async function start(flushMs: number): Promise<World & { sites: Site[] }> {
  const common = { folder, release, reader, flushMs }
  const args = isSince(release, '0.3.0') ? ['--table-value-format=auto'] : []
  const second = isSince(release, '0.2.0') ? await Site.start({ ...common, name: 'second', args }) : undefined
  const main = await Site.start({ ...common, name: 'main', source: second })
  return { main, second: second!, release, sites: [main, second ?? []].flat() }
}

const first = await start(200)
const notes = await writeScenes(played, first)
for (const site of first.sites) await site.end('stop')

const last = await start(3_600_000)
for (const scene of played) await scene.writeLast?.(last, notes[scene.name])
const [main, second] = await Promise.all(last.sites.map(site => contentsOf(site)))
if (isSince(release, '0.3.0')) {
  await backUp(last.main)
  await beginErasure(last.main)
}

// A frozen broker leaves what a killed one does, and can still stop in order.
for (const { broker } of last.sites) broker.process.kill('SIGSTOP')
await realEnv.clock.sleep(200)
cpSync(folder, join(work, 'killed'), { recursive: true })
for (const { broker } of last.sites) broker.process.kill('SIGCONT')
for (const site of last.sites) await site.end('stop')
renameSync(folder, join(work, 'stopped'))
await reader.close()

const all = await openStore(work, realEnv)
assert.deepEqual(await objectsWith(all, `"${hostname()}"`, `${homedir()}/`, root), [], 'these objects name this machine')
await all.close()
pack(release, work, { main: main!, second, notes })
console.log(`Wrote ${fixtureOf(release)}.`)
