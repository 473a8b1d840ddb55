/** One topic with its table. A step runs a job of another program beside Kafka clients, and then compares what every reader sees with a model. */
import assert from 'node:assert/strict'
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { flushed } from '../readers/support.ts'
import { eventually } from '../support/broker.ts'
import { isRefused, streamsOf } from './cases.ts'
import type { Operation, Reader, TableKind, Writer } from './cases.ts'
import { loadMetadata } from './catalog/load.ts'
import { applied, assertAscending, assertOnce, changesBetween, contentOf, idOf, placeOf, replacesAll, without } from './checker.ts'
import type { Job, PlacedRow, Row } from './checker.ts'
import type { KilledBroker } from './killed-broker.ts'
import { icebergReaders, nameOf } from './programs.ts'
import type { Interlude, Programs, Table } from './programs.ts'
import { Traffic, partitions } from './traffic.ts'

export interface Stage {
  readonly broker: KilledBroker
  readonly programs: Programs
  readonly random: () => number
  /** Share of the steps in which the broker is killed. */
  readonly killShare: number
  /** Time for consumers and table to agree with the model. */
  readonly settleMs: number
  /** Whether all readers check the versions between two steps, or only the first one. */
  readonly allReaders: boolean
  /** A transaction is open during each job. */
  readonly hasTransactions: boolean
  /** The broker commits between the start of each job and its commit. */
  readonly isOvertaken: boolean
  /** Spark replaces that commit. */
  readonly isOverwriting: boolean
}

/** A version at which table, topic and model agreed. */
interface Settled {
  readonly version: number
  readonly rows: readonly Row[]
}

interface Expected {
  /** Rows that the table must have, and records that the consumer at the end must get. */
  readonly rows: readonly Row[]
  readonly news: readonly Row[]
  /** Records that the job may have removed. */
  readonly uncertain: readonly Row[]
}

const KILLED_WITHIN_MS = 1500
const FREQUENT_APPENDS_MS = 100
const ATTEMPTS_MAX = 6
const conflict = /Concurrent\w+Exception|MetadataChangedException|CommitFailedError|conflict|version \d+ already exists/i

export class Scene {
  readonly #stage: Stage
  readonly #kind: TableKind
  readonly #topic: string
  readonly #table: Table
  readonly #traffic: Traffic
  #settled: Settled = { version: 0, rows: [] }
  #restorable = this.#settled
  /** Records of the consumer at the end that are checked. */
  #checked = 0
  #serial = 0

  constructor(stage: Stage, kind: TableKind, topic: string) {
    this.#stage = stage
    this.#kind = kind
    this.#topic = topic
    const isBinary = kind.name === 'bytes'
    const path = join(stage.broker.store, kind.isAttached ? 'lake' : 'topics', topic)
    this.#table = { path, isBinary, id: isBinary ? 'key' : 'id', note: isBinary ? 'value' : 'note' }
    this.#traffic = new Traffic(stage.broker, topic, isBinary)
  }

  /** Creates topic and table with some rows. */
  async create(): Promise<void> {
    const { broker, programs } = this.#stage
    const { name, isAttached, writers } = this.#kind
    const table = this.#table
    const features = `'delta.enableDeletionVectors' = 'true', 'delta.columnMapping.mode' = 'name'`
    if (name === 'vectors')
      await programs.sql(`CREATE TABLE ${nameOf(table)} (id STRING, note STRING) USING delta TBLPROPERTIES (${features})`)
    const appended = isAttached ? await this.#append(writers[0]!) : []
    const configs = isAttached
      ? { 'bayou.attach.table': table.path, 'bayou.attach.key': 'id' }
      : { 'bayou.value.format': name, ...(name === 'bytes' && { 'bayou.shard.partitions': '1' }) }
    await broker.use(client => client.create(this.#topic, partitions.length, configs))
    const rows = [...appended, ...(await this.#produce(AbortSignal.abort()))]
    await this.#flushed()
    if (name === 'bytes') await programs.setProperties(table, { 'delta.enableChangeDataFeed': 'true' })
    await this.#whileFollowing(() => this.#settle({ rows, news: rows, uncertain: [] }))
    this.#restorable = this.#settled
  }

  /** Runs and checks one job. Returns remarks for the report; throws if a check fails. */
  async step(writer: Writer, operation: Operation): Promise<string[]> {
    const before = this.#settled
    if (isRefused(writer, operation)) {
      await assert.rejects(this.#run(writer, this.#jobOf(operation)), /does not have a column with name "column_/)
      await this.#whileFollowing(() => this.#settle({ rows: before.rows, news: [], uncertain: [] }))
      return ['refused by the writer']
    }
    const job = operation === 'append' && !this.#kind.isAttached ? withPlaces(this.#jobOf(operation)) : this.#jobOf(operation)
    const remarks: string[] = []
    const added = await this.#whileFollowing(() => this.#change(writer, job, remarks))
    // A RESTORE cannot bring back vacuumed files, and streams would stop if it took a column away.
    this.#restorable = operation === 'VACUUM' || job.column !== undefined ? this.#settled : before
    if (operation === 'append with a new column') await this.#checkColumn(job)
    if (this.#kind.isAttached) return remarks
    for (const reader of this.#kind.readers) await this.#checkTable(reader, this.#settled)
    if (this.#kind.name === 'json') await this.#checkCatalog()
    // A VACUUM without retention leaves no older version to read.
    if (operation === 'VACUUM') return remarks
    for (const reader of this.#kind.readers.slice(0, this.#stage.allReaders ? undefined : 1)) await this.#checkVersions(reader, before)
    await this.#checkStreams(before, job, added)
    return remarks
  }

  /** Returns the rows that were produced and appended beside the job. */
  async #change(writer: Writer, job: Job, remarks: string[]): Promise<readonly Row[]> {
    const { rows: before } = this.#settled
    const stop = new AbortController()
    const transaction = await this.#perhapsTransact(stop.signal, remarks)
    const producing = Promise.all([this.#produce(stop.signal), transaction?.ended ?? []]).then(parts => parts.flat())
    const write = async (): Promise<readonly Row[]> => {
      await sleep(this.#stage.random() * 700)
      // The job meets rows that have no offset yet, or are just getting one.
      const appended =
        replacesAll(job.name) || !this.#kind.writers.includes('delta-rs') ? [] : await this.#append('delta-rs', job.name === 'ADD COLUMN')
      const onConflict = async (): Promise<void> => {
        remarks.push('conflict')
        stop.abort()
        await producing
        await this.#flushed()
      }
      if (job.isFrequent === true) await this.#appendFrequently(writer, job, remarks)
      else if (!this.#stage.isOvertaken || this.#kind.isAttached) await this.#run(writer, job, onConflict)
      else return [...appended, ...(await this.#runOvertaken(writer, job, onConflict, remarks))]
      return appended
    }
    const [produced, appended] = await Promise.all([producing, write().finally(() => stop.abort()), this.#perhapsKill(remarks)])
    const added = [...produced, ...appended]
    const uncertain = replacesAll(job.name) ? added : []
    const rows = applied([...before, ...added], job)
    const news = this.#kind.isAttached ? changesBetween(before, rows) : without(rows, this.#traffic.followed.slice(0, this.#checked))
    await this.#settle({ rows, news, uncertain })
    const places = this.#traffic.followed.map(placeOf)
    assertOnce('acknowledged offsets', places, without(produced, uncertain).map(placeOf), places)
    const homes = this.#traffic.followed.map(({ id, partition }) => `${id}@${partition}`)
    const named = job.more?.['partition']?.flatMap((partition, i) => (partition === null ? [] : `${job.rows[i]!.id}@${partition}`))
    if (named !== undefined) assertOnce('partitions that rows name', homes, named, homes)
    return added
  }

  /** A job that loses against a commit of the broker fails as a whole, and is repeated as its user would do. */
  async #run(writer: Writer, job: Job, onConflict?: () => Promise<void>, beforeCommit?: Interlude): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#stage.programs.run(writer, this.#table, job, beforeCommit)
      } catch (error) {
        if (attempt === ATTEMPTS_MAX || !conflict.test(String(error))) throw error
        await onConflict?.()
      }
    }
  }

  /** Returns the records that were produced to make the broker commit. */
  async #runOvertaken(writer: Writer, job: Job, onConflict: () => Promise<void>, remarks: string[]): Promise<readonly Row[]> {
    const produced: Row[] = []
    const commits = new Map<number, string>()
    await this.#run(writer, job, onConflict, async () => {
      if (produced.length > 0) return
      const held = this.#version()
      produced.push(...(await this.#produce(AbortSignal.abort())))
      await eventually('a commit of the broker', () => this.#version() > held, this.#stage.settleMs)
      for (let version = this.#settled.version; version <= held + 1; version++) commits.set(version, this.#commitAt(version))
      remarks.push('overtaken')
    })
    assert.ok(produced.length > 0, 'the job has not waited for the broker')
    const replaced = [...commits.keys()].filter(version => commits.get(version) !== this.#commitAt(version))
    assert.equal(replaced.length, this.#stage.isOverwriting && writer === 'Spark' ? 1 : 0, 'replaced commits')
    remarks.push(...replaced.map(version => `replaced version ${version}`))
    return produced
  }

  /** One commit for each row. A writer that is too slow for the interval commits as often as it can. */
  async #appendFrequently(writer: Writer, { rows }: Job, remarks: string[]): Promise<void> {
    const startMs = performance.now()
    for (const [i, row] of rows.entries()) {
      await this.#run(writer, { name: 'append', rows: [row] })
      await sleep(Math.max(0, startMs + (i + 1) * FREQUENT_APPENDS_MS - performance.now()))
    }
    remarks.push(`${((rows.length * 1000) / (performance.now() - startMs)).toFixed(1)} commits/s`)
  }

  async #append(writer: Writer, hasNewColumn = false): Promise<readonly Row[]> {
    const job = this.#jobOf('append')
    await this.#run(writer, hasNewColumn ? { ...job, more: { [`appended_${this.#serial}`]: [...job.rows.keys()] } } : job)
    return job.rows
  }

  async #produce(stop: AbortSignal): Promise<PlacedRow[]> {
    return this.#kind.isAttached ? [] : await this.#traffic.produce(() => this.#newRows('produced', 3), stop)
  }

  async #flushed(): Promise<void> {
    if (!this.#kind.isAttached) await this.#stage.broker.use((_, broker) => flushed(broker, this.#topic))
  }

  async #perhapsTransact(stop: AbortSignal, remarks: string[]): Promise<{ readonly ended: Promise<PlacedRow[]> } | null> {
    if (!this.#stage.hasTransactions || this.#kind.isAttached) return null
    const fate = this.#stage.random() < 0.5 ? 'committed' : 'aborted'
    remarks.push(`transaction ${fate}`)
    return await this.#traffic.transact(this.#newRows(fate, 3), fate === 'committed', stop)
  }

  async #perhapsKill(remarks: string[]): Promise<void> {
    const { broker, random, killShare } = this.#stage
    if (random() >= killShare) return
    await sleep(random() * KILLED_WITHIN_MS)
    remarks.push('kill -9')
    await broker.restart()
  }

  async #whileFollowing<T>(task: () => Promise<T>): Promise<T> {
    const stop = new AbortController()
    const running = task().finally(() => stop.abort())
    const following = this.#traffic.follow(stop.signal)
    await Promise.allSettled([running, following])
    await following
    return await running
  }

  #newRows(origin: string, count: number): Row[] {
    return Array.from({ length: count }, () => ({ id: `${origin}-${this.#serial++}`, note: 'new' }))
  }

  #jobOf(name: Operation): Job {
    const note = `changed-${this.#serial++}`
    const { rows } = this.#settled
    const chosen = rows.filter((_, i) => i === 0 || this.#stage.random() < Math.min(0.2, 8 / rows.length)).map(({ id }) => ({ id, note }))
    if (name === 'append' || name === 'overwrite') return { name, rows: this.#newRows(name, 20) }
    if (name === 'DELETE' || name === 'UPDATE') return { name, rows: chosen }
    if (name === 'MERGE') return { name, rows: [...chosen, ...this.#newRows('merged', 5)] }
    if (name === 'RESTORE') return { name, ...this.#restorable }
    if (name === 'frequent appends') return { name: 'append', rows: this.#newRows('frequent', 12), isFrequent: true }
    const column = `column_${this.#serial}`
    if (name === 'append with a new column')
      return { name: 'append', rows: this.#newRows('wider', 3), column, more: { [column]: [7, 8, 9] } }
    return name === 'ADD COLUMN' ? { name, rows: [], column } : { name, rows: [] }
  }

  /** Waits until consumers and table agree with the model. Records that the consumer at the end got wrongly stay, so waiting hides none. */
  async #settle(expected: Expected): Promise<void> {
    const end = performance.now() + this.#stage.settleMs
    for (;;) {
      try {
        await this.#flushed()
        const followed = [...this.#traffic.followed]
        const settled = { rows: await this.#checkConsumers(expected, followed), version: this.#version() }
        if (!this.#kind.isAttached) await this.#checkTable('delta-rs', settled)
        this.#settled = settled
        this.#checked = followed.length
        return
      } catch (error) {
        if (performance.now() > end) throw error
        await sleep(300)
      }
    }
  }

  /** Returns the records of the topic, without tombstones. */
  async #checkConsumers({ rows, news, uncertain }: Expected, followed: readonly PlacedRow[]): Promise<PlacedRow[]> {
    assertOnce('consumer at the end', followed.slice(this.#checked).map(contentOf), news.map(contentOf), uncertain.map(contentOf))
    assertAscending('consumer at the end', followed)
    const all = await this.#traffic.read(0)
    assertAscending('consumer from the start', all)
    const records = all.filter(({ note }) => note !== null)
    assertOnce('consumer from the start', records.map(contentOf), rows.map(contentOf), uncertain.map(contentOf))
    assertOnce('offsets of the consumer from the start', records.map(placeOf), [], this.#newestPlaces())
    const middle = all[all.length >> 2]?.offset ?? 0
    const later = all.filter(({ offset }) => offset >= middle)
    assertOnce('consumer from the middle', (await this.#traffic.read(middle)).map(placeOf), later.map(placeOf))
    return records
  }

  async #checkTable(reader: Reader, { version, rows }: Settled): Promise<void> {
    const found = await this.#stage.programs.read(reader, this.#table, version)
    assertOnce(`${reader} at version ${version}`, found.map(contentOf), rows.map(contentOf))
    assertOnce(`offsets for ${reader} at version ${version}`, found.map(placeOf), [], this.#newestPlaces())
  }

  async #checkCatalog(): Promise<void> {
    const { broker, programs } = this.#stage
    const topic = this.#topic
    const [http, { snapshots }] = await broker.use(async (_, current) => [current.http, await loadMetadata(current.http, topic)] as const)
    for (const reader of icebergReaders.filter(name => name !== 'Spark' || this.#kind.readers.includes(name))) {
      const found = await programs.readIceberg(reader, this.#table, { http, topic, snapshotId: snapshots.at(-1)!['snapshot-id'] })
      assertOnce(`${reader} through the catalog`, found.map(contentOf), this.#settled.rows.map(contentOf))
      assertOnce(`offsets for ${reader} through the catalog`, found.map(placeOf), [], this.#newestPlaces())
    }
  }

  /** The values of an appended column are in the table, and in messages that are JSON. */
  async #checkColumn({ rows, column = '', more }: Job): Promise<void> {
    const expected = rows.map(({ id }, i) => contentOf({ id, note: String(more![column]![i]) }))
    const check = (who: string, found: readonly Row[]): void =>
      assertOnce(`${column} for ${who}`, found.map(contentOf), expected, without(found, rows).map(contentOf))
    if (!this.#table.isBinary)
      check(
        'consumers',
        (await this.#traffic.read(0, column)).filter(({ note }) => note !== null),
      )
    for (const reader of this.#kind.readers)
      check(reader, await this.#stage.programs.read(reader, { ...this.#table, note: column }, this.#settled.version))
  }

  /** From its first version on, a row is in every version once, unless the job removes it. */
  async #checkVersions(reader: Reader, before: Settled): Promise<void> {
    const kept = new Set(this.#settled.rows.map(idOf))
    let previous = before.rows.map(idOf)
    for (let version = before.version + 1; version < this.#settled.version; version++) {
      const ids = (await this.#stage.programs.read(reader, this.#table, version)).map(idOf)
      assertOnce(
        `${reader} at version ${version}`,
        ids,
        previous.filter(id => kept.has(id)),
        ids,
      )
      previous = ids
    }
  }

  async #checkStreams(before: Settled, job: Job, added: readonly Row[]): Promise<void> {
    const removesRows = job.name !== 'append' && job.rows.length > 0
    const required = job.name === 'append' ? [...added, ...job.rows] : added
    // A RESTORE adds whole files again, also with rows that the table has in others.
    const allowed = job.name === 'RESTORE' ? job.rows : without(job.rows, before.rows)
    for (const reader of streamsOf(this.#kind, job.name, this.#stage.allReaders)) {
      const ids = await this.#stage.programs.inserted(reader, this.#table, before.version + 1, removesRows)
      assertOnce(reader, ids, required.map(idOf), allowed.map(idOf))
    }
  }

  /** Where the consumer at the end saw each id last. */
  #newestPlaces(): string[] {
    return [...new Map(this.#traffic.followed.map(record => [record.id, placeOf(record)])).values()]
  }

  #commitAt(version: number): string {
    return readFileSync(join(this.#table.path, '_delta_log', `${String(version).padStart(20, '0')}.json`), 'utf8')
  }

  #version(): number {
    const commits = readdirSync(join(this.#table.path, '_delta_log')).filter(name => /^\d{20}\.json$/.test(name))
    return Number.parseInt(commits.sort().at(-1)!, 10)
  }
}

/** A third of the rows name their partition, and another third also claim offsets, of which some are taken. */
function withPlaces(job: Job): Job {
  const partition = job.rows.map((_, i) => (i % 3 === 0 ? null : i % partitions.length))
  return { ...job, more: { partition, offset: job.rows.map((_, i) => (i % 3 === 2 ? (i - 2) ** 3 : null)) } }
}
