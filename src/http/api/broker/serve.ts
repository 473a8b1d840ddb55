/** Builds the routes below `/api/v1` for the gate. Each checks its input, and runs its operation with a Kafka connection of its own. */
import type { z } from 'zod'
import { LocalConnection } from '../../../calls/local-connection.ts'
import { route } from '../../gate/route.ts'
import type { Answer, Call, Routes, StreamEvent } from '../../gate/route.ts'
import { ApiError } from '../../../contract/api-error.ts'
import { runInSlices } from '../../../../storage/tasks/time-slices.ts'
import { openApiDocument } from '../../../contract/openapi.ts'
import type { Route } from '../../../contract/route.ts'
import { routes } from '../../../contract/routes.ts'
import type { RouteKey } from '../../../contract/routes.ts'
import { invalid } from '../../../calls/context.ts'
import { checkedInput } from '../../../calls/input.ts'
import { contextOf } from './context.ts'
import { brokerOperations } from './operations.ts'
import type { AdminParts } from './parts.ts'
import { ruleOf } from './rules.ts'
import { FULL_STORE_ADVICE } from '../../../metadata/change.ts'

/** Not a constant: the stack of an error that lasts would keep the broker whose request has loaded this module. */
const stoppingError = (): ApiError => new ApiError(503, 'NOT_READY', 'the broker is stopping', 'Send the request to another broker.')

export function apiRoutes(parts: AdminParts): Routes {
  let document: Promise<string> | null = null
  const described = route({
    key: 'GET /openapi.json',
    rule: { admits: 'users', exposes: 'nothing', acl: 'none' },
    async answer() {
      document ??= runInSlices(parts.broker.env.clock, openApiDocument()).then(made => JSON.stringify(made))
      return { status: 200, body: Buffer.from(await document) }
    },
  })
  const operations = (Object.keys(routes) as RouteKey[]).map(key =>
    route({
      key,
      rule: ruleOf(key, parts),
      read: call => checkedInput(routes[key], inputOf(routes[key], call), parts.broker.env.clock),
      answer: (call, input) => run(key, input, call, parts),
    }),
  )
  return {
    all: [described, ...operations],
    unmatched: (method, path, methods) =>
      methods.length === 0
        ? new ApiError(404, 'NO_SUCH_ROUTE', `no such path: /api/v1${path.slice(0, 300)}`, 'See /api/v1/openapi.json for all paths.')
        : new ApiError(405, 'METHOD_NOT_ALLOWED', `this path does not support ${method}`, `Use ${methods.join(' or ')}.`),
    refusalOf: error => apiErrorOf(error, parts.stopping),
  }
}

async function run(key: RouteKey, input: unknown, { caller, hold, signal }: Call, parts: AdminParts): Promise<Answer> {
  const { stopping } = parts
  if (stopping.aborted) throw stoppingError()
  signal.throwIfAborted()
  const kafka = new LocalConnection(parts, caller)
  const end = (): void => kafka.end()
  signal.addEventListener('abort', end)
  if ('isStream' in routes[key]) stopping.addEventListener('abort', end, { signal: kafka.signal })
  const result = brokerOperations[key](input as never, contextOf(parts, caller, kafka, hold))
  if (result instanceof Promise)
    return { status: 200, body: await result.catch((error: unknown) => Promise.reject(ofFullStore(key, error, parts))) }
  const events = result[Symbol.asyncIterator]()
  // Await the first event here, so that an earlier error becomes a response with an HTTP status.
  return { events: eventsFrom(await events.next(), events) }
}

/** Another try of a change does not help while the store is full, so the error gets another hint. */
function ofFullStore(key: RouteKey, error: unknown, { broker, storeMonitor }: AdminParts): unknown {
  if (!(error instanceof ApiError) || error.status !== 503 || routes[key].exposes !== 'change') return error
  const isFull = broker.journal.isStoreFull || storeMonitor.findings.some(({ id }) => id === 'store.full')
  return isFull ? new ApiError(error.status, error.code, error.message, FULL_STORE_ADVICE) : error
}

async function* eventsFrom(first: IteratorResult<object>, events: AsyncIterator<object>): AsyncGenerator<StreamEvent> {
  for (let next = first; next.done !== true; next = await events.next()) yield { data: next.value }
  yield { name: 'end', data: {} }
}

/** Maps any error to NOT_READY while the broker stops. Otherwise the error is unexpected and is rethrown. */
function apiErrorOf(error: unknown, stopping: AbortSignal): ApiError {
  if (stopping.aborted) return stoppingError()
  throw error
}

/** Joins the parameters of the path with the query or the body. */
function inputOf({ input: { shape } }: Route, { parameters, query, body }: Call): object {
  const fields = new Map<string, unknown>()
  if (body !== undefined) {
    if (query.size > 0) throw invalid('this route takes its input from the request body, not from the query string')
    if (typeof body !== 'object' || body === null || Array.isArray(body)) throw invalid('the body must be a JSON object')
    for (const [name, value] of Object.entries(body)) fields.set(name, value)
  }
  for (const [name, text] of query) {
    if (fields.has(name)) throw invalid(`${name.slice(0, 100)}: specified more than once`)
    fields.set(name, Object.hasOwn(shape, name) ? typed(text, shape[name] as z.ZodType) : text)
  }
  for (const [name, text] of Object.entries(parameters)) {
    // A name stays a string even if it looks like a number, so that a validation error is about the name and not about its type.
    const value = (shape[name] as z.ZodType).type === 'number' ? typed(text, shape[name] as z.ZodType) : text
    if (!fields.has(name)) fields.set(name, value)
    // `-` stands in the path for a name that a URL cannot have, such as `..`.
    else if (value !== '-' && value !== fields.get(name)) throw invalid(`${name}: does not match the value in the path`)
  }
  return Object.fromEntries(fields)
}

/** Converts a query parameter to the number or boolean that it spells, unless its schema accepts the string as it is. */
function typed(text: string, schema: z.ZodType): unknown {
  if (schema.safeParse(text).success) return text
  return /^-?\d+$/.test(text) ? Number(text) : text === 'true' || text === 'false' ? text === 'true' : text
}
