/**
 * Maintains the current-state tables of the topics whose first shard this broker leads
 * (docs/internals/adr/0025-current-state.md).
 */
import { currentTableOf } from '../../storage/current/location.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { storedTopics } from '../../storage/journal/soft-deleted-topics.ts'
import type { StoredTopics } from '../../storage/journal/soft-deleted-topics.ts'
import { firstShardId } from '../../storage/journal/shards.ts'
import { currentLocation } from '../../storage/paths.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import type { ShardId } from '../../storage/types.ts'
import { WorkLoop } from '../../storage/tasks/work-loop.ts'
import { MaintainedTable } from './maintained-table.ts'
import type { MaintainedTableParts } from './maintained-table.ts'
import { UpsertProcess } from './upsert-process.ts'

export interface CurrentTablesParts extends Omit<MaintainedTableParts, 'process' | 'layouts'> {
  readonly engine: StorageEngine
  readonly journal: Journal
}

const CHECK_MS = 200

export class CurrentTables {
  readonly #parts: CurrentTablesParts & MaintainedTableParts
  readonly #tables = new WeakMap<LedShard, MaintainedTable>()
  #wanted: (StoredTopics & { readonly ids: readonly ShardId[] }) | undefined
  readonly #scope: Scope

  constructor(parts: CurrentTablesParts) {
    const warn = (err: unknown): void => parts.log.warn({ err }, 'a scratch folder of SQL could not be deleted')
    this.#parts = { ...parts, layouts: parts.engine.layouts, process: new UpsertProcess(parts.config, parts.env.clock, warn) }
    this.#scope = new Scope(parts.env.clock)
    parts.engine.currentMaintainerOf = led => this.#tableOf(led)
  }

  /** Starts the periodic check. No timer runs while no topic has a current-state table. */
  start(): void {
    const { env, log, journal } = this.#parts
    const loop = new WorkLoop(env.clock, this.#scope, log)
    const unwatch = journal.watch(() => loop.wake())
    this.#scope.defer(async () => unwatch())
    loop.start(CHECK_MS, () => this.#check())
  }

  /** The number of current-state tables that have flaws (differ from their source). */
  get flawedCount(): number {
    return this.#maintained().filter(table => table.hasFlaws).length
  }

  /** The longest time for which one of the tables has been behind its topic. */
  get lagMs(): number {
    return this.#maintained().reduce((ms, table) => Math.max(ms, table.lagMs), 0)
  }

  /** The bytes of the tables and of their replaced files. */
  get storedBytes(): number {
    const logs = [...this.#parts.engine.storedShards()].flatMap(led => this.#tables.get(led)?.log ?? [])
    return logs.reduce((sum, { table, upkeep }) => sum + (table.isLoaded ? table.snapshot.bytes + upkeep.removedBytes : 0), 0)
  }

  /** Call this after closing the engine, which ends the upserts. */
  async close(): Promise<void> {
    this.#scope.cancel()
    await this.#parts.process.close()
  }

  #check(): number {
    const { engine, journal } = this.#parts
    const { topics, softDeletedTopics } = journal.state
    if (this.#wanted?.topics !== topics || this.#wanted.softDeletedTopics !== softDeletedTopics) {
      // Retention continues in a soft-deleted topic, so its upserts must continue too.
      const wanted = storedTopics(journal.state).filter(topic => currentTableOf(topic) !== null)
      this.#wanted = { topics, softDeletedTopics, ids: Array.from(wanted, ({ id }) => firstShardId(id)) }
    }
    const { ids } = this.#wanted
    for (const led of ids.map(id => engine.shard(id))) if (led !== null && !engine.withholds(led.id)) this.#tableOf(led)?.check()
    return ids.length === 0 ? Infinity : 0
  }

  #maintained(): MaintainedTable[] {
    const shards = (this.#wanted?.ids ?? []).flatMap(id => this.#parts.engine.shard(id) ?? [])
    return shards.flatMap(led => (led.isSoftDeleted ? [] : (this.#tables.get(led) ?? [])))
  }

  #tableOf(led: LedShard): MaintainedTable | null {
    const location = currentLocation(led.record.location)
    if (location === null) return null
    // The location can change: a topic is moved to another folder if its own is occupied.
    if (this.#tables.get(led)?.log.table.location !== location) this.#tables.set(led, new MaintainedTable(this.#parts, led, location))
    return this.#tables.get(led)!
  }
}
