/** A topic with the default clean-up in virtual time, and the files that a streaming reader of its table would open. */
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { readCommit } from '../../../storage/delta/load.ts'
import { streamPauseOf } from '../../../storage/delta/stream-pause.ts'
import type { StreamPause } from '../../../storage/delta/stream-pause.ts'
import { readIndex } from '../../../storage/delta/window-index.ts'
import { WINDOW_COMMITS_MAX, windowRuleOf } from '../../../storage/delta/window-rule.ts'
import type { TableMaintenanceOptions } from '../../../storage/maintenance/job.ts'
import { listPages } from '../../../storage/objects/list-pages.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { LedShard } from '../../../storage/shard/led-shard.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker } from '../engine/support.ts'

export const HOUR = 3_600_000
export const DAY = 24 * HOUR
export const location = 'topics/orders'

type Settings = Pick<NonNullable<Parameters<typeof TestBroker.start>[2]>, 'retention' | 'tableRetentionMs' | 'timestampAfterMaxMs'> & {
  readonly maintenance?: Partial<TableMaintenanceOptions>
}

/** Consecutive flushes: the version of the first, and the keys of their files. */
export interface Flushes {
  readonly version: number
  readonly keys: readonly string[]
}

export class FollowedTopic {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  /** The values of all records. */
  readonly sent: string[] = []
  broker!: TestBroker
  id = ''
  isFull = false
  #starts = 0

  static async start(settings: Settings = {}): Promise<FollowedTopic> {
    const topic = new FollowedTopic()
    await topic.restart(settings)
    topic.id = await topic.env.run(topic.broker.createTopic('orders', 2))
    return topic
  }

  get shard(): LedShard {
    return [...this.broker.engine.shards()][0]!
  }

  /** As after a crash: only the newest broker gets answers from the store. */
  async restart({ maintenance: own, ...config }: Settings = {}): Promise<void> {
    const start = ++this.#starts
    const gate = (operation: string): Promise<void> | void => {
      if (start !== this.#starts) return new Promise(() => undefined)
      if (operation === 'delete') this.isFull = false
      if (this.isFull && operation.startsWith('put')) throw new StoreError('full', 'no space left')
    }
    const kept = { logRetentionMs: HOUR, deletedFileRetentionMs: HOUR, window: { commitsMax: WINDOW_COMMITS_MAX.bucket } }
    const maintenance = { mergesFiles: true, parquetCompression: 'none', sweepEveryMs: 7 * DAY, ...kept, ...own } as const
    const options = { maintenance, retentionCheckIntervalMs: HOUR / 4 }
    this.broker = await this.env.run(
      TestBroker.start(this.env, this.store, { retention: { ms: 7 * DAY, bytes: -1 }, ...config, options, gate }).then(broker =>
        broker.endsChecked(),
      ),
    )
  }

  /** Flushes eight records one by one, which is enough for a merge and a checkpoint, and lets time pass. */
  async produce(thenMs: number, partition = 0): Promise<Flushes> {
    const { env, broker, id, sent } = this
    const flushes: { readonly version: number; readonly key: string }[] = []
    for (let n = 0; n < 8; n++) {
      const log = broker.log(id, partition)
      sent.push(`order-${sent.length}`)
      const record = { key: null, headers: [], value: Buffer.from(sent.at(-1)!), timestamp: Math.floor(env.clock.now()) }
      log.append(encodeBatch({ baseOffset: 0, timestampType: 0, codec: 0, records: [record] }), { origin: 'client' })
      while (log.flushedOffset < log.logEndOffset) await env.pass(10)
      const file = this.shard.table.snapshot.files(partition).at(-1)!
      flushes.push({ version: file.addedAt, key: `${location}/${file.key}` })
    }
    for (let leftMs = thenMs; leftMs > 0; leftMs -= HOUR) await env.pass(Math.min(leftMs, HOUR))
    return { version: flushes[0]!.version, keys: flushes.map(({ key }) => key) }
  }

  async keys(): Promise<string[]> {
    return (await Array.fromAsync(listPages(this.store, `${location}/`))).flat().map(({ key }) => key)
  }

  async dataFiles(): Promise<number> {
    return (await this.keys()).filter(key => key.includes('/data/')).length
  }

  /** For each of them: `kept` if a stream can read it, `gone` if all its files are deleted, and else `partly`. */
  async statesOf(...all: Flushes[]): Promise<string[]> {
    const stored = new Set(await this.keys())
    const stateOf = async ({ version, keys }: Flushes): Promise<string> => {
      if (!keys.some(key => stored.has(key))) return 'gone'
      return keys.every(key => stored.has(key)) && (await readCommit(this.store, location, version)) !== null ? 'kept' : 'partly'
    }
    return await Promise.all(all.map(stateOf))
  }

  async pause(): Promise<StreamPause> {
    const { table, record } = this.shard
    const { metadata, bytes } = table.snapshot
    const rule = windowRuleOf(metadata, this.broker.engine.keepingOf(record))
    const index = await readIndex(this.store, location, table.snapshot)
    return streamPauseOf(rule, index, { bytes, createdMs: metadata.createdTime! }, this.env.clock.now())
  }
}
