/** A MinIO of four hosts that share one name, with TLS from a private authority and a versioned bucket. */
import { execFile } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { S3 } from '@aws-sdk/client-s3'
import { until } from '../failover/until.ts'
import { createAuthority } from '../support/certificates.ts'
import type { Authority } from '../support/certificates.ts'
import type { Host, Network } from './network.ts'
import { kill } from './processes.ts'

const NAME = 'minio.test'

interface S3Keys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

export class Store {
  readonly bucket = 'lake'
  readonly url = `s3://${this.bucket}/prod`
  readonly endpoint = `https://${NAME}:9000`
  readonly region = 'us-east-1'
  readonly keys = { AWS_ACCESS_KEY_ID: 'reference', AWS_SECRET_ACCESS_KEY: 'reference-secret' }
  readonly hosts: readonly Host[]
  authority: Authority
  /** A client without retries, at the last host. Scenes leave that host alone. */
  s3: S3
  #pools: readonly string[] = ['first']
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

  /** Like `s3`, with other keys. */
  clientWith(keys: S3Keys): S3 {
    return this.#clientAt(this.hosts.at(-1)!, keys)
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
    const drives = this.#pools.map(pool => this.drivesOf(pool))
    const env = {
      MINIO_ROOT_USER: this.keys.AWS_ACCESS_KEY_ID,
      MINIO_ROOT_PASSWORD: this.keys.AWS_SECRET_ACCESS_KEY,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      // Lets the drives share a file system, and allocates less memory at the start.
      MINIO_CI_CD: 'on',
      // These save CPU time, of which the four servers take more than the brokers.
      GOMAXPROCS: '1',
      GOGC: '400',
    }
    // Several pools need the same path on each host, so each server mounts its own folder there.
    for (const folder of [this.#drives, join(host.folder, 'drives')]) mkdirSync(folder, { recursive: true })
    const mounted = ['unshare', '--mount', 'sh', '-ec', `mount --bind drives '${this.#drives}'; exec "$@"`, 'sh']
    this.#servers.set(
      host,
      host.run([...mounted, this.#binary, 'server', '--certs-dir', 'certs', '--address', ':9000', ...drives], { env }),
    )
  }

  async killServer(host: Host): Promise<void> {
    await kill(this.#servers.get(host)!)
  }

  /** The argument of MinIO for a pool. */
  drivesOf(pool: string): string {
    return `https://minio-{1...${this.hosts.length}}:9000${this.#drives}/${pool}`
  }

  /** Restarts all servers at once, with the present `keys`. Resolves when they take writes. */
  async restart({ authority = this.authority, pools = this.#pools }): Promise<void> {
    await Promise.all(this.hosts.map(host => this.killServer(host)))
    this.#pools = pools
    await this.certify((this.authority = authority))
    this.s3 = this.#clientAt(this.hosts.at(-1)!)
    for (const host of this.hosts) this.startServer(host)
    await this.whole()
  }

  /**
   * Resolves when each server writes to each pool. Before that, one that has just started can report objects as missing (docs/MINIO.md).
   * MinIO chooses the pool of a new object at random, and a server can have a quorum in one pool only.
   */
  async whole(): Promise<void> {
    for (const host of this.hosts) {
      const client = this.#clientAt(host)
      for (const pool of this.#pools)
        await until(`${host.name} writes to the ${pool} pool`, async () => {
          const Key = `plain/${randomUUID()}`
          const isWritten = await client.putObject({ Bucket: this.bucket, Key, Body: 'x' }).then(Boolean, () => false)
          return isWritten && existsSync(join(host.folder, 'drives', pool, this.bucket, Key))
        })
    }
  }

  /** Runs a command of `mc`, in which this MinIO is `company`, and returns its output. */
  async administer(mc: string, command: string): Promise<string> {
    const { name, folder } = this.hosts.at(-1)!
    const address = `https://${this.keys.AWS_ACCESS_KEY_ID}:${this.keys.AWS_SECRET_ACCESS_KEY}@${name}:9000`
    const env = { ...this.variables, HOME: folder, MC_HOST_company: address }
    return (await promisify(execFile)(mc, command.split(' '), { env })).stdout
  }

  get #drives(): string {
    return join(this.hosts[0]!.folder, '../minio-drives')
  }

  async #serving(): Promise<void> {
    for (const host of this.hosts) {
      const client = this.#clientAt(host)
      await until(`${host.name} serves`, () => client.listBuckets().then(Boolean, () => false))
    }
  }

  async #createBucket(): Promise<void> {
    await this.#serving()
    const Bucket = this.bucket
    await this.s3.createBucket({ Bucket })
    await this.s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } })
    // The rules of docs/STORES.md, "Versioning".
    const Rules = ['lanes', 'parcels', 'probe', 'meta'].map(folder => ({
      ID: `bayou-${folder}`,
      Status: 'Enabled' as const,
      Filter: { Prefix: `prod/${folder}/` },
      NoncurrentVersionExpiration: { NoncurrentDays: 1 },
      Expiration: { ExpiredObjectDeleteMarker: true },
    }))
    await this.s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } })
  }

  #clientAt(
    { name }: Host,
    credentials: S3Keys = { accessKeyId: this.keys.AWS_ACCESS_KEY_ID, secretAccessKey: this.keys.AWS_SECRET_ACCESS_KEY },
  ): S3 {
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
