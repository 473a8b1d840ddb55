/** Settings for client connections: how many there may be, and what resources each may use. */
import { integer, kafka, long } from './setting.ts'

const MiB = 1024 * 1024
const minuteMs = 60_000
const int32Max = 2_147_483_647

/** The limits that each listener can override. */
export const listenerLimitSettings = {
  'max.connections': kafka(
    integer(10_000, 1, int32Max, 'Maximum number of concurrent client connections. Additional connections are closed.'),
  ),
  'max.connection.creation.rate': kafka(
    integer(
      int32Max,
      1,
      int32Max,
      'Maximum rate of new client connections, per second. Connections above it are delayed by up to ten seconds.',
    ),
  ),
  'max.connection.failure.rate': integer(
    20,
    1,
    int32Max,
    'Maximum rate of connections that fail TLS or SASL, per second and listener. Above it, new connections are delayed by up to ten seconds. Each IP address from which a client has authenticated has its own limit; all other addresses share one.',
  ),
}

export const connectionSettings = {
  ...listenerLimitSettings,
  'max.connections.per.ip': kafka(integer(int32Max, 1, int32Max, 'Maximum number of concurrent client connections per IP address.')),
  'connections.max.idle.ms': kafka(
    long(10 * minuteMs, 10, 'Idle timeout: a connection that sends no complete request for this many milliseconds is closed.'),
  ),
  // The maximum is below 0x16030000, so that the first bytes of TLS or HTTP are never mistaken for a valid request length.
  'socket.request.max.bytes': kafka(
    integer(100 * MiB, 1024, 256 * MiB, 'Maximum request size in bytes. A larger request closes the connection.'),
  ),
  'queued.max.request.bytes': kafka(
    long(
      128 * MiB,
      1024,
      'Memory limit for in-flight requests and unsent responses across all connections, in bytes. At the limit, the broker stops reading requests.',
    ),
  ),
  'connection.inflight.max': integer(
    64,
    1,
    10_000,
    'Maximum number of requests processed concurrently per connection. If unset, Produce and OffsetCommit requests that are waiting for the object store are not counted; queued.max.request.bytes limits them instead.',
  ),
}
