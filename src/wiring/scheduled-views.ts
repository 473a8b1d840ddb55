/** Starts the refreshes of views. Their code is loaded with the first view, which keeps startup fast. */
import type { Scope } from '../../storage/tasks/scope.ts'
import type { Uuid } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import type { Admin } from '../http/api/admin.ts'
import { loadInSlices } from '../runtime/load-in-slices.ts'
import type { Refreshes } from '../views/refreshes.ts'

export class ScheduledViews {
  readonly #broker: Broker
  readonly #admin: Admin
  readonly #scope: Scope
  #opening: Promise<Refreshes> | undefined
  #refreshes: Refreshes | undefined

  constructor(broker: Broker, admin: Admin, scope: Scope) {
    this.#broker = broker
    this.#admin = admin
    this.#scope = scope
    broker.metrics.watch({ failingViews: () => this.#refreshes?.failingCount ?? 0 })
  }

  start(): void {
    const { journal } = this.#broker
    const follow = (): void => {
      if (this.#refreshes !== undefined) this.#refreshes.follow()
      else if (journal.state.views.size > 0) this.#scope.spawn(async () => (await this.#open()).follow())
    }
    const unwatch = journal.watch(follow)
    this.#scope.defer(async () => unwatch())
    follow()
  }

  refreshed(name: string): void {
    this.#refreshes?.refreshed(name)
  }

  /** See `Refreshes.erase`. */
  async erase(id: Uuid, signal: AbortSignal): Promise<boolean> {
    const { views, erasures } = this.#broker.journal.state
    const erasure = erasures.get(id)
    return views.size === 0 || erasure === undefined || (await (await this.#open()).erase(erasure, signal))
  }

  #open(): Promise<Refreshes> {
    const open = async (): Promise<Refreshes> => {
      await loadInSlices(this.#broker.env.clock, import.meta.url, '../http/api/views/open-refreshes.ts')
      const { openRefreshes } = await import('../http/api/views/open-refreshes.ts')
      return (this.#refreshes = openRefreshes(await this.#admin.parts()!))
    }
    return (this.#opening ??= open())
  }
}
