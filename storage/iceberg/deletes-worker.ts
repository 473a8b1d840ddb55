/** Thread entry: turns a deletion vector into a position delete file. */
import {
  Dictionary,
  Field,
  Int8,
  Int64,
  RecordBatch,
  Schema,
  Struct,
  Table,
  Utf8,
  makeData,
  tableToIPC,
  vectorFromArray,
} from 'apache-arrow'
import { answerJobs } from '../threads/answer-jobs.ts'
import { stepBack } from '../threads/background-thread.ts'
import { DeletedRows } from '../parquet/deleted-rows.ts'
import { isLibraryTrap } from '../parquet/errors.ts'
import { writeTable } from '../parquet/parquet-library.ts'
import { deletedRowsMax, filePathFieldId, positionFieldId } from './position-deletes.ts'
import type { DeleteFile, DeletesJob } from './position-deletes.ts'

const ROW_GROUP_ROWS = 1_000_000

function encode({ url, rows, vector }: DeletesJob): DeleteFile {
  const deleted = new DeletedRows(vector, rows)
  let length = 0
  for (let row = 0; row < rows; row++) if (deleted.has(row)) length++
  if (length > deletedRowsMax) throw new RangeError(`it deletes more than ${deletedRowsMax} rows`)
  const positions = new BigInt64Array(length)
  for (let row = 0, at = 0; at < length; row++) if (deleted.has(row)) positions[at++] = BigInt(row)
  const paths = makeData({
    type: new Dictionary(new Utf8(), new Int8()),
    length,
    data: new Int8Array(length),
    dictionary: vectorFromArray([url], new Utf8()),
  })
  const idOf = (id: number): Map<string, string> => new Map([['PARQUET:field_id', String(id)]])
  const fields = [
    new Field('file_path', paths.type, false, idOf(filePathFieldId)),
    new Field('pos', new Int64(), false, idOf(positionFieldId)),
  ]
  const children = [paths, makeData({ type: new Int64(), length, data: positions })]
  const batch = new RecordBatch(new Schema(fields), makeData({ type: new Struct(fields), length, children }))
  return { parquet: withoutArrowSchema(writeTable(tableToIPC(new Table(batch), 'stream'), 'zstd', ROW_GROUP_ROWS)), rows: length }
}

/**
 * Hides Arrow's schema by renaming its metadata key in place. The library always stores it, and it makes Polars read the paths as
 * categories and refuse them.
 */
function withoutArrowSchema(parquet: Uint8Array): Uint8Array {
  const bytes = Buffer.from(parquet.buffer, parquet.byteOffset, parquet.length)
  bytes.write('unused', bytes.lastIndexOf('ARROW:schema'))
  return parquet
}

stepBack()
answerJobs(encode, () => [], isLibraryTrap)
