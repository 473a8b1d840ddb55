/**
 * The users of the cluster with their SCRAM credentials. Clients create them (KIP-554), and the journal holds them. The setting
 * `sasl.users` can name further ones, which have precedence and cannot be changed by clients.
 */
import { randomBytes } from 'node:crypto'
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock } from '../../storage/env.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { lengthOf, resourceKey } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Credentials } from '../security/sasl-exchanges.ts'
import {
  derivedSalt,
  formatCredential,
  parseCredential,
  saltFrom,
  saltPassword,
  scramCredential,
  scramIterations,
  scramMechanisms,
} from '../security/scram.ts'
import type { ScramCredential, ScramMechanism } from '../security/scram.ts'
import { appendChange, givenUp } from './change.ts'
import { configsTotalProblem } from './metadata-limits.ts'

/** One change of a credential. `credential` is null to delete it. */
export interface CredentialChange {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly credential: ScramCredential | null
}

/** Why a credential was not changed, with an error code of the protocol. */
export interface UserProblem {
  readonly code: number
  readonly message: string
}

const usersMax = 100_000
const nameLengthMax = 249
const noKey = Buffer.alloc(0)

/** The users of the setting `sasl.users`. */
export type ConfiguredUsers = ReadonlyMap<string, ReadonlyMap<ScramMechanism, ScramCredential>>

export class Users implements Credentials {
  readonly #journal: Journal
  readonly #clock: Clock
  #configured: ConfiguredUsers = new Map()
  #seen: { readonly resources: JournalState['resources'] | null; readonly names: readonly string[] } = { resources: null, names: [] }

  constructor(journal: Journal, clock: Clock, configured: ConfiguredUsers) {
    this.#journal = journal
    this.#clock = clock
    this.configure(configured)
  }

  /** Replaces the users of `sasl.users`. */
  configure(configured: ConfiguredUsers): void {
    this.#configured = configured
  }

  get usualMechanism(): ScramMechanism {
    return scramMechanisms.findLast(mechanism => this.#typical(mechanism) !== null) ?? 'SCRAM-SHA-512'
  }

  decoy(user: string, mechanism: ScramMechanism): ScramCredential {
    const salt = derivedSalt(this.#journal.state.clusterId ?? '', user, mechanism)
    return { salt, storedKey: noKey, serverKey: noKey, iterations: this.#typical(mechanism)?.iterations ?? scramIterations.min }
  }

  find(user: string, mechanism: ScramMechanism): ScramCredential | null {
    const configured = this.#configured.get(user)
    if (configured !== undefined) return configured.get(mechanism) ?? null
    const text = this.#journal.state.resources.get(resourceKey('user', user))?.configs[mechanism]
    return text === undefined ? null : parseCredential(text)
  }

  has(user: string): boolean {
    return scramMechanisms.some(mechanism => this.find(user, mechanism) !== null)
  }

  /** The names of all users. */
  all(): readonly string[] {
    return [...new Set([...this.#configured.keys(), ...this.#names()])]
  }

  /** Makes the changes in one entry of the journal, except for those with problems, which are returned by user. */
  async alter(changes: readonly CredentialChange[]): Promise<ReadonlyMap<string, UserProblem>> {
    let problems = new Map<string, UserProblem>()
    const outcome = await appendChange(this.#journal, this.#clock, state => {
      problems = new Map()
      const altered = new Map<string, Record<string, string>>()
      let added = 0
      for (const change of changes) {
        const { user } = change
        const current = altered.get(user) ?? state.resources.get(resourceKey('user', user))?.configs
        const problem = this.#problemOf(change, current, state, altered.size)
        if (problem !== null) {
          problems.set(user, problem)
          continue
        }
        const configs = changed(current ?? {}, change)
        added += lengthOf(configs) - lengthOf(current ?? {}) + (current === undefined ? user.length : 0)
        altered.set(user, configs)
      }
      const tooMuch = configsTotalProblem(state, added)
      if (tooMuch !== null) return { kind: 'refused' as const, reason: { code: KafkaError.POLICY_VIOLATION, message: tooMuch } }
      // A user with a problem is not changed at all.
      const valid = [...altered].filter(([name]) => !problems.has(name))
      return valid.map(([name, configs]) => ({ type: 'resource-configs-set' as const, resource: 'user' as const, name, configs }))
    })
    if (outcome.kind === 'appended') return problems
    const failure = outcome.kind === 'refused' ? outcome.reason : { code: KafkaError.REQUEST_TIMED_OUT, message: givenUp(outcome) }
    return new Map(changes.map(({ user }) => [user, failure]))
  }

  #problemOf(
    { user, mechanism, credential }: CredentialChange,
    current: Readonly<Record<string, string>> | undefined,
    state: JournalState,
    alteredCount: number,
  ): UserProblem | null {
    if (user === '') return { code: KafkaError.UNACCEPTABLE_CREDENTIAL, message: 'Username must not be empty' }
    if (user.length > nameLengthMax) {
      return { code: KafkaError.UNACCEPTABLE_CREDENTIAL, message: `A username has at most ${nameLengthMax} characters` }
    }
    if (this.#configured.has(user)) {
      return { code: KafkaError.UNACCEPTABLE_CREDENTIAL, message: 'This user comes from the configuration of the broker (sasl.users)' }
    }
    if (credential === null && current?.[mechanism] === undefined) {
      return { code: KafkaError.RESOURCE_NOT_FOUND, message: 'Attempt to delete a user credential that does not exist' }
    }
    if (current === undefined && state.resources.size + alteredCount >= usersMax) {
      return { code: KafkaError.POLICY_VIOLATION, message: `There can be at most ${usersMax} users` }
    }
    return null
  }

  /** Returns the credential of the first user in the journal, as a model for the decoys of unknown users and for the usual mechanism. */
  #typical(mechanism: ScramMechanism): ScramCredential | null {
    const [name] = this.#names()
    return name === undefined ? null : this.find(name, mechanism)
  }

  #names(): readonly string[] {
    const { resources } = this.#journal.state
    if (this.#seen.resources !== resources) {
      const names = [...resources.values()].filter(({ resource }) => resource === 'user').map(({ name }) => name)
      this.#seen = { resources, names }
    }
    return this.#seen.names
  }
}

/** The configs of a user after a change. Releases up to 0.10.0 stored `<mechanism>.since` beside a credential, and it goes with it. */
function changed(configs: Readonly<Record<string, string>>, { mechanism, credential }: CredentialChange): Record<string, string> {
  const { [mechanism]: _credential, [`${mechanism}.since`]: _since, ...others } = configs
  return credential === null ? others : { ...others, [mechanism]: formatCredential(credential) }
}

/** Hashes a password, by default with a new salt. */
export async function credentialOf(
  mechanism: ScramMechanism,
  password: string,
  salt = saltFrom(randomBytes(17)),
): Promise<ScramCredential> {
  const iterations = scramIterations.min
  return scramCredential(mechanism, await saltPassword(mechanism, password, salt, iterations), salt, iterations)
}
