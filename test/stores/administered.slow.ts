/** What the administrator of a real MinIO does while Bayou runs (docs/MINIO.md, "In production"). */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { startMinio } from '../../scripts/minio.ts'
import { variablesFor } from '../../scripts/s3-bucket.ts'
import { checkVersioning } from '../../src/doctor/bucket.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { openBucket } from '../../storage/objects/open-store.ts'
import { laneMessageKey } from '../../storage/paths.ts'
import { produce, produceOk } from '../api/support.ts'
import { READS_ONLY, eventually } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { testEnv } from '../support/env.ts'
import { fillByProducing, largeBatch } from '../support/filling.ts'
import { RawClient } from '../support/raw-client.ts'
import { CompanyMinio, noCompanyMinio as skip } from './company-minio.ts'
import { LoadedCluster } from './loaded-cluster.ts'

const FULL = /The object store is full.*bayou topics delete --purge/
const apiOf = ({ http }: TestBroker) => httpClient({ url: http })
const textOf = async ({ http }: TestBroker, path: string): Promise<string> => await (await fetch(http + path)).text()
const soon = <T>(what: string, check: () => Promise<T>) => eventually(what, () => sleep(500).then(check), 180_000)

async function send(broker: TestBroker, topic: string, ...values: string[]): Promise<void> {
  await apiOf(broker).call('POST /topics/:topic/records', { topic, records: values.map(value => ({ value, partition: 0 })) })
}

function register({ http }: TestBroker, type: string): Promise<Response> {
  const body = JSON.stringify({ schema: JSON.stringify(type) })
  return fetch(`${http}/subjects/${type}/versions`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
}

async function flush(broker: TestBroker, topic: string, ...values: string[]): Promise<void> {
  await send(broker, topic, ...values)
  await soon('a flush', async () => !/"unflushedRecords": ?[1-9]/.test(await textOf(broker, `/v1/topics/${topic}`)))
}

async function assertOrders(broker: TestBroker, ...values: string[]): Promise<void> {
  const { records } = await apiOf(broker).call('GET /topics/:topic/records', { topic: 'orders', from: 'earliest' })
  assert.deepEqual(
    records.map(({ value }) => value),
    values,
  )
}

/** Waits until the doctor has an error, and checks that the log, the metrics and the console have it too. */
async function assertError(broker: TestBroker, code: string, text: RegExp): Promise<void> {
  const api = apiOf(broker)
  const { message } = await soon(code, async () =>
    (await api.call('GET /doctor', {})).findings.find(({ id, severity }) => id === code && severity === 'error'),
  )
  assert.match(message, text)
  await eventually('the log', () => broker.log.some(line => line['code'] === code && line['level'] === 'error'))
  assert.ok((await textOf(broker, '/metrics')).includes(`bayou_store_findings{code="${code}",severity="error"} 1`))
  assert.match((await api.call('GET /overview', {})).health.reasons.join('\n'), text)
}

test('new keys, a rule that expires objects, and a deleted journal', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const broker = await minio.startBroker()
  await flush(broker, 'orders', 'first')

  // The new user may not read the rules.
  await minio.sh(`sed -i 's/"s3:GetLifecycleConfiguration",//' bayou-policy.json; mc admin policy create company less bayou-policy.json
    mc admin user add company renewed renewed-secret; mc admin policy attach company less --user renewed`)
  minio.useKeys('renewed')
  await minio.sh('mc admin user remove company brokers')
  await send(broker, 'orders', 'second')
  assert.match(await minio.sh('bayou doctor --store s3://lake/prod'), /^0 errors/m)

  const [, rule] = /ID `(\w+)`/.exec(await minio.sh('mc ilm rule add company/lake --expire-days 30'))!
  await assertError(broker, 'store.expiry', new RegExp(`"${rule}" deletes .* by \\d{4}-\\d\\d-\\d\\d`))

  assert.partialDeepStrictEqual(await (await register(broker, 'int')).json(), { id: 1 })
  await minio.sh('mc rm --recursive --force company/lake/prod/meta/')
  await assertError(broker, 'store.journal', /restored them from memory/)
  await send(broker, 'orders', 'third')
  await broker.kill()
  const next = await minio.startBroker()
  await assertOrders(next, 'first', 'second', 'third')
  assert.partialDeepStrictEqual(await (await register(next, 'long')).json(), { id: 2 })
})

test('a key that is overwritten keeps few versions, other keys keep all, and Object Lock is a warning', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  let chance = 0.5
  const env = { ...testEnv(), random: () => chance, variables: minio.env }
  const store = await openBucket('s3://lake/prod', env, { s3: { endpoint: minio.env['AWS_ENDPOINT_URL']! } })
  t.after(() => store.close())
  const keys = ['topics/a/data/file', 'meta/brokers/1', 'meta/brokers/10']
  for (let n = 0; n < 20; n++) await Promise.all(keys.map(key => store.put(key, [Uint8Array.of(n)])))
  chance = 0
  for (const key of keys.slice(0, 2)) await store.put(key, [Uint8Array.of(20)])
  await soon('the pruning', async () => {
    const listed = await minio.sh('mc ls --versions --recursive company/lake/prod')
    return keys.map(key => listed.split(`${key}\n`).length - 1).join() === '21,11,20'
  })
  assert.deepEqual([...(await store.get(keys[1]!))!], [20])

  // A message of a tunnel leaves no delete marker, also if its write was repeated.
  const message = laneMessageKey(1, 1, 2, 1)
  for (const key of [message, message, `${message}0`]) await store.put(key, [Uint8Array.of(1)])
  await store.delete([message])
  assert.match(await minio.sh('mc ls --versions --recursive company/lake/prod/lanes/'), /^.* PUT .*message-2-10\n$/)

  await minio.sh(`mc mb --with-lock company/locked; mc retention set --default governance 1d company/locked
    mc admin policy attach company readwrite --user brokers`)
  const locked = await openBucket('s3://locked/prod', env, { s3: { endpoint: minio.env['AWS_ENDPOINT_URL']! } })
  t.after(() => locked.close())
  await locked.put(message, [Uint8Array.of(1)])
  await locked.delete([message])
  assert.equal(await locked.head(message), null)
  await eventually('a refusal', () => locked.put(keys[1]!, []).then(() => locked.pruningRefusal), 30_000)
  assert.match(JSON.stringify(await checkVersioning(locked)), /"warning"[^}]*frequently overwritten objects cannot be deleted/)
})

for (const remedy of ['topics alter logs --config retention.ms=1', 'topics delete logs --purge'])
  test(`a quota that producers have used up is freed by ${remedy}`, { skip }, async t => {
    const minio = await CompanyMinio.start(t)
    const broker = await minio.startBroker('--num-partitions', '1')
    for (const topic of ['logs', 'orders']) await flush(broker, topic, 'first')
    // MinIO's scanner learns the size of a bucket late, so the quota is set when most of it is in use, and then approached slowly.
    const client = await RawClient.connect(broker.address)
    t.after(() => client.close())
    for (let n = 0; n < 20; n++) await produceOk(client, { name: 'logs' }, largeBatch())
    await flush(broker, 'logs', 'last')
    const usedBytes = async () => (JSON.parse(await minio.sh('mc du --versions --json company/lake')) as { size: number }).size
    const quotaBytes = (await usedBytes()) + 2_000_000
    await minio.sh(`mc quota set company/lake --size ${quotaBytes}`)
    await fillByProducing(broker, 'logs', 2000)
    await soon(remedy, () => minio.sh(`bayou ${remedy} --yes`).then(Boolean, () => false))
    await soon('a batch', async () => (await produce(client, { name: 'orders' }, largeBatch(), { timeoutMs: 2000 })).errorCode === 0)
  })

test('a backup goes to a second MinIO with other keys, by command and on a schedule, and is restored from there', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const second = await startMinio({ dir: join(minio.folder, 'second') })
  try {
    const target = (prefix: string): string => `s3://${second.bucket}/${prefix} --target-endpoint ${second.endpoint}`
    await flush(await minio.startBroker(), 'orders', 'first')
    await assert.rejects(minio.sh(`bayou backup create ${target('manual')} --store s3://lake/prod`), /InvalidAccessKeyId|403/)
    Object.assign(minio.env, {
      BACKUP_AWS_ACCESS_KEY_ID: second.env['AWS_ACCESS_KEY_ID'],
      BACKUP_AWS_SECRET_ACCESS_KEY: second.env['AWS_SECRET_ACCESS_KEY'],
    })
    await minio.sh(`bayou backup create ${target('manual')} --store s3://lake/prod`)
    await minio.sh(`bayou backup restore ${target('manual')} --store s3://lake/prod --topic orders --as copy`)
    assert.match(await minio.sh('bayou consume copy --until-end'), /first/)

    const schedule = ['--backup-target', `s3://${second.bucket}/hourly`, '--backup-target-endpoint', second.endpoint]
    await minio.startBroker(...schedule, '--backup-interval-ms', '1000')
    await soon('a scheduled backup', () =>
      minio.sh(`bayou backup verify ${target('hourly')}`).then(
        text => /is intact/.test(text),
        () => false,
      ),
    )
  } finally {
    await second.stop()
  }
})

test('at its quota, a bucket with versions is emptied by commands, also after a restart, and writes resume', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  let broker = await minio.startBroker()
  await flush(broker, 'orders', 'first')
  // Each takes 2 MB in the write-ahead log, and at least 1.5 MB in its table.
  for (const topic of ['logs', 'traces'])
    await flush(broker, topic, ...Array.from({ length: 4 }, () => randomBytes(375_000).toString('base64')))
  await apiOf(broker).call('DELETE /topics/:topic', { topic: 'traces' })
  const fill = async (): Promise<void> => {
    const { size } = JSON.parse(await minio.sh('mc du --versions --json company/lake')) as { size: number }
    await minio.sh(`mc quota set company/lake --size ${size - 500_000}`)
    await soon('the quota', () =>
      minio.sh('mc cp bayou-policy.json company/lake/other').then(
        () => false,
        (error: Error) => /quota/i.test(error.message),
      ),
    )
  }

  await fill()
  await assert.rejects(minio.sh('bayou topics alter orders --config retention.ms=86400000 --yes'), FULL)
  await assertError(broker, 'store.full', /out of space/)
  assert.match(await minio.sh('bayou topics delete logs --purge --yes'), /logs stays listed until/)
  await soon('the deletion', async () => !(await textOf(broker, '/api/v1/topics')).includes('logs'))
  await flush(broker, 'orders', 'second')

  await fill()
  await broker.kill()
  broker = await minio.startBroker()
  assert.ok(broker.log.some(({ msg }) => msg === READS_ONLY))
  assert.match(await minio.sh('bayou topics purge traces --yes'), /only the files of traces are deleted/)
  assert.equal(await minio.sh('mc ls --versions --recursive company/lake/prod/topics/traces/ | grep PUT || true'), '')
  // A start asks for more room than this small bucket has.
  await minio.sh('mc quota clear company/lake')
  await soon('the start', async () => broker.log.some(({ msg }) => msg === 'ready'))
  await minio.sh('bayou topics purge traces --yes')
  await send(broker, 'orders', 'third')
  await assertOrders(broker, 'first', 'second', 'third')
})

test('in a bucket that takes only small writes, a trim names the cure, and a purge frees the versions', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const broker = await minio.startBroker()
  const large = (): string => randomBytes(600_000).toString('base64')
  await flush(broker, 'orders', 'first')
  await flush(broker, 'logs', large(), large(), large())
  const { size } = JSON.parse(await minio.sh('mc du --versions --json company/lake')) as { size: number }
  await minio.sh(`mc quota set company/lake --size ${size + 400_000}; head -c 500000 /dev/zero >filler`)
  await soon('the quota', async () =>
    /quota/i.test(await minio.sh('mc cp filler company/lake/ && mc rm --versions --force company/lake/filler || true')),
  )
  await Promise.all([
    assert.rejects(send(broker, 'orders', large())),
    assertError(broker, 'store.full', /out of space/).then(() =>
      assert.rejects(minio.sh('bayou topics trim logs -p 0 --before 1 --yes'), FULL),
    ),
  ])
  assert.doesNotMatch(await minio.sh('bayou topics delete logs --purge --yes'), /stays listed/)
  assert.equal(await minio.sh('mc ls --versions --recursive company/lake/prod/topics/logs/data/ | grep PUT || true'), '')
  await soon('a write', () =>
    send(broker, 'orders', 'second').then(
      () => true,
      () => false,
    ),
  )
})

test('with site replication, brokers report their site, and the second site has the records after a stop', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const second = await startMinio({ dir: join(minio.folder, 'second') })
  const severityAt = async (broker: TestBroker) =>
    (await apiOf(broker).call('GET /doctor', {})).findings.find(({ id }) => id === 'store.replication')?.severity
  try {
    minio.env['MC_HOST_second'] = second.endpoint.replace(
      '//',
      `//${second.env['AWS_ACCESS_KEY_ID']}:${second.env['AWS_SECRET_ACCESS_KEY']}@`,
    )
    await minio.sh(`mc rb second/${second.bucket}; mc admin replicate add company second`)
    const first = await minio.startBroker()
    await send(first, 'orders', 'first')
    assert.equal(await severityAt(first), 'info')
    await first.stop()
    await soon('the replication', async () => !/^[<!] /m.test(await minio.sh('mc diff company/lake second/lake')))
    minio.env['AWS_ENDPOINT_URL'] = second.endpoint
    const next = await minio.startBroker()
    await assertOrders(next, 'first')
    assert.equal(await severityAt(next), 'warning')
    assert.ok((await textOf(next, '/metrics')).includes('bayou_store_findings{code="store.replication",severity="warning"} 1'))
    await next.kill()
  } finally {
    await second.stop()
  }
})

test('versioning is turned on and suspended under load, and no client gets an error', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  await minio.sh('mc mb company/plain')
  const cluster = await LoadedCluster.start(t, { url: 's3://plain', env: variablesFor(minio.env['AWS_ENDPOINT_URL']!) })
  for (const change of ['enable', 'suspend']) {
    Object.assign(cluster, { errors: 0, longestMs: 0 })
    await minio.sh(`mc version ${change} company/plain`)
    await cluster.progress(`after ${change}`)
    assert.equal(cluster.errors, 0)
    t.diagnostic(`${change}: the longest acknowledgement took ${Math.round(cluster.longestMs)} ms`)
  }
  await cluster.assertNothingLost()
  assert.deepEqual(
    cluster.brokers.flatMap(({ log }) => log.filter(({ level }) => level === 'error')),
    [],
  )
})

test('a second pool halts the brokers, and the move to one pool keeps the records', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const brokers = await Promise.all(['1', '2'].map(id => minio.startBroker('--node-id', id)))
  await flush(brokers[0]!, 'orders', 'first')
  await send(brokers[0]!, 'orders', 'second')
  await minio.restart('old', 'new')
  for (const broker of brokers) {
    await assertError(broker, 'store.guarantees', /several writers (to )?create the same key/)
    assert.match(await textOf(broker, '/health/ready'), /halted/)
    assert.match(await (await register(broker, 'int')).text(), /only reads are served/)
  }
  await Promise.all([assert.rejects(send(brokers[0]!, 'orders', 'refused')), assert.rejects(minio.startBroker(), /several pools/)])

  assert.deepEqual(await Promise.all(brokers.map(broker => broker.stop())), [0, 0])
  minio.env['OLD_POOL'] = join(minio.folder, 'old/drive{1...4}')
  await minio.block('decommission start')
  await minio.restart('new')
  assert.match(await minio.sh('bayou doctor --store s3://lake/prod --verify'), /^0 errors/m)
  const [broker] = await Promise.all(['1', '2'].map(id => minio.startBroker('--node-id', id)))
  await send(broker!, 'orders', 'third')
  await assertOrders(broker!, 'first', 'second', 'third')
})

test('compression, encryption, a new drive, a frozen service, replication and a tier', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const second = await startMinio({ dir: join(minio.folder, 'second') })
  try {
    const { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: secret } = second.env
    minio.env['MC_HOST_second'] = second.endpoint.replace('//', `//${user}:${secret}@`)
    await minio.sh(`mc mb --with-versioning second/lake; mc replicate add company/lake --remote-bucket "$MC_HOST_second/lake"
      mc admin config set company compression enable=on allow_encryption=on extensions= mime_types=`)
    const broker = await minio.startBroker()
    const values = ['compressed'.repeat(5000), 'healed', 'thawed', 'encrypted']
    await flush(broker, 'orders', values[0]!)
    await minio.sh(
      'mv old/drive1/lake lost; mc admin heal --recursive --force --json company/lake; test -d old/drive1/lake/prod/topics/orders',
    )
    await flush(broker, 'orders', values[1]!)
    await minio.sh('mc admin service freeze company')
    await Promise.all([flush(broker, 'orders', values[2]!), minio.sh('sleep 2; mc admin service unfreeze company')])

    assert.match(await minio.sh('bayou doctor --store s3://lake/prod'), /^info .*The bucket is replicated/m)
    const atSecond = `AWS_ENDPOINT_URL=${second.endpoint} AWS_ACCESS_KEY_ID_FILE= AWS_ACCESS_KEY_ID=${user} AWS_SECRET_ACCESS_KEY=${secret}`
    await soon('the replica', async () =>
      /^warning .*replicated from another site/m.test(await minio.sh(`${atSecond} bayou doctor --store s3://lake/prod || true`)),
    )

    await minio.sh(`mc replicate rm --all --force company/lake; mc encrypt set sse-s3 company/lake
      mc ilm tier add minio company COLD --endpoint ${second.endpoint} --access-key ${user} --secret-key ${secret} --bucket ${second.bucket}
      mc ilm rule add company/lake --prefix prod/topics/ --transition-days 0 --transition-tier COLD`)
    await flush(broker, 'orders', values[3]!)
    await soon('the transition', async () => / COLD /.test(await minio.sh('mc ls company/lake/prod/topics/orders/data/')))
    await broker.kill()
    await assertOrders(await minio.startBroker(), ...values)
    assert.match(await minio.sh('bayou doctor --store s3://lake/prod --verify'), /^0 errors/m)
  } finally {
    await second.stop()
  }
})
