/** Links whose credentials are issued by a service: OAUTHBEARER with a real provider, and the IAM of Amazon MSK with a mock of its broker. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { SignatureV4 } from '@smithy/signature-v4'
import { KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { SaslHandshake } from '../../protocol/messages/17-sasl-handshake.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { SaslAuthenticate } from '../../protocol/messages/36-sasl-authenticate.ts'
import { decodeRequestHeader, encodeResponseFrame } from '../../protocol/messages/header.ts'
import { clientSecurity } from '../../src/link/source/client-properties.ts'
import { Source } from '../../src/link/source/source.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { clientSecret, startProvider } from '../sign-on/provider.ts'
import { Sha256 } from '../stores/mocks/s3.ts'
import { startTestBroker } from '../support/broker.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { serveFrames } from './mock-source.ts'

async function sourceWith(t: TestContext, bootstrap: string, lines: readonly string[], environment = {}): Promise<Source> {
  const folder = await folderWith(t, { 'client.properties': ['security.protocol=SASL_PLAINTEXT', ...lines].join('\n') })
  const source = new Source({ name: 'a', bootstrap, commandConfig: 'client.properties' }, { folder, environment, clock: realEnv.clock })
  t.after(() => source.close())
  return source
}

/** A broker that takes one message of a mechanism. `accepts` returns its answer, or null to refuse. */
async function mockBroker(
  t: TestContext,
  mechanism: string,
  accepts: (message: string) => Promise<string | null>,
  sessionLifetimeMs = 0,
): Promise<string> {
  const answerTo = async (frame: Buffer, logins: { count: number }): Promise<Uint8Array[]> => {
    const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame)
    const apiKeys = [Metadata, SaslAuthenticate].map(({ key }) => ({ apiKey: key, minVersion: 0, maxVersion: 4 }))
    const body = frame.subarray(bodyOffset)
    if (apiKey === ApiVersions.key) return encodeResponseFrame(ApiVersions, apiVersion, correlationId, { apiKeys })
    if (apiKey === Metadata.key)
      return encodeResponseFrame(Metadata, apiVersion, correlationId, { clusterId: 'mock', brokers: [], topics: [] })
    if (apiKey === SaslHandshake.key) {
      const errorCode = SaslHandshake.decodeRequest(apiVersion, body).mechanism === mechanism ? 0 : KafkaError.UNSUPPORTED_SASL_MECHANISM
      return encodeResponseFrame(SaslHandshake, apiVersion, correlationId, { errorCode, mechanisms: [mechanism] })
    }
    // As MSK does when the name of the role's session has changed.
    const answer =
      logins.count++ > 0 && sessionLifetimeMs > 0
        ? null
        : await accepts(Buffer.from(SaslAuthenticate.decodeRequest(apiVersion, body).authBytes).toString())
    const refusal = answer === null && { errorCode: KafkaError.SASL_AUTHENTICATION_FAILED, errorMessage: 'Access denied' }
    return encodeResponseFrame(SaslAuthenticate, apiVersion, correlationId, {
      authBytes: Buffer.from(answer ?? ''),
      sessionLifetimeMs,
      ...refusal,
    })
  }
  const server = createServer(socket => {
    const logins = { count: 0 }
    serveFrames(socket, frame => answerTo(frame, logins))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('OAUTHBEARER gets tokens with the names of each client, and a busy connection outlives them', async t => {
  const provider = await startProvider()
  provider.configure()
  t.after(provider.stop)
  const flags = Object.entries(provider.flags).filter(([flag]) => !flag.startsWith('--http'))
  const broker = await startTestBroker({ store: 'memory:', args: flags.flat() })
  t.after(() => broker.stop())
  const url = `${provider.issuer}/token`
  const common = ['sasl.mechanism=OAUTHBEARER', 'sasl.oauthbearer.header.urlencode=true']
  const endpoint = `sasl.oauthbearer.token.endpoint.url=${url}`
  const java = (secret: string) => [...common, endpoint, `sasl.jaas.config=x.Y required clientId="alice" clientSecret="${secret}";`]
  for (const lines of [
    java(clientSecret),
    ...['client.credentials.client', 'client'].map(name => [
      ...common,
      endpoint,
      `sasl.oauthbearer.${name}.id=alice`,
      `sasl.oauthbearer.${name}.secret=${clientSecret}`,
    ]),
    [
      ...common,
      `sasl.jaas.config=x.Y required oauth.token.endpoint.uri="${url}" oauth.client.id="bob" oauth.client.secret="${clientSecret}";`,
    ],
  ]) {
    provider.state.events.length = 0
    const source = await sourceWith(t, broker.address, lines)
    const [brokerId] = (await source.metadata([])).brokerIds
    await Promise.all(['a', 'b'].map(channel => source.connection(brokerId!, channel)))
    assert.deepEqual(provider.state.events, ['client_credentials'])
  }
  await assert.rejects((await sourceWith(t, broker.address, java('hunter2'))).metadata([]), {
    message: `the token endpoint ${url} returned no token for the client alice: invalid_client`,
  })

  provider.state.lifeSeconds = 4
  provider.state.events.length = 0
  const source = await sourceWith(t, broker.address, java(clientSecret))
  const connection = await source.connection((await source.metadata([])).brokerIds[0]!)
  const keepBusy = async (): Promise<void> => {
    while (provider.state.events.length < 4) await Promise.all([connection.send(Metadata, 4, { topics: [] }), realEnv.clock.sleep(20)])
  }
  await Promise.all([keepBusy(), keepBusy()])
})

test("OAUTHBEARER trusts the link's own authority, and sends the secret as it is written", async t => {
  const authority = await createAuthority()
  const server = createHttpsServer(await authority.issue([{ shortName: 'CN', value: 'provider' }]), (request, response) => {
    const isKnown = request.headers.authorization === `Basic ${btoa('alice:a+b/c')}`
    response.writeHead(isKnown ? 200 : 401).end(isKnown ? '{"access_token":"a.b.c"}' : '')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  const folder = await folderWith(t, { 'ca.pem': authority.cert })
  const address = await mockBroker(t, 'OAUTHBEARER', async message => (message.includes('Bearer a.b.c') ? '' : null))
  const ask = async (options: string) => {
    const source = await sourceWith(t, address, [
      'sasl.mechanism=OAUTHBEARER',
      `sasl.oauthbearer.token.endpoint.url=https://127.0.0.1:${(server.address() as AddressInfo).port}/token`,
      `sasl.jaas.config=x.Y required clientId="alice" clientSecret="a+b/c" ${options};`,
    ])
    return await source.metadata([])
  }
  assert.equal((await ask(`ssl.truststore.location="${folder}/ca.pem"`)).clusterId, 'mock')
  await assert.rejects(ask(''), /does not answer: .*certificate/)
})

test('OAUTHBEARER sends its extensions, and names a token that is refused', async t => {
  const folder = await folderWith(t, { token: 'a.b.c\n' })
  const expected = 'n,,\u0001auth=Bearer a.b.c\u0001logicalCluster=lkc-1\u0001\u0001'
  const address = await mockBroker(t, 'OAUTHBEARER', async message => (message === expected ? '' : '{"status":"invalid_token"}'))
  const ask = async (...lines: string[]) =>
    (
      await sourceWith(t, address, ['sasl.mechanism=OAUTHBEARER', `sasl.oauthbearer.token.endpoint.url=file://${folder}/token`, ...lines])
    ).metadata([])
  await ask("sasl.jaas.config=x.Y required extension_logicalCluster='lkc-1';")
  await ask('sasl.oauthbearer.extensions=logicalCluster=lkc-1')
  await assert.rejects(ask(), /does not accept the token: .*invalid_token/)
})

test("AWS_MSK_IAM signs as AWS's own signer does", async t => {
  const credentials = { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: 'se/cret', sessionToken: 'to+ken/=' }
  const folder = await folderWith(t, { credentials: '[other]\naws_access_key_id=AKIDOTHER\naws_secret_access_key=other\n', config: '' })
  delete process.env['AWS_PROFILE']
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: credentials.sessionToken,
    AWS_SHARED_CREDENTIALS_FILE: `${folder}/credentials`,
    AWS_CONFIG_FILE: `${folder}/config`,
    AWS_EC2_METADATA_DISABLED: 'true',
  })
  const signer = new SignatureV4({ service: 'kafka-cluster', region: 'eu-west-1', credentials, sha256: Sha256, applyChecksum: false })
  const address = await mockBroker(t, 'AWS_MSK_IAM', async message => {
    const { version, host, 'user-agent': agent, ...fields } = JSON.parse(message) as Record<string, string>
    const signingDate = new Date(fields['x-amz-date']!.replace(/(....)(..)(..T..)(..)(..Z)/, '$1-$2-$3:$4:$5'))
    const request = { method: 'GET', protocol: 'kafka:', hostname: host!, path: '/', headers: { host: host! } }
    const { query } = await signer.presign({ ...request, query: { Action: 'kafka-cluster:Connect' } }, { signingDate, expiresIn: 900 })
    const isSigned = Object.entries(query!).every(([name, value]) => fields[name.toLowerCase()] === value)
    return isSigned && version === '2020_10_22' && host === '127.0.0.1' && agent !== undefined ? '{"version":"2020_10_22"}' : null
  })
  const ask = async (options: string, environment: object = { AWS_REGION: 'eu-west-1' }) =>
    (await sourceWith(t, address, ['sasl.mechanism=AWS_MSK_IAM', `sasl.jaas.config=x.Y required ${options};`], environment)).metadata([])
  assert.equal((await ask('')).clusterId, 'mock')
  await assert.rejects(ask('awsProfileName="other"'), /does not accept the AWS key AKIDOTHER: Access denied/)
  await assert.rejects(ask('', {}), /give the brokers the variable AWS_REGION/)

  let logins = 0
  const renewing = await mockBroker(t, 'AWS_MSK_IAM', async () => `${++logins}`, 100)
  const busy = await sourceWith(t, renewing, ['sasl.mechanism=AWS_MSK_IAM'], { AWS_REGION: 'eu-west-1' })
  const keepBusy = async (): Promise<void> => {
    for (const until = logins + 3; logins < until;) await busy.metadata([])
  }
  await Promise.all([keepBusy(), keepBusy(), keepBusy()])

  const file = 'security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM'
  const { sasl } = clientSecurity('a.properties', await folderWith(t, { 'a.properties': file }), { AWS_REGION: 'eu-west-1' })
  assert.ok(sasl?.mechanism === 'AWS_MSK_IAM')
  const hosts = ['b-1.orders.x1.c2.kafka.us-east-2.amazonaws.com', 'boot-x1.c1.kafka-serverless.cn-north-1.amazonaws.com.cn']
  assert.deepEqual(
    hosts.map(host => sasl.client.regionOf(host)),
    ['us-east-2', 'cn-north-1'],
  )
})
