/** The comparison of options covers what it claims to, and notices the faults that it looks for. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../support/env.ts'
import type { Received } from './applications.ts'
import { checksumOf } from './cases.ts'
import type { Call, Case } from './cases.ts'
import { pairwise } from './pairwise.ts'
import type { Exchange } from './tap.ts'
import { measure, slowness, wrongRecords } from './verdict.ts'
import type { Run } from './verdict.ts'

const caseOf = (scene: Case['scene']): Case => ({
  name: '',
  library: 'java',
  scene,
  brokers: 1,
  layout: [1, 1],
  shape: 'small',
  producer: {},
  consumer: {},
})

/** A consumer whose requests take these times, one after the other. */
function runOf(times: readonly number[], request: Partial<Exchange>, received: readonly Received[] = []): Run {
  let nowMs = 0
  const exchanges = times.map(ms => ({ apiKey: 1, port: 1, sentMs: nowMs, answeredMs: (nowMs += ms), ...request }))
  return { producer: measure('memory', [], [], 0, 0), consumer: measure('memory', exchanges, [], 0, nowMs), received }
}

test('each pair of values is in a row', () => {
  const sizes = [3, 2, 5, 4, 2, 3]
  const rows = pairwise(sizes, seededRandom(1))
  for (const [b, size] of sizes.entries())
    for (let a = 0; a < b; a++) assert.equal(new Set(rows.map(row => `${row[a]} ${row[b]}`)).size, sizes[a]! * size)
  assert.ok(rows.length < 30)
})

test('waits on a backlog, and none at the end, are faults', () => {
  const short = { fetch: { maxWaitMs: 500, minBytes: 1000, bytes: 900 } }
  const [quick, waiting] = [runOf([5, 5, 5, 500], short), runOf([500, 500, 500, 500], short)]
  assert.deepEqual(slowness(caseOf('memory'), quick, waiting), ['consumer: waits on a backlog'])
  assert.deepEqual(slowness(caseOf('end'), waiting, quick), ['consumer: does not wait at the end'])
  assert.deepEqual(slowness(caseOf('memory'), quick, quick), [])
})

test('a front may answer kafkajs once for each leader in each maximum wait', () => {
  const clustered: Case = { ...caseOf('end'), library: 'kafkajs', brokers: 3 }
  const short = { fetch: { maxWaitMs: 100, minBytes: 1000, bytes: 900 } }
  const faultsOf = (...times: number[]): string[] => slowness(clustered, runOf([100, 100], short), runOf(times, short))
  assert.deepEqual(faultsOf(30, 30, 40, 30, 30, 40), [])
  assert.deepEqual(faultsOf(25, 25, 25, 25, 25, 25, 25, 25), ['consumer: does not wait at the end'])
})

test('only a write of a usual length excuses time', () => {
  const kafka = runOf([5, 5, 5, 5], { apiKey: 8 })
  assert.deepEqual(slowness(caseOf('memory'), kafka, runOf([400, 400, 400, 400], { apiKey: 8 })), [])
  assert.deepEqual(slowness(caseOf('memory'), kafka, runOf([400, 400, 400, 400], { apiKey: 2 })), ['consumer: time'])
  assert.deepEqual(slowness(caseOf('memory'), kafka, runOf([5, 5, 5, 5000], { apiKey: 8 })), ['consumer: time'])
})

test('a record that is lost, repeated, changed or at another offset is a fault', () => {
  const calls: Call[] = [{ rows: [[0, 0, 'k', 'v', null, 1]], isAborted: false, pauseMs: 0 }]
  const sum = checksumOf('k', 'v', null, 1)
  const right: Received = [0, 0, 0, sum, false]
  const isWrong = (...received: Received[]): boolean =>
    wrongRecords(caseOf('table'), calls, runOf([], {}, [right]), runOf([], {}, received)).length > 0
  assert.deepEqual(
    [isWrong(right), isWrong(), isWrong(right, right), isWrong([0, 0, 0, sum + 1, false]), isWrong([0, 0, 1, sum, false])],
    [false, true, true, true, true],
  )
})

test('a timeout excuses only repeated records, and only of a producer without idempotence', () => {
  const calls: Call[] = [{ rows: [1, 2].map(ms => [0, 0, 'k', 'v', null, ms]), isAborted: false, pauseMs: 0 }]
  const runWith = (timeouts: number, ...times: number[]): Run => {
    const received = times.map((ms, offset): Received => [0, 0, offset, checksumOf('k', 'v', null, ms), false])
    const run = runOf([], {}, received)
    return { ...run, producer: { ...run.producer, timeouts } }
  }
  const isWrong = (library: Case['library'], bayou: Run, kafkaTimeouts = 0): boolean =>
    wrongRecords({ ...caseOf('table'), library }, calls, runWith(kafkaTimeouts, 1, 2), bayou).length > 0
  assert.ok(!isWrong('kafkajs', runWith(1, 1, 1, 2)))
  assert.ok(isWrong('kafkajs', runWith(1, 1, 1)), 'lost')
  assert.ok(isWrong('kafkajs', runWith(1, 1, 3, 2)), 'unknown')
  assert.ok(isWrong('kafkajs', runWith(0, 1, 1, 2), 1), 'a timeout of the other side')
  assert.ok(isWrong('java', runWith(1, 1, 1, 2)), 'idempotent')
})
