/** Settings of listeners, TLS, authentication and authorisation. Names and meaning are Kafka's. */
import { z } from 'zod'
import { oneAddressSetting } from './cluster-settings.ts'
import { listenerLimitSettings } from './connection-settings.ts'
import { flag, integer, kafka, long, oneOf, secret, someOf, text, withKeywords } from './setting.ts'
import type { Setting } from './setting.ts'

const listenerAddress = String.raw`[\w.-]+:\/\/(\[[0-9a-fA-F:.]+\]|[^\s:[\]\/,]*):\d{1,5}`
const listenerList = new RegExp(`^(${listenerAddress}(\\s*,\\s*${listenerAddress})*)?$`)
const protocolMap = /^[\w.-]+:(PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL)(\s*,\s*[\w.-]+:(PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL))*$/
/** Matches any text. It is also valid RE2 syntax, which the schema of the Helm chart needs. */
const anything = /^/

export const listenerSettings = {
  listeners: kafka(
    text(
      '',
      listenerList,
      'a list of NAME://host:port',
      "Listeners for Kafka clients. Use this for multiple listeners, TLS or SASL. A listener without a host binds to all interfaces and advertises the machine's host name. Overrides `listen`, unless `listen` comes from a higher-precedence source.",
    ),
  ),
  'advertised.listeners': kafka(
    text(
      '',
      listenerList,
      'a list of NAME://host:port',
      'Addresses advertised to the clients of each listener. Port 0 means the port that the listener is bound to. Listeners omitted here advertise their address from `listeners`.',
    ),
  ),
  'listener.security.protocol.map': kafka(
    withKeywords(
      ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
      /(?<=:)\w+/g,
      text(
        'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL',
        protocolMap,
        'a list of NAME:protocol, where protocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL',
        'Maps listener names to security protocols.',
      ),
    ),
  ),
  'inter.broker.listener.name': kafka(
    text(
      '',
      /^[\w.-]*$/,
      'a listener name',
      "Listener that this broker uses to connect to other brokers. If unset, their listeners are tried in order. Brokers authenticate each other with their own keys, regardless of the listener's protocol.",
    ),
  ),
}

export const tlsSettings = {
  'ssl.keystore.location': kafka(
    text(
      '',
      anything,
      'a list of paths',
      'Path of a PEM file with the private key and certificate chain. With multiple comma-separated files, the broker selects one by the server name that the client requests (SNI).',
    ),
  ),
  // Secret as in Kafka, because PEM text often has the key beside the chain.
  'ssl.keystore.certificate.chain': secret(
    kafka(text('', anything, 'PEM text or a file path', 'Certificate chain, as an alternative to ssl.keystore.location.')),
  ),
  'ssl.keystore.key': secret(
    kafka(text('', anything, 'PEM text or a file path', 'Private key for ssl.keystore.certificate.chain, in PKCS #8 format.')),
  ),
  'ssl.key.password': secret(kafka(text('', anything, 'a string', 'Password of the private key, if the key is encrypted.'))),
  'ssl.keystore.type': kafka(oneOf('PEM', ['PEM'], 'Format of the private key and the certificate chain.')),
  'ssl.truststore.location': kafka(
    text('', anything, 'a path', 'Path of a PEM file with the CA certificates used to verify client certificates.'),
  ),
  'ssl.truststore.certificates': kafka(
    text(
      '',
      anything,
      'PEM text or a file path',
      'CA certificates used to verify client certificates, as an alternative to ssl.truststore.location.',
    ),
  ),
  'ssl.truststore.type': kafka(oneOf('PEM', ['PEM'], 'Format of the CA certificates.')),
  'ssl.client.auth': kafka(
    oneOf(
      'none',
      ['none', 'requested', 'required'],
      'Whether clients authenticate with a certificate (mutual TLS). On SASL_SSL listeners, only a per-listener value takes effect.',
    ),
  ),
  'ssl.enabled.protocols': kafka(someOf(['TLSv1.2', 'TLSv1.3'], ['TLSv1.2', 'TLSv1.3'], 'TLS versions that clients can use.')),
  'ssl.cipher.suites': kafka(
    text(
      '',
      /^[\w-]*([,:][\w-]+)*$/,
      'a list of cipher suite names',
      'Enabled cipher suites, by IANA or OpenSSL name. If empty, the Node.js defaults are used.',
    ),
  ),
  'ssl.principal.mapping.rules': kafka(
    text(
      'DEFAULT',
      anything,
      'a list of DEFAULT and RULE:pattern/replacement/[LU]',
      "Rules that map a client certificate's distinguished name to a user name. The first matching rule applies.",
    ),
  ),
}

const hourMs = 3_600_000

export const saslSettings = {
  'sasl.enabled.mechanisms': kafka(
    someOf(
      ['SCRAM-SHA-256', 'SCRAM-SHA-512'],
      ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER'],
      "SASL mechanisms enabled for clients (Kafka's default is GSSAPI). PLAIN sends passwords in clear text, so use it only with TLS.",
    ),
  ),
  'sasl.users': secret(
    text(
      '',
      anything,
      'a list of name:password, or the path of a file that contains one',
      'Static users, such as the first administrator, in addition to those created with kafka-configs.sh. List one per line, or all on one line separated by commas. A file is reloaded when it changes.',
    ),
  ),
  'connections.max.reauth.ms': kafka(
    long(0, 0, 'Time in milliseconds after which a client must re-authenticate (KIP-368) or be disconnected. 0 means no limit.'),
  ),
  'connection.failed.authentication.delay.ms': kafka(
    integer(100, 0, 60_000, 'Delay before responding to a failed authentication, in milliseconds.'),
  ),
  'sasl.server.max.receive.size': kafka(
    integer(512 * 1024, 1024, 256 * 1024 * 1024, 'Maximum request size before a client has authenticated, in bytes.'),
  ),
  'sasl.oauthbearer.jwks.endpoint.url': kafka(
    text(
      '',
      /^((https?|file):\/\/.+)?$/,
      'an https: or file: URL',
      'URL of the JSON Web Key Set (JWKS) used to verify OAUTHBEARER tokens.',
    ),
  ),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': kafka(long(hourMs, 1000, 'Interval between JWKS refreshes, in milliseconds.')),
  'sasl.oauthbearer.expected.issuer': kafka(
    text('', anything, 'a string', 'Required token issuer (iss claim). If empty, any issuer is accepted.'),
  ),
  'sasl.oauthbearer.expected.audience': kafka(
    text(
      '',
      anything,
      'a list of strings',
      'Accepted token audiences (aud claim). A token must have at least one. Required for signed tokens.',
    ),
  ),
  'sasl.oauthbearer.clock.skew.seconds': kafka(
    integer(30, 0, 3600, 'Allowed clock skew between the broker and the authorization server, in seconds.'),
  ),
  'sasl.oauthbearer.sub.claim.name': kafka(text('sub', /./, 'a claim name', 'Token claim that contains the user name.')),
  'sasl.oauthbearer.unsecured.tokens.enable': flag(
    false,
    'Whether to accept unsigned tokens, which lets anyone impersonate any user. For testing only.',
  ),
}

export const authorizationSettings = {
  'authorizer.class.name': kafka(
    text(
      '',
      /^(org\.apache\.kafka\.metadata\.authorizer\.StandardAuthorizer|kafka\.security\.authorizer\.AclAuthorizer)?$/,
      'org.apache.kafka.metadata.authorizer.StandardAuthorizer or an empty string',
      'Enables ACL authorization. If empty, all clients may perform all operations. A cluster that has ACLs, or last ran with an authorizer, starts only if this is set, possibly to an empty string.',
    ),
  ),
  'super.users': kafka(
    text(
      '',
      /^\s*(User:[^;]+(;\s*User:[^;]+)*;?)?$/,
      'a list such as User:alice;User:bob',
      'Users who may perform all operations, regardless of ACLs.',
    ),
  ),
  acls: text(
    '',
    anything,
    'a list such as TOPIC:LITERAL:orders ALLOW READ * User:alice',
    'Static ACLs, in addition to those created with kafka-acls.sh, separated by semicolons or newlines. Each consists of resource, permission, operation, host and principal.',
  ),
  'allow.everyone.if.no.acl.found': kafka(flag(false, 'Whether all users may access a resource that has no ACLs.')),
}

/** The settings that a listener can override. */
const ownSettings: Readonly<Record<string, Setting<unknown>>> = {
  ...tlsSettings,
  ...saslSettings,
  ...listenerLimitSettings,
  ...oneAddressSetting,
}

/** Per-listener overrides: values as text, keyed by `<listener>.<setting>` in lower case. */
export type ListenerOverrides = Readonly<Record<string, string>>

const overrideTexts = z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]).pipe(z.coerce.string()))

function overrideProblem(name: string, value: string): string | null {
  const [, setting = ''] = /^[^.]+\.(.+)$/.exec(name) ?? []
  const declared = Object.hasOwn(ownSettings, setting) ? ownSettings[setting] : undefined
  // `sasl.users` cannot be overridden, because all listeners share the same users.
  if (declared === undefined || setting === 'sasl.users') return `${name} is not a per-listener setting`
  return declared.schema.safeParse(value).success ? null : `${name}: expected ${declared.allowed}`
}

export const overrideSettings = {
  'listener.name': secret<ListenerOverrides>({
    schema: z
      .union([
        overrideTexts,
        z.string().transform((value, context) => {
          try {
            return overrideTexts.parse(JSON.parse(value))
          } catch {
            context.addIssue({ code: 'custom', message: 'not JSON' })
            return z.NEVER
          }
        }),
      ])
      .transform(overrides => Object.fromEntries(Object.entries(overrides).map(([name, value]) => [name.toLowerCase(), value])))
      .superRefine((overrides, context) => {
        for (const [name, value] of Object.entries(overrides)) {
          const message = overrideProblem(name, value)
          if (message !== null) context.addIssue({ code: 'custom', message })
        }
      }),
    default: {},
    doc: 'Per-listener overrides of TLS, SASL and connection limit settings. In a file, write them as listener.name.<name>.<setting>, as in Kafka, for example listener.name.internal.ssl.client.auth.',
    allowed: 'a JSON object that maps <listener>.<setting> to string values',
    type: 'string',
    format: overrides => JSON.stringify(overrides),
  }),
}

/** Returns the parsed overrides of one listener, keyed by setting name. */
export function overridesOf(overrides: ListenerOverrides, listener: string): Record<string, unknown> {
  const prefix = `${listener.toLowerCase()}.`
  return Object.fromEntries(
    Object.entries(overrides)
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => {
        const setting = name.slice(prefix.length)
        return [setting, ownSettings[setting]!.schema.parse(value)]
      }),
  )
}
