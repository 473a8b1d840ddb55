/** Settings that look like security and have no effect. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { idleSecurity, loadConfig } from '../../src/config/load.ts'

const authorizer = 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const oauth = 'listeners=SASL_SSL://h:1 sasl.enabled.mechanisms=OAUTHBEARER'
const claims = 'sasl.oauthbearer.expected.issuer=i sasl.oauthbearer.expected.audience=a'

function findingsOf(settings: string): { readonly refusals: string; readonly warnings: string } {
  const readFile = (): string => settings.replaceAll(' ', '\n')
  const loaded = loadConfig({ flags: { '--config': 'a.properties' }, environment: {}, readFile })
  return {
    refusals: idleSecurity(loaded)
      .map(({ message }) => message)
      .join('\n'),
    warnings: loaded.warnings.map(({ message, settings: names }) => `${names.join()}: ${message}`).join('\n'),
  }
}

test('those that leave data open stop the start, and name the remedy', () => {
  const cases = {
    'ssl.keystore.location=k ssl.client.auth=required': /^ssl.keystore.location, ssl.client.auth: .*not encrypted unless listeners/,
    'http.tls=true ssl.keystore.location=k ssl.client.auth=required': /^ssl.client.auth: /,
    'listeners=PLAINTEXT://h:2,SASL_SSL://h:1 ssl.client.auth=required': /^ssl.client.auth: .*listener.name.sasl_ssl.ssl.client.auth/,
    'listeners=PLAINTEXT://h:2,SSL://h:1 listener.name.plaintext.ssl.client.auth=required': /^listener.name.plaintext.ssl.client.auth: /,
    'sasl.users=a:b sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512': /^sasl.enabled.mechanisms, sasl.users: .*need no password/,
    'listeners=SASL_SSL://h:1 sasl.oauthbearer.jwks.endpoint.url=https://keys.example.com/': /does not have OAUTHBEARER/,
    [oauth]: /^sasl.oauthbearer.expected.audience: .*other services/,
    [`${oauth} sasl.oauthbearer.expected.audience=,`]: /^sasl.oauthbearer.expected.audience: /,
    'super.users=User:a': /^super.users: .*authorizer.class.name/,
    'http.token=0123456789abcdef': /^http.token: .*http.auth/,
  }
  for (const [settings, refusal] of Object.entries(cases)) assert.match(findingsOf(settings).refusals, refusal, settings)
})

test('the others are named with the reason', () => {
  const cases = {
    'listeners=SSL://h:1 ssl.truststore.location=t': /^ssl.truststore.location: .*need no certificate unless ssl.client.auth/,
    'listeners=SASL_SSL://h:1 sasl.oauthbearer.expected.audience=a': /does not have OAUTHBEARER/,
    [`${oauth} sasl.oauthbearer.expected.audience=a`]: /^sasl.oauthbearer.expected.issuer: /,
    [`${oauth} sasl.oauthbearer.unsecured.tokens.enable=true`]: /every client can be any user/,
    [`${oauth} ${claims} sasl.oauthbearer.jwks.endpoint.url=http://keys.example.com/`]: /without TLS/,
    'authorizer.class.name= super.users=User:a': /^super.users: .*authorizer.class.name/,
    [`${authorizer} super.users=User:a,User:b`]: /semicolons/,
    [`${authorizer} super.users=User:ANONYMOUS`]: /ACLs have no effect on the listener PLAINTEXT/,
  }
  for (const [settings, warning] of Object.entries(cases)) {
    assert.match(findingsOf(settings).warnings, warning, settings)
    assert.equal(findingsOf(settings).refusals, '', settings)
  }
})

test('settings with an effect cause neither a refusal nor a warning', () => {
  const cases = [
    '',
    'ssl.client.auth=none ssl.keystore.type=PEM',
    'listeners=PLAINTEXT://h:2,SSL://h:1 ssl.keystore.location=k ssl.truststore.location=t ssl.client.auth=required',
    'listeners=SASL_SSL://h:1 ssl.truststore.location=t listener.name.sasl_ssl.ssl.client.auth=required sasl.users=a:b',
    'http.tls=true ssl.keystore.location=k http.auth=basic sasl.users=a:b',
    'http.auth=bearer http.token=0123456789abcdef',
    `${oauth} ${claims} sasl.oauthbearer.jwks.endpoint.url=https://keys.example.com/`,
    `${oauth} sasl.oauthbearer.expected.issuer=i listener.name.sasl_ssl.sasl.oauthbearer.expected.audience=a`,
    `${authorizer} super.users=User:CN=a,O=b;User:c`,
  ]
  for (const settings of cases) assert.deepEqual(findingsOf(settings), { refusals: '', warnings: '' }, settings)
})
