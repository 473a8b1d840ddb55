/** The checker of the reference deployment finds each kind of violation in a made-up history. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { figuresOf, violationsOf } from './checker.ts'
import { History } from './history.ts'
import { judge } from './report.ts'
import { scenes } from './scenes.ts'
import type { Client } from './workloads.ts'

const plain: Client = { library: 'kafkajs', role: 'plain', name: 'p', topics: ['a'] }
const member: Client = { library: 'java', role: 'group', name: 'm', group: 'g', topics: ['a'] }
const transactional: Client = { library: 'java', role: 'transactional', name: 't', topics: ['a', 'b'] }

const ids = (stream: string, ...numbers: number[]): string[] => numbers.map(number => `${stream}/${number}`)
const written = (some: string[], ms = 1000): string[] => some.flatMap(id => [`${ms} ${id[0]} sent ${id}`, `${ms} ${id[0]} acked ${id}`])
const read = (some: string[], ms = 1000): string[] => some.map(id => `${ms} m read ${id}`)

function historyOf(clients: Client[], lines: string[]): History {
  const history = new History()
  history.expect(clients)
  for (const line of lines) history.add(line)
  return history
}

const figures = (history: History, stored: string[], stuck: Client[] = []) =>
  figuresOf({ history, stored, stuck, fromMs: 1000, toMs: 60_000 })

test('a table may repeat plain records and have failed ones anywhere, but may not lose or reorder acknowledged ones', () => {
  const history = historyOf([plain], ['1000 p sent p/a/0', ...written(ids('p/a', 1, 2, 3))])
  const check = (...numbers: number[]): string[] => violationsOf(figures(history, ids('p/a', ...numbers)))
  assert.deepEqual(check(1, 2, 1, 3, 0), [])
  assert.deepEqual(check(1, 2), ['kafkajs plain: 1 lost'])
  assert.deepEqual(check(), ['kafkajs plain: 3 lost'])
  assert.deepEqual(check(3, 1, 2), ['kafkajs plain: 2 reordered'])
})

test('a group may read records again, but may not skip or reorder them', () => {
  const all = ids('p/a', 0, 1, 2)
  const check = (...numbers: number[]): string[] =>
    violationsOf(figures(historyOf([plain, member], [...written(all), ...read(ids('p/a', ...numbers))]), all))
  assert.deepEqual(check(0, 1, 0, 1, 2), [])
  assert.deepEqual(check(0, 2), ['java group: 1 lost'])
  assert.deepEqual(check(0, 2, 1), ['java group: 1 reordered'])
})

test('if a producer cannot keep its order, a group must still follow the table, and nothing may be lost', () => {
  const check = (stored: number[], delivered: number[]): string[] => {
    const history = historyOf([plain, member], [...written(ids('p/a', 0, 1, 2)), ...read(ids('p/a', ...delivered))])
    return violationsOf(figures(history, ids('p/a', ...stored)), ['kafkajs plain'])
  }
  assert.deepEqual(check([0, 2, 1], [0, 2, 1]), [])
  assert.deepEqual(check([0, 2, 1], [2, 0, 1]), ['java group: 1 reordered'])
  assert.deepEqual(check([2, 1], []), ['kafkajs plain: 1 lost'])
})

test('a transaction is in all its tables once, or in none', () => {
  const second = ['t/a/1', 't/b/1']
  const check = (...stored: string[]): string[] => violationsOf(figures(historyOf([transactional], written(second)), stored))
  assert.deepEqual(check('t/a/0', 't/b/0', ...second), [])
  assert.deepEqual(check('t/a/0', ...second), ['java transactional: 1 torn'])
  assert.deepEqual(check(...second, 't/a/1'), ['java transactional: 1 doubled'])
})

test('a pause lasts through errors until the next success, and that of a producer is not counted for its readers', () => {
  const lines = ['500 p error early', '2000 p sent p/a/0', '5000 p error late', ...written(['p/a/1'], 9000), ...read(['p/a/1'], 9500)]
  const { 'kafkajs plain': producer, 'java group': group } = figures(historyOf([plain, member], lines), ['p/a/1'])
  assert.deepEqual([producer!.errors, producer!.pauseSeconds, group!.pauseSeconds], [1, 7, 0.5])
})

test('the time for which an application keeps its transaction open is no pause', () => {
  const lines = ['1000 t sent t/a/0', '1100 t held t/a/0', '3000 t resumed t/a/0', '3400 t acked t/a/0']
  assert.equal(figures(historyOf([transactional], lines), [])['java transactional']!.pauseSeconds, 0.4)
})

test('a client is stuck until a new record has passed it, and pauses until the end', () => {
  const history = historyOf([plain, member], [...written(['p/a/0']), ...read(['p/a/0']), '3000 p sent p/a/1'])
  const stuck = figures(history, ['p/a/0'], history.behind(2000))
  assert.deepEqual(violationsOf(stuck), ['kafkajs plain: 1 stuck'])
  assert.equal(stuck['kafkajs plain']!.pauseSeconds, 57)
  history.add('4000 p acked p/a/1')
  assert.deepEqual(history.behind(2000), [member])
  history.add('4000 m read p/a/1')
  assert.deepEqual(history.behind(2000), [])
})

test('a target is judged by the other scene of the same run, and is missed without it', () => {
  const scene = scenes.find(({ name }) => name === 'kill-packed')!
  const resultOf = (ms: number) => {
    const history = historyOf([plain], ['1000 p sent p/a/0', `${1000 + ms} p acked p/a/0`])
    return { isAsPlanned: true, figures: figures(history, ['p/a/0']), measures: {}, errors: [], alerts: [], violations: [] }
  }
  const isMet = (pauses: Record<string, number>): boolean =>
    judge(scene, scene.targets[0]!, { name: '', results: new Map(Object.entries(pauses).map(([name, ms]) => [name, resultOf(ms)])) }).isMet
  assert.ok(isMet({ 'kill-packed': 3000, 'kill-spread': 2000 }))
  assert.ok(!isMet({ 'kill-packed': 3100, 'kill-spread': 2000 }))
  assert.ok(!isMet({ 'kill-packed': 1 }))
})
