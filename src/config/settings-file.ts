/** The file of settings: YAML, or the properties of a Kafka broker. */
import { kafkaValue } from './kafka-settings.ts'
import { parseProperties } from './properties.ts'
import { yamlSettings } from './yaml-settings.ts'

/**
 * Returns a file's settings by dotted name, in file order, or a message that says what is wrong with it. In YAML, a name may occur twice.
 */
export function settingsIn(path: string, content: string): readonly (readonly [name: string, raw: unknown])[] | string {
  return /\.properties$/i.test(path) ? propertiesIn(content) : yamlSettings(content)
}

function propertiesIn(content: string): (readonly [string, string])[] | string {
  const properties = parseProperties(content)
  if (typeof properties === 'string') return properties
  for (const [name, { line }] of properties) {
    // The message does not quote the line: it may be the rest of a key or password whose previous line lacks the continuation backslash.
    if (!/^([a-z]{1,16}|[a-z][\w-]*(\.[\w-]+)+)$/i.test(name)) return `line ${line} does not begin with a setting name`
  }
  return Array.from(properties, ([name, { value }]) => [name, kafkaValue(name, value)])
}
