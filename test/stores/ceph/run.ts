/**
 * Bayou on a real gateway of Ceph, which the first run downloads:
 *
 *   node --test --test-force-exit test/stores/ceph/run.ts
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { CreateBucketCommand, GetObjectCommand, PutBucketVersioningCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { credentials } from '../../../scripts/s3-bucket.ts'
import { examineStore } from '../../../src/doctor/without-broker.ts'
import { httpClient } from '../../../src/contract/http-client.ts'
import { createOnce } from '../../../storage/log/create-once.ts'
import { probeStore } from '../../../storage/objects/probe.ts'
import { TokenService } from '../../../storage/objects/s3/token-service.ts'
import { patiently } from '../../support/broker.ts'
import { noDeltaReaders as skip } from '../../support/delta-reader.ts'
import { testEnv } from '../../support/env.ts'
import { LoadedCluster } from '../loaded-cluster.ts'
import { openOn } from '../servers.ts'
import { describeContract, testKilledBrokers } from '../suites.ts'
import { startCeph } from './cluster.ts'

const dir = mkdtempSync(join(tmpdir(), 'bayou-ceph-'))
const ceph = await startCeph(dir)
after(() => ceph.stop().then(() => rmSync(dir, { recursive: true })))
const env = testEnv()
const s3 = { endpoint: ceph.env.AWS_ENDPOINT_URL, region: 'us-east-1', credentials }
const client = new S3Client({ ...s3, forcePathStyle: true, requestChecksumCalculation: 'WHEN_REQUIRED' })
const REMEDY = /Ceph does this in a bucket with versioning: suspend versioning/

let buckets = 0
async function newBucket() {
  const Bucket = `bucket-${++buckets}`
  await client.send(new CreateBucketCommand({ Bucket }))
  const versioning = Status => client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status } }))
  return { Bucket, url: `s3://${Bucket}`, env: ceph.env, versioning, stop() {} }
}

describeContract('ceph', { start: newBucket })
testKilledBrokers('ceph', { start: newBucket })

test('the doctor finds nothing wrong, unless the bucket has versioning', async () => {
  const { url, versioning } = await newBucket()
  const problems = async () =>
    (await examineStore(url, env, () => {}, { s3, withContract: true })).filter(({ id, severity }) => {
      return id !== 'store.latency' && (severity === 'error' || severity === 'warning')
    })
  assert.deepEqual(await problems(), [])
  await versioning('Enabled')
  assert.match(JSON.stringify(await problems()), REMEDY)
})

test('an object that the first write after the switch has replaced comes back', async t => {
  const bucket = await newBucket()
  const store = await openOn(bucket, 'p')
  t.after(() => store.close())
  await probeStore(store, env)
  const create = text => createOnce(store, env, 'entry', [Buffer.from(text)], found => Buffer.from(found).toString() === text)
  await create('first')
  await bucket.versioning('Enabled')
  await assert.rejects(create('second'), REMEDY)
  await bucket.versioning('Suspended')
  assert.equal(Buffer.from(await store.get('entry')).toString(), 'first')
  assert.deepEqual(
    (await store.list('')).map(({ key, bytes }) => [key, bytes]),
    [['entry', 5]],
  )
})

test('versioning is turned on under load: the brokers halt, and nothing is lost', { skip }, async t => {
  const bucket = await newBucket()
  const cluster = await LoadedCluster.start(t, bucket)
  const isHalted = broker => broker.log.some(line => line.code === 'store.guarantees' && line.msg.startsWith('halted'))
  // The brokers race for the entries of the journal.
  const created = []
  const creating = cluster.brokers.map(async (broker, id) => {
    for (let n = 0; !isHalted(broker) && !t.signal.aborted; n++) {
      const name = `team-${id}-${n}`
      const answer = await fetch(`${broker.http}/api/v1/topics`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ name, partitions: 1 }),
      })
      if (answer.ok) created.push(name)
    }
  })
  await patiently('topics are created', () => created.length >= 9)
  await bucket.versioning('Enabled')
  await patiently('all brokers halt', () => cluster.brokers.every(isHalted))
  for (const { log } of cluster.brokers) assert.match(JSON.stringify(log), REMEDY)
  await Promise.all([...creating, ...cluster.brokers.map(broker => broker.stop())])
  await assert.rejects(cluster.startBroker(0), REMEDY)

  await bucket.versioning('Suspended')
  await cluster.startAll()
  await cluster.progress('with suspended versioning')
  await cluster.assertNothingLost()
  const { topics } = await httpClient({ url: cluster.brokers[0].http }).call('GET /topics', {})
  assert.deepEqual(
    created.filter(name => !topics.some(topic => topic.name === name)),
    [],
  )
})

test('credentials for a table read only its current objects', async t => {
  const { Bucket, url, versioning } = await newBucket()
  const policy = (statement): string => JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] })
  const trust = policy({ Principal: { AWS: ['arn:aws:iam:::user/bayou'] }, Action: ['sts:AssumeRole'] })
  await ceph.admin('role', 'create', '--role-name=readers', `--assume-role-policy-doc=${trust}`)
  const rights = policy({ Action: ['s3:ListBucket', 's3:GetObject', 's3:GetObjectVersion', 's3:PutObject'], Resource: '*' })
  await ceph.admin('role-policy', 'put', '--role-name=readers', '--policy-name=all', `--policy-doc=${rights}`)
  const options = { ...s3, roleArn: 'arn:aws:iam:::role/readers', lifetimeMs: 3_600_000, deadlineMs: 60_000 }
  const [service, store] = await Promise.all([TokenService.open(`${url}/p`, env, options), openOn({ url, env: ceph.env }, 'p')])
  t.after(() => store.close())
  await service.verify(store)

  await versioning('Enabled')
  const put = Key => client.send(new PutObjectCommand({ Bucket, Key, Body: 'x' }))
  const { VersionId } = await put('p/topics/a/file')
  for (const key of ['p/topics/a/file', 'p/topics/ab/file']) await put(key)
  const reader = new S3Client({ ...s3, forcePathStyle: true, credentials: await service.issue('topics/a', 'analyst') })
  await reader.send(new GetObjectCommand({ Bucket, Key: 'p/topics/a/file' }))
  for (const command of [
    new GetObjectCommand({ Bucket, Key: 'p/topics/a/file', VersionId }),
    new GetObjectCommand({ Bucket, Key: 'p/topics/ab/file' }),
    new PutObjectCommand({ Bucket, Key: 'p/topics/a/other', Body: 'x' }),
  ])
    await assert.rejects(reader.send(command), { name: 'AccessDenied' })
})
