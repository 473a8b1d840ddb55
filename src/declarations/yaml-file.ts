/**
 * Reads a YAML file, and finds the line of each of its values. The library's own check of keys and expansion of aliases take quadratic time,
 * and its merges exponential time, so they are done here.
 */
import { CST, Composer, Lexer, LineCounter, Parser, isAlias, isCollection, isMap, isNode, isScalar, isSeq, visit } from 'yaml'
import type { Alias, Document, Node, YAMLMap, YAMLSeq } from 'yaml'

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
/** What a value counts beside its text. */
const VALUE_LENGTH = 8
/** Each takes memory in the library's syntax tree. A valid file of 2 MiB has fewer. */
const TOKENS_MAX = 600_000
const QUOTE_STARS = 'put a value that begins with * in quotes'

/** A node with its aliases and merges resolved. The aliases of an anchor share one. */
interface Expansion {
  /** Builds the plain value at its first call, so that a refused file builds none. */
  readonly plain: () => unknown
  readonly length: number
  readonly levels: number
  readonly items?: readonly Expansion[]
  readonly members?: ReadonlyMap<string, Expansion>
}

class InvalidNode extends Error {
  /** Null if the problem is that of the whole file. */
  readonly node: unknown

  constructor(node: unknown, message: string) {
    super(message)
    this.node = node
  }
}

/** Returns an error message if the text is invalid YAML or exceeds the limits. */
export function parseYamlFile(text: string): YamlFile | string {
  const lineCounter = new LineCounter()
  const lineAt = (offset = 0): number => Math.max(1, lineCounter.linePos(offset).line)
  const tokens = tokensOf(text, lineCounter)
  if (typeof tokens === 'string') return `line ${lineCounter.lineStarts.length}: ${tokens}`
  const [document, second] = documentsOf(tokens, text.length)
  const trouble = document.errors[0] ?? document.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED')
  if (trouble !== undefined) {
    const line = lineAt(trouble.pos[0])
    const hasStar = /(^|[-:,]) +\*|\[\*/.test(text.slice(lineCounter.lineStarts[line - 1], lineCounter.lineStarts[line]))
    return `line ${line}: ${trouble.message}${hasStar ? `; ${QUOTE_STARS}` : ''}`
  }
  if (second !== undefined) return `line ${lineAt(second.range[0])}: a file can have only one YAML document`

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
  try {
    return { value: expanded(document), lineOf }
  } catch (error) {
    if (!(error instanceof InvalidNode)) throw error
    return isNode(error.node) ? `line ${lineAt(error.node.range?.[0])}: ${error.message}` : error.message
  }
}

/** Stops at the first error outside of a document, and returns a message as soon as the text exceeds a limit. */
function tokensOf(text: string, lineCounter: LineCounter): CST.Token[] | string {
  const parser = new Parser(lineCounter.addNewLine)
  lineCounter.addNewLine(0)
  const tokens: CST.Token[] = []
  let count = 0
  for (const lexeme of new Lexer().lex(text)) {
    tokens.push(...parser.next(lexeme))
    if (tokens.at(-1)?.type === 'error') return tokens
    // The stack also has the document, and the value that is being read.
    if (parser.stack.length > DEPTH_MAX + 3) return `it has more than ${DEPTH_MAX} levels`
    if (lexeme !== CST.SCALAR && lexeme.trim() !== '' && ++count > TOKENS_MAX)
      return `it has more than ${TOKENS_MAX} values and punctuation marks`
  }
  return [...tokens, ...parser.end()]
}

function documentsOf(tokens: readonly CST.Token[], length: number): [Document.Parsed, Document.Parsed | undefined] {
  // The library makes an Error of each mistake, and there may be one for each token.
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    // The further tags of YAML 1.1 are of no use here, and !!omap takes quadratic time.
    const composer = new Composer({ schema: 'core', resolveKnownTags: false, merge: true, uniqueKeys: false })
    const [first, second] = composer.compose(tokens, true, length)
    return [first!, second]
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

/** Returns the content as plain values. Throws InvalidNode. */
function expanded(document: Document): unknown {
  const anchors = new Map<string, Node>()
  const targets = new Map<Alias, Node>()
  visit(document, {
    Value(_, node) {
      if (node.anchor !== undefined) anchors.set(node.anchor, node)
      if (isScalar(node) && (typeof node.value === 'number' || typeof node.value === 'boolean')) node.value = node.source
    },
    Alias(_, alias) {
      if (!anchors.has(alias.source)) throw new InvalidNode(alias, `*${alias.source} is an alias without an anchor; ${QUOTE_STARS}`)
      targets.set(alias, anchors.get(alias.source)!)
    },
  })

  const tooLarge = (): InvalidNode =>
    new InvalidNode(null, `with its aliases expanded, it has more than ${LENGTH_MAX / 2 ** 20} MiB or ${DEPTH_MAX} levels`)
  const anchored = new Map<unknown, Expansion>()
  let mergesLeft = LENGTH_MAX / VALUE_LENGTH

  const itemsOf = ({ items }: YAMLSeq, room: number): Expansion[] =>
    items.map(item => {
      const one = expansionOf(item, room)
      room -= one.length
      return one
    })

  const membersOf = ({ items }: YAMLMap, room: number): Map<string, Expansion> => {
    const [own, merged] = [new Map<string, Expansion>(), new Map<string, Expansion>()]
    for (const pair of items) {
      const key = expansionOf(pair.key, LENGTH_MAX).plain() ?? ''
      // The yaml package parses the merge key << as a symbol.
      const isMerge = typeof key === 'symbol'
      // Merged members may be overridden, and then take no room.
      const member = expansionOf(pair.value, isMerge ? LENGTH_MAX : room)
      if (isMerge) {
        for (const { members } of member.items ?? [member]) {
          if (members === undefined) throw new InvalidNode(pair.key, 'only maps can be merged')
          if ((mergesLeft -= 1 + members.size) < 0) throw tooLarge()
          for (const [name, one] of members) if (!merged.has(name)) merged.set(name, one)
        }
      } else if (typeof key !== 'string') throw new InvalidNode(pair.key, 'a key must be a text')
      else if (own.has(key)) throw new InvalidNode(pair.key, 'the keys of a map must be unique')
      else {
        own.set(key, member)
        room -= member.length
      }
    }
    for (const [name, one] of own) merged.set(name, one)
    return merged
  }

  /** `room` is the length that the nodes before this one leave. */
  const expansionOf = (node: unknown, room: number): Expansion => {
    // An anchor comes before its aliases, so only an alias inside of its own anchor finds nothing.
    const one = isAlias(node)
      ? anchored.get(targets.get(node))
      : isSeq(node)
        ? ofItems(itemsOf(node, room))
        : isMap(node)
          ? ofMembers(membersOf(node, room))
          : ofScalar(isScalar(node) ? node.value : null)
    if (one === undefined || one.length > room || one.levels > DEPTH_MAX) throw tooLarge()
    if (isNode(node) && node.anchor !== undefined) anchored.set(node, one)
    return one
  }
  return expansionOf(document.contents, LENGTH_MAX).plain()
}

function ofScalar(value: unknown): Expansion {
  return { plain: () => value, length: VALUE_LENGTH + (typeof value === 'string' ? value.length : 0), levels: 0 }
}

function ofItems(items: readonly Expansion[]): Expansion {
  let value: unknown
  return { plain: () => (value ??= items.map(item => item.plain())), items, ...sizeOf(items, 0) }
}

function ofMembers(members: ReadonlyMap<string, Expansion>): Expansion {
  let value: unknown
  const plain = (): unknown => (value ??= Object.fromEntries(members.entries().map(([name, member]) => [name, member.plain()])))
  const namesLength = members.keys().reduce((sum, name) => sum + VALUE_LENGTH + name.length, 0)
  return { plain, members, ...sizeOf(members.values(), namesLength) }
}

function sizeOf(parts: Iterable<Expansion>, namesLength: number): Pick<Expansion, 'length' | 'levels'> {
  const size = { length: VALUE_LENGTH + namesLength, levels: 0 }
  for (const { length, levels } of parts) {
    size.length += length
    size.levels = Math.max(size.levels, levels + 1)
  }
  return size
}
