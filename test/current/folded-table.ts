/** A current-state table as a map, filled by the code that upserts use. */
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { Change } from '../../storage/current/change.ts'
import { TIMESTAMP, tableOf } from '../../storage/current/debezium/moments.ts'
import { SourceTables } from '../../storage/current/debezium/source-tables.ts'
import { tableFlawsOf } from '../../storage/current/flaws.ts'
import { fold } from '../../storage/current/fold.ts'
import { ChangeReader, FILE_PLACES } from '../../storage/current/read-changes.ts'
import { newestReinsert } from '../../storage/current/reinserts.ts'
import { withNumbers } from '../../storage/current/table-format.ts'
import type { Facts } from '../../storage/current/table-format.ts'
import { joinBody } from '../../storage/objects/keys.ts'
import { rangeReaderOf } from '../../storage/parquet/byte-source.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { PARTITIONS, rowsIn } from './databases.ts'
import type { Sent } from './databases.ts'

const parquet = new InlineParquet()

export class Table {
  #facts: Facts = { isDatabase: true, keysHaveIds: false, truncates: [], tables: [] }
  readonly #ends = Array.from({ length: PARTITIONS }, () => 0)
  readonly #files: Sent['record'][][] = []
  readonly #rows = new Map<string, Change[]>()
  readonly #deletes = new Map<string, Change[]>()

  get state() {
    const rows = [...this.#rows.values()].flat()
    const parts = rows.map(({ moment, flaws }) => ({
      flaws,
      oldestMs: moment[TIMESTAMP]!,
      tables: { [tableOf(moment)]: moment[TIMESTAMP]! },
    }))
    const records = rows.map(({ place }) => this.#files[Math.floor(place / FILE_PLACES)]![place % FILE_PLACES]!)
    return { rows: rowsIn(records), warnings: tableFlawsOf(this.#facts, parts).map(({ text }) => text) }
  }

  async upsert(sent: readonly Sent[]): Promise<void> {
    const reader = new ChangeReader({
      facts: this.#facts,
      ranges: [],
      isLast: true,
      envelopes: [],
      lists: [],
      columns: [],
      upserted: [],
      nowMs: 0,
    })
    for (const [partition, own] of Map.groupBy(sent, one => one.partition)) {
      const records = own.map(one => one.record)
      const batches = [encodeBatch({ records, baseOffset: this.#ends[partition]! })]
      this.#ends[partition]! += records.length
      const file = await parquet.encode({ batches, fromOffset: 0, endOffset: 2 ** 30, compression: 'none' })
      await reader.read(rangeReaderOf(joinBody(file.parquet!)), this.#files.push(records) - 1, partition)
    }
    const facts = reader.finish()
    const [keys, tables] = [reader.changes.sort(), new SourceTables(facts)]
    const byKey = keys.map((key, rank) => [reader.changes.of(rank), this.#rows.get(key) ?? [], this.#deletes.get(key) ?? []].flat())
    const { rows, deletes } = fold(byKey, { tables, moved: [], waitsSinceMs: Infinity })
    const kept = (change: Change, origin: Change['origin']): Change => ({ ...change, origin, isInsert: false, previous: undefined })
    for (const [at, own] of rows.entries())
      if (own !== undefined)
        this.#rows.set(
          keys[at]!,
          own.map(({ change, flaws }) => ({ ...kept(change, 'stored'), flaws })),
        )
    for (const { key, change } of deletes) this.#deletes.set(keys[key]!, [...(this.#deletes.get(keys[key]!) ?? []), kept(change, 'noted')])
    for (const [key, own] of this.#rows)
      this.#rows.set(
        key,
        own.filter(({ moment }) => !tables.isTruncated(moment)),
      )
    const next = { ...facts, tables: tables.all, reinsert: newestReinsert(facts.reinsert, byKey, tables) }
    this.#facts = withNumbers(JSON.parse(JSON.stringify(next)) as Facts)
  }
}
