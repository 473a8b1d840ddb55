/** What a reader of a topic or of its table may find. */
import { isHistory } from './model.ts'
import type { Sent, Topic } from './model.ts'
import { Violation } from './run.ts'
import type { Held } from './run.ts'
import type { Row } from './world.ts'

export interface Found {
  readonly timestamp: number
  readonly partition: number
  /** Null in an appended row that waits for it. */
  readonly offset: number | null
  /** Only consumers have the bytes. */
  readonly key?: string | null
  readonly value?: string | null
}

interface Result {
  readonly columns: { name: string }[]
  readonly rows: unknown[][]
  readonly warnings: string[]
}

export async function query({ cluster }: Held, sql: string): Promise<{ rows: Row[]; warnings: string[] }> {
  const { isDone, body } = await cluster.api<Result>('POST', '/sql', { sql, limit: 100_000, allowIncomplete: true })
  if (!isDone) throw new Violation('a query is refused', `${sql}: ${JSON.stringify(body)}`)
  const plain = (name: string, value: unknown): unknown => (name === 'timestamp' ? Date.parse(value as string) : value)
  const rows = body.rows.map(row => Object.fromEntries(body.columns.map(({ name }, at) => [name, plain(name, row[at])])))
  return { rows, warnings: body.warnings }
}

export function described({ name }: Topic, { person, partition, offset, fields, mayLeave, gone }: Sent): string {
  const state = [gone && `gone: ${gone}`, mayLeave.length > 0 && `may leave: ${mayLeave.join()}`].filter(Boolean).join('; ')
  return `${name}/${partition}@${offset} of ${person}, ${fields === null ? 'a delete' : `n=${fields.n}`}${state && ` (${state})`}`
}

export function checkRecords(reader: string, topic: Topic, found: readonly Found[]): void {
  const isConsumer = reader === 'a consumer'
  const fail = (what: string, record: Sent): never => {
    throw new Violation(`${reader} ${what}`, described(topic, record))
  }
  const sent = new Map(topic.records.map(record => [record.timestamp, record]))
  const present = new Set<Sent>()
  for (const one of found) {
    const record = sent.get(one.timestamp)
    if (record === undefined) throw new Violation(`${reader} gets a record that was not committed`, `${topic.name}: ${JSON.stringify(one)}`)
    if (present.has(record)) fail('gets a record twice', record)
    // Consumers may still get from memory what has left the table.
    if (record.gone !== null && !(isConsumer && record.gone === 'left'))
      fail(`gets a record that was ${record.gone.replace('left', 'gone')}`, record)
    if (one.partition !== record.partition || (record.offset ?? one.offset) !== one.offset)
      fail(`gets a record at ${one.partition}@${one.offset}`, record)
    if (isConsumer && (one.key !== record.key || one.value !== record.value)) fail('gets other bytes', record)
    if (isConsumer && one.offset! < (topic.trims[record.partition] ?? 0)) fail('gets a record that was trimmed', record)
    present.add(record)
  }
  const missing = topic.records.filter(record => !present.has(record))
  for (const record of missing) {
    const isHidden = isConsumer && record.mayBeHidden && (record.offset ?? -1) < topic.starts[record.partition]!
    if (record.gone !== null || record.mayLeave.length > 0 || isHidden) continue
    if (!record.isDoubtful) fail('lacks a record', record)
    const isOfIt = (other: Sent): boolean => record.transaction !== null && other.transaction === record.transaction
    if (record.isOutsideBackup && [...present].some(isOfIt)) fail('gets a part of a transaction, without', record)
  }
  if (!isConsumer) for (const record of missing) checkTombstone(record, present, fail)
}

/** No key returns: a tombstone leaves after the older rows of its key, also if it is erased. Retention takes each partition by itself. */
function checkTombstone(tombstone: Sent, present: ReadonlySet<Sent>, fail: (what: string, record: Sent) => never): void {
  const { value, gone, isDoubtful, mayLeave, key, timestamp, partition } = tombstone
  const mayBeErased = gone === 'erased' || tombstone.mayBeSpared === true
  if (value !== null || (!mayBeErased && (gone !== null || isDoubtful)) || mayLeave.includes('superseded')) return
  for (const older of present)
    if (older.key === key && older.timestamp < timestamp && older.value !== null)
      if (older.partition === partition || !mayLeave.includes('retention')) fail('gets a row whose tombstone has left', older)
}

/** A column has the value of the message. It may be NULL in a row that `mayLack` its values. */
export function checkColumns(reader: string, topic: Topic, rows: readonly Row[], mayLack: (row: Row) => boolean): void {
  const sent = new Map(topic.records.map(record => [record.timestamp, record]))
  for (const row of rows) {
    const record = sent.get(row['timestamp'] as number)!
    checkFields(reader, topic, record, topic.kind === 'debezium' ? ((row['after'] ?? {}) as Row) : row, mayLack(row))
  }
}

export function checkFields(reader: string, topic: Topic, record: Sent, columns: Row, mayLack: boolean): void {
  if (record.fields === null) return
  const amount = Object.entries(columns).find(([name, value]) => /^(amount|total)/.test(name) && value !== null)?.[1]
  const isTyped = Object.keys(columns).some(name => name === 'note')
  for (const [name, value] of Object.entries({ n: columns['n'], ...(isTyped && { note: columns['note'], amount }) })) {
    const wanted = record.fields[name as keyof Sent['fields']]
    if ((value ?? null) === null ? mayLack : String(value) === String(wanted)) continue
    const what = (value ?? null) === null ? 'lacks a value without a warning' : 'gets a wrong value'
    throw new Violation(
      `${reader} ${what}`,
      `${name} of ${described(topic, record)} is ${JSON.stringify(value)}: ${JSON.stringify(columns)}`,
    )
  }
}

/** Takes what a check has seen into the model. A record that is still there needs a new reason to leave. */
export function learn(topic: Topic, consumed: readonly Found[], rows: readonly Found[]): void {
  const offsets = new Map([...rows, ...consumed].map(({ timestamp, offset }) => [timestamp, offset]))
  const inTable = new Set(rows.map(({ timestamp }) => timestamp))
  topic.records = topic.records.filter(
    record => !record.isDoubtful || offsets.has(record.timestamp) || record.mayLeave.length > 0 || record.gone,
  )
  for (const record of topic.records) {
    record.offset ??= offsets.get(record.timestamp) ?? null
    // A pass of compaction may have begun before the log start moved.
    const mayLeave = record.mayLeave.filter(leave => leave !== 'retention' && isHistory(topic, record))
    if (!inTable.has(record.timestamp)) record.gone ??= 'left'
    else Object.assign(record, { isDoubtful: false, isOutsideBackup: false, mayLeave })
  }
}
