/** Which stages a run of CI gets. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { partsOfFiles } from '../../.ci/parts.ts'
import { PLAN_SECONDS, costOf, everything, planFor, withAllParts } from '../../.ci/plan.ts'
import type { PlanStep } from '../../.ci/plan.ts'
import { quickSuites } from '../../.ci/quick.ts'
import { rounds } from '../../.ci/rounds.ts'
import { inParts, root, suites } from '../../.ci/stages.ts'

const all = everything(suites)
const short = all.filter(({ reason }) => reason === 'always')
const namesOf = (steps: readonly PlanStep[]): string[] => steps.map(({ stage }) => stage.name)
const planOf = (turn: number, changes: Record<string, number> = {}): PlanStep[] => planFor(suites, turn, new Map(Object.entries(changes)))
const covered = suites.flatMap(({ covers = [] }) => covers)
const everywhere = Object.fromEntries(covered.map((folder, index) => [`${folder}/x.ts`, 100 * (index + 1)]))

test('each name means one stage or one suite, and each suite has a short case', () => {
  const names = [...namesOf(all), ...suites.map(({ name }) => name)]
  assert.equal(new Set(names).size, names.length)
  for (const { name, always } of suites) assert.ok(always.length > 0, name)
})

test('each long stage is in one round', () => {
  const costs = rounds.map((_, turn) => costOf(planOf(turn)))
  const roomiest = rounds[costs.indexOf(Math.min(...costs))]!
  const long = namesOf(all.filter(step => !short.includes(step)))
  const missing = long.filter(name => !rounds.flat().includes(name))
  assert.deepEqual(missing, [], `add ${missing.join(', ')} to .ci/rounds.ts, where the row of ${roomiest[0]} has the most room`)
  assert.deepEqual(rounds.flat().sort(), long.sort())
})

test('each plan has all short cases and its round, and keeps the budget however much has changed', () => {
  for (const [turn, round] of rounds.entries()) {
    const plan = planOf(rounds.length + turn, everywhere)
    assert.deepEqual(namesOf(plan.filter(({ reason }) => reason === 'always')), namesOf(short))
    assert.deepEqual(namesOf(plan.filter(({ reason }) => reason === 'turn')).sort(), round.toSorted())
    assert.ok(costOf(plan) <= PLAN_SECONDS, `the plan with ${round.join(', ')} takes ${costOf(plan)} s`)
  }
})

test('changes select long stages of their suites, and the largest change comes first', () => {
  const selected = (changes: Record<string, number>): PlanStep[] =>
    rounds.flatMap((_, turn) => planOf(turn, changes)).filter(({ reason }) => reason === 'changed')
  const links = namesOf(all.filter(({ suite, reason }) => suite.name === 'links' && reason !== 'always'))
  assert.deepEqual(selected({ 'README.md': 500, 'src/linker.ts': 500 }), [])
  assert.deepEqual(new Set(namesOf(selected({ 'src/link/x.ts': 1 }))), new Set(links))
  const countFor = (lines: number): number =>
    namesOf(selected({ 'src/front/x.ts': 100, 'src/link/x.ts': lines })).filter(name => links.includes(name)).length
  assert.ok(countFor(101) > countFor(99))
})

test('a suite with long stages names the folders that it covers, and they exist', () => {
  for (const { name, more, covers } of suites) assert.equal(covers === undefined, more === undefined, name)
  for (const folder of covered) assert.ok(existsSync(join(root, folder)), `.ci/stages.ts names ${folder}`)
})

test('each part has files of each folder, and a new file moves none of another folder', () => {
  const files = ['b', 'c'].flatMap(folder => [1, 2, 3, 4].map(n => `${folder}/${n}`))
  const parts = partsOfFiles(3, files)
  assert.deepEqual(parts.flat().sort(), files)
  for (const part of parts) assert.match(part.join(), /b.*c/)
  assert.deepEqual(
    partsOfFiles(3, ['a/1', ...files]).map(part => part.filter(file => file !== 'a/1')),
    parts,
  )
  assert.throws(() => partsOfFiles(2, ['a/1']), /too few files/)
})

test('--all runs each part of a stage', () => {
  const steps = withAllParts({ ...short[0]!, stage: inParts('x', 1, ['printf a', 'printf b', 'printf c']) }, 4)
  const outputs = steps.map(({ stage }) => `${stage.name} ${execFileSync('bash', ['-c', stage.command], { encoding: 'utf8' })}`)
  assert.deepEqual(outputs, ['x@4 b', 'x@5 c', 'x@6 a'])
})

test('--quick has the slow tests of the folders that have changed', () => {
  const stepsFor = (...changed: string[]): PlanStep[] => everything(quickSuites(changed))
  const foldersFor = (...changed: string[]): string[] => {
    const files = stepsFor(...changed).flatMap(({ stage }) => stage.command.match(/\S+(?=\/[\w-]+\.slow\.ts)/g) ?? [])
    return [...new Set(files)].sort()
  }
  assert.deepEqual(namesOf(stepsFor('', 'README.md', 'docs/SQL.md', 'test/support/broker.ts')), ['npm-test', 'types', 'lint'])
  assert.deepEqual(foldersFor('src/groups/classic/group.ts'), ['test/groups', 'test/groups/consumer'])
  assert.deepEqual(foldersFor('storage/erasure/driver.ts', 'storage/lane/lane.ts'), ['test/erase', 'test/storage/lane'])
  assert.deepEqual(foldersFor('test/storage/flush/support.ts', 'src/sql/sql.ts'), ['test/sql', 'test/storage/flush'])
  assert.deepEqual(foldersFor('console/main.tsx'), ['test/console'])
  assert.ok(namesOf(stepsFor('helm/bayou/values.yaml')).includes('chart'))
})
