/** Compares the history of the clients with the tables, and sums up what each kind of client has seen. The functions are pure. */
import { highest, parseId } from './history.ts'
import type { History, Times } from './history.ts'
import { kindOf } from './workloads.ts'
import type { Client } from './workloads.ts'

export interface Figures {
  /** Acknowledged to a producer, or delivered to a group. */
  records: number
  errors: number
  /** Producers or groups that did not go on after the fault. */
  stuck: number
  /** The longest wait from a send to an acknowledgement, or from that to the delivery. A failed record waits for the next success. */
  pauseSeconds: number
  /** Acknowledged, and then missing in the table or skipped by a group. */
  lost: number
  doubled: number
  /** Acknowledged, and first stored or delivered after a later record of the stream. A group is not blamed for the order in the table. */
  reordered: number
  /** Transactions that are in only some of their tables. */
  torn: number
}

export interface Evidence {
  readonly history: History
  /** The ids in the tables, each partition in the order of its offsets. */
  readonly stored: readonly string[]
  readonly stuck: readonly Client[]
  /** Errors and pauses count between these times. */
  readonly fromMs: number
  readonly toMs: number
}

/** The others promise at least once; for the idempotent producer of kafkajs, see docs/CLUSTERS.md. */
const EXACTLY_ONCE = /transactional|java idempotent/

export function figuresOf({ history, stored, stuck, fromMs, toMs }: Evidence): Record<string, Figures> {
  const byKind: Record<string, Figures> = {}
  const of = (client: Client): Figures =>
    (byKind[kindOf(client)] ??= { records: 0, errors: 0, stuck: 0, pauseSeconds: 0, lost: 0, doubled: 0, reordered: 0, torn: 0 })
  const addWaits = (figures: Figures, begun: Times, done: Times): void => {
    let endMs = toMs
    for (const [number, beganMs] of [...begun].sort(([a], [b]) => b - a)) {
      endMs = Math.min(toMs, done.get(number) ?? endMs)
      figures.pauseSeconds = Math.max(figures.pauseSeconds, (endMs - Math.max(beganMs, fromMs)) / 1000)
    }
  }
  const rows = Map.groupBy(stored.map(parseId), ({ stream }) => stream)
  const numbersOf = (stream: string): Set<number> => new Set(rows.get(stream)?.map(({ number }) => number))
  const storedLate = new Map<object, Set<number>>()

  for (const [name, stream] of history.streams) {
    const { producer, sent, held, resumed, acked } = stream
    const [figures, numbers] = [of(producer), numbersOf(name)]
    figures.records += acked.size
    // A transaction waits twice: for its records, and for its commit.
    addWaits(figures, sent, producer.role === 'transactional' ? held : acked)
    addWaits(figures, resumed, acked)
    figures.lost += count(acked.keys(), number => !numbers.has(number))
    figures.doubled += (rows.get(name)?.length ?? 0) - numbers.size
    const late = overtaken(numbers, acked)
    storedLate.set(stream, late)
    figures.reordered += late.size
  }
  for (const { member, stream, read, repeats } of history.readings.values()) {
    const [figures, last] = [of(member), highest(read)]
    figures.records += read.size
    addWaits(figures, stream.acked, read)
    figures.lost += count(stream.acked.keys(), number => number < last && !read.has(number))
    figures.doubled += repeats
    figures.reordered += overtaken(read.keys(), stream.acked).difference(storedLate.get(stream)!).size
  }
  for (const client of history.clients.values().filter(({ role }) => role === 'transactional')) {
    const tables = client.topics.map(topic => numbersOf(`${client.name}/${topic}`))
    // A transaction after the last acknowledged one may still be on its way to a table.
    const last = highest(history.streams.get(`${client.name}/${client.topics[0]}`)!.acked)
    const all = new Set(tables.flatMap(table => [...table]))
    of(client).torn += count(all, number => number <= last && !tables.every(table => table.has(number)))
  }
  for (const { client, ms } of history.errors) if (ms >= fromMs && ms <= toMs) of(client).errors++
  for (const client of stuck) of(client).stuck++
  return byKind
}

/** What fails a run, however busy the machine is. `unordered` are the kinds of producers that cannot keep their order in the scene. */
export function violationsOf(byKind: Readonly<Record<string, Figures>>, unordered: readonly string[] = []): string[] {
  return Object.entries(byKind).flatMap(([kind, figures]) =>
    (['stuck', 'lost', 'reordered', 'torn', 'doubled'] as const)
      .filter(what => figures[what] > 0 && (what !== 'doubled' || EXACTLY_ONCE.test(kind)))
      .filter(what => what !== 'reordered' || !unordered.includes(kind))
      .map(what => `${kind}: ${figures[what]} ${what}`),
  )
}

const count = (numbers: Iterable<number>, holds: (number: number) => boolean): number => [...numbers].filter(holds).length

function overtaken(numbers: Iterable<number>, acked: Times): Set<number> {
  const late = new Set<number>()
  let last = -1
  for (const number of numbers) {
    if (!acked.has(number)) continue
    if (number < last) late.add(number)
    last = Math.max(last, number)
  }
  return late
}
