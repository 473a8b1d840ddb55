/**
 * The leader's side of reads through the store. For a broker in another zone, it puts *places* (the locations of batches in the store) into
 * the `records` of a Fetch response (docs/internals/FORMATS.md, "Requests between brokers").
 */
import type { LanePlace, Places, TablePlaces } from '../../storage/partition/places.ts'
import type { Offset } from '../../storage/types.ts'

/** The records of one partition, as places or bytes. Only the batches from `fromOffset` on count, as far as they fit into `maxBytes`. */
export interface Placed {
  readonly fromOffset: Offset
  readonly maxBytes: number
  /** Whether the leader has these records in memory. */
  readonly isRecent: boolean
  readonly parts: readonly (LanePlace | Uint8Array)[]
  readonly table?: TablePlaces
}

export interface PlacedRead {
  readonly places: Places
  /** The same batches, one in each chunk, or none if they are not in memory. */
  readonly chunks: readonly Uint8Array[]
  readonly fetchOffset: Offset
  readonly bytes: number
}

type Extent = [brokerId: number, incarnation: number, seq: number, start: number, end: number, firstOffset: Offset, lastOffset: Offset]
/** In `parts`, a number stands for that many bytes of batches, which follow the header. */
type Header = [fromOffset: Offset, maxBytes: number, isRecent: boolean, parts: (Extent | number)[], table?: TablePlaces]

/** The first byte of encoded places. No batch begins with it, because a batch begins with its offset, which is not negative. */
const MARK = 0xff
const PREFIX_BYTES = 5
/** A GET costs as much as sending this many bytes between zones: $0.0004 for a thousand GETs, against $0.02 for a GiB. */
const GET_BYTES = 21 * 1024
const SEGMENTS_MAX = 4096

const choices = new WeakMap<object, PlaceChoice>()

/** Returns the broker's only `PlaceChoice`. It is shared because the fetches of all consumers of a zone count together. */
export function placeChoiceOf(broker: object): PlaceChoice {
  return choices.getOrInsertComputed(broker, () => new PlaceChoice())
}

/** Decides for each segment and zone whether a GET is cheaper than the network. */
export class PlaceChoice {
  /** Bytes that the zone has asked for so far, by zone and segment, the oldest first. */
  readonly #demand = new Map<string, number>()

  /** Adds the bytes of `places` to the zone's demand. Must be called for all partitions of a response before `records`. */
  note(zone: string, places: Places): void {
    if (places.kind === 'table') return
    for (const place of places.extents) {
      const key = keyOf(zone, place)
      this.#demand.set(key, (this.#demand.get(key) ?? 0) + place.end - place.start)
      if (this.#demand.size > SEGMENTS_MAX) this.#demand.delete(this.#demand.keys().next().value!)
    }
  }

  /** Returns the partition's `records` field. Batches that are not in memory cost a GET in any case, so they are always sent as places. */
  records(zone: string, { places, chunks, fetchOffset, bytes }: PlacedRead): readonly Uint8Array[] {
    if (places.kind === 'table') return [encode([fetchOffset, bytes, false, [], places])]
    const parts: (Extent | number)[] = []
    const inline: Uint8Array[] = []
    let next = 0
    for (const place of places.extents) {
      const { lane, seq, start, end, firstOffset, lastOffset } = place
      const isSent = chunks.length > 0 && (this.#demand.get(keyOf(zone, place)) ?? 0) < GET_BYTES
      parts.push(isSent ? end - start : [lane.brokerId, lane.incarnation, seq, start, end, firstOffset, lastOffset])
      for (let at = start; at < end && next < chunks.length; at += chunks[next++]!.length) if (isSent) inline.push(chunks[next]!)
    }
    return chunks.length > 0 && inline.length === chunks.length
      ? chunks
      : [encode([fetchOffset, bytes, chunks.length > 0, parts]), ...inline]
  }
}

/** Whether `records` holds places. They must come from a decoded response, which has them in one chunk. */
export function hasPlaces(records: readonly Uint8Array[] | null | undefined): boolean {
  return records?.[0]?.[0] === MARK
}

export function decodePlaces(records: Uint8Array): Placed {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.length)
  let at = PREFIX_BYTES + bytes.readUInt32BE(1)
  const [fromOffset, maxBytes, isRecent, encoded, table] = JSON.parse(bytes.toString('utf8', PREFIX_BYTES, at)) as Header
  const parts = encoded.map(part => {
    if (typeof part === 'number') return bytes.subarray(at, (at += part))
    const [brokerId, incarnation, seq, start, end, firstOffset, lastOffset] = part
    return { lane: { brokerId, incarnation }, seq, start, end, firstOffset, lastOffset }
  })
  return { fromOffset, maxBytes, isRecent, parts, ...(table !== undefined && { table }) }
}

function encode(header: Header): Uint8Array {
  const bytes = Buffer.from(' '.repeat(PREFIX_BYTES) + JSON.stringify(header))
  bytes[0] = MARK
  bytes.writeUInt32BE(bytes.length - PREFIX_BYTES, 1)
  return bytes
}

function keyOf(zone: string, { lane, seq }: LanePlace): string {
  return `${lane.incarnation}/${seq}/${zone}`
}
