/** The declaration of one setting, and the kinds of values that settings can have. `settings.ts` declares them. */
import { z } from 'zod'

export interface Setting<T> {
  /** Parses the value of a flag, a variable or the file, which is a text, a number or a boolean. */
  readonly schema: z.ZodType<T>
  readonly default: T
  /** One line of help with the unit of the value. */
  readonly doc: string
  /** The valid values, as the end of the sentence "expected …". */
  readonly allowed: string
  /** The valid values, if they are a fixed list of words. */
  readonly words?: readonly string[]
  /** The type that DescribeConfigs reports. */
  readonly type: SettingType
  /** Returns the value as text. Parsing the text returns the value again. */
  format(value: T): string
  /** The setting has the name and the meaning of a Kafka broker config, and DescribeConfigs lists it. */
  readonly kafka?: true
  /** The value is shown as `***`. */
  readonly secret?: true
}

export type SettingType = 'boolean' | 'string' | 'int' | 'long' | 'double' | 'list'

/** An address on which a service listens, or at which it is reached. */
export interface Address {
  readonly host: string
  readonly port: number
}

const int32Max = 2_147_483_647

/** A whole number. `max` is inclusive. */
export function integer(fallback: number, min: number, max: number, doc: string): Setting<number> {
  return {
    schema: wholeNumber.pipe(z.int().min(min).max(max)),
    default: fallback,
    doc,
    allowed: max === int32Max || max === Number.MAX_SAFE_INTEGER ? `an integer >= ${min}` : `an integer from ${min} to ${max}`,
    type: max <= int32Max ? 'int' : 'long',
    format: String,
  }
}

/** A whole number, or `auto`, for which the broker chooses one. */
export function integerOrAuto(min: number, max: number, doc: string): Setting<number | 'auto'> {
  const number = integer(min, min, max, doc)
  return {
    ...number,
    schema: z.union([anyCase(['auto'], z.literal('auto')), number.schema]),
    default: 'auto',
    allowed: `auto or ${number.allowed}`,
    type: 'string',
  }
}

/**
 * A Kafka `long` whose largest value means "no limit". Kafka's 2^63-1, which no JavaScript number holds, is read as
 * Number.MAX_SAFE_INTEGER and printed as Kafka prints it.
 */
export function long(fallback: number, min: number, doc: string): Setting<number> {
  return {
    schema: wholeNumber.transform(n => Math.min(n, Number.MAX_SAFE_INTEGER)).pipe(z.int().min(min)),
    default: fallback,
    doc,
    allowed: `an integer >= ${min}`,
    type: 'long',
    format: value => (value === Number.MAX_SAFE_INTEGER ? '9223372036854775807' : String(value)),
  }
}

/** A number from 0 to 1. */
export function ratio(fallback: number, doc: string): Setting<number> {
  const number = z.union([
    z.number(),
    z
      .string()
      .regex(/^(\d+\.?\d*|\.\d+)$/)
      .transform(Number),
  ])
  return {
    schema: number.pipe(z.number().min(0).max(1)),
    default: fallback,
    doc,
    allowed: 'a number from 0 to 1',
    type: 'double',
    format: String,
  }
}

/** `true` or `false`, as a boolean or as text. */
export function flag(fallback: boolean, doc: string): Setting<boolean> {
  return {
    schema: z.union([z.boolean(), wordOf(['true', 'false']).transform(word => word === 'true')]),
    default: fallback,
    doc,
    allowed: 'true or false',
    type: 'boolean',
    format: String,
  }
}

export function oneOf<const T extends string>(fallback: NoInfer<T>, values: readonly T[], doc: string): Setting<T> {
  return {
    schema: wordOf(values),
    default: fallback,
    doc,
    allowed: `one of ${values.join(', ')}`,
    words: values,
    type: 'string',
    format: String,
  }
}

/** One or more of these values, each once, separated by commas or as a YAML list. */
export function someOf<const T extends string>(fallback: readonly NoInfer<T>[], values: readonly T[], doc: string): Setting<readonly T[]> {
  const items = z.union([z.array(z.string()), z.string().transform(value => value.split(',').map(item => item.trim()))])
  const distinct = z
    .array(z.enum(values))
    .nonempty()
    .refine(list => new Set(list).size === list.length)
  return {
    schema: items.transform(list => list.map(item => spelledAs(values, item))).pipe(distinct),
    default: fallback,
    doc,
    allowed: `a list of ${values.join(', ')}`,
    type: 'list',
    format: list => list.join(','),
  }
}

export function text(fallback: string, pattern: RegExp, allowed: string, doc: string): Setting<string> {
  return { schema: z.string().regex(pattern), default: fallback, doc, allowed, type: 'string', format: String }
}

/** `host:port`, with an IPv6 address in brackets. */
export function address(fallback: string, doc: string): Setting<Address> {
  return {
    schema: addressText,
    default: addressText.parse(fallback),
    doc,
    allowed: 'host:port (IPv6 addresses in brackets; port 0 picks a free port)',
    type: 'string',
    format: formatAddress,
  }
}

/** An address, or `word`, which stands for null. */
export function optionalAddress(fallback: string, word: string, doc: string): Setting<Address | null> {
  const schema = z.union([wordOf([word]).transform(() => null), addressText])
  return {
    schema,
    default: schema.parse(fallback),
    doc,
    allowed: `host:port or ${word}`,
    type: 'string',
    format: value => (value === null ? word : formatAddress(value)),
  }
}

/** Returns the entry of `words` that equals `given` ignoring case, or else `given`. */
function spelledAs(words: readonly string[], given: string): string {
  return words.find(word => word.toLowerCase() === given.toLowerCase()) ?? given
}

function anyCase<T>(words: readonly string[], schema: z.ZodType<T>): z.ZodType<T> {
  return z.preprocess(given => (typeof given === 'string' ? spelledAs(words, given) : given), schema)
}

function wordOf<const T extends string>(words: readonly T[]): z.ZodType<T> {
  return anyCase(words, z.enum(words))
}

/** Marks a setting that has the name and the meaning of a Kafka broker config. */
export function kafka<T>(setting: Setting<T>): Setting<T> {
  return { ...setting, kafka: true }
}

/** Makes the keywords in a text setting case-insensitive: each match of `keywords` is changed to its spelling in `words`. */
export function withKeywords(words: readonly string[], keywords: RegExp, setting: Setting<string>): Setting<string> {
  const spelled = (given: unknown): unknown =>
    typeof given === 'string' ? given.replaceAll(keywords, word => spelledAs(words, word)) : given
  return { ...setting, schema: z.preprocess(spelled, setting.schema) }
}

/** Marks a setting whose value must not be shown to anyone. */
export function secret<T>(setting: Setting<T>): Setting<T> {
  return { ...setting, secret: true }
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

const wholeNumber = z.union([
  z.number(),
  z
    .string()
    .regex(/^[+-]?\d+$/)
    .transform(Number),
])

const addressText = z.string().transform((value, context): Address => {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:[\]/]+)):(\d{1,5})$/.exec(value)
  const port = Number(match?.[3])
  if (!match || port > 65_535) {
    context.addIssue({ code: 'custom', message: 'not host:port' })
    return z.NEVER
  }
  return { host: (match[1] ?? match[2])!, port }
})

/** Returns the loopback address in place of one that stands for all interfaces. */
export function localAddress({ host, port }: Address): Address {
  return { host: host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host, port }
}
