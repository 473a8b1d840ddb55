/**
 * The checks that need only the address of a store. They are safe while brokers use it. Only a repair changes anything outside of `probe/`.
 */
import { atOnce } from '../../storage/tasks/at-once.ts'
import { ThreadedCheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { loadTable, withoutColumnStats } from '../../storage/delta/load.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { storedTopics } from '../../storage/journal/soft-deleted-topics.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { openExistingStore } from '../../storage/objects/open-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { probeStore } from '../../storage/objects/probe.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { openLanes } from '../runtime/open-lane-stores.ts'
import { checkBucket, checkReplication } from './bucket.ts'
import { ok, orFine, ordered, sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { checkLaneStores, laneStoreFailure } from './lane-stores.ts'
import { remakeAdvice } from './lanes.ts'
import type { Lanes } from './lanes.ts'
import { checkSchemas } from './schemas.ts'
import { checkContract } from './store-contract.ts'
import { checkStore, storeFailure } from './store.ts'
import { verifyStore } from './verify.ts'

const TABLES_AT_ONCE = 32

export interface StoreExamination extends OpenStoreOptions {
  readonly withContract?: boolean
  /** `verify` also reads every object, and `repair` gives up lost data files and entries of the schema registry. */
  readonly files?: 'verify' | 'repair' | undefined
  /** Checks the queries of derived topics, for which it needs DuckDB. */
  readonly checkPlans?: (lanes: Lanes) => Promise<Finding[]>
}

/** `onProgress` gets a text for each step. */
export async function examineStore(
  url: string,
  env: Env,
  onProgress: (text: string) => void,
  options: StoreExamination = {},
): Promise<Finding[]> {
  const findings: Finding[] = []
  let store: ObjectStore | null = null
  try {
    onProgress('Checking permissions and latency')
    store = await openExistingStore(url, env, options)
    findings.push(...(await checkStore(store, env)))
    if (findings.every(({ severity }) => severity !== 'error')) {
      onProgress('Checking conditional writes')
      await probeStore(store, env)
      findings.push(ok('store.guarantees', 'store', 'Conditional writes are atomic, and listings are consistent and ordered.'))
      findings.push(...(await checkBucket(store, env)))
      if (options.withContract === true) findings.push(...(await checkContract(store, env, onProgress)))
      for await (const some of checkContent(store, url, env, onProgress, options)) for (const finding of some) findings.push(finding)
    }
  } catch (error) {
    if (error instanceof LaneStoreError) findings.push(laneStoreFailure(error))
    else if (error instanceof StoreError) findings.push(storeFailure(error, url))
    else throw error
  } finally {
    await store?.close()
  }
  return ordered(findings)
}

/** Yields the findings of each step, so that they are kept if a later step throws. */
async function* checkContent(
  store: ObjectStore,
  url: string,
  env: Env,
  onProgress: (text: string) => void,
  options: StoreExamination,
): AsyncGenerator<Finding[], void> {
  const { files, checkPlans } = options
  const journal = await openJournal(store, env)
  if (!(journal instanceof Journal)) {
    yield [journal, ...checkReplication(store)]
    return
  }
  try {
    const { state } = journal
    const message = `The journal can be read. Topics: ${[...state.topics.values()].filter(({ internal }) => !internal).length}.`
    const own = [...storedTopics(state)].filter(topic => !isAttached(topic))
    const withRepair = files === 'repair'
    const ofSchemas = await checkSchemas(store, env, withRepair)
    const ofLogs = await checkLogs(own, store, env, onProgress)
    yield [ok('store.journal', 'store', message), ...ofSchemas, ...ofLogs, ...checkReplication(store)]

    await journal.poll()
    await using lanes = await openLanes(store, journal, url, env, options)
    yield await checkLaneStores(lanes.opened, env)
    const areSchemasReadable = ofSchemas.every(({ id }) => id !== 'store.schemas')
    const check = { store: lanes, env, journal, withRepair, areSchemasReadable, onProgress }
    if (checkPlans !== undefined && areSchemasReadable) yield await checkPlans(check)
    if (files !== undefined) yield await verifyStore(check)
  } finally {
    await journal.close()
  }
}

/** Returns a finding if there is no journal, or if it is damaged. */
async function openJournal(store: ObjectStore, env: Env): Promise<Journal | Finding> {
  const [id, subject] = ['store.journal', 'store']
  if ((await store.list(journalPrefix, { limit: 1 })).length === 0)
    return { id, severity: 'info', subject, message: 'No broker has used this store yet.', advice: null }
  try {
    return await Journal.open(store, env, { isReadOnly: true })
  } catch (error) {
    if (error instanceof StoreError || !(error instanceof Error)) throw error
    const message = sentence(`The metadata journal cannot be read: ${error.message}`)
    return { id, severity: 'error', subject, message, advice: 'See docs/DISASTER-RECOVERY.md.' }
  }
}

async function checkLogs(
  topics: TopicRecord[],
  store: ObjectStore,
  { clock }: Env,
  onProgress: (text: string) => void,
): Promise<Finding[]> {
  const checkpoints = new ThreadedCheckpointEngine(clock)
  const findings: Finding[] = []
  let readable = 0
  let begun = 0
  try {
    await atOnce(TABLES_AT_ONCE, topics, async topic => {
      const { name, location } = topic
      onProgress(`Reading table ${++begun} of ${topics.length}`)
      try {
        await loadTable(store, clock, location, checkpoints, withoutColumnStats)
        readable++
      } catch (error) {
        if (!(error instanceof DeltaError || error instanceof StoreError)) throw error
        // A table may be created as late as the first flush.
        if (error.kind === 'missing') return
        const message = sentence(`The Delta log cannot be read: ${error.message}`)
        const advice = error.kind === 'corrupt' || error.kind === 'truncated' ? remakeAdvice(location) : 'See docs/DISASTER-RECOVERY.md.'
        findings.push({ id: 'table.log', severity: 'error', subject: `topic ${name}`, message, advice })
      }
    })
  } finally {
    await checkpoints.close()
  }
  return orFine(findings, ok('table.log', 'tables', `The Delta logs of all tables can be read. Tables: ${readable}.`))
}
