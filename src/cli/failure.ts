/** How a command fails: with one line that says what is wrong, and often one that says what to do. */
import { ApiError } from '../contract/api-error.ts'
import { printable } from '../config/printable.ts'
import { exitCodes } from './exit-codes.ts'

/** The arguments are wrong. */
export function usageError(message: string, hint?: string): ApiError {
  return new ApiError(400, 'INVALID_INPUT', message, hint)
}

const hints: Readonly<Record<string, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'Run bayou topics list to see the topics, or bayou topics create to create one.',
  GROUP_ID_NOT_FOUND: 'Run bayou groups list to see the groups.',
}

/** These errors list several causes, or quote a line of a statement with a mark below the fault. */
const withLines: ReadonlySet<string> = new Set(['INVALID_SQL', 'INCOMPLETE', 'ERASURE_REFUSED', 'BACKUP_FAILED'])

/** Returns the exit code of `work`. An ApiError is printed; other errors are bugs, and are thrown. */
export async function exitCodeOf(
  work: () => Promise<number | void>,
  json: boolean | undefined,
  print: (text: string) => void,
): Promise<number> {
  try {
    return (await work()) ?? exitCodes.ok
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    print(errorText(error, json === true))
    return error.code === 'INVALID_INPUT' ? exitCodes.badSettings : exitCodes.failed
  }
}

export function errorText({ message, code, hint = hints[code], suggestions }: ApiError, json: boolean): string {
  const problem = withLines.has(code) ? linesOf(`bayou: ${message}`) : [`bayou: ${message}`]
  const advice = [...suggestions.flatMap(({ label, sql }) => [`${label}:`, ...linesOf(`  ${sql}`)]), ...(hint === undefined ? [] : [hint])]
  const lines = json
    ? [JSON.stringify({ error: message, code, hint, ...(suggestions.length > 0 && { suggestions }) })]
    : [...problem, ...advice]
  return `${lines.map(printable).join('\n')}\n`
}

function linesOf(text: string): string[] {
  return text.replaceAll('\t', ' ').split(/\r?\n/)
}
