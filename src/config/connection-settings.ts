/** Settings for client connections: how many there may be, and what resources each may use. */
import { integer, kafka, long } from './setting.ts'

const MiB = 1024 * 1024
const minuteMs = 60_000
const int32Max = 2_147_483_647

/** The limits that each listener can override. */
export const listenerLimitSettings = {
  'max.connections': kafka(integer(10_000, 1, int32Max, 'Most client connections at a time. Further ones are closed.')),
  'max.connection.creation.rate': kafka(
    integer(int32Max, 1, int32Max, 'Most new client connections per second. Further ones wait, for at most ten seconds.'),
  ),
  'max.connection.failure.rate': integer(
    20,
    1,
    int32Max,
    'Most connections per second that fail TLS or SASL on a listener. Further ones wait, for at most ten seconds. Each address from which a client has authenticated has this rate for itself; all others share it.',
  ),
}

export const connectionSettings = {
  ...listenerLimitSettings,
  'max.connections.per.ip': kafka(integer(int32Max, 1, int32Max, 'Most client connections from one IP address at a time.')),
  'connections.max.idle.ms': kafka(long(10 * minuteMs, 10, 'Milliseconds after which a connection without a complete request is closed.')),
  // The maximum is below 0x16030000, so that the first bytes of TLS or HTTP are never mistaken for a valid request length.
  'socket.request.max.bytes': kafka(integer(100 * MiB, 1024, 256 * MiB, 'Largest request in bytes. A larger one closes its connection.')),
  'queued.max.request.bytes': kafka(
    long(
      128 * MiB,
      1024,
      'Memory in bytes for requests in progress and unsent responses of all connections. Above it no further requests are read.',
    ),
  ),
  'connection.inflight.max': integer(
    64,
    1,
    10_000,
    'Most requests of one connection that are processed at a time. Unless it is set, Produce and OffsetCommit requests that wait for the store do not count: queued.max.request.bytes limits them.',
  ),
}
