/**
 * The rounds in which the coordinator copies the schema registry of a link's source. Each round copies new schemas, and some also make a
 * pass over all subjects. A schema that is needed sooner is copied by its first lookup.
 */
import { Serial } from '../../../storage/tasks/serial.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import { mirrorSet, topicsOfLink } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import type { SchemaReport } from '../reports.ts'
import { SourceError } from '../source/source-error.ts'
import { registryKey, takenText } from './linked-registry.ts'
import type { LinkedRegistry } from './linked-registry.ts'

const ROUND_MS = 5000
/** The pause between two passes over all subjects. A subject takes four requests, and hosted registries limit their rate. */
const PASS_MS = { min: 60_000, perSubject: 1000 }
/** How long a promotion waits for a round. It can be short, because a promotion only needs the first pass to have ended. */
const SYNC_WAIT_MS = 2000
const WARNINGS_MAX = 20

export class SchemaSync {
  readonly #context: LinkContext
  readonly #rounds = new Serial()
  #opened: { readonly key: string; readonly registry: LinkedRegistry } | null = null
  #passAtMs = 0
  #failure: string | null = null
  #logged: string | null = null

  constructor(context: LinkContext) {
    this.#context = context
    context.scope.defer(async () => this.#opened?.registry.close())
    context.scope.spawn(async () => {
      do await this.#rounds.run(() => this.#round())
      while (await context.scope.sleep(ROUND_MS))
    })
  }

  /** Null if the link copies no schemas. */
  report(): SchemaReport | null {
    const link = this.#context.link()
    if (link.schemaRegistry === undefined) return null
    const state = this.#opened?.key === registryKey(link) ? this.#opened.registry.state : null
    const { counts = null, taken = [], missing = [], warnings = [] } = state ?? {}
    const lacks = missing.length === 0 ? null : `${missing[0]}${missing.length > 1 ? ` (and ${missing.length - 1} more)` : ''}`
    return { counts, problem: taken.length > 0 ? takenText(taken) : (this.#failure ?? lacks), warnings: warnings.slice(0, WARNINGS_MAX) }
  }

  /** Begins a pass, and waits briefly for its end. */
  async sync(): Promise<void> {
    const { env, scope } = this.#context
    if (scope.isClosed) return
    this.#passAtMs = 0
    const round = scope.track(() => this.#rounds.run(() => this.#round()))
    await withTimeout(env.clock, SYNC_WAIT_MS, round)
  }

  /** Never rejects. */
  async #round(): Promise<void> {
    const { scope, log } = this.#context
    try {
      try {
        await this.#copy()
      } finally {
        await this.#stopIfTaken()
      }
      this.#failure = null
    } catch (error) {
      if (scope.isClosed) return
      this.#failure = `schemas are not copied: ${(error as Error).message}`
      if (!(error instanceof SourceError)) log.warn({ err: error }, 'a background task failed and will be tried again')
    }
    const reason = this.report()?.problem ?? null
    if (reason !== null && reason !== this.#logged) log.warn({ reason }, 'a link cannot copy schemas, and tries again')
    this.#logged = reason
  }

  async #copy(): Promise<void> {
    const { link, schemas, env, scope } = this.#context
    const { schemaRegistry, commandConfig, paused } = link()
    const key = registryKey(link())
    if (this.#opened?.key !== key) {
      this.#opened?.registry.close()
      this.#opened = null
    }
    if (schemaRegistry === undefined || paused) return
    const { registry } = (this.#opened ??= { key, registry: await schemas.linked({ schemaRegistry, commandConfig }) })
    if (scope.isClosed) return registry.close()
    await registry.copyNew()
    if (env.clock.monotonic() < this.#passAtMs && registry.state.counts !== null) return
    // `sync` may ask for another pass meanwhile.
    this.#passAtMs = Infinity
    try {
      await registry.copyAll()
    } catch (error) {
      this.#passAtMs = 0
      throw error
    }
    const pauseMs = Math.max(PASS_MS.min, PASS_MS.perSubject * registry.state.counts!.subjects)
    this.#passAtMs = Math.min(this.#passAtMs, env.clock.monotonic() + pauseMs)
  }

  /** Stops all mirrors of the link if a source's schema id stands for another schema here, since any topic may use that id. */
  async #stopIfTaken(): Promise<void> {
    const { journal, link, scope, log } = this.#context
    const taken = this.#opened?.registry.state.taken ?? []
    const copying = (state = journal.state) => topicsOfLink(state, link().name).filter(({ mirror }) => mirror.state === 'copying')
    if (taken.length === 0 || copying().length === 0) return
    const reason = takenText(taken)
    await journal.append(state => copying(state).map(topic => mirrorSet(topic, { state: 'stopped', reason, cause: 'schema-conflict' })), {
      signal: scope.signal,
    })
    log.error({ reason, advice: 'Run bayou link status.' }, 'a mirror has stopped')
  }
}
