/** The location of a table in the notation of other programs, and the expressions with which they read it. None contains credentials. */
import type { Table } from './tables.ts'

export type TablePlace = Pick<Table, 'location' | 'endpoint'>

const sql = (text: string): string => `'${text.replaceAll("'", "''")}'`
/** A JSON string is also valid in Python and Scala. */
const quoted = (text: string): string => JSON.stringify(text)

/** Returns the storage account of a table on Azure, or null. An emulator has the account in the path of its endpoint. */
export function azureAccountOf({ location, endpoint }: TablePlace): string | null {
  if (!location.startsWith('az://') || endpoint === null) return null
  const { hostname, pathname } = new URL(endpoint)
  return pathname.split('/')[1] || hostname.split('.')[0]!
}

/** Returns the location for Spark, whose Hadoop libraries have their own URL schemes for S3 and Azure. */
export function sparkLocation(place: TablePlace): string {
  const { location, endpoint } = place
  if (azureAccountOf(place) === null) return location.replace(/^s3:/, 's3a:')
  return location.replace(/^az:\/\/([^/]+)/, `abfss://$1@${new URL(endpoint!).host.replace('.blob.', '.dfs.')}`)
}

/** Returns a stream of the table's new rows for PySpark or Scala. Without the option, it would fail when retention first deletes a row. */
export function sparkStream(place: TablePlace): string {
  return `spark.readStream.format("delta").option("skipChangeCommits", "true")${sparkLoad(place)}`
}

export function sparkRead(place: TablePlace): string {
  return `spark.read.format("delta")${sparkLoad(place)}`
}

/** Delta Lake passes options that begin with `fs.` on to Hadoop. */
function sparkLoad(place: TablePlace): string {
  const server = s3ServerOf(place)
  const options = server === null ? '' : `.option("fs.s3a.endpoint", ${quoted(server.origin)}).option("fs.s3a.path.style.access", "true")`
  return `${options}.load(${quoted(sparkLocation(place))})`
}

export function polarsScan(place: TablePlace): string {
  const [server, account] = [s3ServerOf(place), azureAccountOf(place)]
  const options = [
    ...(server === null ? [] : [`"aws_endpoint_url": ${quoted(server.origin)}`, `"aws_allow_http": "${server.protocol === 'http:'}"`]),
    ...(account === null ? [] : [`"account_name": ${quoted(account)}`]),
  ]
  return `pl.scan_delta(${quoted(place.location)}${options.length === 0 ? '' : `, storage_options={${options.join(', ')}}`})`
}

/** Returns the statement that makes DuckDB use the store with the credentials of its environment. Only S3 and Azure have one. */
export function duckdbSecret(place: TablePlace): string | null {
  const [server, account] = [s3ServerOf(place), azureAccountOf(place)]
  if (account !== null) return `CREATE OR REPLACE SECRET (TYPE azure, PROVIDER credential_chain, ACCOUNT_NAME ${sql(account)});`
  if (!place.location.startsWith('s3://')) return null
  const address = server === null ? '' : `, ENDPOINT ${sql(server.host)}, URL_STYLE 'path', USE_SSL ${server.protocol !== 'http:'}`
  return `CREATE OR REPLACE SECRET (TYPE s3, PROVIDER credential_chain${address});`
}

export function duckdbSelect({ location }: TablePlace): string {
  return `SELECT * FROM delta_scan(${sql(location)})`
}

/** Returns the S3 server, unless it is AWS. */
function s3ServerOf({ location, endpoint }: TablePlace): URL | null {
  return location.startsWith('s3://') && endpoint !== null ? new URL(endpoint) : null
}
