/** Hands out read-only credentials for the files of one table, to callers who may read its topic (ADR 29). */
import { Counter } from 'prom-client'
import type { Registry } from 'prom-client'
import type { Env } from '../../../storage/env.ts'
import { readOrder } from '../../../storage/erasure/documents.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { RunningErasure } from '../../../storage/journal/erasures.ts'
import type { Journal } from '../../../storage/journal/journal.ts'
import { obstacleTo } from '../../../storage/journal/obstacles.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import type { FolderSession, TokenService } from '../../../storage/objects/s3/token-service.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import type { Config } from '../../config/settings.ts'
import { endpointForReaders, storeOptions } from '../../config/store-settings.ts'
import { RateLimiter } from '../../logging/logging.ts'
import type { Logger } from '../../logging/logging.ts'
import { FairSlots } from '../../quotas/fair-slots.ts'
import { principalText } from '../../security/principal.ts'
import type { Principal } from '../../security/principal.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { TableCredentials } from '../../contract/tables.ts'
import { onTopic } from '../../callers/caller.ts'
import type { Need } from '../../callers/caller.ts'
import type { Call } from '../gate/route.ts'
import { SessionCache } from './session-cache.ts'

export interface VendorParts {
  readonly config: Config
  readonly env: Env
  readonly log: Logger
  readonly journal: Pick<Journal, 'state'>
  readonly engine: { readonly store: ObjectStore }
  readonly metrics: { readonly registry: Registry }
  readonly storeLocation: string
}

interface AuditedSession extends FolderSession {
  /** The client addresses for which the audit log has a line. */
  readonly audited: Set<string>
}

/** Further addresses get a line for each request. */
const AUDITED_ADDRESSES_MAX = 100
/** The doctor waits this long for a store that is slow to write. */
const READ_TRIAL_MS = 3000

export class CredentialVendor {
  readonly isEnabled: boolean
  readonly #parts: VendorParts
  readonly #sessions: SessionCache<AuditedSession>
  readonly #slots = new FairSlots(32, 8)
  readonly #requests: Counter
  readonly #logLimiter: RateLimiter
  /** Whether a restore has begun the erasure. The journal tells that only during its first step. */
  readonly #isRepeated = new WeakMap<RunningErasure, boolean>()
  #service: TokenService | null = null
  #trial: Promise<number> | null = null
  #hasPassedTrial = false

  constructor(parts: VendorParts) {
    this.isEnabled = parts.config['table.credentials.enable']
    this.#parts = parts
    this.#sessions = new SessionCache(parts.env.clock)
    this.#logLimiter = new RateLimiter(parts.env.clock)
    this.#requests = new Counter({
      name: 'bayou_table_credentials_total',
      help: 'Attempts to get table credentials from STS, by result',
      labelNames: ['result'],
      registers: [parts.metrics.registry],
    })
    if (this.isEnabled) for (const result of ['issued', 'failed']) this.#requests.inc({ result }, 0)
  }

  /** `folder` is the location of one of the topic's tables in the store. `http.api` must allow the caller records. Throws ApiError. */
  async vend(topic: TopicRecord, folder: string, call: Pick<Call, 'caller' | 'signal'>): Promise<TableCredentials> {
    return await this.vendFolder(onTopic('READ', topic.name), folder, call, () => this.#assertReadable(topic, folder))
  }

  /** Like `vend`, for any table that `need` allows to read. `check` may throw a further refusal. */
  async vendFolder(
    need: Need,
    folder: string,
    { caller, signal }: Pick<Call, 'caller' | 'signal'>,
    check?: () => Promise<void>,
  ): Promise<TableCredentials> {
    const { config, storeLocation } = this.#parts
    const { principal, address } = caller
    caller.require(need, 'getting table credentials')
    if (!this.isEnabled)
      throw new ApiError(
        400,
        'NO_TABLE_CREDENTIALS',
        'table credentials are disabled on this broker',
        'Set table.credentials.enable to true.',
      )
    await check?.()

    const { audited, ...session } = await this.#slots.run(caller.holder, () => this.#sessionOf(folder, principal), signal)
    const location = `${storeLocation}/${folder}`
    if (!audited.has(address))
      caller.noteCredentials(need, { location, accessKeyId: session.accessKeyId, expiresAt: new Date(session.expiresAt).toISOString() })
    if (audited.size < AUDITED_ADDRESSES_MAX) audited.add(address)
    return { location, ...session, endpoint: endpointForReaders(config, location, session.endpoint) }
  }

  /** Runs `TokenService.verify`. Credentials are issued only while the last trial has passed. Throws StoreError. */
  verify(): Promise<number> {
    return (this.#trial ??= this.#runTrial().finally(() => (this.#trial = null)))
  }

  /** Runs `TokenService.readsObjects`. Credentials do not depend on it: a role may read only some tables. Throws StoreError. */
  async readsObjects(): Promise<boolean> {
    const { env, engine } = this.#parts
    const reads = await withTimeout(env.clock, READ_TRIAL_MS, (await this.#openService()).readsObjects(engine.store))
    if (reads === undefined) throw new StoreError('timeout', `the object store did not respond within ${READ_TRIAL_MS} ms`)
    return reads
  }

  async #assertReadable(topic: TopicRecord, folder: string): Promise<void> {
    const obstacle = obstacleTo('vendCredentials', topic, this.#parts.journal.state)
    if (obstacle !== null)
      throw new ApiError(
        obstacle.kind === 'waits' ? 503 : 400,
        'NO_TABLE_CREDENTIALS',
        `topic ${topic.name}: ${obstacle.reason}`,
        obstacle.hint,
      )
    if (await this.#hasRestoredRows(topic).catch((error: unknown) => this.#fail(error, folder))) {
      const reason = 'the topic was restored, and earlier versions of its table still contain erased records'
      throw new ApiError(
        503,
        'NO_TABLE_CREDENTIALS',
        `topic ${topic.name}: ${reason}`,
        'Try again when the erasure has completed and has a receipt.',
      )
    }
  }

  /** Consumers wait only until the rows have left the newest version of the table. Credentials read the earlier ones too. */
  async #hasRestoredRows({ id }: TopicRecord): Promise<boolean> {
    const { journal, engine } = this.#parts
    for (const erasure of journal.state.erasures.values()) {
      if (erasure.topicId !== id) continue
      if (!this.#isRepeated.has(erasure)) this.#isRepeated.set(erasure, (await readOrder(engine.store, erasure)).condition === 'restore')
      if (this.#isRepeated.get(erasure)!) return true
    }
    return false
  }

  async #runTrial(): Promise<number> {
    this.#hasPassedTrial = false
    const service = await this.#openService()
    const lifetimeMs = await service.verify().catch((error: unknown) => {
      // The cached sessions may reach too far as well.
      if (error instanceof StoreError && error.kind === 'unsupported') this.#sessions.clear()
      throw error
    })
    this.#hasPassedTrial = true
    return lifetimeMs
  }

  async #openService(): Promise<TokenService> {
    if (this.#service !== null) return this.#service
    const { config, env, storeLocation } = this.#parts
    const { TokenService: Loaded } = await import('../../../storage/objects/s3/token-service.ts')
    const opened = await Loaded.open(storeLocation, env, {
      ...storeOptions(config).s3,
      deadlineMs: config['store.request.timeout.ms'],
      roleArn: config['table.credentials.role'],
      lifetimeMs: config['table.credentials.lifetime.ms'],
    })
    return (this.#service ??= opened)
  }

  async #sessionOf(folder: string, principal: Principal): Promise<AuditedSession> {
    const fail = (error: unknown): never => this.#fail(error, folder)
    const service = await this.#openService().catch(fail)
    const key = `${await service.issuer().catch(fail)} ${folder} ${principalText(principal)}`
    return await this.#sessions.get(key, async () => {
      if (!this.#hasPassedTrial) await this.verify().catch(fail)
      const session = await service.issue(folder, principal.name).catch(fail)
      this.#requests.inc({ result: 'issued' })
      return { ...session, audited: new Set() }
    })
  }

  /** The reason may name the broker's identity, so only the log gets it. */
  #fail(error: unknown, location: string): never {
    if (!(error instanceof StoreError)) throw error
    this.#requests.inc({ result: 'failed' })
    const admitted = this.#logLimiter.admit(error.kind)
    if (admitted !== null)
      this.#parts.log.warn(
        { location, reason: error.message, ...admitted, advice: 'Run bayou doctor.' },
        'the store has issued no credentials for a table',
      )
    const hint = 'An administrator can find the cause with bayou doctor or in the broker log.'
    throw new ApiError(503, 'NO_TABLE_CREDENTIALS', 'the object store did not issue credentials for the table', hint)
  }
}
