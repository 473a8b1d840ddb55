/** Settings of the HTTP port, which serves health, metrics and the API. */
import { flag, oneOf, optionalAddress, secret, text } from './setting.ts'

export const httpSettings = {
  http: optionalAddress('127.0.0.1:9644', 'off', 'Address on which the broker serves health checks, metrics and the HTTP API.'),
  'http.api': oneOf(
    'auto',
    ['auto', 'off', 'read', 'write'],
    'Access level of the HTTP API. `read` exposes records, users and settings. `write` also allows changes. `auto` grants write access to authenticated clients (http.auth), and to local clients if the port is bound to a loopback address and a Kafka listener also requires no authentication. Other clients see only names, configs, offsets and statistics. ACLs always apply.',
  ),
  'http.auth': oneOf(
    'auto',
    ['auto', 'none', 'basic', 'bearer'],
    'Authentication method of the HTTP port. `basic`: a SASL user name and password. `bearer`: http.token. Both also accept the tokens that OAUTHBEARER listeners accept. `auto` requires no authentication, but if Kafka clients must authenticate, the port serves only health checks and metrics without names. `none` keeps the port open in that case too. Health checks never require authentication.',
  ),
  'http.token': secret(
    text(
      '',
      /^([\w.~+/=-]{16,})?$/,
      'at least 16 characters (letters, digits and -._~+/=)',
      'Bearer token for http.auth=bearer. Optional if a listener uses OAUTHBEARER.',
    ),
  ),
  'http.metrics.public': flag(
    false,
    'Whether all of /metrics, with the names of topics, groups and clients, is served without authentication, regardless of http.auth.',
  ),
  'http.tls': flag(false, 'Whether the HTTP port uses TLS, with the certificate from the `ssl.keystore.*` settings.'),
  'http.hosts': text(
    '',
    /^(\*|[\w.-]+(\s*,\s*[\w.-]+)*)?$/,
    'a list of host names, or *',
    "Host names that the HTTP port accepts, in addition to IP addresses, names without a dot and advertised names. By default, Service names in the broker's Kubernetes namespace are accepted. Other names are rejected to prevent DNS rebinding attacks from web pages. * accepts any name. So does an empty list if the port is not bound to a loopback address, except for HTTP API requests when http.auth is auto or none.",
  ),
  'console.oidc.client.id': text(
    '',
    /^[ -~]*$/,
    'a client id',
    'OpenID Connect (OIDC) client id for signing in to the console. The identity provider is sasl.oauthbearer.expected.issuer.',
  ),
  'console.oidc.client.secret': secret(
    text('', /^[ -~]*$/, 'a single-line string', 'OIDC client secret for console.oidc.client.id. Not needed for a public client.'),
  ),
  'console.oidc.scope': text(
    'openid profile email',
    /^([!-~]+ +)*openid( +[!-~]+)*$/,
    'space-separated scopes that include openid',
    'OIDC scopes that the console requests. Many providers refresh tokens only with offline_access.',
  ),
}
