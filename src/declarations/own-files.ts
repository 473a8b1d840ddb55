/** What a process has read from its files. It outlives the incarnations, so that a broker which rejoins keeps its last valid content. */
import type { Config } from '../config/settings.ts'
import { OwnCopy } from './own-copy.ts'
import { OwnUsers } from './own-users.ts'

export interface OwnFiles {
  readonly declarations: OwnCopy
  readonly users: OwnUsers
}

/** Reads nothing yet. */
export function ownFiles(config: Config): OwnFiles {
  return { declarations: new OwnCopy(config), users: new OwnUsers(config['sasl.users']) }
}
