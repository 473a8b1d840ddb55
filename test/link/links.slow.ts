/** Links from one Bayou to another, through the command line. kafka.ts has Apache Kafka as the source. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { freePort } from '../../scripts/minio.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { fails } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { Target, answered, ask } from './support.ts'
import { leaderOf, linked, position, produce, source, sources, start, target, targets } from './two-bayous.ts'

// Brokers wait only 3 s for the reports of each other, and all share one event loop.
describe('a link to another Bayou', { concurrency: 5 }, () => {
  it('names what is wrong with a new link', async () => {
    const create = (bootstrap: string, ...more: string[]) =>
      target.run(['link', 'create', 'bad', '--bootstrap', bootstrap, '--topics', 'x', ...more])
    const closed = `127.0.0.1:${await freePort()}`
    await fails(create(closed), 1, new RegExp(`broker 0 cannot use the source: ${closed} does not answer: connect ECONNREFUSED`))
    await fails(create('a b'), 1, /"a b" is no address/)
    await fails(create(target.address), 1, /is this cluster itself/)
    await fails(create(`127.0.0.1:${sources.brokers[0]!.addresses.http!.port}`), 1, /Check that this is a Kafka port/)
    await fails(
      create(source.address, '--command-config', 'absent.properties'),
      1,
      /may not read absent.properties, because link.config.dir is not set/,
    )
    await fails(create(source.address, '--command-config', '../client.properties'), 2, /put it in their link.config.dir/)
    await fails(create(source.address, '--groups', '*'), 2, /\* is not a valid regular expression/)
    await fails(target.run('link create bad --topics x'), 2, /requires --bootstrap, and either --topics/)
    await fails(target.run('link status bad'), 1, /there is no link bad/)
    const garbage = createServer(socket => void socket.on('error', () => {}).end(Buffer.from([0, 0, 0, 5, 0, 0, 0, 0, 9]))).listen(
      0,
      '127.0.0.1',
    )
    await once(garbage, 'listening')
    await fails(create(`127.0.0.1:${(garbage.address() as AddressInfo).port}`), 1, /its answer is not Kafka/).finally(() => garbage.close())
  })

  it('goes on when topics move on either side, also for a split one', async () => {
    await source.create('split', 4)
    const send = (value: string) => source.send('split', ...[0, 1, 2, 3].map(partition => ({ value, partition })))
    await send('a')
    await target.ok(`link create split --bootstrap ${source.address} --topics split`)
    for (const cluster of [targets, sources, targets]) {
      await target.caughtUp(source, 'split')
      const from = await leaderOf('split', cluster)
      await cluster.move(
        from.services.topics.byName('split')!.id,
        cluster.brokers.find(one => one !== from)!,
      )
      await send('b')
    }
    assert.equal((await target.equals(source, 'split')).length, 4)
    await target.ok('link promote split --all')
    assert.equal(await target.send('split', { value: 'c', partition: 3 }), 4)
  })

  it('refuses what would make a mirror differ from its source', async () => {
    await linked('fixed', ['a'], '--no-forward')
    await fails(target.run('produce fixed', 'b\n'), 1, /fixed is a read-only mirror of the link fixed: write to 127.0.0.1:\d+, or promote/)
    await fails(target.run('topics alter fixed --partitions 2'), 1, /change the number of partitions at the source/)
    await fails(target.run('topics alter fixed --config retention.ms=1'), 1, /change the retention.ms at the source/)
    await assert.rejects(target.deleteBelow('fixed', 1), /44/)
    const transaction = await (await target.producer({ transactionalId: 'refused' })).transaction()
    await assert.rejects(transaction.send({ topic: 'fixed', messages: [{ value: 'b' }] }), /policy/i)
    await fails(target.run('link delete fixed'), 1, /has 1 mirrors, such as fixed/)
    await target.ok('topics alter fixed --config bayou.value.format=auto')
    await target.ok('link alter fixed --max-bytes-per-second 100000')
    assert.equal((await leaderOf('fixed')).services.topics.byName('fixed')!.configs['bayou.value.format'], 'auto')
    assert.equal((await target.status('fixed')).forward, false)
    await target.equals(source, 'fixed')
    await target.ok('link delete fixed --force')
    assert.equal(await target.send('fixed', 'b'), 1)
  })

  it('leaves a topic alone that exists here, and follows a change of the patterns', async () => {
    await target.create('taken')
    await Promise.all([source.create('taken'), source.create('taken.not')])
    const { error } = await target.run(`link create taken --bootstrap ${source.address} --topics taken.*,!.*\\.not`)
    assert.match(error, /a local topic taken already exists and is not a mirror/)
    assert.equal((await target.run('link status taken')).code, 1)
    assert.match((await target.run('doctor')).out, /A local topic taken already exists/)
    await target.ok('link alter taken --topics taken\\.not')
    assert.deepEqual(
      (await target.status('taken')).mirrors.map(({ name, state }) => [name, state]),
      [['taken.not', 'copying']],
    )
  })

  it('stops at a gap, and goes on behind it only on request', async () => {
    await linked('archive', ['a', 'b'])
    await target.equals(source, 'archive')
    await target.ok('link pause archive')
    await source.send('archive', 'c', 'd', 'e')
    await source.deleteBelow('archive', 4)
    assert.equal((await target.status('archive')).mirrors[0]!.state, 'paused')
    const { metrics } = (await targets.leaderOf(internalBundle)).services
    const isShown = async (metric: string, help: RegExp): Promise<void> => {
      for (const line of [['link', 'status', 'archive'], ['doctor'], ['sql', 'SELECT count(*) FROM archive']]) {
        const { out, error, code } = await target.run(line)
        assert.match((out + error).replaceAll(/\s+/g, ' '), help)
        if (line[0] === 'link') assert.equal(code, 1)
      }
      assert.match(await metrics.registry.metrics(), new RegExp(`^bayou_link_${metric}_topics\\{link="archive"\\} 1$`, 'm'))
    }
    await isShown('paused', /bayou link resume archive/)
    await target.ok('link resume archive')
    await target.mirror('archive', 'archive', ({ state }) => state === 'stopped')
    await fails(target.run('link promote archive archive'), 1, /has stopped: partition 0: the source has deleted the offsets 2 to 3/)
    await isShown('stopped', /bayou link restart archive archive --skip-lost/)
    await target.ok('link restart archive archive')
    await target.mirror('archive', 'archive', ({ state }) => state === 'stopped')
    await target.ok('link restart archive archive --skip-lost')
    await target.equals(source, 'archive')
    assert.deepEqual(await target.rows('archive'), [0, 1, 4])
  })

  it('copies the offsets of a group until it commits here, and again when it has gone back', async () => {
    await linked('jobs', ['a', 'b', 'c', 'd', 'e'], '--groups', 'work.*')
    await Promise.all(['workers', 'others'].map(group => source.commit(group, 'jobs', 1)))
    const round = () => target.ok('link resume jobs')
    await round()
    assert.match(await target.ok('link status jobs'), /^workers +Empty +jobs$/m)
    assert.deepEqual([await target.committed('workers', 'jobs'), await target.committed('others', 'jobs')], [1, undefined])
    await source.commit('workers', 'jobs', 2)
    assert.deepEqual(await position('workers', 'jobs'), [2, -1])
    await target.commit('workers', 'jobs', 0)
    await round()
    assert.equal((await position('workers', 'jobs'))[0], 0)
    await source.commit('workers', 'jobs', 4)
    await round()
    assert.equal(await target.committed('workers', 'jobs'), 4)
  })

  it('lets a consumer wait that is ahead of the mirror', async () => {
    await linked('ahead', ['a'])
    await target.equals(source, 'ahead')
    await target.ok('link pause ahead')
    await source.send('ahead', 'b', 'c')
    const topics = [{ topic: 'ahead', partitions: [{ partition: 0, fetchOffset: 2, partitionMaxBytes: 1000 }] }]
    const fetch = async (maxWaitMs: number) =>
      (await ask((await leaderOf('ahead')).address, Fetch, 11, { maxWaitMs, minBytes: 1, topics })).responses[0]!.partitions[0]!
    const { errorCode, highWatermark } = await answered('a fetch', () => fetch(10))
    assert.deepEqual([errorCode, highWatermark], [KafkaError.NONE, 3])
    const waiting = answered('a fetch', () => fetch(20_000))
    await target.ok('link resume ahead')
    assert.equal((await waiting).highWatermark, 3)
  })

  it('recognises a retry across the promotion, and keeps the producers of both sides apart', async () => {
    await linked('retried', ['a'])
    const own = await source.producer({ idempotent: true })
    await own.send({ topic: 'retried', messages: [{ value: 'b' }] })
    const [{ producerId } = assert.fail()] = (await leaderOf('retried', sources)).engine
      .shards()
      .find(({ name }) => name === 'retried')!
      .logs[0]!.activeProducers()
    await target.equals(source, 'retried')
    assert.deepEqual(
      [await produce('retried', producerId, 0), await produce('retried', producerId, 0)],
      [
        [0, 2],
        [0, 2],
      ],
    )
    await target.ok('link promote retried retried')
    assert.deepEqual(
      [await produce('retried', producerId, 0), await produce('retried', producerId, 1)],
      [
        [0, 2],
        [0, 3],
      ],
    )
    assert.deepEqual(await target.values('retried'), ['a', 'b', `${producerId}/0`, `${producerId}/1`])
    await target.ok('topics delete retried')
    await target.ok('link resume retried')
    assert.deepEqual((await target.status('retried')).mirrors, [])
  })

  it('refuses a promotion while another producer writes, or a transaction is open', async () => {
    await linked('busy', ['a'])
    let isWriting = true
    const writer = (async () => {
      while (isWriting) await Promise.all([source.send('busy', 'x'), new Promise(resolve => setTimeout(resolve, 100))])
    })()
    await fails(target.run('link promote busy busy'), 1, /producers still write to busy at the source/).finally(() => (isWriting = false))
    await writer
    assert.ok((await target.status('busy')).mirrors[0]!.lastWriteAt! > Date.now() - 60_000)
    const transaction = await (await source.producer({ transactionalId: 'open' })).transaction()
    await transaction.send({ topic: 'busy', messages: [{ value: 'open' }] })
    await fails(target.run('link promote busy busy'), 1, /1 offsets behind the source, because a transaction is open there/)
    await transaction.commit()
    await target.equals(source, 'busy')
  })

  it('lets producers go on if the broker of a promotion has died', async () => {
    await linked('held', ['a'])
    const { journal, services } = await leaderOf('held')
    const { id, mirror } = services.topics.byName('held')!
    await journal.append(() => [{ type: 'mirror-set', id, mirror: { ...mirror!, state: 'promoting', attempt: 'dead' } }])
    assert.deepEqual(await produce('held', 1, 0), [KafkaError.NOT_ENOUGH_REPLICAS, -1])
    await target.mirror('held', 'held', ({ state }) => state === 'copying')
    // A later batch must not overtake the one that was refused.
    assert.deepEqual(await produce('held', 1, 1), [KafkaError.NOT_ENOUGH_REPLICAS, -1])
    assert.deepEqual(
      [await produce('held', 1, 0), await produce('held', 1, 1)],
      [
        [0, 1],
        [0, 2],
      ],
    )
  })

  it('is a standby: a forced promotion says what is missing, and the old cluster can link back', async () => {
    const port = await freePort()
    const [primaries, primary] = await start(1, { '--listen': `127.0.0.1:${port}`, '--topic-delete-delay-ms': '3600000' })
    await primary.ok('topics create events --config bayou.value.format=auto')
    await primary.send('events', '{"n":0}', '{"n":1}')
    await target.ok(`link create standby --bootstrap ${primary.address} --topics events --no-forward`)
    await target.equals(primary, 'events')
    assert.match(await target.ok(['sql', 'SELECT sum(n) + 41 FROM events']), /42/)
    await primary.commit('readers', 'events', 3)
    await target.ok('link resume standby')
    await target.ok('link pause standby')
    await primary.send('events', '{"n":2}')
    await primaries.brokers[0]!.stop()
    await target.ok('link resume standby')
    await target.mirror('standby', 'events', ({ problem, lag }) => /ECONNREFUSED/.test(problem ?? '') && lag === null)

    await fails(target.run('link promote standby events'), 1, /does not answer.*\nWith --force/)
    assert.match(await target.ok('link promote standby events --force'), /^Promoted events. The source did not respond/)
    assert.equal(await target.committed('readers', 'events'), 2)
    assert.equal(await target.send('events', '{"n":20}'), 2)

    const back = Target.of(await primaries.add(0))
    await target.mirror('standby', 'events', ({ problem }) =>
      /has 1 offsets that were not replicated.*replicated up to \(partition:offset\) 0:2,/.test(problem ?? ''),
    )
    await target.ok('link delete standby')
    await back.ok('topics delete events')
    await back.ok('topics undelete events --as events-old')
    assert.equal(await back.ok('consume events-old --partition 0 --from 2 --until-end'), '{"n":2}\n')
    await back.ok(`link create back --bootstrap ${target.address} --topics events`)
    assert.deepEqual(
      (await back.equals(target, 'events')).map(({ value }) => value),
      ['{"n":0}', '{"n":1}', '{"n":20}'],
    )
    assert.equal(await back.committed('readers', 'events'), 2)
    await back.ok('link promote back events')
    assert.equal(await back.send('events', '{"n":30}'), 3)
  })

  it('has the columns of schemas from the old registry, and after their import from its own', async () => {
    const old = `http://127.0.0.1:${sources.brokers[0]!.addresses.http!.port}`
    const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'total', type: 'int' }] })
    const [own, side] = await start(1, { '--schema-registry-url': old, '--table-value-format': 'auto' })
    await source.create('typed')
    await side.ok(`link create typed --bootstrap ${source.address} --topics typed`)
    const registered = await fetch(`${old}/subjects/typed-value/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema }),
    })
    const { id } = (await registered.json()) as { id: number }
    await source.send('typed', { value: Buffer.from([0, 0, 0, 0, id, 2 * 20]) })
    await side.equals(source, 'typed')
    const sum = ['sql', '--csv', 'SELECT sum(total) AS all_totals FROM typed']
    assert.match(await side.ok(sum), /^20\r?$/m)
    await own.brokers[0]!.stop()
    const restarted = Target.of(await own.add(0, { '--schema-registry-url': '' }))
    await restarted.ok(`schemas import ${old}`)
    await source.send('typed', { value: Buffer.from([0, 0, 0, 0, id, 2 * 22]) })
    await restarted.equals(source, 'typed')
    assert.match(await restarted.ok(sum), /^42\r?$/m)
  })

  it('stores each record of a producer without idempotence once while its mirror moves', async () => {
    await linked('moving', ['first'])
    const sent = ['first']
    let isMoving = true
    const producer = (async () => {
      while (isMoving) await target.send('moving', sent[sent.push(`${sent.length}`) - 1]!)
    })()
    for (let moves = 0; moves < 4; moves++) {
      const count = sent.length
      await eventually('records', () => sent.length > count + 3)
      const from = await leaderOf('moving')
      await targets.move(
        from.services.topics.byName('moving')!.id,
        targets.brokers.find(one => one !== from)!,
      )
    }
    isMoving = false
    await producer
    assert.deepEqual(
      (await target.equals(source, 'moving')).map(({ value }) => value),
      sent,
    )
  })

  it('copies nothing from another cluster at the address of its source', async () => {
    const listen = { '--listen': `127.0.0.1:${await freePort()}` }
    const [firsts, first] = await start(1, listen)
    await first.create('twin')
    await target.ok(`link create twin --bootstrap ${first.address} --topics twin`)
    await first.close()
    await firsts.brokers[0]!.stop()
    const [, second] = await start(1, listen)
    await second.create('twin')
    await second.send('twin', 'other')
    await target.mirror('twin', 'twin', ({ problem }) => /another cluster answers at/.test(problem ?? ''))
    await fails(target.run(`link alter twin --bootstrap ${source.address}`), 1, /another cluster answers/)
    assert.deepEqual(await target.values('twin'), [])
  })
})
