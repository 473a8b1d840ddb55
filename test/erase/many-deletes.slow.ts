/** The rule for tombstones, with more deletes than one pass over the table takes. */
import assert from 'node:assert/strict'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { LISTED_MAX, earlierRecords, settleKeys } from '../../storage/erasure/deletes.ts'
import { flushAll } from '../../storage/erasure/selection.ts'
import { difference, positionsBetween, positionsOf } from '../../storage/parquet/positions.ts'
import { Site } from './site.ts'
import { parquet, signal, simulated, tableAt } from './support.ts'

simulated('the deletes on both sides of the end of a list are checked', async env => {
  const site = await new Site(env).start({}, false)
  await site.broker.createTopic('people')
  const { id, location } = site.topic('people')
  const flush = async (keys: number[], value: Buffer | null) => {
    for (let at = 0; at < keys.length; at += 500) {
      const records = keys.slice(at, at + 500).map(key => ({ timestamp: env.clock.now(), key: Buffer.from(String(key)), value }))
      site.broker.log(id, 0).append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
    }
    await env.clock.sleep(1000)
    await flushAll(site.broker.engine.shardNetwork.of({ id: null, topicId: id }), 1, env.clock, signal)
  }
  const deleted = Array.from({ length: LISTED_MAX + 10 }, (_, key) => key)
  const written = [0, LISTED_MAX - 1, LISTED_MAX, LISTED_MAX + 9]
  await flush(written, Buffer.from('text'))
  await flush(deleted.slice(0, 5), null)
  await flush(deleted.slice(5), null)
  assert.equal(site.broker.log(id, 0).highWatermark, written.length + deleted.length)

  const [state, deps] = [await tableAt(env, site.store, location), { store: site.store, parquet, signal }]
  const selected = positionsBetween([written.length], [written.length + deleted.length])
  const needed = positionsOf(written.map(key => written.length + key).map(first => ({ partition: 0, first, last: first })))
  assert.deepEqual(await settleKeys(state, selected, { earlier: undefined, hasCurrentTable: false }, deps), {
    positions: difference(selected, needed),
    spared: written.length,
    revived: new Map(),
  })
  assert.deepEqual(await earlierRecords(state, selected, 'none', deps), positionsBetween([0], [written.length]))
})
