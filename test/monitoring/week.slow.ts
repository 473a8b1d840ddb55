/**
 * A week of a healthy cluster raises no alert, and no warning of the doctor or in a log. `FUZZ_SEED` and `FUZZ_RUNS` draw other orders of its events.
 * The brokers run for the busy part of each day. The rest of the day passes on the wall clocks alone, because a whole week of their timers would take hours.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { unless } from '../support/tools.ts'
import { Recording, SCRAPE_MS } from './faults/recording.ts'
import { assertRuleTests, rules } from './faults/rules.ts'
import { Site } from './faults/site.ts'
import { FaultyWorld } from './faults/world.ts'
import { DAY_MS, Routine, drawEvents } from './ordinary/routine.ts'
import { VirtualClients } from './ordinary/virtual-clients.ts'

const skip = noDeltaReaders || unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')
const MINUTE_MS = 60_000
const pace = { writeMs: MINUTE_MS, doctorMs: MINUTE_MS, watchMs: 50, whileMs: 3 * MINUTE_MS }

interface Week {
  readonly recording: Recording
  readonly findings: readonly string[]
  readonly warnings: readonly string[]
}

interface Input {
  readonly series: ReturnType<Recording['series']>
  readonly stepMs: number
  readonly every?: number
}

async function playWeek(world: FaultyWorld, seed: number): Promise<Week> {
  const site = new Site(world, 'main')
  const flags = { '--backup-target': site.backups, '--backup-interval-ms': `${DAY_MS / 2}` }
  const routine = new Routine(site, new VirtualClients(site), pace, flags)
  const findings: string[] = []
  routine.onFinding = finding => findings.push(finding)
  await routine.open()
  const recording = new Recording(site)
  const [order, startMs] = [drawEvents(seed), world.clock.now()]
  for (let day = 1; day <= 7; day++) {
    for (const event of order.splice(0, 2)) {
      await routine.sleep(1.5 * MINUTE_MS)
      await routine.play(event)
    }
    await routine.play('the nightly job runs', () => routine.runJob('nightly'))
    routine.isNight = true
    await routine.sleep(1.5 * MINUTE_MS)
    // A service that is still behind when the clocks jump would look stuck.
    await Promise.all([...routine.services].map(([group, { reader }]) => routine.catchUp(group, reader)))
    // After the first jump, lags have their causes, and groups that have ended are no longer active.
    for (const toMs of [world.clock.now() + 10 * MINUTE_MS, startMs + day * DAY_MS]) {
      await world.passDays((toMs - world.clock.now()) / DAY_MS)
      await routine.sleep(MINUTE_MS)
    }
    routine.isNight = false
  }
  assert.deepEqual(order, [])
  // The only fault of the week shows that the rules are awake.
  await routine.play('a service ends', () => routine.services.get('analytics')!.reader.stop())
  // With the night, this outlasts the 15 minutes for which a rule may wait after the last event.
  await routine.sleep(11 * MINUTE_MS)
  await world.passDays(3 / 24)
  await routine.sleep(MINUTE_MS)
  return { recording, findings, warnings: world.warnings }
}

/** Fails unless exactly the expected alerts fire at some time. The rules are evaluated at each `every`-th value of the series. */
async function assertAlerts(t: TestContext, some: typeof rules, { series, stepMs, every = 1 }: Input, fired: string[]): Promise<void> {
  const check = {
    expr: 'group by (alertname, group, topic) (count_over_time(ALERTS{alertstate="firing"}[8d]))',
    eval_time: `${(series[0]!.values.split(' ').length - 1) * stepMs}ms`,
    exp_samples: fired.map(labels => ({ labels, value: 1 })),
  }
  await assertRuleTests(t, some, `${every * stepMs}ms`, [{ interval: `${stepMs}ms`, input_series: series, promql_expr_test: [check] }])
}

// The weeks are played before the first test begins, because the async hooks of the runner would add a quarter to their cost.
const weeks = new Map<number, Week>()
const first = Number(process.env['FUZZ_SEED'] ?? 1)
for (let seed = first; seed < first + Number(process.env['FUZZ_RUNS'] ?? 1) && !skip; seed++) {
  const python = new DeltaReader(new URL('../together/other_program.py', import.meta.url))
  const world = new FaultyWorld(seed, python)
  try {
    weeks.set(seed, await world.run(() => playWeek(world, seed)))
  } catch (cause) {
    throw new Error([`the week of seed ${seed} has failed`, ...world.warnings].join('\n'), { cause })
  } finally {
    await python.close()
  }
}

test('an ordinary week is quiet', { skip }, async t => {
  const readHours = rules.filter(({ expr }) => /\[\d+[hd]:/.test(expr))
  const others = rules.filter(rule => !readHours.includes(rule))
  const ended = '{alertname="BayouGroupHasNoMember",group="analytics",topic="clicks"}'
  for (const [seed, { recording, findings, warnings }] of weeks) {
    await t.test(`seed ${seed}: the log has no warning`, () => assert.deepEqual(warnings, []))
    await t.test(`seed ${seed}: the doctor has no warning`, () => assert.deepEqual(findings, []))
    await t.test(`seed ${seed}: no alert fires while the brokers run`, () =>
      assertAlerts(t, others, { series: recording.series(), stepMs: SCRAPE_MS }, []),
    )
    await t.test(`seed ${seed}: of the alerts that judge hours and days, only that for the fault fires`, () =>
      assertAlerts(t, readHours, { series: recording.seriesByWallClock(5 * MINUTE_MS), stepMs: 5 * MINUTE_MS, every: 12 }, [ended]),
    )
  }
})
