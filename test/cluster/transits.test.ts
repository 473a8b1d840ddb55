/** How long requests wait for a bundle that moves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Leaders } from '../../src/cluster/leaders.ts'
import type { LeadersConfig } from '../../src/cluster/leaders.ts'
import { SimulatedEnv } from '../support/env.ts'

for (const [what, status, servesAny, busyMs, waitMs] of [
  ['arrives at an idle broker', 'arriving', true, 0, 2000],
  ['arrives at a standby', 'arriving', false, 0, 24_000],
  ['arrives at a broker that lacks CPU for 6 s', 'arriving', true, 6000, 8000],
  ['arrives at a broker that always lacks CPU', 'arriving', true, Infinity, 24_000],
  ['leaves a broker that lacks CPU', 'leaving', true, Infinity, 2000],
] as const)
  test(`requests wait ${waitMs} ms for a stuck bundle that ${what}`, async () => {
    const env = new SimulatedEnv(1)
    const beganMs = env.clock.monotonic()
    const passedMs = (): number => env.clock.monotonic() - beganMs
    const watchers: ((bundle: string, status: string) => void)[] = []
    const bundles = { servesAny, statusOf: () => status, watch: watchers.push.bind(watchers) }
    const idleMs = (): number => Math.max(0, passedMs() - busyMs)
    const leaders = new Leaders({ journal: {}, bundles, clock: env.clock, idleMs } as unknown as LeadersConfig)
    for (const watcher of watchers) watcher('orders', status)
    await env.run(leaders.whenSteady(['orders'], 'broker'))
    assert.equal(passedMs(), servesAny ? 2000 : waitMs)
    await env.run(leaders.whenSteady(['orders']))
    assert.equal(passedMs(), waitMs)
  })
