/** Credentials for tables from a real MinIO, with the brokers' user of docs/MINIO.md. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { S3 } from '@aws-sdk/client-s3'
import { credentials as rootKeys } from '../../scripts/s3-bucket.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import type { TableCredentials } from '../../src/contract/tables.ts'
import type { StorageCredential } from '../../src/http/catalog/storage-credentials.ts'
import { CompanyMinio, noCompanyMinio as skip } from '../stores/company-minio.ts'
import { eventually } from '../support/broker.ts'
import { assertConfined } from './confinement.ts'

interface Answer {
  readonly status: number
  readonly metadata: { readonly location: string }
  readonly config: Readonly<Record<string, string>>
  readonly 'storage-credentials'?: readonly StorageCredential[]
  readonly endpoints: readonly string[]
}

const asking = { 'x-iceberg-access-delegation': 'remote-signing, Vended-Credentials' }

test('credentials for tables', { skip }, async t => {
  const minio = await CompanyMinio.start(t)
  const broker = await minio.startBroker('--table-credentials-enable', 'true', '--store-s3-advertised-endpoint', 'http://localhost:1/')
  const api = httpClient({ url: broker.http })
  const clientWith = (credentials: typeof rootKeys | TableCredentials): S3 =>
    new S3({ endpoint: minio.env['AWS_ENDPOINT_URL']!, region: 'us-east-1', forcePathStyle: true, credentials: { ...credentials } })
  const ask = async (path: string, headers: Record<string, string> = {}): Promise<Answer> => {
    const response = await fetch(`${broker.http}/iceberg/${path}`, { headers })
    return { ...((await response.json()) as Answer), status: response.status }
  }
  const load = (namespace: string, topic: string, headers: Record<string, string> = asking) =>
    ask(`v1/namespaces/${namespace}/tables/${topic}`, headers)
  const credentialsOf = (topic: string, current = false) => api.call('GET /topics/:topic/table/credentials', { topic, current })
  const create = async (name: string, configs: Record<string, string> = {}): Promise<void> => {
    await api.call('POST /topics', { name, partitions: 1, configs })
    await api.call('POST /topics/:topic/records', { topic: name, records: [{ key: 'k', value: '{"a":1}' }] })
  }
  const longest = 'o'.repeat(249)
  await create('orders', { 'cleanup.policy': 'compact' })
  await create('orders-eu', { 'cleanup.policy': 'compact', 'bayou.current.table': 'true' })
  await create(longest)

  await t.test('the description of a table has the advertised endpoint', async () => {
    assert.equal((await api.call('GET /topics/:topic/table', { topic: 'orders' })).endpoint, 'http://localhost:1')
  })

  await t.test('a load, a refresh and the API agree, and reach only the folder of the table', async () => {
    for (const [namespace, topic, folder] of [
      ['current', 'orders-eu', 'current'],
      ['topics', 'orders-eu', 'topics'],
      ['topics', 'orders', 'topics'],
      ['topics', longest, 'topics'],
    ] as const) {
      await eventually('the table exists', async () => (await load(namespace, topic, {})).status === 200)
      const { metadata, config, 'storage-credentials': all } = await load(namespace, topic)
      assert.equal(metadata.location, `s3://lake/prod/${folder}/${topic}`)
      assert.deepEqual(all, [{ prefix: metadata.location, config }])
      assert.deepEqual((await ask(config['client.refresh-credentials-endpoint']!))['storage-credentials'], all)
      const credentials = await credentialsOf(topic, folder === 'current')
      assert.partialDeepStrictEqual(config, { 's3.session-token': credentials.sessionToken, 's3.endpoint': 'http://localhost:1' })
      await assertConfined(clientWith(credentials), clientWith(rootKeys), metadata.location)
    }
    assert.equal(broker.log.filter(({ msg }) => msg === 'credentials').length, 4)
    assert.match((await ask('v1/config')).endpoints.join(), /\/credentials/)
    assert.match(await minio.sh('eval "$(bayou table orders-eu --current)"; echo $TABLE_LOCATION'), /^s3:.*current\/orders-eu$/m)
    await assert.rejects(credentialsOf('orders', true), /has no current-state table/)
  })

  await t.test('a client that does not ask, or may see only schemas, gets the table alone', async () => {
    const proxied = { ...asking, via: 'proxy' }
    for (const headers of [{}, { 'x-iceberg-access-delegation': 'remote-signing' }, proxied]) {
      const { status, config, 'storage-credentials': all } = await load('topics', 'orders', headers)
      assert.deepEqual([status, config, all], [200, {}, undefined])
    }
    assert.equal((await load('topics', 'orders/credentials', proxied)).status, 403)
  })

  await t.test('they read no earlier version of an object', async () => {
    const credentials = await credentialsOf('orders')
    const [reader, owner] = [clientWith(credentials), clientWith(rootKeys)]
    const object = { Bucket: 'lake', Key: `${new URL(credentials.location).pathname.slice(1)}/_notes` }
    const { VersionId } = await owner.putObject({ ...object, Body: 'erased' })
    await owner.putObject({ ...object, Body: 'current' })
    assert.equal(await (await reader.getObject(object)).Body!.transformToString(), 'current')
    await owner.deleteObject(object)
    assert.equal(await (await owner.getObject({ ...object, VersionId })).Body!.transformToString(), 'erased')
    await assert.rejects(reader.getObject({ ...object, VersionId }), { name: 'AccessDenied' })
  })

  await t.test('they cannot create further keys', async () => {
    const { accessKeyId, secretAccessKey, sessionToken } = await credentialsOf('orders')
    const address = minio.env['AWS_ENDPOINT_URL']!.replace('//', `//${accessKeyId}:${secretAccessKey}:${sessionToken}@`)
    await assert.rejects(minio.sh(`MC_HOST_reader='${address}' mc admin user svcacct add reader brokers`), /Access Denied/)
  })

  await t.test('those of a deleted topic do not reach a new one of its name', async () => {
    const former = await credentialsOf('orders')
    await api.call('DELETE /topics/:topic', { topic: 'orders' })
    await create('orders')
    const { location } = (await load('topics', 'orders')).metadata
    await assertConfined(clientWith(await credentialsOf('orders')), clientWith(rootKeys), location)
    const Key = `${new URL(location).pathname.slice(1)}/_delta_log/${'0'.repeat(20)}.json`
    await assert.rejects(clientWith(former).getObject({ Bucket: 'lake', Key }), { name: 'AccessDenied' })
  })

  await t.test('the doctor explains the keys of a service account, and new keys need no restart', async () => {
    const finding = async () => (await api.call('GET /doctor', {})).findings.find(({ id }) => id === 'credentials.store')!
    assert.match((await finding()).message, /limited to one table and valid for 60 minutes/)
    await minio.sh(`mc admin user add company renewed renewed-secret; mc admin policy attach company bayou --user renewed
      mc admin user svcacct add company renewed --access-key service --secret-key service-secret`)
    minio.useKeys('service')
    await minio.sh('mc admin user remove company brokers')
    await eventually('the service account is refused', async () => (await finding()).message.includes('403 AccessDenied'))
    await create('later')
    assert.equal((await load('topics', 'later')).status, 503)
    assert.match((await finding()).advice!, /service accounts/)
    assert.match(await (await fetch(`${broker.http}/metrics`)).text(), /bayou_table_credentials_total\{result="failed"\} 1/)

    minio.useKeys('renewed')
    await eventually('the new keys are used', async () => (await load('topics', 'later')).status === 200)
    // MinIO has ended the sessions of the removed user.
    const credentials = await credentialsOf('orders')
    await assertConfined(clientWith(credentials), clientWith(rootKeys), credentials.location)
  })
})
