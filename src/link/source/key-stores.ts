/**
 * Reads the Java key stores that Node cannot read itself: JKS, and PKCS #12 (RFC 7292) without a private key. Their checksums are not
 * verified, since the files are the operator's own.
 */
import { X509Certificate, createDecipheriv, createHash, createPrivateKey, pbkdf2Sync } from 'node:crypto'
import { elementsOf } from '../../security/der.ts'

export interface JksStore {
  /** The trusted certificates in PEM. As in Java, they include the certificates of the store's private keys. */
  readonly trusted: readonly string[]
  /** Returns the first private key with its chain in PEM, or null if there is none. Throws if the password is wrong. */
  identity(password: string): { readonly key: string; readonly cert: string } | null
}

export const OLD_CIPHER = 'it has an old cipher: convert it with keytool -importkeystore of Java 17 or later'
const JKS_MAGIC = 0xfeedfeed
const JKS_PRIVATE_KEY = 1
const SHA1_BYTES = 20
const SEQUENCE = 0x30
/** Object identifiers as DER has them. */
const oids = { data: '2a864886f70d010701', pbes2: '2a864886f70d01050d', certBag: '2a864886f70d010c0a0103' }
const hashes: Readonly<Record<string, string>> = {
  '2a864886f70d0209': 'sha256',
  '2a864886f70d020a': 'sha384',
  '2a864886f70d020b': 'sha512',
}
const ciphers: Readonly<Record<string, number>> = { '608648016503040102': 128, '608648016503040116': 192, '60864801650304012a': 256 }

export function isJks(file: Buffer): boolean {
  return file.length > 12 && file.readUInt32BE(0) === JKS_MAGIC
}

/** Throws if the file is damaged. */
export function readJks(file: Buffer): JksStore {
  let at = 12
  const sized = (width: 2 | 4): Buffer => file.subarray(at + width, (at += width + file.readUIntBE(at, width)))
  const count = (): number => file.readUInt32BE((at += 4) - 4)
  const certificate = (): string => {
    // Skip the certificate's type.
    sized(2)
    return new X509Certificate(sized(4)).toString()
  }
  const trusted: string[] = []
  let own: { readonly sealed: Buffer; readonly cert: string } | undefined
  for (let left = file.readUInt32BE(8); left > 0; left--) {
    const kind = count()
    // Skip the alias and the timestamp of the entry.
    sized(2)
    at += 8
    if (kind === JKS_PRIVATE_KEY) {
      const sealed = sized(4)
      const chain = Array.from({ length: count() }, certificate)
      own ??= { sealed, cert: chain.join('') }
      trusted.push(...chain.slice(0, 1))
    } else trusted.push(certificate())
  }
  return { trusted, identity: password => (own === undefined ? null : { key: unsealed(own.sealed, password), cert: own.cert }) }
}

/** Decrypts a JKS private key to PEM. The data is a salt, the key XORed with a chain of SHA-1 digests, and a digest of the key. */
function unsealed(sealed: Buffer, password: string): string {
  const data = elementsOf(elementsOf(sealed)[0]!.content)[1]!.content
  const secret = Buffer.from(password, 'utf16le').swap16()
  const sha1 = (bytes: Buffer): Buffer => createHash('sha1').update(secret).update(bytes).digest()
  const key = Buffer.from(data.subarray(SHA1_BYTES, -SHA1_BYTES))
  let pad = data.subarray(0, SHA1_BYTES)
  for (let i = 0; i < key.length; i++) {
    if (i % SHA1_BYTES === 0) pad = sha1(pad)
    key[i]! ^= pad[i % SHA1_BYTES]!
  }
  if (!sha1(key).equals(data.subarray(-SHA1_BYTES))) throw new Error('the password is wrong')
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' }).export({ type: 'pkcs8', format: 'pem' })
}

/** The certificates of a PKCS #12 file, in PEM. Throws if it is damaged, or if the password is wrong. */
export function pkcs12Certificates(file: Buffer, password: string): string[] {
  if (file[0] !== SEQUENCE) throw new Error('it is not PEM, JKS or PKCS12')
  return elementsOf(at(file, 0, 1, 1, 0, 0)).flatMap(({ content: info }) => {
    const bags = hex(at(info, 0)) === oids.data ? at(info, 1, 0) : decrypted(at(info, 1, 0, 1), password)
    return elementsOf(at(bags, 0))
      .filter(({ content: bag }) => hex(at(bag, 0)) === oids.certBag)
      .map(({ content: bag }) => new X509Certificate(at(bag, 1, 0, 1, 0)).toString())
  })
}

/** `info` is an EncryptedContentInfo with PBES2 (RFC 8018). */
function decrypted(info: Buffer, password: string): Buffer {
  if (hex(at(info, 1, 0)) !== oids.pbes2) throw new Error(OLD_CIPHER)
  const [derivation, scheme] = [at(info, 1, 1, 0, 1), at(info, 1, 1, 1)]
  const [salt, rounds, ...optional] = elementsOf(derivation)
  const prf = optional.find(({ tag }) => tag === SEQUENCE)
  const hash = (prf && hashes[hex(at(prf.content, 0))]) ?? 'sha1'
  const bits = ciphers[hex(at(scheme, 0))]
  if (bits === undefined) throw new Error('its cipher is not AES')
  const key = pbkdf2Sync(password, salt!.content, rounds!.content.readUIntBE(0, rounds!.content.length), bits / 8, hash)
  const decipher = createDecipheriv(`aes-${bits}-cbc`, key, at(scheme, 1))
  try {
    return Buffer.concat([decipher.update(at(info, 2)), decipher.final()])
  } catch {
    throw new Error('the password is wrong')
  }
}

/** The content of the element that the path leads to, in a series of DER elements. */
function at(bytes: Buffer, ...path: readonly number[]): Buffer {
  return path.reduce((outer, index) => elementsOf(outer)[index]?.content ?? damaged(), bytes)
}

function damaged(): never {
  throw new Error('it is damaged')
}

function hex(bytes: Buffer): string {
  return bytes.toString('hex')
}
