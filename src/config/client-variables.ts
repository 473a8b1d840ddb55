/**
 * The environment variables that tell commands how to reach a broker, keyed by option name. They are not settings, and a broker ignores
 * them.
 */
export const clientVariables = {
  context: 'BAYOU_CONTEXT',
  url: 'BAYOU_URL',
  broker: 'BAYOU_BROKER',
  user: 'BAYOU_USER',
  password: 'BAYOU_PASSWORD',
  mechanism: 'BAYOU_MECHANISM',
  token: 'BAYOU_TOKEN',
  tls: 'BAYOU_TLS',
  tlsCa: 'BAYOU_TLS_CA',
  tlsCert: 'BAYOU_TLS_CERT',
  tlsKey: 'BAYOU_TLS_KEY',
} as const
