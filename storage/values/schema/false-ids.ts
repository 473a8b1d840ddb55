/** Common values without a schema whose first five bytes look like the id of one, and whose other bytes often fit that schema. */

/** Whether the bytes are big-endian numbers of 64 bits below 2^48, such as counts or times as Kafka's LongSerializer writes them. */
export function areLongs(bytes: Uint8Array, start: number, end: number): boolean {
  if (end === start || (end - start) % 8 !== 0) return false
  for (let at = start; at < end; at += 8) if (bytes[at] !== 0 || bytes[at + 1] !== 0) return false
  return true
}

/** Whether the bytes are a frame of gRPC: a zero, the length `id`, and a Protobuf message, whose first tag is 8 or more. */
export function isGrpcFrame(bytes: Uint8Array, start: number, end: number, id: number): boolean {
  return id === end - start - 5 && id > 0 && bytes[start + 5]! >= 8
}
