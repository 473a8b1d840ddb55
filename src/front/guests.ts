/**
 * The leader's side of a forwarding connection, where a *guest* represents a client of the front. A forwarded request passes the dispatcher
 * like any other, with the principal and host of its client, so that limits, ACLs and the audit log apply as they do to direct clients. So
 * does the check that this broker is still the leader before it sends an error that makes a client give up.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema/api.ts'
import type { ApiHandler, Broker } from '../api/common/services.ts'
import { cutOffReason } from '../server/dispatch.ts'
import type { Dispatcher, RegisteredHandler } from '../server/dispatch.ts'
import { Exchange } from '../server/exchange.ts'
import { Guest } from '../server/guest.ts'
import type { RequestContext } from '../server/handler.ts'
import { EndStream, Forward } from './envelope.ts'
import type { Envelope, HandleFrame, Reply } from './envelope.ts'
import type { Front } from './front.ts'
import { parcelHandlers } from './parcels/receiver.ts'
import { readPlaces } from './place-reads.ts'

const LENGTH_BYTES = 4

/** Returns the handlers for requests from fronts. `dispatcher` returns the dispatcher with which these handlers are registered. */
export function forwardingHandlers(
  dispatcher: () => Pick<Dispatcher, 'dispatch'>,
  { budget, places }: Pick<Front, 'budget' | 'places'>,
): RegisteredHandler[] {
  /**
   * The guests, by the signal of their forwarding connection, and then by stream: the number that stands for one client on that connection.
   */
  const guests = new WeakMap<AbortSignal, Map<number, Guest>>()

  const guestOf = ({ stream, user, clientHost, software }: Envelope, { env }: Broker, peer: RequestContext): Guest => {
    const { signal, endpoint } = peer
    if (!guests.has(signal)) {
      guests.set(signal, new Map())
      signal.addEventListener('abort', () => {
        for (const guest of guests.get(signal)!.values()) guest.end()
      })
    }
    const known = guests.get(signal)!.get(stream)
    if (known !== undefined) return known
    const principal = { type: 'User', name: user } as const
    const connectionId = `${peer.connectionId}/${stream}`
    const client = { endpoint, principal, clientHost, connectionId, clientSoftware: { name: software, version: '' } }
    const guest = new Guest(client, peer, env.clock)
    guests.get(signal)!.set(stream, guest)
    if (signal.aborted) guest.end()
    return guest
  }

  const handleFrame: HandleFrame = (envelope, frame, broker, peer) => {
    const guest = guestOf(envelope, broker, peer)
    const exchange = new Exchange(guest, frame.length)
    exchange.transactionStartMs = envelope.transactionStartMs?.[0] ?? null
    exchange.routedAtVersion = envelope.journalVersion
    exchange.placesZone = envelope.placesZone || null
    if ('frame' in envelope) exchange.shareMemory(peer.memory)
    else exchange.ownMemory(frame)
    const { promise, resolve } = Promise.withResolvers<Reply | null>()
    const dispatch = (): void => {
      // The front repeats requests that got no response, so one that started this late could overtake later requests.
      if (peer.signal.aborted) exchange.abandon('the link is closing')
      else dispatcher().dispatch(frame.subarray(LENGTH_BYTES), exchange, broker.env.clock.monotonic())
    }
    catchUp(guest, envelope.journalVersion, broker)
    guest.start(exchange, dispatch, () => resolve(replyOf(exchange, peer)))
    return promise
  }

  const forward: ApiHandler<RequestOf<typeof Forward>, Reply> = {
    api: Forward,
    versions: [0, 0],
    handle: (envelope, broker, peer) => handleFrame(envelope, envelope.frame![0]!, broker, peer),
  }

  const endStream: ApiHandler<RequestOf<typeof EndStream>, ResponseOf<typeof EndStream>> = {
    api: EndStream,
    versions: [0, 0],
    handle({ stream }, _broker, { signal }) {
      guests.get(signal)?.get(stream)?.end()
      guests.get(signal)?.delete(stream)
      return {}
    },
  }

  return [
    { ...forward, isForBrokers: true, carriesBatches: true },
    { ...endStream, isForBrokers: true },
    { ...readPlaces(places), isForBrokers: true },
    ...parcelHandlers(handleFrame, budget),
  ]
}

/** Holds the guest's next request back until this broker has read the journal as far as the front has. */
function catchUp(guest: Guest, journalVersion: number, { journal, leaders }: Broker): void {
  if (journal.state.version < journalVersion) void leaders.refresh().then(guest.holdLater())
}

function replyOf({ answer, sent, leadersBusyMs, closeReason }: Exchange, peer: RequestContext): Reply | null {
  if (sent !== null) peer.whenSent(sent)
  if (answer !== null && answer !== undefined) return { frame: answer, busyMs: leadersBusyMs }
  if (closeReason !== cutOffReason && !peer.signal.aborted) return { errorCode: KafkaError.INVALID_REQUEST }
  // As for a direct client, nothing that follows is answered.
  peer.connection!.end(closeReason)
  return null
}
