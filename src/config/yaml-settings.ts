/**
 * Parses settings in YAML. The file can contain passwords, so no message quotes it. The parser's own messages do, and are therefore not
 * shown.
 */
import { createRequire } from 'node:module'
import type * as Yaml from 'yaml'
import { declarationOf } from './kafka-settings.ts'

type Entry = readonly [name: string, raw: unknown]

/** These limits are needed because aliases can expand a small file without bound. */
const nodesMax = 100_000
const depthMax = 32
const needsQuotes = 'put a value in quotes if it begins with one of * & ! # % @ ` [ { | > or contains ": "'

class YamlProblem extends Error {}

/** Returns the settings by dotted name, in file order, or a message that says what is wrong with the file. A name may occur twice. */
export function yamlSettings(content: string): readonly Entry[] | string {
  // Loaded only if there is a file, since its modules take memory.
  const yaml = createRequire(import.meta.url)('yaml') as typeof Yaml
  const lineCounter = new yaml.LineCounter()
  const document = yaml.parseDocument(content, { lineCounter, prettyErrors: false })
  const place = (offset = 0): string => `at line ${lineCounter.linePos(offset).line}, column ${lineCounter.linePos(offset).col}`
  // The parser only warns of an unknown tag, and drops it: `!secret` would be an empty password.
  const trouble = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (trouble !== undefined) {
    const isOfLayout = /TAB_AS_INDENT|DUPLICATE_KEY|MULTIPLE_DOCS/.test(trouble.code)
    const what = `${trouble.code.toLowerCase().replaceAll('_', ' ')} ${place(trouble.pos[0])}`
    return `the file is not valid YAML: ${what}${isOfLayout ? '' : `; ${needsQuotes}`}`
  }

  let nodes = 0
  const resolved = (node: unknown, depth: number): unknown => {
    if (++nodes > nodesMax || depth > depthMax)
      throw new YamlProblem(`the file has more than ${nodesMax} values or ${depthMax} nesting levels`)
    if (!yaml.isAlias(node)) return node
    const target = node.resolve(document)
    if (target === undefined) throw new YamlProblem(`the value ${place(node.range?.[0])} is an alias without an anchor; ${needsQuotes}`)
    return target
  }
  const rawOf = (name: string, node: unknown, depth: number): unknown => {
    if (yaml.isSeq(node)) return node.items.map(item => rawOf(name, resolved(item, depth), depth + 1))
    if (!yaml.isScalar(node)) return node === null ? null : {}
    const isTyped = typeof node.value === 'number' || typeof node.value === 'boolean'
    // Prefers the source text if the setting accepts it, so that 007 and 1.10 keep their spelling in a text setting.
    return isTyped && declarationOf(name)?.schema.safeParse(node.source).success === true ? node.source : node.value
  }
  /** `{table: {flush: {bytes: 1}}}` and `{'table.flush': {bytes: 1}}` both become `table.flush.bytes`. */
  const flattened = (map: Yaml.YAMLMap, prefix: string, depth: number): Entry[] =>
    map.items.flatMap((pair): Entry[] => {
      const [key, value] = [resolved(pair.key, depth), resolved(pair.value, depth)]
      const at = place((pair.key as Yaml.Node | null)?.range?.[0])
      // The message does not quote an invalid key: it may hold a password that lacks its quotes, or the space after the colon.
      if (!yaml.isScalar(key) || !/^[\w.-]+$/.test(key.source ?? ''))
        throw new YamlProblem(`expected a setting name ${at}; write "name: value" with a space, and ${needsQuotes}`)
      const name = prefix + key.source!
      if (!yaml.isMap(value)) return [[name, rawOf(name, value, depth + 1)]]
      if (name !== 'listener.name' && declarationOf(name)?.secret === true)
        throw new YamlProblem(`${name} ${at} must be a string, but is a map; ${needsQuotes}`)
      return flattened(value, `${name}.`, depth + 1)
    })

  const root = document.contents
  if (root === null || (yaml.isScalar(root) && root.value === null)) return []
  if (!yaml.isMap(root)) {
    return /^[\w.]+\s*=/m.test(content)
      ? 'the file must contain a map of settings (name: value); a file with name=value lines must be named *.properties'
      : 'the file must contain a map of settings'
  }
  try {
    return flattened(root, '', 0)
  } catch (error) {
    if (error instanceof YamlProblem) return error.message
    throw error
  }
}

/** Returns a hint for a value that YAML has parsed as null or as a list instead of text. The hint is empty, or begins with a semicolon. */
export function yamlHint(raw: unknown): string {
  if (raw === null) return `; YAML parses this as null: ${needsQuotes}`
  return Array.isArray(raw) ? '; YAML parses this as a list: write it as one string in quotes' : ''
}
