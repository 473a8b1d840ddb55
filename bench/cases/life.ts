/** A steady stream of JSON with all its flushes and merges. Afterwards a restarted broker must return every record. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { kindFile, kindTitles } from '../json-kinds.ts'
import type { Kind } from '../json-kinds.ts'
import type { Target } from '../target.ts'
import type { Case } from './case.ts'
import { bandwidth, bayouAlone, cores, cpuPerGb, mainPerGb } from './case.ts'
import { replayArgs } from './events.ts'
import { MB, Meter, flushed, load, secondsOf, sleep, unflushedRecords } from './parts.ts'
import { isLarge, tableOf, topic } from './sustained.ts'

interface Sent {
  readonly bytes: number
  readonly records: number
  readonly checksum: number
  /** The most records that the table has lacked. */
  readonly lagMax: number
}

const NEWLINE = 10
const PIECES_PER_SECOND = 10

export const lifeCases: readonly Case[] = [lifeCase('flat', 25), lifeCase('orders', 18)]

function lifeCase(kind: Kind, megabytesPerSecond: number): Case {
  return {
    name: `life-${kind}`,
    theme: 'JSON topics',
    about: `kcat sends ${megabytesPerSecond} MB/s of JSON (${kindTitles[kind]}) to one partition with \`auto\` for ten minutes, and reads all after a restart and a rollback`,
    onRequest: true,
    subjects: bayouAlone,
    stores: ['minio'],
    columns: [
      cpuPerGb,
      mainPerGb,
      cores,
      bandwidth,
      { key: 'mergedPercent', title: 'in large files at the end', unit: '%', better: 'higher' },
      { key: 'lagSecondsMax', title: 'greatest lag of the table', unit: 's', better: 'lower' },
    ],
    async run(context) {
      const text = await readFile(await kindFile(kind, 100))
      const target = await context.start({ args: replayArgs })
      await load(context, target, 'create', { topic })
      const [meter, startedMs] = [await Meter.start(target), performance.now()]
      const sent = await stream(target, text, megabytesPerSecond * MB, secondsOf(context, 600, 20))
      await flushed(target)
      const seconds = (performance.now() - startedMs) / 1000
      const cost = await meter.stop(sent.bytes / MB)
      await using reader = await tableOf(context, target)
      const merged = (reader.table.snapshot.files(0).findLast(isLarge)?.last ?? -1) + 1
      await target.stop()
      const figures = {
        ...cost,
        megabytesPerSecond: sent.bytes / MB / seconds,
        mergedPercent: (100 * merged) / sent.records,
        lagSecondsMax: (sent.lagMax * seconds) / sent.records,
      }
      console.error(`before the replay: ${JSON.stringify(figures)}`)
      const again = await context.start({ args: replayArgs, url: target.store })
      if ((await checksumOf(again, sent.records)) !== sent.checksum) throw new Error('a replay has other records than were sent')
      await again.stop()
      return figures
    },
  }
}

/** Sends the lines of `text` again and again. A broker that is too slow gets less. */
async function stream(target: Target, text: Buffer, bytesPerSecond: number, seconds: number): Promise<Sent> {
  const kcat = spawn('kcat', ['-P', '-q', '-b', target.address, '-t', topic], { stdio: ['pipe', 'ignore', 'inherit'] })
  const [ended, startedMs] = [endOf(kcat), performance.now()]
  let [bytes, records, checksum, lagMax] = [0, 0, 0, 0]
  for (let pieces = 0; performance.now() - startedMs < seconds * 1000; pieces++) {
    const start = bytes % text.length
    const piece = text.subarray(start, text.indexOf(NEWLINE, Math.min(start + bytesPerSecond / PIECES_PER_SECOND, text.length - 1)) + 1)
    await Promise.race([ended, new Promise(resolve => kcat.stdin.write(piece, resolve))])
    for (let at = 0; at < piece.length; at = piece.indexOf(NEWLINE, at) + 1) records++
    bytes += piece.length
    checksum = crc32(piece, checksum)
    if (pieces % (2 * PIECES_PER_SECOND) === 0) lagMax = Math.max(lagMax, await unflushedRecords(target))
    await sleep(Math.max(0, startedMs + (1000 * bytes) / bytesPerSecond - performance.now()))
  }
  kcat.stdin.end()
  await ended
  return { bytes, records, checksum, lagMax }
}

async function checksumOf({ address }: Target, records: number): Promise<number> {
  const args = ['-C', '-q', '-e', '-b', address, '-t', topic, '-o', 'beginning', '-c', String(records + 1)]
  const kcat = spawn('kcat', args, { stdio: ['ignore', 'pipe', 'inherit'], timeout: 30 * 60_000 })
  let checksum = 0
  kcat.stdout.on('data', (chunk: Buffer) => (checksum = crc32(chunk, checksum)))
  await endOf(kcat)
  return checksum
}

async function endOf(kcat: ChildProcess): Promise<void> {
  const [code] = (await once(kcat, 'close')) as [number | null]
  if (code !== 0) throw new Error(`kcat has ended with ${code}`)
}
