/** `bayou apply` against a broker with ACLs. The tests build on each other. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, test } from 'node:test'
import pino from 'pino'
import { stringify } from 'yaml'
import { changeDerivation } from '../../src/derive/changes.ts'
import { apiAt, login, urlOf } from '../admin/support.ts'
import { bayou, fails } from '../cli/support.ts'
import { flags, send, statusWhen } from '../derive/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { shareParser } from './shared-parser.ts'
import { avro, secured, shop } from './support.ts'

shareParser()
const cluster = await TestCluster.start(0, { flags: { ...flags, ...secured, '--sasl-users': 'root:secret, ann:secret' } })
after(() => cluster.stop())
const logged: string[] = []
const broker = await cluster.add(0, {}, { log: pino({}, { write: line => void logged.push(line) }) })
const { topics, schemas, journal } = broker.services

const root = apiAt(urlOf(broker), login('root', 'secret'))
const environmentOf = (user: string) => ({ BAYOU_URL: urlOf(broker), BAYOU_USER: user, BAYOU_PASSWORD: 'secret' })

function apply(file: object, more = '', user = 'root') {
  return bayou(environmentOf(user), `apply -f - ${more}`.trim(), { input: stringify(file, { lineWidth: 0 }) })
}

async function prints(result: ReturnType<typeof apply>, code: number, ...patterns: readonly RegExp[]): Promise<void> {
  const { code: actual, out, error } = await result
  assert.equal(actual, code, out + error)
  for (const pattern of patterns) assert.match(out, pattern)
}

/** A write replaces these objects, even if it has the same values. */
async function writesNothing(work: () => Promise<unknown>): Promise<void> {
  const state = async (): Promise<unknown[]> => [
    (await cluster.store.list('meta/schemas/log/')).length,
    ...journal.state.resources.values(),
    ...[...topics.all()].filter(({ internal }) => !internal),
  ]
  const before = await state()
  await work()
  assert.deepEqual(
    (await state()).filter((one, at) => one !== before[at]),
    [],
  )
}

test('a dry run and a second run write nothing, and an empty file deletes nothing', async () => {
  await writesNothing(() =>
    prints(apply(shop, '--dry-run'), 0, /^\+ topic orders\n {4}partitions: 2\n/, /^0 applied, 5 to apply, 0 unchanged/m),
  )
  await prints(apply(shop), 0, /^5 applied, 0 unchanged/m)
  assert.partialDeepStrictEqual(topics.byName('masked'), { partitions: 2, derivation: { owner: 'root' } })
  assert.match(logged.join(''), /"allowed":\["CREATE TOPIC orders"\].*"administration"/)
  await prints(apply({}), 0)
  await writesNothing(() => prints(apply(shop), 0, /^0 applied, 5 unchanged\.\n$/))
})

test('one problem keeps the whole file from being applied', async () => {
  // The guard against loss protects only a topic that has records.
  await send(root, 'orders', [Buffer.from('\0\0\0\0\u0001\u0002a\u0002b')])
  await statusWhen(root, 'masked', ({ lag }) => lag === 0)
  await writesNothing(async () => {
    const fresh = { name: 'fresh' }
    await fails(apply({ topics: [fresh, { nme: 'x' }] }), 2, /line 3: topics\[1\]\.nme/)
    await fails(apply({}, '-f other'), 2, /one file at a time/)
    const file = {
      topics: [fresh, { name: 'orders', partitions: 1, configs: { 'retention.ms': 1 } }],
      schemas: [
        { subject: 'orders-value', schema: avro('id', 'more') },
        { subject: 'broken', schema: '{' },
      ],
      derived: [
        { name: 'a', sql: 'SELEC id FROM fresh' },
        { name: 'b', sql: 'SELECT nope FROM masked' },
        { name: 'c', sql: 'FROM orders', owner: 'ann' },
      ],
    }
    const problems = [
      /line 3: orders has 2 partitions.*allowDataLoss/,
      /line 8: The schema is incompatible/,
      /line 10: Invalid schema/,
      /line 15: .*nope/,
    ]
    await prints(apply(file), 1, ...problems, /The declared owner is ann/, /^0 applied, 1 to apply, 6 refused/m)
    await prints(apply({ derived: [{ name: 'orders', sql: 'FROM masked' }] }), 1, /already exists as a regular topic/)
  })
})

test('the caller needs the right for each change, and learns nothing without one', async () => {
  await fails(apply(shop, '', 'ann'), 1, /requires DESCRIBE on the cluster/)
  await prints(apply({ acls: ['CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:ann'] }), 0)
  await writesNothing(() => prints(apply(shop, '', 'ann'), 1, /^0 applied, 4 refused, 1 unchanged/m))
  const rights = ['TOPIC:LITERAL:*', 'CLUSTER:LITERAL:kafka-cluster'].flatMap(on => [
    `${on} ALLOW DESCRIBE`,
    `${on} ALLOW DESCRIBE_CONFIGS`,
  ])
  await prints(apply({ acls: [...rights, 'TOPIC:PREFIXED:ann- ALLOW ALL'].map(right => `${right} * User:ann`) }), 0)
  const file = {
    topics: [{ name: 'fresh' }, { name: 'orders', partitions: 3 }, { name: 'ann-a', configs: { 'bayou.attach.table': 'topics/orders' } }],
    schemas: [{ subject: 'orders-value', schema: avro('id') }],
    derived: [
      { name: 'masked', sql: 'FROM orders' },
      { name: 'ann-copy', sql: 'FROM orders' },
    ],
    quotas: [{ user: 'ann', limits: { consumer_byte_rate: null } }],
    acls: ['TOPIC:LITERAL:orders ALLOW READ * User:ann'],
  }
  await writesNothing(async () => {
    const needed = Array.from((await apply(file, '', 'ann')).out.matchAll(/requires ([A-Z_]+)/g), ([, operation]) => operation)
    assert.equal(needed.join(' '), 'CREATE ALTER ALTER WRITE ALTER_CONFIGS READ ALTER_CONFIGS ALTER')
  })
  await prints(apply({ topics: [{ name: 'ann-own' }] }, '', 'ann'), 0)
  assert.equal(topics.byName('ann-own')?.partitionsOwner, 'ann')
})

test('changes that depend on each other are applied, and the former file undoes what it can', async () => {
  const file = {
    schemas: [
      { subject: 'orders-value', schema: avro('id', 'email', 'city'), compatibility: 'FORWARD' },
      { subject: 'lists', schema: '{"type":"array","items":"Order"}', references: [{ name: 'Order', subject: 'orders-value' }] },
    ],
    derived: [{ name: 'masked', sql: 'SELECT id, city FROM orders', onError: 'list', skipFiltered: true, configs: { 'retention.ms': -1 } }],
    quotas: [{ user: 'ann', limits: { consumer_byte_rate: null } }],
  }
  await prints(apply(file), 0, /version: 1 -> 2/, /onError: stop -> list/, /consumer_byte_rate: 1000000 -> removed/, /^4 applied/m)
  await writesNothing(() => prints(apply(file), 0, /^0 applied, 4 unchanged/))
  await prints(apply(shop), 0, /^2 applied, 3 unchanged/m)
  // A file without onError keeps the topic's choice, which may be the default of an older release.
  assert.partialDeepStrictEqual(topics.byName('masked')?.derivation, { sql: 'SELECT id FROM orders', onError: 'list' })
  assert.match((await schemas.latest('orders-value'))!.text, /city/)
})

test('the output says what stays of an earlier file, and its advice changes that', async () => {
  const { schemas: reverted } = shop
  const [, method, path] = /^note: line 2: .*version 2 remains the latest.* (DELETE) (\S+)$/m.exec(
    (await apply({ schemas: reverted })).out,
  )!
  const ask = (to: string) => fetch(`${urlOf(broker)}${to}`, { method: method!, headers: login('root', 'secret') })
  // It refers to that version.
  await ask('/subjects/lists')
  assert.equal((await ask(path!)).status, 200)
  await prints(apply({ schemas: reverted }), 0, /^0 applied, 1 unchanged\.\n$/)

  const removed = ["GROUP:PREFIXED:it's DENY READ 10.0.0.0/8 User:CN=a b", 'TOPIC:LITERAL:pii-* ALLOW READ * User:*']
  const idle = await apply({ acls: ['TOPIC:LITERAL:pii-* DENY READ * User:*'] })
  assert.match(`${idle.code} ${idle.error}`, /^2 .*line 2: .*would deny nothing/s)
  await prints(apply({ acls: removed }), 0, /^note: line 3: .*not as a wildcard/m)
  await prints(apply({ topics: shop.topics }), 0, /^0 applied, 1 unchanged\.\n$/)
  await prints(apply({ derived: shop.derived }), 0, /^0 applied, 1 unchanged\.\nnote: The ACL TOPIC:LITERAL:masked .*\n$/)
  for (const [, command] of (await apply({ acls: shop.acls })).out.matchAll(/To remove it: bayou (.*)/g)) {
    const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command} --yes`], { encoding: 'utf8' })
    await prints(bayou(environmentOf('root'), words.trimEnd().split('\n')), 0, /Deleted 1 ACL/)
  }
  await prints(apply({ acls: shop.acls }), 0, /^0 applied, 1 unchanged\.\n$/)
})

test('the caller takes over a derived topic only if its owner may not run it', async () => {
  const ownedBy = (owner: string) => changeDerivation(broker.services, topics.byName('masked')!, current => ({ ...current, owner }))
  await prints(apply({ acls: ['TOPIC:LITERAL:* ALLOW ALL * User:bob'] }), 0)
  await ownedBy('bob')
  await prints(apply({ derived: shop.derived }), 0, /^0 applied, 1 unchanged/)
  await ownedBy('ANONYMOUS')
  await statusWhen(root, 'masked', ({ state }) => state === 'stopped')
  await prints(apply({ derived: shop.derived }), 0, /owner: ANONYMOUS -> root/, /^1 applied/m)
  assert.partialDeepStrictEqual(topics.byName('masked')?.derivation, { owner: 'root', state: 'running' })
})
