/** Which broker a command talks to, and as whom: from its connection options. */
import { unescape } from 'node:querystring'
import { createSecureContext } from 'node:tls'
import type { SecureContext } from 'node:tls'
import { mechanisms } from '../../client/sasl.ts'
import type { Credentials, Login, Mechanism } from '../../client/sasl.ts'
import type { Address } from '../../config/setting.ts'
import { readPemFile } from '../../config/text-file.ts'
import { usageError } from '../failure.ts'
import { connectionOf } from './connection-options.ts'
import type { Connection, TargetOptions } from './connection-options.ts'
import type { Environment } from './contexts.ts'

export interface KafkaTarget extends Credentials {
  /** Tried in this order. */
  readonly addresses: readonly (Address & { readonly tls: SecureContext | null })[]
  /** Null if it is to be negotiated. */
  readonly mechanism: Mechanism | null
}

export interface HttpTarget {
  /** Without credentials and without a slash at the end. */
  readonly url: string
  readonly authorization: string | null
  readonly tls: SecureContext | null
}

/** At least one is set. */
export interface Target {
  readonly kafka: KafkaTarget | null
  readonly http: HttpTarget | null
}

export const HTTP_PORT = 9644
const defaults = { broker: '127.0.0.1:9092', url: `127.0.0.1:${HTTP_PORT}` }
const KAFKA_PORT = 9092

/** `askPassword` is called if a user has no password, and returns null if it cannot ask. Throws ApiError. */
export async function targetOf(
  options: TargetOptions,
  environment: Environment,
  askPassword: (user: string) => Promise<string | null> = async () => null,
): Promise<Target> {
  const given = connectionOf(options, environment)
  const { broker, url }: Connection = (given.broker ?? given.url) === undefined ? defaults : given
  const files = { ca: given.tlsCa, cert: given.tlsCert, key: given.tlsKey }
  const hasTls = given.tls ?? Object.values(files).some(path => path !== undefined)
  const tls = (): SecureContext => contextOf(files)
  const { user, token = null, httpToken = null } = given
  const login = user === undefined ? null : { user, password: given.password ?? (await askPassword(user)) ?? missingPassword(user) }
  const mechanism = mechanismOf(given.mechanism)
  return {
    kafka:
      broker === undefined
        ? null
        : { addresses: broker.split(',').map(one => addressOf(one.trim(), hasTls, tls)), login, token, mechanism },
    http: url === undefined ? null : httpOf(url, hasTls, tls, login, token ?? httpToken),
  }
}

function addressOf(text: string, hasTls: boolean, tls: () => SecureContext): KafkaTarget['addresses'][number] {
  const [, protocol, bracketed, host = bracketed, port = KAFKA_PORT] =
    /^(?:((?:sasl_)?(?:plaintext|ssl)):\/\/)?(?:\[([\w:.%]+)\]|([\w.-]+|[\da-f:]+(?=:\d+$)))(?::(\d{1,5}))?$/i.exec(text) ?? []
  if (host === undefined || Number(port) < 1 || Number(port) > 65_535) {
    const hint = /^https?:/i.test(text) ? 'For an HTTP address, use --url or BAYOU_URL instead.' : undefined
    throw usageError(`--broker or BAYOU_BROKER is "${text}": expected host:port`, hint)
  }
  return { host, port: Number(port), tls: (protocol === undefined ? hasTls : /ssl$/i.test(protocol)) ? tls() : null }
}

function httpOf(text: string, hasTls: boolean, tls: () => SecureContext, login: Login | null, token: string | null): HttpTarget {
  const url = URL.parse(text.includes('://') ? text : `${hasTls ? 'https' : 'http'}://${text}`)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw usageError('invalid URL in --url, --http or BAYOU_URL: expected http://host:port or https://host:port')
  const pair = url.username === '' ? login && `${login.user}:${login.password}` : unescape(`${url.username}:${url.password}`)
  if (token !== null && !/^[\x21-\x7e]+$/.test(token))
    throw usageError(
      'the token contains whitespace, control characters or non-ASCII characters',
      'Check --token, BAYOU_TOKEN or BAYOU_HTTP_TOKEN.',
    )
  return {
    url: url.origin + url.pathname.replace(/\/+$/, ''),
    authorization: pair === null ? token && `Bearer ${token}` : `Basic ${Buffer.from(pair).toString('base64')}`,
    tls: url.protocol === 'https:' ? tls() : null,
  }
}

function contextOf(files: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>): SecureContext {
  if (files.cert === undefined && files.key !== undefined) throw usageError('--tls-key requires --tls-cert')
  // One file may have both the certificate and its key.
  const paths = Object.entries({ ...files, key: files.key ?? files.cert })
  try {
    return createSecureContext(Object.fromEntries(paths.flatMap(([name, path]) => (path === undefined ? [] : [[name, readPemFile(path)]]))))
  } catch (error) {
    // The system's message quotes the path. It must not be printed if a variable holds the key itself instead of a path.
    const isKey = paths.some(([, path]) => /-----BEGIN |[A-Za-z\d+/]{64}/.test(path ?? ''))
    throw usageError(
      `cannot load the TLS files: ${isKey ? 'expected a file path, but got PEM content' : (error as Error).message}`,
      '--tls-ca, --tls-cert and --tls-key must be paths to PEM files that are not password-protected.',
    )
  }
}

function mechanismOf(text: string | undefined): Mechanism | null {
  if (text === undefined) return null
  const found = mechanisms.find(mechanism => mechanism === text.toUpperCase())
  if (found === undefined) throw usageError(`--mechanism or BAYOU_MECHANISM is "${text}": expected one of ${mechanisms.join(', ')}`)
  return found
}

function missingPassword(user: string): never {
  throw usageError(`no password was given for the user ${user}`, 'Set BAYOU_PASSWORD, or pass --password.')
}
