/**
 * Parses settings in YAML. The file can contain passwords, so no message quotes it. The parser's own messages do, and are therefore not
 * shown.
 */
import { createRequire } from 'node:module'
import type * as Yaml from 'yaml'
import { declarationOf, kafkaSetting } from './kafka-settings.ts'

type Entry = readonly [name: string, raw: unknown]

/** Aliases can expand a small file without bound. */
const aliasesMax = 10_000
const needsQuotes = 'put a value in quotes if it begins with one of * & ! # % @ ` [ { | > or contains ": "'

class YamlProblem extends Error {}

/** Returns the settings by dotted name, in file order, or a message that says what is wrong with the file. A name may occur twice. */
export function yamlSettings(content: string): readonly Entry[] | string {
  // Loaded only if there is a file, since its modules take memory.
  const yaml = createRequire(import.meta.url)('yaml') as typeof Yaml
  // In this schema every scalar but null is a string, so that 007 and 1.10 keep their spelling.
  const document = yaml.parseDocument(content, { schema: 'failsafe', customTags: ['null'], stringKeys: true })
  // The parser only warns of an unknown tag, and drops it: `!secret` would be an empty password.
  const trouble = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (trouble !== undefined) {
    const isOfLayout = /TAB_AS_INDENT|DUPLICATE_KEY|MULTIPLE_DOCS/.test(trouble.code)
    const { line, col } = trouble.linePos?.[0] ?? { line: 1, col: 1 }
    const what = `${trouble.code.toLowerCase().replaceAll('_', ' ')} at line ${line}, column ${col}`
    return `the file is not valid YAML: ${what}${isOfLayout ? '' : `; ${needsQuotes}`}`
  }

  let root: unknown
  try {
    // JSON refuses an alias that contains itself.
    root = JSON.parse(JSON.stringify(document.toJS({ maxAliasCount: aliasesMax })))
  } catch {
    return `an alias has no anchor, contains itself, or expands more than ${aliasesMax} times; ${needsQuotes}`
  }
  if (root === null) return []
  if (!isMap(root)) {
    return /^[\w.]+\s*=/m.test(content)
      ? 'the file must contain a map of settings (name: value); a file with name=value lines must be named *.properties'
      : 'the file must contain a map of settings'
  }
  try {
    return flattened(root, '', content)
  } catch (error) {
    if (error instanceof YamlProblem) return error.message
    throw error
  }
}

/** `{table: {flush: {bytes: 1}}}` and `{'table.flush': {bytes: 1}}` both become `table.flush.bytes`. */
function flattened(map: object, prefix: string, content: string): Entry[] {
  return Object.entries(map).flatMap(([key, value]): Entry[] => {
    // The message does not quote an invalid key: it may hold a password that lacks its quotes, or the space after the colon.
    if (!/^[\w.-]+$/.test(key)) {
      const line = content.slice(0, content.indexOf(key)).split('\n').length
      throw new YamlProblem(`expected a setting name at line ${line}; write "name: value" with a space, and ${needsQuotes}`)
    }
    const name = prefix + key
    const setting = declarationOf(name)
    // YAML has spellings of numbers that flags do not, such as 1e6, which Helm writes.
    if (typeof value === 'string' && /\d/.test(value) && !takesText(name, value))
      return [[name, Number.isNaN(Number(value)) ? value : Number(value)]]
    if (!isMap(value)) return [[name, value]]
    if (name !== 'listener.name' && setting?.secret === true)
      throw new YamlProblem(`${name} must be a string, but is a map; ${needsQuotes}`)
    return flattened(value, `${name}.`, content)
  })
}

function takesText(name: string, text: string): boolean {
  const own = kafkaSetting(name, text)
  const [setting, raw] = own?.kind === 'translated' ? [declarationOf(own.name), own.raw] : [declarationOf(name), text]
  return setting?.schema.safeParse(raw).success !== false
}

function isMap(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns a hint for a value that YAML has parsed as null or as a list instead of text. The hint is empty, or begins with a semicolon. */
export function yamlHint(raw: unknown): string {
  if (raw === null) return `; YAML parses this as null: ${needsQuotes}`
  return Array.isArray(raw) ? '; YAML parses this as a list: write it as one string in quotes' : ''
}
