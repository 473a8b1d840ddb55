/** Four MinIO processes that form one pool, and nginx in front of them with the configuration that the manual shows. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildMinio, freePort } from '../../scripts/minio.ts'
import { bucket, createBucket, credentials } from '../../scripts/s3-bucket.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { S3Signer } from '../../storage/objects/s3/signer.ts'
import { eventually } from '../support/broker.ts'

export const WAIT_MS = 300_000
const recipe = readFileSync(join(import.meta.dirname, '../../examples/minio-nginx/minio.conf'), 'utf8')

/** nginx with its defaults: it has no health checks, and repeats a broken request at the next host. */
const plain = `${/^upstream[^]*?^}/m.exec(recipe)![0]}
  server { listen 9000; client_max_body_size 0; location / { proxy_pass http://minio; proxy_http_version 1.1; proxy_set_header Host $http_host; } }`

function run(log: string, command: string, args: string[], env = {}): ChildProcess {
  const output = openSync(log, 'a')
  const child = spawn(command, args, { env: { ...process.env, ...env }, stdio: ['ignore', output, output] })
  // The workers of nginx would outlive a master that is killed.
  const end = (): void => void child.kill(command.endsWith('nginx') ? 'SIGTERM' : 'SIGKILL')
  process.once('exit', end)
  return child.once('exit', () => process.removeListener('exit', end))
}

export class Host {
  process!: ChildProcess
  readonly address: string
  readonly drive: string

  constructor(port: number, folder: string) {
    this.address = `127.0.0.1:${port}`
    this.drive = join(folder, `drive-${port}`)
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    this.process.kill(signal)
    await once(this.process, 'exit')
  }

  async request(method: 'GET' | 'PUT', path: string, query?: Record<string, string>): Promise<Response> {
    const signer = new S3Signer({ host: this.address, region: 'us-east-1', service: 's3', clock: realEnv.clock })
    const signed = await signer.sign({ method, path, query }, credentials)
    return await fetch(`http://${this.address}${signed.path}`, { method, headers: signed.headers, signal: AbortSignal.timeout(10_000) })
  }
}

export class Minio {
  readonly hosts: Host[] = []
  readonly #env: Record<string, string>
  #program = ''

  private constructor(env: Record<string, string>) {
    this.#env = env
  }

  static async start(folder: string, env: Record<string, string>): Promise<Minio> {
    const minio = new Minio(env)
    minio.#program = await buildMinio()
    for (let i = 0; i < 4; i++) minio.hosts.push(new Host(await freePort(), folder))
    for (const host of minio.hosts) minio.startHost(host)
    await createBucket(`http://${minio.hosts[0]!.address}`, () => null, WAIT_MS)
    await minio.whole()
    return minio
  }

  startHost(host: Host): void {
    const drives = this.hosts.map(({ address, drive }) => `http://${address}${drive}`)
    host.process = run(`${host.drive}.log`, this.#program, ['server', '--quiet', '--address', host.address, ...drives], {
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      // These allow drives on the disk of the system, and several hosts on one loopback address.
      MINIO_CI_CD: 'on',
      _MINIO_SERVER_LOCAL: host.address,
      ...this.#env,
    })
  }

  /** Resolves when each host is healthy and writes to all four drives. */
  async whole(): Promise<void> {
    for (const host of this.hosts) {
      const isWhole = async (): Promise<boolean> => {
        const key = `${bucket}/checks/${randomUUID()}`
        await sleep(200)
        const health = await fetch(`http://${host.address}/minio/health/cluster`, { signal: AbortSignal.timeout(10_000) })
        return health.ok && (await host.request('PUT', `/${key}`)).ok && this.hosts.every(({ drive }) => existsSync(join(drive, key)))
      }
      await eventually(`${host.address} has all drives`, () => isWhole().catch(() => false), WAIT_MS)
    }
  }

  /** The keys with locks that were taken before `ms` and are still held, as far as a host other than `without` knows them. */
  async lockedKeys(ms: number, without: Host): Promise<string[]> {
    const host = this.hosts.find(other => other !== without)!
    const ask = () => host.request('GET', '/minio/admin/v3/top/locks', { count: '500', stale: 'true' })
    let locks
    await eventually(
      'the list of locks',
      () =>
        ask().then(
          async answer => ((locks = await answer.json()), answer.ok),
          () => false,
        ),
      WAIT_MS,
    )
    const keys = (locks ?? []).filter(lock => Date.parse(lock.time) < ms).map(lock => lock.resource)
    return [...new Set<string>(keys)].filter(key => key.startsWith(`${bucket}/cluster/`)).map(key => key.slice(`${bucket}/cluster/`.length))
  }
}

export class Nginx {
  readonly endpoint: string
  readonly #folder: string
  readonly #site: string
  #process!: ChildProcess

  private constructor(folder: string, port: number, site: string) {
    this.endpoint = `http://127.0.0.1:${port}`
    this.#folder = folder
    this.#site = site.replace('listen 9000', `listen 127.0.0.1:${port}`)
  }

  static async start(folder: string, hosts: readonly Host[], isPlain: boolean): Promise<Nginx> {
    const site = (isPlain ? plain : recipe).replaceAll(/minio(\d):9000/g, (_, n) => hosts[n - 1]!.address)
    const nginx = new Nginx(folder, await freePort(), site)
    nginx.#configure(null)
    const program = existsSync('/usr/sbin/nginx') ? '/usr/sbin/nginx' : 'nginx'
    nginx.#process = run(join(folder, 'nginx.log'), program, ['-p', folder, '-e', 'stderr', '-c', join(folder, 'nginx.conf')])
    await createBucket(nginx.endpoint, () => (nginx.#process.exitCode === null ? null : readFileSync(join(folder, 'nginx.log'), 'utf8')))
    return nginx
  }

  /** Marks one host as `down`, or none, and reloads the configuration. */
  reloadWithout(host: Host | null): void {
    this.#configure(host)
    this.#process.kill('SIGHUP')
  }

  #configure(down: Host | null): void {
    const site = down === null ? this.#site : this.#site.replaceAll(`server ${down.address} `, '$&down ')
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(kind => `${kind}_temp_path nginx-${kind};`).join(' ')
    const log = `log_format short '$time_iso8601 $status $request_time $upstream_addr $request'; access_log nginx-access.log short;`
    const text = `daemon off; pid nginx.pid; worker_processes 2; events { worker_connections 4096; } http { ${temporary} ${log}\n${site} }`
    writeFileSync(join(this.#folder, 'nginx.conf'), text)
  }
}
