/**
 * Runs the jobs that decode rows of a table's data files into record batches, a limited number at once. Partitions that wait for the same
 * small shared file get one *joint* job, so that its row groups are decoded once and not once for each of them.
 */
import { isLasting } from '../delta/locate-files.ts'
import type { DecodeFileOptions, DecodedFile } from '../parquet/decode.ts'
import { ParquetFormatError } from '../parquet/errors.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { messageOf } from '../tasks/message-of.ts'
import { Slots } from '../tasks/slots.ts'
import type { FilePlace, RowSource } from './places.ts'
import { NOTHING_AHEAD, isDecodedJointly, isLargeAndForeign } from './table-files.ts'
import type { Ahead, TableFiles } from './table-files.ts'

/** Most jobs that wait for their files or for the Parquet workers. A flush waits behind them in the workers' queue. */
const JOBS_AT_ONCE = 32
/** Most jobs for shared files that are handed to the workers at once. Other partitions can still join the jobs that wait. */
const JOINT_JOBS_AT_ONCE = 4
/** Most jobs for large files of other programs, whose pages may be of any size. */
const FOREIGN_JOBS_AT_ONCE = 4

export type Decoder = Pick<ParquetCodec, 'decode' | 'decodeSlices'>

interface JointJob {
  readonly slices: DecodeFileOptions[]
  readonly decoded: Promise<readonly DecodedFile[]>
}

export class DecodeJobs {
  readonly #files: TableFiles
  readonly #parquet: Decoder
  readonly #slots = new Slots(JOBS_AT_ONCE)
  readonly #jointSlots = new Slots(JOINT_JOBS_AT_ONCE)
  readonly #foreignSlots = new Slots(FOREIGN_JOBS_AT_ONCE)
  /** Joint jobs that have not begun to decode, by file and deletion vector. */
  readonly #open = new Map<string, JointJob>()

  constructor(files: TableFiles, parquet: Decoder) {
    this.#files = files
    this.#parquet = parquet
  }

  /**
   * Rejects with a ParquetFormatError that names the files, with another error of the Parquet workers, and with FileGoneError, StoreError.
   */
  async decode(source: RowSource, files: readonly FilePlace[], options: DecodeFileOptions, ahead: Ahead): Promise<DecodedFile> {
    const [file] = files
    if (files.length === 1 && isDecodedJointly(file!)) {
      const { slices, decoded } = this.#jointJob(source, file!)
      const index = slices.push(options) - 1
      try {
        return (await decoded)[index]!
      } catch (error) {
        // If a joint job has found damage, that may be in the rows of another partition, so this partition is decoded again by itself.
        if (slices.length === 1 || !isLasting(error)) throw error
      }
    }
    const job = (): Promise<DecodedFile> =>
      this.#reading(source, files, async closers => {
        const inputs = await Promise.all(files.map(one => this.#files.open(source, one, ahead, closers)))
        return await this.#parquet.decode({ ...options, file: inputs, ownsBytes: true })
      })
    return await (files.some(isLargeAndForeign) ? this.#foreignSlots.run(job) : job())
  }

  #jointJob(source: RowSource, file: FilePlace): JointJob {
    const name = `${source.location}/${file.path}/${JSON.stringify(file.deletionVector)}`
    const known = this.#open.get(name)
    if (known !== undefined) return known
    const slices: DecodeFileOptions[] = []
    const decoded = this.#reading(source, [file], async closers => {
      const input = await this.#files
        .open(source, file, NOTHING_AHEAD, closers)
        .then(async opened => (await this.#jointSlots.enter(), opened))
        .finally(() => this.#open.delete(name))
      try {
        if (slices.length === 1) return [await this.#parquet.decode({ ...slices[0]!, file: input, ownsBytes: true })]
        return await this.#parquet.decodeSlices({ file: input, slices, ownsBytes: true })
      } finally {
        this.#jointSlots.leave()
      }
    })
    this.#open.set(name, { slices, decoded })
    return { slices, decoded }
  }

  async #reading<T>(source: RowSource, files: readonly FilePlace[], job: (closers: (() => void)[]) => Promise<T>): Promise<T> {
    const closers: (() => void)[] = []
    try {
      return await this.#slots.run(() => job(closers))
    } catch (error) {
      if (!isLasting(error)) throw error
      // Drop what is cached of the files: the bytes may have been damaged on their way, or the file may be repaired.
      for (const file of files) this.#files.forget(source, file)
      const keys = files.map(({ path }) => `${source.location}/${path}`).join(' or ')
      const message = `the data file ${keys} cannot be read (${messageOf(error)}). Run "bayou doctor --verify" for the remedy`
      throw new ParquetFormatError(message, { cause: error })
    } finally {
      for (const close of closers) close()
    }
  }
}
