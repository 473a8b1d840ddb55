import { ApiError } from '../../contract/api-error.ts'

/** The input is damaged, or can be read in two ways. */
export function invalid(message: string, hint?: string): ApiError {
  return new ApiError(400, 'INVALID_RECORD', message, hint)
}

/** Names the file in an error of reading it. `path` is null for the standard input. */
export function inFile(path: string | null, error: unknown): ApiError {
  const { message } = error as Error
  if (!(error instanceof ApiError)) return new ApiError(500, 'INPUT_FAILED', `cannot read ${path ?? 'the input'}: ${message}`)
  return path === null ? error : new ApiError(error.status, error.code, `${path}: ${message}`, error.hint)
}
