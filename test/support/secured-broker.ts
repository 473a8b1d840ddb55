/** A broker with a listener for each combination of TLS, client certificates and SASL, and the files that its clients need. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SignJWT, exportJWK, generateKeyPair } from 'jose'
import { saslMechanisms } from '../../src/security/sasl-exchanges.ts'
import type { SaslMechanism } from '../../src/security/sasl-exchanges.ts'
import { listenerAddress, startTestBroker } from './broker.ts'
import type { TestBroker } from './broker.ts'
import { createAuthority } from './certificates.ts'

/** One way to connect. Clients in other languages get it as JSON. */
export interface Way {
  /** The ACLs allow the client the topics and groups that begin with this name, and no others: it must be the right principal. */
  readonly name: string
  readonly address: string
  readonly protocol: 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'
  /** Empty without SASL. */
  readonly mechanism: SaslMechanism | ''
  readonly user: string
  /** The password, or the token of OAUTHBEARER. */
  readonly secret: string
  /** Paths of PEM files; empty if they are not needed. */
  readonly ca: string
  readonly certificate: string
  readonly key: string
}

export interface SecuredBroker extends TestBroker {
  readonly ways: readonly Way[]
  /** For further files. `stop` removes it. */
  readonly folder: string
}

/** The last two accept tokens without a signature, for clients that cannot send others. */
const protocols = {
  SSL: 'SSL',
  MUTUAL: 'SSL',
  SASL_PLAINTEXT: 'SASL_PLAINTEXT',
  SASL_SSL: 'SASL_SSL',
  MUTUAL_SASL: 'SASL_SSL',
  UNSIGNED_SASL_PLAINTEXT: 'SASL_PLAINTEXT',
  UNSIGNED_SASL_SSL: 'SASL_SSL',
} as const

const combinations = [
  { listener: 'SSL', mechanism: '', user: 'ANONYMOUS' },
  { listener: 'MUTUAL', mechanism: '', user: 'CN=certified' },
  { listener: 'MUTUAL_SASL', mechanism: 'SCRAM-SHA-512', user: 'alice' },
  ...saslMechanisms.flatMap(mechanism =>
    (['SASL_PLAINTEXT', 'SASL_SSL'] as const).map(listener => ({ listener, mechanism, user: 'alice' })),
  ),
] as const

const nameOf = ({ listener, mechanism }: (typeof combinations)[number]): string => `${listener}-${mechanism || 'none'}`
const password = 'alice-secret'

/** Starts the broker, by default with its data in memory. `args` are further flags. */
export async function startSecuredBroker(args: readonly string[] = [], store = 'memory:'): Promise<SecuredBroker> {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-secured-'))
  const file = async (name: string, content: string): Promise<string> => {
    await writeFile(join(folder, name), content)
    return join(folder, name)
  }
  const authority = await createAuthority()
  const server = await authority.issue([{ shortName: 'CN', value: 'broker' }])
  const client = await authority.issue([{ shortName: 'CN', value: 'certified' }])
  // The tests of kafka-python expect this name.
  const ca = await file('ca-cert', authority.cert)
  const own = { certificate: await file('client.pem', client.cert), key: await file('client.key', client.key) }
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const jwks = JSON.stringify({ keys: [await exportJWK(publicKey)] })
  const issuer = createServer((_request, response) => response.end(jwks)).unref()
  await once(issuer.listen(0, '127.0.0.1'), 'listening')
  const token = await new SignJWT({ sub: 'alice', aud: 'kafka' })
    .setProtectedHeader({ alg: 'ES256' })
    .setExpirationTime('1 hour')
    .sign(privateKey)
  const acls = combinations.flatMap(way => ['TOPIC', 'GROUP'].map(type => `${type}:PREFIXED:${nameOf(way)} ALLOW ALL * User:${way.user}`))
  const listeners = Object.entries(protocols)
  const settings = {
    listeners: listeners.map(([name]) => `${name}://127.0.0.1:0`).join(','),
    'listener.security.protocol.map': listeners.map(pair => pair.join(':')).join(','),
    'listener.name.mutual.ssl.client.auth': 'required',
    'listener.name.mutual_sasl.ssl.client.auth': 'required',
    'listener.name.unsigned_sasl_plaintext.sasl.oauthbearer.unsecured.tokens.enable': true,
    'listener.name.unsigned_sasl_ssl.sasl.oauthbearer.unsecured.tokens.enable': true,
    'listener.name.unsigned_sasl_plaintext.sasl.oauthbearer.expected.audience': '',
    'listener.name.unsigned_sasl_ssl.sasl.oauthbearer.expected.audience': '',
    'ssl.keystore.certificate.chain': server.cert,
    'ssl.keystore.key': server.key,
    'ssl.truststore.location': ca,
    'sasl.enabled.mechanisms': saslMechanisms.join(','),
    'sasl.users': `alice:${password}`,
    'sasl.oauthbearer.jwks.endpoint.url': `http://127.0.0.1:${(issuer.address() as AddressInfo).port}/jwks`,
    'sasl.oauthbearer.expected.audience': 'kafka',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    acls: acls.join(';'),
    'group.initial.rebalance.delay.ms': 0,
  }
  const config = await file('bayou.yaml', JSON.stringify(settings))
  const broker = await startTestBroker({ store, readyMs: 120_000, args: ['--config', config, ...args] })
  const ways = combinations.map(way => ({
    name: nameOf(way),
    address: listenerAddress(broker, way.listener),
    protocol: protocols[way.listener],
    mechanism: way.mechanism,
    user: way.user,
    secret: way.mechanism === 'OAUTHBEARER' ? token : password,
    ca: way.listener === 'SASL_PLAINTEXT' ? '' : ca,
    ...(way.listener.startsWith('MUTUAL') ? own : { certificate: '', key: '' }),
  }))
  const stop: TestBroker['stop'] = async () => {
    const code = await broker.stop()
    issuer.close()
    await rm(folder, { recursive: true })
    return code
  }
  return { ...broker, ways, folder, stop }
}

/** The settings of librdkafka for a way, except for the token of OAUTHBEARER. */
export function librdkafkaSettings({ protocol, mechanism, user, secret, ca, certificate, key }: Way): Record<string, string> {
  const settings = {
    'security.protocol': protocol,
    'sasl.mechanism': mechanism,
    ...(mechanism === '' || mechanism === 'OAUTHBEARER' ? {} : { 'sasl.username': user, 'sasl.password': secret }),
    'ssl.ca.location': ca,
    'ssl.certificate.location': certificate,
    'ssl.key.location': key,
  }
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== ''))
}

/** The settings of the Java client for a way. For OAUTHBEARER it needs a callback handler that reads the option `token`. */
export function javaSettings({ address, protocol, mechanism, user, secret, ca, certificate, key }: Way): Record<string, string> {
  const login =
    mechanism === 'OAUTHBEARER'
      ? `oauthbearer.OAuthBearerLoginModule required token="${secret}"`
      : `${mechanism === 'PLAIN' ? 'plain.Plain' : 'scram.Scram'}LoginModule required username="${user}" password="${secret}"`
  return {
    'bootstrap.servers': address,
    'security.protocol': protocol,
    ...(mechanism !== '' && { 'sasl.mechanism': mechanism, 'sasl.jaas.config': `org.apache.kafka.common.security.${login};` }),
    ...(ca !== '' && { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': ca }),
    ...(key !== '' && {
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.certificate.chain': readFileSync(certificate, 'utf8'),
      'ssl.keystore.key': readFileSync(key, 'utf8'),
    }),
  }
}

/** Writes a file of settings for the Java client or librdkafka into the folder of the broker, and returns its path. */
export async function writeProperties(
  { folder }: SecuredBroker,
  name: string,
  settings: Readonly<Record<string, string>>,
): Promise<string> {
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value.replaceAll(/\r?\n/g, String.raw`\n`)}\n`)
  await writeFile(join(folder, name), lines.join(''))
  return join(folder, name)
}
