/** Traefik in front of the store. Without a route it answers every request with 404, as it does while a backend of Kubernetes is away. */
import { execFileSync } from 'node:child_process'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startDaemon, whileRunning } from '../support/daemon.ts'
import type { Daemon } from '../support/daemon.ts'
import { until } from './until.ts'

export class Ingress {
  readonly endpoint: string
  readonly #store: string
  readonly #file: string
  readonly #daemon: Daemon

  /** It has no route yet. Its files go to `folder`, and it ends with this process. */
  constructor(address: string, storeEndpoint: string, folder: string) {
    this.endpoint = `http://${address}`
    this.#store = storeEndpoint
    this.#file = join(folder, 'traefik.yaml')
    this.#write(false)
    const bin = execFileSync(join(import.meta.dirname, '../support/conda.sh'), ['traefik', 'traefik'], { encoding: 'utf8' }).trim()
    this.#daemon = startDaemon([
      join(bin, 'traefik'),
      '--global.checkNewVersion=false',
      '--global.sendAnonymousUsage=false',
      `--entryPoints.store.address=${address}`,
      `--providers.file.filename=${this.#file}`,
      '--providers.providersThrottleDuration=100ms',
    ])
  }

  /** Resolves when the change has taken effect. */
  async setRoute(hasRoute: boolean): Promise<void> {
    this.#write(hasRoute)
    const hasChanged = async (): Promise<boolean> => {
      const response = await fetch(`${this.endpoint}/minio/health/live`).catch(() => null)
      await response?.arrayBuffer()
      return response?.status === (hasRoute ? 200 : 404)
    }
    await whileRunning([this.#daemon], until(`Traefik has ${hasRoute ? 'its' : 'no'} route`, hasChanged))
  }

  #write(hasRoute: boolean): void {
    const routers = { store: { rule: `PathPrefix(\`/${hasRoute ? '' : 'elsewhere'}\`)`, service: 'store' } }
    const services = { store: { loadBalancer: { servers: [{ url: this.#store }] } } }
    writeFileSync(`${this.#file}.new`, JSON.stringify({ http: { routers, services } }))
    renameSync(`${this.#file}.new`, this.#file)
  }
}
