/**
 * The setting `topic.defaults`: configs for new topics by their names. They are written into a topic when it is created, so all brokers
 * agree on its configs, whatever their own rules are.
 */
import { ConfigError } from '../config/load.ts'
import { nameMatcher, namePatterns } from '../config/name-patterns.ts'
import type { Config } from '../config/settings.ts'
import { attaches } from './attachments.ts'
import { canonicalConfigs, topicConfigDefinition, topicConfigProblem } from './topic-configs.ts'
import { isInternalTopic } from './topic-names.ts'

type Configs = ReadonlyMap<string, string | null>

export interface TopicRule {
  readonly matches: (name: string) => boolean
  readonly configs: Configs
}

/** Throws ConfigError. */
export function topicRules(config: Config): readonly TopicRule[] {
  const lines = config['topic.defaults'].split(/[;\r\n]/).map(line => line.trim())
  return lines.filter(line => line !== '').map(line => ruleOf(line, config))
}

/** The configs of a new topic. Later rules have precedence over earlier ones, and the configs that were asked for over all rules. */
export function withDefaults(rules: readonly TopicRule[], name: string, asked: Configs): Configs {
  const fitting = rules.filter(rule => rule.matches(name))
  if (fitting.length === 0 || isInternalTopic(name) || attaches(canonicalConfigs(asked))) return asked
  return new Map([...fitting.flatMap(rule => [...rule.configs]), ...asked])
}

function ruleOf(line: string, config: Config): TopicRule {
  const refuse = (problem: string): never => {
    throw new ConfigError([{ setting: 'topic.defaults', message: `topic.defaults has the rule "${line}": ${problem}` }])
  }
  // Values may contain blanks and commas, as lists and hints do.
  const [patterns = '', ...pairs] = line.split(/\s+(?=[\w.-]+=)/)
  if (pairs.length === 0 || !namePatterns.test(patterns))
    refuse('expected a topic name pattern followed by configs, such as "shop.* bayou.value.format=auto retention.ms=-1"')
  const configs = new Map(pairs.map(pair => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]))
  const attaching = configs.keys().find(name => topicConfigDefinition(name)?.attaches === true)
  const problem = attaching === undefined ? topicConfigProblem(configs, config) : `${attaching} cannot be a default`
  return problem === null ? { matches: nameMatcher(patterns), configs } : refuse(problem)
}
