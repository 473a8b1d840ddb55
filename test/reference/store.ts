/** A MinIO of four hosts that share one name, with TLS from a private authority and a versioned bucket. */
import type { ChildProcess } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { until } from '../failover/until.ts'
import { createAuthority } from '../support/certificates.ts'
import type { Authority } from '../support/certificates.ts'
import type { Host, Network } from './network.ts'
import { kill } from './processes.ts'

const NAME = 'minio.test'
const credentials = { accessKeyId: 'reference', secretAccessKey: 'reference-secret' }

export class Store {
  readonly bucket = 'lake'
  readonly url = `s3://${this.bucket}/prod`
  readonly endpoint = `https://${NAME}:9000`
  readonly region = 'us-east-1'
  readonly keys = { AWS_ACCESS_KEY_ID: credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey }
  readonly hosts: readonly Host[]
  readonly authority: Authority
  /** A client without retries, at the last host. Scenes leave that host alone. */
  readonly s3: S3
  readonly #binary: string
  readonly #servers = new Map<Host, ChildProcess>()

  private constructor(binary: string, hosts: readonly Host[], authority: Authority) {
    this.#binary = binary
    this.hosts = hosts
    this.authority = authority
    this.s3 = this.#clientAt(hosts.at(-1)!)
  }

  static async start(network: Network, binary: string): Promise<Store> {
    const hosts = await Promise.all([1, 2, 3, 4].map(n => network.addHost(`minio-${n}`, NAME)))
    const store = new Store(binary, hosts, await createAuthority())
    await store.certify(store.authority)
    for (const host of hosts) store.startServer(host)
    await store.#createBucket()
    return store
  }

  /** What a Delta reader needs. */
  get variables(): Record<string, string> {
    const ca = join(this.hosts[0]!.folder, 'certs/CAs/ca.crt')
    return { ...this.keys, AWS_ENDPOINT_URL: this.endpoint, AWS_REGION: this.region, SSL_CERT_FILE: ca }
  }

  /** Writes a certificate of the authority for each server. */
  async certify(authority: Authority): Promise<void> {
    for (const { name, folder } of this.hosts) {
      const { cert, key } = await authority.issue([{ shortName: 'CN', value: name }], { hosts: [NAME, name] })
      mkdirSync(join(folder, 'certs/CAs'), { recursive: true })
      const files = { 'public.crt': cert, 'private.key': key, 'CAs/ca.crt': authority.cert }
      for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, 'certs', file), text)
    }
  }

  startServer(host: Host): void {
    const drives = this.hosts.map(({ name, folder }) => `https://${name}:9000${folder}/drive`)
    const env = {
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      // Lets the drives share a file system, and allocates less memory at the start.
      MINIO_CI_CD: 'on',
      // These save CPU time, of which the four servers take more than the brokers.
      GOMAXPROCS: '1',
      GOGC: '400',
    }
    this.#servers.set(host, host.run([this.#binary, 'server', '--certs-dir', 'certs', '--address', ':9000', ...drives], { env }))
  }

  async killServer(host: Host): Promise<void> {
    await kill(this.#servers.get(host)!)
  }

  async #createBucket(): Promise<void> {
    for (const host of this.hosts) {
      const client = this.#clientAt(host)
      await until(`${host.name} serves`, () => client.listBuckets().then(Boolean, () => false))
    }
    const Bucket = this.bucket
    await this.s3.createBucket({ Bucket })
    await this.s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } })
    // The rules of docs/STORES.md, "Versioning".
    const Rules = ['lanes', 'parcels', 'meta'].map(folder => ({
      ID: `bayou-${folder}`,
      Status: 'Enabled' as const,
      Filter: { Prefix: `prod/${folder}/` },
      NoncurrentVersionExpiration: { NoncurrentDays: 1 },
      Expiration: { ExpiredObjectDeleteMarker: true },
    }))
    await this.s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } })
  }

  #clientAt({ name }: Host): S3 {
    const requestHandler = { httpsAgent: new Agent({ ca: this.authority.cert, keepAlive: true }) }
    return new S3({
      endpoint: `https://${name}:9000`,
      region: this.region,
      credentials,
      forcePathStyle: true,
      maxAttempts: 1,
      requestHandler,
    })
  }
}
