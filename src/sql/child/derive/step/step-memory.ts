/**
 * The large buffers of a step of a derived topic, which are kept for the next step. V8 answers each 64 MiB of new buffers with a full
 * garbage collection, which would take as long as the steps themselves.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { BatchBuilder } from '../../../../../protocol/records/encoder.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'

const BYTES_KEPT = 32 * 1024 * 1024
/** The input grows by at least this much, so that it seldom has to. */
const SLACK_BYTES = 1024 * 1024
const BUILDERS_KEPT = 16

let spare: StepMemory | null = null

export class StepMemory {
  /** For the JSON of Avro and Protobuf messages. */
  readonly documents = new PrintedBytes()
  #input = Buffer.alloc(0)
  readonly #builders: BatchBuilder[] = []
  #buildersInUse = 0

  /** Nothing that `work` takes from the memory is valid after it. */
  static async lend<T>(work: (memory: StepMemory) => Promise<T>): Promise<T> {
    const memory = spare ?? new StepMemory()
    spare = null
    try {
      return await work(memory)
    } finally {
      while (memory.#buildersInUse > 0) memory.#builders[--memory.#buildersInUse]!.forgetSources()
      const bytes = memory.#input.length + memory.documents.bytes.length
      if (memory.#builders.reduce((sum, { capacity }) => sum + capacity, bytes) <= BYTES_KEPT) spare = memory
    }
  }

  read(path: string): Uint8Array {
    const file = openSync(path, 'r')
    try {
      const { size } = fstatSync(file)
      if (size > this.#input.length) this.#input = Buffer.allocUnsafeSlow(size + SLACK_BYTES)
      for (let at = 0, count = 0; at < size; at += count)
        if ((count = readSync(file, this.#input, at, size - at, at)) === 0) throw new Error(`${path} is cut off`)
      return this.#input.subarray(0, size)
    } finally {
      closeSync(file)
    }
  }

  /** Returns an empty builder. `capacity` is the expected size of a batch. */
  builder(capacity: number): BatchBuilder {
    const options = { baseOffset: 0 }
    if (this.#buildersInUse === BUILDERS_KEPT) return new BatchBuilder(options, capacity)
    const builder = (this.#builders[this.#buildersInUse++] ??= new BatchBuilder(options, capacity))
    builder.reset(options)
    return builder
  }
}
