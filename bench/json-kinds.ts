/** Kinds of JSON messages, each of which is hard for typed columns in another way. All but the webhooks are made up. */
import { seededRandom } from '../test/support/env.ts'
import { webhooks } from '../test/support/real-json.ts'
import { cachedLines, events } from './json-documents.ts'

export const kindTitles = {
  flat: 'flat events of one shape',
  orders: 'orders with arrays and optional fields',
  logs: 'logs with escapes and long ids',
  mixed: 'eight types of events',
  sensors: 'doubles with 17 digits',
  gps: 'doubles with six places',
  wide: '120 fields',
  mapped: 'the events with a small map',
  shuffled: 'the events with their fields in any order',
  audit: 'an audit log with 200 types of parameters',
  webhooks: "GitHub's 329 examples of webhooks, repeated",
} as const

export type Kind = keyof typeof kindTitles
export const kinds = Object.keys(kindTitles) as Kind[]

/** Returns the path of a file with a message on each line, which is written once. */
export function kindFile(kind: Kind, megabytes: number): Promise<string> {
  return cachedLines(`${kind}-${megabytes}mb`, function* () {
    const next = kind === 'webhooks' ? inTurn(webhooks()) : textsOf(makers[kind](new Dice(1)))
    for (let n = 0, bytes = 0; bytes < megabytes * 1e6; n++) {
      const text = next(n)
      bytes += Buffer.byteLength(text)
      yield text
    }
  })
}

type Maker = (n: number) => object

const inTurn = (texts: readonly string[]) => (n: number) => texts[n % texts.length]!
const textsOf = (make: Maker) => (n: number) => JSON.stringify(make(n))

export class Dice {
  readonly next: () => number

  constructor(seed: number) {
    this.next = seededRandom(seed)
  }

  below = (end: number): number => Math.floor(this.next() * end)
  oneOf = <T>(all: readonly T[]): T => all[this.below(all.length)]!
  hex = (digits: number): string => this.times(digits, () => this.below(16).toString(16)).join('')
  uuid = (): string => [8, 4, 4, 4, 12].map(this.hex).join('-')
  times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make)
  /** Some words are far more frequent than others. */
  word = (): string => vocabulary[Math.floor(vocabulary.length ** this.next()) - 1]!
  words = (count: number, separator = ' '): string => this.times(count, this.word).join(separator)
  shuffled = <T>(all: readonly T[]): T[] =>
    all
      .map(item => ({ item, rank: this.next() }))
      .toSorted((a, b) => a.rank - b.rank)
      .map(({ item }) => item)
}

const speller = new Dice(2)
const syllable = (): string => speller.oneOf('bcdfghklmnprstvz'.split('')) + speller.oneOf(['a', 'e', 'i', 'o', 'u', 'an', 'er', 'ol'])
const vocabulary = [...new Set(speller.times(5000, () => speller.times(2 + speller.below(2), syllable).join('')))]
const timeOf = (n: number): string => new Date(1_790_000_000_000 + 7 * n).toISOString()

function shopEvents(): Maker {
  const all = events(Infinity)
  return () => all.next().value!
}

const makers: Readonly<Record<Exclude<Kind, 'webhooks'>, (dice: Dice) => Maker>> = {
  flat: shopEvents,
  orders:
    ({ next, below, oneOf, uuid, times, word, words }) =>
    n => ({
      order: uuid(),
      placed: timeOf(n),
      state: oneOf(['open', 'paid', 'sent', 'returned']),
      buyer: { id: below(1e7), name: words(2), ...(next() < 0.7 && { mail: `${words(2, '.')}@example.org` }) },
      ...(next() < 0.8 && { delivery: { street: `${word()} ${below(200)}`, town: oneOf(['Köln', 'Łódź', 'Lyon', 'Málaga', 'Leeds']) } }),
      lines: times(1 + below(5), () => ({
        article: `A-${below(3000)}`,
        name: words(3),
        count: 1 + below(5),
        price: (1 + 2 * below(9000)) / 100,
        ...(next() < 0.2 && { rebate: (1 + below(40)) / 100 }),
      })),
      voucher: next() < 0.15 ? word() : null,
      labels: times(below(4), word),
    }),
  logs:
    ({ below, oneOf, hex, times, word, words }) =>
    n => ({
      time: timeOf(n),
      level: n % 10 === 0 ? 'error' : oneOf(['info', 'info', 'warn']),
      source: `org.example.${oneOf(vocabulary.slice(0, 100))}`,
      trace: hex(32),
      span: below(2 ** 26) * 2 ** 27 + below(2 ** 27),
      text: `"POST /${words(3, '/')}" ${oneOf([200, 201, 500])} ${words(12)}`,
      ...(n % 10 === 0 && { stack: times(12, () => `at ${words(2, '.')} (${word()}.js:${below(500)})`).join('\n\t') }),
    }),
  mixed: ({ below, oneOf, uuid, words, shuffled }) => {
    const types = Array.from({ length: 8 }, () => shuffled(vocabulary.slice(0, 30)).slice(0, 8))
    return n => {
      const type = below(types.length)
      const values = Object.fromEntries(types[type]!.map(name => [name, name.length % 2 === 0 ? below(1e5) : words(2)]))
      return { type: `event-${type}`, id: uuid(), time: timeOf(n), values, client: { build: below(1e6), language: oneOf(['en', 'fr']) } }
    }
  },
  sensors:
    ({ next, below }) =>
    n => ({
      sensor: `s-${below(2000)}`,
      time: timeOf(n),
      x: 50 + next(),
      y: 8 + next(),
      heat: 30 * next(),
      damp: next(),
      charge: below(100),
    }),
  gps:
    ({ below, uuid }) =>
    n => ({
      car: `c-${below(2000)}`,
      time: timeOf(n),
      lat: (50e6 + below(1e6)) / 1e6,
      lon: (8e6 + below(1e6)) / 1e6,
      kmh: below(1300) / 10,
      ride: uuid(),
    }),
  wide: ({ below }) => {
    const valueOf = [() => below(1000), () => (1 + 2 * below(5000)) / 100, () => vocabulary[below(20)]]
    return () => Object.fromEntries(vocabulary.slice(0, 120).map((name, at) => [`${name}_field`, valueOf[at % 3]!()]))
  },
  mapped: ({ below, times, word }) => {
    const event = shopEvents()
    return n => ({ ...event(n), labels: Object.fromEntries(times(1 + below(3), () => [vocabulary[below(300)], word()])) })
  },
  shuffled: ({ shuffled }) => {
    const event = shopEvents()
    return n => Object.fromEntries(shuffled(Object.entries(event(n))))
  },
  audit: dice => {
    const types = dice.times(200, () => [parametersMaker(dice, 2), dice.next() < 0.3 ? parametersMaker(dice, 2) : () => null] as const)
    return n => {
      const type = Math.floor(types.length ** dice.next()) - 1
      const [request, response] = types[type]!
      const actor = { account: String(1e11 + dice.below(20)), name: dice.word() }
      return {
        id: dice.uuid(),
        time: timeOf(n),
        action: vocabulary[type],
        actor,
        agent: dice.words(9),
        request: request(),
        response: response(),
      }
    }
  },
}

/** Chooses the fields of an object once, and returns a function that gives them new values. */
function parametersMaker(dice: Dice, depth: number): () => object {
  const fields = dice.times(1 + dice.below(6), (): [string, () => unknown] => {
    const [name, choice] = [vocabulary[dice.below(600)]!, dice.next()]
    if (depth > 0 && choice < 0.25) return [name, parametersMaker(dice, depth - 1)]
    if (choice < 0.35) return [name, () => dice.times(1 + dice.below(3), () => ({ id: dice.uuid(), name: dice.word() }))]
    return [name, name.length % 3 === 0 ? () => dice.below(1000) : () => dice.words(3, '/')]
  })
  return () => Object.fromEntries(fields.map(([name, make]) => [name, make()]))
}
