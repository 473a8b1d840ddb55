/** Provokes the fault of each alert in whole brokers, and lets promtool evaluate the chart's rules on all that was scraped meanwhile. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { folderWith } from '../support/certificates.ts'
import { unless } from '../support/tools.ts'
import { Recording, SCRAPE_MS } from './faults/recording.ts'
import { RULE_FILE, rules } from './faults/rules.ts'
import { HEALTHY_MINUTES, scenes } from './faults/scenes.ts'
import type { Scene } from './faults/scenes.ts'
import { Site } from './faults/site.ts'
import { FaultyWorld } from './faults/world.ts'

/** An alert must fire without a gap for this long. */
const STEADY_MINUTES = 2
const skip = unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')

const alertsOf = ({ faults }: Scene): [string, number][] => faults.flatMap(({ fires }) => Object.entries(fires))
const selectorOf = (alert: string): string => alert.replace(/^(\w+) ?(.*)/, 'ALERTS{alertstate="firing",alertname="$1",$2}')

test('every rule has a fault', () => {
  const provoked = new Set(scenes.flatMap(alertsOf).map(([alert]) => alert.split(' ')[0]))
  // The event loop runs in real time, so prometheus.slow.ts stalls a process.
  assert.deepEqual(provoked.add('BayouLoopBlocked'), new Set(rules.map(({ alert }) => alert)))
})

function play(t: TestContext, { start = site => site.start(1), faults }: Scene, minutes: number): Promise<Recording> {
  const world = new FaultyWorld()
  return world.run(async () => {
    const site = new Site(world, 'main')
    await start(site, t)
    const provocations = []
    for (const fault of faults) provocations.push(await fault.prepare(site))
    await world.clock.sleep(SCRAPE_MS)
    const recording = new Recording(site)
    await world.clock.sleep(HEALTHY_MINUTES * 60_000 + 5000)
    await Promise.all([world.clock.sleep(minutes * 60_000 + SCRAPE_MS), ...provocations.map(provoke => provoke())])
    // A fault may damage the write-ahead log.
    for (const line of world.bugs) assert.match(line, /write-ahead log is missing or damaged/)
    return recording
  })
}

/** Expects that the query has no result, so many minutes after the faults began. */
function nothing(minutes: number, expr: string): object {
  return { expr, eval_time: `${HEALTHY_MINUTES + minutes}m`, exp_samples: [] }
}

for (const scene of scenes) {
  test(`alerts fire when ${scene.faults.map(({ what }) => what).join('; ')}`, { skip }, async t => {
    const alerts = alertsOf(scene)
    const end = Math.max(...alerts.map(([, minutes]) => minutes)) + STEADY_MINUTES
    const series = (await play(t, scene, end)).series()
    const evaluations = (STEADY_MINUTES * 60_000) / SCRAPE_MS
    const silentBefore = nothing(0, 'count_over_time(ALERTS[1d])')
    const firing = alerts.map(([alert, minutes]) =>
      nothing(minutes + STEADY_MINUTES, `absent(count_over_time(${selectorOf(alert)}[${STEADY_MINUTES}m1s]) > ${evaluations})`),
    )
    const selectors = ['ALERTS{alertstate="firing"}', ...alerts.map(([alert]) => selectorOf(alert))]
    const noOthers = nothing(end, selectors.map(selector => `count_over_time(${selector}[1d])`).join(' unless '))
    const interval = `${SCRAPE_MS}ms`
    const tests = [{ interval, input_series: series, promql_expr_test: [silentBefore, ...firing, noOthers] }]
    const folder = await folderWith(t, { 'tests.json': JSON.stringify({ rule_files: [RULE_FILE], evaluation_interval: interval, tests }) })
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', join(folder, 'tests.json')], { encoding: 'utf8' })
    const changing = series.filter(({ values }) => new Set(values.match(/[\d.]+/g)).size > 1).map(one => `${one.series} ${one.values}`)
    assert.equal(status, 0, [stdout, stderr, ...changing].join('\n'))
  })
}
