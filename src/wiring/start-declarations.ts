/**
 * Follows the files of `sasl.users` and `declarations.file`. Each broker enforces the users and ACLs of its own copies. The first coordinator
 * applies the other declarations, but only while all live brokers have the same copy, so that a stale one undoes nothing (ADR 30).
 */
import { Duties } from '../../storage/tasks/duties.ts'
import type { Duty, DutyStatus } from '../../storage/tasks/duties.ts'
import { backoffMs } from '../../storage/tasks/retry.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import type { Broker } from '../api/common/services.ts'
import { noDeclarations } from '../declarations/declarations.ts'
import { canFollow, followFile } from '../declarations/followed-file.ts'
import type { Copy, OwnCopy } from '../declarations/own-copy.ts'
import type { OwnFiles } from '../declarations/own-files.ts'
import type { Admin } from '../http/api/admin.ts'
import type { Reconciler } from '../apply/reconciler.ts'
import { loadInSlices } from '../runtime/load-in-slices.ts'
import { enforceUsers } from './enforce-files.ts'

const COMPARE_MS = 2000
/** A kubelet needs a minute or two to update a volume. Copies that differ for longer than this are a failure. */
const DIFFERENT_MS_MAX = 300_000
/** How often the first coordinator looks in its memory for declared topics that were deleted. */
const LOOK_MS = 10_000
const RETRY_MS = 1000
const RETRY_MS_MAX = 30_000

export function startDeclarations(
  broker: Broker,
  { declarations: own, users }: OwnFiles,
  enforceCopy: () => void,
  admin: Admin,
  scope: Scope,
): void {
  const { config, env, log, engine } = broker
  // Every broker runs these duties, in a single term.
  const duties = new Duties({ env, warn: (message, fields) => log.warn(fields, message) })
  duties.follow(0)
  const applying = new Applying(broker, own, admin)
  engine.duties.include(() => [...duties.list().filter(({ reason }) => reason !== null), ...applying.failures])

  if (users.isFollowed) {
    const load = async (): Promise<void> => {
      users.reload(log)
      const hashed = await users.hash(engine.clusterId)
      if (hashed.changes.length > 0) enforceUsers(broker, users, hashed)
      log.info({ setting: 'sasl.users' }, 'a file was read again')
    }
    duties.add(followFile('sasl.users', config['sasl.users'], load, log), scope)
  }

  const path = config['declarations.file']
  if (path === '') return
  const handles = engine.isReadOnly ? [] : [engine.duties.add(applying, scope), duties.add(comparing(broker, own, admin), scope)]
  const load = async (): Promise<void> => {
    const { current } = own
    await own.reload(env.clock).finally(enforceCopy)
    if (own.current === current) return
    log.info({ setting: 'declarations.file' }, 'a file was read again')
    for (const handle of handles) void handle.wake()
  }
  if (canFollow(path)) duties.add(followFile('declarations.file', path, load, log), scope)
}

/** The duty of the first coordinator. */
class Applying implements Duty {
  readonly kind = 'declared-entries'
  readonly #broker: Broker
  readonly #own: OwnCopy
  readonly #admin: Admin
  #work: { readonly term: Scope; readonly copy: Copy; readonly reconciler: Reconciler; passes: number } | null = null

  constructor(broker: Broker, own: OwnCopy, admin: Admin) {
    this.#broker = broker
    this.#own = own
    this.#admin = admin
  }

  get failures(): DutyStatus[] {
    const work = this.#work
    return work === null || work.term.isClosed || work.copy !== this.#own.current ? [] : work.reconciler.failures
  }

  begin(term: Scope): ReturnType<Duty['begin']> {
    const { env, leaders } = this.#broker
    return async () => {
      const copy = this.#own.current
      const { topics, schemas, derived, views, quotas } = copy.declarations
      if ([topics, schemas, derived, views, quotas].every(entries => entries.length === 0)) return { restMs: Infinity }
      if (this.#work?.term !== term || this.#work.copy !== copy) {
        await loadInSlices(env.clock, import.meta.url, '../http/api/broker/declarations.ts')
        const loaded = await import('../http/api/broker/declarations.ts')
        this.#work = { term, copy, reconciler: loaded.reconcilerOf(copy.declarations, await this.#admin.parts()!), passes: 0 }
      }
      const { reconciler } = this.#work
      reconciler.reopenMissing()
      if (reconciler.isDone) return { restMs: LOOK_MS }
      await leaders.refresh('declarations')
      const waitsFor = await awaitedBrokers(copy, this.#admin)
      if (waitsFor !== null) return { restMs: COMPARE_MS, waitsFor }
      await reconciler.pass(term.signal)
      return { restMs: reconciler.isDone ? LOOK_MS : backoffMs(env, ++this.#work.passes, RETRY_MS, RETRY_MS_MAX) }
    }
  }
}

/** Fails if other brokers do not get this broker's copy in time. Every broker checks that, since the first coordinator may have no file. */
function comparing({ env: { clock } }: Broker, own: OwnCopy, admin: Admin): Duty {
  let sinceMs: number | null = null
  return {
    kind: 'declared-copies',
    begin: () => async () => {
      const { current } = own
      const waitsFor = current.declarations === noDeclarations || current.digest === '' ? null : await awaitedBrokers(current, admin)
      sinceMs = waitsFor === null ? null : (sinceMs ?? clock.monotonic())
      if (sinceMs === null) return { restMs: Infinity }
      if (clock.monotonic() - sinceMs > DIFFERENT_MS_MAX) throw new Error(`the declarations still wait for ${waitsFor}`)
      return { restMs: COMPARE_MS, waitsFor }
    },
  }
}

/** Returns null if all live brokers have this copy. One that does not answer may have a newer one. */
async function awaitedBrokers({ digest }: Copy, admin: Admin): Promise<string | null> {
  const parts = await admin.parts()!
  await loadInSlices(parts.broker.env.clock, import.meta.url, '../http/api/broker/reports.ts')
  const answers = await (await import('../http/api/broker/reports.ts')).askAll(parts, 'declarations')
  const others = answers.flatMap(({ broker: { brokerId }, report }) => {
    const cause = report === null ? 'no answer' : report === '' ? 'no valid file' : 'other content'
    return report === digest ? [] : [`broker ${brokerId} (${cause})`]
  })
  return others.length === 0 ? null : `the same declarations.file on ${others.join(', ')}`
}
