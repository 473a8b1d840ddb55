/** Compares the clusters with the model: a consumer, SQL, the table, the current state, the offsets of the group, all objects, and the doctor. */
import { checkCurrent } from './check-current.ts'
import { checkDerived } from './check-derived.ts'
import { checkColumns, checkRecords, described, learn, query } from './check-records.ts'
import type { Found } from './check-records.ts'
import { age, markUpserted } from './model.ts'
import { caughtUp } from './operations/links.ts'
import { Violation } from './run.ts'
import type { Held, Run } from './run.ts'
import type { Row } from './world.ts'

export interface Table {
  readonly location: string
  readonly version: number | null
  readonly current: { readonly location: string; readonly version: number | null } | null
  readonly currentFlaws?: readonly string[]
}

interface Erasure {
  readonly step: string
  readonly condition: string
  readonly notReached: readonly string[]
}

const ERASURE_MS_MAX = 900_000
const REPAIR_MS = 120_000

export async function check(run: Run): Promise<void> {
  await run.settle()
  const live = run.topics.filter(({ topic }) => topic.deletion === null)
  for (const held of live) await checkTopic(run, held)
  // A deleted topic may have records that no check has seen.
  if (live.length === run.topics.length) run.checkedUntil = await run.nextTimestamp()
  run.hasOptimized = false
  for (const { store } of new Set(live.map(({ cluster }) => cluster))) await run.eventually(20_000, () => run.verify(store))
  const [bug] = run.world.bugs
  if (bug !== undefined) throw new Violation('a broker logs a bug', bug)
}

async function checkTopic(run: Run, held: Held): Promise<void> {
  const { cluster, topic } = held
  await caughtUp(run, held)
  // A restored topic withholds its records by itself.
  await awaitErasures(run, held, ({ step, condition }) => step !== 'rows' || condition === 'restore')
  const consumed = await consume(run, held)
  await awaitErasures(run, held, ({ step }) => step === 'done')
  const rows = await run.eventually(run.hasOptimized ? REPAIR_MS : 0, () => checkTable(run, held))
  learn(topic, consumed, rows)
  run.checkedRecords += consumed.length
  await run.eventually(REPAIR_MS, () => checkTyped(run, held))
  await checkCurrent(run, held)
  markUpserted(topic)
  await searchErased(run, held)
  await checkDerived(run, held)
  for (const [partition, offset] of (await cluster.kafka.committed(topic.name, topic.partitions)).entries()) {
    const allowed = topic.committed[partition] ?? [-1]
    if (!allowed.includes(offset))
      throw new Violation('a group has a wrong offset', `${topic.name}/${partition}: ${offset}, not ${allowed.join()}`)
    topic.committed[partition] = [offset]
  }
}

async function awaitErasures(run: Run, { cluster, topic }: Held, isFarEnough: (erasure: Erasure) => boolean): Promise<void> {
  await run.eventually(ERASURE_MS_MAX, async () => {
    const { erasures } = await cluster.get<{ erasures: Erasure[] }>(`/topics/${topic.name}/erasures`)
    const late = erasures.find(erasure => !isFarEnough(erasure))
    if (late !== undefined) throw new Violation('an erasure does not end', JSON.stringify(late))
  })
}

async function consume(run: Run, { cluster, topic }: Held): Promise<Found[]> {
  const found: Found[] = []
  const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString('base64')
  for (let partition = 0; partition < topic.partitions; partition++) {
    const { start, records } = await cluster.kafka.consume({ topic: topic.name, partition })
    found.push(
      ...records.map(({ timestamp, offset, key, value }) => ({ timestamp, partition, offset, key: text(key), value: text(value) })),
    )
    const least = topic.starts[partition] ?? 0
    if (start < least) throw new Violation('a log start has gone back', `${topic.name}/${partition}: from ${least} to ${start}`)
    age(topic, run.nowMs)
    topic.starts[partition] = start
  }
  age(topic, run.nowMs)
  checkRecords('a consumer', topic, found)
  return found
}

/** SQL comes first, since it flushes. Returns the rows that delta-rs reads. */
async function checkTable(run: Run, held: Held): Promise<Found[]> {
  const { cluster, topic } = held
  const { named, answer } = await queryAll(run, held)
  const { location, version } = await cluster.get<Table>(`/topics/${topic.name}/table`)
  const rows = version === null ? [] : await run.world.runJob({ op: 'rows', table: location })
  const readIceberg = (): Promise<Row[] | null> => run.world.readIceberg(cluster.anyBroker()?.httpPort, topic.name)
  // An accident may have ended the broker that is asked.
  const ofIceberg = version === null ? null : await run.eventually(REPAIR_MS, readIceberg)
  age(topic, run.nowMs)
  const isTyped = named || topic.configs['bayou.value.format'] === 'auto'
  const lacksValues = answer.warnings.some(warning => /\brows?\b/.test(warning))
  checkRecords('SQL', topic, answer.rows.map(placeOf))
  checkColumns('SQL', topic, answer.rows, () => !isTyped || lacksValues)
  for (const [reader, read] of Object.entries({ 'delta-rs': rows, ...(ofIceberg && { PyIceberg: ofIceberg }) })) {
    checkRecords(reader, topic, read.map(placeOf))
    checkColumns(reader, topic, read, ({ value, valueBytes = value }) => valueBytes !== null)
  }
  return rows.map(placeOf)
}

/** On a topic of bytes, a query has only the fields that it names. It cannot name one if retention has taken all records meanwhile. */
async function queryAll(run: Run, held: Held): Promise<{ named: boolean; answer: Awaited<ReturnType<typeof query>> }> {
  const { topic } = held
  const isNamed = (): boolean =>
    topic.kind !== 'debezium' &&
    topic.records.some(({ fields, gone, mayLeave, isDoubtful }) => fields && !gone && mayLeave.length === 0 && !isDoubtful)
  const named = isNamed()
  try {
    return { named, answer: await query(held, `SELECT *${named ? ', n AS named' : ''} FROM ${topic.name}`) }
  } catch (error) {
    age(topic, run.nowMs)
    if (isNamed() === named) throw error
    return await queryAll(run, held)
  }
}

/** With the format `auto`, each record of the topic gets its columns in the end. */
async function checkTyped(run: Run, { cluster, topic }: Held): Promise<void> {
  if (topic.configs['bayou.value.format'] !== 'auto') return
  const { location, version } = await cluster.get<Table>(`/topics/${topic.name}/table`)
  const rows = version === null ? [] : await run.world.runJob({ op: 'rows', table: location })
  for (const row of rows) {
    const record = topic.records.find(({ timestamp }) => timestamp === row['timestamp'])!
    const columns = (topic.kind === 'debezium' ? row['after'] : row) as Row | null | undefined
    if (record.fields !== null && !record.mayBeHidden && (columns?.['n'] ?? null) === null)
      throw new Violation('a row stays without its columns', described(topic, record))
  }
}

function placeOf({ timestamp, partition, offset }: Row): Found {
  return { timestamp, partition, offset } as Found
}

/** A receipt does not speak for copies in other topics, so with these only the folders of the tables are searched. */
async function searchErased(run: Run, { cluster, topic }: Held): Promise<void> {
  const notesOf = (isErased: boolean): Set<string> =>
    new Set(topic.records.flatMap(({ gone, fields }) => ((gone === 'erased') === isErased ? (fields?.note ?? []) : [])))
  const notes = notesOf(true).difference(notesOf(false))
  if (notes.size === 0) return
  const { location } = await cluster.get<Table>(`/topics/${topic.name}/table`)
  const folder = location.slice(location.lastIndexOf('/') + 1)
  const keys = await run.search(cluster.store, [...notes])
  const { erasures } = await cluster.get<{ erasures: Erasure[] }>(`/topics/${topic.name}/erasures`)
  // A job of delta-rs that fails leaves its files.
  const namesForeignFiles = erasures.some(({ notReached }) => notReached.some(text => text.includes('written and not committed: ')))
  const left = keys
    .filter(key => !cluster.copied.has(topic.family) || key.split('/')[1] === folder)
    .filter(key => !(namesForeignFiles && key.includes('/part-')))
  if (left.length > 0) throw new Violation('erased bytes are in the store after the receipt', `${[...notes].join()} in ${left.join()}`)
}
