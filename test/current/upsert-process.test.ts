/** What the process of upserts costs its broker. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../src/config/settings.ts'
import { UpsertProcess } from '../../src/current/upsert-process.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { eventually } from '../support/broker.ts'

test('its memory is watched during each job, and not between jobs', { skip: process.platform !== 'linux' }, async t => {
  const { clock } = realEnv
  const upserts = new UpsertProcess(defaultConfig(), clock, assert.ifError)
  t.after(() => upserts.close())
  const timers = t.mock.method(clock, 'schedule').mock
  for (let jobs = 0; jobs < 2; jobs++) {
    await upserts.run(() => eventually('three looks at the memory', () => timers.callCount() >= 3), t.signal)
    timers.resetCalls()
    await new Promise(resolve => setTimeout(resolve, 200))
    assert.equal(timers.callCount(), 0)
  }
})
