/** The routes of the registry's REST API, each with the access rule that the HTTP gate enforces for it. */
import type { Clock } from '../../../storage/env.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { SchemaRegistry } from '../../../storage/schemas/registry.ts'
import { RateLimiter } from '../../logging/logging.ts'
import type { Logger } from '../../logging/logging.ts'
import { FairSlots } from '../../quotas/fair-slots.ts'
import { ApiError } from '../../contract/api-error.ts'
import { match, route } from '../gate/route.ts'
import type { Routes, Rule } from '../gate/route.ts'
import { onSubject } from '../../callers/subject-access.ts'
import { RestError, restErrorOf } from './errors.ts'
import { subjectOf } from './input.ts'
import { forOldClient, isOldClient } from './old-clients.ts'
import { routes } from './routes.ts'
import type { Call } from './routes.ts'
import type { SchemaMetrics } from './schema-metrics.ts'

export interface ServeParts {
  readonly registry: SchemaRegistry
  readonly clock: Clock
  readonly clusterId: Call['clusterId']
  readonly log: Logger
  readonly metrics: SchemaMetrics
}

/** The names in a request's path. `subject` is null if the path has none. */
interface Names {
  readonly subject: string
  readonly key: string
}

/** Schema parser threads and log writes are first come, first served, so each caller may queue only this many requests for them. */
const IN_LINE_OF_HOLDER = 4
const IN_LINE = 64

/**
 * Unsupported parts of Confluent's API. Most are refused as not permitted, because a 404 would make a client create its encryption keys.
 * Associations get a 404, because serializers need that answer in order to go on.
 */
const unsupported = [
  [/^\/dek-registry\b/, 'not-permitted', '/dek-registry is not supported: rules that encrypt need a registry that keeps their keys.'],
  [/^\/exporters\b/, 'not-permitted', '/exporters is not supported. bayou schemas import copies a registry.'],
  [/^\/contexts\//, 'not-permitted', 'Contexts are not supported.'],
  [
    /^\/subjects\/[^/]+\/versions\/[^/]+\/tags$/,
    'not-permitted',
    '/tags is not supported. Write the tags into the schema or its metadata.',
  ],
  [/^\/associations\b/, 'no-route', '/associations is not supported.'],
] as const

const table = Object.entries(routes).map(([key, [action, answer]]) => ({ key, action, answer }))
const theBroker: Call['caller'] = { holder: '', hasAcls: false, may: () => true, isGranted: () => true }

export function registryRoutes({ registry, clock, clusterId, log, metrics }: ServeParts): Routes {
  const logLimiter = new RateLimiter(clock)
  const slots = new FairSlots(IN_LINE, IN_LINE_OF_HOLDER)
  return {
    all: table.map(({ key, action, answer }) => {
      const rule: Rule<Names> = {
        admits: 'users',
        exposes: action === 'read' ? 'schemas' : 'change',
        acl: action === 'read' && !key.includes(':subject') ? 'each' : ({ subject }) => onSubject(action, subject),
      }
      return route<Names>({
        key,
        rule: key.startsWith('GET') ? rule : { ...rule, slots },
        read: ({ parameters }) => namesOf(parameters),
        async answer({ caller, query, headers, body, signal }, names) {
          const run = (): Promise<object | string> => answer({ registry, caller, clock, clusterId, ...names, query, body })
          // Among GET requests, only those with `format` need a parser thread, and so a slot.
          const result = await (key.startsWith('GET') && query.has('format') ? slots.run(caller.holder, run, signal) : run())
          return { status: 200, body: isOldClient(headers, query) ? forOldClient(key, result) : result }
        },
      })
    }),
    unmatched: (_method, path, methods) =>
      apiErrorOf(methods.length === 0 ? noRoute(path) : new RestError('wrong-method', 'HTTP 405 Method Not Allowed')),
    refusalOf(err) {
      const admitted = err instanceof StoreError ? logLimiter.admit(err.kind) : null
      if (admitted !== null) log.error({ err, ...admitted }, 'the schema registry could not use the store')
      return apiErrorOf(err)
    },
    count: (key, status) => metrics.request(key, status),
  }
}

/** Answers a GET for the broker itself, which sees all subjects. Returns null for what does not or cannot exist. */
export async function readOwn(parts: Pick<ServeParts, 'registry' | 'clock' | 'clusterId'>, address: string): Promise<unknown> {
  const [path = '', query] = address.split('?')
  const matched = match(table, 'GET', path)
  if (!('found' in matched)) return null
  try {
    const names = namesOf(matched.parameters)
    return await matched.found.answer({ ...parts, caller: theBroker, ...names, query: new URLSearchParams(query), body: undefined })
  } catch (error) {
    if (restErrorOf(error).status < 500) return null
    throw error
  }
}

function namesOf({ subject, key }: Readonly<Record<string, string>>): Names {
  if (subject === '' || key === '') throw notFound()
  return { subject: (subject === undefined ? null : subjectOf(subject))!, key: key ?? '' }
}

function noRoute(path: string): RestError {
  const found = unsupported.find(([pattern]) => pattern.test(path))
  return found === undefined ? notFound() : new RestError(found[1], found[2])
}

function notFound(): RestError {
  return new RestError('no-route', 'HTTP 404 Not Found')
}

/** Converts a registry error to an ApiError. Rethrows an unexpected error. */
function apiErrorOf(error: unknown): ApiError {
  const { status, code, message } = restErrorOf(error)
  return new ApiError(status, String(code), message)
}
