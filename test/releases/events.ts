/** A topic `events` with Avro schemas, on a store that release 0.9.0 and the current code serve in turn. */
import type { TestContext } from 'node:test'
import { apiAt } from '../admin/support.ts'
import { caughtUp, consumed } from '../derive/support.ts'
import { RestClient } from '../schemas/support.ts'
import { record } from '../storage/values/layouts/support.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { programOf, releases } from './releases.ts'

export const release = releases.find(({ commit }) => commit === '139af8cf')!
const args = ['--lane-retention-bytes=0', '--offsets-topic-num-partitions=2', '--sql-timeout-ms=150000']

export async function eventsOn(t: TestContext, first: 'release' | 'current', compatibility = 'BACKWARD') {
  const store = await freshStore()
  const start = (code: typeof first) => startTestBroker({ store, args, ...(code === 'release' && { program: programOf(release) }) })
  let broker = await start(first)
  t.after(async () => {
    await broker.kill()
    await removeStore(store)
  })
  const api = () => apiAt(broker.http)
  await api().call('POST /topics', { name: 'events', partitions: 1, configs: { 'bayou.value.format': 'auto' } })
  await new RestClient(broker.http).ok('PUT /config/events-value', { compatibility })
  return {
    store,
    api,
    broker: () => broker,
    restartWith: async (code: typeof first) => {
      await broker.stop()
      broker = await start(code)
    },
    register: async (fields: object) =>
      (await new RestClient(broker.http).register('events-value', JSON.stringify(record('Event', fields)))).id,
    derive: async (name: string, sql: string) => (await api().call('POST /derived-topics', { name, sql })).warnings.join(),
    valuesOf: async (name: string) => (await caughtUp(api(), name)) && consumed(broker, name),
  }
}
