/** The cases of a seed, and their records. */
import { createCipheriv } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { seededRandom } from '../../support/env.ts'
import { mostAdvised, options } from './options.ts'
import type { Library, Option, Settings } from './options.ts'
import { pairwise } from './pairwise.ts'

/** `end`: the consumer waits while a few records trickle in. Otherwise it starts with a backlog, which Bayou has in that place. */
const scenes = ['end', 'memory', 'table'] as const
const brokerCounts = [1, 3] as const
/** Topics, and the partitions of each. */
const layouts = [
  [1, 1],
  [3, 2],
  [1, 12],
] as const
/** The bytes of a value, and the number of records in a backlog. Small values are JSON, and the others hardly compress. */
const shapes = { small: [300, 2000], medium: [2000, 1200], large: [200_000, 24] } as const
const TRICKLE = { calls: 10, records: 3, pauseMs: 50 }
const CALL_BYTES = 256 * 1024
export const ABORTED_KEY = 'aborted'

export interface Case {
  readonly name: string
  readonly library: Library
  readonly scene: (typeof scenes)[number]
  readonly brokers: number
  readonly layout: readonly [topics: number, partitions: number]
  readonly shape: keyof typeof shapes
  readonly producer: Settings
  readonly consumer: Settings
}

export type Row = readonly [topic: number, partition: number, key: string | null, value: string | null, header: string | null, ms: number]
/** What an application sends at once, and in one transaction if it has those. */
export interface Call {
  readonly rows: readonly Row[]
  readonly isAborted: boolean
  readonly pauseMs: number
}

export function casesOf(library: Library, seed: number): Case[] {
  const { producer, consumer } = options[library]
  const shapeNames = Object.keys(shapes) as Case['shape'][]
  const sizes = [scenes, brokerCounts, layouts, shapeNames, ...producer, ...consumer].map(({ length }) => length)
  const chosen = (all: readonly Option[], row: readonly number[]): Settings => Object.assign({}, ...all.map((one, i) => one[row[i]!]))
  const paired = pairwise(sizes, seededRandom(seed)).map(([scene, brokers, layout, shape, ...row]) => ({
    scene: scenes[scene!]!,
    brokers: brokerCounts[brokers!]!,
    layout: layouts[layout!]!,
    shape: shapeNames[shape!]!,
    producer: chosen(producer, row),
    consumer: chosen(consumer, row.slice(producer.length)),
  }))
  const plain = { layout: layouts[0], shape: 'large', producer: {}, consumer: mostAdvised[library] } as const
  const advised = scenes.flatMap(scene => brokerCounts.map(brokers => ({ ...plain, scene, brokers })))
  return [...paired, ...advised].map((one, i) => ({ ...one, library, name: `${library}-${i}` }))
}

export function callsOf({ scene, layout: [topics, partitions], shape, producer }: Case): Call[] {
  const stream = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16))
  const isTrickle = scene === 'end'
  const [bytes, count] = isTrickle ? [shapes.small[0], TRICKLE.calls * TRICKLE.records] : shapes[shape]
  const perCall = isTrickle ? TRICKLE.records : Math.ceil(Number(producer['app.callBytes'] ?? CALL_BYTES) / (bytes + 100))
  const noise = (length: number): string => stream.update(Buffer.alloc((length * 3) / 4)).toString('base64')
  const valueOf = (i: number): string => (shape === 'small' ? JSON.stringify({ id: i, code: noise(60) }).padEnd(bytes) : noise(bytes))
  const nowMs = Date.now()
  const rows = Array.from({ length: count }, (_, i): Row => {
    const [key, value, header] = [i % 5 === 1 ? null : `key-${i}`, i % 50 === 7 ? null : valueOf(i), i % 3 === 0 ? `trace-${i}` : null]
    return [i % topics, Math.floor(i / topics) % partitions, key, value, header, nowMs - count + i]
  })
  const pauseMs = isTrickle ? TRICKLE.pauseMs : 0
  const calls = Array.from({ length: Math.ceil(count / perCall) }, (_, i) => ({
    rows: rows.slice(i * perCall, (i + 1) * perCall),
    isAborted: false,
    pauseMs,
  }))
  if (producer['app.transactions'] !== true) return calls
  // It comes first, so that a consumer has passed it when it has all committed records.
  const aborted = calls[0]!.rows.map(([topic, partition, , ...rest]): Row => [topic, partition, ABORTED_KEY, ...rest])
  return [{ rows: aborted, isAborted: true, pauseMs }, ...calls]
}

/** Each application computes the same for the records that it consumes. */
export function checksumOf(key: unknown, value: unknown, header: unknown, timestampMs: unknown): number {
  return crc32([key, value, header, timestampMs].map(String).join('|'))
}
