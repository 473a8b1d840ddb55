/** Reads the setting `topic.declarations`: topics with their partitions and configs. `declared-topics.ts` applies them. */
import { collisionKey } from '../../storage/journal/state.ts'
import { ConfigError } from '../config/load.ts'
import type { Config } from '../config/settings.ts'
import { flag, int } from '../metadata/config-values.ts'
import { partitionsPerRequestMax } from '../metadata/metadata-limits.ts'
import { canonicalConfigs, topicConfigProblem } from './topic-configs.ts'
import { isInternalTopic, reservedNameProblem, topicNameProblem } from './topic-names.ts'

export interface TopicDeclaration {
  readonly name: string
  /** Null: the default for a new topic, and any number for one that exists. */
  readonly partitions: number | null
  /** Spelled as a topic stores them. */
  readonly configs: Readonly<Record<string, string>>
  /** Whether the configs are applied even if they make the topic retain less data than before. */
  readonly allowsDataLoss: boolean
}

export const DECLARATIONS_MAX = 10_000

const SHOWN_LENGTH = 200
const FORM =
  'expected a topic name followed by key=value pairs, such as orders partitions=12 retention.ms=-1; a value with spaces or semicolons needs double quotes'
/** Matches the end of a declaration, or a word. Quoted strings are JSON strings, and cannot span lines. */
const tokens = /[;\r\n]|(?:[^\s;"]|"(?:[^"\\\r\n]|\\.)*"?)+/g

/** Throws ConfigError. */
export function topicDeclarations(config: Config): readonly TopicDeclaration[] {
  const lines: string[][] = [[]]
  for (const [token] of config['topic.declarations'].matchAll(tokens)) {
    if (!/^[;\r\n]/.test(token)) lines.at(-1)!.push(token)
    else if (lines.at(-1)!.length > 0) lines.push([])
  }
  const filled = lines.filter(words => words.length > 0)
  if (filled.length > DECLARATIONS_MAX) throw refusal(`${filled.length} topics; the limit is ${DECLARATIONS_MAX}`)
  const names = new Map<string, string>()
  return filled.map(words => {
    const declaration = declarationOf(words, config)
    if (typeof declaration === 'string') throw refusal(`"${words.join(' ').slice(0, SHOWN_LENGTH)}": ${declaration}`)
    const { name } = declaration
    const earlier = names.get(collisionKey(name))
    if (earlier !== undefined) throw refusal(earlier === name ? `the topic ${name} twice` : `${earlier} and ${name}, whose names collide`)
    names.set(collisionKey(name), name)
    return declaration
  })
}

function refusal(problem: string): ConfigError {
  return new ConfigError([{ setting: 'topic.declarations', message: `topic.declarations has ${problem}` }])
}

/** Returns the problem if the words are no valid declaration. */
function declarationOf([name = '', ...words]: readonly string[], config: Config): TopicDeclaration | string {
  const pairs = new Map<string, string>()
  for (const word of words) {
    const [, key, written] = /^([\w.-]+)=(.*)$/s.exec(word) ?? []
    const value = written === undefined ? null : unquoted(written)
    if (key === undefined || value === null) return FORM
    if (pairs.has(key)) return `${key} is set more than once`
    pairs.set(key, value)
  }
  const [partitions, allowance = 'false'] = [pairs.get('partitions'), pairs.get('allow.data.loss')]
  pairs.delete('partitions')
  pairs.delete('allow.data.loss')
  if (flag(allowance) !== null) return 'allow.data.loss must be true or false'
  return checkedDeclaration(name, partitions, pairs, allowance.toLowerCase() === 'true', config)
}

/** Validates a topic of the setting or of a file of declarations. Returns the problem if it has one. */
export function checkedDeclaration(
  name: string,
  partitions: string | undefined,
  configs: ReadonlyMap<string, string>,
  allowsDataLoss: boolean,
  config: Config,
): TopicDeclaration | string {
  const badName = topicNameProblem(name) ?? reservedNameProblem(name)
  if (badName !== null) return badName
  if (isInternalTopic(name)) return 'an internal topic cannot be declared'
  const partitionsMax = partitionsPerRequestMax(config)
  if (partitions !== undefined && int(1, partitionsMax)(partitions) !== null)
    return `partitions must be a number from 1 to ${partitionsMax}`
  const count = partitions === undefined ? null : Number(partitions)
  return topicConfigProblem(configs, config) ?? { name, partitions: count, configs: canonicalConfigs(configs), allowsDataLoss }
}

/** Returns null if the value has quotes but is not a JSON string. */
function unquoted(written: string): string | null {
  if (!written.startsWith('"')) return written.includes('"') ? null : written
  try {
    return JSON.parse(written) as string
  } catch {
    return null
  }
}
