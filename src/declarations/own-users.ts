/** One broker's list of the users of `sasl.users`. */
import { SecuritySettingError } from '../security/setting-error.ts'
import type { Logger } from '../logging/logging.ts'
import { credentialOf } from '../metadata/users.ts'
import type { ConfiguredUsers } from '../metadata/users.ts'
import { derivedSalt, scramMechanisms } from '../security/scram.ts'
import type { ScramCredential, ScramMechanism } from '../security/scram.ts'
import { isUsersFile, usersIn } from '../security/user-list.ts'
import { canFollow } from './followed-file.ts'

type Passwords = ReadonlyMap<string, string>

export interface HashedUsers {
  readonly users: ConfiguredUsers
  /** Since the last result, such as `ann set` and `bob deleted`. The first result has none. */
  readonly changes: readonly string[]
}

export class OwnUsers {
  /** About lines that are taken literally, but were probably meant otherwise. */
  warnings: readonly string[] = []
  readonly #setting: string
  /** The last valid content. */
  #passwords: Passwords | null = null
  #hashed: { readonly clusterId: string; readonly passwords: Passwords; readonly users: ConfiguredUsers } | null = null

  constructor(setting: string) {
    this.#setting = setting
  }

  get isFollowed(): boolean {
    return isUsersFile(this.#setting) && canFollow(this.#setting)
  }

  /** Reads the list at a start. Only the first start of the process fails for a bad list, with SecuritySettingError. */
  open(log: Pick<Logger, 'warn'>): void {
    try {
      if (this.#passwords === null || this.isFollowed) this.reload(log)
    } catch (error) {
      // The duty that follows the file reports the error.
      if (this.#passwords === null || !(error instanceof SecuritySettingError)) throw error
    }
  }

  /** Throws SecuritySettingError. */
  reload(log: Pick<Logger, 'warn'>): void {
    // A script that has failed to write the file must not end all sessions.
    const mayBeEmpty = (this.#passwords?.size ?? 0) === 0
    const warnings: string[] = []
    this.#passwords = new Map(usersIn(this.#setting, log, mayBeEmpty, warning => warnings.push(warning)))
    this.warnings = warnings
  }

  /**
   * Hashes the passwords that are new. Their salts are derived like those of unknown users, from the id of the cluster, which clients learn
   * only after their authentication.
   */
  async hash(clusterId: string): Promise<HashedUsers> {
    const passwords = this.#passwords!
    const before = this.#hashed?.clusterId === clusterId ? this.#hashed : null
    const users = new Map<string, ReadonlyMap<ScramMechanism, ScramCredential>>()
    const changes = [...(before?.users.keys() ?? [])].flatMap(name => (passwords.has(name) ? [] : `${name} deleted`))
    for (const [name, password] of passwords) {
      const known = before?.passwords.get(name) === password ? before.users.get(name) : undefined
      if (known === undefined && before !== null) changes.push(`${name} set`)
      users.set(name, known ?? (await credentialsOf(name, password, clusterId)))
    }
    this.#hashed = { clusterId, passwords, users }
    return { users, changes }
  }
}

async function credentialsOf(name: string, password: string, clusterId: string): Promise<Map<ScramMechanism, ScramCredential>> {
  const credentials = scramMechanisms.map(
    async mechanism => [mechanism, await credentialOf(mechanism, password, derivedSalt(clusterId, name, mechanism))] as const,
  )
  return new Map(await Promise.all(credentials))
}
