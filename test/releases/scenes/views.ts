/** Views, with and without a table. */
import assert from 'node:assert/strict'
import { PAYMENTS, payment } from '../scene.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

const definitions = [
  { name: 'large', sql: 'SELECT name, amount FROM views.totals WHERE amount > 2', everyMs: null },
  { name: 'totals', sql: 'SELECT name, sum(amount) AS amount FROM baskets GROUP BY name', everyMs: 5000 },
]

async function expectTotals(site: Site, totals: Readonly<Record<string, number>>): Promise<void> {
  const rows = Object.entries(totals)
  await site.expectTable('views/totals', PAYMENTS, rows)
  assert.deepEqual(
    (await site.sql(PAYMENTS.replace('{}', 'views.large'))).rows,
    rows.filter(([, amount]) => amount > 2),
  )
}

export const views: Scene<null> = {
  name: 'views',
  since: '0.12.0',
  async write({ main }) {
    await main.side.create('baskets')
    await main.side.send('baskets', payment('ann', 1), payment('bob', 2), payment('ann', 4))
    for (const view of definitions.toReversed()) await main.api.call('POST /views', view)
    await expectTotals(main, { ann: 5, bob: 2 })
    return null
  },
  async check({ main }) {
    for (const view of definitions) assert.partialDeepStrictEqual(await main.api.call('GET /views/:view', { view: view.name }), view)
    await expectTotals(main, { ann: 5, bob: 2 })
  },
  async goOn({ main }) {
    await main.side.send('baskets', payment('bob', 8))
    await expectTotals(main, { ann: 5, bob: 10 })
  },
}
