/** `bayou backup` and the schedule, with real brokers on directories. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { TestContext } from 'node:test'
import { Partitioners } from 'kafkajs'
import { listBackupNotes } from '../../storage/backup/notes.ts'
import { readTable } from '../../storage/backup/tables.ts'
import type { Manifest } from '../../storage/backup/target.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { TableUpkeep } from '../../storage/delta/upkeep.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { deltaCommitKey, schemaLogKey } from '../../storage/paths.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { clockBehind, eventually, patiently, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import type { EmbeddedBroker } from '../support/embedded-broker.ts'
import { kafkaOf, offsetsOf, recordsOf, variablesOf } from './support.ts'

const work = mkdtempSync(join(tmpdir(), 'bayou-backups-'))
after(() => rmSync(work, { recursive: true }))
const NEVER = ['--table-flush-interval-ms', '3600000']

const optionsOf = (name: string, args: string[]) => ({
  store: join(work, name),
  args: ['--num-partitions=4', '--sql-timeout-ms', '150000', ...args],
})

async function serve(t: TestContext, name: string, args: string[] = []): Promise<EmbeddedBroker> {
  const broker = await startEmbeddedBroker(optionsOf(name, args))
  t.after(() => broker.stop())
  return broker
}
/** For a broker that is killed, or whose exit matters. */
async function spawn(t: TestContext, name: string, args: string[] = []): Promise<TestBroker> {
  const broker = await startTestBroker(optionsOf(name, args))
  t.after(() => broker.kill())
  return broker
}
const on = (broker: EmbeddedBroker, line: string | string[], input = '') => output(variablesOf(broker), line, { input })
const backup = (line: string) => bayou({}, `backup ${line.replaceAll('@', `${work}/`)}`)
async function json<T = Manifest>(line: string): Promise<T> {
  const { code, out, error } = await backup(`${line} --json`)
  assert.equal(code, 0, error + out)
  return JSON.parse(out) as T
}
const lines = (from: number, count: number) =>
  Array.from({ length: count }, (_, i) => `{"n":${from + i},"r":"${Math.random()}"}\n`).join('')
const count = async (broker: EmbeddedBroker, table: string) =>
  Number(
    /\d+/.exec(
      await on(broker, ['sql', `SELECT count(*) AS n FROM ${table}`, '--json']).then(text =>
        JSON.stringify((JSON.parse(text) as { rows: unknown }).rows),
      ),
    )![0],
  )
const warningsOf = ({ log }: EmbeddedBroker) =>
  log.filter(({ level, msg }) => (level === 'warn' || level === 'error') && !String(msg).includes('super user'))

test('a restored cluster has everything, and one topic returns under a new name', { timeout: 200_000 }, async t => {
  const settings = [
    '--attach-allow',
    join(work, 'lake'),
    '--authorizer-class-name',
    'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    '--super-users',
    'User:ANONYMOUS',
  ]
  const lake = await serve(t, 'lake')
  await on(lake, 'produce clicks', 'one\ntwo\n')
  await lake.stop()

  const original = await serve(t, 'a', [...NEVER, ...settings])
  await on(original, 'topics create orders --partitions 4 --config bayou.value.format=json --config bayou.shard.partitions=2')
  await on(original, 'produce orders', lines(0, 20_000))
  assert.equal(await count(original, 'orders'), 20_000)
  await on(original, 'produce orders', lines(20_000, 10))
  await on(original, 'produce gone', 'kept\n')
  await on(original, 'topics delete gone')
  await on(original, 'groups reset billing --topic orders --to latest')
  await on(original, 'users create alice --new-password secret')
  await on(original, 'acls create --principal User:alice --operation read --topic orders')
  await on(original, ['attach', join(work, 'lake/topics/clicks')])
  writeFileSync(join(work, 'order.avsc'), '{"type":"record","name":"Order","fields":[{"name":"n","type":"long"}]}')
  await on(original, ['schemas', 'register', 'other-value', join(work, 'order.avsc')])
  const views = [
    'consume orders --until-end -v -p 0',
    'consume orders --until-end -v -p 3',
    'consume clicks --until-end -v',
    'users',
    'acls',
    'schemas',
  ]
  const look = async (broker: EmbeddedBroker) => {
    const admin = kafkaOf(broker.address).admin()
    const offsets = await offsetsOf(admin, 'billing', 'orders')
    await admin.disconnect()
    return [offsets, ...(await Promise.all(views.map(view => on(broker, view))))]
  }
  const [seen, orders] = [await look(original), await recordsOf(original, 'orders')]
  assert.equal(orders.length, 20_010)

  const first = await json('create @ta --store @a')
  assert.deepEqual(first.attachedTables, [{ topic: 'clicks', table: join(work, 'lake/topics/clicks') }])
  await on(original, 'produce orders', lines(30_000, 200))
  const second = await json('create @ta --store @a')
  assert.ok(second.copiedBytes < first.copiedBytes / 10, `${second.copiedBytes} after ${first.copiedBytes} bytes`)
  assert.match((await backup('list @ta')).out, new RegExp(`${first.id}[^]*${second.id}`))

  const { clusterId } = await json<{ clusterId: string }>(`restore @ta --store @a2 --at ${new Date(second.atMs - 1).toJSON()}`)
  assert.notEqual(clusterId, first.clusterId)
  const restored = await spawn(t, 'a2', settings)
  assert.deepEqual(await look(restored), seen)
  await on(restored, 'topics undelete gone')
  assert.equal(await on(restored, 'consume gone --until-end'), 'kept\n')
  await on(restored, 'produce orders', lines(40_000, 5))
  assert.equal(await count(restored, 'orders'), 20_015)
  assert.deepEqual(warningsOf(restored), [])
  await restored.kill()
  rmSync(join(work, 'a2/meta/snapshots'), { recursive: true })
  assert.equal((await recordsOf(await serve(t, 'a2', settings), 'orders')).length, 20_015)
  await fails(backup('create @ta --store @a2'), 1, /backups of another cluster/)

  await fails(backup('restore @ta --store @a --topic orders'), 1, /the topic orders exists; .* without --purge/)
  await fails(backup('restore @ta --store @a --topic none --as x'), 1, /has no topic none/)
  await fails(backup('restore @ta --store @a --topic orders --as a/b'), 1, /invalid/)
  await json(`restore @ta --store @a --topic orders --as earlier --id ${first.id}`)
  const attached = await backup('restore @ta --store @a --topic clicks --as clicks2')
  assert.match(attached.error, /lake\/topics\/clicks is not in the backup, which contains only the offsets of the attached topic clicks2/)
  assert.deepEqual(await recordsOf(original, 'earlier'), orders)
  assert.deepEqual(await recordsOf(original, 'clicks2'), await recordsOf(original, 'clicks'))
  await on(original, 'produce earlier', lines(50_000, 1))
  assert.deepEqual([await count(original, 'earlier'), await count(original, 'orders')], [20_011, 20_210])
  assert.deepEqual(warningsOf(original), [])
})

test('a killed cluster is backed up with the records behind an open transaction, and takes a topic while it is down', async t => {
  const broker = await spawn(t, 'b', [...NEVER, '--lane-store', join(work, 'b-lanes')])
  await on(broker, 'produce events', 'before\n')
  const producer = kafkaOf(broker.address).producer({ transactionalId: 'open', createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await (await producer.transaction()).send({ topic: 'events', messages: [{ partition: 0, value: 'open' }] })
  await on(broker, 'produce events -p 0', 'behind\n')
  await producer.disconnect()
  const values = async (from: EmbeddedBroker, topic: string) => (await recordsOf(from, topic)).map(({ value }) => value).sort()
  await broker.kill()
  await json('create @tb --store @b')
  await json('restore @tb --store @b2')
  const restored = await serve(t, 'b2')
  assert.deepEqual(await values(restored, 'events'), ['before', 'behind'])
  await restored.stop()

  // An orderly stop has flushed the state of the open transaction into its table.
  await (await serve(t, 'b', ['--lane-store', join(work, 'b-lanes')])).stop()
  await json('create @tb --store @b')
  await json('restore @tb --store @b2 --topic events --as again')
  const again = await serve(t, 'b2')
  for (const topic of ['events', 'again']) assert.deepEqual(await values(again, topic), ['before', 'behind'])
})

test('damage is found and never restored, and an expiry keeps what other backups need', async t => {
  const broker = await serve(t, 'c')
  await on(broker, 'produce events', lines(0, 100))
  await on(broker, 'produce brief', lines(0, 100))
  await broker.stop()
  // A log that begins with a checkpoint.
  const [store, checkpoints] = [await openStore(join(work, 'c'), realEnv), new InlineCheckpointEngine()]
  const table = new DeltaTable(store, realEnv, 'topics/events', { checkpoints })
  await table.load()
  assert.equal((await new TableUpkeep(store, realEnv, table, checkpoints).checkpoint()).kind, 'written')
  await store.delete([deltaCommitKey('topics/events', 0)])
  await fails(backup('create @c/inside --store @c'), 1, /overlap/)
  await fails(backup('create @c/inside --store @c --target-endpoint http://127.0.0.1:1'), 1, /overlap/)
  await assert.rejects(spawn(t, 'c', ['--backup-target', join(work, 'c/inside')]), /overlap/)
  await fails(backup('create @tc --store @nothing'), 1, /does not exist/)
  await fails(backup('create @tc --store @c --keep soon'), 2, /12h or 90d/)
  mkdirSync(join(work, 'used'))
  writeFileSync(join(work, 'used/file'), 'x')
  await fails(backup('create @used --store @c'), 1, /is not empty/)
  await fails(backup('list @used'), 1, /has no backups/)

  const first = await json('create @tc --store @c --keep forever')
  await fails(backup('restore @tc --store @c'), 1, /is not empty/)
  await fails(backup('restore @tc --store @c2 --at 2020-01-01'), 1, /no backup from 2020/)
  const [file] = globSync(join(work, 'tc/objects/topics/events/data/*'))
  const whole = readFileSync(file!)
  writeFileSync(
    file!,
    whole.map((byte, i) => (i === 10 ? byte ^ 1 : byte)),
  )
  const verified = await backup('verify @tc')
  assert.equal(verified.code, 1)
  assert.match(verified.out, /is damaged\n.*events\/data.* has another checksum/)
  await fails(backup('restore @tc --store @c2'), 1, /has another checksum/)
  assert.ok(!existsSync(join(work, 'c2/meta/journal')))
  const full = await json('create @tc --store @c --full --keep 0s')
  await json('verify @tc')
  await json(`restore @tc --store @c2 --id ${first.id}`)
  assert.equal((await recordsOf(await serve(t, 'c2'), 'events')).length, 100)

  const next = await serve(t, 'c')
  await on(next, 'topics delete brief --purge')
  const third = await json<Manifest & { expired: string[] }>('create @tc --store @c')
  assert.deepEqual(third.expired, [full.id])
  assert.deepEqual(
    (await listBackupNotes(store)).map(({ id }) => id),
    [first.id, third.id],
  )
  assert.equal(globSync(join(work, 'tc/objects/topics/brief/data/*')).length > 0, true)
  assert.deepEqual(await json('expire @tc --before 0s'), { expired: [first.id], isSwept: true })
  assert.deepEqual(globSync(join(work, 'tc/objects/topics/brief/data/*')), [])
  await json('verify @tc')

  await next.stop()
  for (const lost of globSync(join(work, 'c/topics/events/data/*'))) rmSync(lost)
  const lack = /lacks .* that the store has lost: .*events\/data/
  const partial = await backup('create @tc2 --store @c')
  assert.deepEqual([partial.code, lack.test(partial.error)], [1, true])
  for (const command of ['list @tc2', 'verify @tc2', 'restore @tc2 --store @c3']) {
    const { code, error } = await backup(command)
    assert.deepEqual([code, lack.test(error)], [0, true], command)
  }
})

test('the last complete backup does not expire while later ones lack files', async t => {
  const broker = await serve(t, 'l')
  await on(broker, 'produce events', lines(0, 10))
  await broker.stop()
  const complete = await json('create @tl --store @l --keep 0s')
  const earlier = globSync(join(work, 'l/topics/events/data/*'))
  const next = await serve(t, 'l')
  await on(next, 'produce events', lines(10, 10))
  await next.stop()
  const lost = globSync(join(work, 'l/topics/events/data/*')).find(file => !earlier.includes(file))!
  renameSync(lost, join(work, 'lost'))

  const stays = new RegExp(`the backup ${complete.id} has expired, but stays`)
  for (const command of ['create @tl --store @l --keep 0s', 'expire @tl']) assert.match((await backup(command)).error, stays, command)
  const { backups } = await json<{ backups: Manifest[] }>('list @tl')
  assert.deepEqual([backups.length, backups[0]!.id], [2, complete.id])
  await json(`verify @tl --id ${complete.id}`)

  renameSync(join(work, 'lost'), lost)
  assert.deepEqual(
    (await json<{ expired: string[] }>('create @tl --store @l')).expired,
    backups.map(({ id }) => id),
  )
})

test('the coordinator makes backups on a schedule, and tells their age', async t => {
  const broker = await spawn(t, 'd', ['--backup-target', join(work, 'td'), '--backup-interval-ms', '2000', '--backup-retention-ms', '0'])
  await on(broker, 'produce events', 'one\n')
  const complete = () => broker.log.filter(({ msg }) => msg === 'a backup is complete').length
  const goal = complete() + 2
  await eventually('two more backups', () => complete() >= goal)
  assert.match(await (await fetch(`${broker.http}/metrics`)).text(), /^bayou_backup_age_seconds\{target=".*td"\} \d/m)
  assert.deepEqual(warningsOf(broker), [])
  assert.equal(await broker.stop(), 0)
  await json('restore @td --store @d2')
  assert.equal(await on(await serve(t, 'd2'), 'consume events --until-end'), 'one\n')
})

test('a current-state table is restored, and goes on with the records that it lacked', async t => {
  const broker = await spawn(t, 'e', ['--table-flush-interval-ms', '200'])
  await on(broker, 'topics create users --partitions 1 --config cleanup.policy=compact --config bayou.current.table=true')
  const [store, checkpoints] = [await openStore(work, realEnv), new InlineCheckpointEngine()]
  const rowsIn = async (name: string) => {
    const table = await readTable(store, realEnv.clock, `${name}/current/users`, checkpoints)
    return [...(table?.snapshot.allFiles() ?? [])].reduce((sum, { records = 0 }) => sum + records, 0)
  }
  await on(broker, 'produce users -K =', 'a=1\nb=1\na=2\n')
  await patiently('the table has two keys', async () => (await rowsIn('e')) === 2, 120_000)
  await on(broker, 'produce users -K =', 'c=1\n')
  await broker.kill()
  await json('create @te --store @e')
  await json('restore @te --store @e2')
  assert.equal(await rowsIn('e2'), await rowsIn('e'))
  const restored = await serve(t, 'e2', ['--table-flush-interval-ms', '200'])
  await patiently('the table has three keys', async () => (await rowsIn('e2')) === 3, 120_000)
  assert.deepEqual(warningsOf(restored), [])

  await on(restored, 'topics alter users --config cleanup.policy=compact,delete')
  await on(restored, 'topics trim users --before 4')
  await json('create @te2 --store @e2')
  await json('restore @te2 --store @e2 --topic users --as again')
  await on(restored, 'produce again -K =', 'd=1\n')
  assert.equal(await count(restored, 'current.again'), 4, 'rows outlive their records')
})

test('a restore warns of records that have expired since the backup, or keeps them', async t => {
  const broker = await serve(t, 'f', ['--topic-delete-delay-ms', '60000'])
  await on(broker, 'topics create brief --config retention.ms=1')
  for (const topic of ['brief', 'usual', 'gone']) await on(broker, `produce ${topic}`, 'one\n')
  await on(broker, 'topics delete gone')
  const keptUntil = async (one: EmbeddedBroker) => /"keptUntil":"?([^,"}]+)/.exec(await on(one, 'topics list --deleted --json'))![1]!
  const before = await keptUntil(broker)
  await json('create @tf --store @f')
  assert.match((await backup('restore @tf --store @f1')).error, /retention may delete most records .* in brief\. --keep-records/)
  assert.equal((await backup('restore @tf --store @f2 --keep-records')).error, '')
  const restored = await serve(t, 'f2', ['--log-retention-ms', '1', '--log-retention-check-interval-ms', '50'])
  await on(restored, 'produce new', 'one\n')
  await patiently('retention', async () => (await recordsOf(restored, 'new')).length === 0)
  for (const topic of ['brief', 'usual']) assert.equal((await recordsOf(restored, topic)).length, 1)
  assert.ok((await keptUntil(restored)) > before)
})

test('a restore does not renew the age of records, whether they were flushed or not', async t => {
  const old = await startTestBroker({ ...optionsOf('aged', NEVER), env: clockBehind(7_200_000) })
  t.after(() => old.kill())
  await on(old, 'topics create hourly --partitions 1 --config retention.ms=3600000')
  const now = Date.now
  const clock = t.mock.method(Date, 'now', () => now() - 7_200_000)
  await on(old, 'produce usual', 'one\n')
  let sent = 0
  await eventually('a backup with a record that is not flushed', async () => {
    await on(old, 'produce hourly', `${++sent}\n`)
    return existsSync(join(work, 'taged/backups', (await json('create @taged --store @aged')).id, 'batches/0'))
  })
  clock.mock.restore()
  await json('restore @taged --store @aged2')
  const restored = await serve(t, 'aged2', ['--log-retention-check-interval-ms', '50', '--table-flush-interval-ms', '50'])
  await patiently('retention', async () => (await recordsOf(restored, 'hourly')).length === 0)
  assert.equal((await recordsOf(restored, 'usual')).length, 1)
})

test('no broker starts on a restore that has broken off, and only the same backup goes on there', async t => {
  const broker = await serve(t, 'g', NEVER)
  let [id, batches, sent] = ['', '', 0]
  // The first records of a topic are flushed soon, whatever its interval is. The pauses then double.
  await eventually('a backup with a record that is not flushed', async () => {
    await on(broker, 'produce events', `${++sent}\n`)
    id = (await json('create @tg --store @g')).id
    return existsSync((batches = join(work, 'tg/backups', id, 'batches/0')))
  })
  renameSync(batches, `${batches}.away`)
  await fails(backup('restore @tg --store @g2'), 1, /is missing/)
  await assert.rejects(spawn(t, 'g2'), /a restore is filling this store/)
  renameSync(`${batches}.away`, batches)
  await json('create @tg --store @g')
  await fails(backup('restore @tg --store @g2'), 1, new RegExp(`Go on with --id ${id}`))
  await json(`restore @tg --store @g2 --id ${id}`)
  assert.equal((await recordsOf(await serve(t, 'g2'), 'events')).length, sent)
})

test('a copy of the store does not write to its backups, but the same store under another path does', async t => {
  const broker = await serve(t, 'h')
  await on(broker, 'produce events', 'one\n')
  await broker.stop()
  await json('create @th --store @h')
  cpSync(join(work, 'h'), join(work, 'h-copy'), { recursive: true })
  await fails(backup('create @th --store @h-copy'), 1, /holds the backups of .*h, of which .*h-copy is a copy/)
  symlinkSync(join(work, 'h'), join(work, 'h-link'))
  await json('create @th --store @h-link')
  renameSync(join(work, 'h'), join(work, 'h-moved'))
  await json('create @th --store @h-moved')
})

test('backups outlive their label, the damage of another one, and that of a file in the store', async t => {
  const broker = await serve(t, 'i')
  await on(broker, 'produce events', 'one\n')
  await broker.stop()
  const first = await json('create @ti --store @i')
  await eventually('a later second', () => Date.now() > first.startedMs + 2000)
  const [file] = globSync(join(work, 'i/topics/events/data/*'))
  writeFileSync(file!, Buffer.alloc(readFileSync(file!).length))
  assert.match((await backup('create @ti --store @i --full')).error, /is damaged in the store. This backup has its earlier copy/)
  rmSync(join(work, 'ti/bayou-backups.json'))
  writeFileSync(join(work, `ti/manifests/${first.id}.json`), '{')
  await fails(backup(`restore @ti --store @i2 --at ${new Date(first.atMs).toJSON()}`), 1, /is damaged/)
  await fails(backup('restore @ti --store @i2'), 1, /do not name their original store/)
  await json('restore @ti --store @i2 --allow-incomplete-erasures')
  assert.equal(await on(await serve(t, 'i2'), 'consume events --until-end'), 'one\n')
  await fails(backup('create @ti --store @i2'), 1, /backups of another cluster/)
  assert.match((await backup('create @ti --store @i')).error, new RegExp(`keeps the files .* expire --id ${first.id}`))
  mkdirSync(join(work, 'i/meta/schemas/log'), { recursive: true })
  for (const version of [1, 3]) writeFileSync(join(work, 'i', schemaLogKey(version)), '{}')
  assert.match((await backup('create @ti --store @i')).error, /meta\/schemas\/log\/0+2\.json is missing in the store/)
  assert.deepEqual(await json(`expire @ti --id ${first.id}`), { expired: [first.id], isSwept: true })
  await json('verify @ti')
})
