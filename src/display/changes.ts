/** Formats schemas as readable lines, and computes the differences between two versions. */
import { diff } from 'node:util'
import { parseJson, printJson } from '../../storage/schemas/formats/json-text.ts'
import type { Json } from '../../storage/schemas/formats/json-text.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'

export interface SchemaText {
  readonly schemaType: string
  readonly schema: string
  readonly references?: readonly { readonly name: string; readonly subject: string; readonly version: number }[]
}

/** The first character is `-` for a removed line, `+` for an added one, and otherwise a space. */
export type Hunk = string[]

const CONTEXT = 3
/** A minimal diff needs memory quadratic in the number of lines. Longer texts are compared in parts. */
const COMPARED_LINES_MAX = 2000
const SPLITS_MAX = 16
/** Deep nesting multiplies the size of indented JSON. */
const INDENTED_LENGTH_MAX = 8 * 1024 * 1024

/** Returns the lines of a schema, with JSON indented. An external registry may hold any text, so invalid JSON stays as it is. */
export function linesOf({ schemaType, schema }: SchemaText): string[] {
  return ((schemaType === 'PROTOBUF' ? null : indented(schema)) ?? schema.trimEnd()).split(/\r?\n/)
}

function indented(text: string): string | null {
  try {
    const json = parseJson(text, true)
    return indentationOf(json, 0) > INDENTED_LENGTH_MAX ? null : printJson(json, 2)
  } catch (error) {
    if (error instanceof Refusal) return null
    throw error
  }
}

function indentationOf(json: Json | undefined, depth: number): number {
  if (typeof json !== 'object' || json === null) return 2 * depth
  return (Object.values(json) as Json[]).reduce<number>((sum, item) => sum + indentationOf(item, depth + 1), 4 * depth)
}

/** Returns the changed lines with their context. Schema references count as lines. */
export function hunksOf(from: SchemaText, to: SchemaText): Hunk[] {
  const [before, after] = [from, to].map(one => [
    ...(one.references ?? []).map(({ name, subject, version }) => `reference ${name} = ${subject}:${version}`),
    ...linesOf(one),
  ]) as [string[], string[]]
  const lines = marked(before, after)
  const hunks: string[][] = []
  let last = -2
  for (const [at, line] of lines.entries()) {
    if (lines.slice(Math.max(0, at - CONTEXT), at + CONTEXT + 1).every(near => near.startsWith(' '))) continue
    if (at > last + 1) hunks.push([])
    hunks.at(-1)!.push(line)
    last = at
  }
  return hunks
}

function marked(before: readonly string[], after: readonly string[], splits = 0): string[] {
  const shorter = Math.min(before.length, after.length)
  let [head, tail] = [0, 0]
  while (head < shorter && before[head] === after[head]) head++
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++
  const [removed, added] = [before.slice(head, before.length - tail), after.slice(head, after.length - tail)]
  const middle = markedMiddle(removed, added, splits)
  return [...before.slice(0, head).map(line => ` ${line}`), ...middle, ...before.slice(before.length - tail).map(line => ` ${line}`)]
}

function markedMiddle(removed: readonly string[], added: readonly string[], splits: number): string[] {
  if (removed.length > 0 && added.length > 0 && removed.length + added.length <= COMPARED_LINES_MAX)
    return diff([...removed], [...added]).map(([side, line]) => (side === 0 ? ' ' : side === 1 ? '-' : '+') + line)
  // Split at a line that occurs exactly once on each side, such as a field name: the two sides agree there.
  const [own, other] = [removed, added].map(placesOfSingles) as [Map<string, number>, Map<string, number>]
  const shared = splits < SPLITS_MAX ? [...own.keys()].filter(line => own.get(line) !== -1 && (other.get(line) ?? -1) !== -1) : []
  const line = shared[shared.length >> 1]
  if (line === undefined) return [...removed.map(text => `-${text}`), ...added.map(text => `+${text}`)]
  const [from, to] = [own.get(line)!, other.get(line)!]
  return [...marked(removed.slice(0, from), added.slice(0, to), splits + 1), ...marked(removed.slice(from), added.slice(to), splits + 1)]
}

/** Maps each line to its index, or to -1 if it occurs several times. */
function placesOfSingles(lines: readonly string[]): Map<string, number> {
  const places = new Map<string, number>()
  for (const [at, line] of lines.entries()) places.set(line, places.has(line) ? -1 : at)
  return places
}
