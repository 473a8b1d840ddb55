/** A TCP proxy at the advertised address of a broker. It notes the requests of the clients that are watched, and changes nothing. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { KafkaError } from '../../../protocol/errors.ts'
import { Produce } from '../../../protocol/messages/00-produce.ts'
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { decodeRequestHeader, decodeResponseFrame } from '../../../protocol/messages/header.ts'

export interface Exchange {
  readonly apiKey: number
  /** The port of the broker. */
  readonly port: number
  /** Times of day. */
  readonly sentMs: number
  answeredMs?: number
  /** Set for a Produce request whose records may be stored although its response has an error. */
  hasTimedOut?: boolean
  fetch?: { readonly maxWaitMs: number; readonly minBytes: number; bytes: number }
}

/** The requests of each watched client, by its id. */
export const watched = new Map<string, Exchange[]>()

/** Returns the address of the tap, which ends with the process. */
export async function startTap(port: number): Promise<string> {
  const server = createServer({ noDelay: true, allowHalfOpen: true }, near => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true, allowHalfOpen: true })
    near.on('error', () => far.destroy())
    far.on('error', () => near.destroy())
    const open = new Map<number, { exchange: Exchange; apiVersion: number }>()
    const onRequest = framing(frame => {
      const { apiKey, apiVersion, correlationId, clientId, bodyOffset } = decodeRequestHeader(frame)
      const exchanges = watched.get(clientId ?? '')
      if (exchanges === undefined) return void near.off('data', onRequest)
      const exchange: Exchange = { apiKey, port, sentMs: Date.now() }
      if (apiKey === Fetch.key) {
        const { maxWaitMs, minBytes } = Fetch.decodeRequest(apiVersion, frame.subarray(bodyOffset))
        exchange.fetch = { maxWaitMs, minBytes, bytes: 0 }
      }
      exchanges.push(exchange)
      open.set(correlationId, { exchange, apiVersion })
    })
    const onResponse = framing(frame => {
      const correlationId = frame.readInt32BE(0)
      const { exchange, apiVersion } = open.get(correlationId) ?? {}
      if (exchange === undefined) return
      open.delete(correlationId)
      exchange.answeredMs = Date.now()
      if (exchange.apiKey === Produce.key) {
        const { responses } = decodeResponseFrame(Produce, apiVersion!, correlationId, frame)
        const results = responses.flatMap(({ partitionResponses }) => partitionResponses)
        exchange.hasTimedOut = results.some(({ errorCode }) => errorCode === KafkaError.REQUEST_TIMED_OUT)
      }
      if (exchange.fetch === undefined) return
      for (const { partitions } of decodeResponseFrame(Fetch, apiVersion!, correlationId, frame).responses)
        for (const chunk of partitions.flatMap(({ records }) => records ?? [])) exchange.fetch.bytes += chunk.length
    })
    near.on('data', onRequest).pipe(far).on('data', onResponse).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Returns a listener for the bytes of a socket, which calls `onFrame` with each frame without its length. */
function framing(onFrame: (frame: Buffer) => void): (chunk: Buffer) => void {
  let chunks: Buffer[] = []
  let [bytes, needed] = [0, 4]
  return chunk => {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes < needed) return
    let rest = Buffer.concat(chunks)
    for (; rest.length >= (needed = rest.length < 4 ? 4 : 4 + rest.readInt32BE(0)); rest = rest.subarray(needed))
      onFrame(rest.subarray(4, needed))
    chunks = [rest]
    bytes = rest.length
  }
}
