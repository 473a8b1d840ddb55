/** One broker's copy of the file that `declarations.file` names. */
import { hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import type { Clock } from '../../storage/env.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import { ConfigError } from '../config/load.ts'
import type { Config } from '../config/settings.ts'
import { readText } from '../config/text-file.ts'
import { FILE_BYTES_MAX, noDeclarations, readDeclarations } from './declarations.ts'
import type { Declarations, InvalidFile } from './declarations.ts'
import { canFollow } from './followed-file.ts'

export interface Copy {
  /** The SHA-256 of the text, which brokers compare. Empty while a broker has read no valid file. */
  readonly digest: string
  readonly declarations: Declarations
}

const mayLackAcls =
  'The file has no list under acls, and may have lost its denials. Correct declarations.file, or write "acls: []" if it has none'

export class OwnCopy {
  /** The last valid content. */
  current: Copy = { digest: '', declarations: noDeclarations }
  /** The ACLs that the audit log knows. Null until a broker has started. */
  auditedAcls: Declarations['acls'] | null = null
  /** What brokers can use of the versions since `current`, which are invalid. */
  newer: { readonly digest: string; readonly acls?: Declarations['acls']; readonly names: readonly string[] } | null = null
  readonly #config: Config
  #isOpen = false

  constructor(config: Config) {
    this.#config = config
  }

  /** An error in another section does not hold up the ACLs, because a broker that starts has no earlier ones (ADR 30). */
  get acls(): Declarations['acls'] {
    return this.newer?.acls ?? this.current.declarations.acls
  }

  /**
   * Reads the file at a start. A bad file reaches all brokers at once, so it must not keep them from restarting: it is enough that its ACLs
   * are known, and `reload` reports the rest. Only the first start of the process can fail, with ConfigError.
   */
  async open(clock: Clock): Promise<void> {
    const path = this.#config['declarations.file']
    if (path === '' || (this.#isOpen && !canFollow(path))) return
    const invalid = await this.#load(clock)
    if (!this.#isOpen && invalid !== null) {
      if (invalid.acls === null || !canFollow(path)) throw this.#refusal(invalid)
      if (invalid.listsAcls !== true && this.#config['authorizer.class.name'] !== '')
        throw this.#refusal({ ...invalid, problem: `${invalid.problem}. ${mayLackAcls}` })
    }
    this.#isOpen = true
  }

  /** Throws ConfigError if the file is invalid. `acls` may have changed even then. */
  async reload(clock: Clock): Promise<void> {
    const invalid = await this.#load(clock)
    if (invalid !== null) throw this.#refusal(invalid)
  }

  async #load(clock: Clock): Promise<InvalidFile | null> {
    let text: string
    try {
      text = await readText(createReadStream(this.#config['declarations.file']), FILE_BYTES_MAX)
    } catch (error) {
      return { problem: messageOf(error), acls: null }
    }
    const digest = hash('sha256', text)
    if (digest !== this.current.digest) {
      const read = await readDeclarations({ text, config: this.#config }, clock)
      if ('problem' in read) {
        // An invalid file without the section may have been cut off before it.
        const acls = read.listsAcls === true ? { acls: read.acls! } : {}
        if (read.names !== undefined && digest !== this.newer?.digest) this.newer = { ...this.newer, digest, names: read.names, ...acls }
        return read
      }
      this.current = { digest, declarations: read }
    }
    this.newer = null
    return null
  }

  #refusal({ problem }: InvalidFile): ConfigError {
    return new ConfigError([{ setting: 'declarations.file', message: `${this.#config['declarations.file']}: ${problem}` }])
  }
}
