/**
 * Writes the parts of helm/bayou/values.schema.json that describe the settings of the broker and the configs of topics, from their
 * declarations: with them the chart refuses an unknown name before anything is installed. `--check` writes nothing and fails when the file
 * is not up to date.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { clusterName, operations, resourceTypes } from '../src/security/acls.ts'
import { topicConfigs } from '../src/topics/topic-configs.ts'
import type { TopicConfigDefinition } from '../src/topics/topic-configs.ts'
import { settingNames, settingOf } from '../src/config/settings.ts'
import type { SettingName } from '../src/config/settings.ts'

const path = fileURLToPath(new URL('../helm/bayou/values.schema.json', import.meta.url))

/** Settings that the chart derives from other values. */
const ownedByChart: ReadonlySet<SettingName> = new Set<SettingName>([
  'processes',
  'listen',
  'advertise',
  'listeners',
  'advertised.listeners',
  'http',
  'store',
  'config',
  'topic.declarations',
  'declarations.file',
])

/** JSON Schema of one setting as it is written in YAML: a number is a number there, and a flag is true or false. */
function schemaOf(name: SettingName): object {
  const { schema, doc, type } = settingOf(name)
  if (type === 'boolean') return { type, description: doc }
  const { $schema: _, ...shape } = z.toJSONSchema(schema, { io: 'output', unrepresentable: 'any' })
  // Helm's regular expressions have no look-around, and it would refuse the whole schema. The broker checks such a value.
  if (/\(\?<?[!=]/.test(shape.pattern ?? '')) delete shape.pattern
  return { ...shape, description: doc }
}

/**
 * Refuses the usual mistakes before they stop a pod; the broker checks the rest. Numbers and flags may be in quotes, as other tools want
 * them. A text must be one, or YAML would turn 007 into 7 and `no` into false.
 */
function topicConfigSchemaOf({ type, isKeyword, check: { words, min } }: TopicConfigDefinition): object {
  const word = words && `(${words.join('|')})`
  switch (type) {
    case 'string':
      return { type: 'string', enum: words?.flatMap(one => (isKeyword === true ? [one, one.toUpperCase()] : one)) }
    case 'list':
      return { type: 'string', pattern: word && `^(${word}(, *${word})*)?$` }
    case 'boolean':
      return { enum: [true, false, 'true', 'false'] }
    case 'double':
      return { type: ['number', 'string'], minimum: 0, maximum: 1 }
    case 'short':
    case 'int':
    case 'long':
      return { type: ['integer', 'string'], pattern: '^-?[0-9]{1,19}$', minimum: min }
  }
}

interface Properties {
  properties: Record<string, object>
}

const current = readFileSync(path, 'utf8')
const document = JSON.parse(current) as {
  properties: { config: Properties; authorization: Properties; topics: { items: { properties: { configs: Properties } } } }
}
document.properties.config.properties = Object.fromEntries(
  settingNames.filter(name => !ownedByChart.has(name)).map(name => [name, schemaOf(name)]),
)
document.properties.topics.items.properties.configs.properties = Object.fromEntries(
  topicConfigs.map(definition => [definition.name, topicConfigSchemaOf(definition)]),
)
// A broker does not start with an invalid ACL, so the pattern is as strict as the parser.
const namedTypes = Object.keys(resourceTypes).filter(type => type !== 'CLUSTER')
const resource = `((${namedTypes.join('|')}):(LITERAL|PREFIXED): *[^;\\s][^;\\r\\n]*|CLUSTER:(LITERAL|PREFIXED):${clusterName} *)`
const pattern = `^${resource} (ALLOW|DENY) (${Object.keys(operations).join('|')}) [^;\\s]+ User:[^;\\r\\n]*[^;\\s]\\s*$`
document.properties.authorization.properties['acls'] = { type: 'array', items: { type: 'string', pattern } }
const wanted = `${JSON.stringify(document, null, 2)}\n`
if (process.argv.includes('--check')) {
  if (wanted !== current) {
    console.error('helm/bayou/values.schema.json is not up to date: run node scripts/generate-chart-schema.ts')
    process.exitCode = 1
  }
} else {
  writeFileSync(path, wanted)
}
