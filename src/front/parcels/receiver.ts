/** The leader's side of parcels (ADR 17): it reads byte ranges of parcels, and handles the frames in them that the front points to. */
import { KafkaError } from '../../../protocol/errors.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema/api.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { parcelKey } from '../../../storage/paths.ts'
import type { ApiHandler } from '../../api/common/services.ts'
import type { RegisteredHandler } from '../../server/dispatch.ts'
import type { ForwardingBudget } from '../budget.ts'
import type { HandleFrame } from '../envelope.ts'
import { CloseParcel, ForwardFromParcel, OpenParcel } from './requests.ts'

type HandlerOf<Api extends typeof OpenParcel | typeof ForwardFromParcel | typeof CloseParcel> = ApiHandler<RequestOf<Api>, ResponseOf<Api>>

/**
 * A byte range of a parcel. It counts against the memory budget for forwarded requests until it has been read and closed, and its requests
 * are answered.
 */
interface Range {
  bytes: Uint8Array | null
  holders: number
  readonly free: () => void
}

const ACCOUNT = 'parcels'
const accounts: ReadonlySet<string> = new Set([ACCOUNT])

export function parcelHandlers(handleFrame: HandleFrame, budget: ForwardingBudget): RegisteredHandler[] {
  /** By the signal of their forwarding connection, and by the number of their parcel. */
  const ranges = new WeakMap<AbortSignal, Map<number, Range>>()

  const rangesOf = (peer: AbortSignal): Map<number, Range> => {
    return ranges.getOrInsertComputed(peer, () => {
      peer.addEventListener('abort', () => {
        for (const parcel of rangesOf(peer).keys()) close(peer, parcel)
      })
      return new Map()
    })
  }

  const close = (peer: AbortSignal, parcel: number): void => {
    const range = rangesOf(peer).get(parcel)
    if (range === undefined) return
    rangesOf(peer).delete(parcel)
    range.bytes = null
    release(range)
  }

  const openParcel: HandlerOf<typeof OpenParcel> = {
    api: OpenParcel,
    versions: [0, 0],
    async handle({ incarnation, parcel, start, bytes, crc }, broker, { signal }) {
      if (Math.min(incarnation, parcel, start, bytes - 1) < 0 || signal.aborted || rangesOf(signal).has(parcel))
        return { errorCode: KafkaError.INVALID_REQUEST }
      // Do not wait for budget: after a refusal the requests come over the network, where the connection applies back pressure.
      const lease = budget.covers(bytes) ? budget.take(accounts, bytes) : null
      if (lease === null) return { errorCode: KafkaError.THROTTLING_QUOTA_EXCEEDED }
      const range: Range = { bytes: null, holders: 2, free: () => lease.release(ACCOUNT) }
      rangesOf(signal).set(parcel, range)
      try {
        const read = await broker.engine.store.getRange(parcelKey(incarnation, parcel), start, start + bytes)
        if (read === null) return { errorCode: KafkaError.RESOURCE_NOT_FOUND }
        if (read.length !== bytes || crc32c(read) !== crc) return { errorCode: KafkaError.CORRUPT_MESSAGE }
        range.bytes = read
        return {}
      } catch (error) {
        if (error instanceof StoreError) return { errorCode: KafkaError.KAFKA_STORAGE_ERROR }
        throw error
      } finally {
        release(range)
      }
    },
  }

  const forward: HandlerOf<typeof ForwardFromParcel> = {
    api: ForwardFromParcel,
    versions: [0, 0],
    async handle(pointer, broker, peer) {
      const { parcel, start, bytes } = pointer
      const range = rangesOf(peer.signal).get(parcel)
      if (range?.bytes === undefined || range.bytes === null || start < 0 || bytes <= 0 || start + bytes > range.bytes.length) {
        // The range was read for an earlier connection. Close this one, because later requests must not overtake this request.
        peer.connection!.end('a pointer into a parcel that is not open')
        return null
      }
      // A copy, because one batch in the cache would keep the whole range in memory.
      const frame = Buffer.allocUnsafeSlow(bytes)
      frame.set(range.bytes.subarray(start, start + bytes))
      range.holders++
      try {
        return await handleFrame(pointer, frame, broker, peer)
      } finally {
        release(range)
      }
    },
  }

  const closeParcel: HandlerOf<typeof CloseParcel> = {
    api: CloseParcel,
    versions: [0, 0],
    handle({ parcel }, _broker, { signal }) {
      close(signal, parcel)
      return {}
    },
  }

  return [openParcel, forward, closeParcel].map(handler => ({ ...handler, isForBrokers: true }))
}

function release(range: Range): void {
  if (--range.holders === 0) range.free()
}
