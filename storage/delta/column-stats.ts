/**
 * Bounds and null counts of typed columns in the `stats` of an add action (Delta PROTOCOL, "Per-file Statistics"): writes them, keeps them
 * in a snapshot, and reads them again. A bound that JSON cannot state, or that readers cannot parse, is left out with its partner.
 */
import type { Bound, Bounds } from '../parquet/format/bounds.ts'
import type { ColumnStats } from '../parquet/format/column-stats.ts'
import { digitsOf, isDecimal } from '../values/decimal-type.ts'
import { decimalText } from '../values/decimals.ts'
import type { LeafType } from '../values/leaf-column.ts'
import type { ColumnPath } from '../values/value-fields.ts'

type Tree = Record<string, unknown>

/** Approximate limit on the characters of statistics for one file's typed columns, because snapshots hold them in memory. */
const CHARACTERS_MAX = 2560
const DAY_MS = 86_400_000
/** The years 0001 to 9999. */
const [FIRST_MS, END_MS] = [-62_135_596_800_000, 253_402_300_800_000]

const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown }

/** Adds the columns to the parts of a `stats` document, as far as there is space. */
export function addColumnStats(columns: readonly ColumnStats[], minValues: Tree, maxValues: Tree, nullCount: Tree): void {
  let space = CHARACTERS_MAX
  for (const { path, type, nulls, bounds, isLocal } of columns) {
    // Readers join paths with dots, and would take `a.b` for the field `b` of `a`.
    if (path.some(name => /[.`]/.test(name) || name in Object.prototype)) continue
    const texts = bounds === null ? [] : [jsonOf(type, bounds.min, 'down'), jsonOf(type, bounds.max, 'up')]
    const [min = null, max = null] = isLocal ? texts.map(text => text?.replace('Z', '')) : texts
    const hasBounds = min !== null && max !== null
    const name = path.join('":{"').length + '"":,'.length
    const size = name + String(nulls).length + (hasBounds ? 2 * name + min.length + max.length : 0)
    if (size > space) continue
    space -= size
    put(nullCount, path, nulls)
    if (!hasBounds) continue
    put(minValues, path, rawJSON(min))
    put(maxValues, path, rawJSON(max))
  }
}

function put(tree: Tree, path: ColumnPath, value: unknown): void {
  path.slice(0, -1).reduce((parent, name) => (parent[name] ??= {}) as Tree, tree)[path.at(-1)!] = value
}

function jsonOf(type: LeafType, bound: Bound, rounding: 'down' | 'up'): string | null {
  if (typeof bound === 'string') return JSON.stringify(bound)
  if (typeof bound === 'number') return !Number.isFinite(bound) ? null : Object.is(bound, -0) ? '-0.0' : String(bound)
  if (isDecimal(type)) return decimalText(bound, digitsOf(type).scale)
  if (type !== 'date' && type !== 'timestamp') return String(bound)
  const micros = rounding === 'up' ? bound + 999n : bound
  const ms = type === 'date' ? Number(bound) * DAY_MS : Number((micros < 0n ? micros - 999n : micros) / 1000n)
  if (ms < FIRST_MS || ms >= END_MS) return null
  return `"${new Date(ms).toISOString().slice(0, type === 'date' ? 10 : undefined)}"`
}

/** A `stats` string in two parts. Most of it is names, which the files of a table share. */
export interface PackedStats {
  readonly names: string
  readonly values: string
}

/**
 * Matches the value after a name. An unusual name may hide its value or be split itself; its column then has no statistics. The parts are
 * joined with NUL, which JSON text never contains.
 */
const VALUE = /(?<=[^\\]":)("(?:[^"\\]|\\.)*"|[^,{}"]+)/
/** `pattern` matches all statistics with these names, and captures their values. That is several times as fast as a split. */
const sharedNames = new Map<string, { readonly names: string; uses: number; pattern?: RegExp }>()
const SHARED_NAMES_MAX = 4096
/** Names get a pattern when so many files have had them, unless they are too many. */
const [PATTERN_USES, PATTERN_PARTS_MAX] = [256, 1000]
let lastNames: { readonly names: string; readonly pattern?: RegExp } | undefined
/** Matches the end of statistics that cover only the columns of the topic schema. */
const ONLY_TOPIC_COLUMNS = /"nullCount":\{(?:"(?:partition|offset|timestamp|value|valueBytes|valueTemplate)":\d+,?)*\}\}$/

/** Returns undefined if there is nothing about typed columns, or more than Bayou writes. */
export function packStats(stats: string | undefined): PackedStats | undefined {
  if (stats === undefined || stats.length > 4 * CHARACTERS_MAX || ONLY_TOPIC_COLUMNS.test(stats)) return undefined
  const values = lastNames?.pattern?.exec(stats)?.slice(1)
  if (values !== undefined) return { names: lastNames!.names, values: values.join('\0') }
  const parts = stats.split(VALUE)
  const names = parts.filter((_, at) => at % 2 === 0).join('\0')
  if (sharedNames.size === SHARED_NAMES_MAX) sharedNames.clear()
  const shared = (lastNames = sharedNames.getOrInsert(names, { names, uses: 0 }))
  if (++shared.uses === PATTERN_USES && parts.length <= PATTERN_PARTS_MAX) {
    const sources = parts.map((part, at) => (at % 2 === 0 ? RegExp.escape(part) : VALUE.source))
    shared.pattern = new RegExp(`^${sources.join('')}$`)
  }
  return { names: shared.names, values: parts.filter((_, at) => at % 2 === 1).join('\0') }
}

/** What the log says about a column of a file. Bounds of timestamps are up to a millisecond wider than the values. */
export interface StatedColumn {
  readonly nulls: number | undefined
  readonly bounds: Bounds | null
}

/** Returns a function that looks up a column by its path and its type in the table. What does not fit the type is unknown. */
export function unpackStats(packed: PackedStats | undefined): (path: ColumnPath, type: LeafType) => StatedColumn {
  const { document } = shapeOf(packed)
  const values = packed?.values.split('\0') ?? []
  const at = (part: string, path: ColumnPath, type: LeafType): Bound | null => {
    const place = path.reduce(childOf, childOf(document, part))
    return Array.isArray(place) ? boundOf(type, values[place[0] as number] ?? '') : null
  }
  return (path, type) => {
    const [nulls, min, max] = [at('nullCount', path, 'long'), at('minValues', path, type), at('maxValues', path, type)]
    // Other programs round timestamps down to milliseconds when they write the statistics again, so the maximum is widened.
    const bounds = min === null || max === null ? null : { min, max: type === 'timestamp' ? (max as bigint) + 999n : max }
    return { nulls: nulls === null ? undefined : Number(nulls), bounds }
  }
}

/** Returns a function that serializes the `stats` of a file as JSON, with only these columns. */
export function narrowedStats(paths: readonly ColumnPath[]): (packed: PackedStats) => string {
  const wanted = [['numRecords'], ...['minValues', 'maxValues', 'nullCount'].flatMap(part => paths.map(path => [part, ...path]))]
  const templates = new Map<string, readonly (string | number)[]>()
  return packed => {
    if (!templates.has(packed.names)) templates.set(packed.names, templateOf(shapeOf(packed).document, wanted))
    const values = packed.values.split('\0')
    return templates.get(packed.names)!.reduce<string>((text, part) => text + (typeof part === 'string' ? part : values[part]), '')
  }
}

/** The JSON of some paths of a `Shape`, in pieces. A number is the index of a value. */
function templateOf(tree: unknown, paths: readonly ColumnPath[]): (string | number)[] {
  if (Array.isArray(tree)) return [Number(tree[0])]
  const members = Object.entries(tree ?? {}).flatMap(([name, child]) => {
    const below = paths.filter(path => path[0] === name).map(path => path.slice(1))
    return below.length === 0 ? [] : [',', `${JSON.stringify(name)}:`, ...templateOf(child, below)]
  })
  return ['{', ...members.slice(1), '}']
}

/** The columns about which `unpackStats` may know something. */
export function statedPaths(packed: PackedStats | undefined): readonly ColumnPath[] {
  return shapeOf(packed).paths
}

interface Shape {
  /** The parsed statistics, with `[n]` in place of the nth value. Values stay text, because JSON.parse would round long numbers. */
  readonly document: unknown
  readonly paths: readonly ColumnPath[]
}

const shapes = new Map<string, Shape>()
const SHAPES_MAX = 64

function shapeOf(packed: PackedStats | undefined): Shape {
  const names = packed?.names ?? '{}'
  if (shapes.has(names)) return shapes.get(names)!
  let [next, document]: [number, unknown] = [0, null]
  try {
    document = JSON.parse(names.replaceAll('\0', () => `[${next++}]`))
  } catch {
    // Statistics that are no JSON say nothing.
  }
  if (shapes.size === SHAPES_MAX) shapes.clear()
  shapes.set(names, { document, paths: pathsIn(childOf(document, 'nullCount')) })
  return shapes.get(names)!
}

function childOf(tree: unknown, name: string): unknown {
  return (tree as Tree | null | undefined)?.[name]
}

function pathsIn(tree: unknown): ColumnPath[] {
  if (Array.isArray(tree)) return [[]]
  if (typeof tree !== 'object' || tree === null) return []
  return Object.entries(tree).flatMap(([name, child]) => pathsIn(child).map(path => [name, ...path]))
}

// oxlint-disable-next-line no-control-regex
const TEXT = /^"(?:[^"\\\u0000-\u001f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"$/

/** `json` is one value. */
function boundOf(type: LeafType, json: string): Bound | null {
  if (type === 'string') return TEXT.test(json) ? (JSON.parse(json) as string) : null
  if (type === 'timestamp' || type === 'date') {
    const ms = /^"\d{4}-\d\d-\d\d(T.*(Z|[+-]\d\d:\d\d))?"$/.test(json) ? Date.parse(json.slice(1, -1)) : Number.NaN
    if (Number.isNaN(ms)) return null
    return type === 'timestamp' ? BigInt(ms) * 1000n : ms % DAY_MS === 0 ? BigInt(ms / DAY_MS) : null
  }
  const [, whole, fraction = '', exponent] = /^(-?\d+)(?:\.(\d+))?([eE][+-]?\d+)?$/.exec(json) ?? []
  if (whole === undefined) return null
  if (type === 'float' || type === 'double') return type === 'float' ? Math.fround(Number(json)) : Number(json)
  const scale = isDecimal(type) ? digitsOf(type).scale : type === 'integer' || type === 'long' ? 0 : -1
  return exponent !== undefined || fraction.length > scale ? null : BigInt(whole + fraction.padEnd(scale, '0'))
}
