/** One script of the model on the long-lived clusters, with topics and a model of its own. */
import { execFile } from 'node:child_process'
import { objectsWith } from '../erase/search.ts'
import { Run } from '../together/run.ts'
import type { Hosts, Printout } from '../together/run.ts'
import { NUMBERS, numberIn } from './retire.ts'
import type { ChaosWorld } from './world.ts'

const BACKUP_KEPT_MINUTES = 25
/** The rest of that time is for the restore. */
const RESTORABLE_MS = 15 * 60_000
/** The doctor reads the whole store, on the cores of the brokers. */
const VERIFY_EVERY_MS = 600_000

/** What all rounds share. */
export interface Stage extends Omit<Hosts, 'firstNumber'> {
  readonly world: ChaosWorld
  /** Whether a broker of the earlier release may still run. */
  readonly isOld: boolean
  /** By store: when the doctor has last found it whole. Infinity while it reads. */
  readonly verifiedMs: Map<string, number>
  readonly report: { event(text: string): void }
}

export class Round extends Run {
  readonly number: number
  /** The lines that were begun. */
  readonly played: string[] = []
  readonly #stage: Stage

  constructor(stage: Stage, number: number, seed: number) {
    super(stage.world, seed, { main: stage.main, other: stage.other, firstNumber: number * NUMBERS })
    this.number = number
    this.#stage = stage
    this.backupsKept = `${BACKUP_KEPT_MINUTES}m`
  }

  owns(name: string): boolean {
    return Math.floor((numberIn(name) ?? -1) / NUMBERS) === this.number
  }

  /** To be called before each line. */
  prepare(): void {
    this.backups = this.backups.filter(({ atMs }) => this.nowMs - atMs < RESTORABLE_MS)
  }

  /** Notes what a check waits for. */
  override eventually<T>(ms: number, check: () => Promise<T>): Promise<T> {
    const sinceMs = this.nowMs
    return super.eventually(ms, () =>
      check().catch((error: Error) => {
        const seconds = Math.round((this.nowMs - sinceMs) / 1000)
        if (seconds >= 60) this.#stage.report.event(`round ${this.number} has waited ${seconds} s: ${error.message.slice(0, 500)}`)
        throw error
      }),
    )
  }

  /** While a broker of the earlier release may run, backups and restores are those of that release. */
  override command(...args: string[]): Promise<Printout> {
    if (!this.#stage.isOld || args[0] !== 'backup') return super.command(...args)
    return new Promise(resolve => {
      execFile(process.execPath, [this.#stage.world.oldProgram!, ...args, '--json'], (error, out, said) => {
        resolve({ code: error === null ? 0 : 1, said, result: JSON.parse(out || 'null') as Printout['result'] })
      })
    })
  }

  /** Passes over the tables of other rounds and of the applications, so that the cost does not grow with these. */
  override async search(store: string, texts: readonly string[]): Promise<string[]> {
    const objects = await this.world.objectsOf(store)
    const isForeign = (key: string): boolean => /^(topics|current)\/(?!__)/.test(key) && !this.owns(key.split('/')[1]!)
    const get = async (key: string): Promise<Uint8Array | null> => (isForeign(key) ? null : await objects.get(key))
    return await objectsWith({ get, list: objects.list.bind(objects) }, ...texts)
  }

  /** The doctor reads the topics of all rounds, so not every check needs it. */
  override async verify(store: string): Promise<void> {
    const { verifiedMs } = this.#stage
    if (this.nowMs - (verifiedMs.get(store) ?? 0) < VERIFY_EVERY_MS) return
    verifiedMs.set(store, Infinity)
    try {
      await super.verify(store)
    } catch (error) {
      verifiedMs.delete(store)
      throw error
    }
    verifiedMs.set(store, this.nowMs)
  }
}
