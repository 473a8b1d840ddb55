/** The SASL authentication of one connection, and the limits on what its client may send until that has succeeded. */
import { Buffer } from 'node:buffer'
import type { Logger } from '../logging/logging.ts'
import { SaslSession } from '../security/sasl-session.ts'
import type { SaslOptions } from '../security/sasl-session.ts'
import type { Attempt } from './authentication-queue.ts'
import type { Client } from './connection-options.ts'
import type { Exchange } from './exchange.ts'
import type { FrameAssembler } from './frame-assembler.ts'

interface LoginOwner {
  readonly clientHost: string
  readonly log: Logger
  /** Called for a request that needs an authenticated client, before that request ends the connection. */
  refused(reason: string): void
  holdLater(): () => void
}

export class ConnectionLogin {
  /** Null if the listener has no SASL. */
  readonly session: SaslSession | null
  readonly #frames: FrameAssembler
  readonly #owner: LoginOwner
  /** Null once the client is authenticated. */
  #attempt: Attempt | null

  constructor({ sasl, attempt }: Client, frames: FrameAssembler, owner: LoginOwner) {
    this.#frames = frames
    this.#owner = owner
    this.#attempt = attempt
    this.session = sasl === null ? null : this.#begin(sasl)
  }

  /** To be called after each read. Returns false if a client without authentication has sent more than one frame and `slackBytes`. */
  received(totalBytes: number, slackBytes: number): boolean {
    if (this.#attempt === null) return true
    if (totalBytes > this.#frames.bytesMax + slackBytes) return false
    this.#attempt.received(totalBytes)
    return true
  }

  /** Returns whether the frame is a request that the client may send in this state of its authentication. */
  admits(frame: Buffer, exchange: Exchange, nowMs: number): boolean {
    const { session } = this
    if (session === null) return true
    const admission = session.admit((frame[0]! << 8) | frame[1]!, nowMs)
    if (admission === 'request') return true
    if (admission === 'token') {
      void this.#authenticate(session, frame, exchange)
      return false
    }
    this.#owner.refused(admission.refused)
    exchange.abandon(admission.refused)
    return false
  }

  #begin(sasl: SaslOptions): SaslSession {
    const frameBytesMax = this.#frames.bytesMax
    this.#frames.bytesMax = Math.min(frameBytesMax, sasl.frameBytesMax)
    // Tokens without a header can be short.
    this.#frames.bytesMin = 1
    return new SaslSession(sasl, this.#owner.clientHost, () => {
      this.#frames.bytesMax = frameBytesMax
      this.#attempt?.succeeded()
      this.#attempt = null
    })
  }

  /** Answers a SASL token that came without a request header (SaslHandshake v0). The response has no header either. */
  async #authenticate(session: SaslSession, token: Buffer, exchange: Exchange): Promise<void> {
    const release = this.#owner.holdLater()
    try {
      const answer = await session.authenticate(token)
      if (answer === null || answer.failure !== null) return exchange.abandon('authentication failed')
      const length = Buffer.alloc(4)
      length.writeInt32BE(answer.token.length)
      exchange.finish([length, answer.token])
    } catch (error) {
      this.#owner.log.error({ err: error, client: this.#owner.clientHost }, 'an authentication failed unexpectedly')
      exchange.abandon('internal error')
    } finally {
      release()
    }
  }
}
