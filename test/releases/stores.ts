/** Tests that the stores of a release open whole, after an orderly stop, after kill -9 and from a backup. See fixture.ts. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { checkPlans } from '../../src/cli/doctor-plans.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { output } from '../cli/support.ts'
import { stopped } from '../derive/support.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { contentsOf } from './contents.ts'
import { unpack } from './fixture.ts'
import type { End } from './fixture.ts'
import { isSince, lastRelease, releaseNamed } from './releases.ts'
import type { Release } from './releases.ts'
import type { World } from './scene.ts'
import { scenes } from './scenes/all.ts'
import { DOOMED, backUp, backupsOf, expectErasureGoesOn } from './scenes/copies.ts'
import { stoppedAfter } from './scenes/derived.ts'
import { Site } from './site.ts'
import type { SiteOptions } from './site.ts'

/** One half of a fixture. Its brokers and files end with the test. */
function unpacked(t: TestContext, release: Release, end: End) {
  const work = mkdtempSync(join(tmpdir(), 'bayou-test-'))
  const [folder, expected, reader] = [join(work, end), unpack(release, work), new DeltaReader()]
  const sites: Site[] = []
  const endAll = async (how: 'stop' | 'kill'): Promise<void> => {
    const ending = sites.splice(0).toReversed()
    const errors = ending
      .flatMap(site => site.errors)
      .filter(({ topic, reason }) => !(stoppedAfter(release).includes(topic) && /earlier release/.test(reason)))
    for (const site of ending) await site.end(how)
    assert.deepEqual(errors, [])
  }
  t.after(async () => {
    await Promise.all([reader.close(), endAll('kill')])
    rmSync(work, { recursive: true, maxRetries: 5 })
  })
  const start = async (options: Omit<SiteOptions, 'folder' | 'reader'>): Promise<Site> => {
    sites.push(await Site.start({ folder, reader, ...options }))
    return sites.at(-1)!
  }
  /** Without `program`, the current code runs. */
  const startAll = async (program?: Release): Promise<World> => {
    const second = expected.second && (await start({ name: 'second', release: program }))
    return { main: await start({ name: 'main', release: program, source: second }), second: second!, release }
  }
  const played = scenes.filter(({ name }) => name in expected.notes)
  assert.equal(played.length, Object.keys(expected.notes).length, 'a scene of the fixture is gone')

  /** Starts the current code, and compares what it reads with what the release has read. */
  const openWhole = async (): Promise<World> => {
    // A repair would give up whatever the doctor takes for damaged.
    const findings = await examineStore(join(folder, 'main'), realEnv, () => undefined, { files: 'verify', checkPlans })
    const listed = findings.filter(({ id, severity }) => id === 'derived.upgrade' && severity !== 'ok')
    assert.deepEqual(listed.map(({ subject }) => subject.replace('topic ', '')).sort(), stoppedAfter(release))
    assert.deepEqual(
      findings.filter(({ id, severity }) => /^(table|lane)\./.test(id) && severity !== 'ok'),
      [],
    )
    const world = await startAll()
    for (const name of stoppedAfter(release)) await stopped(world.main.api, name, new RegExp(`run: bayou derive alter ${name}$`))
    assert.deepEqual(await contentsOf(world.main, [DOOMED]), expected.main)
    if (expected.second) assert.deepEqual(await contentsOf(world.second), expected.second)
    for (const scene of played) await scene.check?.(world, expected.notes[scene.name])
    if (isSince(release, '0.3.0')) await expectErasureGoesOn(world.main)
    return world
  }
  return { folder, expected, played, start, startAll, endAll, openWhole }
}

/** The first release, the first with derived topics, and the last. CI opens the stores of the others only with `--all`. */
export const usualReleases: readonly Release[] = [releaseNamed('79f5c30'), releaseNamed('0.4.0'), lastRelease]

export function describeStore(release: Release): void {
  describe(`the store of ${release.name}`, { skip: noDeltaReaders }, () => {
    test('opens whole after a stop', async t => void (await unpacked(t, release, 'stopped').openWhole()))

    test('opens whole after a kill, and each feature goes on', async t => {
      const { expected, played, openWhole, startAll, endAll } = unpacked(t, release, 'killed')
      const world = await openWhole()
      for (const scene of played.filter(one => 'goOn' in one))
        await t.test(scene.name, () => scene.goOn!(world, expected.notes[scene.name]))
      if (isSince(release, '0.3.0')) {
        await t.test('a new backup shares the target with those of the release', async () => {
          await backUp(world.main)
          await output({}, `backup verify ${backupsOf(world.main)}`)
        })
      }
      if (release !== lastRelease) return

      await t.test('the release reads all of it after a rollback', async () => {
        const contents = [await contentsOf(world.main), await contentsOf(world.second)]
        await endAll('kill')
        const { main, second } = await startAll(release)
        assert.deepEqual([await contentsOf(main), await contentsOf(second)], contents)
        await main.side.send('plain', 'after the rollback')
        await main.expectTable('topics/plain', 'SELECT count(*) FROM {} WHERE key IS NULL', [[1]])
      })
    })

    if (isSince(release, '0.3.0')) {
      test('is restored from its backup', async t => {
        const { folder, expected, start } = unpacked(t, release, 'stopped')
        await output({}, `backup restore ${backupsOf({ folder })} --store ${join(folder, 'restored')} --allow-incomplete-erasures`)
        const restored = await start({ name: 'restored' })
        assert.deepEqual(await contentsOf(restored, [DOOMED]), expected.main)
      })
    }
  })
}
