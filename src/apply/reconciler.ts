/** Applies one copy of `declarations.file` with the rights of the broker. */
import type { DutyStatus } from '../../storage/tasks/duties.ts'
import { viewByName } from '../../storage/journal/views.ts'
import { LocalConnection } from '../calls/local-connection.ts'
import type { LocalParts } from '../calls/local-connection.ts'
import type { Declarations } from '../declarations/declarations.ts'
import { peerBroker } from '../security/principal.ts'
import type { Principal } from '../security/principal.ts'
import { ownCaller, unrestrictedUser } from '../callers/own-callers.ts'
import type { ApplyContext } from './context.ts'
import type { Caller } from '../callers/caller.ts'
import { ApiError } from '../contract/api-error.ts'
import { applySteps, entriesOf, planSteps } from './apply.ts'
import type { Entry, Step } from './apply.ts'

type ContextOf = (caller: Caller, kafka: LocalConnection) => ApplyContext

export class Reconciler {
  readonly #parts: LocalParts
  readonly #contextOf: ContextOf
  readonly #entries: readonly Entry[]
  readonly #notes = new Set<string>()
  /** The entries that are not yet in force. Later passes leave the others alone. */
  #open: readonly Entry[]
  #failures = new Map<Entry, DutyStatus>()

  constructor(declarations: Declarations, parts: LocalParts, contextOf: ContextOf) {
    this.#parts = parts
    this.#contextOf = contextOf
    // Each broker enforces the ACLs of its own copy. They are not stored.
    this.#open = this.#entries = entriesOf({ ...declarations, acls: [] })
  }

  get isDone(): boolean {
    return this.#open.length === 0
  }

  get failures(): DutyStatus[] {
    return [...this.#failures.values()]
  }

  /** Opens the entries of topics and views that were deleted since they were applied. Nothing else would create a derived one again. */
  reopenMissing(): void {
    const open = new Set(this.#open)
    const { topics, journal } = this.#parts.broker
    const isMissing = ({ kind, name }: Entry): boolean =>
      kind === 'view' ? viewByName(journal.state, name) === null : (kind === 'topic' || kind === 'derived') && topics.byName(name) === null
    this.#open = this.#entries.filter(entry => open.has(entry) || isMissing(entry))
  }

  /** Tries the open entries. A conflict with the cluster holds up only its own entry, and an invalid entry holds up all. */
  async pass(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const connections: LocalConnection[] = []
    const end = (): void => connections.splice(0).forEach(kafka => kafka.end())
    const contextFor = (principal: Principal): ApplyContext => {
      const caller = ownCaller(this.#parts.broker, principal, { api: 'Apply', route: 'declarations.file' })
      const kafka = new LocalConnection(this.#parts, caller)
      connections.push(kafka)
      return this.#contextOf(caller, kafka)
    }
    const asOwner = (name = this.#defaultOwner()): ApplyContext => contextFor({ type: 'User', name })
    signal.addEventListener('abort', end)
    try {
      const context = contextFor(peerBroker)
      // Without ACLs the owner does not matter, and a broker that a rollout has yet to replace must not reset it.
      const defaultOwner = context.caller.hasAcls ? unrestrictedUser(this.#parts.broker.config)?.name : undefined
      const steps = await planSteps(this.#open, { ...context, asOwner, defaultOwner, note: text => this.#note(text) })
      if (!steps.some(({ isInvalid }) => isInvalid)) await applySteps(steps, context)
      signal.throwIfAborted()
      this.#record(steps)
    } finally {
      signal.removeEventListener('abort', end)
      end()
    }
  }

  #note(reason: string): void {
    if (!this.#notes.has(reason)) this.#parts.broker.log.warn({ reason }, 'a declaration does not undo an earlier one')
    this.#notes.add(reason)
  }

  #record(steps: readonly Step[]): void {
    const { log, env } = this.#parts.broker
    const earlier = this.#failures
    this.#failures = new Map()
    this.#open = steps.flatMap(({ entry, difference }) => (difference.isApplied ? [] : [entry]))
    for (const { entry, isInvalid, difference } of steps) {
      const { kind, name: subject, line, problem, isApplied, warnings } = difference
      // Topics have log messages of their own.
      if (isApplied && kind !== 'topic') log.info({ kind, subject, warnings }, 'a declaration is applied')
      if (problem === null) continue
      const reason = `line ${line}${isInvalid ? ', which blocks the whole file' : ''}: ${problem}`
      const { since = env.clock.now(), failures = 0, reason: logged } = earlier.get(entry) ?? {}
      if (reason !== logged) {
        if (kind === 'topic') log.error({ topic: subject, reason }, 'a topic differs from its declaration')
        else log.error({ kind, subject, reason }, 'a declaration cannot be applied')
      }
      this.#failures.set(entry, { kind: `declared-${kind}`, subject, state: 'failing', reason, since, failures: failures + 1 })
    }
  }

  #defaultOwner(): string {
    const owner = unrestrictedUser(this.#parts.broker.config)
    if (owner === null)
      throw new ApiError(403, 'POLICY_VIOLATION', 'The declaration must specify an owner, because no super user is configured.')
    return owner.name
  }
}
