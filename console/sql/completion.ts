/** What the editor offers at the caret: topics after FROM and JOIN, elsewhere columns, functions and keywords. */
import { functions, keywords, nameOf, quoteName, tokensOf } from './tokens.ts'
import type { Token } from './tokens.ts'

export interface Field {
  /** A column, and the fields of structs below it. */
  readonly path: readonly string[]
  readonly type: string
}

/** A table that the statement names. */
export interface Source {
  readonly topic: string
  readonly isCurrent: boolean
  readonly alias: string
}

export interface Names {
  readonly topics: readonly string[]
  fieldsOf(source: Source): readonly Field[]
}

export interface Suggestion {
  readonly text: string
  readonly note: string
}

export interface Completion {
  /** A suggestion replaces the text between these. */
  readonly start: number
  readonly end: number
  readonly suggestions: readonly Suggestion[]
}

const suggestionsMax = 50
const isName = (token: Token | undefined): token is Token & { kind: 'word' | 'quoted' } =>
  token?.kind === 'word' || token?.kind === 'quoted'
const isMeant = ({ kind }: Token): boolean => kind !== 'space' && kind !== 'comment'
const same = (a: string | undefined, b: string | undefined): boolean => a?.toLowerCase() === b?.toLowerCase()

/** In `columns`, a struct is followed by its fields, as `struct.field`. A name may have dots of its own. */
export function fieldsOf(columns: readonly { name: string; type: string }[]): Field[] {
  const structs: (Field & { prefix: string })[] = []
  return columns.map(({ name, type }) => {
    while (!name.startsWith(structs.at(-1)?.prefix ?? '')) structs.pop()
    const { path = [], prefix = '' } = structs.at(-1) ?? {}
    const field = { path: [...path, name.slice(prefix.length)], type }
    if (/^STRUCT\(.*\)$/s.test(type)) structs.push({ ...field, prefix: `${name}.` })
    return field
  })
}

/** Returns the positions in `tokens` at which a table is expected. */
function tablePlaces(tokens: readonly Token[]): number[] {
  // For each open parenthesis, whether a comma continues a list of tables.
  const isInFrom = [false]
  return tokens.flatMap(({ kind, text }, at) => {
    if (text === '(') isInFrom.push(false)
    else if (text === ')' && isInFrom.length > 1) isInFrom.pop()
    else if (kind === 'keyword' && /^(from|select|where|by|having|qualify|window)$/i.test(text))
      isInFrom[isInFrom.length - 1] = same(text, 'from')
    const isBeforeTable = kind === 'keyword' ? /^(from|join|describe|summarize|(un)?pivot)$/i.test(text) : text === ',' && isInFrom.at(-1)
    return isBeforeTable ? [at + 1] : []
  })
}

export function sourcesOf(sql: string): Source[] {
  const tokens = tokensOf(sql).filter(isMeant)
  return tablePlaces(tokens).flatMap(place => {
    const isCurrent = isName(tokens[place]) && same(nameOf(tokens[place]), 'current') && tokens[place + 1]?.text === '.'
    const at = isCurrent ? place + 2 : place
    const [name, alias] = [tokens[at], tokens[same(tokens[at + 1]?.text, 'as') ? at + 2 : at + 1]]
    return isName(name) ? [{ topic: nameOf(name), isCurrent, alias: nameOf(isName(alias) ? alias : name) }] : []
  })
}

/** Unless it `isAsked` for, there is no completion before the first letter of a name. */
export function completionAt(sql: string, caret: number, names: Names, isAsked: boolean): Completion | null {
  const all = tokensOf(sql)
  const current = all.findLast(({ start }) => start < caret)
  if (current?.kind === 'comment' || current?.kind === 'string') return null
  const isInWord = isName(current) || current?.kind === 'keyword'
  const end = isInWord ? current.start + current.text.length : caret
  const tokens = all.filter(token => token.start < caret && isMeant(token))
  const typed = isInWord ? nameOf({ ...current, text: sql.slice(current.start, caret) }) : ''
  const start = isInWord ? current.start : caret

  const place = tablePlaces(tokens).at(-1)
  const tableStart = place === undefined ? null : (tokens[place]?.start ?? caret)
  // A name with dots or dashes is found before it has quotes.
  const table = tableStart === null || tableStart > start ? null : /^(current\.)?"?([\w.-]*)"?$/i.exec(sql.slice(tableStart, caret))
  if (table !== null) return { start: tableStart!, end, suggestions: topicsLike(table[2]!, table[1] !== undefined, names.topics) }

  const before = tokens.filter(token => token.start < start)
  const qualifier: string[] = []
  while (before.at(-1)?.text === '.' && before.length > 1) qualifier.unshift(nameOf(before.splice(-2)[0]!))
  if ((typed === '' && qualifier.length === 0 && !isAsked) || same(before.at(-1)?.text, 'as')) return null
  // After a name or a value comes a keyword, or a new name.
  const last = before.at(-1)
  const followsValue = last !== undefined && (last.kind === 'sign' ? last.text === ')' : last.kind !== 'keyword')
  const isPlain = qualifier.length === 0 && current?.kind !== 'quoted' && (isAsked || typed.length > 1)
  const wordsLike = (words: readonly string[], note: string): Suggestion[] =>
    isPlain ? words.filter(word => same(word.slice(0, typed.length), typed)).map(text => ({ text, note })) : []
  const values = followsValue ? [] : [...columnsLike(typed, qualifier, sourcesOf(sql), names), ...wordsLike(functions, 'function')]
  const found = [...values, ...wordsLike(keywords, 'keyword')]
  const exactFirst = found.toSorted((a, b) => Number(same(b.text, typed)) - Number(same(a.text, typed)))
  return { start, end, suggestions: exactFirst.slice(0, suggestionsMax) }
}

function topicsLike(typed: string, isCurrent: boolean, topics: readonly string[]): Suggestion[] {
  const found = best(typed, topics, topic => topic)
  const plain = isCurrent ? [] : found.map(topic => ({ text: quoteName(topic), note: 'topic' }))
  const keyed = !isCurrent && typed !== '' && 'current'.startsWith(typed.toLowerCase()) ? topics.slice(0, suggestionsMax) : found
  const current = keyed.map(topic => ({ text: `current.${quoteName(topic)}`, note: 'latest row per key' }))
  return [...plain, ...current].slice(0, suggestionsMax)
}

function columnsLike(typed: string, qualifier: readonly string[], sources: readonly Source[], names: Names): Suggestion[] {
  const notes = new Map<string, string>()
  for (const source of sources) {
    const above = same(qualifier[0], source.alias) ? qualifier.slice(1) : qualifier
    for (const { path, type } of names.fieldsOf(source)) {
      if (path.length > above.length && above.every((name, at) => same(name, path[at])))
        notes.set(path.slice(above.length).map(quoteName).join('.'), type.replace(/\(.*\)/s, ''))
    }
  }
  // Within a name, single letters match too much.
  const found = best(typed, [...notes.keys()], text => text.replaceAll('"', ''), /[._ ]/)
  return found.map(text => ({ text, note: notes.get(text)! }))
}

/** The name itself, names that begin with it, then names that have it, after a `boundary` if there is one. */
function best(typed: string, items: readonly string[], nameFor: (item: string) => string, boundary = /./): string[] {
  const wanted = typed.toLowerCase()
  const ranks: string[][] = [[], [], []]
  for (const item of items) {
    const name = nameFor(item).toLowerCase()
    if (name.startsWith(wanted)) ranks[name === wanted ? 0 : 1]!.push(item)
    else if (name.includes(wanted) && name.split(wanted).some((part, at, parts) => at < parts.length - 1 && boundary.test(part.slice(-1))))
      ranks[2]!.push(item)
  }
  return ranks.flat().slice(0, suggestionsMax)
}
