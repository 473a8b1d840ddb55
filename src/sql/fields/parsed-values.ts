/**
 * DuckDB's JSON functions take the first value of a repeated field, so a statement that applies them to `value` is warned if a message
 * repeats a name that it uses (ADR 204).
 */
import { noteRepeats, notedRepeats } from '../calls.ts'
import type { Job } from '../job.ts'
import { identifier, literal } from '../sql-text.ts'
import { valueText } from './json-fields.ts'
import { firstValueWords } from './repeated-fields.ts'
import { listText } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

/** With more bytes of names, the pattern takes too long to compile, and all messages are searched without it. */
const PATTERN_NAMES_LENGTH_MAX = 1000
/** The pattern follows objects to this depth between two names. Anything may follow a deeper one. */
const PATTERN_DEPTH = 6
/** For so few names, a plain search for each is faster than the pattern. */
const FEW_NAMES = 3
const NAME_LENGTH_MAX = 256
/** Comments and lists of constants, which name nothing; texts; and words, with a dot before them if they have one. */
const TOKEN =
  /--.*|\/\*[^]*?\*\/|\bIN\s*\((?:\s*'[^']*'\s*[,)])+|'(?<text>(?:[^']|'')*)'|\$(?<tag>\w*)\$(?<raw>[^]*?)\$\k<tag>\$|(?<dot>\.\s*)?(?:"(?<quoted>(?:[^"]|"")*)"|(?<word>[\p{L}_][\p{L}\p{N}_]*))/giu

/** Makes the statement search the values that it reads, which saves a second scan. */
export async function watchValues(job: Job, view: TopicView, sql: string): Promise<void> {
  await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS SELECT * REPLACE (${watchedValue(view, sql)} AS "value") FROM (${view.select})`)
}

/** `isWatched`: the statement has run on the view of `watchValues`. */
export async function parsedValueWarnings(job: Job, view: TopicView, sql: string, isWatched: boolean): Promise<string[]> {
  if (!isWatched) await job.select(`SELECT count(${watchedValue(view, sql)}) FROM ${view.rows} WHERE ${view.filter}`, 1, 'covered')
  const [[noted]] = (await job.select(`SELECT ${notedRepeats}('{}', ${literal(view.name)})`, 1, 'covered')).rows as [[string]]
  const names = (JSON.parse(noted) as string[]).map(identifier)
  if (names.length === 0) return []
  return [
    `Messages of ${view.topic} repeat ${listText(names)}. JSON functions take ${firstValueWords}, and consumers the last. Name the field as a column instead.`,
  ]
}

/** DuckDB rules out most messages, since the search of `noteRepeats` has a high cost for each. */
function watchedValue(view: TopicView, sql: string): string {
  const names = namesIn(sql)
  if (names.length === 0) return '"value"'
  const text = `decode("value", 'replace')`
  const occurTwice = names.map(name => `len(string_split(${text}, ${literal(`"${name}"`)})) > 2`)
  const tests = [
    names.length <= FEW_NAMES && [`contains(${text}, '\\')`, ...occurTwice].join(' OR '),
    names.join('').length <= PATTERN_NAMES_LENGTH_MAX && `regexp_matches(${text}, ${literal(repeatPattern(names))})`,
  ].flatMap(test => (test === false ? [] : `WHEN NOT (${test}) THEN "value"`))
  const note = `${noteRepeats}(${valueText}, ${literal(JSON.stringify(names))}, ${literal(view.name)})`
  return `CASE ${tests.join(' ')} WHEN ${note} IS NULL THEN "value" END`
}

/** Returns what a statement may name as fields of JSON: texts, the steps of paths in them, words after a dot, and the words of a cast to a struct. */
function namesIn(sql: string): string[] {
  const hasStruct = /\b(struct|row)\s*\(/i.test(sql)
  const names = Array.from(sql.matchAll(TOKEN), ({ groups }) => {
    const { text, raw, dot, quoted, word } = groups!
    const path = text?.replaceAll("''", "'") ?? raw
    if (path === undefined) return dot !== undefined || hasStruct ? [quoted?.replaceAll('""', '"') ?? word ?? ''] : []
    if (path.startsWith('/')) return path.split('/').map(step => step.replaceAll('~1', '/').replaceAll('~0', '~'))
    const steps = Array.from(path.matchAll(/"([^"]*)"|\.([^."[]+)/g), ([, inQuotes, bare]) => inQuotes ?? bare!)
    return path.startsWith('$.') ? steps : [path, ...steps]
  })
  return [...new Set(names.flat())].filter(name => name !== '' && name.length <= NAME_LENGTH_MAX)
}

/** Returns a pattern for RE2 that matches all JSON in which one object has one of the names twice, however it is escaped, and little else. */
export function repeatPattern(names: readonly string[]): string {
  let between = '.*'
  for (let depth = 0; depth <= PATTERN_DEPTH; depth++)
    between = String.raw`(?:[^"{}]|"(?:[^"\\]|\\.)*"|\{${between}${depth === 0 ? '' : '\\}'})*`
  const keys = names.map(name => String.raw`"${name.replaceAll(/./gsu, spellingsOf)}"\s*:`)
  return `(?s)${keys.map(key => key + between + key).join('|')}`
}

function spellingsOf(character: string): string {
  const hex = (code: number): string => code.toString(16).padStart(4, '0')
  const escaped = character.replaceAll(/./gs, unit => String.raw`\\u${hex(unit.charCodeAt(0))}`)
  const short = /["\\/\p{Cc}]/u.test(character) ? String.raw`|\\.` : ''
  return String.raw`(?:\x{${hex(character.codePointAt(0)!)}}|(?i:${escaped})${short})`
}
