/** Sends requests to the HTTP port, with the signature of `fetch`. The global `fetch` accepts neither a CA nor a client certificate. */
import type { IncomingMessage } from 'node:http'
import { ApiError } from '../../contract/api-error.ts'
import type { Reply } from '../../contract/http-client.ts'
import type { HttpTarget } from './target.ts'
import { ANSWER_MS, QUERY_MS, unreachable } from './unreachable.ts'

export type Fetch = (url: string, init?: RequestInit) => Promise<Reply>

/** An idle connection is closed before a server or a proxy would close it, since their close could race with a new request. */
const IDLE_MS = 4000
const RUNS_QUERIES = /^\/api\/v1\/(sql$|sql\/export$|declarations$|derived-topic)|\/erasures(\/preview)?$/

/** Returns a `fetch` for the target. Network and authentication failures become ApiErrors, also while the body is read. */
export function fetchOf({ url: root, authorization, tls }: HttpTarget): Fetch {
  // An import of these modules would also load Node's WebSocket client.
  const http = tls === null ? process.getBuiltinModule('node:http') : process.getBuiltinModule('node:https')
  // The global agent would share connections between different certificates.
  const agent = new http.Agent({ keepAlive: true, timeout: IDLE_MS, ...(tls !== null && { secureContext: tls }) })
  return (url, { method = 'GET', headers, body, signal } = {}) =>
    new Promise((resolve, reject) => {
      const failure = (error: Error): Error => (signal?.aborted === true ? error : unreachable('http', root, error))
      const options = {
        method,
        headers: { ...(headers as Record<string, string>), ...(authorization !== null && { authorization }) },
        timeout: ANSWER_MS,
        ...(signal && { signal }),
        agent,
      }
      const request = http.request(url, options, response => {
        const { statusCode: status = 0 } = response
        // A stream of events may be silent for long.
        if (response.headers['content-type']?.startsWith('text/event-stream') === true) request.setTimeout(0)
        const refusal = refusalOf(response, root, authorization !== null, url.startsWith(`${root}/api/`))
        if (refusal === null) return resolve(replyOf(status, chunksOf(response, failure)))
        response.destroy()
        reject(refusal)
      })
      if (['POST', 'PATCH'].includes(method) && RUNS_QUERIES.test(url.slice(root.length)))
        request.on('finish', () => request.setTimeout(QUERY_MS))
      request.on('timeout', () => request.destroy(new Error('the request timed out')))
      request.on('error', error => reject(failure(error)))
      request.end(body ?? undefined)
    })
}

function refusalOf(
  { statusCode: status = 0, headers }: IncomingMessage,
  root: string,
  hasCredentials: boolean,
  isOfApi: boolean,
): ApiError | null {
  if (status === 401) {
    const challenge = headers['www-authenticate'] ?? ''
    const reason = /error_description="([^"]*)"/.exec(challenge)?.[1]
    if (reason !== undefined) return new ApiError(401, 'UNAUTHENTICATED', `${root} rejected the token`, `${reason}.`)
    const wantsToken = /^bearer/i.test(challenge)
    const hint = wantsToken
      ? "Set BAYOU_TOKEN to the broker's http.token, or to a token from its OAuth provider."
      : 'Set BAYOU_USER and BAYOU_PASSWORD, or pass --user.'
    return new ApiError(401, 'UNAUTHENTICATED', `${root} ${hasCredentials ? 'rejected the credentials' : 'requires authentication'}`, hint)
  }
  const isExpected = status === 200 ? !isOfApi || /json|event-stream/.test(headers['content-type'] ?? '') : status >= 400 && status < 600
  if (isExpected) return null
  const hint =
    headers.location === undefined ? "Set --url or BAYOU_URL to a broker's HTTP address." : `It redirects to ${headers.location}.`
  return new ApiError(502, 'NOT_A_BROKER', `${root} did not respond like a Bayou broker (HTTP status ${status})`, hint)
}

/** A real `Response` would load all of Node's `fetch`, which takes longer than most requests. */
function replyOf(status: number, chunks: AsyncIterable<Uint8Array<ArrayBuffer>>): Reply {
  const text = async (): Promise<string> => new TextDecoder().decode(Buffer.concat(await Array.fromAsync(chunks)))
  return {
    status,
    ok: status >= 200 && status < 300,
    text,
    json: async () => JSON.parse(await text()) as unknown,
    get body() {
      return ReadableStream.from(chunks)
    },
  }
}

async function* chunksOf(response: IncomingMessage, failure: (error: Error) => Error): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  try {
    yield* response as AsyncIterable<Uint8Array<ArrayBuffer>>
  } catch (error) {
    throw failure(error as Error)
  }
}
