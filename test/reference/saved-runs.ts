/** Keeps the result of a scene on the last release, which would otherwise take half of each comparison. */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Result } from './play.ts'

/** The measure of speed varies by about this much. */
const NOISE = 1.1

export class SavedRuns {
  readonly #folder: string
  readonly #speed: () => number

  /** `folder` must stand for the release, the code of the scenes and their options. */
  constructor(folder: string, speed = machineSpeed) {
    this.#folder = folder
    this.#speed = speed
  }

  /** Returns null if the machine has become faster, since the saved figures would then be too easy to match. */
  find(scene: string): Result | null {
    if (!existsSync(join(this.#folder, scene))) return null
    const { speed, result } = JSON.parse(readFileSync(join(this.#folder, scene), 'utf8'))
    return this.#speed() > speed * NOISE ? null : result
  }

  /** Saves the result with the lower of the speeds before and after the run. */
  async play(scene: string, play: () => Promise<Result>): Promise<Result> {
    const before = this.#speed()
    const result = await play()
    mkdirSync(this.#folder, { recursive: true })
    if (result.isAsPlanned) writeFileSync(join(this.#folder, scene), JSON.stringify({ speed: Math.min(before, this.#speed()), result }))
    return result
  }
}

/** Hashes in half a second of real time, so other load counts too. */
function machineSpeed(): number {
  const [bytes, untilMs] = [Buffer.alloc(65_536), performance.now() + 500]
  let count = 0
  for (; performance.now() < untilMs; count++) createHash('md5').update(bytes).digest()
  return count
}
