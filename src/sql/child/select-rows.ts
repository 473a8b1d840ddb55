/** Runs a query, and collects its rows as JSON: in memory, or in a file if they are too many for that. */
import { appendFileSync, rmSync } from 'node:fs'
import type { DuckDBConnection } from '@duckdb/node-api'
import { comma } from '../../../storage/values/json/json-syntax.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { resultBytesMax, resultPath } from '../calls.ts'
import type { Calls, Selected } from '../calls.ts'
import { SqlError, pastLimit } from '../errors.ts'
import { rowPrinter } from './json-rows.ts'

/** Each batch has the JSON of some rows, with commas between them. */
type Rows = Selected & { readonly batches: readonly string[] }

/** Size of a batch. It is small because the broker handles each one in one turn of its event loop. */
const BATCH_BYTES = 128 * 1024

export async function selectRows(
  connection: DuckDBConnection,
  { sql, limit, maySpill = false, columnNames, asObjects = false }: Parameters<Calls['select']>[0],
  spillBytes: number,
): Promise<Rows> {
  // A statement may run several times.
  if (maySpill) rmSync(resultPath, { force: true })
  const result = await connection.stream(sql)
  using _ = { [Symbol.dispose]: () => result.closeSync() }
  const types = result.columnTypes()
  const names = columnNames ?? result.columnNames()
  const columns = names.map((name, index) => ({ name, type: types[index]!.alias ?? types[index]!.toString() }))
  const repeated = asObjects ? names.find((name, index) => names.indexOf(name) < index) : undefined
  if (repeated !== undefined)
    throw new SqlError('invalid', `the result has two columns named ${repeated}, so its rows cannot be objects`, 'Rename one with AS.')
  const batches: string[] = []
  // Each row in it is followed by a comma.
  const batch = new PrintedBytes(4096, Infinity)
  let [count, bytes, isInFile] = [0, 0, false]
  const endBatch = (): void => {
    if (batch.used > 0) batches.push(Buffer.from(batch.bytes.buffer).toString('utf8', 0, batch.used - 1))
    batch.used = 0
    if (isInFile) for (const line of batches.splice(0)) appendFileSync(resultPath, `${line}\n`)
  }
  const ended = (cutAt: Selected['cutAt']): Rows => {
    endBatch()
    return { columns, rowCount: count, cutAt, batches, ...(isInFile && { isInFile }) }
  }
  for await (const chunk of result) {
    const { rowCount } = chunk
    const print = rowPrinter(chunk, types, batch, asObjects ? names : undefined)
    for (let index = 0; index < rowCount; index++, count++) {
      if (count === limit) return ended('rows')
      const start = batch.used
      print(index)
      batch.byte(comma)
      const rowBytes = batch.used - start
      bytes += rowBytes
      if (bytes > resultBytesMax) {
        if (!maySpill && count > 0) {
          batch.used = start
          return ended('bytes')
        }
        if (rowBytes > resultBytesMax)
          throw new SqlError('result', `${count === 0 ? 'the first' : 'a'} row has more than 16 MiB`, 'Select less, or parts of values.')
        if (bytes > spillBytes) throw pastLimit('spill', 'has a larger result than', 'sql.spill.bytes.max', spillBytes)
        isInFile = true
      }
      if (batch.used >= BATCH_BYTES) endBatch()
    }
  }
  return ended(null)
}
