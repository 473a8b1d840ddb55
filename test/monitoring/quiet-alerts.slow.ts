/** The alerts of groups over days, with their real waits: which histories wake somebody, and which do not. */
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { unless } from '../support/tools.ts'
import { assertRuleTests, rules } from './faults/rules.ts'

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
  const ofGroups = rules.filter(({ alert }) => alert.startsWith('BayouGroup'))
  const fired = Object.entries(histories).flatMap(([group, { fires }]) =>
    fires.map(name => ({ labels: `{alertname="BayouGroup${name}",group="${group}"}`, value: 1 })),
  )
  const expr = 'group by (alertname, group) (count_over_time(ALERTS{alertstate="firing"}[3d]))'
  const interval = `${STEP}m`
  const checks = [{ expr, eval_time: `${END}m`, exp_samples: fired }]
  const tests = [{ interval, input_series: Object.entries(histories).flatMap(seriesOf), promql_expr_test: checks }]
  await assertRuleTests(t, ofGroups, interval, tests)
})

test('a short trial in the first minutes of a cluster is no service, whenever it begins', { skip }, async t => {
  const rule = rules.find(({ alert }) => alert === 'BayouGroupHasNoMember')
  const tests = [0, 1, 2, 3, 4].map(from => ({
    interval: '1m',
    input_series: [
      { series: 'bayou_group_active{job="bayou",group="service"}', values: `_x${from} 1x40` },
      { series: 'bayou_group_active{job="bayou",group="trial"}', values: `_x${from} 1x6 0x33` },
      { series: 'bayou_group_lag_cause{job="bayou",group="trial",topic="t",cause="no-member"}', values: `_x${from + 7} 1x33` },
    ].map(one => ({ ...one, values: one.values.replace('_x0 ', '') })),
    promql_expr_test: [{ expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: '40m', exp_samples: [] }],
  }))
  await assertRuleTests(t, [rule], '1m', tests)
})
