/** Reports what Debezium's messages leave out, and which setting of the connector helps. */
import { connectors } from '../../storage/current/debezium/connectors.ts'
import { findingOfFlaws } from './finding.ts'
import type { Finding } from './finding.ts'

/** What the newest messages of a topic show. */
export interface ChangeSigns {
  /** `source.connector`. */
  readonly connector: string
  readonly lacksKeys: boolean
  /** Columns for whose large values PostgreSQL's connector has no placeholder. Empty if an update has shown `REPLICA IDENTITY FULL`. */
  readonly lists: readonly string[]
  /** Columns that may be NULL and have a default. */
  readonly defaults: readonly string[]
  readonly converter: 'JSON' | 'Avro'
}

const NAMES_MAX = 10

const truncates: Finding = {
  id: 'debezium.truncate',
  severity: 'info',
  subject: 'Debezium',
  message:
    'By default, Debezium skips TRUNCATE events, so the truncated rows remain in the current state (current.TOPIC). Bayou detects this only if one of their keys is inserted again.',
  advice:
    'Check that each connector has skipped.operations=none. The ExtractNewRecordState transform drops truncate events regardless of this setting.',
}

const alterations: Finding = {
  id: 'debezium.alter',
  severity: 'info',
  subject: 'Debezium',
  message:
    'Debezium sends no change events for rows that ALTER TABLE rewrites, so older rows keep their old values in the current state (current.TOPIC). ' +
    'Bayou cannot warn you if ' +
    'TYPE … USING keeps or widens the type, or if the last column is dropped and immediately added again. JSON without schemas does not reveal ' +
    'type changes, and does not always reveal the default value of a new column.',
  advice: 'After such a statement, resend the rows with a snapshot (see docs/CDC.md).',
}

const unsigned: Finding = {
  id: 'debezium.unsigned',
  severity: 'info',
  subject: 'Debezium for MySQL and MariaDB',
  message:
    'By default, Debezium sends BIGINT UNSIGNED values of 2^63 or more as negative numbers, and its messages do not indicate that a column is unsigned.',
  advice: 'Check that the connector has bigint.unsigned.handling.mode=precise.',
}

const largeObjects: Finding = {
  id: 'debezium.lobs',
  severity: 'info',
  subject: 'Debezium for Oracle',
  message: 'By default, Debezium does not capture changes to CLOB, NCLOB and BLOB columns.',
  advice: 'Check that the connector has lob.enabled=true, and the default unavailable.value.placeholder.',
}

const documents: Finding = {
  id: 'debezium.documents',
  severity: 'info',
  subject: 'Debezium for MongoDB',
  message: 'Debezium sends no event when a collection is dropped, so its documents remain in the current state (current.TOPIC).',
  advice: 'After dropping a collection, send a truncate event (see docs/CDC.md). Keep capture.mode=change_streams_update_full.',
}

/**
 * General findings by connector. They apply to all of its topics, so they are shown once. SQL Server needs no `truncates`, since it refuses
 * to truncate a captured table.
 */
const settings: ReadonlyMap<string, readonly Finding[]> = new Map([
  ['postgresql', [truncates, alterations]],
  ['mysql', [truncates, alterations, unsigned]],
  ['mariadb', [truncates, alterations, unsigned]],
  ['sqlserver', [alterations]],
  ['oracle', [truncates, alterations, largeObjects]],
  ['mongodb', [documents]],
])

export function* checkChanges(name: string, signs: ChangeSigns, hasCurrentTable: boolean): Generator<Finding> {
  const { connector, lacksKeys, lists, defaults, converter } = signs
  const subject = `topic ${name}`
  // A current-state table reports missing keys among its own flaws, so they are reported here only if there is no such table.
  if (lacksKeys && !hasCurrentTable) {
    const message = `The topic's change events have no key, so their rows are missing from current.${name}.`
    const advice =
      "Add a primary key to the source table, or list unique columns in the connector's message.key.columns. Then take a new snapshot."
    yield { id: 'debezium.key', severity: 'warning', subject, message, advice }
  } else if (!hasCurrentTable) {
    const message =
      'The topic contains database change events, but has no current-state table. ' +
      `Without one, current.${name} is not in the Iceberg catalog, and SQL refuses it once the topic is large or has lost records.`
    const advice = `Run bayou topics alter ${name} -c bayou.value.format=auto -c bayou.current.table=true, or add both configs to topic.defaults.`
    yield { id: 'debezium.table', severity: 'info', subject, message, advice }
  }
  if (defaults.length > 0) {
    const setting = converter === 'JSON' ? 'replace.null.with.default=false' : 'ignore.default.for.nullables=true'
    const message = `By default, the converter replaces NULL with the column's default value. Affected columns: ${namesOf(defaults)}.`
    yield {
      id: 'debezium.defaults',
      severity: 'info',
      subject,
      message,
      advice: `Check that the connector has value.converter.${setting}.`,
    }
  }
  if (lists.length > 0 && connectors.get(connector)?.nullsLargeLists === true) {
    const message = `The connector sends NULL for a value larger than 2 kB if an UPDATE did not change it. Affected columns: ${namesOf(lists)}.`
    yield { id: 'debezium.large', severity: 'info', subject, message, advice: 'Check that the source table has REPLICA IDENTITY FULL.' }
  }
  if (!connectors.has(connector)) {
    const message = `Bayou does not know how the connector ${JSON.stringify(connector.slice(0, 100))} orders its change events, so it applies them in topic order.`
    const advice =
      'A redelivered event overwrites newer changes until those are redelivered too. If the connector sends truncate events, use a topic with a single partition.'
    yield { id: 'debezium.connector', severity: 'info', subject, message, advice }
  }
  yield* settings.get(connector) ?? []
}

export function checkCurrentTable(name: string, flaws: readonly string[]): Finding[] {
  return findingOfFlaws('debezium.rows', name, 'The current state differs from the source', flaws)
}

function namesOf(columns: readonly string[]): string {
  return columns.slice(0, NAMES_MAX).join(', ') + (columns.length > NAMES_MAX ? ` and ${columns.length - NAMES_MAX} more` : '')
}
