/** Calls the API with `fetch`, in a browser or in Node. It imports only types of the contract, so a bundle has no zod. */
import { ApiError, pathHints } from './api-error.ts'
import type { Problem } from './route.ts'
import type { Api, RouteKey } from './routes.ts'

/** What the client needs of a `Response`. */
export type Reply = Pick<Response, 'ok' | 'status' | 'text' | 'json' | 'body'>

export interface HttpClientOptions {
  /** The root of the HTTP port, such as `http://127.0.0.1:9644`. A browser page can pass `.`. */
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly fetch?: (url: string, init: RequestInit) => Promise<Reply>
}

/** Creates a client of the API. Network errors are passed on as `fetch` throws them. */
export function httpClient({ url, headers = {}, fetch: send = fetch }: HttpClientOptions): Api {
  const request = async (key: RouteKey, input: object, signal: AbortSignal | undefined): Promise<Reply> => {
    const { method, path, body } = requestOf(key, input)
    const response = await send(`${url.replace(/\/+$/, '')}/api/v1${path}`, {
      method,
      headers: body === null ? headers : { ...headers, 'content-type': 'application/json' },
      body,
      signal: signal ?? null,
    })
    if (!response.ok) throw errorOf(response.status, await response.text())
    return response
  }
  return {
    call: async (key, input, signal) => (await (await request(key, input, signal)).json()) as never,
    async *stream(key, input, signal) {
      for await (const { name, data } of eventsOf(await request(key, input, signal))) {
        if (name === 'end') return
        if (name === 'error') throw errorOf(502, data)
        yield JSON.parse(data) as never
      }
      throw new ApiError(502, 'STREAM_INTERRUPTED', 'the connection to the broker has ended', 'Continue from the last cursor.')
    },
  }
}

export function requestOf(key: RouteKey, input: object): { method: string; path: string; body: string | null } {
  const [method, template] = key.split(' ') as [string, string]
  const fields = new Map(Object.entries(input).filter(([, value]) => value !== undefined))
  const path = template.replaceAll(/:(\w+)/g, (_, name: string) => {
    const value = String(fields.get(name))
    // A URL cannot have an empty segment, `.` or `..`. The path gets `-` instead, and the name is sent in the query or body, which takes
    // precedence.
    if (/^\.{0,2}$/.test(value)) return '-'
    fields.delete(name)
    return encodeURIComponent(value)
  })
  if (method !== 'GET' && method !== 'DELETE') return { method, path, body: JSON.stringify(Object.fromEntries(fields)) }
  const query = new URLSearchParams(Array.from(fields, ([name, value]): [string, string] => [name, String(value)])).toString()
  return { method, path: query === '' ? path : `${path}?${query}`, body: null }
}

export function errorOf(status: number, body: string): ApiError {
  let problem: Partial<Problem> | null
  try {
    problem = JSON.parse(body) as Partial<Problem> | null
  } catch {
    // The body is not JSON, so a proxy or another server has answered.
    problem = null
  }
  const code = problem?.code ?? `HTTP_${status}`
  const hint = problem?.hint === pathHints[code] ? undefined : problem?.hint
  return new ApiError(
    status,
    code,
    problem?.error ?? `the server answered with status ${status}`,
    hint,
    problem?.suggestions,
    problem?.records,
  )
}

/** Parses server-sent events. It relies on the broker sending the data of an event in one line. */
async function* eventsOf(response: Reply): AsyncGenerator<{ name: string; data: string }> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  let name = ''
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const lines = chunk.value.split('\n')
      lines[0] = rest + lines[0]!
      rest = lines.pop()!
      for (const line of lines) {
        if (line.startsWith('event: ')) name = line.slice('event: '.length)
        else if (line.startsWith('data: ')) yield { name, data: line.slice('data: '.length) }
        else if (line === '') name = ''
      }
    }
  } finally {
    // If the stream has failed, `cancel` rejects with the error that `read` has already thrown.
    await reader.cancel().catch(() => undefined)
  }
}
