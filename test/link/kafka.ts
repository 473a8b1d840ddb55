/** Links to a real Apache Kafka. LINK_KAFKA chooses its version: 4.4 (the default), 3.9 or 2.7. Needs Maven and a JDK. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import kafkajs from 'kafkajs'
import { runToEnd } from '../../bench/peers/processes.ts'
import { freePort } from '../../scripts/minio.ts'
import { fails } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { RealKafka, kafkaVersion } from './real-kafka.ts'
import { Side, Target } from './support.ts'

const {
  AclOperationTypes: may,
  AclPermissionTypes,
  AclResourceTypes,
  CompressionTypes,
  ConfigResourceTypes,
  ResourcePatternTypes,
} = kafkajs
const folder = mkdtempSync(join(tmpdir(), 'bayou-link-'))
const secret = 'changeit'
const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const standardAuthorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const ports = { sasl: await freePort(), tls: await freePort() }
let kafka: RealKafka
let cluster: TestCluster
let source: Side
let target: Target

/** One key for both sides, in the stores that keytool makes. */
async function makeStores(): Promise<void> {
  const keytool = (line: string) =>
    runToEnd('keytool', ['-J-XX:TieredStopAtLevel=1', '-noprompt', ...line.replaceAll('@', `${folder}/`).split(' ')], { timeoutMs: 60_000 })
  await keytool(`-genkeypair -alias own -keyalg EC -dname CN=own -ext san=ip:127.0.0.1 -keystore @own.p12 -storepass ${secret}`)
  await keytool(`-exportcert -rfc -alias own -keystore @own.p12 -storepass ${secret} -file @own.pem`)
  await Promise.all([
    keytool(`-importcert -file @own.pem -keystore @trust.p12 -storepass ${secret}`),
    keytool(`-importcert -file @own.pem -keystore @trust.jks -storetype JKS -storepass ${secret}`),
    keytool(
      `-importkeystore -srckeystore @own.p12 -srcstorepass ${secret} -destkeystore @own.jks -deststoretype JKS -deststorepass ${secret}`,
    ),
  ])
}

before(async () => {
  await makeStores()
  const settings = {
    'ssl.keystore.location': join(folder, 'own.jks'),
    'ssl.keystore.password': secret,
    'ssl.truststore.location': join(folder, 'trust.jks'),
    'listener.name.ssl.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plain} user_reader="pass word";`,
    'authorizer.class.name': kafkaVersion === '2.7' ? 'kafka.security.authorizer.AclAuthorizer' : standardAuthorizer,
    'super.users': 'User:ANONYMOUS;User:CN=own',
    'log.retention.hours': 24_000,
    'broker.session.timeout.ms': 60_000,
  }
  kafka = await RealKafka.start(1, settings, () => [`SASL_SSL://127.0.0.1:${ports.sasl}`, `SSL://127.0.0.1:${ports.tls}`])
  cluster = await TestCluster.start(2, {
    flags: {
      '--http': '127.0.0.1:0',
      '--link-config-dir': folder,
      '--sql-timeout-ms': '150000',
      '--authorizer-class-name': standardAuthorizer,
      '--super-users': 'User:ANONYMOUS',
      '--log-level': process.env['LINK_LOG'] ?? 'silent',
    },
  })
  source = new Side(kafka.addresses[0]!)
  target = Target.of(cluster.brokers[1]!)
})

after(async () => {
  await Promise.all([source?.close(), target?.close()])
  await Promise.all([cluster?.stop(), kafka?.stop()])
  await rm(folder, { recursive: true })
})

const link = (name: string, topics: string, ...flags: string[]) =>
  target.ok(['link', 'create', name, '--bootstrap', source.address, '--topics', topics, ...flags])

describe(`a link to Kafka ${kafkaVersion}`, { concurrency: true }, () => {
  it('copies records with their offsets, keys, headers and times, into topics and tables', async () => {
    await source.create('orders', 3, { 'max.message.bytes': '2000000' })
    await source.create('orders.stamped', 1, { 'message.timestamp.type': 'LogAppendTime' })
    const headers = { trace: ['a', 'b'], empty: '' }
    await source.send(
      'orders',
      ...range(10).map(i => ({ key: `k${i}`, value: `v${i}`, headers, timestamp: String(Date.now() - 30 * 86_400_000 + i) })),
    )
    await source.send('orders', { key: null, value: null }, { key: '', value: '' }, { value: 'x'.repeat(1_500_000), partition: 2 })
    await (
      await source.producer({ idempotent: true })
    ).send({ topic: 'orders', compression: CompressionTypes.GZIP, messages: [{ value: 'zipped', partition: 1 }] })
    await source.send('orders.stamped', 'stamped')
    await source.deleteBelow('orders', 4)

    assert.match(await link('prod', 'orders.*'), /^orders +copying +3 /m)
    const records = await target.equals(source, 'orders')
    assert.deepEqual(
      records.map(({ offset }) => offset),
      [4, 5, 6, 7, 8, 9, 10, 11],
    )
    assert.deepEqual(await target.rows('orders'), [4, 5, 6, 7, 8, 9, 10, 11])
    assert.equal((await target.equals(source, 'orders.stamped'))[0]!.timestampType, 1)
    const { configs } = cluster.brokers[1]!.services.topics.byName('orders')!
    assert.equal(configs['retention.ms'], String(24_000 * 3_600_000))
    assert.equal(configs['max.message.bytes'], '2000000')

    await source.create('orders.new')
    await source.admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 4 }] })
    await source.deleteBelow('orders', 11)
    const resources = [
      { type: ConfigResourceTypes.TOPIC, name: 'orders.stamped', configEntries: [{ name: 'retention.bytes', value: '12345678' }] },
    ]
    await source.admin.alterConfigs({ validateOnly: false, resources })
    await source.send('orders.new', 'first')
    await target.equals(source, 'orders.new')
    await target.equals(source, 'orders')
    await target.ok('link resume prod')
    await cluster.sync()
    assert.equal(cluster.brokers[1]!.services.topics.byName('orders.stamped')!.configs['retention.bytes'], '12345678')
    await target.mirror('prod', 'orders', ({ lag, partitions }) => lag === 0 && partitions === 4)
  })

  it('leaves out aborted transactions, waits for open ones, and ends behind the markers', async () => {
    // Kafka 4 and Bayou want a larger one.
    await source.create('payments', 1, kafkaVersion === '4.4' ? {} : { 'segment.bytes': '100000' })
    const [one, other] = await Promise.all(['one', 'other'].map(transactionalId => source.producer({ transactionalId })))
    const begin = async (producer: typeof one, value: string) => {
      const transaction = await producer!.transaction()
      await transaction.send({ topic: 'payments', messages: [{ value }] })
      return transaction
    }
    const [first, second] = [await begin(one, 'kept'), await begin(other, 'aborted')]
    await source.send('payments', 'plain')
    await second.abort()
    await first.commit()
    await (await begin(other, 'kept too')).commit()
    const open = await begin(one, 'late')
    const checked = await target.ok(`link check --bootstrap ${source.address} --topics payments`)
    assert.match(checked, /^Size:? +\d+ B$.*^payments +1 +\d+ +\d+ B$.*^warning +payments +it has transactions/ms)
    assert.equal(/payments +segment.bytes=100000 is not copied/.test(checked), kafkaVersion !== '4.4')
    await link('txn', 'payments')
    await eventually('the stable records', async () => (await target.values('payments')).length === 3)
    await target.mirror('txn', 'payments', ({ lag }) => lag === 1)
    await open.commit()
    await (await begin(other, 'aborted too')).abort()
    await eventually('the last marker', async () => (await source.bounds('payments'))[0]![1] === 11)
    const records = await target.equals(source, 'payments')
    assert.deepEqual(
      records.map(({ value }) => value),
      ['kept', 'plain', 'kept too', 'late'],
    )
    assert.deepEqual(
      await target.rows('payments'),
      records.map(({ offset }) => offset),
    )
    await target.mirror('txn', 'payments', ({ lag }) => lag === 0)
    await target.consumes(source, 'payments', records)
  })

  it('keeps the gaps of a compacted topic', async () => {
    await source.create('users', 1, { 'cleanup.policy': 'compact', 'segment.ms': '50', 'min.cleanable.dirty.ratio': '0.01' })
    const producer = await source.producer()
    for (const round of range(4)) {
      const messages = range(20).map(i => ({ key: i % 3 === 1 ? `${round}/${i}` : `${i}`, value: `${round}` }))
      await producer.send({ topic: 'users', messages, compression: round % 2 === 0 ? CompressionTypes.GZIP : CompressionTypes.None })
    }
    let fillers = 0
    await eventually('compaction', async () => {
      await source.send('users', { key: `filler ${fillers++}`, value: '' })
      return (await source.read('users')).filter(({ offset }) => offset < 80).length === 41
    })
    await link('compacted', 'users')
    const records = await target.equals(source, 'users')
    assert.deepEqual(
      records.slice(0, 3).map(({ offset }) => offset),
      [1, 4, 7],
    )
    assert.deepEqual(
      await target.rows('users'),
      records.map(({ offset }) => offset),
    )
    await target.consumes(source, 'users', records)
  })

  it('stops at records that were deleted, and at a topic that was made again', async () => {
    await Promise.all(['lost', 'again'].map(topic => source.create(topic).then(() => source.send(topic, 'a', 'b'))))
    await link('stops', 'lost,again')
    await Promise.all(['lost', 'again'].map(topic => target.equals(source, topic)))
    await target.ok('link pause stops')
    await source.send('lost', 'c', 'd')
    await source.deleteBelow('lost', 3)
    await source.admin.deleteTopics({ topics: ['again'] })
    await source.create('again')
    const fresh = new Side(source.address)
    await fresh.send('again', 'x', 'y', 'z')
    await fresh.close()
    await target.ok('link resume stops')
    const isStopped = ({ state }: { state: string }): boolean => state === 'stopped'
    assert.match((await target.mirror('stops', 'lost', isStopped)).problem!, /deleted the offsets 2 to 2 before they were copied/)
    assert.match(
      (await target.mirror('stops', 'again', isStopped)).problem!,
      kafkaVersion === '2.7' ? /other records from offset 1 on/ : /made again/,
    )
    assert.deepEqual(
      [await target.values('lost'), await target.values('again')],
      [
        ['a', 'b'],
        ['a', 'b'],
      ],
    )
  })

  it('stops at a record that no table can hold, and leaves it out only on request', async () => {
    const ahead = kafkaVersion === '4.4' ? { 'message.timestamp.after.max.ms': '9223372036854775807' } : {}
    await source.create('micros', 1, ahead)
    const bad = { value: 'bad', timestamp: `${Date.now()}000` }
    for (const message of ['a', bad, 'b', bad]) await source.send('micros', message)
    await link('micros', 'micros')
    const stopsAt = (offset: number) =>
      target.mirror(
        'micros',
        'micros',
        ({ state, problem }) => state === 'stopped' && problem!.includes(`offset ${offset} cannot be copied`),
      )
    await stopsAt(1)
    await target.ok('link restart micros micros --skip-lost')
    await target.caughtUp(source, 'micros')
    for (const command of ['pause', 'resume']) await target.ok(`link ${command} micros`)
    for (const message of ['c', bad]) await source.send('micros', message)
    await stopsAt(5)
    await eventually('the record before it', async () => (await target.bounds('micros'))[0]![1] === 5)
    await assert.rejects(target.rows('micros'), /The mirror micros may be missing records/)
    assert.deepEqual(await target.rows('micros', '--allow-incomplete'), [0, 2, 4])
  })

  it('moves a group at its next record, passes producers on, and promotes', async () => {
    await source.create('jobs')
    await source.send('jobs', 'a', 'b', 'c')
    await link('move', 'jobs')
    await source.commit('workers', 'jobs', 2)
    const consumer = target.kafka.consumer({ groupId: 'workers', maxWaitTimeInMs: 100 })
    const consumed: string[] = []
    await consumer.subscribe({ topic: 'jobs', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void consumed.push(`${message.offset} ${String(message.value)}`) })
    try {
      const idempotent = await target.producer({ idempotent: true })
      await idempotent.send({ topic: 'jobs', messages: [{ value: 'd' }] })
      assert.equal(await target.send('jobs', 'e'), 4)
      assert.deepEqual(await source.values('jobs'), ['a', 'b', 'c', 'd', 'e'])
      assert.equal(await target.ok('link promote move jobs'), 'Promoted jobs.\n')
      await idempotent.send({ topic: 'jobs', messages: [{ value: 'f' }] })
      await eventually('the consumer', () => consumed.length >= 4)
    } finally {
      await consumer.disconnect()
    }
    assert.deepEqual(consumed, ['2 c', '3 d', '4 e', '5 f'])
    assert.deepEqual(await source.bounds('jobs'), [[0, 5]])
    await source.send('jobs', 'forgotten')
    assert.match(
      (await target.mirror('move', 'jobs', ({ problem }) => problem !== null)).problem!,
      /the source has 1 offsets that were not replicated to this cluster/,
    )
  })

  it('reads the stores and the JAAS line of a client.properties, and names what is wrong', async () => {
    await source.create('secret')
    await source.send('secret', 'a')
    const create = async (name: string, port: number, ...lines: string[]) => {
      await writeFile(join(folder, `${name}.properties`), lines.join('\r\n'))
      return await target.run(`link create ${name} --bootstrap 127.0.0.1:${port} --command-config ${name}.properties --topics secret`)
    }
    const login = (password: string) => [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${plain} \\`,
      ` username="reader" password="${password}";`,
    ]
    const trust = (file: string) => [`ssl.truststore.location=${file}`, `ssl.truststore.password=${secret}`]
    await fails(create('bad', ports.sasl), 1, /127.0.0.1:\d+ does not answer.*security.protocol matches whether/)
    await fails(create('bad', ports.sasl, ...login('pass word')), 1, /signed by a CA in ssl.truststore.location/)
    await fails(
      create('bad', ports.sasl, ...login('wrong'), ...trust('trust.p12')),
      1,
      /does not accept the user reader with this password/,
    )
    await fails(create('bad', ports.sasl, 'security.protocol=SSL', ...trust('own.pem')), 1, /If the port uses SASL, set security.protocol/)
    await fails(
      create('bad', ports.tls, 'security.protocol=SSL', ...trust('trust.jks')),
      1,
      /set ssl.keystore.location|If the port uses SASL|matches whether/,
    )

    await writeFile(join(folder, 'password'), 'pass word\n')
    assert.match((await create('sasl', ports.sasl, ...login('${dir:.:password}'), ...trust('trust.p12'))).error, /lacks DESCRIBE on it/)
    const allow = async (operation: number, then: RegExp | null): Promise<void> => {
      const resource = { resourceType: AclResourceTypes.TOPIC, resourceName: 'secret', resourcePatternType: ResourcePatternTypes.LITERAL }
      await source.admin.createAcls({
        acl: [{ ...resource, principal: 'User:reader', host: '*', operation, permissionType: AclPermissionTypes.ALLOW }],
      })
      await target.ok('link resume sasl')
      await target.mirror('sasl', 'secret', ({ problem }) => (then === null ? problem === null : then.test(problem ?? '')))
    }
    await allow(may.DESCRIBE, /lacks DESCRIBE_CONFIGS on the topic secret/)
    const checked = await target.run(`link check --bootstrap 127.0.0.1:${ports.sasl} --command-config sasl.properties --topics .*,absent`)
    assert.equal(checked.code, 1)
    assert.match(checked.out, /unknown without DESCRIBE.*lacks DESCRIBE_CONFIGS.*lacks WRITE.*lacks READ/s)
    assert.match(checked.out, /lacks DESCRIBE on some groups or all.*no topic absent, or the link's user/s)
    await allow(may.DESCRIBE_CONFIGS, /lacks READ on the topic secret/)
    await allow(may.READ, null)
    await target.equals(source, 'secret')
    const asking = target.kafka.consumer({ groupId: 'hidden' })
    await asking.subscribe({ topic: 'secret' })
    await asking.run({ eachMessage: async () => {} })
    const isHidden = async () => /lacks DESCRIBE on the group hidden/.test((await target.status('sasl')).problem ?? '')
    await eventually('the hidden group', isHidden)
    await asking.disconnect()
    await target.ok('link alter sasl --groups !hidden')
    assert.equal((await target.status('sasl')).problem, null)
    await fails(target.run('link copy-acls sasl'), 1, /lacks DESCRIBE on the cluster/)
    await fails(target.run('produce secret', 'refused\n'), 1, /lacks WRITE on the topic secret|Authorization failed/)

    for (const store of ['own.p12', 'own.jks']) {
      const own = [`ssl.keystore.location=${store}`, `ssl.keystore.password=${secret}`]
      const { code, error } = await create(store.slice(4), ports.tls, 'security.protocol=ssl', ...trust('trust.jks'), ...own)
      assert.equal(code, 0, error)
    }
    await target.ok(`link alter sasl --bootstrap 127.0.0.1:${ports.tls} --command-config jks.properties`)
    assert.match(await target.ok('link copy-acls sasl'), /Copied 3 ACLs/)
    assert.match(await target.ok('acls list'), /^User:reader +ALLOW +READ +TOPIC +secret +LITERAL/m)
  })
})
