/** One broker's copy of the file that `declarations.file` names. */
import { hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import type { Clock } from '../../storage/env.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import { ConfigError } from '../config/load.ts'
import type { Config } from '../config/settings.ts'
import { readText } from '../config/text-file.ts'
import { FILE_BYTES_MAX, noDeclarations, readDeclarations } from './declarations.ts'
import type { Declarations } from './declarations.ts'
import { canFollow } from './followed-file.ts'

export interface Copy {
  /** The SHA-256 of the text, which brokers compare. Empty while a broker has read no valid file. */
  readonly digest: string
  readonly declarations: Declarations
}

export class OwnCopy {
  /** The last valid content. */
  current: Copy = { digest: '', declarations: noDeclarations }
  readonly #config: Config
  readonly #clock: Clock

  constructor(config: Config, clock: Clock) {
    this.#config = config
    this.#clock = clock
  }

  /**
   * Reads the file at the start. A bad file reaches all brokers at once, so it must not keep them from restarting: it is enough that its
   * ACLs are valid, and `reload` reports the rest. Throws ConfigError.
   */
  async open(): Promise<void> {
    const path = this.#config['declarations.file']
    if (path === '') return
    const text = await this.#read()
    const read = await readDeclarations({ text, config: this.#config }, this.#clock)
    if (!('problem' in read)) this.current = { digest: hash('sha256', text), declarations: read }
    else if (read.acls === null || !canFollow(path)) throw this.#refusal(read.problem)
    else this.current = { digest: '', declarations: { ...noDeclarations, acls: read.acls } }
  }

  /** Returns whether `current` has changed. Throws ConfigError. */
  async reload(): Promise<boolean> {
    const text = await this.#read()
    const digest = hash('sha256', text)
    if (digest === this.current.digest) return false
    const read = await readDeclarations({ text, config: this.#config }, this.#clock)
    if ('problem' in read) throw this.#refusal(read.problem)
    this.current = { digest, declarations: read }
    return true
  }

  async #read(): Promise<string> {
    try {
      return await readText(createReadStream(this.#config['declarations.file']), FILE_BYTES_MAX)
    } catch (error) {
      throw this.#refusal(messageOf(error))
    }
  }

  #refusal(problem: string): ConfigError {
    return new ConfigError([{ setting: 'declarations.file', message: `${this.#config['declarations.file']}: ${problem}` }])
  }
}
