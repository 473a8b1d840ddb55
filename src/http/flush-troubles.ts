/** Why tables are not being flushed, by topic. An entry is there from the first failure until a flush succeeds. */
import type { LedBundles } from '../../storage/engine/led-bundles.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { topicByName } from '../../storage/journal/state.ts'

export class FlushTroubles {
  readonly #byTopic = new Map<string, string>()

  /** From now on forgets the trouble of a topic that comes back, because another broker may have flushed it meanwhile. */
  follow(bundles: Pick<LedBundles, 'watch'>, journal: Pick<Journal, 'state'>): void {
    bundles.watch((bundle, status) => {
      if (status !== 'arriving') return
      const named = journal.state.topics.get(bundle)
      for (const name of named === undefined ? this.#byTopic.keys() : [named.name]) {
        const topic = topicByName(journal.state, name)
        if (topic === null || bundleOf(topic, 0) === bundle) this.#byTopic.delete(name)
      }
    })
  }

  /** `cause`: the error behind the message, if any. */
  failed(topic: string, message: string, cause?: unknown): void {
    this.#byTopic.set(topic, cause instanceof Error ? `${message}: ${cause.message}` : message)
  }

  flushed(topic: string): void {
    this.#byTopic.delete(topic)
  }

  of(topic: string): string | null {
    return this.#byTopic.get(topic) ?? null
  }
}
