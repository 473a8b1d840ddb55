/** Keeps track of what runs for the shards of split topics beside their steps, so that a shard that leaves can wait for it. */
import type { Uuid } from '../types.ts'

export class ShardTasks {
  /** With the id of the shard. */
  readonly #running = new Map<Promise<unknown>, Uuid>()

  /** Settles as the task does. */
  add<T>(shardId: Uuid, task: Promise<T>): Promise<T> {
    this.#running.set(task, shardId)
    return task.finally(() => this.#running.delete(task))
  }

  /** Resolves when the present tasks of a shard have ended, or those of all. */
  async ended(shardId?: Uuid): Promise<void> {
    await Promise.allSettled([...this.#running].flatMap(([task, id]) => (id === (shardId ?? id) ? [task] : [])))
  }
}
