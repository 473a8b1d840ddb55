/** An erasure makes no earlier record of a key its newest, unless the request says so. */
import assert from 'node:assert/strict'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { settleKeys } from '../../storage/erasure/deletes.ts'
import { flushAll } from '../../storage/erasure/selection.ts'
import { countOf, positionsOf } from '../../storage/parquet/positions.ts'
import type { Run } from '../../storage/parquet/positions.ts'
import { Site } from './site.ts'
import { parquet, signal, simulated, tableAt } from './support.ts'

const change = (op: string) =>
  JSON.stringify({ op, before: { id: 1 }, after: op === 'd' ? null : { id: 1 }, source: { connector: 'mysql' } })
const values = { write: 'text', tombstone: null, insert: change('c'), delete: change('d') }

/** The records of one key, the deletes that stay without a choice, and the earlier records that the choice is about. `!` marks the selected, and `'` the second partition. */
const histories = [
  ['write tombstone!', 1, 1],
  ['write! tombstone!', 0, 0],
  ['tombstone! write', 0, 0],
  ['write write!', 0, 1],
  ['write write! write', 0, 0],
  ["write' write!", 0, 1],
  ["write write! write'", 0, 0],
  ['write tombstone! write', 0, 0],
  ["write' tombstone!", 1, 1],
  ["tombstone! write'", 0, 0],
  ['insert delete!', 1, 1],
  ['insert delete! tombstone', 0, 0],
  ['insert delete! tombstone!', 1, 1],
] as const

simulated(
  'the newest record of a key goes with its older rows in any partition, makes them current, or stays if it is a delete',
  async env => {
    const site = await new Site(env).start({}, false)
    await site.broker.createTopic('people', 2)
    const { id, location } = site.topic('people')
    const selections = histories.map(([history]) =>
      history.split(' ').flatMap((word, timestamp): Run[] => {
        const partition = Number(word.includes("'"))
        const [log, value] = [site.broker.log(id, partition), values[word.replace(/\W/, '')]]
        const first = log.logEndOffset
        const records = [{ timestamp, key: Buffer.from(history), value: value && Buffer.from(value) }]
        log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
        return word.includes('!') ? [{ partition, first, last: first }] : []
      }),
    )
    await env.clock.sleep(1000)
    await flushAll(site.broker.engine.shardNetwork.of({ id: null, topicId: id }), 2, env.clock, signal)
    const [state, deps] = [await tableAt(env, site.store, location), { store: site.store, parquet, signal }]
    for (const [at, [history, staying, before]] of histories.entries()) {
      const selected = positionsOf(selections[at]!)
      const count = countOf(selected)
      const settled = async (earlier?: 'erase' | 'keep') => {
        const { positions, spared, revived } = await settleKeys(state, selected, { earlier, hasCurrentTable: true }, deps)
        return [countOf(positions), spared, countOf(revived)]
      }
      assert.deepEqual(await settled(), [count - staying, staying, staying > 0 ? 0 : before], history)
      assert.deepEqual(await settled('erase'), [count + before, 0, 0], history)
      assert.deepEqual(await settled('keep'), [count, 0, before], history)
    }
  },
)
