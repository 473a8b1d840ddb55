/** Three brokers in virtual time, each with files of its own, and what each of them may have read. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { BrokerParts, RunningBroker } from '../../../src/broker.ts'
import { ownFiles } from '../../../src/declarations/own-files.ts'
import type { OwnFiles } from '../../../src/declarations/own-files.ts'
import { writeVolume } from '../../helm/volume.ts'
import { Cluster } from '../../together/cluster.ts'
import { flagsOf } from '../../together/run.ts'
import { VirtualWorld } from '../../together/virtual/world.ts'
import { secured } from '../support.ts'
import type { Version } from './files.ts'

/** A broker that runs has read a file that has not changed for this long. */
export const READ_MS = 8000

export class Pod {
  readonly id: number
  readonly folder: string
  running!: RunningBroker
  /** What its process keeps when it joins again. */
  kept: OwnFiles | null = null
  isAway = true
  /** The versions since the start of its process, each with the time from which it could read it without a break. */
  history: { readonly version: Version; sinceMs: number; isRead: boolean }[] = []
  readonly #now: () => number

  constructor(id: number, folder: string, now: () => number) {
    this.id = id
    this.folder = join(folder, `${id}`)
    this.#now = now
  }

  get version(): Version {
    return this.history.at(-1)!.version
  }

  write(version: Version): void {
    this.#noteRead()
    writeVolume(this.folder, version.texts)
    this.history.push({ version, sinceMs: this.#now(), isRead: false })
  }

  /** Returns the values of which one must be in force: the last that it has surely read, and the later ones. */
  mayHave<Part extends 'namesDerived' | 'readers' | 'users'>(part: Part): Version[Part][] {
    this.#noteRead()
    const usable = this.history.filter(({ version }) => version[part] !== null)
    const last = usable.findLastIndex(({ isRead }) => isRead)
    return [...(last < 0 ? [null] : []), ...usable.slice(Math.max(0, last)).map(({ version }) => version[part])]
  }

  #noteRead(): void {
    const last = this.history.at(-1)
    if (last !== undefined && !this.isAway && this.#now() - last.sinceMs >= READ_MS) last.isRead = true
  }
}

export class Site extends VirtualWorld {
  readonly pods: readonly Pod[]
  readonly cluster: Cluster
  readonly #failures: unknown[] = []

  constructor(seed: number, folder: string, trace?: (line: string) => void) {
    super(seed, null, trace)
    this.pods = [1, 2, 3].map(id => new Pod(id, folder, () => this.clock.monotonic()))
    this.cluster = new Cluster(this, 'store', {
      ...flagsOf(this, 8000),
      '--authorizer-class-name': secured['--authorizer-class-name'],
      '--super-users': 'User:ANONYMOUS',
      '--log-retention-ms': '604800000',
      '--auto-create-topics-enable': 'true',
    })
  }

  async restart(pod: Pod, how: 'kill' | 'stop'): Promise<void> {
    pod.kept = null
    await this.#leave(pod, () => this.cluster.brokers.get(pod.id)![how]())
  }

  /** Pauses the broker until the others have fenced it. */
  async rejoin(pod: Pod): Promise<void> {
    await this.#leave(pod, () => this.cluster.brokers.get(pod.id)!.pause(30_000))
  }

  /** Repeats a check until it passes, and throws its last error after ten minutes. */
  async eventually(check: () => unknown): Promise<void> {
    for (let [pauseMs, untilMs] = [500, this.clock.monotonic() + 600_000]; ; pauseMs = Math.min(2 * pauseMs, 30_000)) {
      assert.ifError(this.#failures[0])
      try {
        return void (await check())
      } catch (error) {
        if (this.clock.monotonic() > untilMs) throw error
      }
      await this.clock.sleep(pauseMs)
    }
  }

  protected override async startBroker(parts: BrokerParts): Promise<RunningBroker> {
    const pod = this.pods[parts.config['node.id'] - 1]!
    const config = { ...parts.config, 'declarations.file': join(pod.folder, 'file'), 'sasl.users': join(pod.folder, 'users') }
    if (pod.kept === null) {
      pod.history = [{ ...pod.history.at(-1)!, isRead: true }]
      const { users } = (pod.kept = ownFiles(config))
      // Passwords are hashed in real time.
      const hash = users.hash.bind(users)
      users.hash = clusterId => this.env.external(hash(clusterId))
    }
    try {
      pod.running = await super.startBroker({ ...parts, config, files: pod.kept })
    } catch (error) {
      this.#failures.push(error)
      throw error
    }
    pod.history.at(-1)!.sinceMs = this.clock.monotonic()
    pod.isAway = false
    return pod.running
  }

  async #leave(pod: Pod, leave: () => Promise<void>): Promise<void> {
    pod.isAway = true
    await leave()
    await this.eventually(() => assert.ok(!pod.isAway && this.cluster.brokers.has(pod.id), `broker ${pod.id} stays away`))
  }
}
