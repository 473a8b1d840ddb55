/** The alerts of groups over days, with their real waits: which histories wake somebody, and which do not. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { folderWith } from '../support/certificates.ts'
import { unless } from '../support/tools.ts'

const skip = unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')
const [HOUR, DAY, STEP] = [60, 1440, 5]
const END = 2 * DAY

interface History {
  /** The minute of its first series. */
  readonly from?: number
  readonly isActive: (minute: number) => boolean
  /** While it is active. */
  readonly cause?: string
  /** From this minute on, its next record is about to expire. */
  readonly expiresFrom?: number
  readonly fires: readonly string[]
}

const nightly = (minute: number): boolean => minute % DAY >= 20 * HOUR && minute % DAY < 22 * HOUR
/** The lag of each grows all the time, except while a group works without a cause. */
const histories: Record<string, History> = {
  service: { isActive: () => true, fires: [] },
  nightly: { from: 20 * HOUR, isActive: nightly, fires: [] },
  tried: { from: DAY, isActive: minute => minute < DAY + 30, expiresFrom: DAY, fires: [] },
  moved: { isActive: () => true, cause: 'not-subscribed', fires: [] },
  cache: { isActive: () => true, cause: 'no-commit', fires: [] },
  died: { isActive: minute => minute < END - 15, fires: ['HasNoMember'] },
  forgotten: { isActive: minute => minute < DAY, expiresFrom: END - HOUR, fires: ['HasNoMember', 'NearRetention'] },
  late: { from: 20 * HOUR, isActive: nightly, expiresFrom: END - HOUR, fires: ['NearRetention'] },
  unassigned: { from: END - HOUR, isActive: () => true, cause: 'not-assigned', fires: ['FallsBehind', 'HasNoMember'] },
}

function seriesOf([group, { from = 0, isActive, cause, expiresFrom = Infinity }]: [string, History]) {
  const series = (name: string, labels: string, valueAt: (minute: number) => number | false) => ({
    series: `bayou_group_${name}{job="bayou",group="${group}"${labels}}`,
    values: Array.from({ length: END / STEP + 1 }, (_, i) => i * STEP >= from && valueAt(i * STEP))
      .map(value => (value === false ? 'stale' : value))
      .join(' '),
  })
  return [
    series('active', '', minute => Number(isActive(minute))),
    series('lag_records', ',topic="t"', minute => (isActive(minute) && cause === undefined ? 0 : 1000 * minute)),
    series('lag_retention_ratio', ',topic="t"', minute => (minute >= expiresFrom ? 0.9 : 0.1)),
    series('lag_cause', ',topic="t",cause="no-member"', minute => !isActive(minute) && 1),
    series('lag_cause', `,topic="t",cause="${cause}"`, () => cause !== undefined && 1),
  ]
}

test('only groups that are in use raise alerts', { skip }, async t => {
  const { groups } = parse(readFileSync(join(import.meta.dirname, '../../helm/bayou/files/alerts.yaml'), 'utf8'))
  const rules = groups[0].rules.filter(({ alert }) => alert.startsWith('BayouGroup'))
  const fired = Object.entries(histories).flatMap(([group, { fires }]) =>
    fires.map(name => ({ labels: `{alertname="BayouGroup${name}",group="${group}"}`, value: 1 })),
  )
  const expr = 'group by (alertname, group) (count_over_time(ALERTS{alertstate="firing"}[3d]))'
  const interval = `${STEP}m`
  const checks = [{ expr, eval_time: `${END}m`, exp_samples: fired }]
  const tests = [{ interval, input_series: Object.entries(histories).flatMap(seriesOf), promql_expr_test: checks }]
  const folder = await folderWith(t, {
    'rules.json': JSON.stringify({ groups: [{ name: 'groups', rules }] }),
    'tests.json': JSON.stringify({ rule_files: ['rules.json'], evaluation_interval: interval, tests }),
  })
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', join(folder, 'tests.json')], { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
})
