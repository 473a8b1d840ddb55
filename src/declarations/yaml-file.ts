/** Reads a YAML file, and finds the line of each of its values. */
import { LineCounter, isCollection, isMap, isNode, isScalar, parseDocument, visit } from 'yaml'

export type Path = readonly PropertyKey[]

export interface YamlFile {
  /** Numbers and booleans are kept as their source strings: YAML would parse 007 as 7, and round 9223372036854775807. */
  readonly value: unknown
  /** The line of a value, or of its nearest ancestor that is written out. */
  readonly lineOf: (path: Path) => number
}

/** Limits on the content with its aliases expanded. */
const LENGTH_MAX = 16 * 1024 * 1024
const DEPTH_MAX = 16

/** Returns an error message if the text is invalid YAML or exceeds the limits. */
export function parseYamlFile(text: string): YamlFile | string {
  const lineCounter = new LineCounter()
  const document = parseDocument(text, { lineCounter, prettyErrors: false, merge: true, logLevel: 'error' })
  const lineAt = (offset = 0): number => Math.max(1, lineCounter.linePos(offset).line)
  const trouble = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (trouble !== undefined)
    return `line ${lineAt(trouble.pos[0])}: ${trouble.code === 'MULTIPLE_DOCS' ? 'a file can have only one YAML document' : trouble.message}`

  const anchors = new Set<string>()
  const problems: string[] = []
  visit(document, {
    Value(_, node) {
      if (node.anchor !== undefined) anchors.add(node.anchor)
      if (isScalar(node) && (typeof node.value === 'number' || typeof node.value === 'boolean')) node.value = node.source
    },
    Alias(_, { source, range }) {
      if (!anchors.has(source)) problems.push(`line ${lineAt(range?.[0])}: *${source} is an alias without an anchor`)
    },
  })
  if (problems.length > 0) return problems[0]!
  const value: unknown = document.toJS({ maxAliasCount: -1 })
  if (roomAfter(value, LENGTH_MAX, 0) < 0)
    return `with its aliases expanded, it has more than ${LENGTH_MAX / 2 ** 20} MiB or ${DEPTH_MAX} levels`

  const lineOf = (path: Path): number => {
    let node: unknown = document.contents
    let offset = document.contents?.range[0]
    for (const step of path) {
      if (!isCollection(node)) break
      const key: unknown = isMap(node) ? node.items.find(pair => isScalar(pair.key) && pair.key.value === step)?.key : undefined
      node = node.get(step, true)
      const start = key ?? node
      if (isNode(start)) offset = start.range?.[0]
    }
    return lineAt(offset)
  }
  return { value, lineOf }
}

/** Subtracts the length of a value from `room`, and stops as soon as the result is negative. */
function roomAfter(value: unknown, room: number, depth: number): number {
  if (depth > DEPTH_MAX) return -1
  if (typeof value === 'string') return room - value.length
  let left = room
  for (const [key, member] of Object.entries(value ?? {})) {
    left = roomAfter(member, left - key.length - 8, depth + 1)
    if (left < 0) break
  }
  return left
}
