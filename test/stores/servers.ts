/** The servers and mocks on which the stores are tested. All listen on 127.0.0.1, and their clients get credentials of their own. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { startMinio } from '../../scripts/minio.ts'
import { createBucket, credentials, variablesFor } from '../../scripts/s3-bucket.ts'
import { startVersitygw } from '../../scripts/versitygw.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { findAccount } from '../../storage/objects/azure/account.ts'
import { authenticationOf } from '../../storage/objects/azure/authentication.ts'
import { BucketClient } from '../../storage/objects/bucket/bucket-client.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { eventually } from '../support/broker.ts'
import { freePorts, startDaemon, whileRunning } from '../support/daemon.ts'
import { startCeph } from './ceph/cluster.ts'
import { startAzureMock } from './mocks/azure.ts'
import { startGcsMock } from './mocks/gcs.ts'
import { startS3Mock } from './mocks/s3.ts'
import type { S3MockOptions } from './mocks/s3.ts'

export interface StoreServer {
  /** The address of its bucket. */
  readonly url: string
  readonly env: Readonly<Record<string, string>>
  stop(): unknown
}

export interface ServerKind {
  /** It lists `a/x` before `a-b`, or differs otherwise from the order of UTF-8 bytes. */
  readonly hasOwnOrder?: true
  readonly lacksMultipart?: true
  /** `dir` is empty. */
  start(dir: string): Promise<StoreServer>
}

const cache = process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou')
export const azureKey = Buffer.from('bayou-secret').toString('base64')

export const azureVariables = (endpoint: string): Record<string, string> => ({
  AZURE_STORAGE_ACCOUNT_NAME: 'bayou',
  AZURE_STORAGE_ACCOUNT_KEY: azureKey,
  AZURE_STORAGE_ENDPOINT: endpoint,
})

/** Opens a folder of its bucket without a look at the environment of this process. */
export function openOn({ url, env }: Pick<StoreServer, 'url' | 'env'>, folder: string): Promise<ObjectStore> {
  const s3 = { credentials, region: 'us-east-1', endpoint: env['AWS_ENDPOINT_URL'] ?? '' }
  return openStore(`${url}/${folder}`, { ...realEnv, variables: env }, { s3 })
}

const s3Mock = (options: S3MockOptions): ServerKind => ({
  async start() {
    const mock = await startS3Mock(options)
    return { url: `s3://${mock.bucket}`, env: variablesFor(mock.endpoint), stop: () => mock.close() }
  },
})

const azureMock = (isHierarchical: boolean): ServerKind => ({
  ...(isHierarchical && { hasOwnOrder: true }),
  async start() {
    const mock = await startAzureMock({ isHierarchical })
    return { url: 'az://bayou', env: azureVariables(mock.endpoint), stop: () => mock.close() }
  },
})

export const mocks: Readonly<Record<string, ServerKind>> = {
  'mock-s3-lock': s3Mock({ hasLock: true }),
  'mock-s3-express': s3Mock({ isExpress: true }),
  'mock-r2': s3Mock({ limitsWrites: true, lacksRequestIds: true, feignsVersions: true }),
  'mock-gcs': {
    async start() {
      const mock = await startGcsMock()
      return { url: 'gs://bayou', env: { STORAGE_EMULATOR_HOST: mock.endpoint }, stop: () => mock.close() }
    },
  },
  'mock-azure': azureMock(false),
  'mock-azure-hierarchical': azureMock(true),
}

/** Each is installed into the cache when it is first used, which takes minutes. */
export const servers: Readonly<Record<string, ServerKind>> = {
  minio: {
    async start(dir) {
      const minio = await startMinio({ dir })
      return { url: 's3://bayou', env: minio.env, stop: () => minio.stop() }
    },
  },
  ceph: { start: async dir => ({ url: 's3://bayou', ...(await startCeph(dir)) }) },
  versitygw: { start: async dir => ({ url: 's3://bayou', ...(await startVersitygw(dir)) }) },
  seaweedfs: {
    hasOwnOrder: true,
    async start(dir) {
      const bin = execFileSync(join(import.meta.dirname, '../support/conda.sh'), ['seaweedfs', 'seaweedfs=4.18'], { encoding: 'utf8' })
      const { accessKeyId: accessKey, secretAccessKey: secretKey } = credentials
      const identities = [{ name: accessKey, credentials: [{ accessKey, secretKey }], actions: ['Admin', 'Read', 'Write', 'List'] }]
      writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities }))
      const names = ['s3', 'master', 'volume', 'filer'].flatMap(part => [`${part}.port`, `${part}.port.grpc`])
      const ports = await freePorts(names.length)
      const flags = [
        [`-dir=${dir}`, '-ip=127.0.0.1', '-master.telemetry=false', '-master.peers=none', '-master.volumeSizeLimitMB=1024'],
        ['-volume.max=100', '-s3', `-s3.config=${dir}/s3.json`, '-s3.port.iceberg=0', ...names.map((name, i) => `-${name}=${ports[i]}`)],
      ]
      const stop = await run([join(bin.trim(), 'weed'), 'server', ...flags.flat()], {}, `127.0.0.1:${ports[0]}`)
      await createBucket(`http://127.0.0.1:${ports[0]}`, () => null)
      return { url: 's3://bayou', env: variablesFor(`http://127.0.0.1:${ports[0]}`), stop }
    },
  },
  'fake-gcs-server': {
    lacksMultipart: true,
    async start(dir) {
      const program = goProgram('fake-gcs-server', 'github.com/fsouza/fake-gcs-server@v1.56.1')
      const [port] = await freePorts(1)
      mkdirSync(join(dir, 'bayou'))
      const flags = ['-scheme=http', '-host=127.0.0.1', `-port=${port}`, '-backend=memory', `-data=${dir}`, '-log-level=error']
      const stop = await run([program, ...flags], {}, `127.0.0.1:${port}`)
      return { url: 'gs://bayou', env: { STORAGE_EMULATOR_HOST: `127.0.0.1:${port}` }, stop }
    },
  },
  azurite: {
    hasOwnOrder: true,
    async start() {
      const folder = join(cache, 'azurite')
      const program = join(folder, 'node_modules/azurite/dist/src/blob/main.js')
      if (!existsSync(program))
        execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', 'azurite@3.37.0'], { stdio: 'inherit' })
      const [port] = await freePorts(1)
      const flags = ['--blobHost', '127.0.0.1', '--blobPort', String(port), '--inMemoryPersistence', '--silent', '--disableTelemetry']
      const stop = await run([process.execPath, program, ...flags], { AZURITE_ACCOUNTS: `bayou:${azureKey}` }, `127.0.0.1:${port}`)
      const env = azureVariables(`http://127.0.0.1:${port}/bayou`)
      await createContainer(env)
      return { url: 'az://bayou', env, stop }
    },
  },
}

function goProgram(name: string, module: string): string {
  const folder = join(cache, name)
  if (!existsSync(join(folder, name))) execFileSync('go', ['install', module], { env: { ...process.env, GOBIN: folder }, stdio: 'inherit' })
  return join(folder, name)
}

/** Waits until the server answers, and returns the function that ends it. */
async function run(command: readonly string[], env: Record<string, string>, address: string): Promise<() => unknown> {
  const daemon = startDaemon(command, env)
  const answers = (): Promise<unknown> => fetch(`http://${address}/`).catch(() => null)
  await whileRunning([daemon], eventually(`${command[0]} answers`, answers, 120_000))
  return () => daemon.kill()
}

async function createContainer(variables: Record<string, string>): Promise<void> {
  const account = findAccount(variables)
  const client = new BucketClient(account.endpoint, realEnv, { isServiceError: () => true })
  const request = { doing: 'create the container', method: 'PUT', path: '/bayou/bayou', query: { restype: 'container' } } as const
  const { status, body } = await client.send(request, await authenticationOf(account, realEnv, 10_000)).finally(() => client.close())
  if (status !== 201) throw new Error(`the container was not created: status ${status} ${Buffer.from(body).toString()}`)
}
