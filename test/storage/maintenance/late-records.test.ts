/** Records with old timestamps stay for the whole retention after their arrival, and no longer, whoever rewrites their files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { World } from './world.ts'

const HOUR = 3_600_000

for (const rewrite of ['nothing', 'DeleteRecords', 'an OPTIMIZE'])
  test(`records of last year stay for retention.ms, with ${rewrite} in between`, () =>
    World.run(
      async world => {
        const { clock } = world.env
        const topic = await world.topic('orders', 1)
        await topic.configure({ retention: { ms: 3 * HOUR, bytes: -1 } })
        const log = world.broker.log(topic.id, 0)
        const record = { timestamp: Math.floor(clock.now()) - 365 * 24 * HOUR, key: Buffer.from('a'), value: Buffer.from('1') }
        log.append(encodeBatch({ baseOffset: 0, records: [record, record] }), { origin: 'client' })
        await world.until(() => log.flushedOffset === 2)
        await clock.sleep(HOUR)
        if (rewrite === 'DeleteRecords') await topic.deleteRecords(0, 1)
        if (rewrite === 'an OPTIMIZE') await topic.optimize()
        await clock.sleep(1.75 * HOUR)
        assert.equal(await topic.query(), rewrite === 'DeleteRecords' ? 'a@1' : 'a@0 a@1')
        await clock.sleep(0.75 * HOUR)
        assert.equal(await topic.query(), '')
      },
      { retentionCheckIntervalMs: 60_000, cleanerBackoffMs: HOUR },
    ))
