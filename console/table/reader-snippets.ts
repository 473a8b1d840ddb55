/** Programs that read a table. */
import { azureAccountOf, sparkLocation, sparkStream } from '../../src/http/api/contract/table-places.ts'
import type { TablePlace } from '../../src/http/api/contract/table-places.ts'
import type { Snippet } from '../ui/code.tsx'

const sql = (text: string): string => `'${text.replaceAll("'", "''")}'`
/** A string of JSON is one of Python, too. */
const python = (text: string): string => JSON.stringify(text)

export function readerSnippets(place: TablePlace): Snippet[] {
  const { location, endpoint } = place
  const account = azureAccountOf(place)
  const isS3 = location.startsWith('s3://')
  const server = isS3 && endpoint !== null ? new URL(endpoint) : null
  const isPlain = server?.protocol === 'http:'
  const secret = server ? `, ENDPOINT ${sql(server.host)}, URL_STYLE 'path', USE_SSL ${!isPlain}` : ''
  const options = server
    ? `, storage_options={\n    "aws_endpoint_url": ${python(server.origin)},\n    "aws_allow_http": "${isPlain}",\n}`
    : account === null
      ? ''
      : `, storage_options={"account_name": ${python(account)}}`
  const hadoop = server
    ? `# Start Spark with spark.hadoop.fs.s3a.endpoint=${server.origin}\n# and spark.hadoop.fs.s3a.path.style.access=true\n`
    : ''
  const login = isS3
    ? `CREATE SECRET (TYPE s3, PROVIDER credential_chain${secret});\n`
    : account !== null
      ? `CREATE SECRET (TYPE azure, PROVIDER credential_chain, ACCOUNT_NAME ${sql(account)});\n`
      : location.startsWith('gs://')
        ? "CREATE SECRET (TYPE gcs, KEY_ID 'your HMAC key', SECRET 'its secret');\n"
        : ''
  return [
    {
      name: 'DuckDB',
      code: `INSTALL delta; LOAD delta;
${login}SELECT * FROM delta_scan(${sql(location)}) LIMIT 10;`,
    },
    {
      name: 'Polars',
      code: `# pip install polars deltalake
import polars as pl

print(pl.scan_delta(${python(location)}${options}).head(10).collect())`,
    },
    {
      name: 'Spark',
      code: `# In PySpark with Delta Lake
${hadoop}spark.read.format("delta").load(${python(sparkLocation(place))}).show(10)

# As a stream
rows = ${sparkStream(place)}`,
    },
  ]
}
