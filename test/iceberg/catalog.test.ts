/** The routes of the catalog on two brokers: fresh tables, access and tokens. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { CreateAcls } from '../../protocol/messages/30-create-acls.ts'
import { issueToken, tokenLifeMs, userOfToken } from '../../src/http/gate/catalog-tokens.ts'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { commitColumns } from '../current/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { rowsOf } from './support.ts'

const cluster = await TestCluster.start(2, {
  flags: {
    '--http': '127.0.0.1:0',
    '--http-auth': 'basic',
    '--sasl-users': 'admin:admin-secret,alice:alice-secret',
    '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    '--super-users': 'User:admin;User:ANONYMOUS',
    '--connection-failed-authentication-delay-ms': '0',
  },
})
after(() => cluster.stop())
const { brokers, store } = cluster
const clients = await Promise.all(brokers.map(broker => broker.connect()))
const basic = (user: string): string => `Basic ${btoa(`${user}:${user}-secret`)}`
const tables = '/iceberg/v1/namespaces/topics/tables'

interface Answer {
  readonly status: number
  readonly metadata: TableMetadata
  readonly error: { readonly type: string; readonly message: string }
  readonly [field: string]: unknown
}

async function ask(id: number, path: string, authorization = basic('admin'), init: RequestInit = {}): Promise<Answer> {
  const response = await fetch(`http://127.0.0.1:${brokers[id]!.addresses.http!.port}${path}`, { headers: { authorization }, ...init })
  return { status: response.status, ...JSON.parse((await response.text()) || '{}') } as Answer
}

async function rows(id: number, name: string): Promise<number> {
  const { status, metadata, error } = await ask(id, `${tables}/${name}`)
  assert.equal(status, 200, error?.message)
  return await rowsOf(store, metadata)
}

test('every broker serves all acknowledged records of a topic, also after a move', async () => {
  const topic = { name: 'moved', id: await cluster.createTopic('moved', brokers[0]!) }
  assert.equal(await rows(1, 'moved'), 0)
  for (const [round, leader] of [0, 0, 1].entries()) {
    await cluster.move(topic.id, brokers[leader]!)
    await produceOk(clients[leader]!, topic, batchOf(['a', 'b']))
    assert.deepEqual(await Promise.all([rows(0, 'moved'), rows(1, 'moved')]), [2 * round + 2, 2 * round + 2])
  }
})

test('by default, a client that asks for credentials gets the table alone', async () => {
  const headers = { authorization: basic('admin'), 'x-iceberg-access-delegation': 'vended-credentials' }
  const loaded = await ask(0, `${tables}/moved`, '', { headers })
  assert.deepEqual([loaded.status, loaded['config'], loaded['storage-credentials']], [200, {}, undefined])
  assert.doesNotMatch(JSON.stringify(await ask(0, '/iceberg/v1/config')), /credentials/)
  assert.match((await ask(0, `${tables}/moved/credentials`)).error.message, /table\.credentials\.enable/)
})

test('a name in lower case finds the topic that alone has it', async () => {
  const statusOf = async (name: string, user = 'admin'): Promise<number> => (await ask(1, `${tables}/${name}`, basic(user))).status
  await produceOk(clients[0]!, { name: 'WebShop', id: await cluster.createTopic('WebShop', brokers[0]!) }, batchOf(['a']))
  assert.equal(await rows(1, 'webshop'), 1)
  assert.deepEqual([await statusOf('WEBSHOP'), await statusOf('webshop', 'alice')], [404, 404])
  await cluster.createTopic('webShop', brokers[0]!)
  assert.equal(await statusOf('webshop'), 404)
  await cluster.createTopic('webshop', brokers[0]!)
  assert.deepEqual([await rows(1, 'webshop'), await rows(1, 'WebShop')], [0, 1])
})

test('all shards of a split topic are flushed', async () => {
  const topic = { name: 'split', id: await cluster.createTopic('split', brokers[0]!, 2, { [shardConfig]: '1' }) }
  for (const [id, shard] of shardIdsOf(brokers[0]!.journal.state.topics.get(topic.id)!).entries()) await cluster.move(shard, brokers[id]!)
  for (const id of [0, 1]) {
    for (const partition of [0, 1]) await produceOk(clients[partition]!, topic, batchOf(['x']), { partition })
    assert.equal(await rows(id, 'split'), 2 * id + 2)
  }
})

for (const leaders of [1, 2])
  test(`an open transaction holds back the transactions behind it, but no load, with ${leaders} leaders`, async t => {
    const name = `held-${leaders}`
    const topic = { name, id: await cluster.createTopic(name, brokers[0]!, 2, leaders === 1 ? {} : { [shardConfig]: '1' }) }
    const ids = shardIdsOf(brokers[0]!.journal.state.topics.get(topic.id)!)
    for (const [id, shard] of ids.entries()) await cluster.move(shard, brokers[id]!)
    await produceOk(clients[leaders - 1]!, topic, batchOf(['plain']), { partition: 1 })
    const kafka = new Kafka({ brokers: [brokers[0]!.address], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
    const begin = async (role: string, partitions: number[]) => {
      const producer = kafka.producer({ transactionalId: `${name}-${role}`, createPartitioner: Partitioners.DefaultPartitioner })
      t.after(() => producer.disconnect())
      await producer.connect()
      const transaction = await producer.transaction()
      await transaction.send({ topic: name, messages: partitions.map(partition => ({ partition, value: 'x' })) })
      return transaction
    }
    const marked = (id: number, offset: number): Promise<boolean> =>
      eventually('the marker', () => brokers[id % leaders]!.engine.partition(topic.id, id)!.lastStableOffset === offset)
    const open = await begin('open', [0])
    await (await begin('committed', [0, 1])).commit()
    await marked(1, 3)
    assert.equal(await rows(0, name), 1)
    await open.commit()
    await marked(0, 4)
    assert.equal(await rows(1, name), 4)
  })

test('a topic whose flushes are suspended is not served without its records', async () => {
  const topic = { name: 'stuck', id: await cluster.createTopic('stuck', brokers[0]!) }
  const led = brokers[0]!.engine.shard(topic.id)!
  await led.ensureTable()
  const metaData = { ...led.table.snapshot.metadata, configuration: { 'delta.constraints.c': 'offset > 0' } }
  await store.put(deltaCommitKey(led.table.location, 1), [Buffer.from(`${JSON.stringify({ metaData })}\n`)])
  await produceOk(clients[0]!, topic, batchOf(['x']))
  const { status, error } = await ask(1, `${tables}/stuck`)
  assert.equal(status, 503)
  assert.match(error.message, /flushing is suspended: the table has the CHECK constraint/)
})

test('names, namespaces and writes are answered as the specification says', async () => {
  await cluster.createTopic('shop.orders', brokers[0]!)
  assert.deepEqual(await store.list('topics/shop.orders/_iceberg/'), [])
  assert.deepEqual(await ask(1, '/iceberg/v1/namespaces'), { status: 200, namespaces: [['topics'], ['current'], ['views']] })
  assert.deepEqual(await ask(1, '/iceberg/v1/namespaces?parent=topics'), { status: 200, namespaces: [] })
  assert.ok(
    ((await ask(1, '/iceberg/v1/config'))['endpoints'] as string[]).includes('GET /v1/{prefix}/namespaces/{namespace}/tables/{table}'),
  )
  for (const [method, path, status, type] of [
    ['HEAD', '/iceberg/v1/namespaces/topics', 204],
    ['HEAD', '/iceberg/v1/namespaces/topics%1Fshop/tables/orders', 204],
    ['HEAD', `${tables}/missing`, 404],
    ['GET', `${tables}/__consumer_offsets`, 404, 'NoSuchTableException'],
    ['GET', '/iceberg/v1/namespaces/other/tables', 404, 'NoSuchNamespaceException'],
    ['GET', '/iceberg/v1/namespaces/topics/views', 404, 'NotFoundException'],
    ['GET', `${tables}/%zz`, 400, 'BadRequestException'],
    ['DELETE', `${tables}/shop.orders`, 403, 'ForbiddenException'],
  ] as const) {
    const answer = await ask(1, path, basic('admin'), { method })
    assert.deepEqual([answer.status, answer.error?.type], [status, type], `${method} ${path}`)
  }
})

test('ACLs decide what a password or its token may list and load, on every broker', async () => {
  for (const name of ['described', 'read', 'hidden']) await cluster.createTopic(name, brokers[0]!, 1, { 'bayou.current.table': 'true' })
  await commitColumns(cluster.store, 'current/read', 0, ['id'])
  const current = '/iceberg/v1/namespaces/current/tables'
  const acl = { resourceType: 2, resourcePatternType: 3, principal: 'User:alice', host: '*', permissionType: 3 }
  const creations = [
    { ...acl, resourceName: 'described', operation: 8 },
    { ...acl, resourceName: 'read', operation: 3 },
  ]
  await clients[0]!.send(CreateAcls, 3, { creations })
  await cluster.sync()
  const grant = (form: Record<string, string>, authorization = ''): Promise<Answer> =>
    ask(0, '/iceberg/v1/oauth/tokens', authorization, { method: 'POST', body: new URLSearchParams(form) })
  const login = { grant_type: 'client_credentials', client_id: 'alice', client_secret: 'alice-secret' }
  const token = `Bearer ${String((await grant(login))['access_token'])}`
  const renewed = await grant({ grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange' }, token)
  for (const alice of [basic('alice'), token, `Bearer ${String(renewed['access_token'])}`]) {
    assert.deepEqual(
      (await ask(1, tables, alice))['identifiers'],
      ['described', 'read'].map(name => ({ namespace: ['topics'], name })),
    )
    assert.deepEqual(
      (await ask(1, current, alice))['identifiers'],
      ['described', 'read'].map(name => ({ namespace: ['current'], name })),
    )
    for (const path of [tables, current]) {
      const answers = await Promise.all(['read', 'described', 'hidden'].map(name => ask(1, `${path}/${name}`, alice)))
      assert.deepEqual(
        answers.map(({ status }) => status),
        [200, 403, 404],
      )
    }
  }
  assert.deepEqual(await store.list('topics/described/_iceberg'), [])
  assert.partialDeepStrictEqual(await grant({ ...login, client_secret: 'wrong' }), { status: 401, error: 'invalid_client' })
  assert.partialDeepStrictEqual(await grant({ grant_type: 'password' }), { status: 400, error: 'unsupported_grant_type' })
  assert.partialDeepStrictEqual(await ask(1, tables, ''), { status: 401, error: { type: 'NotAuthorizedException' } })
  assert.equal((await ask(1, '/v1/topics', token)).status, 401, 'a token counts only for the catalog')
})

test('a token ends with its time and with the password, and fits no other user', () => {
  const { users } = brokers[0]!.services
  const token = issueToken('alice', users, 0)!
  assert.equal(userOfToken(token, users, tokenLifeMs - 1), 'alice')
  assert.equal(userOfToken(token, users, tokenLifeMs), null)
  const changed = Object.create(users, {
    find: { value: (_: string, mechanism: 'SCRAM-SHA-256') => users.find('admin', mechanism) },
  }) as typeof users
  assert.equal(userOfToken(token, changed, 0), null)
  assert.equal(userOfToken(token.replace(/^[^~]+/, Buffer.from('admin').toString('base64url')), users, 0), null)
  for (let at = 0; at < token.length; at++)
    assert.equal(userOfToken(`${token.slice(0, at)}${token[at] === '1' ? '2' : '1'}${token.slice(at + 1)}`, users, 0), null)
})
