/**
 * What the clients have done and seen. A *stream* is what one producer sends to one topic, with one key. Its records have the ids
 * `PRODUCER/TOPIC/NUMBER`, and a value begins with its id. The programs in clients/ print these lines:
 *
 *   MS CLIENT sent ID        MS CLIENT acked ID        MS CLIENT read ID
 *   MS CLIENT held ID        MS CLIENT resumed ID      between these, the application itself keeps a transaction open
 *   MS CLIENT error TEXT     an error has reached the application
 */
import type { Client } from './workloads.ts'

/** The times of records by their numbers, in the order of the events. */
export type Times = Map<number, number>

export interface Stream {
  readonly producer: Client
  readonly topic: string
  readonly sent: Times
  readonly acked: Times
  readonly held: Times
  readonly resumed: Times
}

/** What one group has read of one stream. */
export interface Reading {
  /** Any of the group. */
  readonly member: Client
  readonly stream: Stream
  /** The first deliveries. */
  readonly read: Times
  repeats: number
}

export function parseId(id: string): { readonly stream: string; readonly number: number } {
  const at = id.lastIndexOf('/')
  return { stream: id.slice(0, at), number: Number(id.slice(at + 1)) }
}

export class History {
  readonly clients = new Map<string, Client>()
  readonly streams = new Map<string, Stream>()
  readonly readings = new Map<string, Reading>()
  readonly errors: { readonly ms: number; readonly client: Client; readonly text: string }[] = []

  expect(clients: readonly Client[]): void {
    for (const producer of clients) {
      this.clients.set(producer.name, producer)
      if (producer.role === 'group') continue
      for (const topic of producer.topics)
        this.streams.set(`${producer.name}/${topic}`, {
          producer,
          topic,
          sent: new Map(),
          acked: new Map(),
          held: new Map(),
          resumed: new Map(),
        })
    }
    for (const member of this.clients.values().filter(({ role }) => role === 'group')) {
      for (const [name, stream] of this.streams) {
        const key = `${member.group} ${name}`
        if (member.topics.includes(stream.topic) && !this.readings.has(key))
          this.readings.set(key, { member, stream, read: new Map(), repeats: 0 })
      }
    }
  }

  add(line: string): void {
    const [time, name, event, ...words] = line.split(' ')
    const [ms, client, text] = [Number(time), this.clients.get(name!), words.join(' ')]
    if (client === undefined) throw new Error(`a line of no client: ${line}`)
    if (event === 'error') return void this.errors.push({ ms, client, text })
    const { stream, number } = parseId(text)
    if (event === 'sent' || event === 'acked' || event === 'held' || event === 'resumed')
      return void this.streams.get(stream)![event].set(number, ms)
    const reading = this.readings.get(`${client.group} ${stream}`)!
    if (reading.read.has(number)) reading.repeats++
    else reading.read.set(number, ms)
  }

  /** The producers that have no acknowledgement for a record sent since then, and a member of each group that has not read that far. */
  behind(sinceMs: number): Client[] {
    const clients = new Set<Client>()
    const goals = new Map<Stream, number>()
    for (const stream of this.streams.values()) {
      const fresh = stream.acked.keys().find(number => stream.sent.get(number)! >= sinceMs)
      if (fresh === undefined) clients.add(stream.producer)
      goals.set(stream, fresh ?? highest(stream.acked))
    }
    for (const { member, stream, read } of this.readings.values()) if (highest(read) < goals.get(stream)!) clients.add(member)
    return [...clients]
  }
}

export const highest = (times: Times): number => times.keys().reduce((a, b) => Math.max(a, b), -1)
