/** The contract as an OpenAPI 3.1 document. */
import { z } from 'zod'
import { packageVersion } from '../config/package-version.ts'
import { problem } from './route.ts'
import type { Route } from './route.ts'
import { routesBySubject } from './routes.ts'

const exposures = {
  view: 'Available unless http.api is off.',
  records: 'Requires authentication, a loopback address, or http.api = read or write.',
  change: 'Requires authentication, a loopback address, or http.api = write.',
}

export function* openApiDocument(): Generator<void, object> {
  const paths: Record<string, Record<string, object>> = {}
  for (const [subject, routes] of Object.entries(routesBySubject)) {
    for (const [key, route] of Object.entries<Route>(routes)) {
      const [method, path] = key.split(' ') as [string, string]
      const operations = (paths[path.replaceAll(/:(\w+)/g, '{$1}')] ??= {})
      operations[method.toLowerCase()] = { tags: [subject], ...operationOf(method, path, route) }
      yield
    }
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Bayou', version: packageVersion(), description: 'Any broker can serve requests for the whole cluster.' },
    // The URL is relative to this document, so that it also works behind a path prefix.
    servers: [{ url: '.' }],
    security: [{}, { basic: [] }, { bearer: [] }],
    paths,
    components: {
      schemas: { Problem: schemaOf(problem, 'output') },
      securitySchemes: { basic: { type: 'http', scheme: 'basic' }, bearer: { type: 'http', scheme: 'bearer' } },
    },
  }
}

function operationOf(method: string, path: string, { id, summary, exposes, input, output, isStream }: Route): object {
  const { properties = {}, required = [], ...rest } = schemaOf(input, 'input')
  const isInPath = (name: string): boolean => path.split('/').includes(`:${name}`)
  const hasBody = method !== 'GET' && method !== 'DELETE'
  const parameters = Object.entries(properties)
    .filter(([name]) => isInPath(name) || !hasBody)
    .map(([name, schema]) => ({ name, in: isInPath(name) ? 'path' : 'query', required: required.includes(name), schema }))
  const body = {
    ...rest,
    properties: Object.fromEntries(Object.entries(properties).filter(([name]) => !isInPath(name))),
    required: required.filter(name => !isInPath(name)),
  }
  const description = isStream
    ? 'Server-sent events whose data has this schema. The last event is named `end`, or `error` with a Problem as its data.'
    : 'Success.'
  return {
    operationId: id,
    summary,
    description: exposures[exposes],
    parameters,
    ...(hasBody && { requestBody: { required: true, content: { 'application/json': { schema: body } } } }),
    responses: {
      200: { description, content: { [isStream ? 'text/event-stream' : 'application/json']: { schema: schemaOf(output, 'output') } } },
      default: { description: 'An error.', content: { 'application/json': { schema: { $ref: '#/components/schemas/Problem' } } } },
    },
  }
}

/** Converts a zod type to JSON Schema. Response objects allow additional properties, because later releases may add fields. */
function schemaOf(type: z.ZodType, io: 'input' | 'output'): z.core.JSONSchema.BaseSchema {
  const schema = z.toJSONSchema(type, {
    io,
    override({ jsonSchema }) {
      if (io === 'output' && jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties
    },
  })
  delete schema.$schema
  return schema
}
