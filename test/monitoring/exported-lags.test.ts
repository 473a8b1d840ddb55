/** Which lags get series when there are too many. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Registry } from 'prom-client'
import { checkLags } from '../../src/doctor/lag.ts'
import { LAG_SERIES_MAX, exportedLags } from '../../src/lag/exported-lags.ts'
import type { GroupLags, Lag } from '../../src/lag/group-lags.ts'
import { watchGroupLag } from '../../src/metrics/group-lag.ts'

const lag = (group: string, records: number, more = {}) => ({ group, records, isActive: true, activeMs: 9000, cause: null, ...more })
const idle = (activeMs: number) => ({ isActive: false, activeMs, cause: { kind: 'no-member', isFault: false } })
const many = (one: object) => Array.from({ length: LAG_SERIES_MAX }, () => one)
const abandoned = many(lag('abandoned', 1e6, idle(1000)))
const [stuck, died] = [lag('stuck', 1, { cause: { kind: 'stuck-partition', isFault: true } }), lag('died', 1, idle(2000))]
const shownOf = (lags: object[]) => new Set(exportedLags(lags).shown.map(({ group }) => group))

test('neither abandoned nor healthy groups take the series of those that can raise an alert', () => {
  const watched = [stuck, died, lag('slow', 20_000)]
  for (const others of [abandoned, many(lag('healthy', 5)), [...abandoned, ...many(lag('healthy', 5))]])
    assert.ok(shownOf([...others, ...watched]).isSupersetOf(new Set(['stuck', 'died', 'slow'])))
  assert.ok(shownOf([...abandoned, lag('caught up', 0)]).has('caught up'))
})

test('the doctor says when series are left out', () => {
  const messagesOf = (lags: object[]) => checkLags(lags).flatMap(({ id, message }) => (id === 'group.series' ? message : []))
  assert.deepEqual(messagesOf(abandoned), [])
  assert.match(messagesOf([...abandoned, stuck]).join(), /for 1001 group\/topic pairs, .* of which 0 are active/)
})

test('abandoned groups add nothing to the lag of (other), whose growth raises an alert', async () => {
  const lagOf = (group: string, activeMs: number, isAbandoned: boolean): Lag => ({
    group,
    topic: 't',
    records: 50,
    members: 0,
    activeMs,
    isActive: false,
    isAbandoned,
    seconds: null,
    unmeasured: 0,
    retentionRatio: null,
    deletedUnread: 0,
    hasLostRecords: false,
    cause: null,
    uncommitted: [],
  })
  const lags = [...Array.from({ length: LAG_SERIES_MAX + 1 }, (_, n) => lagOf(`idle-${n}`, 2, false)), lagOf('abandoned', 1, true)]
  const registry = new Registry()
  watchGroupLag(registry, { current: () => Promise.resolve(lags) } as unknown as GroupLags)
  assert.equal(/group="\(other\)".* (\d+)/.exec(await registry.getSingleMetricAsString('bayou_group_lag_records'))?.[1], '50')
})
