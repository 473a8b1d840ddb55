/** The error that every operation throws. The file has no runtime imports, so that browsers can use it. */
import type { SourceRecord } from './failed-record.ts'
import type { Problem, Suggestion } from './route.ts'

/** Default hints by error code. They name API paths, so the console and the command line do not show them. */
export const pathHints: Readonly<Record<string, string>> = {
  INVALID_INPUT: '/api/v1/openapi.json describes the input of each route.',
  UNKNOWN_TOPIC_OR_PARTITION: 'GET /api/v1/topics lists the topics with their numbers of partitions, and POST creates one.',
  GROUP_ID_NOT_FOUND: 'GET /api/v1/groups lists the groups.',
}

export class ApiError extends Error {
  override readonly name = 'ApiError'
  /** The HTTP status. */
  readonly status: number
  readonly code: string
  readonly hint: string | undefined
  readonly suggestions: readonly Suggestion[]
  readonly records: readonly SourceRecord[]

  constructor(
    status: number,
    code: string,
    message: string,
    hint?: string,
    suggestions: readonly Suggestion[] = [],
    records: readonly SourceRecord[] = [],
  ) {
    super(message)
    this.status = status
    this.code = code
    this.hint = hint
    this.suggestions = suggestions
    this.records = records
  }

  get problem(): Problem {
    const hint = this.hint ?? pathHints[this.code]
    const [suggestions, records] = [[...this.suggestions], [...this.records]]
    return {
      error: this.message,
      code: this.code,
      ...(hint !== undefined && { hint }),
      ...(suggestions.length > 0 && { suggestions }),
      ...(records.length > 0 && { records }),
    }
  }
}
