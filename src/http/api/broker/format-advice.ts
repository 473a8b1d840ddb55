/**
 * Recommends the format `auto` for topics whose messages have fields: previews the columns that a topic would get, and produces the
 * doctor's findings about formats.
 */
import { storedFlawsOf } from '../../../../storage/current/flaws.ts'
import { currentTableOf } from '../../../../storage/current/location.ts'
import { parseSchema, topicFields } from '../../../../storage/delta/schema.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { templateColumn } from '../../../../storage/parquet/format/typed-chunks.ts'
import { Serial } from '../../../../storage/tasks/serial.ts'
import { Slots } from '../../../../storage/tasks/slots.ts'
import { within } from '../../../../storage/tasks/timeout.ts'
import { keyColumn, schemaColumn } from '../../../../storage/values/value-fields.ts'
import { LocalConnection } from '../../../calls/local-connection.ts'
import { formatsOf } from '../../../topics/topic-log-config.ts'
import { checkChanges, checkCurrentTable } from '../../../doctor/debezium.ts'
import type { Finding } from '../../../doctor/finding.ts'
import { checkFormat } from '../../../doctor/tables.ts'
import { onTopic } from '../../../callers/caller.ts'
import type { TablePreview } from '../../../contract/tables.ts'
import { changeSignsOf } from './change-signs.ts'
import type { BrokerContext } from './context.ts'
import { sampleOf } from '../../../calls/message-sample.ts'
import { columnsOf } from './table-columns.ts'

const PREVIEW_RECORDS = 500
const DOCTOR_RECORDS = 20
/** Each run of the doctor checks at most this many topics, and waits `DOCTOR_WAIT_MS` for them. Later runs check the others. */
const DOCTOR_TOPICS = 32
const DOCTOR_WAIT_MS = 3000
const DOCTOR_TOPICS_AT_ONCE = 8
/** How long a topic's sample is cached. Reading a quiet topic costs store requests, and an open console asks repeatedly. */
const KNOWN_MS = 3_600_000
/** How long the flaws of a current-state table are cached. Finding them takes only a poll of its log. */
const TABLE_KNOWN_MS = 10_000

export async function previewOf(topic: TopicRecord, context: BrokerContext): Promise<TablePreview> {
  const { config, engine, schemas } = context.parts.broker
  const { values, auto } = formatsOf(topic, config)
  const nothing = { format: values?.format ?? 'bytes', records: 0, formats: [], columns: [], configs: {} }
  if (topic.internal || isAttached(topic)) return nothing
  const { batch, records, formats } = await sampleOf(topic.name, { recordsMax: PREVIEW_RECORDS, subject: auto.subject }, schemas, context)
  if (batch === null || formats.length === 0) return { ...nothing, records }
  const metadata = await engine.typing.columnsOf({ topic: topic.name, config: { ...auto, keyFormat: 'auto' }, table: null }, [batch])
  const fields = (parseSchema(metadata.schemaString) ?? []).filter(
    ({ name }) => name !== templateColumn && !topicFields.some(own => own.name === name),
  )
  const hasKeyFields = fields.some(({ name, metadata: notes }) => name === keyColumn && Object.keys(notes).length > 0)
  const configs = {
    ...(values?.format !== 'auto' && fields.length > 0 && { 'bayou.value.format': 'auto' }),
    ...(values?.keyFormat !== 'auto' && hasKeyFields && { 'bayou.key.format': 'auto' }),
  }
  return { ...nothing, records, formats, columns: columnsOf(fields.toSorted((a, b) => rankOf(a.name) - rankOf(b.name))), configs }
}

/** Sort rank of a column: the fields of the value come before the key and schema columns. */
function rankOf(column: string): number {
  return [keyColumn, schemaColumn].indexOf(column)
}

/**
 * Runs `task` with a connection of its own, because a connection handles one request at a time and the tasks run concurrently. The
 * connection is closed when the operation ends, at the latest.
 */
async function withConnection({ parts, caller, signal }: BrokerContext, task: (kafka: LocalConnection) => Promise<void>): Promise<void> {
  const kafka = new LocalConnection(parts, caller)
  signal.addEventListener('abort', () => kafka.end(), { signal: kafka.signal })
  try {
    await task(kafka)
  } finally {
    kafka.end()
  }
}

/** Returns the format findings for the topics that the caller may read and that the doctor has checked so far. */
export async function formatFindings(context: BrokerContext): Promise<Finding[]> {
  const { clock, parts, caller } = context
  const { config, journal, schemas } = parts.broker
  const own = [...journal.state.topics.values()].filter(topic => !topic.internal && !isAttached(topic))
  const topics = await caller.visible(own, ({ name }) => onTopic('READ', name))
  const checkedMs = (topic: TopicRecord): number => parts.seenFormats.get(topic)?.atMs ?? -Infinity
  const isSampled = (topic: TopicRecord): boolean => clock.monotonic() - (parts.seenFormats.get(topic)?.sampledMs ?? -Infinity) <= KNOWN_MS
  const hasDueTable = (topic: TopicRecord): boolean =>
    currentTableOf(topic) !== null &&
    (clock.monotonic() - checkedMs(topic) > TABLE_KNOWN_MS || (parts.seenFormats.get(topic)!.flaws ?? []).length > 0)
  const due = topics.filter(topic => !isSampled(topic) || hasDueTable(topic))
  const check = async (topic: TopicRecord, own: BrokerContext): Promise<void> => {
    context.signal.throwIfAborted()
    const note = (found: object): void =>
      void parts.seenFormats.set(topic, { ...parts.seenFormats.get(topic), ...found, atMs: clock.monotonic() })
    note({})
    const current = (await parts.tables.reader.openCurrent(topic)?.readIfExists()) ?? null
    note({ flaws: current === null ? [] : storedFlawsOf(current) })
    if (isSampled(topic)) return
    const { auto } = formatsOf(topic, config)
    const { messages, formats } = await sampleOf(topic.name, { recordsMax: DOCTOR_RECORDS, subject: auto.subject }, schemas, own)
    if (messages.length > 0) note({ formats, changes: await changeSignsOf(messages, schemas), sampledMs: clock.monotonic() })
  }
  const slots = new Slots(DOCTOR_TOPICS_AT_ONCE)
  const takes = new Serial()
  const hold: BrokerContext['hold'] = {
    take: bytes => takes.run(() => context.hold.take(bytes)),
    count: bytes => context.hold.count(bytes),
  }
  const checks = due
    .toSorted((a, b) => checkedMs(a) - checkedMs(b) || 0)
    .slice(0, DOCTOR_TOPICS)
    .map(topic => slots.run(() => withConnection(context, kafka => check(topic, { ...context, kafka, hold })), context.signal))
  // A topic that is gone or has no leader is left for the next run.
  await within(clock, DOCTOR_WAIT_MS, Promise.allSettled(checks))
  return topics.flatMap(topic => {
    const { formats, changes, flaws = [] } = parts.seenFormats.get(topic) ?? {}
    return [
      ...checkFormat(topic.name, formatsOf(topic, config).values?.format ?? 'bytes', formats ?? []),
      ...(changes ? checkChanges(topic.name, changes, currentTableOf(topic) !== null) : []),
      ...checkCurrentTable(topic.name, currentTableOf(topic) === null ? [] : flaws),
    ]
  })
}
