/** The location of a table in the notation of other programs. */
import type { Table } from './tables.ts'

export type TablePlace = Pick<Table, 'location' | 'endpoint'>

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
  return `spark.readStream.format("delta").option("skipChangeCommits", "true").load(${JSON.stringify(sparkLocation(place))})`
}
