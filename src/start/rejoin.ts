/** What a broker needs between a fence and its next incarnation (ADR 3). */
import { hostname } from 'node:os'
import type { Clock } from '../../storage/env.ts'
import { Journal } from '../../storage/journal/journal.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { SupersededError } from '../../storage/recovery/recovery.ts'
import type { RunningBroker } from '../broker.ts'
import type { Config } from '../config/settings.ts'
import type { HttpServer } from '../http/http-server.ts'
import type { Logger } from '../logging/logging.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { realEnv } from '../runtime/real-env.ts'
import { openHttp } from '../wiring/open-http.ts'

const PAUSE_MS = 500
const PAUSE_MS_MAX = 10_000
/** After this time without a failure, the next try needs no pause. */
const CALM_MS = 60_000

/** The pauses before the tries to join: none at first, and then growing ones. */
export class Pauses {
  #nextMs = 0
  #lastMs = -Infinity
  readonly #clock: Clock

  constructor(clock: Clock = realEnv.clock) {
    this.#clock = clock
  }

  next(): number {
    const nowMs = this.#clock.monotonic()
    const pauseMs = nowMs - this.#lastMs > CALM_MS ? 0 : this.#nextMs
    this.#nextMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS, 2 * pauseMs))
    this.#lastMs = nowMs
    return pauseMs
  }
}

/**
 * A start replaces any process with the same node id. This check keeps a broker that rejoins from replacing one that was started in its
 * place.
 */
export class NodeIdCheck {
  readonly #last: Pick<RunningBroker, 'nodeId' | 'incarnation'>
  /**
   * Whether the check has passed once. After that, a failed start of this process may have left an incarnation, recognized by host name and
   * pid. Before that, a match is not trusted, since a new pod would have the same host name and pid.
   */
  #hasPassed = false

  constructor({ nodeId, incarnation }: RunningBroker) {
    this.#last = { nodeId, incarnation }
  }

  /** Waits for the store until the signal aborts. Rejects with SupersededError if another process has taken the node id, or with StoreError. */
  async assertFree(store: ObjectStore, signal: AbortSignal): Promise<void> {
    const { state } = await Journal.open(store, realEnv, {}, signal)
    for (const { brokerId, incarnation, host } of state.incarnations.values()) {
      const isOwn = this.#hasPassed && host['host'] === hostname() && host['pid'] === String(process.pid)
      if (brokerId === this.#last.nodeId && incarnation > this.#last.incarnation && !isOwn)
        throw new SupersededError(this.#last.incarnation)
    }
    this.#hasPassed = true
  }
}

/** Serves health and metrics on the HTTP port while there is no broker. Null if there is no port, or if it cannot be used. */
export function openWaitingPort(config: Config, log: Logger, metrics: Metrics, reason: string): Promise<HttpServer | null> {
  metrics.watch({ isReady: () => 0 })
  const source = { notReady: () => reason, topics: () => [], elsewhere: () => [], topic: () => null, versions: async () => null }
  return openHttp({ config, clock: realEnv.clock, log, metrics, source, broker: () => null }).catch((err: unknown) => {
    log.warn({ err }, 'the HTTP port is closed until the broker has joined again')
    return null
  })
}
