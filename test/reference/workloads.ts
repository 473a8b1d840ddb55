/** The clients of the scenes. They have the defaults of their libraries, except that a new group reads from the beginning. */

/** `guarded-kafkajs` has the remedy of examples/kafkajs/silent-brokers.ts. */
export type Library = 'kafkajs' | 'guarded-kafkajs' | 'librdkafka' | 'java'

export interface Client {
  readonly library: Library
  /**
   * - `plain`, `idempotent`: sends a record to each topic at each beat, and keeps its producer after an error.
   * - `transactional`: does so in a transaction, which it commits at the next beat. After an error it makes a new producer.
   * - `bulk`: a plain producer of librdkafka with a steady rate.
   * - `group`: a member of a consumer group.
   */
  readonly role: 'plain' | 'idempotent' | 'transactional' | 'bulk' | 'group'
  /** Its client id, its transactional id, and the key of its records. */
  readonly name: string
  readonly topics: readonly string[]
  readonly group?: string
  /** For `bulk`, over all topics. */
  readonly recordsPerSecond?: number
  readonly recordBytes?: number
}

export const kindOf = ({ library, role }: Client): string => `${library} ${role}`
export const topicsOf = (clients: readonly Client[]): string[] => [...new Set(clients.flatMap(({ topics }) => topics))]
export const numbered = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}-${i}`)

export const EVENTS = numbered('events', 3)
export const LEDGERS = numbered('ledger', 2)

export function producers(count: number, library: Library, role: Client['role'], topics: readonly string[], name: string = role): Client[] {
  return numbered(`${library}-${name}`, count).map(name => ({ library, role, name, topics }))
}

export function group(members: number, library: Library, topics: readonly string[], name = 'readers'): Client[] {
  const group = `${library}-${name}`
  return numbered(group, members).map(name => ({ library, role: 'group', name, group, topics }))
}

export function bulk(topics: readonly string[], recordsPerSecond: number, recordBytes: number): Client {
  return { library: 'librdkafka', role: 'bulk', name: 'librdkafka-bulk', topics, recordsPerSecond, recordBytes }
}

/** There are several of each role, because the client id chooses the broker that serves kafkajs. */
const severalOf = (library: Library): Client[] => [
  ...producers(3, library, 'plain', EVENTS),
  ...producers(3, library, 'idempotent', EVENTS),
  ...producers(3, library, 'transactional', LEDGERS),
  ...group(2, library, EVENTS),
]

export const guarded: readonly Client[] = severalOf('guarded-kafkajs')

/** A scene has these unless it names others. */
export const usual: readonly Client[] = [
  ...severalOf('kafkajs'),
  ...producers(1, 'librdkafka', 'plain', EVENTS),
  ...group(1, 'librdkafka', EVENTS),
  ...producers(1, 'java', 'idempotent', EVENTS),
  ...producers(1, 'java', 'transactional', LEDGERS),
  ...group(1, 'java', EVENTS),
]

const further = numbered('further', 43)
/** With the usual clients, these make 48 topics and 15 groups. */
export const wide: readonly Client[] = [
  ...producers(1, 'librdkafka', 'plain', further, 'wide'),
  ...numbered('wide', 12).flatMap((name, i) => group(1, i % 2 === 0 ? 'librdkafka' : 'kafkajs', further.slice(3 * i, 3 * i + 3), name)),
]
