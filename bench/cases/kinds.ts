/** Each kind of JSON on its whole way: from kcat into a typed table, through a merge, and back to kcat. */
import { readFile } from 'node:fs/promises'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { GrowingColumns, encodeGrowing } from '../../storage/flush/growing-columns.ts'
import { joinBody } from '../../storage/objects/keys.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { kindFile, kindTitles, kinds } from '../json-kinds.ts'
import type { Kind } from '../json-kinds.ts'
import type { Numbers } from '../stats.ts'
import type { Case } from './case.ts'
import { andOther, bandwidth, cpuPerGb, withKafka } from './case.ts'
import { fillTable, replay, replayArgs } from './events.ts'
import { MB, Meter, atRest } from './parts.ts'

/** The records of each file that is merged. */
const FLUSH_BYTES = 8 * MB

export const kindCases: readonly Case[] = kinds.map(kindCase)

function kindCase(kind: Kind): Case {
  return {
    name: `kinds-${kind}`,
    theme: 'JSON topics',
    about: `kcat produces 100 MB of JSON (${kindTitles[kind]}) until they are in a table with \`auto\`, and reads them after a new start of Bayou`,
    subjects: andOther(withKafka),
    stores: ['minio'],
    columns: [
      { ...bandwidth, title: 'into the table' },
      { ...bandwidth, key: 'replayMegabytesPerSecond', title: 'replay' },
      cpuPerGb,
      { ...cpuPerGb, key: 'replaySecondsPerGb', title: 'for the replay' },
      { ...cpuPerGb, key: 'mergeSecondsPerGb', title: 'CPU of a merge' },
      { key: 'asBytesPercent', title: 'also stored as bytes', unit: '%', better: 'lower' },
    ],
    async run(context) {
      const megabytes = context.quick ? 20 : 100
      const file = await kindFile(kind, megabytes)
      const lines = (await readFile(file, 'utf8')).trimEnd().split('\n')
      const target = await context.start({ args: replayArgs })
      await fillTable(context, target, 'warm-up', file)
      if (target.subject === 'bayou') await atRest(target)
      const writing = await Meter.start(target)
      const seconds = await fillTable(context, target, 'messages', file)
      const cost = await writing.stop(megabytes)
      const { megabytesPerSecond, cpuSecondsPerGb } = await replay(context, target, 'messages', { file, records: lines.length, megabytes })
      return {
        ...cost,
        megabytesPerSecond: megabytes / seconds,
        replayMegabytesPerSecond: megabytesPerSecond!,
        ...(cpuSecondsPerGb !== undefined && { replaySecondsPerGb: cpuSecondsPerGb }),
        ...(target.subject === 'bayou' && (await mergeOf(lines, megabytes))),
      }
    },
  }
}

/** A broker merges minutes later, so this thread does the same job. Its second merge counts, since the first one warms it up. */
async function mergeOf(lines: readonly string[], megabytes: number): Promise<Numbers> {
  const [parquet, noColumns, files] = [new InlineParquet(), [], [] as Uint8Array[]]
  const encoding = { config: { format: 'auto', columnsMax: 200 }, columns: new GrowingColumns(() => noColumns, 0), lookups: null } as const
  const fileRecords = Math.ceil((lines.length * FLUSH_BYTES) / (megabytes * MB))
  let asBytes = 0
  for (let baseOffset = 0; baseOffset < lines.length; baseOffset += fileRecords) {
    const records = lines.slice(baseOffset, baseOffset + fileRecords).map(line => ({ timestamp: 1, key: null, value: Buffer.from(line) }))
    const request = { batches: [encodeBatch({ baseOffset, records })], runs: [{ partition: 0, batches: 1 }], compression: 'zstd' } as const
    const encoded = await encodeGrowing(encoding, values => parquet.encode({ ...request, values }))
    files.push(joinBody(encoded.parquet!))
    asBytes += encoded.values.valuesAsBytes
  }
  const outputs = [[{ partition: 0, fromOffset: 0, endOffset: lines.length }]]
  const merge = (): Promise<unknown> => parquet.mergeBulk({ files, compression: 'zstd', outputs, write: async () => undefined })
  await merge()
  const before = process.threadCpuUsage()
  await merge()
  const { user, system } = process.threadCpuUsage(before)
  return { mergeSecondsPerGb: (user + system) / 1000 / megabytes, asBytesPercent: (100 * asBytes) / lines.length }
}
