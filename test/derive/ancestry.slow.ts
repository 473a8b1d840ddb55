/** Erasures in the sources of topics that were deleted, purged, restored or copied anew. Whole brokers, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { ancestryKey, deltaCommitKey } from '../../storage/paths.ts'
import type { Cluster } from '../together/cluster.ts'
import { Run, Violation } from '../together/run.ts'
import { VirtualWorld } from '../together/virtual/world.ts'

function siteOf(run: Run, cluster: Cluster) {
  const call = async (method: string, path: string, body?: object) => {
    const answer = await cluster.api(method, path, body)
    assert.ok(answer.isDone, JSON.stringify(answer.body))
    return answer.body
  }
  const until = (path: string, isReached) =>
    run.eventually(900_000, async () => {
      const { isDone, body } = await cluster.api('GET', path)
      if (!isDone || !isReached(body)) throw new Violation(path, JSON.stringify(body))
      return body
    })
  /** The topics that refuse the request, as options for it. */
  const excepting = async (name: string, condition: object) => {
    const { body } = await cluster.api('POST', `/topics/${name}/erasures/preview`, condition)
    return { ...condition, except: Array.from(JSON.stringify(body).matchAll(/--except '(.*?)'/g), ([, topic]) => topic) }
  }
  const caughtUp = (name: string) => until(`/derived-topics/${name}`, ({ state, lag }) => state === 'running' && lag === 0)
  const command = async (...args: string[]) => {
    const { code, said } = await run.command(...args)
    assert.equal(code, 0, said)
    return said
  }
  return {
    cluster,
    call,
    until,
    command,
    objects: () => run.world.objectsOf(cluster.store),
    services: () => (run.world as VirtualWorld).at(cluster.anyBroker()!.kafkaPort)!.running.services,
    idOf: async (name: string) => (await call('GET', `/topics/${name}`)).id,
    /** Ann is not at the offset 0, whose absence would count as a loss. */
    async source(name: string) {
      await call('POST', '/topics', { name, partitions: 1 })
      await call('POST', `/topics/${name}/records`, { records: ['bob', 'ann', 'cat'].map((key, n) => ({ key, value: `{"n":${n}}` })) })
    },
    async derive(name: string, source: string) {
      await call('POST', '/derived-topics', { name, sql: `SELECT key, n FROM ${source}` })
      await caughtUp(name)
    },
    async alter(name: string, source: string, from = 'latest') {
      await call('PATCH', `/derived-topics/${name}`, { sql: `SELECT key, n FROM ${source}`, from })
      await caughtUp(name)
    },
    async purge(name: string) {
      await call('DELETE', `/topics/${name}`)
      await call('DELETE', `/deleted-topics/${name}`)
      await run.sleep(70_000)
    },
    refusing: async (name: string, condition: object = { where: 'n = 1' }) => (await excepting(name, condition)).except.join(),
    /** Returns what the receipt has not reached. */
    async erase(name: string, condition: object = { where: 'n = 1' }) {
      const { id } = await call('POST', `/topics/${name}/erasures`, await excepting(name, condition))
      return (await until(`/topics/${name}/erasures/${id}`, ({ step }) => step === 'done')).notReached.join('\n')
    },
    unreached: async (name: string) =>
      (await call('POST', `/topics/${name}/erasures/preview`, await excepting(name, { keys: ['ann'] }))).notReached.join('\n'),
    async keys(topic: string) {
      await until(`/topics/${topic}`, () => true)
      return (await cluster.kafka.consume({ topic, partition: 0 })).records.map(({ key }) => Buffer.from(key!).toString()).join()
    },
    backUp: () => command('backup', 'create', cluster.backups, '--store', cluster.store),
    restore: (topic: string, into = cluster, ...flags: string[]) =>
      command('backup', 'restore', cluster.backups, '--store', into.store, '--topic', topic, ...flags),
  }
}

function scene(title: string, play: (site: ReturnType<typeof siteOf>, run: Run) => Promise<void>): void {
  void test(title, () => {
    const world = new VirtualWorld(2, null)
    const run = new Run(world, 2)
    return world.run(async () => {
      try {
        await run.addBroker(run.main)
        const site = siteOf(run, run.main)
        await site.source('users')
        await site.derive('mails', 'users')
        await play(site, run)
        assert.deepEqual(world.bugs, [])
      } finally {
        await Promise.all(run.clusters.map(cluster => cluster.end()))
      }
    })
  })
}

scene('an erasure is refused just for the topics with rows that it cannot find', async site => {
  await site.derive('below', 'mails')
  await site.call('POST', '/topics/users/erasures', { where: 'n = 0' })
  assert.equal(await site.refusing('users'), '')
  await site.call('DELETE', '/topics/users/records?before=2')
  await site.until('/topics/users/table', ({ rows }) => rows === 1)
  assert.deepEqual([await site.refusing('users'), await site.refusing('users', { keys: ['ann'] })], ['mails', ''])
  await site.call('PATCH', '/topics/below/configs', { configs: { 'bayou.current.table': 'true' } })
  await site.until('/topics/below/table', ({ current }) => current.rows === 2)
  await site.erase('mails')
  assert.equal(await site.refusing('users'), '')
  await site.call('DELETE', '/topics/below/records?before=end')
  await site.until('/topics/below/table', ({ rows }) => rows === 0)
  assert.equal(await site.refusing('users', { keys: ['cat'] }), 'below')
})

scene('a restored source stands for one that is deleted and still kept', async site => {
  await site.backUp()
  await site.call('DELETE', '/topics/users')
  await site.restore('users')
  await site.keys('users')
  await site.alter('mails', 'users')
  await site.erase('users')
  assert.equal(await site.keys('mails'), 'bob,cat')
})

scene('a repeated erasure reaches the topics that were deleted during the first', async site => {
  await site.derive('below', 'mails')
  await site.call('DELETE', '/topics/mails')
  assert.match(await site.erase('users'), /topic mails, which is deleted[^]*Rows of below /)
  await site.call('POST', '/deleted-topics/mails/undelete', {})
  assert.doesNotMatch(await site.erase('users'), /mails|below/)
  assert.deepEqual([await site.keys('mails'), await site.keys('below')], ['bob,cat', 'bob,cat'])
})

scene('a restore repeats the erasures in the sources of a topic before it is served, also in another cluster', async (site, run) => {
  await site.derive('below', 'mails')
  await site.backUp()
  await site.purge('below')
  await site.purge('mails')
  await site.erase('users')
  await assert.rejects(site.restore('below'), /of below is not repeated/)
  assert.match(await site.restore('below', run.main, '--allow-incomplete-erasures'), /of below is not repeated/)
  assert.doesNotMatch(await site.restore('mails'), /erasure/)
  assert.equal(await site.keys('mails'), 'bob,cat')
  const other = siteOf(run, await run.otherCluster())
  await site.restore('mails', other.cluster)
  assert.equal(await other.keys('mails'), 'bob,cat')
  await other.source('unrelated')
  assert.doesNotMatch(await other.unreached('unrelated'), /mails/)
  // The restored topic in between has passed it on.
  assert.equal(await site.keys('below'), 'bob,cat')
})

scene(
  'a mirror that is copied anew names the readers of its first copy, and its keys are erased in a restore of that',
  async (site, run) => {
    const other = siteOf(run, await run.otherCluster())
    await other.source('patients')
    const bootstrap = `127.0.0.1:${other.cluster.anyBroker()!.kafkaPort}`
    await site.call('POST', '/links', { name: 'clinic', bootstrap, topics: 'patients', groups: '', schemaRegistry: '' })
    await site.keys('patients')
    await site.derive('files', 'patients')
    await site.backUp()
    await site.call('DELETE', '/topics/patients')
    assert.equal(await site.keys('patients'), 'bob,ann,cat')
    assert.match(await site.unreached('patients'), /Rows of files /)
    await site.call('DELETE', '/deleted-topics/patients')
    await site.alter('files', 'patients')
    const unreached = await site.erase('patients', { keys: ['ann'] })
    assert.match(unreached, /Rows of files /)
    assert.doesNotMatch(unreached, /mails/)
    await site.command('backup', 'restore', site.cluster.backups, '--store', site.cluster.store, '--topic', 'patients', '--as', 'first')
    assert.equal(await site.keys('first'), 'bob,cat')
  },
)

scene('the note of a purged topic has the sources that another release has given it, and a damaged one counts as none', async site => {
  await site.derive('below', 'mails')
  await site.source('staff')
  await site.source('unrelated')
  const [id, staff] = [await site.idOf('mails'), await site.idOf('staff')]
  await site.services().journal.append(({ topics }) => {
    const { derivation } = topics.get(id)
    const sources = [{ id: staff, name: 'staff', skipBelow: [] }]
    return [{ type: 'derivation-set', id, derivation: { ...derivation, revision: 1, sources } }]
  })
  await site.purge('mails')
  await site.purge('users')
  assert.match(await site.unreached('staff'), /Rows of below /)
  assert.doesNotMatch(await site.unreached('unrelated'), /below/)
  await (await site.objects()).put(ancestryKey(id), [Buffer.from('{')])
  assert.match(await site.unreached('unrelated'), /Rows of below /)
})

scene('a topic behind a deleted and a purged one is named', async site => {
  await site.derive('middle', 'mails')
  await site.derive('last', 'middle')
  await site.purge('middle')
  await site.call('DELETE', '/topics/mails')
  assert.match(await site.unreached('users'), /Rows of last /)
})

scene('files that were given up count as a loss, also after the checkpoint of an erasure', async (site, run) => {
  const [store, { location }] = [await site.objects(), site.services().topics.byName('users')]
  const files = async () => (await store.list(`${location}/data/`)).map(({ key }) => key.slice(location.length + 1))
  await site.call('POST', '/sql', { sql: 'FROM users' })
  const first = await files()
  await site.call('POST', '/topics/users/records', { records: [{ key: 'dan', value: '{"n":3}' }] })
  await site.call('POST', '/sql', { sql: 'FROM users' })
  const removes = (await files())
    .filter(path => !first.includes(path))
    .map(path => ({ path, deletionTimestamp: run.nowMs, dataChange: true }))
  assert.equal(removes.length, 1)
  const { version } = await site.call('GET', '/topics/users/table')
  await store.put(deltaCommitKey(location, version + 1), [encodeCommit({ commitInfo: { operation: 'FSCK' }, removes })])
  assert.match(await site.erase('users'), /Rows of mails whose records had left users before, by the loss of files/)
  await site.cluster.brokers.get(1)!.kill()
  assert.match(await site.erase('users', { where: 'n = 3' }), /by the loss of files/)
})

scene('a key takes no row of another record from a topic whose query 0.4.0 has changed', async site => {
  await site.call('POST', '/derived-topics', { name: 'keyed', sql: "SELECT 'ann' AS key, n FROM users" })
  await site.until('/derived-topics/keyed', ({ lag }) => lag === 0)
  await site.alter('keyed', 'users')
  const id = await site.idOf('keyed')
  await site.services().journal.append(({ topics }) => {
    const { derivation } = topics.get(id)
    const plan = { ...JSON.parse(derivation.plan), v: 1, hadOtherKeys: undefined }
    return [{ type: 'derivation-set', id, derivation: { ...derivation, revision: derivation.revision + 1, plan: JSON.stringify(plan) } }]
  })
  await site.erase('users', { keys: ['ann'] })
  assert.equal(await site.keys('keyed'), 'ann,ann')
})

scene('a receipt names a topic that was derived, during the erasure, from one that it names', async site => {
  await site.call('PATCH', '/topics/users/configs', { configs: { 'cleanup.policy': 'compact' } })
  const erased = site.erase('users')
  await site.until('/topics/mails/erasures', ({ erasures }) => erasures.length > 0)
  await site.derive('late', 'mails')
  const notReached = await erased
  assert.match(notReached, /Rows of mails whose records had left users/)
  assert.match(notReached, /Rows of late that may stem from those left in mails/)
})

scene('a receipt names a topic that got another name during the erasure, and one that was derived from it', async site => {
  await site.call('PATCH', '/topics/users/configs', { configs: { 'cleanup.policy': 'compact' } })
  const erased = site.erase('users')
  await site.until('/topics/mails/erasures', ({ erasures }) => erasures.length > 0)
  await site.call('DELETE', '/topics/mails')
  await site.call('POST', '/deleted-topics/mails/undelete', { as: 'letters' })
  await site.derive('late', 'letters')
  const notReached = await erased
  assert.match(notReached, /Rows of late that may stem from those left in letters/)
  assert.match(notReached, /Rows of letters that were left when its name was mails/)
})

scene('a receipt names a topic that was derived from a named one after the erasure above that had ended', async site => {
  await site.derive('below', 'mails')
  await site.call('PATCH', '/topics/mails/configs', { configs: { 'cleanup.policy': 'compact' } })
  await site.derive('slow', 'users')
  // The receipt of this topic is late, and so keeps the erasure in users running.
  const [{ store }, slow, held] = [site.services().engine, await site.idOf('slow'), Promise.withResolvers<void>()]
  const put = store.put.bind(store)
  store.put = async (key, ...rest) => {
    if (key.includes(slow) && key.endsWith('.receipt.json')) await held.promise
    return await put(key, ...rest)
  }
  const erased = site.erase('users')
  await site.until('/topics/mails/erasures', ({ erasures }) => erasures[0]?.step === 'done')
  await site.derive('late', 'below')
  assert.notEqual((await site.call('GET', '/topics/users/erasures')).erasures[0].step, 'done')
  held.resolve()
  const notReached = await erased
  assert.match(notReached, /Rows of late that may stem from those left in below/)
  assert.doesNotMatch(notReached, /Rows of (mails|slow) /)
})
