/** The HTTP connections to the store, over TCP and TLS, against servers that send any bytes at any moment. Time passes only on request. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import dns from 'node:dns'
import { EventEmitter, on, once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import type { RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { Socket, createServer } from 'node:net'
import type { AddressInfo, Server } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createServer as createTlsServer, setDefaultCACertificates } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import type { Clock } from '../../../storage/env.ts'
import { Addresses } from '../../../storage/objects/http/addresses.ts'
import { HttpPool, HttpTimeoutError } from '../../../storage/objects/http/http-pool.ts'
import { ResponseReader } from '../../../storage/objects/http/http-response.ts'
import type { HttpResponse } from '../../../storage/objects/http/http-response.ts'
import { Patience } from '../../../storage/objects/http/patience.ts'
import { SilenceWatch } from '../../../storage/objects/http/silence-watch.ts'
import { release } from '../../../storage/parquet/release.ts'
import { createAuthority } from '../../support/certificates.ts'
import type { Certificate } from '../../support/certificates.ts'
import { text } from './contract.ts'

const MB = 1024 * 1024
/** More than the kernel buffers for a connection. */
const LARGE_BYTES = 32 * MB
const DEADLINE_MS = 5000
const subject = [{ shortName: 'CN', value: 'store' }] as const
const authority = await createAuthority()
const certificate = await authority.issue(subject, { hosts: ['bucket.store.test'] })
setDefaultCACertificates([authority.cert])

class ManualClock implements Clock {
  /** Emits `scheduled`. */
  readonly events = new EventEmitter()
  readonly #timers = new Set<{ readonly atMs: number; readonly task: () => void }>()
  nowMs = 0
  now = (): number => this.nowMs
  monotonic = (): number => this.nowMs
  sleep = (): never => assert.fail('the pool does not sleep')

  get timers(): number {
    return this.#timers.size
  }

  schedule(ms: number, task: () => void): { cancel(): void } {
    const timer = { atMs: this.nowMs + ms, task }
    this.#timers.add(timer)
    this.events.emit('scheduled')
    return { cancel: () => this.#timers.delete(timer) }
  }

  advance(ms: number): void {
    this.nowMs += ms
    for (const timer of this.#timers) if (timer.atMs <= this.nowMs && this.#timers.delete(timer)) timer.task()
  }
}

class Client {
  readonly clock = new ManualClock()
  readonly pool: HttpPool

  constructor(t: TestContext, origin: string, connectionsMax = 1, isWatched = false) {
    const watch = isWatched && { addresses: new Addresses(), silence: new SilenceWatch(this.clock) }
    this.pool = new HttpPool({ origin, clock: this.clock, connectionsMax, patience: new Patience(DEADLINE_MS), ...watch })
    t.after(() => this.pool.close())
  }

  get(path = '/'): Promise<HttpResponse> {
    return this.pool.request({ method: 'GET', path, headers: { host: 'store' }, body: [] })
  }

  put(...body: Uint8Array[]): Promise<HttpResponse> {
    return this.pool.request({ method: 'PUT', path: '/', headers: { host: 'store' }, body })
  }
}

/** A request whose head has arrived. The server reads nothing more of it until the socket is resumed. */
interface Arrival {
  readonly socket: Socket
  readonly path: string
  /** Counts the connections from 1. */
  readonly connection: number
  readonly closed: Promise<unknown>
  readonly answer: (response: string) => void
}

async function listen(t: TestContext, server: Server, host = '127.0.0.1', port = 0): Promise<number> {
  server.on('connection', socket => t.after(() => socket.destroy()))
  t.after(() => server.close())
  await once(server.listen(port, host), 'listening')
  return (server.address() as AddressInfo).port
}

async function rawServer(t: TestContext, tls: Certificate | null, ...at): Promise<{ port: number; next: () => Promise<Arrival> }> {
  const events = new EventEmitter()
  const arrivals = on(events, 'request')
  let connections = 0
  const accept = (socket: Socket): void => {
    const connection = ++connections
    const closed = new Promise(done => socket.on('close', done).on('error', () => undefined))
    const answer = (response: string): void => void socket.resume().write(response, 'latin1')
    socket.on('data', (bytes: Buffer) => {
      const path = /^(?:GET|PUT) (\S+)/.exec(bytes.toString('latin1', 0, 100))?.[1]
      if (path !== undefined) events.emit('request', { socket: socket.pause(), path, connection, closed, answer })
    })
  }
  const port = await listen(t, tls === null ? createServer(accept) : createTlsServer(tls, accept), ...at)
  return { port, next: async () => ((await arrivals.next()).value as [Arrival])[0] }
}

function ok(body: string, fields = ''): string {
  return `HTTP/1.1 200 OK\r\n${fields}Content-Length: ${body.length}\r\n\r\n${body}`
}

for (const scheme of ['http', 'https'] as const) {
  const start = async (t: TestContext, connectionsMax = 1): Promise<{ client: Client; next: () => Promise<Arrival> }> => {
    const { port, next } = await rawServer(t, scheme === 'https' ? certificate : null)
    return { client: new Client(t, `${scheme}://127.0.0.1:${port}`, connectionsMax), next }
  }
  const startEcho = async (t: TestContext, connectionsMax: number): Promise<Client> => {
    const echo: RequestListener = (request, response) =>
      void buffer(request).then(
        body => (body.length % 2 === 0 ? response.end(body) : response.write(body, () => response.end())),
        () => undefined,
      )
    const port = await listen(t, scheme === 'https' ? createHttpsServer(certificate, echo) : createHttpServer(echo))
    return new Client(t, `${scheme}://127.0.0.1:${port}`, connectionsMax)
  }
  /** Makes one request, and returns its arrival. */
  const exchange = async (client: Client, next: () => Promise<Arrival>, fields = ''): Promise<Arrival> => {
    const response = client.get()
    const arrival = await next()
    arrival.answer(ok('fine', fields))
    assert.equal(text((await response).body), 'fine')
    return arrival
  }

  describe(scheme, { timeout: 60_000 }, () => {
    it('concurrent requests of all sizes get their own bytes, although each body is released at once', async t => {
      const client = await startEcho(t, 8)
      const source = randomBytes(6 * MB)
      const sizes = [0, 1, 2, 64, 16_300, 16_384, 16_385, 65_536, 300_000, 300_001, 2 * MB, 5 * MB, 5 * MB + 1]
      const send = async (size: number, at: number): Promise<void> => {
        const body = new Uint8Array(source.subarray(at, at + size))
        const response = await client.put(body.subarray(0, size / 3), new Uint8Array(0), body.subarray(size / 3))
        release(body)
        assert.ok(source.subarray(at, at + size).equals(response.body), `${size} bytes`)
        release(response.body)
      }
      await Promise.all([...sizes, ...sizes.toReversed(), ...sizes].map(send))
    })

    it('a large body is not handed to the socket at once, because TLS would copy it twice in one turn', async t => {
      const client = await startEcho(t, 1)
      const { mock } = t.mock.method(Socket.prototype, 'uncork')
      await client.put()
      const socket = mock.calls[0]!.this as Socket
      const before = socket.bytesWritten
      const response = client.put(new Uint8Array(LARGE_BYTES))
      assert.ok(socket.bytesWritten - before < LARGE_BYTES / 4)
      assert.equal((await response).body.length, LARGE_BYTES)
    })

    it('an early response to a large PUT is delivered, and nothing more is sent on its connection', async t => {
      const { client, next } = await start(t)
      const body = new Uint8Array(LARGE_BYTES).fill(1)
      const response = client.put(body)
      const { socket, closed } = await next()
      socket.write('HTTP/1.1 412 No\r\nContent-Length: 0\r\n\r\n')
      assert.equal((await response).status, 412)
      body.fill(2)
      let isLate = false
      socket.on('data', (bytes: Buffer) => (isLate ||= bytes.includes(2))).resume()
      await closed
      assert.ok(!isLate && socket.bytesRead < LARGE_BYTES)
      assert.equal((await exchange(client, next)).connection, 2)
    })

    it('a PUT does not succeed before its body is sent', async t => {
      const { client, next } = await start(t)
      const failed = assert.rejects(client.put(new Uint8Array(LARGE_BYTES)), /before it was sent/)
      ;(await next()).socket.write(ok(''))
      await failed
    })

    it('a body that is released too early fails its request, and the next request does not become its rest', async t => {
      const { client, next } = await start(t)
      const body = new Uint8Array(MB)
      const first = client.get()
      const failed = assert.rejects(client.put(body), /released/)
      release(body)
      ;(await next()).answer(ok(''))
      await first
      await failed
      await exchange(client, next)
    })

    it('a request fails once if the server closes its connection, is not repeated, and the next one succeeds', async t => {
      const { client, next } = await start(t)
      for (const sent of ['', 'HTTP/1.1 200', ok('x'.repeat(100_000)).slice(0, -1), 'no response\r\n\r\n']) {
        await exchange(client, next)
        const failed = assert.rejects(client.put(new Uint8Array(1)), error => !(error instanceof HttpTimeoutError))
        ;(await next()).socket.end(sent)
        await failed
      }
      const failed = assert.rejects(client.put(new Uint8Array(LARGE_BYTES)))
      ;(await next()).socket.destroy()
      await failed
      assert.equal((await exchange(client, next)).connection, 6)
    })

    it('a body may end with its connection', async t => {
      const { client, next } = await start(t)
      const response = client.get()
      ;(await next()).socket.end('HTTP/1.0 200 OK\r\n\r\nall')
      assert.equal(text((await response).body), 'all')
    })

    it('a second response after a long one is not taken for that of the next request', async t => {
      const { client, next } = await start(t)
      const responses = [client.get(), client.get()]
      const { answer } = await next()
      const long = ok('x'.repeat(1000))
      answer(long.slice(0, 100))
      await once(client.clock.events, 'scheduled')
      answer(long.slice(100) + ok('wrong'))
      void next().then(second => second.answer(ok('right')))
      assert.equal(text((await responses[1]!).body), 'right')
    })

    it('a connection is closed when the server says so, or sends something while it is idle', async t => {
      const { client, next } = await start(t)
      for (const fields of ['Connection: Close\r\n', 'Keep-Alive: timeout=1\r\n']) await (await exchange(client, next, fields)).closed
      const { answer, closed } = await exchange(client, next)
      answer('HTTP/1.1 408 Timeout\r\n\r\n')
      await closed
      assert.equal((await exchange(client, next)).connection, 4)
    })

    it('idle connections are closed without a further request', async t => {
      const { client, next } = await start(t)
      await exchange(client, next)
      client.clock.advance(9000)
      const { connection, closed } = await exchange(client, next)
      assert.equal(connection, 1)
      for (let i = 0; i < 2; i++) client.clock.advance(10_000)
      await closed
      assert.equal(client.clock.timers, 0)
    })

    it('a connection is not used after the time that its server announced, although an older one is still good', async t => {
      const { client, next } = await start(t, 2)
      const responses = [client.get('/0'), client.get('/1')]
      const [older, newer] = [await next(), await next()].sort((a, b) => a.path.localeCompare(b.path))
      older!.answer(ok(''))
      await responses[0]
      newer!.answer(ok('', 'Keep-Alive: timeout=5\r\n'))
      await responses[1]
      client.clock.nowMs += 4000
      assert.equal((await exchange(client, next)).connection, older!.connection)
    })

    it('the deadline counts the wait for a connection, and a request that missed it is never sent', async t => {
      const { client, next } = await start(t)
      const slow = assert.rejects(client.put(new Uint8Array(MB)), HttpTimeoutError)
      const { answer, closed } = await next()
      const waiting = assert.rejects(client.get('/late'), HttpTimeoutError)
      client.clock.advance(DEADLINE_MS)
      await waiting
      client.clock.advance(1024)
      await slow
      answer(ok('late'))
      await closed
      assert.equal((await exchange(client, next)).path, '/')
    })

    it('a response may take long while it moves, but not trickle', async t => {
      const { client, next } = await start(t)
      const failed = assert.rejects(client.get(), { name: 'HttpTimeoutError', message: `no answer within ${DEADLINE_MS} ms` })
      const { answer } = await next()
      client.clock.advance(DEADLINE_MS - 1)
      answer(`HTTP/1.1 200 OK\r\nContent-Length: ${MB}\r\n\r\nx`)
      await once(client.clock.events, 'scheduled')
      const reads = [t.mock.method(ResponseReader.prototype, 'written'), t.mock.method(ResponseReader.prototype, 'push')]
      const arrived = (): number =>
        reads
          .flatMap(({ mock }) => mock.calls.map(({ arguments: [one] }) => (typeof one === 'number' ? one : one.length)))
          .reduce((a, b) => a + b, 0)
      for (const bytes of [20_000, 20_000, 20_000, 100]) {
        assert.equal(client.clock.timers, 1)
        const before = arrived()
        answer('x'.repeat(bytes))
        while (arrived() < before + bytes) await setImmediate()
        client.clock.advance(DEADLINE_MS)
      }
      await failed
    })

    it('an upload may take long while it moves, and gets time for what the buffers hold', async t => {
      const { client, next } = await start(t)
      const response = client.put(new Uint8Array(LARGE_BYTES))
      const { socket, answer } = await next()
      let read = 0
      const count = (bytes: Buffer): void => {
        read += bytes.length
        client.clock.advance((bytes.length / MB) * 1500)
        if (read > LARGE_BYTES - 65_536) socket.emit('nearly all')
      }
      await Promise.race([once(socket.on('data', count).resume(), 'nearly all'), response])
      assert.ok(client.clock.nowMs > DEADLINE_MS + LARGE_BYTES / 1024)
      answer(ok('stored'))
      assert.equal(text((await response).body), 'stored')
    })

    it('closing rejects requests that run, wait or come later, and leaves no timer', async t => {
      const { client, next } = await start(t)
      await exchange(client, next)
      const failed = [client.get(), client.get()].map(response => assert.rejects(response, /the store is closed/))
      await next()
      client.pool.close()
      await Promise.all([...failed, assert.rejects(client.get(), /the store is closed/)])
      assert.equal(client.clock.timers, 0)
    })
  })
}

describe('connections that die in silence', { timeout: 60_000 }, () => {
  /** A name with two hosts, and three idle connections to the first. */
  const start = async t => {
    const first = await rawServer(t, null)
    const second = await rawServer(t, null, '127.0.0.2', first.port)
    const addresses = ['127.0.0.1', '127.0.0.2'].map(address => ({ address, family: 4 }))
    t.mock.method(dns, 'lookup', (_name, _options, done) => process.nextTick(done, null, addresses))
    const client = new Client(t, `http://store.test:${first.port}`, 8, true)
    const send = async server => ({ response: client.get(), ...(await server.next()) })
    const finish = async ({ answer, response }) => {
      answer(ok('fine'))
      assert.equal(text((await response).body), 'fine')
    }
    const pass = ms => Array.from({ length: ms / 100 }, () => client.clock.advance(100))
    const idle = [await send(first), await send(first), await send(first)]
    await Promise.all(idle.map(finish))
    return { client, first, second, idle, send, finish, pass }
  }

  it('are all closed after two seconds, and the next request goes to another host', async t => {
    const { first, second, idle, send, finish, pass } = await start(t)
    const early = await send(first)
    pass(2000)
    const late = await send(first)
    pass(200)
    await Promise.all([early, late].map(({ response }) => assert.rejects(response, HttpTimeoutError)))
    await Promise.all(idle.map(({ socket, closed }) => socket.resume() && closed))
    await finish(await send(second))
  })

  it('are not suspected while one of them answers, nor afterwards on a store that has been slow', async t => {
    const { first, send, finish, pass } = await start(t)
    const slow = await send(first)
    for (let i = 0; i < 3; i++) {
      pass(1500)
      await finish(await send(first))
    }
    await finish(slow)
    const alone = await send(first)
    pass(4500)
    await finish(alone)
  })

  it('do not take an upload with them that still has time', async t => {
    const { client, first, send, finish, pass } = await start(t)
    const upload = { response: client.put(new Uint8Array(MB)), ...(await first.next()) }
    const late = await send(first)
    pass(2200)
    await assert.rejects(late.response, HttpTimeoutError)
    await finish(upload)
  })

  it('are not suspected because this process has stood still', async t => {
    const { client, first, send, finish } = await start(t)
    const request = await send(first)
    client.clock.advance(4000)
    await finish(request)
  })

  it('a new connection has its whole timeout, unless another host answers meanwhile', async t => {
    const { first, second, send, finish, pass } = await start(t)
    pass(10_000)
    const hanging = await send(first)
    pass(3000)
    const refused = await send(first)
    refused.answer('HTTP/1.1 503 Unavailable\r\nContent-Length: 0\r\n\r\n')
    assert.equal((await refused.response).status, 503)
    await finish(await send(second))
    pass(400)
    await assert.rejects(hanging.response, /within 3400 ms/)
  })
})

describe('names and certificates', { timeout: 60_000 }, () => {
  /** As with S3, a name has several addresses. The server does not listen on the first, so Node makes a second socket. */
  const resolveNames = (t: TestContext): void => {
    const addresses = [
      { address: '::1', family: 6 },
      { address: '127.0.0.1', family: 4 },
    ]
    t.mock.method(dns, 'lookup', (_name: string, _options: unknown, done: (error: null, found: unknown) => void) =>
      process.nextTick(done, null, addresses),
    )
  }

  it('a server is found at the second address of its name, and is told the name', async t => {
    const { port, next } = await rawServer(t, certificate)
    resolveNames(t)
    const response = new Client(t, `https://bucket.store.test:${port}`).get()
    const { socket, answer } = await next()
    answer(ok('x'.repeat(MB)))
    assert.equal((socket as TLSSocket).servername, 'bucket.store.test')
    assert.equal(text((await response).body), 'x'.repeat(MB))
  })

  it('a server with a wrong certificate gets no byte of the request', async t => {
    const cases = [
      ['other.store.test', certificate, 'ERR_TLS_CERT_ALTNAME_INVALID'],
      ['localhost', await (await createAuthority('Unknown')).issue(subject), 'UNABLE_TO_VERIFY_LEAF_SIGNATURE'],
      ['localhost', await authority.issue(subject, { notAfter: new Date(Date.now() - 60_000) }), 'CERT_HAS_EXPIRED'],
    ] as const
    for (const [host, wrong, code] of cases) {
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        const { promise: received, resolve } = Promise.withResolvers<number>()
        const server = createTlsServer({ ...wrong, maxVersion }, socket => {
          socket.on('data', (bytes: Buffer) => resolve(bytes.length))
          socket.on('error', () => undefined).on('close', () => resolve(0))
        })
        const port = await listen(
          t,
          server.on('tlsClientError', () => resolve(0)),
        )
        resolveNames(t)
        await assert.rejects(new Client(t, `https://${host}:${port}`).put(new Uint8Array(10)), { code })
        t.mock.restoreAll()
        assert.equal(await received, 0)
      }
    }
  })

  it('a request that is given up is cut off while its body is in use; once it is sent, it has a second to end', async t => {
    const { port, next } = await rawServer(t, null)
    const { pool, clock } = new Client(t, `http://127.0.0.1:${port}`)
    const giveUp = async (bytes: number): Promise<{ response: Promise<HttpResponse>; arrival: Arrival }> => {
      const abort = new AbortController()
      const response = pool.request({ method: 'PUT', path: '/', headers: {}, body: [new Uint8Array(bytes)], signal: abort.signal })
      const arrival = await next()
      abort.abort()
      return { response, arrival }
    }
    await assert.rejects((await giveUp(LARGE_BYTES)).response, /given up/)
    const answered = await giveUp(10)
    answered.arrival.answer(ok(''))
    assert.equal((await answered.response).status, 200)
    const silent = await giveUp(10)
    assert.equal(silent.arrival.connection, answered.arrival.connection)
    clock.advance(1000)
    await assert.rejects(silent.response, HttpTimeoutError)
  })

  it('a header cannot carry a second one', async t => {
    const { pool } = new Client(t, 'http://127.0.0.1:1')
    await assert.rejects(pool.request({ method: 'GET', path: '/', headers: { host: 'a\r\nb: c' }, body: [] }), /does not allow/)
  })
})
