/** Chooses among the addresses of a server's name, such as the hosts of a distributed MinIO: those that have failed come last (ADR 18). */
import dns from 'node:dns'
import type { LookupFunction } from 'node:net'

/** The name of an S3 bucket has other addresses every few seconds, so old failures are forgotten. */
const FAILED_MAX = 64

export class Addresses {
  /** In the order of their last failures. */
  #failed: string[] = []
  #count = 1

  /** Whether the name had more than one address at the last lookup. */
  get areSeveral(): boolean {
    return this.#count > 1
  }

  /** For `net.connect`, which tries the addresses in this order. */
  readonly lookup: LookupFunction = (name, options, done) => {
    dns.lookup(name, { ...options, all: true }, (error, found) => {
      if (error !== null) return done(error, [])
      this.#count = found.length
      const sorted = found.toSorted((a, b) => this.#failed.indexOf(a.address) - this.#failed.indexOf(b.address))
      if (options.all === true) done(null, sorted)
      else done(null, sorted[0]!.address, sorted[0]!.family)
    })
  }

  failed(address: string | undefined): void {
    if (address !== undefined) this.#failed = [...this.#failed.filter(other => other !== address), address].slice(-FAILED_MAX)
  }
}
