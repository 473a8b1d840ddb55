/** Settings of the HTTP port, which serves health, metrics and the API. */
import { flag, oneOf, optionalAddress, secret, text } from './setting.ts'

export const httpSettings = {
  http: optionalAddress('127.0.0.1:9644', 'off', 'Address on which the broker serves health, metrics and the HTTP API.'),
  'http.api': oneOf(
    'auto',
    ['auto', 'off', 'read', 'write'],
    'What the HTTP API allows: with read it shows records, users and settings, with write it also changes things. auto is write for clients that authenticate (http.auth), and for those on this machine if the port is on a loopback address and a Kafka listener needs no authentication either. Other clients see only names, configs, offsets and figures. ACLs count in any case.',
  ),
  'http.auth': oneOf(
    'none',
    ['none', 'basic', 'bearer'],
    'How clients of the HTTP port authenticate: basic with name and password of a user of SASL listeners, bearer with http.token. With either, the tokens of listeners with OAUTHBEARER count too. Health is open in any case.',
  ),
  'http.token': secret(
    text(
      '',
      /^([\w.~+/=-]{16,})?$/,
      'at least 16 letters, digits and -._~+/=',
      'The token for http.auth = bearer. It is optional if a listener has OAUTHBEARER.',
    ),
  ),
  'http.metrics.public': flag(false, 'Whether /metrics needs no authentication, whatever http.auth is.'),
  'http.tls': flag(false, 'Whether the HTTP port uses TLS, with the certificate of the settings ssl.keystore.'),
  'http.hosts': text(
    '',
    /^(\*|[\w.-]+(\s*,\s*[\w.-]+)*)?$/,
    'a list of names, or *',
    'Names under which clients reach the HTTP port, besides IP addresses, names without a dot and the advertised ones. By default, those of the Services in its Kubernetes namespace. Requests for others are refused, so that a web page cannot read the port through the browser of a visitor (DNS rebinding). * stands for all names, and so does an empty list if the port is not on a loopback address, except for the HTTP API without http.auth.',
  ),
  'console.oidc.client.id': text(
    '',
    /^[ -~]*$/,
    'the id of a client',
    'The client with which the console signs users in by OpenID Connect, at the provider sasl.oauthbearer.expected.issuer.',
  ),
  'console.oidc.client.secret': secret(text('', /^[ -~]*$/, 'a text on one line', 'The secret of that client, unless it is a public one.')),
  'console.oidc.scope': text(
    'openid profile email',
    /^([!-~]+ +)*openid( +[!-~]+)*$/,
    'scopes with spaces between them, among them openid',
    'The scopes that the console asks for. Many providers renew tokens only with offline_access.',
  ),
}
