/**
 * JSON that others wrote: public data sets, and the output of loggers and of the OpenTelemetry SDK. Each function returns the same messages
 * at each call. The first call on a machine installs the packages (`real-json.sh`), so `npm test` must not depend on one.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pino } from 'pino'

let folder: string | undefined
const installed = () => (folder ??= execFileSync(join(import.meta.dirname, 'real-json.sh'), { encoding: 'utf8' }).trim())
const load = (name: string) => createRequire(join(installed(), 'package.json'))(name)
const read = (path: string) => JSON.parse(readFileSync(join(installed(), 'node_modules', path), 'utf8'))
const texts = (values: readonly unknown[]): string[] => values.map(value => JSON.stringify(value))

/** Wide and sparse: 329 payloads of GitHub's webhooks, of about 10 kB each. A time is a text in most, and a number in some. */
export const webhooks = () => texts(read('@octokit/webhooks-examples/api.github.com/index.json').flatMap(event => event.examples))

/** Flat, with spaces in the names of fields, many nulls, and a few titles that are numbers. */
export const movies = () => texts(read('vega-datasets/data/movies.json'))

/** GeoJSON of the USGS. */
export const earthquakes = () => texts(read('vega-datasets/data/earthquakes.json').features)

/** Flat, with local times such as `2001/01/01 06:55`. */
export const flights = () => texts(read('vega-datasets/data/flights-2k.json'))

/** Objects whose keys are codes of languages and currencies, and empty lists and objects. */
export const countries = () => texts(read('world-countries/countries.json'))

/** Mixed: `status.baseline` is a text or `false`, and some dates begin with `≤`. The keys of `status.by_compat_key` have dots. */
export const webFeatures = () =>
  texts(Object.entries<object>(read('web-features/data.json').features).map(([id, feature]) => ({ id, ...feature })))

/** Deep: the examples of the CommonMark specification as syntax trees. */
export function richText(): string[] {
  const { fromMarkdown } = load('mdast-util-from-markdown')
  return texts(load('commonmark-spec').tests.map(({ number, section, markdown }) => ({ number, section, body: fromMarkdown(markdown) })))
}

const startMs = Date.UTC(2025, 2, 9, 6)

/** What the loggers and the SDK report on. The hours include the start of daylight saving time in New York. */
const requests = Array.from({ length: 120 }, (_, n) => ({
  n,
  ms: startMs + n * 61_007,
  user: n % 3 === 0 ? undefined : `u${n % 7}`,
  method: n % 4 === 0 ? 'POST' : 'GET',
  url: n % 5 === 0 ? '/health' : `/orders/${1000 + n}?city=K%C3%B6ln`,
  status: n % 11 === 10 ? 500 : n % 6 === 5 ? 404 : 200,
  tookMs: n % 2 === 0 ? n : n / 8,
}))

function errorOf(n: number): Error {
  const error = Object.assign(new Error(`order ${n} is locked`), { code: n % 2 === 0 ? 'ELOCKED' : 423 })
  error.stack = `Error: ${error.message}\n    at pay (/app/orders.js:${n}:7)`
  return error
}

/** A child logger writes `user` and `module` again instead of replacing them. */
export function pinoLogs(): string[] {
  const lines: string[] = []
  let nowMs = 0
  const options = { base: { pid: 7, hostname: 'web-1' }, timestamp: () => `,"time":${nowMs}` }
  const root = pino(options, { write: line => void lines.push(line.trimEnd()) }).child({ user: 'anonymous', module: 'http' })
  for (const { n, ms, user, method, url, status, tookMs } of requests) {
    nowMs = ms
    const log = user === undefined ? root : root.child({ user })
    if (status === 500) log.child({ module: 'orders' }).error(errorOf(n))
    log.info(
      { req: { id: n, method, url, headers: { 'user-agent': 'curl/8.5.0' } }, res: { statusCode: status }, responseTime: tookMs },
      'request completed',
    )
  }
  return lines
}

/** They have a field `timestamp`, and `message` is a text or an object. */
export function winstonLogs(): string[] {
  const { format } = load('winston')
  const json = format.combine(format.errors({ stack: true }), format.json())
  return requests.map(({ n, ms, user, method, url, status, tookMs }) => {
    const info =
      status === 500
        ? Object.assign(errorOf(n), { level: 'error' })
        : { level: 'info', message: n % 10 === 3 ? { event: 'retry', attempt: n } : `${method} ${url} ${status}`, user, durationMs: tookMs }
    return json.transform(Object.assign(info, { service: 'shop', timestamp: new Date(ms).toISOString() }), {})[Symbol.for('message')]
  })
}

const resource = () => load('@opentelemetry/resources').resourceFromAttributes({ 'service.name': 'shop', 'process.pid': 7 })

const attributesOf = ({ n, user, method, url, status, tookMs }) => ({
  'http.request.method': method,
  'url.path': url,
  'http.response.status_code': status,
  took: tookMs,
  coupons: n % 3 === 0 ? [] : ['SPRING'],
  ...(user !== undefined && { 'user.id': user }),
})

/** Export requests with three items each, as the collector's `otlp_json` writes them to Kafka. */
function exported(serializer: string, items: readonly unknown[]): string[] {
  const { serializeRequest } = load('@opentelemetry/otlp-transformer')[serializer]
  return Array.from({ length: items.length / 3 }, (_, n) => Buffer.from(serializeRequest(items.slice(3 * n, 3 * n + 3))).toString())
}

export function otlpLogs(): string[] {
  const records: unknown[] = []
  const processors = [{ onEmit: record => records.push(record) }]
  const logger = new (load('@opentelemetry/sdk-logs').LoggerProvider)({ resource: resource(), processors }).getLogger('http')
  for (const request of requests) {
    const { n, ms, url, status } = request
    const [severityNumber, severityText] = status === 500 ? [17, 'ERROR'] : [9, 'INFO']
    const [body, timestamp] = [n % 10 === 3 ? { event: 'retry', attempt: n } : `served ${url}`, new Date(ms)]
    logger.emit({ timestamp, observedTimestamp: timestamp, severityNumber, severityText, body, attributes: attributesOf(request) })
  }
  return exported('JsonLogsSerializer', records)
}

export function otlpTraces(): string[] {
  const spans: unknown[] = []
  let ids = 0
  const idOf = (digits: number) => () => (++ids).toString(16).padStart(digits, '0')
  const tracer = new (load('@opentelemetry/sdk-trace').TracerProvider)({
    resource: resource(),
    idGenerator: { generateTraceId: idOf(32), generateSpanId: idOf(16) },
    spanProcessors: [{ onStart() {}, onEnd: span => spans.push(span) }],
  }).getTracer('http')
  for (const request of requests) {
    const { n, ms, method, status } = request
    const span = tracer.startSpan(method, { kind: 1, startTime: new Date(ms), attributes: attributesOf(request) })
    if (status === 500) span.setStatus({ code: 2, message: 'locked' }).recordException(errorOf(n), new Date(ms))
    span.end(new Date(ms + n))
  }
  return exported('JsonTraceSerializer', spans)
}

export const realJson = {
  webhooks,
  movies,
  earthquakes,
  flights,
  countries,
  webFeatures,
  richText,
  pinoLogs,
  winstonLogs,
  otlpLogs,
  otlpTraces,
}
