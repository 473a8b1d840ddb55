/**
 * Works around a hang in librdkafka, which remembers the coordinator of the group to which it sends the offsets of transactions. It drops a
 * broker that has left the cluster, and all brokers when it has lost all connections. It then waits without a time limit after
 * AddOffsetsToTxn, and looks for the coordinator only when one of its connections opens or closes (confluentinc/librdkafka#5511). So the
 * front closes a connection that falls silent after AddOffsetsToTxn, if the connection is new or the brokers have changed since its last
 * transaction (ADR 6).
 */
import type { Timer } from '../../../storage/env.ts'
import type { Broker } from '../../api/common/services.ts'
import type { ClientConnection } from '../../server/handler.ts'

/** librdkafka looks for the coordinator at most once a second. */
const SILENCE_MS = 1500
const CHECK_MS = 500

/** The last AddOffsetsToTxn of a connection. */
interface Watch {
  readonly transactionalId: string
  /** The group id and the live brokers at the time of the request. */
  readonly view: string
  /** The last view in which a transaction of the connection went on. A request that was refused and is repeated proves nothing. */
  known: string | undefined
  timer: Timer
}

export class StaleCoordinators {
  readonly #broker: Pick<Broker, 'leaders' | 'env'>
  readonly #last = new WeakMap<ClientConnection, Watch>()
  /** The watches whose timer is running, by transactional id. */
  readonly #running = new Map<string, Watch>()

  constructor(broker: Pick<Broker, 'leaders' | 'env'>) {
    this.#broker = broker
  }

  /** To be called for AddOffsetsToTxn; starts to watch the connection. `signal` is the connection's abort signal. */
  addsOffsets(connection: ClientConnection, signal: AbortSignal, transactionalId: string, groupId: string): void {
    const { leaders, env } = this.#broker
    const view = (): string => [groupId, ...leaders.brokers().map(({ incarnation }) => incarnation)].join()
    const previous = this.#last.get(connection)
    this.#stop(previous)
    this.#stop(this.#running.get(transactionalId))
    const check = (): void => {
      if (!signal.aborted && (connection.idleMs < SILENCE_MS || view() === watch.known)) {
        watch.timer = env.clock.schedule(CHECK_MS, check)
        return
      }
      this.#stop(watch)
      if (!signal.aborted) connection.end('the client may wait for a coordinator that it has dropped')
    }
    const watch: Watch = { transactionalId, view: view(), known: previous?.known, timer: env.clock.schedule(SILENCE_MS, check) }
    this.#last.set(connection, watch)
    this.#running.set(transactionalId, watch)
  }

  /** Stops watching a transaction. To be called for TxnOffsetCommit and also EndTxn, because the former may go to another broker. */
  goesOn(transactionalId: string): void {
    const watch = this.#running.get(transactionalId)
    if (watch !== undefined) watch.known = watch.view
    this.#stop(watch)
  }

  #stop(watch: Watch | undefined): void {
    if (watch === undefined) return
    watch.timer.cancel()
    if (this.#running.get(watch.transactionalId) === watch) this.#running.delete(watch.transactionalId)
  }
}
