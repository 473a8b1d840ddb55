/** Explains why a connection to a broker has failed. */
import { ApiError } from '../../contract/api-error.ts'

export const CONNECT_MS = 10_000
/** Longer than a broker holds a request. */
export const ANSWER_MS = 60_000
/** A query may wait for `sql.timeout.ms`, which is at most an hour, and then run as long. */
export const QUERY_MS = 2 * 3_600_000 + ANSWER_MS
export const UNREACHABLE = 'BROKER_UNREACHABLE'

const names = { kafka: 'Kafka port with --broker or BAYOU_BROKER', http: 'HTTP port with --url or BAYOU_URL' }

/** `cause`: the error of the socket. */
export function unreachable(port: keyof typeof names, address: string, cause: Error, hint = hintFor(port, cause)): ApiError {
  const { code, reason = cause.message || code } = cause as { code?: string; reason?: string }
  return new ApiError(503, UNREACHABLE, `cannot reach a broker at ${address}: ${reason}`, hint)
}

function hintFor(port: keyof typeof names, { code = '' }: NodeJS.ErrnoException): string {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return "Connect with a hostname that is listed in the broker's certificate."
  if (/ALERT_(CERTIFICATE|BAD_CERT|UNKNOWN_CA)/.test(code))
    return 'The broker requires a client certificate that it trusts. Pass one with --tls-cert and --tls-key.'
  if (code === 'CERT_HAS_EXPIRED') return "Renew the broker's certificate."
  if (/CERT|VERIFY|SIGNATURE/.test(code)) return "Set --tls-ca or BAYOU_TLS_CA to the CA certificate that signed the broker's certificate."
  if (/^(ECONNRESET|EPIPE|EPROTO|ERR_SSL|HPE_)/.test(code)) {
    const tls = port === 'http' ? 'https://' : '--tls'
    return `Check that this is the broker's ${names[port].split(' with')[0]}. Use ${tls} if the port has TLS enabled, and not otherwise. It may also require --tls-cert.`
  }
  return `Start a broker with bayou serve, or specify a running broker's ${names[port]}.`
}
