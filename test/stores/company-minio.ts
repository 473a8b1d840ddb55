/** A MinIO with one pool of four drives, set up by the commands of docs/MINIO.md, and its administrator's `mc`. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { findMinio, freePort, startMinio } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { credentials } from '../../scripts/s3-bucket.ts'
import { blockOf } from '../guides/pages.ts'
import { startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'

const mc = spawnSync(join(root, 'test/support/conda.sh'), ['mc', 'minio-client'], { encoding: 'utf8' })
export const noCompanyMinio =
  unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only') || unless(mc.status === 0, 'mc is not installed')

export class CompanyMinio {
  readonly folder = mkdtempSync(join(tmpdir(), 'bayou-company-'))
  readonly env: Record<string, string>
  readonly #port: number
  readonly #brokers: TestBroker[] = []
  #server: RunningMinio | undefined

  private constructor(port: number) {
    this.#port = port
    symlinkSync(join(root, 'bin/bayou.js'), join(this.folder, 'bayou'))
    this.env = {
      PATH: [this.folder, mc.stdout.trim(), dirname(process.execPath), process.env['PATH']].join(':'),
      MC_CONFIG_DIR: join(this.folder, 'mc'),
      MC_HOST_company: `http://${credentials.accessKeyId}:${credentials.secretAccessKey}@127.0.0.1:${port}`,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
      AWS_REGION: 'us-east-1',
      AWS_EC2_METADATA_DISABLED: 'true',
    }
    this.useKeys('brokers')
  }

  static async start(t: TestContext): Promise<CompanyMinio> {
    const minio = new CompanyMinio(await freePort())
    t.after(async () => {
      await Promise.all(minio.#brokers.map(broker => broker.kill()))
      await minio.#server?.stop()
      rmSync(minio.folder, { recursive: true, force: true })
    })
    await minio.restart('old')
    assert.match(await minio.block('mc mb'), /noncurrent versions under lanes\/ and meta\/ expire[^]*^0 errors/m)
    return minio
  }

  async restart(...pools: string[]): Promise<void> {
    await this.#server?.stop()
    // The scanner applies quotas and rules.
    const env = { MINIO_SCANNER_SPEED: 'fastest', MINIO_KMS_SECRET_KEY: `test:${Buffer.alloc(32).toString('base64')}` }
    this.#server = await startMinio({ port: this.#port, dir: this.folder, pools, env })
  }

  /** Replaces the files with the keys, as Kubernetes does for a Secret. */
  useKeys(user: string): void {
    for (const [name, value] of Object.entries({ AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: `${user}-secret` })) {
      writeFileSync(join(this.folder, name), `${value}\n`)
      Object.assign(this.env, { [name]: value, [`${name}_FILE`]: join(this.folder, name) })
    }
  }

  /** Later commands of `sh` go to this broker. */
  async startBroker(...args: string[]): Promise<TestBroker> {
    const broker = await startTestBroker({ store: 's3://lake/prod', env: this.env, args: ['--table-flush-interval-ms', '500', ...args] })
    this.#brokers.push(broker)
    Object.assign(this.env, { BAYOU_BROKER: broker.address, BAYOU_URL: broker.http })
    return broker
  }

  /** Runs the block of docs/MINIO.md that contains `part`. */
  block(part: string): Promise<string> {
    return this.sh(blockOf('docs/MINIO.md', part).text)
  }

  /** Returns both outputs. Rejects with them if a command fails. */
  sh(script: string): Promise<string> {
    const options = { cwd: this.folder, env: { ...process.env, ...this.env }, timeout: 240_000, maxBuffer: 2 ** 26 }
    return new Promise((resolve, reject) =>
      execFile('bash', ['--norc', '-euc', script], options, (error, out, err) =>
        error === null ? resolve(out + err) : reject(new Error(`${script}\n${out}${err}`)),
      ),
    )
  }
}
