/** Tables that other programs have written to. */
import assert from 'node:assert/strict'
import { TopicClient } from '../../readers/support.ts'
import { patiently } from '../../support/broker.ts'
import { isSince } from '../releases.ts'
import type { Scene, World } from '../scene.ts'
import { ownFolderOf } from '../site.ts'
import type { Site } from '../site.ts'

const hasRecords = ({ side }: Site, topic: string, count: number): Promise<unknown> =>
  patiently(`${count} records in ${topic}`, async () => (await side.read(topic)).length === count)

/** f4b097e refuses the outer folder, so its table is in the store. */
const isOuter = ({ release }: World): boolean => isSince(release, '0.2.0')

function click(world: World, user: string): Promise<unknown> {
  const { reader, folder, broker } = world.main
  return reader.ask({
    op: 'insert',
    table: `${isOuter(world) ? folder : broker.store}/lake/clicks`,
    rows: [{ user, page: '/home' }],
  })
}

export const attachedTables: Scene<null> = {
  name: 'attached tables',
  since: 'f4b097e',
  async write(old) {
    const { main } = old
    await click(old, 'ann')
    const client = await TopicClient.connect(main.broker)
    const table = isOuter(old) ? `${ownFolderOf(main.folder)}/lake/clicks` : 'lake/clicks'
    const configs = { 'bayou.attach.table': table, 'bayou.attach.key': 'user' }
    await client.create('clicks', 1, configs).finally(() => client.close())
    await click(old, 'bob')
    await hasRecords(main, 'clicks', 2)
    return null
  },
  async goOn(now) {
    const { main } = now
    await click(now, 'cay')
    await hasRecords(main, 'clicks', 3)
    assert.equal((await main.side.read('clicks')).map(({ offset, key }) => `${offset} ${key}`).join(), '0 ann,1 bob,2 cay')
  },
}

export const foreignCommits: Scene<null> = {
  name: 'commits of other programs',
  since: 'f4b097e',
  async write({ main }) {
    const table = `${main.broker.store}/topics/shared`
    await main.side.create('shared', 1, { 'bayou.value.format': 'bytes' })
    await main.side.send('shared', 'a', 'b')
    await main.flushed('shared')
    await main.reader.ask({ op: 'delete', table, where: '"offset" = 0' })
    await main.reader.ask({ op: 'append', engine: 'deltalake', table, partition: 0, values: ['c'] })
    await patiently('the appended row', async () => (await main.side.values('shared')).at(-1) === 'c')
    await patiently('the deletion', async () => (await main.side.values('shared')).join() === 'b,c')
    return null
  },
  async goOn({ main }) {
    assert.equal(await main.side.send('shared', 'd'), 3)
    await main.expectTable('topics/shared', 'SELECT count(*), count("offset"), max("offset") FROM {}', [[3, 3, 3]])
  },
}
