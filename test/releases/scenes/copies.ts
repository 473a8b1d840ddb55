/** Links, backups and erasures. */
import assert from 'node:assert/strict'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { openStore } from '../../../storage/objects/open-store.ts'
import { objectsWith } from '../../erase/search.ts'
import { patiently } from '../../support/broker.ts'
import { isSince } from '../releases.ts'
import { PAYMENTS, auto, payment } from '../scene.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

export const links: Scene<null> = {
  name: 'links',
  since: '0.3.0',
  async write({ main, second }) {
    await second.side.create('mirrored')
    await second.side.send('mirrored', 'one', 'two')
    await main.command('link create east --bootstrap source.test:9092 --topics mirrored')
    await main.side.caughtUp(second.side, 'mirrored')
    return null
  },
  async goOn({ main, second }) {
    await second.side.send('mirrored', 'three')
    assert.equal((await main.side.equals(second.side, 'mirrored')).length, 3)
    await main.command('link promote east mirrored')
    assert.equal(await main.side.send('mirrored', 'four'), 3)
    assert.equal((await second.side.values('mirrored')).length, 3)
  },
}

export const backupsOf = ({ folder }: Pick<Site, 'folder'>): string => `${folder}/backups`

/** Returns its id. */
export async function backUp(site: Site): Promise<string> {
  const line = `backup create ${backupsOf(site)} --store ${site.broker.store} --keep forever --json`
  return (JSON.parse(await site.command(line)) as { id: string }).id
}

export const keysOf = async ({ side }: Site, topic: string): Promise<string> =>
  (await side.read(topic)).map(({ offset, key }) => `${offset} ${key}`).join()

export const erase = async ({ api }: Site, topic: string, key: string): Promise<string> =>
  (await api.call('POST /topics/:topic/erasures', { topic, keys: [key] })).id

export async function receiptOf({ api }: Site, topic: string, id: string): Promise<unknown[]> {
  const ended = () => api.call('GET /topics/:topic/erasures/:id', { topic, id }).then(one => one.step === 'done' && one)
  const { records, requestedAt, endedAt } = await patiently('the receipt', ended, 900_000)
  return [records, requestedAt, endedAt]
}

/** The rest of an erasure takes minutes. features.slow.ts waits for it. */
async function expectRowsErased(site: Site, topic: string): Promise<void> {
  await patiently(`the erasure in ${topic}`, async () => {
    const { erasures } = await site.api.call('GET /topics/:topic/erasures', { topic })
    return erasures.length > 0 && erasures.every(({ step }) => step !== 'rows')
  })
}

export const secret = 'a-secret@example.org'
const forgotten = 'forgotten@example.org'

export async function objectsWithSecret({ broker }: Site): Promise<string[]> {
  const store = await openStore(broker.store, realEnv)
  const keys = await objectsWith(store, secret)
  await store.close()
  return keys
}

export const erasures: Scene<{ id: string; receipt: unknown[]; backup: string }> = {
  name: 'erasures, and a backup from before them',
  since: '0.3.0',
  isSlow: true,
  async write({ main }) {
    for (const topic of ['payments', 'expired']) await main.side.create(topic, 1, auto)
    await main.side.send('payments', payment('ann', 1), payment(secret, 2), payment('bob', 4))
    await main.side.send('expired', payment(forgotten, 2), payment('ann', 1))
    const backup = await backUp(main)
    // This erasure finds no record any more, so only the fingerprint of the key tells a restore what to erase.
    await main.side.deleteBelow('expired', 1)
    const [id, other] = [await erase(main, 'payments', secret), await erase(main, 'expired', forgotten)]
    await receiptOf(main, 'expired', other)
    return { id, backup, receipt: await receiptOf(main, 'payments', id) }
  },
  writeLast: async ({ main }) => void (await main.side.send('payments', payment('cay', 8, { note: 'a new column' }))),
  async check({ main }, { id, receipt }) {
    assert.deepEqual([await receiptOf(main, 'payments', id), await keysOf(main, 'payments')], [receipt, '0 ann,2 bob,3 cay'])
    assert.deepEqual(await objectsWithSecret(main), [])
  },
  async goOn({ main, release }, { backup }) {
    await main.side.send('payments', payment('dan', 16))
    await main.expectTable('topics/payments', PAYMENTS, Object.entries({ ann: 1, bob: 4, cay: 8, dan: 16 }))
    const restored = { payments: '0 ann,2 bob', ...(isSince(release, '0.4.0') && { expired: '1 ann' }) }
    // Release 0.3.0 wrote no fingerprints.
    const flags = isSince(release, '0.4.0') ? '' : ' --allow-incomplete-erasures'
    for (const [topic, keys] of Object.entries(restored)) {
      const { store } = main.broker
      await main.command(
        `backup restore ${backupsOf(main)} --store ${store} --id ${backup} --topic ${topic} --as ${topic}_again --erasures-from ${store}${flags}`,
      )
      await expectRowsErased(main, `${topic}_again`)
      assert.equal(await keysOf(main, `${topic}_again`), keys)
    }
  },
}

/** Its contents change while the release ends. */
export const DOOMED = 'doomed'

/** The last act of a release. */
export async function beginErasure(main: Site): Promise<void> {
  await main.side.create(DOOMED, 1, auto)
  await main.side.send(DOOMED, payment('ann', 1), payment('eve', 2), payment('bob', 4))
  await erase(main, DOOMED, 'eve')
}

export async function expectErasureGoesOn(main: Site): Promise<void> {
  await expectRowsErased(main, DOOMED)
  assert.equal(await keysOf(main, DOOMED), '0 ann,2 bob')
}
