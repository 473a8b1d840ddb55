// The public type of the package. scripts/build-package.js copies it into the declarations, so it imports nothing.

/** A broker that runs in this process. It keeps the process alive until it is stopped. */
export interface Broker extends AsyncDisposable {
  /** `host:port` of the first listener, as clients are told it: the bootstrap server. */
  readonly address: string
  /** `host:port` of each listener, by its name. */
  readonly listeners: Readonly<Record<string, string>>
  /** The URL of the console, the HTTP API and the metrics, without a final slash. Null with `http: 'off'`. */
  readonly url: string | null
  /** Resolves when the broker has stopped: to null after an orderly stop, otherwise to the reason, such as another broker with its node id. Never rejects. */
  readonly stopped: Promise<Error | null>
  /**
   * Writes the acknowledged records to their tables, closes the ports and ends the threads. Can be called again. Rejects if that takes
   * longer than `shutdown.timeout.ms`.
   */
  stop(): Promise<void>
}
