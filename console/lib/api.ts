/** The HTTP API as hooks. */
import { MutationCache, QueryCache, QueryClient, useMutation, useQuery } from '@tanstack/react-query'
import type { UseQueryResult } from '@tanstack/react-query'
import { useRef } from 'react'
import { ApiError } from '../../src/contract/api-error.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import type { CallKey, Input, Output } from '../../src/contract/routes.ts'
import { fetchSignedIn, keepCredentials } from './credentials.ts'

export const api = httpClient({ url: '.', fetch: fetchSignedIn })

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof ApiError && error.status === status
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof ApiError && error.code === code
}

/** Whether the same request may succeed later. */
export function isPassing(error: unknown): boolean {
  return !(error instanceof ApiError) || error.status >= 500 || error.status === 429
}

/** A refused sign-in must not reload its own form, so this needs a session. */
function checkSession(error: unknown): void {
  const queryKey = ['GET /session', {}]
  if (hasStatus(error, 401) && queries.getQueryState(queryKey)?.status === 'success') void queries.invalidateQueries({ queryKey })
}

export const queries: QueryClient = new QueryClient({
  queryCache: new QueryCache({ onError: (error, query) => query.queryKey[0] === 'GET /session' || checkSession(error) }),
  mutationCache: new MutationCache({ onError: checkSession }),
  // A broker on this machine is there even if the browser is offline.
  defaultOptions: {
    queries: { networkMode: 'always', retry: (failures, error) => failures < 1 && isPassing(error), retryDelay: 500 },
    mutations: { networkMode: 'always' },
  },
})

/** Throws, and keeps nothing, if the broker refuses the credentials. */
export async function signIn(header: string): Promise<void> {
  await httpClient({ url: '.', fetch: (url, init) => fetchSignedIn(url, init, header) }).call('GET /session', {})
  keepCredentials(header)
  await queries.resetQueries()
}

interface Reading {
  /** Asks again at this interval while the tab is visible. */
  readonly everyMs?: number
  /** A view that opens within this time after the last response does not ask again. */
  readonly freshMs?: number
  readonly enabled?: boolean
  /** Asks only once, and again after a change. */
  readonly isFixed?: boolean
  /** What the response depends on besides the input. Another value forgets the response. */
  readonly of?: unknown
}

export function useApi<Key extends CallKey>(key: Key, input: Input<Key>, reading: Reading = {}): UseQueryResult<Output<Key>> {
  const { everyMs, freshMs = 0, enabled = true, isFixed = false, of } = reading
  return useQuery({
    queryKey: of === undefined ? [key, input] : [key, input, of],
    queryFn: ({ signal }) => api.call(key, input, signal),
    enabled,
    staleTime: freshMs,
    // A refusal is not repeated: each one is a line in the audit log.
    refetchInterval: ({ state }) => (hasStatus(state.error, 401) || hasStatus(state.error, 403) ? false : (everyMs ?? false)),
    ...(isFixed && { staleTime: Infinity, gcTime: 0, structuralSharing: false }),
  })
}

interface Change<Given> {
  /** Does nothing if the change is running or has succeeded, so that a double click makes it once. */
  readonly start: (given: Given) => void
  readonly error: Error | null
  /** Forgets the error. */
  readonly reset: () => void
  readonly isPending: boolean
}

/** After a change, everything on the screen is read again, unless `onlyReads` is set. */
export function useChange<Given>(change: (given: Given) => Promise<unknown>, onlyReads = false): Change<Given> {
  const isStarted = useRef(false)
  const { mutate, error, reset, isPending } = useMutation({
    mutationFn: change,
    onSuccess() {
      if (!onlyReads) void queries.invalidateQueries()
    },
    onError: () => (isStarted.current = false),
  })
  const start = (given: Given): void => {
    if (!isStarted.current) mutate(given)
    isStarted.current = true
  }
  return { start, error, reset, isPending }
}
