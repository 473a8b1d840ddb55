/** Divides tests into the parts of a stage. Each test is in a part, including those that are added later. */
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'

/** Spreads each folder evenly over the parts, so that a part has most features, and a new file moves only files of its own folder. */
export function partsOfFiles(count: number, files: readonly string[]): string[][] {
  const parts = Array.from({ length: count }, (): string[] => [])
  for (const [folder, inFolder] of Map.groupBy(files.toSorted(), file => dirname(file))) {
    for (const [index, file] of inFolder.entries()) parts[(crc32(folder) + index) % count]!.push(file)
  }
  // Without files, `node --test` would run all that it finds.
  if (parts.some(part => part.length === 0)) throw new Error(`too few files for ${count} parts: ${files.join(' ')}`)
  return parts
}

/** Returns a flag of `node --test` for each pattern of test names, and a last one for all other tests. */
export function partsOfTests(...patterns: string[]): string[] {
  return [...patterns.map(pattern => `--test-name-pattern='${pattern}'`), `--test-skip-pattern='${patterns.join('|')}'`]
}
