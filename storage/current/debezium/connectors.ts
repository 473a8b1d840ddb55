/**
 * The differences between Debezium's connectors. The current-state rules get all connector-specific facts from here.
 *
 * Source: Debezium 3, the `SourceInfoStructMaker`, the value converters and the streaming source of each connector.
 */

/** Returns a field of `source`, or undefined. */
export type Source = (field: string) => unknown

export interface Connector {
  /** The fields of `source` that name a table among those of one connector. The last is the table's own name. */
  readonly table: readonly string[]
  /**
   * The position of a change in the database's log, or NaN. It never decreases from one change of a row to the next, nor from a change to a
   * later truncate. Changes with equal positions are in the order of the topic.
   */
  position(source: Source): number
  /** Identifies the log. Only positions in the same log can be compared. */
  log?(source: Source): string
  /** A number that all rows of a snapshot share, and that differs in a later snapshot; or NaN. By default `position`. */
  snapshot?(source: Source): number
  /** Whether the only changes that share a position are the delete and the insert of a key change. */
  readonly hasExactPositions?: true
  /** Whether neither its positions nor its times are in the order of the commits. */
  readonly lacksCommitTimes?: true
  /** Whether a column keeps its place among the others for as long as it exists. */
  readonly keepsColumnOrder?: true
  /** Whether a boolean column is always sent as a boolean. MySQL's are sent as numbers in a snapshot. */
  readonly hasBooleans?: true
  /** Whether a server may take a TRUNCATE that has the name of its table in another letter case. */
  readonly mayIgnoreCase?: true
  /** What the connector sends for a large value that an UPDATE has left unchanged. */
  readonly placeholders: readonly string[]
  /** Whether it sends null for such a value if that is a vector, or an array of a type for which it has no placeholder. */
  readonly nullsLargeLists?: true
  /** Whether a snapshot reads a partitioned table as well as its partitions. */
  readonly readsParents?: true
  /** Whether `after` is the JSON of a document. */
  readonly hasDocuments?: true
}

/** The default of `unavailable.value.placeholder`. */
export const PLACEHOLDER = Buffer.from('__debezium_unavailable_value')
/** The placeholder as text, and as bytes with each `binary.handling.mode`. */
const textOrBytes = (['utf8', 'base64', 'hex'] as const).map(encoding => PLACEHOLDER.toString(encoding))

const postgresql: Connector = {
  // A connector reads one database, whose name may change.
  table: ['schema', 'table'],
  position: source => numberOf(source('lsn')),
  hasExactPositions: true,
  hasBooleans: true,
  keepsColumnOrder: true,
  // The placeholder also has forms for a list of UUIDs, a list of numbers, and an hstore.
  placeholders: [
    ...textOrBytes,
    'b68a35a7-17ad-35b3-af2a-ae46edb4545a',
    `[${PLACEHOLDER.join()}]`,
    JSON.stringify({ [PLACEHOLDER.toString()]: PLACEHOLDER.toString() }),
  ],
  nullsLargeLists: true,
  readsParents: true,
}

/** A GTID is `<server>:<number>`, and is the same on all replicas. */
const mysql = binlog(gtid => gtid.slice(0, gtid.lastIndexOf(':')), ':')

/** A GTID is `<domain>-<server>-<number>`. The numbers of a domain go on when another server takes over. */
const mariadb = binlog(gtid => gtid.slice(0, gtid.indexOf('-')), '-')

const sqlserver: Connector = {
  table: ['db', 'schema', 'table'],
  // An LSN is `<file>:<block>:<slot>` in hex. The slot is left out, because it does not fit into a number.
  position(source) {
    const lsn = textOf(source('commit_lsn'))
    return Number.parseInt(lsn.slice(0, 8), 16) * 2 ** 32 + Number.parseInt(lsn.slice(9, 17), 16)
  },
  hasBooleans: true,
  keepsColumnOrder: true,
  placeholders: textOrBytes,
}

const oracle: Connector = {
  table: ['schema', 'table'],
  // Locks order the changes of a row as they order their commits, and `commit_scn` is optional.
  position: source => Number.parseFloat(textOf(source('scn'))),
  lacksCommitTimes: true,
  placeholders: textOrBytes,
}

const mongodb: Connector = {
  table: ['db', 'collection'],
  // `ord` counts within a second of the cluster's clock, but since version 6 `ts_ms` is from the clock of one server.
  position: () => Number.NaN,
  placeholders: [],
  hasDocuments: true,
}

/** A connector without positions: its changes are taken in the order of the topic. */
export const unknownConnector: Connector = { table: ['db', 'schema', 'table'], position: () => Number.NaN, placeholders: textOrBytes }

/** By `source.connector`. */
export const connectors: ReadonlyMap<string, Connector> = new Map(
  Object.entries({ postgresql, mysql, mariadb, sqlserver, oracle, mongodb }),
)

/** Flattened changes have only the fields that `add.fields` names, so the connector may have to be inferred from these. */
export function connectorOf(source: Source): Connector {
  const name = source('connector')
  if (typeof name === 'string') return connectors.get(name) ?? unknownConnector
  return typeof source('lsn') === 'number' ? postgresql : typeof source('file') === 'string' ? mysql : unknownConnector
}

/**
 * Returns the connector for MySQL or MariaDB. Without a GTID, a position refers to a binlog file such as `mysql-bin.000003`, so it is valid
 * only on the server that has this file.
 */
function binlog(logOf: (gtid: string) => string, beforeNumber: string): Connector {
  const inFile = (source: Source): number => {
    const file = textOf(source('file'))
    return Number.parseFloat(file.slice(file.lastIndexOf('.') + 1)) * 2 ** 32 + numberOf(source('pos'))
  }
  const gtidOf = (source: Source): string => {
    const gtid = textOf(source('gtid'))
    return gtid.includes(beforeNumber) ? gtid : ''
  }
  return {
    table: ['db', 'table'],
    position(source) {
      const gtid = gtidOf(source)
      return gtid === '' ? inFile(source) : Number(gtid.slice(gtid.lastIndexOf(beforeNumber) + 1))
    },
    log: source => (gtidOf(source) === '' ? `server ${numberOf(source('server_id'))}` : logOf(gtidOf(source))),
    snapshot: inFile,
    mayIgnoreCase: true,
    placeholders: textOrBytes,
  }
}

export function numberOf(value: unknown): number {
  return typeof value === 'number' ? value : Number.NaN
}

export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}
