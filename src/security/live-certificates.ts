/**
 * The certificates and keys of one port. Their files are read again regularly, so that they can be replaced while the broker runs, and the
 * log warns before a certificate expires.
 */
import type { X509Certificate } from 'node:crypto'
import type { SecureContext } from 'node:tls'
import type { Clock, Timer } from '../../storage/env.ts'
import type { Logger, RateLimiter } from '../logging/logging.ts'
import { distinguishedName } from './distinguished-name.ts'
import { certificatesIn, readTlsFiles, tlsIdentities } from './tls-material.ts'
import type { TlsFiles, TlsIdentity, TlsSettings } from './tls-material.ts'

export interface LiveCertificatesOptions {
  /** The name of the port, for the log. */
  readonly listener: string
  readonly settings: TlsSettings
  readonly clock: Clock
  readonly log: Logger
  readonly logLimiter: RateLimiter
  /** Gets the time at which the first of the certificates in use expires. */
  readonly onExpiry?: (listener: string, atMs: number) => void
}

/** How often the files are compared with what is in use. */
const filesReadEveryMs = 5000
/** The log warns if a certificate expires within this time. */
const expiryWarningMs = 14 * 86_400_000
/** How often the expiry is checked while the files stay the same. */
const expiryCheckedEveryMs = 86_400_000

export class LiveCertificates {
  readonly #options: LiveCertificatesOptions
  #files: TlsFiles
  #identities: readonly TlsIdentity[]
  #timer: Timer
  /** Monotonic. */
  #expiryCheckedMs = 0
  /** Called when there are new certificates. */
  onChange: (usual: TlsIdentity) => void = () => undefined
  /** Called after an authority was removed from the trust store. */
  onDistrust: () => void = () => undefined

  /** Throws SecuritySettingError. */
  constructor(options: LiveCertificatesOptions) {
    this.#options = options
    this.#files = readTlsFiles(options.settings)
    this.#identities = tlsIdentities(this.#files, options.settings)
    this.#warnOfExpiry()
    this.#timer = this.#scheduleReading()
  }

  /** The default identity: the first one. It is served to clients that ask for no server name or for an unknown one. */
  get usual(): TlsIdentity {
    return this.#identities[0]!
  }

  /** Whether CA certificates are configured, against which client certificates can be verified. */
  get hasAuthorities(): boolean {
    return this.#files.authorities !== null
  }

  /** The certificate for the server name that a client asks for (SNI). */
  contextFor(serverName: string): SecureContext {
    return (this.#identities.find(({ certificate }) => certificate.checkHost(serverName) !== undefined) ?? this.usual).context
  }

  close(): void {
    this.#timer.cancel()
  }

  /** Reads the files again, and uses them for new connections if they have changed. If they cannot be used, the old ones stay in force. */
  readFiles(): void {
    const { settings, listener, log, logLimiter } = this.#options
    try {
      const files = readTlsFiles(settings)
      if (JSON.stringify(files) === JSON.stringify(this.#files)) return
      const identities = tlsIdentities(files, settings)
      this.onChange(identities[0]!)
      const trusted = new Set(certificatesIn(files.authorities ?? ''))
      const isReduced = certificatesIn(this.#files.authorities ?? '').some(certificate => !trusted.has(certificate))
      this.#files = files
      this.#identities = identities
      log.info({ listener, certificates: identities.map(({ certificate }) => described(certificate)) }, 'new certificates are in use')
      if (isReduced) this.onDistrust()
      this.#warnOfExpiry()
    } catch (error) {
      // A key file and its certificate file are not replaced at the same moment, so they may mismatch for one interval.
      const admitted = logLimiter.admit(`tls files ${listener}`)
      if (admitted !== null) log.warn({ listener, reason: String(error) }, 'new certificates cannot be used: the old ones stay in use')
    }
  }

  #scheduleReading(): Timer {
    return this.#options.clock.schedule(filesReadEveryMs, () => {
      this.#timer = this.#scheduleReading()
      this.readFiles()
      if (this.#options.clock.monotonic() - this.#expiryCheckedMs >= expiryCheckedEveryMs) this.#warnOfExpiry()
    })
  }

  #warnOfExpiry(): void {
    const { clock, log, listener, onExpiry } = this.#options
    this.#expiryCheckedMs = clock.monotonic()
    onExpiry?.(listener, Math.min(...this.#identities.map(({ certificate }) => certificate.validToDate.getTime())))
    for (const { certificate } of this.#identities) {
      const leftMs = certificate.validToDate.getTime() - clock.now()
      if (leftMs < expiryWarningMs)
        log.warn({ listener, ...described(certificate) }, leftMs < 0 ? 'the certificate has expired' : 'the certificate expires soon')
    }
  }
}

function described(certificate: X509Certificate): { readonly subject: string | null; readonly validTo: string } {
  return { subject: distinguishedName(certificate), validTo: certificate.validToDate.toISOString() }
}
