/** The real world on the simulated S3, with a log file for each broker. The brokers of one cluster may run an earlier release. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { listPages } from '../../storage/objects/list-pages.ts'
import { seededRandom } from '../simulation/sim-env.ts'
import type { DeltaReader } from '../support/delta-reader.ts'
import { RealWorld } from '../together/real-world.ts'
import type { RealProcess } from '../together/real-world.ts'
import type { Flags } from '../together/world.ts'
import { ChaosMachine } from './machine.ts'
import type { Recovery } from './recovery.ts'

export const MAIN = 'main'
const READY_MS = 2000

export class ChaosWorld extends RealWorld {
  /** The node ids of the main cluster whose next start is of the earlier release. */
  readonly oldIds = new Set<number>()
  /** The broker of the main cluster that is not killed any more, so that its memory can be judged. */
  veteran: number | null = null
  readonly oldProgram: string | null
  /** Knows of all accidents of the main cluster. */
  readonly recovery: Recovery
  readonly #folder: string
  readonly #random: () => number
  readonly #end = Promise.withResolvers<void>()

  constructor(python: DeltaReader, folder: string, oldProgram: string | null, seed: number, recovery: Recovery) {
    super(seed, python)
    this.recovery = recovery
    this.#random = seededRandom(seed)
    this.#folder = folder
    this.oldProgram = oldProgram
  }

  /** The veteran is not fenced when the machine stalls. */
  override async start(store: string, nodeId: number, flags: Flags): Promise<RealProcess> {
    const isVeteran = basename(store) === MAIN && nodeId === this.veteran
    const started = await super.start(store, nodeId, isVeteran ? { ...flags, '--broker-session-timeout-ms': '300000' } : flags)
    if (basename(store) !== MAIN) return started
    const { recovery } = this
    void this.#watchReadiness(started)
    return {
      ...started,
      kill: () => recovery.during(started.kill()),
      stop: () => recovery.during(started.stop()),
      pause: ms => recovery.during(started.pause(ms)),
      loseReplies: ms => recovery.during(started.loseReplies(ms)),
    }
  }

  override passDays(days: number): Promise<void> {
    return Promise.race([super.passDays(days), this.#end.promise])
  }

  /** No round waits for days any more. The model follows the clock, so it stays right. */
  endDays(): void {
    this.#end.resolve()
  }

  /** The copy is a directory store. It is not of one moment, since the brokers go on. */
  async copyStore(store: string, folder: string): Promise<void> {
    const objects = await this.objectsOf(store)
    for await (const page of listPages(objects, '')) {
      for (const { key } of page) {
        const [bytes, file] = [await objects.get(key), join(folder, basename(store), key)]
        mkdirSync(dirname(file), { recursive: true })
        if (bytes !== null) writeFileSync(file, bytes)
      }
    }
  }

  async removeStore(store: string): Promise<void> {
    const objects = await this.objectsOf(store)
    for await (const page of listPages(objects, '')) await objects.delete(page.map(({ key }) => key))
  }

  protected override newMachine(): Promise<ChaosMachine> {
    return ChaosMachine.create(this.#folder, this.#random)
  }

  protected override oldProgramOf(store: string, nodeId: number): string | null {
    return basename(store) === MAIN && this.oldIds.has(nodeId) ? this.oldProgram : null
  }

  protected override log(store: string, nodeId: number, line: string): void {
    if (line !== '') appendFileSync(join(this.#folder, `${basename(store)}-broker-${nodeId}.log`), `${line}\n`)
  }

  async #watchReadiness(broker: RealProcess): Promise<void> {
    const name = `broker ${broker.nodeId} (pid ${broker.pid})`
    for (this.recovery.served(name); this.processes.has(broker); await this.clock.sleep(READY_MS)) {
      const isReady = await fetch(`http://127.0.0.1:${broker.httpPort}/health/ready`).then(
        response =>
          response.text().then(
            () => response.ok,
            () => false,
          ),
        () => false,
      )
      if (isReady) this.recovery.served(name)
    }
    this.recovery.forget(name)
  }
}
