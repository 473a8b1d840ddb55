/** Carries the types of files to a topic as type hints, so that its table does not infer them from the JSON of the rows. */
import { parsedDecimalType, widerDecimal } from '../../../storage/values/decimal-type.ts'
import { idRank, idRankOf } from '../../../storage/values/ids.ts'
import { HINTS, hintFor, pairsIn } from '../../../storage/values/json-forms/hints.ts'
import type { Hint, HintPair } from '../../../storage/values/json-forms/hints.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { TopicDetail } from '../../contract/topics.ts'
import type { Client } from '../client/client.ts'
import { invalid } from './refusal.ts'
import { presentKinds } from './topic-facts.ts'
import type { ValueKind } from './topic-facts.ts'

export const INFER_HINT = 'To send the rows all the same, and let the table infer its types from them, use --infer-types.'

type Replacements = Readonly<Record<string, string | null>>
type Wanted = Omit<FileTypes, 'add'>

const COLUMNS = 'bayou.value.columns.max'
const COLUMNS_MAX = 1000
const LISTED_MAX = 5
/** JSON shows these types by itself. */
const evident: ReadonlySet<string> = new Set(['bigint', 'boolean', 'date', 'timestamp', 'local-timestamp'])
/** The records that a topic has may not fit into a narrow column. */
const wide: Replacements = { int: 'bigint', float: 'double' }
/** These types do not hold all values of their kind, or give them another meaning. */
const RETYPING = /^(decimal|base64|map)/
/** For a cluster that can still be rolled back. */
const old: Replacements = { ...wide, string: null, time: 'text' }
const wholeDigits: Replacements = { int: 'decimal(10,0)', bigint: 'decimal(19,0)' }

/** The types of the fields of all files of a command. */
export class FileTypes {
  /** By the paths that type hints use. */
  readonly byPath = new Map<string, string>()

  /** The scalar fields that have only nulls. */
  readonly blanks = new Set<string>()

  /** The fields of CSV and of folders that need the hint `text`. They give way to the topic's own hints. */
  readonly texts = new Set<string>()

  /** Throws ApiError. */
  add(path: string, type: string, isBlank = false): void {
    if (type.startsWith('decimal') && parsedDecimalType(type) === null)
      throw invalid(`the column ${path} has the type ${type}, but a table has at most 38 digits`, INFER_HINT)
    if (path === '') throw invalid('a column has no name', INFER_HINT)
    const before = this.byPath.get(path) ?? type
    // A hint may take more than its own type, such as `text` a struct. Files must agree in both directions.
    const both = joined(type, before) && joined(before, type)
    if (both === null) throw invalid(`the column ${path} has the type ${type}, but also the type ${before}`, INFER_HINT)
    if (!isBlank) this.blanks.delete(path)
    else if (!this.byPath.has(path)) this.blanks.add(path)
    this.byPath.set(path, both)
  }
}

/** Sets the configs that the topic lacks for these types, and returns the new hints. `detail` is null for a new topic. Throws ApiError. */
export async function carryTypes(api: Client, topic: string, detail: TopicDetail | null, types: FileTypes): Promise<HintPair[]> {
  const { byPath } = types
  const stated = [...byPath].filter(([path, type]) => needsHint(path, type)).map(([path]) => path)
  // An empty request creates the topic as its first record would.
  if (detail === null) await api.produce(topic, [])
  try {
    const { configs } = await api.call('GET /topics/:topic/configs', { topic })
    const config = (wanted: string): string => configs.find(({ name }) => name === wanted)?.value ?? ''
    if (config('bayou.value.format') === 'bytes') return []
    const [own, known, columns] = [pairsIn(config(HINTS)), await presentKinds(api, detail, byPath), columnsFor(byPath)]
    const set = async (replacements: Replacements, wanted: Wanted): Promise<HintPair[]> => {
      const hints = withTypes(own, wanted, known, replacements)
      const added = hints.filter(hint => !own.includes(hint))
      const changes = {
        ...(added.length > 0 && { [HINTS]: hints.map(hint => hint.join(':')).join() }),
        ...(columns > Number(config(COLUMNS)) && { [COLUMNS]: String(columns) }),
      }
      if (Object.keys(changes).length > 0) await api.call('PATCH /topics/:topic/configs', { topic, configs: changes })
      return added
    }
    return await set((detail?.records ?? 0) > 0 ? wide : {}, types).catch(async (error: unknown) => {
      if (!(error instanceof ApiError) || error.code !== 'INVALID_CONFIG') throw error
      return await set(old, { byPath, blanks: new Set(), texts: new Set() })
    })
  } catch (error) {
    if (!(error instanceof ApiError) || error.code === 'INVALID_RECORD') throw error
    if (error.status === 403 && stated.length === 0) return []
    const all = [...stated, ...types.texts]
    const names = all.slice(0, LISTED_MAX).join(', ') + (all.length > LISTED_MAX ? ' and others' : '')
    const problem = `${topic} cannot get the types of the columns ${names}: ${error.message.replace(/\.$/, '')}`
    throw new ApiError(error.status, error.code, problem, INFER_HINT)
  }
}

/** Returns the hints `own` with those that `types` need. `known` are the kinds that the topic has. Throws ApiError. */
function withTypes(
  own: readonly HintPair[],
  { byPath: types, blanks, texts }: Wanted,
  known: ReadonlyMap<string, ReadonlySet<ValueKind>>,
  replacements: Replacements,
): HintPair[] {
  const conflict = (path: string, present: string): ApiError =>
    invalid(
      `the column ${path} has the type ${types.get(path)!}, but ${present} in the topic`,
      `Cast it, or change ${HINTS}. ${INFER_HINT}`,
    )
  const needed = new Map<string, string>()
  const ownType = typeFinder(own)
  for (const path of texts) if (!types.has(path) && ownType(path) === undefined) needed.set(path, 'text')
  for (const [path, type] of types) {
    const hint = ownType(path)
    const wanted = hint === undefined ? type : joined(hint, type)
    if (wanted === null) throw conflict(path, `the hint ${hint}`)
    const usable = Object.hasOwn(replacements, wanted) ? replacements[wanted]! : wanted
    const kinds = hint === undefined && usable !== null ? known.get(path) : undefined
    if (kinds !== undefined) {
      // A hint also applies to the records that the topic has.
      const listed = Array.from(kinds, kind => `${kind}s`).join(' and ')
      if (!kinds.has(kindOf(type)) || (kinds.size > 1 && needsHint(path, usable))) throw conflict(path, listed)
      if (RETYPING.test(type)) throw conflict(path, `${listed} without a type hint`)
    }
    if (hint === undefined && kinds === undefined && blanks.has(path)) needed.set(path, `${usable}!`)
    // Text stays text without a hint, and a new hint would make the table backfill.
    else if (wanted !== hint && (hint !== undefined || (needsHint(path, usable) && !(usable === 'text' && kinds !== undefined))))
      needed.set(path, usable)
  }
  // A hint cannot have a comma, or spaces at its ends, but `*` matches them.
  const added = new Map(Array.from(needed, ([path, type]) => [path.replaceAll(/,|^\s|\s$/g, '*'), type]))
  const kept = own.filter(([pattern]) => !added.has(pattern))
  const isPattern = ([pattern]: HintPair): boolean => pattern.includes('*')
  const hints = [...added.entries().filter(hint => !isPattern(hint)), ...kept, ...added.entries().filter(isPattern)]
  const typeOf = typeFinder(hints)
  for (const [path, type] of types) {
    const hint = typeOf(path)
    if (hint !== undefined && joined(hint, type) !== hint) throw conflict(path, `the hint ${hint}`)
  }
  return hints
}

/** A field that is named like an id gets no column without a hint. */
function needsHint(path: string, type: string | null): boolean {
  return type !== null && type !== 'struct' && (!evident.has(type) || idRankOf(path) === idRank.sure)
}

/** Returns the function that finds the type of the first hint for a field. */
function typeFinder(pairs: readonly HintPair[]): (path: string) => string | undefined {
  const patterns = pairs.map(([path]): Hint => ({ path, type: 'map' }))
  return path => pairs[patterns.indexOf(hintFor(patterns, path)!)]?.[1].replace(/!$/, '')
}

/** Returns the type that takes the values of both, which is `present` if that does, or null if there is none. */
function joined(present: string, type: string): string | null {
  const areAmong = (...types: string[]): boolean => types.includes(present) && types.includes(type)
  if (present === type || (present.startsWith('epoch-') && kindOf(type) === 'number')) return present
  if (present === 'text' && ['string', 'time', 'map', 'struct'].includes(type)) return present
  if (present === 'map' && type === 'struct') return present
  if (areAmong('text', 'string', 'time')) return 'string'
  if (areAmong('date', 'local-timestamp')) return 'local-timestamp'
  if (areAmong('date', 'timestamp') || (present === 'timestamp' && ['local-timestamp', 'text'].includes(type))) return 'timestamp'
  if (areAmong('int', 'bigint')) return 'bigint'
  if (areAmong('int', 'bigint', 'float', 'double')) return 'double'
  return widerDecimal(wholeDigits[present] ?? present, wholeDigits[type] ?? type)
}

/** What the JSON of a type looks like. */
function kindOf(type: string): ValueKind {
  if (/^(int|bigint|float|double|decimal)/.test(type)) return 'number'
  if (type === 'date' || type.endsWith('timestamp')) return 'date'
  return type === 'boolean' ? type : type === 'map' || type === 'struct' ? 'object' : 'text'
}

/** Counts the keys of maps too, and leaves room for the nanoseconds of times. Throws ApiError. */
function columnsFor(types: ReadonlyMap<string, string>): number {
  const leaves = [...types].filter(([, type]) => type !== 'struct')
  if (leaves.length > COLUMNS_MAX)
    throw invalid(`the column ${leaves[COLUMNS_MAX]![0]} is beyond the ${COLUMNS_MAX} that a table has for JSON`, INFER_HINT)
  return Math.min(COLUMNS_MAX, leaves.length + leaves.filter(([, type]) => type.endsWith('timestamp')).length)
}
