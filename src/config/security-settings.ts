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
      'Addresses on which the broker serves the Kafka protocol, if there is more than one or if clients use TLS or SASL. Without a host, it listens on all interfaces and advertises the name of the machine. It replaces listen, unless that has a source with precedence.',
    ),
  ),
  'advertised.listeners': kafka(
    text(
      '',
      listenerList,
      'a list of NAME://host:port',
      'Addresses that the clients of each listener are told to connect to. Port 0 stands for the port in use. A listener that is not named here is advertised as it is in listeners.',
    ),
  ),
  'listener.security.protocol.map': kafka(
    withKeywords(
      ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
      /(?<=:)\w+/g,
      text(
        'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL',
        protocolMap,
        'a list of NAME:protocol with the protocols PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL',
        'The security protocol of each listener name.',
      ),
    ),
  ),
  'inter.broker.listener.name': kafka(
    text(
      '',
      /^[\w.-]*$/,
      'the name of a listener',
      'The listener at which this broker reaches the others. Without it, their listeners are tried in order. Brokers authenticate each other with keys of their own, whatever the protocol of the listener.',
    ),
  ),
}

export const tlsSettings = {
  'ssl.keystore.location': kafka(
    text(
      '',
      anything,
      'a list of paths',
      'Path of a PEM file with the private key and the certificate chain. With several files, separated by commas, the broker chooses one by the server name that the client asks for (SNI).',
    ),
  ),
  // Secret as in Kafka, because PEM text often has the key beside the chain.
  'ssl.keystore.certificate.chain': secret(
    kafka(text('', anything, 'PEM text or the path of a file', 'The certificate chain, if it is not in ssl.keystore.location.')),
  ),
  'ssl.keystore.key': secret(
    kafka(text('', anything, 'PEM text or the path of a file', 'The private key of ssl.keystore.certificate.chain, in PKCS #8.')),
  ),
  'ssl.key.password': secret(kafka(text('', anything, 'a text', 'The password of the private key, if the key is encrypted.'))),
  'ssl.keystore.type': kafka(oneOf('PEM', ['PEM'], 'Format of the private key and the certificate chain.')),
  'ssl.truststore.location': kafka(
    text('', anything, 'a path', 'Path of a PEM file with the certificates of the authorities that sign certificates of clients.'),
  ),
  'ssl.truststore.certificates': kafka(
    text('', anything, 'PEM text or the path of a file', 'The same certificates, if they are not in ssl.truststore.location.'),
  ),
  'ssl.truststore.type': kafka(oneOf('PEM', ['PEM'], 'Format of the certificates of authorities.')),
  'ssl.client.auth': kafka(
    oneOf(
      'none',
      ['none', 'requested', 'required'],
      'Whether clients authenticate with a certificate. On SASL_SSL listeners it has an effect only if it is set for the listener.',
    ),
  ),
  'ssl.enabled.protocols': kafka(someOf(['TLSv1.2', 'TLSv1.3'], ['TLSv1.2', 'TLSv1.3'], 'Versions of TLS that clients can use.')),
  'ssl.cipher.suites': kafka(
    text(
      '',
      /^[\w-]*([,:][\w-]+)*$/,
      'a list of names',
      'Cipher suites by their IANA or OpenSSL names. Without any, those of Node are used.',
    ),
  ),
  'ssl.principal.mapping.rules': kafka(
    text(
      'DEFAULT',
      anything,
      'a list of DEFAULT and RULE:pattern/replacement/[LU]',
      'How the distinguished name of a client certificate becomes the name of a user. The first rule that matches counts.',
    ),
  ),
}

const hourMs = 3_600_000

export const saslSettings = {
  'sasl.enabled.mechanisms': kafka(
    someOf(
      ['SCRAM-SHA-256', 'SCRAM-SHA-512'],
      ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER'],
      'Mechanisms with which clients of SASL listeners can authenticate (GSSAPI in Kafka). PLAIN sends passwords as they are, so use it with TLS only.',
    ),
  ),
  'sasl.users': secret(
    text(
      '',
      anything,
      'a list of name:password, or the path of a file with it',
      'Users that exist besides those that are created with kafka-configs.sh, for example the first administrator. Each is on a line of its own, or all are on one line, separated by commas. A file is read again when it changes.',
    ),
  ),
  'connections.max.reauth.ms': kafka(
    long(0, 0, 'Milliseconds after which a client has to authenticate again (KIP-368), or its connection is closed; 0 for no limit.'),
  ),
  'connection.failed.authentication.delay.ms': kafka(
    integer(100, 0, 60_000, 'Milliseconds for which the answer to a failed authentication is delayed.'),
  ),
  'sasl.server.max.receive.size': kafka(
    integer(512 * 1024, 1024, 256 * 1024 * 1024, 'Largest request in bytes before a client is authenticated.'),
  ),
  'sasl.oauthbearer.jwks.endpoint.url': kafka(
    text(
      '',
      /^((https?|file):\/\/.+)?$/,
      'a URL with https: or file:',
      'Where the public keys for the tokens of OAUTHBEARER clients are (JWKS).',
    ),
  ),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': kafka(long(hourMs, 1000, 'Milliseconds after which the keys are fetched again.')),
  'sasl.oauthbearer.expected.issuer': kafka(text('', anything, 'a text', 'The issuer (iss) that tokens must have. If empty, any.')),
  'sasl.oauthbearer.expected.audience': kafka(
    text('', anything, 'a list of texts', 'The audiences (aud) of which tokens must have one. If empty, any.'),
  ),
  'sasl.oauthbearer.clock.skew.seconds': kafka(
    integer(30, 0, 3600, 'Seconds by which the clocks of the broker and the authorization server may differ.'),
  ),
  'sasl.oauthbearer.sub.claim.name': kafka(text('sub', /./, 'the name of a claim', 'The claim of a token that is the name of the user.')),
  'sasl.oauthbearer.unsecured.tokens.enable': flag(
    false,
    'Whether tokens without a signature are accepted, so that everyone can be any user. For tests only.',
  ),
}

export const authorizationSettings = {
  'authorizer.class.name': kafka(
    text(
      '',
      /^(org\.apache\.kafka\.metadata\.authorizer\.StandardAuthorizer|kafka\.security\.authorizer\.AclAuthorizer)?$/,
      'org.apache.kafka.metadata.authorizer.StandardAuthorizer or nothing',
      'If set, clients may do only what ACLs allow. Otherwise they may do everything.',
    ),
  ),
  'super.users': kafka(
    text(
      '',
      /^\s*(User:[^;]+(;\s*User:[^;]+)*;?)?$/,
      'a list such as User:alice;User:bob',
      'Users who may do everything, whatever the ACLs are.',
    ),
  ),
  acls: text(
    '',
    anything,
    'a list such as TOPIC:LITERAL:orders ALLOW READ * User:alice',
    'ACLs that exist besides those that are created with kafka-acls.sh: resource, permission, operation, host and principal. They are separated by semicolons or lines.',
  ),
  'allow.everyone.if.no.acl.found': kafka(flag(false, 'Whether everyone may use a resource for which there is no ACL.')),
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
  if (declared === undefined || setting === 'sasl.users') return `${name} is no setting of a listener`
  return declared.schema.safeParse(value).success ? null : `${name}: allowed is ${declared.allowed}`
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
    doc: 'Settings for TLS, SASL and the number of connections that a single listener has for itself. In a file they are called listener.name.<name>.<setting>, as in Kafka, for example listener.name.internal.ssl.client.auth.',
    allowed: 'a JSON object with <listener>.<setting> and the value as a text',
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
