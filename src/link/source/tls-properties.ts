/** Builds TLS options from the `ssl.*` properties of a Java client, and from librdkafka's properties for certificate files. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import type { ConnectionOptions as TlsOptions, SecureContextOptions } from 'node:tls'
import { decodeText } from '../../config/text-file.ts'
import { OLD_CIPHER, isJks, pkcs12Certificates, readJks } from './key-stores.ts'
import { regularFile } from './properties-file.ts'
import type { Property } from './properties-file.ts'

/** Relative paths are resolved against `folder`. Throws if a key store or trust store cannot be used. */
export function tlsOf(property: Property, folder: string): TlsOptions {
  const store = <T>(name: string, read: (file: Buffer, pem: string | null) => T): T | undefined => {
    const location = property(`${name}.location`) ?? ''
    if (location === '') return undefined
    try {
      const file = readFileSync(regularFile(resolve(folder, location)))
      return read(file, file.includes('-----BEGIN ') ? decodeText(file) : null)
    } catch (cause) {
      throw new Error(`${name}.location: ${(cause as Error).message}`, { cause })
    }
  }
  const certificates = (file: Buffer, pem: string | null): string => {
    const found =
      pem ?? (isJks(file) ? readJks(file).trusted : pkcs12Certificates(file, property('ssl.truststore.password') ?? '')).join('')
    if (!found.includes('-----BEGIN CERTIFICATE')) throw new Error('it has no certificate')
    return found
  }
  const ca = linesOf(property('ssl.truststore.certificates')) ?? store('ssl.truststore', certificates) ?? store('ssl.ca', certificates)
  const [storePassword = '', keyPassword] = [property('ssl.keystore.password'), property('ssl.key.password')]
  const own = store('ssl.keystore', (file, pem): SecureContextOptions => {
    if (pem !== null) return { key: pem, cert: pem }
    if (!isJks(file)) return { pfx: file, passphrase: storePassword }
    const identity = readJks(file).identity(keyPassword ?? storePassword)
    if (identity === null) throw new Error('it has no private key')
    return identity
  }) ?? {
    key: linesOf(property('ssl.keystore.key')) ?? store('ssl.key', (file, pem) => pem ?? file),
    cert: linesOf(property('ssl.keystore.certificate.chain')) ?? store('ssl.certificate', certificates),
  }
  const checksName = !['', 'none'].includes(property('ssl.endpoint.identification.algorithm') ?? 'https')
  try {
    return {
      // Allow partial chains: Java trusts every certificate in the trust store, not only self-signed ones.
      secureContext: createSecureContext({ ca, allowPartialTrustChain: ca !== undefined, passphrase: keyPassword, ...own }),
      ...(!checksName && { checkServerIdentity: () => undefined }),
    }
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ERR_CRYPTO_UNSUPPORTED_OPERATION')
      throw new Error(`ssl.keystore.location: ${OLD_CIPHER}`, { cause })
    throw new Error(`its ssl.keystore or the password is wrong: ${(cause as Error).message}`, { cause })
  }
}

/** Restores the line breaks of PEM, which is a single line in a properties file. */
function linesOf(pem: string | undefined): string | undefined {
  if (pem === undefined || pem === '') return undefined
  const block = /(-----BEGIN [A-Z ]+-----)([^-]*)(-----END [A-Z ]+-----)/g
  return Array.from(
    pem.matchAll(block),
    ([, begin, body, end]) => `${begin}\n${body!.replaceAll(/\s/g, '').replaceAll(/.{1,64}/g, '$&\n')}${end}\n`,
  ).join('')
}
