/** Reads the statement of `bayou sql` from a file or the standard input. */
import { readText } from '../../config/text-file.ts'
import { usageError } from '../failure.ts'

/** Larger than any statement that the broker accepts. The limit only stops the reading of an input that cannot be a statement. */
const INPUT_BYTES_MAX = 4 * 1024 * 1024

/** `source` names the input in errors. */
export async function statementOf(chunks: AsyncIterable<Buffer>, source: string): Promise<string> {
  try {
    return (await readText(chunks, INPUT_BYTES_MAX)).replace(/\n$/, '')
  } catch (error) {
    throw usageError(`cannot read ${source}: ${(error as Error).message}`)
  }
}
