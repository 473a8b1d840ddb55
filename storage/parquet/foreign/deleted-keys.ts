/** Collects the keys of rows that were deleted from an attached table. A key that no other row has becomes a tombstone. */
import { Binary, Table, tableFromIPC, tableToIPC, vectorFromArray } from 'apache-arrow'
import type { RangeReader } from '../byte-source.ts'
import type { DeltaField } from './json-text.ts'
import { mayHaveKeys } from './key-bounds.ts'
import { parquetLibrary } from '../library-on-demand.ts'
import type { FileOffsets, MessageShape } from './rows-as-records.ts'
import { openScanned, scanRows } from './scan-rows.ts'
import type { Scan } from './scan-rows.ts'
import { bytesOf } from './cell-printers.ts'
import { keyPrinter } from './selected-cells.ts'
import { columnsOf } from './selections.ts'
import type { Selection } from './selections.ts'

export interface DeletedKeys {
  /** Parquet with the binary column `key`. */
  readonly file: Uint8Array
  readonly count: number
  /** False if there were more keys than `KEY_BYTES_MAX` allows. */
  readonly isComplete: boolean
}

export interface AbsentKeysOptions {
  readonly keys: DeletedKeys
  readonly shape: MessageShape
  /** One for each file. */
  readonly places: readonly Pick<FileOffsets, 'partitionValues'>[]
}

/** Memory for the keys of one commit. Each takes its length and `ENTRY_BYTES`. */
const KEY_BYTES_MAX = 128 * 1024 * 1024
const ENTRY_BYTES = 64
const ROW_GROUP_ROWS = 65_536

export class KeySet {
  readonly #keys = new Set<string>()
  #bytes = 0

  /** The bytes of each key as Latin-1. */
  get names(): ReadonlySet<string> {
    return this.#keys
  }

  add(key: Uint8Array | null): void {
    if (key === null || this.#keys.has(nameOf(key))) return
    this.#bytes += key.length + ENTRY_BYTES
    if (this.#bytes <= KEY_BYTES_MAX) this.#keys.add(nameOf(key))
  }

  delete(key: Uint8Array | null): void {
    if (key !== null) this.#keys.delete(nameOf(key))
  }

  /** Returns null if the set is empty. */
  encode(): DeletedKeys | null {
    if (this.#keys.size === 0) return null
    const key = vectorFromArray(
      Array.from(this.#keys, name => Buffer.from(name, 'latin1')),
      new Binary(),
    )
    const file = parquetLibrary().writeTable(tableToIPC(new Table({ key }), 'stream'), 'zstd', ROW_GROUP_ROWS)
    return { file, count: this.#keys.size, isComplete: this.#bytes <= KEY_BYTES_MAX }
  }
}

/** Returns the keys that no row of the files has, or null if there are none. Throws ParquetFormatError, and whatever a reader rejects with. */
export async function absentKeys(
  readers: readonly RangeReader[],
  { keys, shape, places }: AbsentKeysOptions,
  pause = async () => {},
): Promise<DeletedKeys | null> {
  const absent = new KeySet()
  for (const key of tableFromIPC(parquetLibrary().readTable(keys.file)).getChild('key')!) absent.add(key as Uint8Array)
  for (const [i, reader] of readers.entries()) {
    if (absent.names.size === 0) break
    const file = await openScanned(reader)
    await scanRows(file, {
      ...keyScan(shape.key!, shape.fields, places[i]!),
      isWanted: file.isLive,
      mayMatter: mayHaveKeys(absent.names, shape.key!, shape.fields, { footer: file.footer, ...places[i]! }),
      visit: (_, key) => absent.delete(key),
      pause,
    })
  }
  return absent.encode()
}

/** Returns the scan options that read the key of each row, as the bytes that its record has. */
export function keyScan(
  key: Selection,
  fields: readonly DeltaField[],
  place: Pick<FileOffsets, 'partitionValues'>,
): Pick<Scan<Uint8Array | null>, 'fields' | 'valuesOf'> {
  return { fields: columnsOf(fields, key), valuesOf: vectors => bytesOf(keyPrinter(key, fields, vectors, place)) }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}
