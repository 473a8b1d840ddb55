/** Size of a batch that is rebuilt from rows, before compression. Apart from the decoder, which the main thread does not load. */
export const batchBytesTargetDefault = 256 * 1024
