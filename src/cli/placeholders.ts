/** Derives the placeholder of a setting's flag, such as `<ms>`, from the name and the declaration of the setting. */
import { settingOf } from '../config/settings.ts'
import type { SettingName } from '../config/settings.ts'

/** The first pattern that matches the name decides. */
type Rules = readonly (readonly [pattern: RegExp, placeholder: string])[]

const numberRules: Rules = [
  [/\.ms$/, 'ms'],
  [/\.seconds$/, 'seconds'],
  [/\.minutes$/, 'minutes'],
  [/\.(bytes|bytes\.max|buffer\.size|receive\.size)$/, 'bytes'],
  [/\.percent$/, 'percent'],
  [/\.dollars$/, 'dollars'],
  [/\.ratio$/, 'ratio'],
  [/\.id$/, 'id'],
]

const wordRules: Rules = [
  [/^profile$/, 'name'],
  [/\.level$/, 'level'],
  [/(\.format|store\.type)$/, 'format'],
  [/\.policy$/, 'policy'],
  [/compression/, 'codec'],
  [/\.type$/, 'type'],
]

const stringRules: Rules = [
  [/(^|\.)(store|target)$/, 'path|url'],
  [/\.(url|endpoint)$/, 'url'],
  [/(^|\.)(config|file|dir|location|ca)$/, 'path'],
  [/\.(chain|key|certificates)$/, 'pem|path'],
  [/\.password$/, 'password'],
  [/\.token$/, 'token'],
  [/\.(secret|credential)$/, 'secret'],
  [/^listener\.name$/, 'json'],
  [/\.id$/, 'id'],
  [/\.role$/, 'arn'],
  [/\.(name|user|rack|region)$/, 'name'],
  [/(s|\.map|\.scope|\.audience|\.allow|\.lost)$/, 'list'],
]

export function placeholderOf(name: SettingName): string {
  const { type, words, schema, default: fallback } = settingOf(name)
  const by = (rules: Rules, otherwise: string): string => `<${rules.find(([pattern]) => pattern.test(name))?.[1] ?? otherwise}>`
  // A flag without a value stands for true.
  if (type === 'boolean') return '[true|false]'
  if (words !== undefined) return by(wordRules, 'mode')
  // A number that may also be `auto` has the type string.
  if (typeof fallback === 'number' || fallback === 'auto') return by(numberRules, 'number')
  const parsed = schema.safeParse('localhost:9092').data
  return parsed instanceof Object && 'port' in parsed ? '<host:port>' : by(stringRules, 'string')
}
