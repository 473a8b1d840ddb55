/**
 * Updates a current-state table to one version of its topic's table, with one commit. So the table has each transaction completely or not
 * at all.
 *
 * The work is done in *steps*, each of which rewrites the files whose keys have changed, and writes the *notes*: a side file with recent
 * deletes and waiting changes. *Flaws* are reasons why the rows may differ from those of the source database; the table's metadata lists
 * them.
 */
import { Backlog, noRecords } from '../../storage/current/backlog.ts'
import type { BacklogStep, StepLimits } from '../../storage/current/backlog.ts'
import { CHANGED_FILES, withFlaws } from '../../storage/current/flaws.ts'
import { withHiddenEdits } from '../../storage/current/hidden-edits.ts'
import { canBeBuiltAgain, isCompactedAhead, lostBeforeMs, withEdits } from '../../storage/current/losses.ts'
import { hasChangedColumns, typingIn } from '../../storage/current/changed-columns.ts'
import type { Layouts } from '../../storage/current/source-schema.ts'
import { appIds, endsOf, factsOf, fileFactsOf, withFacts } from '../../storage/current/table-format.ts'
import type { Facts } from '../../storage/current/table-format.ts'
import type { TableLog } from '../../storage/current/table-log.ts'
import type { AddFile, Metadata, RemoveFile } from '../../storage/delta/actions.ts'
import type { TableChange, TxnStep } from '../../storage/delta/change.ts'
import { withColumnFlawsOf } from '../../storage/delta/column-flaws.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { guidOf, withColumns } from '../../storage/delta/schema.ts'
import type { DeltaField as SchemaField, DeltaType as SchemaType } from '../../storage/delta/schema.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { typingProgress } from '../../storage/delta/typing-progress.ts'
import type { TypingProgress } from '../../storage/delta/typing-progress.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { DeltaField, DeltaType } from '../../storage/parquet/foreign/json-text.ts'
import type { Positions } from '../../storage/parquet/positions.ts'
import type { TopicLogConfig } from '../../storage/partition/types.ts'
import { notesKey } from '../../storage/paths.ts'
import type { Offset } from '../../storage/types.ts'
import { emptyFor, hasReturnedToBytes, storedOf } from '../sql/changes/apply.ts'
import type { ReadStep, Source, Stored } from '../sql/changes/apply.ts'
import { shapeOf } from '../sql/changes/shape.ts'
import type { UpsertProcess } from './upsert-process.ts'
import { upsertStep } from './upsert-step.ts'
import type { UpsertedStep } from './upsert-step.ts'
import { SortedRuns } from './sorted-runs.ts'

/** The earlier records of keys whose newest record was erased. They are applied again, with all records from `ends` on, which may be newer. */
export interface Revival {
  readonly revived: Positions
  readonly ends: readonly Offset[]
}

export interface UpsertParts {
  readonly env: Env
  readonly process: UpsertProcess
  readonly layouts: Layouts
  readonly log: TableLog
  readonly topic: TopicRecord
  readonly config: TopicLogConfig
  readonly source: Source
  /** The offset below which `source` has every record. */
  readonly completeBelow: (partition: number) => Offset
  readonly logStartOf: (partition: number) => Offset
  readonly revival?: Revival | undefined
  readonly limits: StepLimits
  /** The maximum number of rows in a file. */
  readonly fileRows: number
  readonly compression: string
  readonly warn: (message: string, advice: string) => void
  readonly signal: AbortSignal
}

export type UpsertOutcome =
  /**
   * `waitsFromMs`: when the oldest change that waits for an earlier one was seen; null if none waits. `wasBehind`: the changes did not fit
   * into one step. `awaitsTyping`: a backfill will change the columns of the rows.
   */
  | { readonly kind: 'upserted'; readonly wasBehind: boolean; readonly awaitsTyping: boolean; readonly waitsFromMs: number | null }
  /** The new records still lack columns, which a backfill will add. */
  | { readonly kind: 'typing'; readonly problem: string | undefined }
  /** Another leader committed first. */
  | { readonly kind: 'overtaken' }

/** Rejects with SqlError, StoreError, DeltaError and FileGoneError. */
export async function upsert(parts: UpsertParts): Promise<UpsertOutcome> {
  const { env, source, log } = parts
  const before = await log.read()
  const state = await withHiddenEdits({ store: source.store, env }, source.state, before?.txns.get(appIds.source))
  return await new Upsert({ ...parts, source: { ...source, state } }, before).run()
}

class Upsert {
  readonly #parts: UpsertParts
  readonly #before: TableState | null
  readonly #location: string
  readonly #progress: TypingProgress | null
  readonly #nowMs: number
  /** The files that the steps have written, by path. */
  readonly #written = new Map<string, AddFile>()
  /** The numbers of the notes files that the steps have written. They increase, and are random enough to differ from another leader's. */
  readonly #notes: number[] = []
  #wasBehind = false

  constructor(parts: UpsertParts, before: TableState | null) {
    const { source, config, log, env } = parts
    this.#parts = parts
    this.#before = before
    this.#location = log.table.location
    this.#progress = typingProgress(source.state, config.values)
    this.#nowMs = env.clock.now()
  }

  async run(): Promise<UpsertOutcome> {
    const { source, log, signal } = this.#parts
    let kept: Stored | null = null
    try {
      const outcome = await this.#steps()
      if ('kind' in outcome) return outcome
      const { stored, waitsFromMs } = outcome
      const change = this.#changeTo(outcome)
      // If the commit throws, it may still have succeeded, so its files must be kept.
      kept = stored
      if (change !== null && !(await log.commit(change, signal))) {
        kept = null
        return { kind: 'overtaken' }
      }
      return { kind: 'upserted', wasBehind: this.#wasBehind, awaitsTyping: this.#hasChangedColumns(stored.facts), waitsFromMs }
    } finally {
      const live = new Set([...(kept?.files ?? []).map(({ path }) => `${this.#location}/${path}`), kept?.notes])
      const made = [...this.#written.keys().map(path => `${this.#location}/${path}`), ...this.#notes.map(n => notesKey(this.#location, n))]
      const unused = made.filter(key => !live.has(key))
      // Errors are ignored: the table's clean-up deletes leftover files later.
      for (let at = 0; at < unused.length; at += 1000) await source.store.delete(unused.slice(at, at + 1000)).catch(() => {})
    }
  }

  async #steps(): Promise<UpsertedStep | UpsertOutcome> {
    const { source, topic, env, process, layouts, limits, fileRows, compression, logStartOf, completeBelow, warn, signal } = this.#parts
    const {
      revival,
      config: { values },
    } = this.#parts
    const removableBelow = (partition: number): Offset => Math.min(logStartOf(partition), completeBelow(partition))
    const continued = await this.#continued()
    let [stored, isAnew] = [continued ?? emptyFor(source), continued === null]
    for (;;) {
      const hasOtherColumns = this.#hasChangedColumns(stored.facts) || hasReturnedToBytes(stored, source, values)
      const isBackfill = !isAnew && hasOtherColumns && (this.#progress?.files ?? 0) === 0
      const upsertedOf = (partition: number): Offset => (isAnew ? 0 : (this.#before!.txns.get(appIds.partition(partition)) ?? 0))
      const appliedOf = (at: number): Offset => Math.min(upsertedOf(at), revival === undefined ? Infinity : (revival.ends[at] ?? 0))
      const startOf = (at: number): Offset => (isBackfill ? 0 : Math.min(appliedOf(at), revival?.revived.get(at)?.[0] ?? Infinity))
      const backlog = new Backlog(source.state, topic.partitions, startOf)
      if (this.#lacksColumns(backlog)) return { kind: 'typing', problem: this.#progress!.problem }
      const upserted = Array.from({ length: topic.partitions }, (_, partition) => [partition, appliedOf(partition)] as const)
      if (isAnew || isBackfill || !this.#hasChangedColumns(stored.facts))
        stored = { ...stored, facts: { ...stored.facts, typing: typingIn(source.state) } }
      if (isBackfill) stored = this.#withUntyped(stored, backlog, removableBelow)
      const lostMs = !isAnew && this.#mayLackTombstones() ? this.#nowMs : lostBeforeMs(backlog, topic, upsertedOf, removableBelow)
      if (lostMs !== null) stored = this.#withLoss(stored, lostMs)
      stored = { ...stored, facts: withEdits(stored.facts, source.state) }
      const { facts } = stored
      const isEmpty = stored.files.length === 0 && stored.notes === null
      const restartsWith = (signs: ReadStep['signs']): Partial<Facts> | null => {
        const isOther = signs.isDatabase && !facts.isDatabase && (isEmpty || this.#hasHistory(facts))
        const hasIds = isEmpty && facts.isDatabase && signs.keysHaveIds && !facts.keysHaveIds
        return isOther || hasIds ? { isDatabase: true, keysHaveIds: signs.keysHaveIds } : null
      }
      await using runs = new SortedRuns(() => process.createFolder())
      for (let isRead = false; ;) {
        const step: BacklogStep = isRead ? noRecords : backlog.take(limits)
        const aside = isRead ? runs.take() : undefined
        isRead ||= step.isLast
        const ofStep = { step, aside, runs, laterRows: backlog.rows, fileRows }
        const common = {
          env,
          source,
          values,
          layouts,
          partitions: topic.partitions,
          location: this.#location,
          compression,
          upserted,
          revived: revival && [...revival.revived],
          restartsWith,
          nowMs: this.#nowMs,
        }
        const adding = (add: AddFile): void => void this.#written.set(add.path, add)
        const [from, key] = [stored, notesKey(this.#location, this.#nextNotes())]
        const result = await process.run(job => upsertStep({ ...common, ...ofStep, job, stored: from, notesKey: key, adding }), signal)
        if ('restartsWith' in result) {
          ;[stored, isAnew] = [emptyFor(source, result.restartsWith), true]
          break
        }
        if (result.stored.notes !== key) this.#notes.pop()
        if (result.lacksNotes)
          warn(
            'the notes of a current-state table are gone; changes that come late or again may count wrongly',
            'If the topic has its whole history, delete the folder of the table.',
          )
        stored = result.hasLeftOut && !isAnew && this.#isCompactedAhead() ? this.#withLoss(result.stored, this.#nowMs) : result.stored
        if (isRead && runs.isEmpty) return { ...result, stored }
        this.#wasBehind = true
      }
    }
  }

  /** Returns the stored state to continue from, or null if the table must be built from the start of the topic. */
  async #continued(): Promise<Stored | null> {
    const { source, warn } = this.#parts
    if (this.#before === null) return null
    const [stored, facts] = [storedOf(this.#before), factsOf(this.#before.metadata)!]
    if (stored !== null) {
      const hasOtherShape = facts.shape !== shapeOf(source.state.metadata, source.fields, facts.isDatabase).kind
      // Release 0.3.0 did not store which database table a row came from.
      const lacksTables = facts.isDatabase && facts.tables === undefined
      return (hasOtherShape || lacksTables || this.#mayLackTombstones()) && this.#hasHistory(facts) ? null : stored
    }
    if (!this.#hasHistory(facts)) {
      await this.#noteFlaws(this.#before)
      throw new DeltaError('unsupported', CHANGED_FILES)
    }
    warn(
      'another program has changed the files of a current-state table, which is built again from its topic',
      'Let other programs only read it.',
    )
    return null
  }

  /**
   * Records the flaws in the metadata of a table that gets no more upserts, to warn its readers. If another commit comes first, the next
   * attempt records them.
   */
  async #noteFlaws({ metadata: before, files, txns }: TableState): Promise<void> {
    const { env, log, signal } = this.#parts
    const metadata = withFlaws(before, files)
    if (metadata === before) return
    const from = txns.get(appIds.upserts) ?? null
    const step = { appId: appIds.upserts, from, to: (from ?? 0) + 1 }
    await log.commit({ commitId: env.uuid(), operation: 'MERGE', adds: [], removes: [], txns: [step], metadata }, signal)
  }

  #hasHistory(facts: Facts): boolean {
    const { source, topic, config, logStartOf } = this.#parts
    return canBeBuiltAgain(facts, source.state, topic, config, logStartOf)
  }

  /**
   * Whether compaction may have dropped tombstones that were never upserted. The newest file's time stands in for the time of the last
   * upsert, which cannot be earlier.
   */
  #mayLackTombstones(): boolean {
    const { compaction } = this.#parts.config
    const upsertedMs = this.#before!.files.reduce((ms, { modifiedMs }) => Math.max(ms, modifiedMs), 0)
    return upsertedMs > 0 && this.#isCompactedAhead() && this.#nowMs - upsertedMs >= (compaction?.deleteRetentionMs ?? 0)
  }

  #isCompactedAhead(): boolean {
    const { source, topic } = this.#parts
    return isCompactedAhead(source.state, topic, partition => this.#before!.txns.get(appIds.partition(partition)) ?? 0)
  }

  #withLoss(stored: Stored, beforeMs: number): Stored {
    if (stored.facts.lostBeforeMs === undefined)
      this.#parts.warn(
        'records have left a topic before they were merged into its current-state table',
        'Take a new snapshot of the source.',
      )
    return { ...stored, facts: { ...stored.facts, lostBeforeMs: Math.max(beforeMs, stored.facts.lostBeforeMs ?? 0) } }
  }

  /**
   * Notes the time before which rows cannot be backfilled, because their records have left the topic. `whole` is the backlog of the entire
   * topic.
   */
  #withUntyped(stored: Stored, whole: Backlog, removableBelow: (partition: number) => Offset): Stored {
    const { topic, config } = this.#parts
    const beforeMs = config.values?.format === 'auto' ? lostBeforeMs(whole, topic, () => 0, removableBelow, this.#nowMs) : null
    return { ...stored, facts: { ...stored.facts, untypedBeforeMs: beforeMs ?? undefined } }
  }

  #lacksColumns(backlog: Backlog): boolean {
    const stale = new Set(this.#progress?.stale)
    const { files } = backlog
    return files.some(file => stale.has(file)) || (files.length > 0 && (this.#progress?.changing.length ?? 0) > 0)
  }

  #hasChangedColumns(facts: Facts): boolean {
    return this.#progress !== null && hasChangedColumns(facts, this.#parts.source.state)
  }

  #nextNotes(): number {
    const last = this.#notes.at(-1) ?? this.#before?.txns.get(appIds.notes) ?? 0
    this.#notes.push(Math.max(last + 1, this.#nowMs * 1000) + Math.floor(this.#parts.env.random() * 1000))
    return this.#notes.at(-1)!
  }

  /** Builds the commit for the result of the steps. Returns null if nothing changes. */
  #changeTo({ stored, retired }: UpsertedStep): TableChange | null {
    const { env, topic, source, completeBelow } = this.#parts
    const before = this.#before
    const txns: TxnStep[] = []
    const advance = (appId: string, to: number): void => {
      const from = before?.txns.get(appId) ?? null
      if (to > (from ?? 0)) txns.push({ appId, from, to })
    }
    for (let partition = 0; partition < topic.partitions; partition++) advance(appIds.partition(partition), completeBelow(partition))
    for (const appId of [appIds.ends, appIds.keyedEnds]) advance(appId, endsOf(source.state.txns, topic))
    if (this.#notes.length > 0 && stored.notes === notesKey(this.#location, this.#notes.at(-1)!)) advance(appIds.notes, this.#notes.at(-1)!)
    const live = new Set(stored.files)
    const adds = stored.files.flatMap(({ path }) => this.#written.get(path) ?? [])
    const removes = (before?.files ?? [])
      .filter(file => !live.has(file))
      .map(({ path, objectBytes: size, deletionVector }): RemoveFile => {
        const extended = { extendedFileMetadata: true, partitionValues: {}, size, ...(deletionVector !== null && { deletionVector }) }
        return { path, deletionTimestamp: env.clock.now(), dataChange: true, ...extended }
      })
    const isEmpty = (name: string): boolean =>
      adds.length === live.size && stored.files.every(file => fileFactsOf(file)!.empty?.includes(name))
    const columns = stored.columns.filter(({ name }) => !(retired.includes(name) && isEmpty(name)))
    const formerColumns = stored.facts.formerColumns?.filter(former => columns.some(({ name }) => name === former))
    const facts = { ...stored.facts, formerColumns: formerColumns?.length === 0 ? undefined : formerColumns }
    const flawed = withFlaws(
      withFacts(withColumns(before?.metadata ?? this.#newMetadata(), schemaFieldsOf(columns), facts.names ?? ''), facts),
      stored.files,
    )
    // Column flaws say that rows may lack the values of some columns. A row that lacks a value also stores its message as bytes, so the
    // table keeps its present column flaws only while it has such rows.
    const keepsOwn =
      before !== null && !this.#hasChangedColumns(factsOf(before.metadata)!) && stored.files.some(file => fileFactsOf(file)!.values > 0)
    const metadata = withColumnFlawsOf(source.state, flawed, keepsOwn)
    const isSame = JSON.stringify(metadata) === JSON.stringify(before?.metadata)
    if (isSame && txns.length + adds.length + removes.length === 0) return null
    advance(appIds.source, source.state.version)
    advance(appIds.upserts, (before?.txns.get(appIds.upserts) ?? 0) + 1)
    return { commitId: env.uuid(), operation: 'MERGE', adds, removes, txns, metadata: isSame ? before!.metadata : metadata }
  }

  #newMetadata(): Metadata {
    const { env, topic } = this.#parts
    const empty = { format: { provider: 'parquet', options: {} }, schemaString: '', partitionColumns: [], configuration: {} }
    return { id: guidOf(env.uuid()), name: topic.name, ...empty, createdTime: this.#nowMs }
  }
}

function schemaFieldsOf(fields: readonly DeltaField[]): SchemaField[] {
  return fields.map(({ name, type }) => ({ name, type: schemaTypeOf(type), nullable: true, metadata: {} }))
}

function schemaTypeOf(type: DeltaType): SchemaType {
  switch (type.kind) {
    case 'primitive':
      return type.name
    case 'array':
      return { type: 'array', elementType: schemaTypeOf(type.element), containsNull: true }
    case 'map':
      return { type: 'map', keyType: schemaTypeOf(type.key), valueType: schemaTypeOf(type.value), valueContainsNull: true }
    case 'struct':
      return { type: 'struct', fields: schemaFieldsOf(type.fields) }
  }
}
