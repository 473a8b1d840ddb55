/** Programs that read a table. */
import { duckdbSecret, duckdbSelect, polarsScan, sparkRead, sparkStream } from '../../src/contract/table-places.ts'
import type { TablePlace } from '../../src/contract/table-places.ts'
import type { Snippet } from '../ui/code.tsx'

const gcsSecret = "CREATE SECRET (TYPE gcs, KEY_ID 'your HMAC key', SECRET 'its secret');"

export function readerSnippets(place: TablePlace): Snippet[] {
  const secret = place.location.startsWith('gs://') ? gcsSecret : duckdbSecret(place)
  const login = secret === null ? '' : `${secret}\n`
  return [
    {
      name: 'DuckDB',
      code: `INSTALL delta; LOAD delta;
${login}${duckdbSelect(place)} LIMIT 10;`,
    },
    {
      name: 'Polars',
      code: `# pip install polars deltalake
import polars as pl

print(${polarsScan(place)}.head(10).collect())`,
    },
    {
      name: 'Spark',
      code: `# In PySpark with Delta Lake
${sparkRead(place)}.show(10)

# As a stream
rows = ${sparkStream(place)}`,
    },
  ]
}
