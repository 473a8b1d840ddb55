/** The commands and settings that stand in prose or in blocks that no walk runs. prose.test.ts and other-programs.ts check them. */
import assert from 'node:assert/strict'
import { isSettingName } from '../../src/config/kafka-settings.ts'
import { topicConfigDefinition } from '../../src/topics/topic-configs.ts'
import { resourceConfigs } from '../../src/resource-configs/resource-config-definitions.ts'
import { covers, notRun } from './not-run.ts'
import { blocksOf, manual, spansOf } from './pages.ts'

export interface Quote {
  readonly page: string
  readonly text: string
}
export interface CommandQuote extends Quote {
  readonly program: string
  readonly args: readonly string[]
}
export interface SettingQuote extends Quote {
  readonly name: string
  readonly value: string
  readonly owner: 'broker' | 'environment' | 'topic' | 'group' | 'chart' | 'kafkajs' | 'librdkafka' | 'java' | 'connector'
}

/** The commands of flags that stand alone. All other such flags must be those of a command of `bayou`. */
const flagOwners: Readonly<Record<string, Readonly<Record<string, RegExp>>>> = {
  'docs/CLUSTERS.md': { 'kafka-topics': /^--replica-assignment/, 'kafka-reassign-partitions': /^--(generate|cancel|verify|throttle)/ },
  'docs/KUBERNETES.md': { 'helm upgrade': /^--(reuse-values|force-conflicts)/, 'helm template': /^/ },
  'docs/UPGRADING.md': { 'helm template': /^--set/, 'helm upgrade': /^--force-conflicts/ },
  'docs/EMBEDDING.md': { node: /^--no-osr/ },
  'bench/README.md': { 'node bench/table-latency.ts': /^--(rates|warmup|runs)$/, 'npm run bench --': /^/ },
  'docs/internals/TESTING.md': { 'node .ci/main.ts': /^/ },
}
const placeholders: Readonly<Record<string, string>> = { N: '1', S: '1', W: '4', POSITION: 'earliest' }
/** These look like settings, and are arguments of functions, queries of URLs, labels, stored or logged text, parts of client ids, or belong to other programs. */
const noSettings =
  /^(schema_mode=|isolation=|matchCase=|decode=|verbose=|credential=|prompt=|zone=|a=10\.|time\.precision\.mode=|capture\.mode=|partition=|salt=|group=|peer="|dataChange=|format=(<|none)|epoch=<|subject=unknown|maintenance: |http: '|CN=|AWS_|MALLOC_|TMPDIR=|country=|fixed=yes)/

/** Each of these starts `bayou`. */
const launcher = /^(?:npx (?:bayou|file:\S+)|node [./]*bin\/bayou\.js)(?= |$)/
const withoutLauncher = /^(?=(?:serve|topics|groups|cluster|table|users|acls) (?!of )[a-z-])/
const programs = /^(?:bayou|npm|node|helm|kubectl|docker|docker-compose|podman|cargo|gcloud|curl|mc|kcat|kafka-[a-z-]+(?:\.sh)?) ./

const spans: readonly Quote[] = manual.flatMap(page => [...new Set(spansOf(page))].map(text => ({ page, text })))
const lines: readonly Quote[] = manual
  .flatMap(blocksOf)
  .filter(block => block.language === 'sh' && notRun.some(entry => covers(entry, block)))
  .flatMap(({ page, text }) => text.split(/(?<!\\)\n/).map(line => ({ page, text: line.replaceAll(/\\\n|\s+#.*|&$/g, '') })))

export const quotes: readonly Quote[] = [...spans, ...lines]
export const commands: readonly CommandQuote[] = quotes.flatMap(commandsIn)
export const settings: readonly SettingQuote[] = [
  ...spans,
  ...commands.filter(({ program }) => program.startsWith('kafka-')).flatMap(({ page, args }) => args.map(text => ({ page, text }))),
].flatMap(settingIn)

export function commandsIn({ page, text }: Quote): CommandQuote[] {
  const owner = Object.entries(flagOwners[page] ?? {}).find(([, flags]) => flags.test(text))?.[0] ?? 'bayou'
  const whole = /^--[a-z]/.test(text) ? `${owner} ${text}` : text.replace(/^(?:source <|eval "\$)\((.*)\)"?$/, '$1')
  return whole.split(/ (?:\||&&) /).flatMap(part => {
    const command = part
      .replace(/^(?:[A-Z_]+=\S+ )+/, '')
      .replace(/^npm start --/, 'bayou serve')
      .replace(/^npm run bench --/, 'node bench/main.ts')
      .replace(/^\.ci\/run/, 'node .ci/main.ts')
      .replace(/^(?:\.ci\/on-minio\.sh )?npx node/, 'node')
      .replace(/^docker compose/, 'docker-compose')
      .replace(launcher, 'bayou')
      .replace(withoutLauncher, 'bayou ')
    if (!programs.test(command)) return []
    const words = command.match(/(?:'[^']*'|"[^"]*"|[^\s'])+/g)!.map(word => placeholders[word] ?? word.replaceAll("'", ''))
    return [{ page, text, program: words[0]!, args: words.slice(1) }]
  })
}

function settingIn({ page, text }: Quote): SettingQuote[] {
  const [, name, value] = /^(?:-e )?([a-zA-Z][\w.]*)(?:=|: )(\S+)$/.exec(text) ?? []
  if (name === undefined || noSettings.test(text)) return []
  return [{ page, text, name, value: placeholders[value!] ?? value!, owner: ownerOf(page, name, text) }]
}

function ownerOf(page: string, name: string, text: string): SettingQuote['owner'] {
  if (/^[A-Z_]+$/.test(name)) return 'environment'
  if (topicConfigDefinition(name) !== undefined && name !== 'compression.type') return 'topic'
  if (resourceConfigs.group.some(config => config.name === name)) return 'group'
  if (isSettingName(name) || name.startsWith('listener.name.')) return 'broker'
  if (page === 'docs/KUBERNETES.md' || name.startsWith('zones.')) return 'chart'
  if (/^\w+: /.test(text)) return 'kafkajs'
  // No check asks these: Kafka Connect takes any name.
  if (page === 'docs/CDC.md') return 'connector'
  return name === 'broker.version.fallback' ? 'librdkafka' : 'java'
}

/** Fails once, with every quote whose check throws. */
export async function assertEach<T extends Quote>(checked: readonly T[], check: (quote: T) => unknown): Promise<void> {
  assert.ok(checked.length > 0, 'nothing was found to check')
  const failures: string[] = []
  for (const quote of checked) {
    try {
      await check(quote)
    } catch (error) {
      failures.push(`${quote.page}: \`${quote.text}\`: ${(error as Error).message}`)
    }
  }
  if (failures.length > 0) assert.fail(failures.join('\n'))
}
