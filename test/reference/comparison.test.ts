import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { accepted, differencesOf, isRegression } from './comparison.ts'
import { scenes } from './scenes.ts'
import { kindOf, usual } from './workloads.ts'
import { SavedRuns } from './saved-runs.ts'

const run = (pauseSeconds, errors = 0) => ({ isAsPlanned: true, figures: { 'java group': { pauseSeconds, errors } } })
const regressions = (current, last, known = []) =>
  differencesOf('kill', current, last, known)
    .filter(isRegression)
    .map(({ text }) => text)

test('a longer pause and a further error are regressions', () => {
  assert.deepEqual(regressions([run(97)], [run(67)]), ['pause of java group: 97 against 67'])
  assert.deepEqual(regressions([run(1.44, 1)], [run(0.3)]), ['errors of java group: 1 against 0', 'pause of java group: 1.4 against 0.3'])
})

test('a better, an equal and a slightly longer run are none', () => {
  for (const now of [run(3), run(20, 2), run(22.9, 2)]) assert.deepEqual(regressions([now], [run(20, 2)]), [])
  assert.deepEqual(regressions([run(1.2)], [run(0.3)]), [])
})

test('a difference within the spread of the runs is none', () => {
  assert.deepEqual(regressions([run(18, 1), run(11)], [run(10), run(10)]), [])
  assert.deepEqual(regressions([run(18, 1), run(18, 1)], [run(10), run(17, 1)]), [])
  assert.deepEqual(regressions([run(18), run(16)], [run(10), run(12)]), ['pause of java group: 18, 16 against 10, 12'])
})

test('an accepted difference has its reason, and excuses nothing else', () => {
  const entry = { scenes: ['kill'], kind: 'java group', figures: ['errors'], reason: 'why' }
  assert.deepEqual(differencesOf('kill', [run(1, 1)], [run(1)], [entry]), [{ text: 'errors of java group: 1 against 0', reason: 'why' }])
  for (const other of [{ scenes: ['outage'] }, { kind: 'java plain' }, { figures: ['pauseSeconds'] }]) {
    assert.equal(regressions([run(1, 1)], [run(1)], [{ ...entry, ...other }]).length, 1)
  }
})

test('a run that did not go as planned is no evidence', () => {
  const astray = pauseSeconds => ({ ...run(pauseSeconds), isAsPlanned: false })
  assert.match(regressions([run(1)], [astray(1)]).join(), /not compared.*last release/)
  assert.match(regressions([astray(1)], [run(1)]).join(), /not compared.*current code/)
  assert.equal(regressions([run(30), astray(1)], [run(10), astray(40)]).length, 1)
})

test('accepted differences name scenes and kinds that exist', () => {
  for (const entry of accepted) {
    for (const name of entry.scenes) {
      const scene = scenes.find(one => one.name === name)
      assert.ok(scene, name)
      assert.ok([...(scene.usual ?? usual), ...(scene.clients ?? [])].map(kindOf).includes(entry.kind), `${name}: ${entry.kind}`)
    }
  }
})

test('a saved run of the last release counts only if it went as planned, and the machine has not become faster', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-saved-runs-'))
  t.after(() => rmSync(folder, { recursive: true }))
  let speed = 100
  const saved = new SavedRuns(folder, () => speed)
  await saved.play('kill', async () => ({ isAsPlanned: false }))
  assert.equal(saved.find('kill'), null)
  const result = await saved.play('kill', async () => ({ isAsPlanned: true, figures: { send: { errors: 1 } } }))
  assert.deepEqual([saved.find('kill'), saved.find('outage')], [result, null])
  speed = 50
  assert.deepEqual(saved.find('kill'), result)
  speed = 120
  assert.equal(saved.find('kill'), null)
})
