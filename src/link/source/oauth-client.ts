/** Gets access tokens by the client credentials grant (RFC 6749, section 4.4), or from a file that another program renews. */
import type { ConnectionOptions as TlsOptions } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import type { Clock } from '../../../storage/env.ts'
import { jsonOrUndefined } from '../../../storage/json/json-or-undefined.ts'
import type { Token } from '../../../storage/objects/bucket/credential-cache.ts'
import { proxyFor } from '../../../storage/objects/http/route.ts'
import { readTextFile } from '../../config/text-file.ts'
import { ISSUE_MS } from './issued-credentials.ts'
import type { Issuer } from './issued-credentials.ts'
import { FILE_BYTES_MAX, jaasOptions, regularFile } from './properties-file.ts'
import type { Property } from './properties-file.ts'
import { tlsOf } from './tls-properties.ts'

export interface OAuthClient extends Issuer<Token> {
  /** SASL extensions (KIP-342). */
  readonly extensions: Readonly<Record<string, string>>
}

export interface Grant {
  readonly url: string
  readonly clientId: string | undefined
  readonly clientSecret: string | undefined
  /** Further fields of the form, such as `scope`. */
  readonly fields: Readonly<Record<string, string | undefined>>
  readonly tls: TlsOptions
}

/** The lifetime assumed for a token whose response has no `expires_in`, and for a token from a file. */
const ASSUMED_SECONDS = 60
const tokenText = z.string().regex(/^[\w.~+/=-]+$/)
const tokenAnswer = z.object({ access_token: tokenText, expires_in: z.coerce.number().positive().catch(ASSUMED_SECONDS) })
const errorAnswer = z.object({ error: z.string().regex(/^[\w.-]{1,100}$/) })

/**
 * Reads the OAuth client from the property names of Kafka 3.1 and 4.1, librdkafka and Strimzi. Throws if they ask for something that links
 * do not support.
 */
export function saslOAuthClientOf(property: Property, folder: string): OAuthClient {
  const options = jaasOptions(property)
  const sasl: Property = name => property(`sasl.oauthbearer.${name}`)
  const url = sasl('token.endpoint.url') ?? options.get('oauth.token.endpoint.uri')
  const handler = `${property('sasl.login.callback.handler.class')} ${property('sasl.jaas.config')}`
  if (/amazon\.msk/.test(handler)) throw new Error('for the IAM of MSK, set sasl.mechanism=AWS_MSK_IAM')
  if (url === undefined) throw new Error('OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url; a class that makes tokens cannot be used')
  if ((sasl('assertion.file') ?? sasl('assertion.private.key.file')) !== undefined)
    throw new Error('sasl.oauthbearer.assertion.* is not supported: links get tokens with the secret of a client')
  const escaped = (text: string | undefined): string | undefined =>
    text !== undefined && sasl('header.urlencode') === 'true' ? encodeURIComponent(text) : text
  const issuer = tokenIssuer({
    url,
    clientId: escaped(
      sasl('client.credentials.client.id') ?? sasl('client.id') ?? options.get('clientId') ?? options.get('oauth.client.id'),
    ),
    clientSecret: escaped(
      sasl('client.credentials.client.secret') ??
        sasl('client.secret') ??
        options.get('clientSecret') ??
        options.get('oauth.client.secret'),
    ),
    fields: { scope: sasl('scope') ?? options.get('scope') ?? options.get('oauth.scope'), audience: options.get('oauth.audience') },
    tls: tlsOf(name => options.get(name) ?? options.get(`oauth.${name}`), folder),
  })
  const extensions = [
    ...[...options].flatMap(([name, value]) => (name.startsWith('extension_') ? [[name.slice('extension_'.length), value] as const] : [])),
    ...Array.from((sasl('extensions') ?? '').matchAll(/(\w+)=([^,]*)/g), ([, name, value]) => [name!, value!] as const),
  ]
  return { ...issuer, extensions: Object.fromEntries(extensions) }
}

/** Throws if the grant is not complete. */
export function tokenIssuer({ url: text, clientId, clientSecret, fields, tls }: Grant): Issuer<Token> {
  const url = URL.parse(text)
  const key = JSON.stringify([text, clientId, clientSecret, fields])
  if (url?.protocol === 'file:') return { key, issue: async clock => tokenIn(fileURLToPath(url), clock) }
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new Error('the URL of the token endpoint must begin with https:, http: or file:')
  if (clientId === undefined || clientSecret === undefined) throw new Error('OAUTHBEARER needs the id and the secret of a client')
  const form = new URLSearchParams({ grant_type: 'client_credentials' })
  for (const [name, value] of Object.entries(fields)) if (value !== undefined && value !== '') form.set(name, value)
  const headers = {
    accept: 'application/json',
    authorization: `Basic ${Buffer.from(`${clientId}:${clientSecret}`).toString('base64')}`,
    'content-type': 'application/x-www-form-urlencoded',
  }
  const endpoint = `the token endpoint ${url.origin}${url.pathname}`
  const issue = async (clock: Clock): Promise<Token> => {
    const { status, body } = await post(url, headers, form.toString(), tls).catch((cause: Error) => {
      throw new Error(`${endpoint} does not answer: ${cause.message}`, { cause })
    })
    const answer = tokenAnswer.safeParse(body).data
    if (status === 200 && answer !== undefined)
      return { token: answer.access_token, expiration: new Date(clock.now() + 1000 * answer.expires_in) }
    throw new Error(
      `${endpoint} returned no token for the client ${clientId}: ${errorAnswer.safeParse(body).data?.error ?? `status ${status}`}`,
    )
  }
  return { key, issue }
}

function tokenIn(path: string, clock: Clock): Token {
  const token = tokenText.safeParse(readTextFile(regularFile(path), FILE_BYTES_MAX).trim()).data
  if (token === undefined) throw new Error(`${path} has no token`)
  return { token, expiration: new Date(clock.now() + 1000 * ASSUMED_SECONDS) }
}

/** Follows no redirect. `body` is undefined if it is not JSON. */
async function post(url: URL, headers: Record<string, string>, form: string, tls: TlsOptions): Promise<{ status: number; body: unknown }> {
  const { Agent, ProxyAgent, request } = await import('undici')
  const [connect, uri] = [tls as Omit<TlsOptions, 'port' | 'timeout'>, proxyFor(url, process.env)?.href]
  const limit = { maxResponseSize: FILE_BYTES_MAX }
  const dispatcher = uri === undefined ? new Agent({ connect, ...limit }) : new ProxyAgent({ uri, requestTls: connect, ...limit })
  const signal = AbortSignal.timeout(ISSUE_MS)
  const { statusCode, body } = await request(url, { method: 'POST', headers, body: form, reset: true, dispatcher, signal })
  return { status: statusCode, body: jsonOrUndefined(await body.text()) }
}
