/** Writes docs/CONFIG.md from the declarations in src/config/settings.ts and src/topics/topic-configs.ts. */
import { writeFileSync } from 'node:fs'
import { configReference } from '../src/config/print.ts'
import { defaultConfig } from '../src/config/settings.ts'
import { defaultTopicConfig, topicConfigs } from '../src/topics/topic-configs.ts'
import { wrapMarkdown } from './wrap-markdown.ts'

export function configDocument(): string {
  const ownFirst = topicConfigs.toSorted((a, b) => Number(b.name.startsWith('bayou.')) - Number(a.name.startsWith('bayou.')))
  const rows = ownFirst.map(definition => {
    const value = defaultTopicConfig(definition, defaultConfig())
    const cells = [
      `\`${definition.name}\``,
      definition.setting === undefined ? (value === '' ? 'empty' : `\`${value}\``) : `the broker's \`${definition.setting}\``,
      definition.documentation,
    ]
    return `| ${cells.join(' | ')} |`
  })
  const lines = [
    configReference(),
    '## Configs of topics',
    '',
    'Set these configs when you create a topic (`kafka-topics.sh --create --config …`), or change them while it is in use (`kafka-configs.sh --alter`).',
    '`kafka-topics.sh` itself refuses the names that begin with `bayou.`: set these with `kafka-configs.sh` or an admin client.',
    'All configs of Kafka 4.4 and 3.9 are accepted and shown. The table marks those that have no effect in Bayou, and the broker names them in its log when the topic is created or altered.',
    '',
    '| Config | Default | |',
    '|---|---|---|',
    ...rows,
    '',
  ]
  return wrapMarkdown(lines.join('\n'))
}

if (import.meta.main) {
  writeFileSync(new URL('../docs/CONFIG.md', import.meta.url), configDocument())
}
