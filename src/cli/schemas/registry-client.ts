/** Calls the schema registry of a broker. */
import { jsonOrUndefined } from '../../../storage/json/json-or-undefined.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Client } from '../client/client.ts'

export interface Version {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schemaType: string
  readonly schema: string
  readonly references?: readonly { readonly name: string; readonly subject: string; readonly version: number }[]
}

/** The code of a refusal is `SCHEMA_REGISTRY_` with Confluent's number. */
const CODE_PREFIX = 'SCHEMA_REGISTRY_'

/** `request` is a method and a path. Failures are ApiErrors. */
export async function ask<T>(api: Client, request: string, body?: object): Promise<T> {
  const [method, path] = request.split(' ') as [string, string]
  const response = await api.fetch(path, {
    method,
    ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  })
  const answer = jsonOrUndefined(await response.text())
  if (response.ok && answer !== undefined) return answer as T
  const { error_code: code, message } = (answer ?? {}) as { error_code?: number; message?: string }
  if (code === undefined || message === undefined)
    throw new ApiError(
      502,
      'NOT_A_REGISTRY',
      `the HTTP port did not respond like a schema registry (HTTP status ${response.status})`,
      'Set --url or BAYOU_URL to a broker that runs Bayou 0.2 or later.',
    )
  throw new ApiError(
    response.status,
    CODE_PREFIX + code,
    message,
    code === 40401 ? 'Run bayou schemas list to see the subjects.' : undefined,
  )
}

/** Whether the registry rejected the content of a request. False for server failures and for denied access. */
export function isRefusal(error: unknown): error is ApiError {
  return error instanceof ApiError && error.code.startsWith(CODE_PREFIX) && [404, 409, 413, 422].includes(error.status)
}
